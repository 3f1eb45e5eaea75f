//! The check that the copies which `e2e/upgrade/parked.py` gave up can go back to their subscribers.

use cmq_base::testing::SOON;
use cmq_harness::blocking::Broker;
use cmq_harness::endpoint::Endpoint;
use serde_json::json;

use crate::releases::fixture::{declare_queue, drain, get, post, wait_until};
use crate::releases::topics::drain_fifo;

/// Repairs each target, redrives its parked copies or dead letters, and takes what arrives.
pub(crate) fn assert_redrives_arrive(broker: &Broker) {
    let bodies = Vec::from_iter((0..3).map(|number| format!("{:.<2000}", format!("invoice {number}"))));

    declare_queue(broker, "small", json!({}));
    redrive(broker, "invoices", "small", "parked", bodies.len());
    let mut forwarded = Vec::new();
    wait_until("the copies arrive in the standard queue", || {
        forwarded.extend(drain(broker, "small"));
        forwarded.len() >= bodies.len()
    });
    forwarded.sort();
    assert_eq!(forwarded, bodies);

    declare_queue(broker, "small-fifo", json!({"queueName": "small-fifo.fifo", "fifo": {}}));
    redrive(broker, "receipts.fifo", "small-fifo", "parked", bodies.len());
    let mut ordered = Vec::new();
    wait_until("the copies arrive in the FIFO queue", || {
        drain_fifo(broker, "small-fifo.fifo", &mut ordered);
        ordered.len() >= bodies.len()
    });
    assert_eq!(ordered, bodies);

    assert_pushed_again(broker, "rejecting", None, &bodies);
    assert_pushed_again(broker, "dead-lettered", Some("undelivered"), &bodies);
    assert_eq!(get(broker, "/subscriptions?parked=true")["subscriptions"], json!([]));
    assert!(drain(broker, "undelivered").is_empty());
}

fn assert_pushed_again(broker: &Broker, name: &str, dead_letter_queue: Option<&str>, bodies: &[String]) {
    let runtime = tokio::runtime::Runtime::new().unwrap();
    let mut endpoint = runtime.block_on(Endpoint::start()).unwrap();
    let hook = json!({
        "object": {"namespace": "shop", "name": name},
        "topic": {"namespace": "shop", "name": "invoices"},
        "target": {"http": {"url": format!("http://{}/", endpoint.address())}},
        "deadLetterQueue": dead_letter_queue,
    });
    let response = post(broker, "/declare/topics", &json!({"subscriptions": [hook]}));
    assert_eq!(response["subscriptions"][0]["done"]["paused"], false, "{response}");
    let source = if dead_letter_queue.is_some() { "dead-letters" } else { "parked" };
    redrive(broker, "invoices", name, source, bodies.len());

    let mut next = || runtime.block_on(async { tokio::time::timeout(SOON, endpoint.next()).await }).unwrap();
    let mut pushed = Vec::from_iter(bodies.iter().map(|_| String::from_utf8(next().into()).unwrap()));
    pushed.sort();
    assert_eq!(pushed, bodies, "{name}");
}

fn redrive(broker: &Broker, topic: &str, name: &str, source: &str, count: usize) {
    let (status, response) =
        broker.order(&format!("/api/v1/topics/{topic}/subscriptions/shop.{name}/{source}/redrive"));
    assert_eq!(status, 200, "{name}: {response}");
    let response: serde_json::Value = serde_json::from_str(&response).unwrap();
    assert_eq!(response["done"], count, "{name}: {response}");
}
