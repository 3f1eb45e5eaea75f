//! The client port over a whole broker of one replica, spoken to as clients speak: bytes on a socket.

use std::time::Duration;

use cmq_access::{self as access, Policy};
use cmq_net::http::limits::{BODY_BYTES_MAX, MOVES_WITHIN};
use cmq_service::testing::hold_driver;
use http_body_util::{BodyExt, StreamBody};
use hyper::body::Frame;
use hyper_util::rt::{TokioExecutor, TokioIo};
use serde_json::Value;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio::time::timeout;

use super::*;
use crate::testing::{Bounds, Broker, ONE_KEY, SOON, Setup, encode, object};

const OK: &str = "0 ";

#[tokio::test]
async fn a_queue_from_its_making_to_its_end() {
    let broker = Broker::open().await;
    let made = broker.post("Action=CreateQueue&queueName=orders&clientRequestId=18446744073709551615").await;
    assert_eq!(made["code"], 0, "{made}");
    assert_eq!(made["clientRequestId"], u64::MAX);
    let id = made["queueId"].as_str().unwrap();
    assert!(id.starts_with("queue-"), "{made}");
    assert_eq!(
        broker.said("Action=createqueue&queueName=Orders").await,
        "4000 (4460)queue is already existed,case insensitive"
    );
    assert_eq!(
        broker.said("Action=GetQueueAttributes&queueName=Orders").await,
        "4440 (10100)queue is not existed, or deleted"
    );

    let list = broker.post("Action=ListQueue&searchWord=rder").await;
    assert_eq!(list["totalCount"], 1);
    assert_eq!(list["queueList"], serde_json::json!([{ "queueId": id, "queueName": "orders" }]));

    let attributes = broker.post("Action=GetQueueAttributes&queueName=orders").await;
    for (name, value) in [
        ("maxMsgHeapNum", 100_000_000),
        ("pollingWaitSeconds", 0),
        ("visibilityTimeout", 30),
        ("maxMsgSize", 65_536),
        ("msgRetentionSeconds", 345_600),
        ("rewindSeconds", 0),
        ("activeMsgNum", 0),
        ("inactiveMsgNum", 0),
        ("delayMsgNum", 0),
        ("rewindmsgNum", 0),
        ("rewindMsgNum", 0),
        ("minMsgTime", 0),
    ] {
        assert_eq!(attributes[name], value, "{attributes}");
    }
    assert!(attributes["createTime"].as_u64().unwrap() > 1_600_000_000, "{attributes}");

    assert_eq!(broker.said("Action=DeleteQueue&queueName=orders").await, OK);
    assert_eq!(
        broker.said("Action=DeleteQueue&queueName=orders").await,
        "4440 (10100)queue is not existed, or deleted"
    );
}

#[tokio::test]
async fn messages_come_back_as_they_were_sent() {
    let broker = Broker::open().await;
    broker.post("Action=CreateQueue&queueName=q").await;
    for body in ["plain", "a&b=c+d%20e", " \r\n\t", "你好 \u{1f980}", "@home", "\"\\\u{1}", "%", "100%25"] {
        let form = format!("Action=SendMessage&queueName=q&msgBody={}", encode(body));
        let sent = if body.len() % 2 == 0 {
            broker.post(&form).await
        } else {
            broker.get(&format!("/v2/index.php?{form}")).await
        };
        assert_eq!(sent["code"], 0, "{sent}");
        let received = broker.post("Action=ReceiveMessage&queueName=q&pollingWaitSeconds=0").await;
        assert_eq!(received["msgBody"], body);
        assert_eq!(received["msgId"], sent["msgId"]);
        assert_eq!(received["dequeueCount"], 1);
        let seconds = |name: &str| received[name].as_u64().unwrap();
        assert!(seconds("firstDequeueTime").abs_diff(seconds("enqueueTime")) < 60, "{received}");
        assert!(received["nextVisibleTime"].as_u64() > received["firstDequeueTime"].as_u64(), "{received}");
        let delete = format!(
            "Action=DeleteMessage&queueName=q&receiptHandle={}",
            received["receiptHandle"].as_str().unwrap()
        );
        assert_eq!(broker.said(&delete).await, OK);
        assert_eq!(broker.said(&delete).await, "4430 (10260)receipt handle is invalid");
    }
}

