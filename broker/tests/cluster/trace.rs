//! Traces and consumers across brokers.

use cmq_harness::admin;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpSocket;

use super::quorum::until;
use super::*;

/// Null while the brokers cannot answer.
async fn get(ports: &Ports, path: &str) -> Value {
    admin::call(&mut Client::new(ports.admin), "GET", path, &Value::Null).await.unwrap_or_default()
}

/// A CMQ call from `127.0.0.HOST`, by which callers without keys differ.
async fn call_from(host: u8, ports: &Ports, form: &str) -> Value {
    let socket = TcpSocket::new_v4().unwrap();
    socket.bind(([127, 0, 0, host], 0).into()).unwrap();
    let (mut stream, mut response) = (socket.connect(ports.client).await.unwrap(), String::new());
    let request = format!("GET {}?queueName=orders&{form} HTTP/1.0\r\nHost: localhost\r\n\r\n", cmq::PATH);
    stream.write_all(request.as_bytes()).await.unwrap();
    stream.read_to_string(&mut response).await.unwrap();
    let reply: Value = serde_json::from_str(response.split_once("\r\n\r\n").unwrap().1).unwrap();
    assert_eq!(reply["code"], 0, "{reply}");
    reply
}

fn rows(list: &Value, fields: &[&str]) -> Value {
    let row = |item: &Value| json!(Vec::from_iter(fields.iter().map(|field| item.pointer(field))));
    list.as_array().into_iter().flatten().map(row).collect()
}

#[tokio::test]
async fn each_broker_names_all_callers_also_after_one_is_killed() {
    let dir = tempfile::tempdir().unwrap();
    let mut brokers = start(dir.path()).await;
    let ports = Vec::from_iter(brokers.iter().map(|(ports, _)| *ports));
    must(&mut Client::new(ports[0].client), "CreateQueue", "orders", &[("visibilityTimeout", "600")]).await;
    admin::call(&mut Client::new(ports[0].admin), "PUT", "queues/orders/trace", &json!({"trace": true}))
        .await
        .unwrap();
    for ports in &ports {
        // Gossip is sent once, and a cluster serves before its followers have connected to each other.
        until("all links", async || {
            rows(&members(ports, None).await["members"], &["/reachable"]) == json!([[true], [true], [true]])
        })
        .await;
        until("the switch", async || {
            get(ports, "trace?queue=orders").await["gaps"][0]["cause"] == "not_started"
        })
        .await;
    }

    let sent = call_from(11, &ports[0], "Action=SendMessage&msgBody=one").await;
    let path = format!("trace?id={}", sent["msgId"].as_str().unwrap());
    let received = call_from(12, &ports[1], "Action=ReceiveMessage&pollingWaitSeconds=30").await;
    until("the holder", async || {
        get(&ports[2], &path).await["locations"][0]["holder"]["address"] == "127.0.0.12"
    })
    .await;
    let handle = received["receiptHandle"].as_str().unwrap();
    call_from(13, &ports[2], &format!("Action=DeleteMessage&receiptHandle={handle}")).await;

    let knows_all = async |ports: &Ports| {
        let events = rows(&get(ports, &path).await["events"], &["/kind", "/caller/address"]);
        let consumers = get(ports, "queues/orders/consumers").await;
        events == json!([["sent", "127.0.0.11"], ["received", "127.0.0.12"], ["deleted", "127.0.0.13"]])
            && rows(&consumers["consumers"], &["/caller/address", "/received", "/deleted", "/holds"])
                == json!([["127.0.0.12", 1, 0, []], ["127.0.0.13", 0, 1, []]])
    };
    for ports in &ports {
        until("all callers", async || knows_all(ports).await).await;
    }
    brokers.remove(0).1.kill();
    for ports in &ports[1..] {
        until("all callers after the kill", async || knows_all(ports).await).await;
    }

    brokers.remove(0).1.kill();
    let alone = get(&ports[2], &format!("{path}&queue=orders")).await;
    assert_eq!(rows(&alone["events"], &["/kind"]), json!([["sent"], ["received"], ["deleted"]]));
    assert_eq!(alone["gaps"].as_array().unwrap().last().unwrap()["cause"], "behind");

    let mut restarted = spawn(dir.path(), &one_of(&ports), &ports[0]);
    restarted.ready().await.unwrap();
    until("a gap after the restart", async || {
        // The gap for missed gossip is listed first, as soon as a heartbeat of the peer has arrived.
        let trace = get(&ports[0], &path).await;
        trace["gaps"].as_array().into_iter().flatten().any(|gap| gap["cause"] == "not_started")
    })
    .await;
}
