//! One attempt to move the schedules of a queue on, by one tick each.

use std::slice;

use cmq_cluster::directory::Directory;
use cmq_cluster::failure;
use cmq_cluster::recording::CallerName;
use cmq_cluster::types::ServiceError;
use cmq_engine::attributes::QueueId;
use cmq_engine::catalogue::QueueEntry;
use cmq_engine::command::Origin;
use cmq_engine::outcome::Refusal;
use cmq_engine::tick::Tick;
use cmq_replication::Reply;
use futures_util::future::join_all;

use super::message::message;
use super::state::State;
use super::{Problems, rfc3339};
use crate::QueueCore;
use crate::send::parts;

const TOO_MANY_NAMES: &str = "the queue has had too many names of schedules within a day; reuse one, or wait";

/// What an attempt found.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Attempt {
    /// A watermark has moved, or the schedules have changed. More may be due.
    Moved,
    /// Nothing has moved. The earliest pending tick has this time, which is in the past if it was refused.
    WaitsFor(u64),
}

impl QueueCore {
    /// A queue that `directory` does not show has no ticks.
    pub(super) async fn propose_ticks(
        &self,
        directory: &Directory,
        id: QueueId,
    ) -> Result<Attempt, ServiceError> {
        let shared = &self.schedules;
        let _place = shared.places.acquire().await;
        let Some(queue) = directory.find_id(id) else { return Ok(Attempt::WaitsFor(u64::MAX)) };
        let (mut due, mut next_ms) = (Vec::new(), u64::MAX);
        for state in self.read_progress(State::all_of(&queue).collect()).await? {
            let Ok(cron) = state.cron() else { continue };
            next_ms = next_ms.min(state.pending(&cron).next().unwrap_or(u64::MAX));
            due.extend(state.due(&cron).map(|tick| (state.clone(), tick)));
        }
        if due.is_empty() {
            shared.problems().remove(&id);
            return Ok(Attempt::WaitsFor(next_ms));
        }

        // A broker that was cut off may still have a schedule that was suspended or removed long ago.
        self.cluster.refresh().await?;
        let is_current =
            |now: &QueueEntry| now.labels.started_schedules().eq(queue.labels.started_schedules());
        if !directory.find_id(id).is_some_and(|now| is_current(&now)) {
            return Ok(Attempt::Moved);
        }
        let refusals = join_all(due.iter().map(async |(state, tick)| {
            let error = self.propose(directory, &queue, state, *tick).await.err()?;
            Some((state.schedule.name.clone(), error.to_string()))
        }));
        let problems = refusals.await.into_iter().flatten().collect();
        let former = shared.problems().insert(id, problems).unwrap_or_default();

        let mut attempt = Attempt::WaitsFor(next_ms);
        let after = self.read_progress(due.iter().map(|(state, _)| state.clone()).collect()).await?;
        for ((old, _), new) in due.iter().zip(after).filter(|((old, _), new)| old.progress != new.progress) {
            log_misses(&queue, old, &new, &former);
            attempt = Attempt::Moved;
        }
        Ok(attempt)
    }

    async fn propose(
        &self,
        directory: &Directory,
        queue: &QueueEntry,
        state: &State,
        tick: Tick,
    ) -> Result<(), ServiceError> {
        // The send would wait for its timeout, and keep a place from the queues of healthy shards.
        if !state.has_leader {
            return Err(failure(Reply::NoLeader));
        }
        // Busy clients would take every token of the send rate, so ticks are exempt from that quota.
        if !tick.is_miss() {
            self.check_backlog_quota(queue)?;
        }
        let message = message(&state.schedule, &queue.attributes, tick.time_ms());
        let sender = CallerName::new(Some(&format!("schedule {}", state.schedule.name)), None, None);
        let notes = self
            .cluster
            .notes(Some(&sender), queue.id)
            .map(|notes| notes.before_send(slice::from_ref(&message)));
        let (mut message, body) = parts(queue, message);
        message.origin = Origin::Tick(tick);
        match self.cluster.node.send(queue.id, vec![message], vec![body], Some(state.shard)).await {
            Reply::Sent(shard, stored) => {
                notes.inspect(|notes| notes.sent(shard, &stored));
                Ok(())
            }
            Reply::Refused(Refusal::ShardFull) => Err(ServiceError::Busy(TOO_MANY_NAMES)),
            Reply::Refused(refusal) => Err(self.refused(directory, refusal, queue).await),
            other => Err(failure(other)),
        }
    }
}

fn log_misses(queue: &QueueEntry, old: &State, new: &State, problems: &Problems) {
    if new.progress.missed > old.progress.missed {
        tracing::warn!(
            queue = &*queue.name,
            schedule = new.schedule.name,
            ticks = new.progress.missed - old.progress.missed,
            up_to = rfc3339(new.progress.watermark_ms),
            cause =
                problems.get(&new.schedule.name).map_or("an outage, or a jump of the clock", String::as_str),
            "a schedule missed ticks: they were too late to be stored"
        );
    }
}
