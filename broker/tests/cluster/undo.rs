//! An undo across brokers and shards.

use cmq_harness::admin;

use super::quorum::until;
use super::*;

/// Null while the brokers cannot answer.
async fn call(ports: &Ports, method: &'static str, path: &str) -> Value {
    let body = if method == "GET" { Value::Null } else { json!({}) };
    admin::call(&mut Client::new(ports.admin), method, path, &body).await.unwrap_or_default()
}

#[tokio::test]
async fn each_broker_sees_the_age_of_undone_messages_behind_newer_ones() {
    let (dir, ports) = (tempfile::tempdir().unwrap(), Ports::reserve(3).unwrap());
    let program = one_of(&ports).with(&["--shards", "3"]);
    let mut brokers = Vec::from_iter(ports.iter().map(|ports| spawn(dir.path(), &program, ports)));
    for broker in &mut brokers {
        broker.ready().await.unwrap();
    }
    let mut client = Client::new(ports[0].client);
    must(&mut client, "CreateQueue", "orders", &[]).await;
    let counts = async |ports: &Ports| call(ports, "GET", "queues/orders").await["counts"].take();
    until("the trash", async || call(&ports[0], "GET", "trash").await["undoSeconds"].as_u64() > Some(0))
        .await;
    for _ in 0..6 {
        must(&mut client, "SendMessage", "orders", &[("msgBody", "old")]).await;
    }
    until("the old messages", async || counts(&ports[0]).await["ready"].as_u64() >= Some(6)).await;
    let oldest_ms = counts(&ports[0]).await["oldestSentMs"].as_u64().unwrap();
    must(&mut client, "ClearQueue", "orders", &[]).await;
    for _ in 0..12 {
        must(&mut client, "SendMessage", "orders", &[("msgBody", "new")]).await;
    }
    let entries = async |ports: &Ports| call(ports, "GET", "trash").await["entries"].take();
    let id = entries(&ports[0]).await[0]["id"].as_u64().unwrap();
    call(&ports[0], "POST", &format!("trash/{id}/undo")).await;
    for ports in &ports {
        until("the return", async || {
            entries(ports).await == json!([]) && counts(ports).await["ready"].as_u64() >= Some(18)
        })
        .await;
        until("the age", async || counts(ports).await["oldestSentMs"] == oldest_ms).await;
    }
}
