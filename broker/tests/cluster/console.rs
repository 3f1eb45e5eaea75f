//! What the console's calls show of a cluster.

use super::quorum::until;
use super::*;

/// A GET, or a POST of `body`.
async fn call(ports: &Ports, path: &str, body: Option<Value>) -> Value {
    let (method, body) = body.map_or(("GET", String::new()), |body| ("POST", body.to_string()));
    let head = format!("{method} /api/v1/{path} HTTP/1.1\r\nHost: localhost\r\nx-requested-by: test");
    let request = format!("{head}\r\nContent-Length: {}\r\n\r\n{body}", body.len());
    let mut connection = Connection::open(ports.admin).await.unwrap();
    serde_json::from_slice(connection.exchange(request.as_bytes()).await.unwrap().body).unwrap()
}

#[tokio::test]
async fn each_broker_shows_the_whole_cluster_or_names_what_is_missing() {
    let dir = tempfile::tempdir().unwrap();
    let mut brokers = start(dir.path()).await;
    let first = brokers[0].0;
    let text = "{apiVersion: cmq.dev/v1alpha1, kind: Queue, metadata: {name: orders}, spec: {}}";
    let files = json!({"files": [{"name": "orders.yaml", "text": text}]});
    until("the queue", async || {
        call(&first, "apply", Some(files.clone())).await["objects"][0]["action"] == "unchanged"
    })
    .await;
    must(&mut Client::new(first.client), "SendMessage", "orders", &[("msgBody", "one")]).await;

    let disks = |cluster: &Value| {
        let members = cluster["members"].as_array().into_iter().flatten();
        members.filter(|member| member["health"]["freeBytes"].is_u64()).count()
    };
    for (ports, _) in &brokers {
        until("the send is counted", async || {
            call(ports, "totals", None).await["counters"]["sent"].as_u64() > Some(0)
        })
        .await;
        until("three disks and a leader", async || {
            let cluster = call(ports, "cluster", None).await;
            disks(&cluster) == 3 && cluster["leaderlessShards"] == json!([])
        })
        .await;
    }

    brokers.truncate(1);
    until("one disk and no leader", async || {
        let cluster = call(&first, "cluster", None).await;
        disks(&cluster) == 1 && cluster["leaderlessShards"] == json!([1])
    })
    .await;
    assert!(call(&first, "cluster", None).await["members"][2]["silentMs"].as_u64() >= Some(3_000));
}
