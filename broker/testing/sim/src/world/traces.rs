//! Compares the message traces of all processes with each other, and with what clients were told.

use std::collections::{BTreeMap, BTreeSet, HashSet};

use cmq_engine::attributes::QueueId;
use cmq_engine::browse::MessageState;
use cmq_engine::message::{BodyRef, DeliveryId};
use cmq_engine::outcome::{Deleted, VisibilityChange};
use cmq_engine::trace::{Event, Step};
use cmq_replication::trace::Report;
use cmq_replication::{GroupId, NodeId, Reply};

use super::World;
use super::operator::is_done;
use crate::finding::{Finding, Verdict};
use crate::history::{Action, History, Operation};

/// A shard, and an index of its log.
pub(super) type EntryId = (GroupId, u64);

/// By machine and process.
#[derive(Default)]
pub(super) struct Traces(BTreeMap<(NodeId, u64), Reported>);

#[derive(Default)]
struct Reported {
    entries: BTreeMap<EntryId, Vec<Event>>,
    after_ms: BTreeMap<QueueId, u64>,
    skipped: Vec<(u64, u64)>,
}

/// What both a client and a trace can know.
#[derive(Debug, PartialEq, Eq, Hash)]
enum Fact {
    Sent(BodyRef),
    Received(BodyRef, DeliveryId, u32),
    Hidden(DeliveryId, u64),
    Deleted(DeliveryId),
    Removed(BodyRef),
    MadeReady(BodyRef),
    Redriven(BodyRef),
    Undone(BodyRef),
}

impl World {
    pub(super) fn collect_trace(&mut self, id: NodeId) {
        let Some(process) = self.nodes[id as usize - 1].process() else { return };
        for report in process.driver.take_trace() {
            let own = self.traces.0.entry((id, process.number)).or_default();
            match report {
                Report::Traced { queues, after_ms, .. } => {
                    queues.iter().for_each(|queue| _ = own.after_ms.entry(queue.id).or_insert(after_ms));
                }
                Report::Applied { shard, index, mut events, .. } => {
                    // Only a replica whose catalogue lacks the source reports a move from another queue so.
                    events.retain(|event| !matches!(event.step, Step::MovedIn(from) if from != event.queue));
                    own.entries.insert((shard, index), events);
                }
                Report::Skipped { from_ms, to_ms } => own.skipped.push((from_ms, to_ms)),
            }
        }
    }
}

impl Traces {
    /// See [`History::released`].
    pub(super) fn released(&self) -> BTreeSet<(GroupId, BodyRef)> {
        let entries = self.0.values().flat_map(|reported| &reported.entries);
        let events = entries.flat_map(|((shard, _), events)| events.iter().map(|event| (*shard, event)));
        let released = events.filter(|(_, event)| matches!(event.step, Step::Released(..)));
        released.filter_map(|(shard, event)| Some((shard, event.body?))).collect()
    }

    /// The events of each entry, by the process that has reported most of those of the `lasting` queues.
    pub(super) fn whole(&self, lasting: &HashSet<QueueId>) -> BTreeMap<EntryId, &[Event]> {
        let mut whole: BTreeMap<EntryId, &[Event]> = BTreeMap::new();
        for (id, events) in self.0.values().flat_map(|reported| &reported.entries) {
            let count =
                |events: &[Event]| events.iter().filter(|event| lasting.contains(&event.queue)).count();
            let longest = whole.entry(*id).or_default();
            if count(events) > count(longest) {
                *longest = events;
            }
        }
        whole
    }

    pub(super) fn check(&self, history: &History) -> Verdict {
        let lasting = lasting(history);
        let whole = self.whole(&lasting);
        for ((node, _), reported) in &self.0 {
            if let Some(event) = reported.first_lacking(&whole, &lasting) {
                return Err(Finding::new("a trace hides a gap", format!("node {node} lacks {event:?}")));
            }
        }
        let events = whole.iter().flat_map(|((shard, _), events)| events.iter().map(|event| (*shard, event)));
        let events = Vec::from_iter(events.filter(|(_, event)| lasting.contains(&event.queue)));
        check_lives(&events)?;
        check_ends(&events, &lasting)?;
        let traced = HashSet::<_>::from_iter(
            events.iter().filter_map(|(shard, it)| Some((*shard, it.queue, fact(it)?))),
        );
        let mut told = history.operations.iter().flat_map(|operation| told(history, operation));
        match told.find(|fact| lasting.contains(&fact.1) && !traced.contains(fact)) {
            Some(fact) => Err(Finding::new("a trace lacks what a client was told", format!("{fact:?}"))),
            None => Ok(()),
        }
    }
}

impl Reported {
    /// An event that the process has passed without reporting it, or a gap around it.
    fn first_lacking(
        &self,
        whole: &BTreeMap<EntryId, &[Event]>,
        lasting: &HashSet<QueueId>,
    ) -> Option<Event> {
        let reached = BTreeMap::from_iter(self.entries.keys().copied());
        let is_excused = |event: &Event| {
            // A timeout has the time of its deadline, which may be before the gap in which it was noticed.
            let is_within = |(from_ms, to_ms): &(u64, u64)| {
                event.at_ms <= *to_ms && (*from_ms <= event.at_ms || event.step == Step::TimedOut)
            };
            self.after_ms.get(&event.queue).is_none_or(|after_ms| event.at_ms <= *after_ms)
                || self.skipped.iter().any(is_within)
                || !lasting.contains(&event.queue)
        };
        reached.into_iter().flat_map(|(shard, last)| whole.range((shard, 0)..=(shard, last))).find_map(
            |(id, events)| {
                let mut own = self.entries.get(id).into_iter().flatten();
                events.iter().find(|event| !is_excused(event) && !own.any(|own| own == *event)).copied()
            },
        )
    }
}

