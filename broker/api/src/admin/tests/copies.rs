//! Parked copies.

use std::time::Duration;

use cmq_base::testing::SOON;
use cmq_service::testing::topics::{message, publish, queue, subscribe, topic};
use serde_json::json;
use tokio::time::{sleep, timeout};

use super::{BY, Broker, each};

const PARKED: &str = "topics/t/subscriptions/small/parked";

/// A broker whose subscription `small` has parked two copies that are too large for its queue.
async fn with_parked(shows_bodies: bool) -> Broker {
    let broker = Broker::start(1, shows_bodies).await;
    tokio::spawn(broker.service.clone().run(|_, _| async {}, broker.stop.subscribe()));
    topic(&broker.service, "t").await;
    queue(&broker.service, "small", 10).await;
    subscribe(&broker.service, "t", "small", |_| ()).await;
    subscribe(&broker.service, "t", "waits", |it| it.dead_letter_queue = Some("missing".into())).await;
    for word in ["one", "two"] {
        publish(&broker.service, "t", message(&word.repeat(2_000))).await.unwrap();
    }
    let parked = async {
        while broker.get("topics/t/subscriptions/small").await["parked"] != 2 {
            sleep(Duration::from_millis(10)).await;
        }
    };
    timeout(SOON, parked).await.expect("both copies are parked");
    broker
}

#[tokio::test]
async fn parked_copies_are_found_and_only_the_selected_ones_are_purged() {
    let broker = with_parked(true).await;
    assert_eq!(each(&broker.get("subscriptions?parked=true").await["subscriptions"], "/name"), ["small"]);
    assert_eq!(broker.get("subscriptions?suspended=true").await["subscriptions"], json!([]));
    broker.assert_fails(&format!("POST {PARKED}/purge"), json!({"contains": "one"}), 400, "no body").await;
    for (path, done) in [
        (format!("{PARKED}/purge?sent_before=100000000000"), 0),
        (format!("{PARKED}/purge?contains=one"), 1),
        ("topics/t/subscriptions/waits/parked/redrive".into(), 0),
        ("topics/t/subscriptions/waits/dead-letters/redrive".into(), 0),
    ] {
        assert_eq!(broker.ask("POST", &format!("/api/v1/{path}"), BY).await.1["done"], done, "{path}");
    }
    let left = &broker.get(&format!("{PARKED}?body=prefix&prefix=3")).await["messages"];
    assert_eq!(each(left, "/body/text"), ["two"]);
    assert_eq!(each(left, "/origin/reason"), ["unfit"]);
    broker.end().await;
}

#[tokio::test]
async fn hidden_bodies_can_be_redriven_but_not_read_or_searched() {
    let broker = with_parked(false).await;
    for (method, rest) in
        [("GET", "?body=full"), ("POST", "/purge?contains=o"), ("POST", "/redrive?contains=o")]
    {
        assert_eq!(broker.refused(method, &format!("{PARKED}{rest}"), BY).await, "403 bodies_off");
    }
    assert_eq!(each(&broker.get(PARKED).await["messages"], "/body"), [json!(null), json!(null)]);
    assert_eq!(broker.ask("POST", &format!("/api/v1/{PARKED}/redrive"), BY).await.1["done"], 2);
    broker.end().await;
}
