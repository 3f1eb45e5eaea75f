//! Receipt handles, encoded bodies, gossip, and the file of quotas.

use cmq_base::fuzzing::{Target, texts_as_seeds};
use cmq_cluster::handle::Handles;
use cmq_cluster::recording;
use cmq_engine::attributes::QueueId;
use cmq_engine::message::{DeliveryId, LaneId, QueueEpoch};
use cmq_queues::quotas::Policy;
use cmq_replication::GroupId;
use cmq_search::{DECODED_BYTES_MAX, Decoder};

pub const TARGETS: &[Target] = &[
    Target {
        name: "receipt_handle",
        run: receipt_handle,
        seeds: || {
            [0, 1, u32::MAX].map(|number| handles().encode(GroupId(2), &delivery(number)).into_bytes()).into()
        },
    },
    Target { name: "encoded_body", run: encoded_body, seeds: || texts_as_seeds(&BODIES) },
    Target { name: "quotas", run: quotas, seeds: || texts_as_seeds(&QUOTAS) },
    recording::fuzzing::NOTES,
    recording::fuzzing::CONSUMERS,
];

const QUOTAS: [&str; 2] = [
    "- namespace: '*'\n  queues: 100\n  backlog: 5Gi\n",
    "[{namespace: shop, sendsPerSecond: 2000, backlog: 1024}]",
];

const BODIES: [&str; 3] = [
    "H4sIAAAAAAACA6tWyi9KSS1SsjIxNzSsBQAithVyDgAAAA==",
    r#"{"TopicArn":"t","Message":"{\"a\":\"M\\u00fcller\",\"b\":\"b3JkZXIgNDcxMQ==\"}"}"#,
    r#"{"body":"eJyLjjYxNzSM1amujQUAEtQDYg==","content-encoding":"utf-8","properties":{}}"#,
];

fn encoded_body(input: &[u8]) {
    let is_json = |bytes: &[u8]| serde_json::from_slice::<serde::de::IgnoredAny>(bytes).is_ok();
    let mut decoder = Decoder::default();
    let shown = decoder.show(input, usize::MAX);
    assert!(decoder.spent_bytes() <= 2 * DECODED_BYTES_MAX);
    let Some(text) = shown.filter(|shown| !shown.truncated).map(|shown| shown.text.into_bytes()) else {
        return;
    };
    assert!(!input.starts_with(b"{") || is_json(&text), "decoded JSON is still JSON");
    assert!(
        text == input || Decoder::default().any_layer(input, |layer| layer == text),
        "a search sees what is shown"
    );
}

fn quotas(input: &[u8]) {
    if let Ok(Err(problem)) = std::str::from_utf8(input).map(Policy::parse) {
        assert!(problem.chars().count() < 500, "an error stays readable: {problem}");
    }
}

fn handles() -> Handles {
    Handles::new(&[7; 32])
}

fn delivery(number: u32) -> DeliveryId {
    DeliveryId {
        queue: QueueEpoch { queue: QueueId(number), epoch: number },
        lane: LaneId(u64::from(number) << 31),
        sequence: u64::from(number),
        generation: number,
    }
}

fn receipt_handle(input: &[u8]) {
    let Ok(text) = std::str::from_utf8(input) else { return };
    let handles = handles();
    if let Some((shard, delivery)) = handles.decode(text) {
        assert_eq!(handles.encode(shard, &delivery), text, "one delivery has one handle");
    }
}