/// The queues with a complete trace. A shard may go on with one that was deleted after its trace has ended.
pub(super) fn lasting(history: &History) -> HashSet<QueueId> {
    history.queues.iter().filter(|it| it.is_live() && it.deletion.is_none()).filter_map(|it| it.id).collect()
}

/// Each step of a message must be possible after the one before.
fn check_lives(events: &[(GroupId, &Event)]) -> Verdict {
    let mut latest = BTreeMap::new();
    for (shard, event) in events.iter().filter(|(_, event)| event.step != Step::Deduplicated) {
        let Some(before) = event.body.and_then(|body| latest.insert((*shard, body), event)) else { continue };
        let is_leased =
            matches!(before.step, Step::Received(..) | Step::Hidden(_, 1..) | Step::Released(_, false));
        let is_possible = match (before.step, event.step) {
            (before, Step::MovedIn(_)) => matches!(before, Step::Expired | Step::Removed),
            (Step::Expired, _) | (_, Step::Sent(_)) => false,
            // A receive that is repeated by its attempt id.
            (Step::Received(one, _) | Step::Hidden(one, _), Step::Received(other, _)) if one == other => true,
            (_, Step::Received(..) | Step::Expired | Step::DeadLettered(..) | Step::Redriven(_)) => {
                !is_leased
            }
            (_, Step::TimedOut) => is_leased,
            _ => true,
        };
        let has_moved = matches!(before.step, Step::DeadLettered(..) | Step::Redriven(_));
        if !is_possible || before.queue != event.queue && !has_moved {
            return Err(Finding::new("a trace skips a step", format!("{event:?} follows {before:?}")));
        }
    }
    Ok(())
}

/// A run ends with empty queues, so each life must have an end.
fn check_ends(events: &[(GroupId, &Event)], lasting: &HashSet<QueueId>) -> Verdict {
    let mut stored: BTreeMap<(GroupId, BodyRef), QueueId> = BTreeMap::new();
    for (shard, event) in events {
        match (event.body.map(|body| (*shard, body)), event.step) {
            (_, Step::Purged(_)) => stored.retain(|(of, _), queue| (of, *queue) != (shard, event.queue)),
            (None, _) | (_, Step::Deduplicated) => {}
            (Some(message), Step::Deleted(_) | Step::Removed | Step::Expired) => _ = stored.remove(&message),
            (Some(message), Step::DeadLettered(to, _) | Step::Redriven(to)) => _ = stored.insert(message, to),
            (Some(message), _) => _ = stored.insert(message, event.queue),
        }
    }
    let left = stored.iter().find(|(_, queue)| lasting.contains(*queue));
    left.map_or(Ok(()), |left| Err(Finding::new("a trace has no end", format!("{left:?}"))))
}

fn fact(event: &Event) -> Option<Fact> {
    let body = event.body?;
    Some(match event.step {
        Step::Sent(_) => Fact::Sent(body),
        Step::Received(id, count) => Fact::Received(body, id, count),
        Step::Hidden(id, for_ms) => Fact::Hidden(id, for_ms),
        Step::Deleted(id) => Fact::Deleted(id),
        Step::Removed => Fact::Removed(body),
        Step::MadeReady => Fact::MadeReady(body),
        Step::Redriven(_) => Fact::Redriven(body),
        Step::MovedIn(_) => Fact::Undone(body),
        _ => return None,
    })
}

/// What the reply of an operation says has happened.
fn told(history: &History, operation: &Operation) -> Vec<(GroupId, QueueId, Fact)> {
    match (&operation.action, &operation.reply) {
        (Action::Send { queue, .. } | Action::Follow { queue, .. }, Some(Reply::Sent(shard, bodies))) => {
            bodies
                .iter()
                .filter_map(|body| Some((*shard, history.queues[*queue].id?, Fact::Sent(*body))))
                .collect()
        }
        (_, Some(Reply::Received(messages))) => {
            let all = messages.iter().map(|message| (message.shard, message.delivery));
            all.map(|(shard, it)| {
                (shard, it.id.queue.queue, Fact::Received(it.body, it.id, it.receive_count))
            })
            .collect()
        }
        (Action::Delete { shard, handles, .. }, Some(Reply::Deleted(verdicts))) => {
            let done = handles.iter().zip(verdicts).filter(|(_, verdict)| **verdict == Deleted::Done);
            done.map(|(handle, _)| (*shard, handle.id.queue.queue, Fact::Deleted(handle.id))).collect()
        }
        (Action::ChangeVisibility { shard, changes, .. }, Some(Reply::VisibilityChanged(verdicts))) => {
            let done =
                changes.iter().zip(verdicts).filter(|(_, verdict)| **verdict == VisibilityChange::Done);
            done.map(|((id, for_ms), _)| (*shard, id.queue.queue, Fact::Hidden(*id, *for_ms))).collect()
        }
        (action, Some(reply)) if is_done(reply) => {
            let (meant, fact) = match action {
                Action::RemoveOne(meant) => (meant, Fact::Removed(meant.body)),
                Action::EraseOne(meant)
                    if !matches!(meant.state, MessageState::Deleted | MessageState::Trashed { .. }) =>
                {
                    (meant, Fact::Removed(meant.body))
                }
                Action::UndoOne(meant, _) => (meant, Fact::Undone(meant.body)),
                Action::ReturnOne(meant) => (meant, Fact::MadeReady(meant.body)),
                Action::RedriveOne(meant) => (meant, Fact::Redriven(meant.body)),
                _ => return Vec::new(),
            };
            vec![(meant.shard, meant.message.queue.queue, fact)]
        }
        _ => Vec::new(),
    }
}
