//! Carries out the orders of one subscription, in rounds of one batch for each shard.

use std::mem::discriminant;
use std::sync::Arc;
use std::time::Duration;

use cmq_cluster::types::ServiceError;
use cmq_engine::attributes::QueueId;
use futures_util::future::join_all;
use tokio::sync::Semaphore;
use tokio::time::{Instant, timeout};

use super::batch::Selection;
use super::order::{Cursor, Failure, Order, Replay, Stage};
use crate::manage::Commit;
use crate::{CopySender, LEASE, Subscription, TRANSFER_MESSAGES_MAX, Topic, TopicCore, TopicError};

/// Batches of all replays that are in memory at once. Each has about 1 MiB of records, and their copies.
pub(crate) const BATCHES_AT_ONCE: usize = 4;
/// How often the cursors are stored. A successor repeats what came after them, which the watermarks ignore.
const CHECKPOINT_EVERY: Duration = Duration::from_secs(1);

/// Why a replay does not go on.
#[derive(Clone, Copy, Debug)]
pub(super) enum Halt {
    /// It waits for something, or the broker cannot take the step now.
    Later,
    /// A batch was not stored, or not in time.
    Refused,
    Failed(Failure),
}

impl From<Failure> for Halt {
    fn from(failure: Failure) -> Self {
        Self::Failed(failure)
    }
}

impl From<ServiceError> for Halt {
    fn from(_: ServiceError) -> Self {
        Self::Later
    }
}

impl From<TopicError> for Halt {
    fn from(_: TopicError) -> Self {
        Self::Later
    }
}

/// The one sender of a subscription's replayed copies. A second one, as after a change of leader, only repeats its work.
#[derive(Debug)]
pub(crate) struct Replayer {
    sender: CopySender,
    subscription: QueueId,
    batches: Arc<Semaphore>,
    /// The replay of an order, which may be ahead of the catalogue.
    ahead: Option<(u32, Replay)>,
    checkpoint_at: Instant,
    /// Records of the next batch. A queue takes a batch whole or not at all, so one record probes a queue that has refused.
    batch: usize,
}

impl Replayer {
    /// `batches` has [`BATCHES_AT_ONCE`] permits for all replayers.
    pub(crate) fn new(sender: CopySender, subscription: QueueId, batches: Arc<Semaphore>) -> Self {
        let (checkpoint_at, batch) = (Instant::now(), TRANSFER_MESSAGES_MAX);
        Self { sender, subscription, batches, ahead: None, checkpoint_at, batch }
    }

    /// Takes one step, and returns whether the next may follow at once. None: no order is open.
    pub(crate) async fn step(&mut self) -> Option<bool> {
        let subscription = self.sender.core.index.subscription(self.subscription)?;
        let topic = self.sender.core.index.topic_of(&subscription)?;
        let order = subscription.open_order()?;
        let outcome = self.carry_out(&topic, &subscription, order).await;
        match outcome {
            Ok(()) => self.batch = TRANSFER_MESSAGES_MAX.min(2 * self.batch),
            Err(Halt::Refused) => self.batch = 1,
            // Retention would overtake small batches at the beginning of a full archive.
            Err(Halt::Later | Halt::Failed(_)) => {}
        }
        Some(outcome.is_ok())
    }

    async fn carry_out(
        &mut self,
        topic: &Topic,
        subscription: &Subscription,
        order: &Order,
    ) -> Result<(), Halt> {
        let core = self.sender.core.clone();
        // No batch is on its way between two steps, so live copies need not wait for an order that has ended.
        let running = order.replay.as_ref().filter(|replay| !replay.is_over());
        let released = order.number - u32::from(running.is_some());
        let Some(stored) = running.filter(|_| order.released == released) else {
            _ = core.store_progress(subscription, Order { released, ..order.clone() }).await?;
            return Ok(());
        };
        // A replica that lags still has what was erased, and its end would pass for the end of the archive.
        core.cluster.catch_up().await?;
        let mut replay = match self.ahead.take() {
            Some((number, replay)) if number == order.number => replay,
            _ => stored.clone(),
        };
        let outcome = match core.failure_of_replay(topic, subscription, &replay) {
            _ if replay.is_over() => Ok(()),
            Some(failure) => Err(failure.into()),
            // An endpoint gets no live copies until it has confirmed, so an earlier seam would leave a gap.
            None if subscription.settings.is_pending => return Err(Halt::Later),
            None if replay.seam.is_none() => return Ok(core.fix_seam(topic, subscription).await?),
            None => self.advance(topic, subscription, order, &mut replay).await,
        };
        if let Err(Halt::Failed(failure)) = outcome {
            replay.stage = Stage::Failed(failure);
        }
        self.ahead = Some((order.number, replay.clone()));
        let is_new_stage = discriminant(&replay.stage) != discriminant(&stored.stage);
        if is_new_stage || replay != *stored && self.checkpoint_at.elapsed() >= CHECKPOINT_EVERY {
            self.checkpoint_at = Instant::now();
            core.checkpoint_replay(subscription, order, replay, is_new_stage).await?;
        }
        outcome
    }

