//! The check that a broker completes the deliveries that `e2e/upgrade/topics.py` left under way.

use std::collections::BTreeSet;
use std::path::Path;
use std::time::{Duration, Instant};

use cmq_base::testing::SOON;
use cmq_harness::blocking::Broker;
use cmq_harness::endpoint::Endpoint;
use futures_util::FutureExt;
use serde_json::json;

use crate::releases::call_sqs;
use crate::releases::fixture::{declare_queue, drain, get, post, start};

const GROUPS: [&str; 3] = ["a", "b", "c"];
/// Messages of each group of `payments.fifo`.
const PAYMENTS: usize = 25;
/// Messages in each outbox of `news`.
const EVENTS: usize = 5;
/// How far the manual clock may go. Deduplication ids last five minutes.
const SECONDS_MAX: u32 = 280;

/// Starts a broker with a key, because one without allows everything.
pub(crate) fn assert_grants_apply(dir: &Path, flags: &[&str]) {
    let keys = dir.with_extension("keys");
    std::fs::write(&keys, "- { id: AKIDweb, secret: a-long-random-text, serviceAccount: shop/web }").unwrap();
    let broker = start(dir, &[flags, &["--access-keys", keys.to_str().unwrap()]].concat());
    for (call, grantee) in [("right=send&topic=news", "web"), ("right=receive&queue=filtered", "worker")] {
        for account in ["web", "worker"] {
            let decision = get(&broker, &format!("/can-i?identity=shop/{account}&{call}"));
            assert_eq!(decision["allowed"], account == grantee, "{decision}");
        }
    }
}

/// Publishes behind each backlog, repairs the targets, and takes what arrives.
pub(crate) fn assert_backlogs_arrive(broker: &Broker) {
    publish_more(broker);
    let runtime = tokio::runtime::Runtime::new().unwrap();
    let mut endpoint = runtime.block_on(Endpoint::start()).unwrap();
    let late = repair_targets(broker, &endpoint);

    let mut targets = [("ahead.fifo", Vec::new()), ("full.fifo", Vec::new())];
    let (mut forwarded, mut pushed) = (BTreeSet::new(), BTreeSet::new());
    let (deadline, mut seconds) = (Instant::now() + SOON, 0);
    loop {
        targets.iter_mut().for_each(|(queue, bodies)| drain_fifo(broker, queue, bodies));
        forwarded.extend(drain(broker, &late));
        while let Some(body) = endpoint.next().now_or_never() {
            pushed.insert(String::from_utf8(body.into()).unwrap());
        }
        let are_complete = targets.iter().all(|(_, bodies)| bodies.len() >= GROUPS.len() * (PAYMENTS + 1));
        if (are_complete && forwarded.len() > EVENTS && pushed.len() > EVENTS) || Instant::now() > deadline {
            break;
        }
        // The leases of the killed broker and the delays of retries end only by the clock.
        if seconds < SECONDS_MAX {
            seconds += 2;
            assert_eq!(broker.order("/api/v1/clock?advance=2s").0, 200);
        }
        std::thread::sleep(Duration::from_millis(200));
    }

    for (queue, mut bodies) in targets {
        bodies.sort_by_key(|body| body.chars().next());
        let expected =
            GROUPS.iter().flat_map(|group| (0..=PAYMENTS).map(move |number| format!("{group} {number}")));
        assert_eq!(bodies, Vec::from_iter(expected), "{queue} gets each group once, and in order");
    }
    let events = BTreeSet::from_iter((0..=EVENTS).map(|number| format!("event {number}")));
    assert_eq!(forwarded, events);
    assert_eq!(pushed, events);
    assert_eq!(drain(broker, "filtered"), [format!("event {EVENTS}")]);
}

fn publish_more(broker: &Broker) {
    for group in GROUPS {
        // The first is a duplicate, which the topic must remember.
        for number in [0, PAYMENTS] {
            let message = json!({"body": {"text": format!("{group} {number}")}, "group": group});
            post(broker, "/topics/payments.fifo/messages", &message);
        }
    }
    let paid = json!({"name": "paid", "type": "String", "value": "yes"});
    post(
        broker,
        "/topics/news/messages",
        &json!({"body": {"text": format!("event {EVENTS}")}, "attributes": [paid]}),
    );
}

/// Returns the stored name of the queue that was missing.
fn repair_targets(broker: &Broker, endpoint: &Endpoint) -> String {
    let full = json!({"queueName": "full.fifo", "fifo": {}, "visibilityTimeoutSeconds": 43_200});
    declare_queue(broker, "full", full);
    let late = declare_queue(broker, "late", json!({}));
    // With names per namespace the new queue has a qualified name, which its subscription gets with the next declaration.
    if late != "late" {
        let subscription = json!({
            "object": {"namespace": "shop", "name": "late"},
            "topic": {"namespace": "shop", "name": "news"},
            "target": {"queue": "late"},
        });
        let response = post(broker, "/declare/topics", &json!({"subscriptions": [subscription]}));
        assert!(response["subscriptions"][0]["done"].is_object(), "{response}");
    }
    let hook = json!({
        "object": {"namespace": "shop", "name": "hook"},
        "topic": {"namespace": "shop", "name": "news"},
        "target": {"http": {"url": format!("http://{}/", endpoint.address())}},
    });
    let response = post(broker, "/declare/topics", &json!({"subscriptions": [hook]}));
    assert_eq!(response["subscriptions"][0]["done"]["paused"], false, "{response}");
    late
}

pub(crate) fn drain_fifo(broker: &Broker, queue: &str, bodies: &mut Vec<String>) {
    while let Some(message) = call_sqs(broker, "ReceiveMessage", queue, json!({}))["Messages"].get(0) {
        bodies.push(message["Body"].as_str().unwrap().to_owned());
        call_sqs(broker, "DeleteMessage", queue, json!({"ReceiptHandle": message["ReceiptHandle"]}));
    }
}
