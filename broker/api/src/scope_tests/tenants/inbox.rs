//! Plain POSTs, by keys that can do nothing else.

use cmq_base::testing::SOON;
use cmq_cluster::types::ReceivedMessage;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpSocket;

use super::*;

const HOOK: &str = "authorization: Bearer AKIDhook:s:s\r\n";

/// The status and the body of the response.
async fn post(broker: &Broker, path: &str, headers: &str, body: &[u8]) -> String {
    let head = format!(
        "POST /inbox/{path} HTTP/1.1\r\nhost: localhost\r\nconnection: close\r\n{headers}content-length: {}\r\n\r\n",
        body.len()
    );
    let response = broker.raw(&[head.as_bytes(), body].concat()).await;
    format!("{} {}", &response[9..12], response.split_once("\r\n\r\n").unwrap().1)
}

async fn receive(service: &Service, queue: &str) -> Vec<ReceivedMessage> {
    service.queues().receive(queue, 10, Some(SOON), None, &mut share()).await.unwrap()
}

#[tokio::test]
async fn a_post_is_a_message_with_the_headers_that_its_query_names() {
    let site = Site::of_one_base("send").await;
    let basic = format!("authorization: Basic {}\r\n", STANDARD.encode("AKIDhook:s:s"));
    for (path, credential) in [("queues/jobs", HOOK), ("topics/events", &basic)] {
        let headers =
            format!("{credential}content-type: application/json\r\nx-event: push\r\nx-other: 1\r\n");
        let path = format!("{path}?header=X-Event&header=X-Absent");
        let response = post(&site.teams.broker, &path, &headers, "{\"é\": 1}".as_bytes()).await;
        assert!(response.starts_with("200 {\"messageId\""), "{response}");
        let message = receive(&site.service, "prod__jobs").await.remove(0);
        let attributes = message.head.attributes.iter().map(|it| (&*it.name, it.value.bytes()));
        assert_eq!(message.body, "{\"é\": 1}");
        assert_eq!(
            Vec::from_iter(attributes),
            [("Content-Type", &b"application/json"[..]), ("X-Event", b"push")]
        );
    }
}

#[tokio::test]
async fn only_a_key_for_the_inbox_posts_and_it_does_nothing_else() {
    let site = Site::of_one_base(ALL).await;
    site.queue("prod", "read", json!({"grants": [grant("prod", "receive")]})).await;
    let bearer = |password: &str| format!("authorization: Bearer {password}\r\n");
    for (path, headers, status) in [
        ("queues/jobs", String::new(), "401"),
        ("queues/jobs", bearer("AKIDhook:s"), "401"),
        ("queues/jobs", bearer("AKIDprod:s"), "401"),
        ("queues/prod__jobs", bearer("AKIDall:s"), "401"),
        ("queues/jobs", format!("{HOOK}origin: https://other.example\r\n"), "403"),
        ("queues/read", HOOK.into(), "403"),
        ("queues/dead", HOOK.into(), "404"),
        ("queues/prod__jobs", bearer("AKIDstaginghook:s"), "404"),
        ("topics/prod__events", bearer("AKIDstaginghook:s"), "404"),
    ] {
        let response = post(&site.teams.broker, path, &headers, b"m").await;
        assert!(response.starts_with(status), "{path} {headers}: {response}");
    }
    assert_eq!(site.service.queues().describe_queue("prod__jobs").await.unwrap().counts.active, 0);
    assert_refused(site.send("staginghook", "jobs", "m").await, "InvalidClientTokenId");
    assert_refused(site.teams.cmq("staginghook", "ReceiveMessage", "queueName=jobs").await, "4100");
    site.service.deny(&["prod/app".parse().unwrap()]);
    assert!(post(&site.teams.broker, "queues/jobs", HOOK, b"m").await.starts_with("403"));
}

#[tokio::test]
async fn a_refusal_that_may_pass_has_the_status_that_senders_retry() {
    let site = Site::of_one_base(ALL).await;
    site.limit("[{namespace: prod, backlog: 10}]");
    site.send("prod", "jobs", "more than ten bytes").await.unwrap();
    site.service.topics().refresh_quota_usage().await;
    for path in ["queues/jobs", "topics/events"] {
        let response = post(&site.teams.broker, path, HOOK, b"m").await;
        assert!(response.starts_with("503") && response.contains("backlog quota"), "{response}");
    }
}