#[tokio::test]
async fn batches() {
    let broker = Broker::open().await;
    broker.post("Action=CreateQueue&queueName=q").await;
    let bodies: String = (0..16).map(|number| format!("&msgBody.{number}=m{number}")).collect();
    let sent = broker.post(&format!("Action=BatchSendMessage&queueName=q{bodies}")).await;
    assert_eq!(sent["msgList"].as_array().unwrap().len(), 16, "{sent}");
    let received = broker.post("Action=BatchReceiveMessage&queueName=q&numOfMsg=16").await;
    let messages = received["msgInfoList"].as_array().unwrap();
    assert_eq!(messages.len(), 16, "{received}");
    for (number, (message, sent)) in messages.iter().zip(sent["msgList"].as_array().unwrap()).enumerate() {
        assert_eq!(message["msgBody"], format!("m{number}"));
        assert_eq!(message["msgId"], sent["msgId"]);
    }
    let handle = |number: usize| messages[number]["receiptHandle"].as_str().unwrap();
    let delete = |handles: &[&str]| {
        let handles: String =
            handles.iter().enumerate().map(|(at, handle)| format!("&receiptHandle.{at}={handle}")).collect();
        format!("Action=BatchDeleteMessage&queueName=q{handles}")
    };
    let all_good = broker.post(&delete(&[handle(0), handle(1)])).await;
    assert_eq!(all_good["code"], 0, "{all_good}");
    assert!(all_good.get("errorList").is_none(), "{all_good}");
    let part = broker.post(&delete(&[handle(2), "bad", handle(3)])).await;
    assert_eq!(
        (&part["code"], &part["message"]),
        (&6010.into(), &"(10150)delete message partially failed".into())
    );
    let failure = serde_json::json!([
        { "code": 4430, "message": "(10260)receipt handle is invalid", "receiptHandle": "bad" }
    ]);
    assert_eq!(part["errorList"], failure);
    assert_eq!(broker.said(&delete(&["bad", "worse"])).await, "6020 (10290)batch delete message failed");
    let long = broker.post(&delete(&[&"x".repeat(100_000)])).await;
    assert_eq!(long["errorList"][0]["receiptHandle"], "x".repeat(256));
}

