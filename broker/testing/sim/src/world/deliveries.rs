//! Replays the trace of each shard, which has the exact order of its deliveries. It shows whether the group with the fewest leases went
//! first, whether the rate was kept, and whether the reported ages were true.

mod model;

use std::collections::BTreeMap;

use cmq_engine::attributes::QueueId;
use cmq_engine::message::BodyRef;
use cmq_engine::trace::{Event, Step};
use cmq_replication::driver::Driver;
use cmq_replication::{GroupId, NodeId, Reply};

use super::World;
use super::rates::excess;
use super::traces::lasting;
use crate::finding::{Finding, Verdict};
use crate::history::{History, KnownQueue, Origin, PURGED, SentMessage, origin_of};
use model::Model;

/// By how much a delivery may precede its token, in milliseconds.
const TOLERANCE_MS: u64 = 100;

/// A queue on one shard.
type Part = (GroupId, QueueId);

/// Since when a replica said that a message was waiting, by the index that it had applied.
#[derive(Debug, Default)]
pub(super) struct ReportedWaits(BTreeMap<Part, BTreeMap<u64, u64>>);

/// What clients sent, by shard and body.
type Sent<'a> = BTreeMap<(GroupId, BodyRef), &'a SentMessage>;

impl World {
    /// Notes the ages of the replica of a shard that has applied the entry `index`.
    pub(super) fn note_waits(&mut self, id: NodeId, group: GroupId, index: u64) {
        let shards = self.nodes[id as usize - 1].driver().into_iter().flat_map(Driver::shard_machines);
        let shard = (1..).zip(shards).find(|(number, _)| *number == group.0);
        let Some((_, shard)) = shard.filter(|_| self.plan.has_newest_engine()) else { return };
        for queue in shard.queues() {
            if let Some(since_ms) = shard.counts(queue).and_then(|counts| counts.waiting_since_ms) {
                let earliest_ms =
                    self.waits.0.entry((group, queue)).or_default().entry(index).or_insert(since_ms);
                *earliest_ms = since_ms.min(*earliest_ms);
            }
        }
    }

    /// The rules hold from engine version 6 on, and a trace does not tell when that began.
    pub(super) fn check_deliveries(&self) -> Verdict {
        if !self.plan.has_newest_engine() {
            return Ok(());
        }
        let (lasting, sent) = (lasting(&self.history), sent(&self.history));
        let mut parts: BTreeMap<Part, Vec<(u64, Event)>> = BTreeMap::new();
        for ((shard, index), events) in self.traces.whole(&lasting) {
            for event in events.iter().filter(|event| lasting.contains(&event.queue)) {
                parts.entry((shard, event.queue)).or_default().push((index, *event));
            }
        }
        for ((shard, id), events) in &parts {
            let Some(queue) = self.history.queues.iter().find(|queue| queue.id == Some(*id)) else {
                continue;
            };
            let verdict =
                check_rate(queue, events).and_then(|()| self.replay((*shard, *id), queue, events, &sent));
            verdict.map_err(|Finding { rule, detail }| {
                Finding::new(rule, format!("queue {} on shard {}: {detail}", queue.name, shard.0))
            })?;
        }
        Ok(())
    }

    /// Goes as far as the trace tells the state of every message.
    fn replay(&self, part: Part, queue: &KnownQueue, events: &[(u64, Event)], sent: &Sent<'_>) -> Verdict {
        if queue.dead_letter.is_some() || queue.takes_dead_letters() || queue.name == PURGED {
            return Ok(());
        }
        // Groups share lanes where there are too many, and no event ends the wait for a retry.
        let shows_turns = !self.plan.is_scaled_down
            && !self.plan.has_little_memory()
            && !queue.is_fifo()
            && queue.attributes.settings.retry_backoff.is_none();
        let mut model = Model::new(&queue.attributes);
        let mut reports = self.waits.0.get(&part).into_iter().flatten().peekable();
        for (index, event) in events {
            while let Some((reported_at, since_ms)) = reports.next_if(|(reported_at, _)| *reported_at < index)
            {
                model.check_wait(*reported_at, *since_ms)?;
            }
            let (Some(body), false) = (event.body, matches!(event.step, Step::MovedIn(_))) else {
                return Ok(());
            };
            if shows_turns && matches!(event.step, Step::Received(..)) {
                model.check_turn(*index, body)?;
            }
            model.apply(body, event, sent.get(&(part.0, body)).copied());
        }
        reports.try_for_each(|(reported_at, since_ms)| model.check_wait(*reported_at, *since_ms))
    }
}

fn check_rate(queue: &KnownQueue, events: &[(u64, Event)]) -> Verdict {
    let Some(rate) = queue.receive_rate() else { return Ok(()) };
    let (mut latest, mut times_ms) = (BTreeMap::new(), Vec::new());
    for (_, event) in events {
        // A receive that is repeated by its attempt id has the same delivery, and takes no token.
        if let Step::Received(delivery, _) = event.step
            && latest.insert(event.body, delivery) != Some(delivery)
        {
            times_ms.push(event.at_ms);
        }
    }
    match excess(&times_ms, rate, TOLERANCE_MS, 0) {
        Some(stretch) => {
            Err(Finding::new("each shard keeps the rate", format!("{rate} a second: {stretch:?}")))
        }
        None => Ok(()),
    }
}

/// A message whose send had no response is known from its body, once somebody has received it.
fn sent(history: &History) -> Sent<'_> {
    let mut origins = Vec::new();
    for (operation, reply) in (0..).zip(history.operations.iter().map(|operation| &operation.reply)) {
        match reply {
            Some(Reply::Sent(shard, bodies)) => {
                origins.extend(
                    (0..).zip(bodies).map(|(place, body)| ((*shard, *body), Origin { operation, place })),
                );
            }
            Some(Reply::Received(received)) => {
                origins.extend(
                    received
                        .iter()
                        .filter_map(|one| Some(((one.shard, one.delivery.body), origin_of(&one.body)?))),
                );
            }
            _ => {}
        }
    }
    origins.into_iter().filter_map(|(body, origin)| Some((body, history.sent(origin)?))).collect()
}