#[tokio::test]
async fn an_open_broker_deduplicates_by_a_header_and_explains_bad_posts() {
    let broker = Broker::open().await;
    broker
        .sqs("CreateQueue", json!({"QueueName": "q", "Attributes": {"MaximumMessageSize": "1024"}}))
        .await
        .unwrap();
    broker
        .sqs("CreateQueue", json!({"QueueName": "q.fifo", "Attributes": {"FifoQueue": "true"}}))
        .await
        .unwrap();
    let fifo = "queues/q.fifo?group=g&deduplicationHeader=X-Id";
    for (path, headers, body, expected) in [
        (fifo, "x-id: 1\r\n", &b"first"[..], "200"),
        (fifo, "x-id: 1\r\n", b"again", "200"),
        (fifo, "", b"m", "400 a FIFO queue or topic needs contentBased"),
        ("queues/q.fifo", "", b"m", "400 a FIFO queue or topic needs a message group"),
        ("queues/q?deduplicationHeader=X-Id", "x-id: 1\r\n", b"m", "400 only a FIFO"),
        ("queues/q?header=authorization", "", b"m", "400 name a header"),
        ("queues/q?header=cmq.delay", "", b"m", "400 name a header"),
        ("queues/q?delay=1", "", b"m", "400 unknown parameter"),
        ("queues/q", "", b"", "400 the body must be text"),
        ("queues/q", "content-encoding: gzip\r\n", b"\x1f\x8b", "400 the body must be text"),
        ("queues/q", "", &[b'm'; 1_025], "413"),
        ("queues/q", "origin: https://other.example\r\n", b"m", "403"),
        ("queues/q/more", "", b"m", "404"),
        ("topics/q", "", b"m", "404"),
    ] {
        let response = post(&broker, path, headers, body).await;
        assert!(response.starts_with(expected), "{path} {headers}: {response}");
    }
    let bodies =
        Vec::from_iter(receive(&broker.service, "q.fifo").await.into_iter().map(|message| message.body));
    assert_eq!(bodies, ["first"]);
    assert_eq!(broker.service.queues().describe_queue("q").await.unwrap().counts.active, 0);
}

#[tokio::test]
async fn a_draining_topic_has_the_status_that_senders_retry() {
    let site = Site::start().await;
    let topic = json!({"brokerRef": {"name": "main"}, "grants": [grant("prod", "send")]});
    let subscription = json!({"topicRef": {"name": "events"}, "http": {"url": "http://127.0.0.1:1/"}});
    site.apply(&[("Topic", "prod", "events", topic), ("Subscription", "prod", "push", subscription)]).await;
    assert!(post(&site.teams.broker, "topics/events", HOOK, b"m").await.starts_with("200"));
    site.post("apply", json!({"files": [{"name": "a.yaml", "text": "# none"}], "prune": true})).await;
    let response = post(&site.teams.broker, "topics/events", HOOK, b"m").await;
    assert!(response.starts_with("503") && response.contains("declare it again"), "{response}");
}

#[tokio::test]
async fn a_password_from_the_network_needs_tls() {
    let site = Site::of_one_base("send").await;
    // A service mesh passes calls of the network on from such an address.
    let socket = TcpSocket::new_v4().unwrap();
    socket.bind(([127, 0, 0, 6], 0).into()).unwrap();
    let mut stream = socket.connect(site.teams.broker.address).await.unwrap();
    let head =
        "POST /inbox/queues/jobs HTTP/1.1\r\nhost: localhost\r\nconnection: close\r\ncontent-length: 1";
    stream.write_all(format!("{head}\r\n{HOOK}\r\nm").as_bytes()).await.unwrap();
    let mut response = String::new();
    stream.read_to_string(&mut response).await.unwrap();
    assert!(response.starts_with("HTTP/1.1 403") && response.contains("needs TLS"), "{response}");
    assert_eq!(site.service.queues().describe_queue("prod__jobs").await.unwrap().counts.active, 0);
}