#[tokio::test]
async fn a_dead_letter_policy_is_short() {
    let broker = Broker::open().await;
    let policy = format!(r#"{{"deadLetterQueue":"{}","policy":0,"maxReceiveCount":1}}"#, "x".repeat(2_000));
    let said =
        broker.said(&format!("Action=CreateQueue&queueName=q&deadLetterPolicy={}", encode(&policy))).await;
    assert_eq!(said, "4000 (10720)dead-letter policy error: at most 1024 bytes are allowed");
}

#[tokio::test]
async fn a_batch_delete_that_the_broker_cannot_take_is_to_be_repeated() {
    let broker = Broker::start_bounded(Setup::default(), Bounds::default()).await;
    broker.post("Action=CreateQueue&queueName=q").await;
    broker.post("Action=SendMessage&queueName=q&msgBody=m").await;
    let received = broker.post("Action=ReceiveMessage&queueName=q").await;
    let handles =
        format!("receiptHandle.0=bad&receiptHandle.1={}", received["receiptHandle"].as_str().unwrap());
    broker.node.handle.stop();
    let said = broker.said(&format!("Action=BatchDeleteMessage&queueName=q&{handles}")).await;
    assert!(said.starts_with("6000 (10050)"), "{said}");
}

#[tokio::test]
async fn limits_of_a_queue() {
    let broker = Broker::open().await;
    broker.post("Action=CreateQueue&queueName=q&maxMsgSize=1024").await;
    let send = |bytes: usize| format!("Action=SendMessage&queueName=q&msgBody={}", "x".repeat(bytes));
    assert_eq!(broker.said(&send(1024)).await, OK);
    assert_eq!(
        broker.said(&send(1025)).await,
        "4400 (10230)exceed maximum message size: the queue allows 1024 bytes"
    );
    assert_eq!(
        broker.said("Action=SendMessage&queueName=none&msgBody=m").await,
        "4440 (10100)queue is not existed, or deleted"
    );
}

#[tokio::test]
async fn an_empty_receive_waits_as_long_as_asked_and_no_longer_than_needed() {
    let broker = Broker::open().await;
    broker.post("Action=CreateQueue&queueName=q").await;
    let started = Instant::now();
    let receive = "Action=ReceiveMessage&queueName=q&pollingWaitSeconds=1";
    assert_eq!(broker.said(receive).await, "7000 (10200)no message");
    let waited = started.elapsed();
    assert!(waited >= Duration::from_secs(1), "{waited:?}");

    let started = Instant::now();
    let (received, ()) =
        tokio::join!(broker.post("Action=ReceiveMessage&queueName=q&pollingWaitSeconds=30000"), async {
            tokio::time::sleep(Duration::from_millis(200)).await;
            assert_eq!(broker.said("Action=SendMessage&queueName=q&msgBody=wake").await, OK);
        });
    assert_eq!(received["msgBody"], "wake");
    assert!(started.elapsed() < Duration::from_secs(25));
}

#[tokio::test]
async fn requests_as_real_clients_send_them() {
    let broker = Broker::open().await;
    let post = |path: &str, headers: &str, form: &str| {
        format!(
            "POST {path} HTTP/1.1\r\nhost: mq.test\r\nconnection: close\r\n{headers}content-length: {}\r\n\r\n{form}",
            form.len()
        )
    };
    let form = "Action=ListQueue&limit+=5&offset+=0&routingKey=";
    for request in [
        post("/v2/index.php", "", form),
        post("/", "", form),
        post("/v2/index.php", "content-type: text/json\r\n", form),
        post("/v2/index.php", "content-type: */*;charset=utf-8\r\n", form),
        post("/v2/index.php?Action=ListQueue", "", ""),
        format!(
            "GET /v2/index.php/v2/index.php?{form} HTTP/1.1\r\nhost: mq.test\r\nconnection: close\r\n\r\n"
        ),
        format!("GET /?{form} HTTP/1.0\r\n\r\n"),
        "POST / HTTP/1.1\r\nhost: h\r\nconnection: close\r\ntransfer-encoding: chunked\r\n\r\n\
         7\r\nAction=\r\n9\r\nListQueue\r\n0\r\n\r\n"
            .to_owned(),
    ] {
        let answer = broker.raw(request.as_bytes()).await.replacen("HTTP/1.0", "HTTP/1.1", 1);
        assert_eq!(object(&answer)["totalCount"], 0, "{request}\n{answer}");
    }
}

#[tokio::test]
async fn expectations_are_met() {
    let broker = Broker::open().await;
    let mut stream = TcpStream::connect(broker.address).await.unwrap();
    let head = "POST /v2/index.php HTTP/1.1\r\nhost: h\r\nexpect: 100-continue\r\nconnection: close\r\ncontent-length: 16\r\n\r\n";
    stream.write_all(head.as_bytes()).await.unwrap();
    let mut go_on = [0; 25];
    timeout(SOON, stream.read_exact(&mut go_on)).await.unwrap().unwrap();
    assert_eq!(&go_on, b"HTTP/1.1 100 Continue\r\n\r\n");
    stream.write_all(b"Action=ListQueue").await.unwrap();
    let mut answer = String::new();
    timeout(SOON, stream.read_to_string(&mut answer)).await.unwrap().unwrap();
    assert_eq!(object(&answer)["code"], 0);

    let head = head.replace("16", "9000000");
    let answer = broker.raw(head.as_bytes()).await;
    assert_eq!(object(&answer)["code"], 4000, "refused without the body");
}

#[tokio::test]
async fn who_was_told_to_go_on_may_finish_a_body_that_is_refused() {
    let broker = Broker::open().await;
    let mut stream = TcpStream::connect(broker.address).await.unwrap();
    let head = "POST /v2/index.php HTTP/1.1\r\nhost: h\r\nexpect: 100-continue\r\nconnection: close\r\ntransfer-encoding: chunked\r\n\r\n";
    stream.write_all(head.as_bytes()).await.unwrap();
    timeout(SOON, stream.read_exact(&mut [0; 25])).await.unwrap().unwrap();
    let body = format!("{:x}\r\n{}\r\n0\r\n\r\n", 30 << 20, "x".repeat(30 << 20));
    stream.write_all(body.as_bytes()).await.unwrap();
    let mut answer = String::new();
    timeout(SOON, stream.read_to_string(&mut answer)).await.unwrap().unwrap();
    assert_eq!(object(&answer)["code"], 4000);
}

#[tokio::test]
async fn requests_that_break_a_rule() {
    let broker = Broker::open().await;
    for (form, said) in [
        ("", "4000 (10280)action is not existed"),
        ("Action=", "4000 (10280)action is not existed"),
        ("Action=Fly", "4000 (10430)action name Fly is not existed"),
        ("Action=publishmessage&topicName=t", "4000 (10390)lacked of required parameter msgBody"),
        ("Action=ListQueue&Timestamp=now", "4000 (10360)parameter Timestamp error type"),
        (
            "Action=ListQueue&Nonce=-1",
            "4000 (10350)parameter Nonce value or length is out of range: 0 and more is allowed",
        ),
        ("Action=ListQueue&clientRequestId=x", "4000 (10360)parameter clientRequestId error type"),
        ("Action=ListQueue&Action=ListQueue", "4000 (10330)parameter Action is NOT a repeatable parameter"),
    ] {
        assert_eq!(broker.said(form).await, said, "{form}");
    }
    let put = "PUT /v2/index.php HTTP/1.1\r\nhost: h\r\nconnection: close\r\ncontent-length: 0\r\n\r\n";
    let answer = object(&broker.raw(put.as_bytes()).await);
    assert_eq!(answer["message"], "(10410)unexpected http PUT only GET or POST is supported");

    let too_large = format!("Action=SendMessage&queueName=q&msgBody={}", "x".repeat(BODY_BYTES_MAX));
    assert_eq!(
        broker.said(&too_large).await,
        "4000 (10420)cannot parse body, or request size is more than 1MB",
        "its sender writes all of it before it looks for an answer"
    );
}

#[tokio::test]
async fn pages_of_other_sites_may_not_call() {
    let open = Broker::open().await;
    let signed = Broker::start(Setup { keys: Some(ONE_KEY), ..Setup::default() }).await;
    for (headers, foreign) in [
        ("host: localhost\r\norigin: http://evil.example\r\n", "requests of pages of http://evil.example"),
        ("host: localhost\r\nsec-fetch-site: cross-site\r\n", "requests of pages of another site"),
        (
            "host: 0.0.0.0:9324\r\nuser-agent: Mozilla/5.0 Gecko/20100101 Firefox/140.0\r\n",
            "requests of pages of an unnamed site are not taken; use an SDK or curl",
        ),
        ("host: evil.example:9324\r\n", "the host evil.example:9324 is not"),
    ] {
        let request = format!(
            "GET /v2/index.php?Action=CreateQueue&queueName=q HTTP/1.1\r\n{headers}connection: close\r\n\r\n"
        );
        let answer = object(&open.raw(request.as_bytes()).await);
        let said = format!("{} {}", answer["code"], answer["message"].as_str().unwrap());
        assert!(said.starts_with(&format!("4100 (10030)authentication failed: {foreign}")), "{said}");
        let answer = object(&signed.raw(request.as_bytes()).await);
        assert!(
            answer["message"].as_str().unwrap().starts_with("(10390)lacked of required parameter SecretId")
        );
    }
    assert_eq!(open.post("Action=ListQueue").await["totalCount"], 0);
}

#[tokio::test]
async fn a_body_that_broke_off_may_be_sent_again_whatever_its_protocol() {
    let broker = Broker::open().await;
    let broken = b"POST / HTTP/1.1\r\nhost: h\r\ntransfer-encoding: chunked\r\n\r\n7\r\nAction=\r\nx\r\n";
    let answer = broker.raw(broken).await;
    assert!(answer.starts_with("HTTP/1.1 503") && answer.contains("the body broke off"), "{answer}");
}

#[tokio::test]
async fn a_body_that_does_not_come_is_answered_in_its_time() {
    let broker = Broker::open().await;
    let mut slow = TcpStream::connect(broker.address).await.unwrap();
    slow.write_all(b"POST /v2/index.php HTTP/1.1\r\nhost: h\r\ncontent-length: 100\r\n\r\nAction=")
        .await
        .unwrap();
    tokio::time::sleep(Duration::from_millis(100)).await;
    tokio::time::pause();
    tokio::time::advance(BODY_WITHIN).await;
    tokio::time::resume();
    let mut answer = String::new();
    timeout(SOON, slow.read_to_string(&mut answer)).await.unwrap().unwrap();
    assert_eq!(
        object(&answer)["message"],
        "(10420)cannot parse body, or request size is more than 1MB: the body did not come within 60 s"
    );
}

#[tokio::test]
async fn what_is_not_cmq() {
    let broker = Broker::open().await;
    let target = "POST / HTTP/1.1\r\nhost: h\r\nconnection: close\r\nx-amz-target: AmazonSQS.ListQueues\r\n\
                  content-length: 2\r\n\r\n{}";
    let json = broker.raw(target.as_bytes()).await;
    assert!(json.starts_with("HTTP/1.1 200 ") && json.ends_with("\r\n\r\n{}"), "{json}");
    let query = "GET /?Action=ListQueues HTTP/1.1\r\nhost: h\r\nconnection: close\r\n\r\n";
    let xml = broker.raw(query.as_bytes()).await;
    assert!(xml.starts_with("HTTP/1.1 200 ") && xml.contains("<ListQueuesResponse "), "{xml}");
    let stray = broker.raw(b"GET /favicon.ico HTTP/1.1\r\nhost: h\r\nconnection: close\r\n\r\n").await;
    assert!(stray.starts_with("HTTP/1.1 404 "), "{stray}");
}

/// As a long poll, it would take a message for a client that has left.
#[tokio::test]
async fn a_get_whose_body_broke_off_is_not_served() {
    let broker = Broker::open().await;
    for expect in ["", "expect: 100-continue\r\n"] {
        let mut stream = TcpStream::connect(broker.address).await.unwrap();
        let line = "GET /v2/index.php?Action=CreateQueue&queueName=q HTTP/1.1";
        let request = format!("{line}\r\nhost: h\r\n{expect}content-length: 2\r\n\r\nx");
        stream.write_all(request.as_bytes()).await.unwrap();
        stream.shutdown().await.unwrap();
        // The end may be a reset.
        let _ = timeout(SOON, stream.read_to_end(&mut Vec::new())).await.unwrap();
        assert_eq!(broker.post("Action=ListQueue").await["totalCount"], 0, "{expect}");
    }
}

#[tokio::test]
async fn signatures_are_asked_for_when_there_are_keys() {
    let broker = Broker::start(Setup { keys: Some(ONE_KEY), ..Setup::default() }).await;
    assert_eq!(
        broker.said("Action=CreateQueue&queueName=q").await,
        "4000 (10390)lacked of required parameter SecretId: this broker takes only signed calls; give an access key to the SDK"
    );
    // The third vector of the protocol's reference, with a signature that is right, then one that is not.
    let target = "/v2/index.php?Action=ReceiveMessage&Nonce=12345&SecretId=AKIDexample&Timestamp=1700000000\
                  &pollingWaitSeconds=10&queueName=orders&Signature=pankXUC3Vl0xqZxv8J9w%2FGJF7dw%3D";
    assert_eq!(broker.get(target).await["message"], "(10100)queue is not existed, or deleted");
    let forged = broker.get(&target.replace("orders", "others")).await;
    assert_eq!((&forged["code"], &forged["message"]), (&4100.into(), &"(10030)authentication failed".into()));
}

/// Signs a form for the test's key and host, with the time stamp and nonce that it holds.
fn signed(form: &str) -> String {
    use base64::Engine;
    use hmac::Mac;
    let mut parameters: Vec<&str> = form.split('&').collect();
    parameters.sort_unstable();
    let text = format!("POSTmq.example/v2/index.php?{}", parameters.join("&"));
    let keys = access::keys_of([("AKIDexample", "example-secret-key")]);
    let mac = keys.find("AKIDexample").unwrap().secret.hmac_sha1().chain_update(text).finalize();
    let signature = base64::engine::general_purpose::STANDARD.encode(mac.into_bytes());
    format!("{form}&Signature={}", encode(&signature))
}

#[tokio::test]
async fn signed_calls_have_their_time_and_count_once() {
    let policy = Policy { clock_skew_seconds: Some(300), replay_guard: true, ..access::LENIENT };
    // Each broker remembers only the calls that it has taken itself.
    let setup = Setup { keys: Some(ONE_KEY), ..Setup::default() };
    let broker = Broker::start_bounded(setup, Bounds { policy, ..Bounds::default() }).await;
    let now = wall_clock::now().as_secs();
    let call = |action: &str, nonce: u32, time: u64| {
        signed(&format!("Action={action}&Nonce={nonce}&SecretId=AKIDexample&Timestamp={time}&queueName=q"))
    };
    let repeated = "6000 (10050)server internal error: the same request was accepted before, and may have been done; to \
                    repeat it, sign it again";
    let send = |nonce| call("SendMessage&msgBody=hello", nonce, now);

    // Making a queue again, or looking again, does no harm.
    for _ in 0..2 {
        let create = broker.said(&call("CreateQueue", 1, now)).await;
        assert!(create == OK || create.contains("is already existed"), "{create}");
        assert_eq!(broker.said(&call("GetQueueAttributes", 1, now)).await, OK);
    }
    assert_eq!(broker.said(&send(1)).await, OK);
    assert_eq!(broker.said(&send(1)).await, repeated);
    assert_eq!(broker.said(&send(2)).await, OK);
    assert_eq!(broker.access.guard_figures().unwrap().signatures, 2);
    // Equal receives in one second are two receives.
    for _ in 0..2 {
        assert_eq!(broker.said(&call("ReceiveMessage", 3, now)).await, OK);
    }
    // A call that is refused for what it asks was not accepted.
    let malformed = call("SendMessage", 4, now);
    for _ in 0..2 {
        assert_eq!(broker.said(&malformed).await, "4000 (10390)lacked of required parameter msgBody");
    }
    // The C++ SDK has one nonce for each second.
    let of_cpp = |action: &str, rest: &str| {
        let head = format!("Action={action}&Nonce=7&RequestClient=SDK_CPP_1.3&SecretId=AKIDexample");
        signed(&format!("{head}&Timestamp={now}{rest}&queueName=q"))
    };
    let batch = of_cpp("BatchSendMessage", "&msgBody.1=tick");
    assert_eq!(broker.said(&batch).await, OK);
    assert_eq!(broker.said(&format!("{batch}&msgBody.2=@forged")).await, repeated);
    for purge in [OK, repeated] {
        assert_eq!(broker.said(&of_cpp("SendMessage", "&msgBody=tick")).await, OK);
        assert_eq!(broker.said(&of_cpp("ClearQueue", "")).await, purge);
    }
    assert_eq!(broker.said(&call("DeleteQueue", 5, now)).await, OK);
    assert_eq!(broker.said(&call("DeleteQueue", 5, now)).await, repeated);
    for (time, side) in [(now - 1_000, "behind"), (now + 1_000, "ahead of")] {
        let said = broker.said(&call("ListQueue", 6, time)).await;
        assert!(
            said.starts_with(&format!("4100 (10030)authentication failed: Timestamp {time} is ")),
            "{said}"
        );
        assert!(said.contains(&format!("seconds {side} the broker's clock, which says 1")), "{said}");
        assert!(said.ends_with("; at most 300 are allowed"), "{said}");
    }
}

#[tokio::test]
async fn overload_is_an_error_to_be_repeated() {
    let limits = Limits { request_bytes: 100, ..Limits::default() };
    let broker = Broker::start_bounded(Setup::default(), Bounds { limits, ..Bounds::default() }).await;
    let form = format!("Action=SendMessage&queueName=q&msgBody={}", "x".repeat(100));
    assert_eq!(
        broker.said(&form).await,
        "6000 (10050)server internal error: the broker is busy: too many requests are on their way in; retry"
    );
    assert_eq!(broker.said("Action=CreateQueue&queueName=q").await, OK);
}

#[tokio::test]
async fn a_call_that_waits_for_the_driver_keeps_its_memory() {
    let limits = Limits { request_bytes: 150_000, ..Limits::default() };
    let broker = Broker::start_bounded(Setup::default(), Bounds { limits, ..Bounds::default() }).await;
    let _held = hold_driver(&broker.node.handle).await;

    let list = async |after| {
        tokio::time::sleep(after).await;
        broker.sqs("ListQueues", serde_json::json!({ "QueueNamePrefix": "x".repeat(100_000) })).await
    };
    let refusal = tokio::select! {
        answer = list(Duration::ZERO) => answer.unwrap_err(),
        answer = list(Duration::from_millis(200)) => answer.unwrap_err(),
    };
    assert!(refusal.contains("too many requests are on their way in"), "{refusal}");
}

#[tokio::test]
async fn what_was_done_is_said_without_memory_for_answers() {
    let limits = Limits { answer_bytes: 0, ..Limits::default() };
    let broker = Broker::start_bounded(Setup::default(), Bounds { limits, ..Bounds::default() }).await;
    assert_eq!(broker.said("Action=CreateQueue&queueName=q").await, OK);
    let io = TokioIo::new(TcpStream::connect(broker.address).await.unwrap());
    let (mut sender, connection) =
        hyper::client::conn::http2::handshake(TokioExecutor::new(), io).await.unwrap();
    tokio::spawn(connection);
    let bodies: String = (0..16).map(|number| format!("&msgBody.{number}=m")).collect();
    let form = Full::new(Bytes::from(format!("Action=BatchSendMessage&queueName=q{bodies}")));
    let request = hyper::Request::post("http://mq.test/v2/index.php").body(form).unwrap();
    let answer = timeout(SOON, sender.send_request(request)).await.unwrap().unwrap();
    let answer = answer.into_body().collect().await.unwrap().to_bytes();
    assert_eq!(serde_json::from_slice::<Value>(&answer).unwrap()["code"], 0, "{answer:?}");
}

#[tokio::test]
async fn a_call_is_counted_with_the_answer_that_is_sent() {
    let limits = Limits { answer_bytes: 0, ..Limits::default() };
    let broker = Broker::start_bounded(Setup::default(), Bounds { limits, ..Bounds::default() }).await;
    for number in 0..30 {
        assert_eq!(broker.said(&format!("Action=CreateQueue&queueName=q{number:060}")).await, OK);
    }
    let io = TokioIo::new(TcpStream::connect(broker.address).await.unwrap());
    let (mut sender, connection) =
        hyper::client::conn::http2::handshake(TokioExecutor::new(), io).await.unwrap();
    tokio::spawn(connection);
    let form = Full::new(Bytes::from("Action=ListQueue&limit=30"));
    let request = hyper::Request::post("http://mq.test/v2/index.php").body(form).unwrap();
    let answer = timeout(SOON, sender.send_request(request)).await.unwrap().unwrap();
    let answer = answer.into_body().collect().await.unwrap().to_bytes();
    assert_eq!(serde_json::from_slice::<Value>(&answer).unwrap()["code"], 6000, "{answer:?}");
    let page = prometheus::TextEncoder::new().encode_to_string(&broker.metrics.registry().gather()).unwrap();
    assert!(page.contains(r#"cmq_api_requests_total{action="ListQueue",api="cmq",code="6000"} 1"#), "{page}");
}

#[tokio::test]
async fn the_stop_answers_long_polls_at_once() {
    let broker = Broker::open().await;
    broker.post("Action=CreateQueue&queueName=q").await;
    let mut polling = TcpStream::connect(broker.address).await.unwrap();
    let form = "Action=ReceiveMessage&queueName=q&pollingWaitSeconds=30";
    let request = format!("POST / HTTP/1.1\r\nhost: h\r\ncontent-length: {}\r\n\r\n{form}", form.len());
    polling.write_all(request.as_bytes()).await.unwrap();
    timeout(SOON, async { while broker.waiters().await == 0 {} }).await.expect("the poll should wait");

    let started = Instant::now();
    broker.stop.send_replace(true);
    broker.node.end().await;
    timeout(SOON, broker.serving).await.expect("the port should end").unwrap();
    let mut answer = String::new();
    timeout(SOON, polling.read_to_string(&mut answer)).await.unwrap().unwrap();
    let answer = object(&answer);
    assert!([7000, 6000].map(Value::from).contains(&answer["code"]), "{answer}");
    assert!(started.elapsed() < Duration::from_secs(20));
}

#[tokio::test]
async fn a_broker_that_cannot_serve_sends_its_clients_away() {
    let broker = Broker::start_bounded(Setup::default(), Bounds::default()).await;
    broker.node.handle.stop();
    while broker.node.handle.query(|_| ()).await.is_ok() {}
    let answer = broker.raw(b"GET /v2/index.php?Action=ListQueue HTTP/1.1\r\nhost: localhost\r\n\r\n").await;
    assert!(answer.contains("connection: close"), "{answer}");
}

#[tokio::test]
async fn a_long_head_counts_while_its_body_is_waited_for() {
    let long = "x".repeat(30_000);
    let long = long.as_str();
    for (method, host, header) in [("POST", "mq.test", long), ("POST", long, "x"), (long, "mq.test", "x")] {
        let limits = Limits { request_bytes: 50_000, ..Limits::default() };
        let broker = Broker::start_bounded(Setup::default(), Bounds { limits, ..Bounds::default() }).await;
        let io = TokioIo::new(TcpStream::connect(broker.address).await.unwrap());
        let (mut sender, connection) =
            hyper::client::conn::http2::handshake(TokioExecutor::new(), io).await.unwrap();
        tokio::spawn(connection);
        let mut ask = || {
            let never = StreamBody::new(futures_util::stream::pending::<std::io::Result<Frame<Bytes>>>());
            let request = hyper::Request::builder().method(method).uri(format!("http://{host}/v2/index.php"));
            sender.send_request(request.header("more", header).body(never).unwrap())
        };
        let (_waits, refused) = (ask(), ask());
        let answer =
            timeout(BODY_WITHIN / 2, refused).await.unwrap().unwrap().into_body().collect().await.unwrap();
        assert_eq!(serde_json::from_slice::<Value>(&answer.to_bytes()).unwrap()["code"], 6000);
    }
}

#[tokio::test]
async fn unread_short_answers_and_refusals_keep_no_receive_waiting() {
    let bodies: String = (0..16).map(|number| format!("&msgBody.{number}=m")).collect();
    let form = Full::new(Bytes::from(format!("Action=BatchSendMessage&queueName=q{bodies}")));
    let to = |method: &str| hyper::Request::builder().method(method).uri("http://mq.test/v2/index.php");
    let send = to("POST").body(form).unwrap();
    // Its refusal repeats the method.
    let refused = to(&"X".repeat(3_000)).header("x-amz-target", "AmazonSQS.ListQueues").body(Full::default());
    for request in [send, refused.unwrap()] {
        let limits = Limits { answer_bytes: 70_000, ..Limits::default() };
        let broker = Broker::start_bounded(Setup::default(), Bounds { limits, ..Bounds::default() }).await;
        broker.post("Action=CreateQueue&queueName=q").await;
        broker.post("Action=SendMessage&queueName=q&msgBody=m").await;
        let connect = async || {
            let io = TokioIo::new(TcpStream::connect(broker.address).await.unwrap());
            let mut builder = hyper::client::conn::http2::Builder::new(TokioExecutor::new());
            let (sender, connection) = builder.initial_stream_window_size(0).handshake(io).await.unwrap();
            (sender, tokio::spawn(connection))
        };
        let ((mut sender, connection), mut unread) = (connect().await, Vec::new());
        for _ in 0..100 {
            unread.push(sender.send_request(request.clone()).await.unwrap());
        }
        assert_eq!(broker.said("Action=ReceiveMessage&queueName=q&pollingWaitSeconds=20").await, OK);
        tokio::time::sleep(2 * MOVES_WITHIN).await;
        assert!(!connection.is_finished(), "the receive had to wait until it was closed");
        // It makes room for another stream.
        connect().await.0.send_request(request).await.unwrap();
        timeout(SOON / 4, unread.remove(0).into_body().collect()).await.unwrap().unwrap_err();
    }
}

#[tokio::test]
async fn a_body_is_not_taken_for_a_long_head() {
    let limits = Limits { request_bytes: 100, ..Limits::default() };
    let broker = Broker::start_bounded(Setup::default(), Bounds { limits, ..Bounds::default() }).await;
    let form = format!("Action=SendMessage&queueName=q&msgBody={}", "x".repeat(60_000));
    let request =
        format!("POST /v2/index.php HTTP/1.1\r\nhost: h\r\ncontent-length: {}\r\n\r\n{form}", form.len());
    let mut stream = TcpStream::connect(broker.address).await.unwrap();
    // The first one lets the buffer of the connection grow.
    for _ in 0..3 {
        stream.write_all(request.as_bytes()).await.unwrap();
        let mut answer = [0; 4096];
        let bytes = timeout(SOON, stream.read(&mut answer)).await.unwrap().unwrap();
        assert_eq!(object(&String::from_utf8_lossy(&answer[..bytes]))["code"], 6000);
    }
}

#[tokio::test]
async fn a_poll_by_get_with_a_body_ends_with_its_client() {
    let broker = Broker::open().await;
    broker.post("Action=CreateQueue&queueName=q").await;
    let mut polling = TcpStream::connect(broker.address).await.unwrap();
    let head = "GET /?Action=ReceiveMessage&queueName=q&pollingWaitSeconds=30 HTTP/1.1\r\nhost: h\r\n\
                content-length: 1\r\n\r\n";
    polling.write_all(head.as_bytes()).await.unwrap();
    tokio::time::sleep(Duration::from_millis(200)).await;
    polling.write_all(b"x").await.unwrap();
    timeout(SOON, async { while broker.waiters().await == 0 {} }).await.expect("the poll should wait");
    polling.shutdown().await.unwrap();
    assert_eq!(timeout(SOON, polling.read(&mut [0])).await.unwrap().unwrap(), 0, "closed without an answer");
}

#[tokio::test]
async fn who_sends_much_to_a_wrong_path_is_told() {
    let broker = Broker::open().await;
    let head = "POST /v2/wrong HTTP/1.1\r\nhost: h\r\nconnection: close\r\n";
    let request = format!("{head}content-length: {BODY_BYTES_MAX}\r\n\r\n{}", "x".repeat(BODY_BYTES_MAX));
    let answer = broker.raw(request.as_bytes()).await;
    assert!(answer.starts_with("HTTP/1.1 404 "), "{answer}");
}
