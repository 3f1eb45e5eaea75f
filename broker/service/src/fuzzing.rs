//! Receipt handles, and the file of quotas.

use cmq_base::fuzzing::{Target, texts_as_seeds};
use cmq_engine::attributes::QueueId;
use cmq_engine::message::{DeliveryId, LaneId, QueueEpoch};
use cmq_replication::GroupId;

use super::handle::Handles;
use super::quotas::Policy;

pub const TARGETS: &[Target] = &[
    Target {
        name: "receipt_handle",
        run: receipt_handle,
        seeds: || {
            [0, 1, u32::MAX].map(|number| handles().encode(GroupId(2), &delivery(number)).into_bytes()).into()
        },
    },
    Target { name: "quotas", run: quotas, seeds: || texts_as_seeds(&QUOTAS) },
];

const QUOTAS: [&str; 2] = [
    "- namespace: '*'\n  queues: 100\n  backlog: 5Gi\n",
    "[{namespace: shop, sendsPerSecond: 2000, backlog: 1024}]",
];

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
