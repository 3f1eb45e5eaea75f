//! Warnings about the number of shards: too few for the pods, or about to grow.

use cmq_crds::broker::Broker;
use kube::Resource;

use crate::condition::{ConditionType, Finding, State};
use crate::events::Events;
use crate::reason::Reason;

/// The shards that a Broker has or is about to get. After a restore it can have more than its spec says.
pub(crate) fn count(broker: &Broker) -> i32 {
    broker.spec.shards.max(broker.status.as_ref().and_then(|status| status.shards).unwrap_or_default())
}

/// The condition `Underutilized`, while pods beyond the replication factor lack the shards to add their full capacity.
pub(super) fn finding(broker: &Broker) -> Option<Finding> {
    let (pods, shards, factor) =
        (broker.spec.replicas, count(broker), broker.spec.effective_replication_factor());
    (pods > factor && shards < pods).then(|| {
        let message = format!(
            "each shard is led by one pod and stored by {factor}: to use the capacity of all {pods} pods, raise spec.shards from \
             {shards} to {pods}"
        );
        Finding::new(ConditionType::Underutilized, State::True, Reason::TooFewShards, message)
    })
}

/// Publishes a warning on `object` before its Broker grows to `shards`.
pub(crate) async fn warn_before_adding(
    events: &Events,
    object: &impl Resource<DynamicType = ()>,
    shards: i32,
) {
    let note = format!(
        "the Broker grows to {shards} shards, and keeps them when it is scaled down. With several shards, a send with cmq.completes \
         into a FIFO queue or a queue with groups can be refused: see docs/cluster.md#more-shards"
    );
    events.warning(object, Reason::AddingShards, "Scale", note).await;
}

#[cfg(test)]
mod tests {
    use cmq_crds::broker::{BrokerSpec, BrokerStatus};

    use super::*;

    #[test]
    fn pods_beyond_the_replication_factor_need_shards() {
        for (replicas, replication_factor, shards, restored, warns) in [
            (3, 3, 1, None, false),
            (6, 3, 1, None, true),
            (6, 3, 6, None, false),
            (6, 3, 1, Some(6), false),
            (5, 5, 1, None, false),
        ] {
            let mut broker = Broker::new("bus", BrokerSpec::default());
            (broker.spec.replicas, broker.spec.replication_factor, broker.spec.shards) =
                (replicas, replication_factor, shards);
            broker.status = Some(BrokerStatus { shards: restored, ..BrokerStatus::default() });
            assert_eq!(finding(&broker).is_some(), warns, "{replicas} pods, {shards} shards");
        }
    }
}