    /// Delivers one round, and before that begins the replay if it can.
    async fn advance(
        &self,
        topic: &Topic,
        subscription: &Subscription,
        order: &Order,
        replay: &mut Replay,
    ) -> Result<(), Halt> {
        let core = &*self.sender.core;
        if let Stage::Pending { ordered_ms } = replay.stage {
            core.begin_replay(topic, subscription, order.number, ordered_ms, replay).await?;
        }
        let Stage::Running(mut cursors) = replay.stage.clone() else { return Ok(()) };
        let (selection, shards) = (Selection { core, topic, subscription, replay }, cursors.len());
        let room = core.room_for_replay(subscription).await?;
        let batches = cursors.iter_mut().enumerate().map(|(nth, cursor)| {
            let share = (room / shards + usize::from(nth < room % shards)).min(self.batch);
            self.deliver(selection, order, cursor, share)
        });
        let outcomes = join_all(Vec::from_iter(batches)).await;
        if let Some(Err(failed)) = outcomes.iter().find(|outcome| matches!(outcome, Err(Halt::Failed(_)))) {
            return Err(*failed);
        }
        let (newest_ms, mut each) = (cursors.iter().map(|cursor| cursor.at_ms).max(), outcomes.iter());
        cursors.retain(|_| !matches!(each.next(), Some(Ok(true))));
        let reached_ms = cursors.iter().map(|cursor| cursor.at_ms).min().or(newest_ms);
        replay.reached_ms = replay.reached_ms.max(reached_ms.filter(|at_ms| *at_ms > replay.from_ms));
        replay.stage = if cursors.is_empty() { Stage::Completed } else { Stage::Running(cursors) };
        if outcomes.iter().any(Result::is_ok) {
            return Ok(());
        }
        let is_refused = outcomes.iter().any(|outcome| matches!(outcome, Err(Halt::Refused)));
        Err(if is_refused { Halt::Refused } else { Halt::Later })
    }

    async fn deliver(
        &self,
        selection: Selection<'_>,
        order: &Order,
        cursor: &mut Cursor,
        room: usize,
    ) -> Result<bool, Halt> {
        let _permit = self.batches.acquire().await;
        // An erase waits for one lease, after which no copy of what it has removed may be on its way.
        timeout(LEASE / 2, selection.deliver(&self.sender, order, cursor, room))
            .await
            .unwrap_or(Err(Halt::Refused))
    }
}

impl TopicCore {
    /// Stores how far a replay has come. One that is over releases the live copies.
    async fn checkpoint_replay(
        &self,
        subscription: &Subscription,
        order: &Order,
        replay: Replay,
        is_new_stage: bool,
    ) -> Result<(), TopicError> {
        // A backup that has a cursor must have the copies before it, as for the delete of a transfer.
        self.pass_barrier().await?;
        let (status, released) = (replay.status(), order.number - u32::from(!replay.is_over()));
        let commit =
            self.store_progress(subscription, Order { released, ..order.with(Some(replay)) }).await?;
        if is_new_stage && commit == Commit::Done {
            let (topic, name) = (&subscription.topic_name, &subscription.name);
            match status.failure {
                Some(failure) => tracing::warn!(topic, name, failure, "a replay has failed"),
                None => tracing::info!(topic, name, state = ?status.state, "a replay has a new state"),
            }
        }
        Ok(())
    }
}
