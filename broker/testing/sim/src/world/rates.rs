//! Long polls at all nodes ask for more than the rate of a queue allows. They must get that rate, and no more.

use cmq_engine::rate::burst;
use cmq_replication::{NodeId, Reply};

use super::calls::ASK_AGAIN_US;
use super::fairness::WAKING_US;
use super::{Phase, World};
use crate::clients::with_rate;
use crate::finding::{Finding, Verdict};
use crate::history::{Action, Operation, OperationId, QueueNumber, SentMessage};
use crate::tally::Sight;

/// Seconds for which the consumers ask.
const DEMAND_SECONDS: u64 = 10;
/// Time between two looks whether a node has enough of them, microseconds.
const STEP_US: u64 = 20_000;
/// Long polls that wait at each node.
const CONSUMERS: usize = 4;
/// The wait of a long poll, and its lease. Neither ends during the demand, so only a timer can wake the consumers.
const LONG_SECONDS: u32 = 15;
/// By how much lost packets may delay a response, or the news of a delivery at another node.
const LAG_MS: u64 = 1_000;
/// Percent of the rate that the consumers must get where commits are quick. A lost packet or a new leader costs some.
const REACHED_PERCENT: u64 = 80;

/// A stretch of the sorted `times_ms` that has more deliveries than `rate` allows in its length plus `slack_ms`, beside some `extra`.
pub(super) fn excess(times_ms: &[u64], rate: u32, slack_ms: u64, extra: u64) -> Option<&[u64]> {
    let allowed = |ms: u64| extra + (u64::from(rate) * (ms + slack_ms)).div_ceil(1_000);
    let mut first = 0;
    (0..times_ms.len()).find_map(|last| {
        let (length_ms, before) = (times_ms[last] - times_ms[first], (last - first) as u64);
        if 1_000 * before <= u64::from(rate) * length_ms {
            // The deliveries so far kept the rate, so a stretch that begins here is at least as dense.
            first = last;
        }
        ((last - first) as u64 >= allowed(times_ms[last] - times_ms[first])).then(|| &times_ms[first..=last])
    })
}

impl World {
    /// Notes an empty response that the rate excuses: the node's bucket is in use, or another receive there may have claimed its tokens.
    pub(super) fn note_throttled(&mut self, node: NodeId, id: OperationId, reply: &Reply) {
        let Action::Receive { queue, .. } = self.history.operation(id).action else { return };
        let known = &self.history.queues[queue];
        if known.receive_rate().is_none() || *reply != Reply::Received(Vec::new()) {
            return;
        }
        let is_at_rate = self.driver(node).zip(known.id).is_some_and(|(driver, id)| driver.is_at_rate(id));
        let is_rival = |(number, other): (OperationId, &Operation)| {
            let Action::Receive { queue: asked, wait_ms, .. } = other.action else { return false };
            let ends_us = match other.answered_us {
                0 => other.asked_us + wait_ms * 1_000 + ASK_AGAIN_US,
                answered_us => answered_us,
            };
            number != id && (other.node, asked) == (node, queue) && ends_us >= self.now_us
        };
        if is_at_rate || (0..).zip(&self.history.operations).any(is_rival) {
            self.observations.throttled.insert(id);
            self.tally.sight(Sight::Throttled);
        }
    }

    /// Lets consumers wait beside a backlog, if the plan has a rate.
    pub(super) fn saturate_rate(&mut self) -> Verdict {
        let Some(rate) = self.plan.receive_rate() else { return Ok(()) };
        self.phase = Phase::Calm;
        self.come_level()?;
        let nodes = self.running();
        let queue = self.create(nodes[0], with_rate("saturated", false, rate, LONG_SECONDS))?;
        // Each node may take a burst on another shard, and one more may be on its way.
        let bursts = (1 + (nodes.len() as u64).min(self.shards.into())) * burst(rate);
        self.fill(nodes[0], queue, 2 * (DEMAND_SECONDS * u64::from(rate) + bursts))?;
        let since_us = self.now_us;
        let times_ms = self.consume(&nodes, queue)?;
        if let Some(stretch) = excess(&times_ms, rate, LAG_MS, bursts) {
            let detail = format!("{} deliveries at {rate} a second: {stretch:?}", stretch.len());
            return Err(Finding::new("all shards together keep the rate", detail));
        }
        if self.gave_up_us >= since_us {
            return Ok(());
        }
        let (from_ms, to_ms) = (since_us / 1_000, self.now_us / 1_000);
        let moments_ms = [&[from_ms][..], &times_ms, &[to_ms]].concat();
        let gap_ms = moments_ms.array_windows().map(|[one, next]| next - one).max().unwrap_or(0);
        let is_slow = 100 * (times_ms.len() as u64) < REACHED_PERCENT * DEMAND_SECONDS * u64::from(rate);
        if gap_ms > WAKING_US / 1_000 + 1_000 * bursts / u64::from(rate)
            || is_slow && self.plan.has_quick_commits()
        {
            let detail = format!("{} deliveries at {rate} a second, none for {gap_ms} ms", times_ms.len());
            return Err(Finding::new("a long poll gets a message once a token is free", detail));
        }
        Ok(())
    }

    /// Sends a backlog of so many messages to some of the shards.
    fn fill(&mut self, node: NodeId, queue: QueueNumber, backlog: u64) -> Verdict {
        let shards = self.rng.u64(1..=self.shards.into());
        let (id, first) = (self.history.queues[queue].id, self.history.operations.len());
        while self.driver(node).zip(id).is_none_or(|(driver, id)| driver.counts(id).active < backlog) {
            if self.history.operations.len() > first + 100 {
                return Err(Finding::new("no progress", "a healed broker takes no sends"));
            }
            for home in (0..shards).map(Some) {
                let messages = vec![SentMessage::PLAIN; backlog.div_ceil(shards) as usize];
                self.ask(None, node, Action::Send { queue, messages, home });
            }
            self.run_for(ASK_AGAIN_US)?;
        }
        Ok(())
    }

    /// Keeps long polls waiting at all `nodes`. Returns when each message was handed out, in order.
    fn consume(&mut self, nodes: &[NodeId], queue: QueueNumber) -> Result<Vec<u64>, Finding> {
        let (id, first) = (self.history.queues[queue].id, self.history.operations.len());
        for _ in 0..DEMAND_SECONDS * 1_000_000 / STEP_US {
            for &node in nodes {
                let waiting = self.driver(node).zip(id).map(|(driver, id)| driver.waiting_receives(id));
                for _ in waiting.unwrap_or(CONSUMERS)..CONSUMERS {
                    let (max, wait_ms) = (self.rng.u16(1..=10), u64::from(LONG_SECONDS) * 1_000);
                    let receive = Action::Receive { queue, max, wait_ms, visibility_ms: None, attempt: None };
                    self.ask(None, node, receive);
                }
            }
            self.run_for(STEP_US)?;
        }
        let mut times_ms = Vec::new();
        for operation in &self.history.operations[first..] {
            if let Some(Reply::Received(received)) = &operation.reply {
                times_ms.extend(received.iter().map(|_| operation.answered_us / 1_000));
            }
        }
        times_ms.sort_unstable();
        Ok(times_ms)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_idle_time_does_not_hide_a_later_excess() {
        assert_eq!(excess(&[0, 901, 1_901, 9_000, 9_901], 1, 100, 0), None);
        assert_eq!(excess(&[0, 901, 9_000, 9_900], 1, 100, 0), Some(&[9_000, 9_900][..]));
        assert_eq!(excess(&[0, 901, 1_802], 1, 100, 0), Some(&[0, 901, 1_802][..]));
    }
}
