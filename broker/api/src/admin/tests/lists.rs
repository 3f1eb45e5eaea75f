//! Sorted lists and sums.

use std::time::Duration;

use cmq_base::testing::SOON;
use futures_util::future::join_all;
use serde_json::{Value, json};
use tokio::time::{sleep, timeout};

use super::{Broker, each};

/// Follows the cursors, and collects one value of each item.
async fn all_pages(broker: &Broker, path: &str, list: &str, pointer: &str) -> Vec<Value> {
    let (mut all, mut next) = (Vec::new(), Some(path.to_owned()));
    while let Some(target) = next {
        let page = broker.get(&target).await;
        assert_eq!(page.get("partial"), None);
        all.extend(each(&page[list], pointer));
        next = page["cursor"].as_str().map(|cursor| format!("{path}&cursor={cursor}"));
    }
    all
}

/// Lets the next send have a later timestamp, also on another shard.
async fn tick() {
    sleep(Duration::from_millis(5)).await;
}

#[tokio::test]
async fn queues_are_ranked_across_pages() {
    let broker = Broker::start(2, true).await;
    broker.queue("a", |_| ()).await;
    for (name, messages) in [("d", 1), ("c", 3), ("b", 1)] {
        broker.queue(name, |_| ()).await;
        broker.send(name, &vec![&b"x"[..]; messages], None).await;
        tick().await;
    }
    assert_eq!(
        all_pages(&broker, "queues?sort=backlog&limit=1", "queues", "/name").await,
        ["c", "b", "d", "a"]
    );
    assert_eq!(
        all_pages(&broker, "queues?sort=age&limit=3&history=true", "queues", "/name").await,
        ["d", "c", "b", "a"]
    );
    let totals = broker.get("totals").await;
    assert_eq!(
        json!([totals["queues"], totals["counts"]["ready"], totals["counters"]["sent"]]),
        json!([4, 5, 5])
    );
    assert_eq!(broker.get("history?queue=a").await["stepMs"], 60_000);
    broker.call("PUT topics/news", json!({})).await;
    assert_eq!(broker.get("history?topic=news").await["stepMs"], 60_000);
    assert_eq!(broker.refused("GET", "history?topic=a", "").await, "404 topic_not_found");
    assert_eq!(broker.refused("GET", "history?topic=news&queue=a", "").await, "400 invalid_parameter");
    assert_eq!(broker.get("cluster").await["members"][0]["leadsShards"], json!([1, 2]));
    broker.end().await;
}

#[tokio::test]
async fn a_waiting_receive_is_shown() {
    let broker = Broker::start(1, true).await;
    broker.queue("q", |_| ()).await;
    let send_once_it_waits = async {
        while broker.get("queues").await["queues"][0]["waitingHere"] != 1 {
            tick().await;
        }
        broker.send("q", &[b"awaited"], None).await;
    };
    let (received, _) = tokio::join!(
        broker.call("POST queues/q/receive", json!({"waitSeconds": 20})),
        timeout(SOON, send_once_it_waits)
    );
    assert_eq!(each(&received["messages"], "/body/text"), ["awaited"]);
    broker.end().await;
}

#[tokio::test]
async fn the_newest_come_first_across_shards_groups_and_states() {
    let broker = Broker::start(3, true).await;
    broker.queue("q", |_| ()).await;
    let mut bodies = Vec::new();
    for number in 0..12 {
        let text = format!("{} {number}", ["even", "odd"][number % 2]);
        let (group, delay) = ([None, Some("a"), Some("b")][number % 3], [0, 0, 0, 60][number % 4]);
        let message = json!({"body": {"text": text}, "group": group, "delaySeconds": delay});
        broker.call("POST queues/q/messages", json!({"messages": [message]})).await;
        bodies.insert(0, text);
        tick().await;
    }
    broker.receive("q", 2).await;
    let listed = async |query: &str| {
        all_pages(&broker, &format!("queues/q/messages?order=newest&{query}"), "messages", "/body/text").await
    };
    assert_eq!(listed("limit=5&body=full").await, bodies);
    assert_eq!(listed("limit=5").await.len(), bodies.len());
    bodies.retain(|text| text.starts_with("odd"));
    assert_eq!(listed("limit=2&body=prefix&contains=odd").await, bodies);
    broker.end().await;
}

#[tokio::test]
async fn a_long_queue_shows_its_end_and_says_that_it_is_partial() {
    let broker = Broker::start(1, true).await;
    broker.queue("q", |_| ()).await;
    let batch = [&b"old"[..]; 16];
    for _ in 0..9 {
        join_all((0..256).map(|_| broker.send("q", &batch, None))).await;
    }
    broker.send("q", &[b"newer", b"newest"], None).await;
    let page = broker.get("queues/q/messages?order=newest&limit=3&body=full").await;
    assert_eq!(each(&page["messages"], "/body/text"), ["newest", "newer", "old"]);
    assert_eq!(page["partial"], true);
    broker.end().await;
}
