//! The latency of disks jumps and drifts, on one member and on all, and no process ends.
//!
//! A producer and a consumer call any node, ready or not. Sends must go on while a quorum can sync. The checker then requires a delivery
//! for each dead letter of their queue.

use cmq_engine::attributes::{DeadLetterPolicy, DeadLetterRule, QueueAttributes, QueueId, QueueSettings};
use cmq_engine::disposition::DISPOSITIONS_SINCE;
use cmq_replication::{NodeId, Reply};

use super::{Phase, World};
use crate::finding::{Finding, Verdict};
use crate::history::{Action, KnownQueue, QueueNumber, SentMessage};
use crate::plan::pick;

/// Time between two sends, and between two receives, microseconds.
const STEP_US: u64 = 250_000;
/// Steps for which the same disks are slow.
const SPELL_STEPS: u64 = 48;
/// Steps for which a leader is cut off.
const CUT_STEPS: u64 = 100;
/// The longest write of a single slow disk, microseconds. A call has timed out by then.
const ONE_US_MAX: u64 = 4_500_000;
/// The longest write when all disks are slow, microseconds. A call can wait for two.
const ALL_US_MAX: u64 = 1_500_000;
/// The longest time without a successful send, microseconds: a leader notices its disk, and hands over.
const GAP_US_MAX: u64 = 10_000_000;
/// The same if a leader is cut off while all disks are slow. An election and the next send take about ten syncs.
const CUT_GAP_US_MAX: u64 = 22_000_000;
/// A lease that outlasts the time for which a node is cut off, so that every release comes before its end. The other leases end first.
const LONG_LEASE_SECONDS: u32 = 38;

/// The producer and the consumer.
struct Probe {
    queue: QueueNumber,
    nodes: Vec<NodeId>,
    /// Their first operation.
    first: usize,
    since_us: u64,
}

impl World {
    /// Lets disks be slow, if the plan says so and all members are well.
    pub(super) fn slow_disks_down(&mut self) -> Verdict {
        if !self.plan.has_slow_disks() {
            return Ok(());
        }
        self.phase = Phase::Calm;
        self.come_level()?;
        let nodes = self.running();
        let voters = self.driver(nodes[0]).and_then(|driver| driver.replicas().nth(1));
        if voters.is_none_or(|shard| shard.members.voters.len() < 3) || !self.may_mark() {
            return Ok(());
        }
        let lease_seconds = if self.rng.bool() { LONG_LEASE_SECONDS } else { self.rng.u32(1..=2) };
        let queue = self.create_probed_queue(nodes[0], lease_seconds)?;
        if self.drivers().all(|driver| driver.has_reached_engine(DISPOSITIONS_SINCE)) {
            self.observations.without_deaths = Some(queue);
        }
        let probe = Probe { queue, nodes, first: self.history.operations.len(), since_us: self.now_us };
        for _ in 0..3 {
            let one = if self.rng.bool() { self.leaders()[1].first().copied() } else { None };
            let one = one.unwrap_or_else(|| *pick(&mut self.rng, &probe.nodes));
            let (slow, most_us) =
                if self.rng.u8(..3) == 0 { (&probe.nodes[..], ALL_US_MAX) } else { (&[one][..], ONE_US_MAX) };
            let to_us = self.rng.u64(..=most_us);
            let from_us = if self.rng.bool() { to_us } else { self.rng.u64(..=most_us) };
            self.spell(&probe, slow, (from_us, to_us), SPELL_STEPS, GAP_US_MAX)?;
        }
        self.spell(&probe, &[], (0, 0), SPELL_STEPS, GAP_US_MAX)?;
        if let Some(&leader) = self.leaders()[1].first() {
            self.partition(leader, false);
            let delay_us = self.rng.u64(..=ALL_US_MAX);
            self.spell(&probe, &probe.nodes, (delay_us, delay_us), CUT_STEPS, CUT_GAP_US_MAX)?;
            self.network.heal();
        }
        self.nodes.iter_mut().for_each(|node| node.write_delay_us = 0);
        self.come_level()
    }

    /// One receive that reaches nobody would make a dead letter in this queue.
    fn create_probed_queue(&mut self, node: NodeId, lease_seconds: u32) -> Result<QueueNumber, Finding> {
        let attributes = QueueAttributes {
            dead_letter: Some(DeadLetterPolicy {
                queue: QueueId(0),
                rule: DeadLetterRule::MaxReceiveCount(1),
            }),
            settings: QueueSettings { visibility_timeout_seconds: lease_seconds, ..QueueSettings::default() },
            ..QueueAttributes::default()
        };
        self.create(node, KnownQueue { dead_letter: Some(0), ..crate::clients::queue("probed", attributes) })
    }

    /// Lets the writes of the `slow` nodes drift from one latency to another, and calls the first shard meanwhile.
    fn spell(
        &mut self,
        probe: &Probe,
        slow: &[NodeId],
        (from_us, to_us): (u64, u64),
        steps: u64,
        gap_us_max: u64,
    ) -> Verdict {
        self.trace.note(self.now_us, || format!("disks of {slow:?} take {from_us} to {to_us} us"));
        for step in 0..steps {
            let delay_us = (from_us * (steps - step) + to_us * step) / steps;
            for &node in &probe.nodes {
                let own_us = self.rng.u64(delay_us * 9 / 10..=delay_us);
                self.node(node).write_delay_us = if slow.contains(&node) { own_us } else { 0 };
            }
            let send = Action::Send { queue: probe.queue, messages: vec![SentMessage::PLAIN], home: Some(0) };
            let receive = Action::Receive {
                queue: probe.queue,
                max: 1,
                wait_ms: 0,
                visibility_ms: None,
                attempt: None,
            };
            for action in [send, receive] {
                let node = *pick(&mut self.rng, &probe.nodes);
                self.ask(None, node, action);
            }
            self.run_for(STEP_US)?;
            let operations = self.history.operations[probe.first..].iter();
            let sent = operations.filter(|operation| matches!(operation.reply, Some(Reply::Sent(..))));
            let gap_us = self.now_us - sent.map(|send| send.answered_us).max().unwrap_or(probe.since_us);
            if gap_us > gap_us_max {
                let detail = format!(
                    "none for {} ms, while nodes {slow:?} write in {} ms",
                    gap_us / 1_000,
                    delay_us / 1_000
                );
                return Err(Finding::new("sends succeed while a quorum can sync", detail));
            }
        }
        Ok(())
    }
}
