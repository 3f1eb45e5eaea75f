//! A real broker pushes to endpoints on loopback.

use std::collections::BTreeSet;
use std::net::TcpListener;
use std::time::Duration;

use cmq_harness::cmq::Client;
use cmq_harness::endpoint::{Endpoint, subscribe};
use cmq_harness::http::{Connection, get};
use cmq_harness::process::{Program, Server};
use cmq_harness::sns;
use tempfile::TempDir;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::time::{sleep, timeout};

const SOON: Duration = Duration::from_secs(60);
const TOPIC: &str = "news";

async fn start() -> (TempDir, Server, Client) {
    let dir = tempfile::tempdir().unwrap();
    let program = Program::new(env!("CARGO_BIN_EXE_cmq-broker")).with(&["--push-loopback-only"]);
    let broker = program.start(&dir.path().join("data"), &dir.path().join("log")).await.unwrap();
    let mut client = Client::of_cluster([broker.client], SOON);
    sns::call(&mut client, "CreateTopic", &[("Name", TOPIC)]).await.unwrap();
    (dir, broker, client)
}

async fn publish(client: &mut Client, body: &str) {
    sns::call(client, "Publish", &[("TopicArn", &sns::topic_arn(TOPIC)), ("Message", body)]).await.unwrap();
}

async fn until_status(broker: &Server, is_wanted: impl Fn(&str) -> bool) {
    let mut admin = Connection::open(broker.admin.unwrap()).await.unwrap();
    let poll = async {
        while !is_wanted(str::from_utf8(admin.call(&get("/api/v1/subscriptions")).await.unwrap()).unwrap()) {
            sleep(Duration::from_millis(50)).await;
        }
    };
    timeout(SOON, poll).await.unwrap();
}

/// Responds to the next push, whose body must end in `tea`, and returns the request.
async fn respond(server: &tokio::net::TcpListener, status: u16) -> Vec<u8> {
    let (mut stream, _) = server.accept().await.unwrap();
    let mut request = Vec::new();
    while !request.ends_with(b"tea") {
        assert_ne!(stream.read_buf(&mut request).await.unwrap(), 0);
    }
    let response = format!("HTTP/1.1 {status} \r\nconnection: close\r\ncontent-length: 0\r\n\r\n");
    stream.write_all(response.as_bytes()).await.unwrap();
    request
}

#[tokio::test]
async fn poison_messages_hold_up_no_other() {
    for status in [400, 500] {
        let (_dir, _broker, mut client) = start().await;
        let server = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
        subscribe(&mut client, TOPIC, "picky", server.local_addr().unwrap()).await.unwrap();
        for _ in 0..30 {
            publish(&mut client, "bad tea").await;
        }
        publish(&mut client, "good tea").await;
        let reject = async { while !respond(&server, status).await.ends_with(b"good tea") {} };
        timeout(SOON, reject).await.unwrap();
    }
}

#[tokio::test]
async fn a_silent_endpoint_holds_up_no_other() {
    let (_dir, broker, mut client) = start().await;
    let (silent, mut healthy) = (TcpListener::bind("127.0.0.1:0").unwrap(), Endpoint::start().await.unwrap());
    subscribe(&mut client, TOPIC, "silent", silent.local_addr().unwrap()).await.unwrap();
    subscribe(&mut client, TOPIC, "healthy", healthy.address()).await.unwrap();
    let mut due: BTreeSet<String> = (0..50).map(|number| number.to_string()).collect();
    for body in &due {
        publish(&mut client, body).await;
    }
    let receive = async {
        while !due.is_empty() {
            due.remove(str::from_utf8(&healthy.next().await).unwrap());
        }
    };
    timeout(SOON, receive).await.unwrap();
    broker.stop().await.unwrap();
}

#[tokio::test]
async fn a_failed_push_shows_in_the_status_until_its_retry_succeeds() {
    let (_dir, broker, mut client) = start().await;
    let server = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
    subscribe(&mut client, TOPIC, "flaky", server.local_addr().unwrap()).await.unwrap();
    publish(&mut client, "tea").await;
    for status in [503, 204] {
        timeout(SOON, respond(&server, status)).await.unwrap();
        until_status(&broker, |json| json.contains("503 Service Unavailable") == (status == 503)).await;
    }
    until_status(&broker, |json| json.contains(r#""backlog":0"#)).await;
}

#[tokio::test]
async fn a_broker_refuses_pushes_to_itself() {
    let (_dir, broker, mut client) = start().await;
    let request = "POST /v2/index.php?Action=ListQueue HTTP/1.1\r\nHost: localhost\r\n\
                   User-Agent: Qcloud Notification Service Agent\r\nContent-Length: 0\r\n\r\n";
    let body =
        |response: cmq_harness::http::Answer<'_>| Ok(String::from_utf8_lossy(response.body).into_owned());
    let response = client.exchange("push", request.as_bytes(), body).await.unwrap();
    assert!(response.contains("not the endpoint of a subscription"), "{response}");
    let mut admin = Connection::open(broker.admin.unwrap()).await.unwrap();
    let request = request.replace("POST /v2/index.php?Action=ListQueue", "GET /api/v1/queues");
    assert_eq!(admin.exchange(request.as_bytes()).await.unwrap().status, 403);
}
