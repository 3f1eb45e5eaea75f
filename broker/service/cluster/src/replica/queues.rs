//! What the shards hold of queues, hidden or not.

use std::sync::Arc;

use cmq_engine::attributes::QueueId;
use cmq_engine::browse::Blockage;
use cmq_engine::catalogue::QueueEntry;
use cmq_engine::ledger::{Expiry, Removals};
use cmq_engine::message::{DeliveryId, LaneId};
use cmq_engine::outcome::Totals;
use cmq_engine::shard::{Counts, Demand, RedriveProgress, Shard};
use cmq_engine::tick::Progress;
use cmq_replication::GroupId;
use cmq_replication::driver::Driver;
use cmq_replication::runtime::Token;
use cmq_replication::runtime::browse::STEP_LOOKS_MAX;

use super::{Queried, Replica};

/// One queue, summed over all shards.
#[derive(Clone, Copy, Debug, Default)]
pub struct QueueReading {
    /// What it holds now.
    pub counts: Counts,
    /// What has left it without being consumed, by cause.
    pub removals: Removals,
    /// Of the message that expires first.
    pub expiry: Option<Expiry>,
    /// The expired messages that its trash lanes still have.
    pub expired_in_trash: u64,
    /// Whether consumers take all that its `receivesPerSecond` allows.
    pub is_at_rate: bool,
}

/// The message groups of a FIFO queue that wait for one message.
#[derive(Clone, Copy, Debug, Default)]
pub struct BlockedGroups {
    /// The groups whose first message the caller takes for stuck.
    pub stuck: u64,
    /// Ready messages behind the first, in all blocked groups, stuck or not.
    pub blocked_messages: u64,
    /// Whether only the groups with the oldest messages were examined.
    pub is_partial: bool,
}

/// A schedule on the shard that takes its ticks.
pub struct ScheduleReading {
    pub progress: Progress,
    pub has_leader: bool,
    /// The time of day.
    pub now_ms: u64,
    /// How far the shard's stamps are ahead of it. None: another broker leads.
    pub drift_ms: Option<i64>,
}

/// These take any number of queues, and read them in pages.
impl Replica {
    /// The counts of each, summed over all shards.
    pub async fn counts(&self, queues: &[QueueId]) -> Queried<Vec<Counts>> {
        self.read_each(queues, |driver, queue| driver.counts(queue)).await
    }

    /// The counts of each, shard by shard. Clients can cause this query, so it waits for one of their places.
    pub async fn counts_by_shard(&self, queues: &[QueueId]) -> Queried<Vec<Vec<(GroupId, Counts)>>> {
        let _permit = self.client_queries.acquire().await;
        self.read_each(queues, |driver, queue| driver.counts_by_shard(queue)).await
    }

    /// The counts, what this broker's replicas have applied since it started, and the receives that wait here.
    pub async fn traffic(&self, queues: &[QueueId]) -> Queried<Vec<(Counts, Totals, usize)>> {
        let read = |driver: &Driver<Token>, queue| {
            let mut totals = Totals::default();
            driver
                .shard_machines()
                .filter_map(|shard| shard.replica_totals(queue))
                .for_each(|part| totals += part);
            (driver.counts(queue), totals, driver.waiting_receives(queue))
        };
        self.read_each(queues, read).await
    }

    /// The counts, the removals and the next expiry of each.
    pub async fn readings(&self, queues: &[QueueId]) -> Queried<Vec<QueueReading>> {
        let read = |driver: &Driver<Token>, queue| {
            let shards = || driver.shard_machines();
            let ledgers = shards().filter_map(|shard| shard.ledger(queue));
            QueueReading {
                counts: driver.counts(queue),
                removals: ledgers.fold(Removals::default(), |sum, ledger| sum.plus(&ledger.removals)),
                expiry: shards().filter_map(|shard| shard.expiry(queue)).min_by_key(|it| it.at_ms),
                expired_in_trash: shards()
                    .filter_map(|it| Some(it.trash_lanes(it.epoch(queue)?).expired))
                    .sum(),
                is_at_rate: driver.is_at_rate(queue),
            }
        };
        self.read_each(queues, read).await
    }

    /// How many messages have entered each since it was created, and how many its consumers have deleted.
    pub async fn turnovers(&self, queues: &[QueueId]) -> Queried<Vec<(u64, u64)>> {
        let read = |driver: &Driver<Token>, queue| {
            let ledgers = driver.shard_machines().filter_map(|shard| shard.ledger(queue));
            ledgers.fold((0, 0), |(entered, deleted), it| (entered + it.entered, deleted + it.deleted))
        };
        self.read_each(queues, read).await
    }

    /// Whether each is closed and empty for good, and its counts.
    pub async fn drained(&self, queues: &[QueueId]) -> Queried<Vec<(bool, Counts)>> {
        self.read_each(queues, |driver, queue| (driver.is_drained(queue), driver.counts(queue))).await
    }

    /// The longest retention in force on any shard, in seconds.
    pub async fn retentions(&self, queues: &[QueueId]) -> Queried<Vec<u32>> {
        let read = |driver: &Driver<Token>, queue| {
            driver.shard_machines().filter_map(|shard| shard.retention_seconds(queue)).fold(0, u32::max)
        };
        self.read_each(queues, read).await
    }

    /// Whether a receive waits here for each, and whether it would find a message at `now_ms`.
    pub async fn receivable(&self, queues: &[QueueId], now_ms: u64) -> Queried<Vec<(bool, bool)>> {
        let read = move |driver: &Driver<Token>, queue| {
            let has_message = driver.shard_machines().any(|shard| shard.next(queue, now_ms).is_some());
            (driver.waiting_receives(queue) > 0, has_message)
        };
        self.read_each(queues, read).await
    }

    /// The oldest segment of rewind history that any of them has: its start, its shard and its name.
    pub async fn oldest_segment(&self, queues: &[QueueId]) -> Queried<Option<(u64, GroupId, DeliveryId)>> {
        let read = |driver: &Driver<Token>, queue| {
            let segments = (1..).zip(driver.shard_machines()).filter_map(|(number, shard)| {
                shard.oldest_history(queue).map(|(start_ms, segment)| (start_ms, GroupId(number), segment))
            });
            segments.min_by_key(|(start_ms, ..)| *start_ms)
        };
        Ok(self.read_each(queues, read).await?.into_iter().flatten().min_by_key(|(start_ms, ..)| *start_ms))
    }

    /// Examines the `examined` oldest groups of each queue on each shard, and about [`STEP_LOOKS_MAX`] in one query.
    pub async fn blocked_groups(
        &self,
        queues: &[QueueId],
        examined: usize,
        is_stuck: impl Fn(&Blockage) -> bool + Copy + Send + 'static,
    ) -> Queried<Vec<BlockedGroups>> {
        let read = move |driver: &Driver<Token>, queue| {
            let mut groups = BlockedGroups::default();
            for shard in driver.shard_machines() {
                let (found, rest) = shard.blockages(queue, Blockage::FIRST, examined);
                groups.stuck += found.iter().filter(|blockage| is_stuck(blockage)).count() as u64;
                groups.blocked_messages += found.iter().map(|blockage| blockage.waiting).sum::<u64>();
                groups.is_partial |= rest.is_some();
            }
            groups
        };
        self.read_pages(queues, STEP_LOOKS_MAX / examined, read).await
    }

    /// A schedule is named by its shard, its queue and the hash of its name. None: this broker has yet to hear of the shard.
    pub async fn schedules(
        &self,
        schedules: &[(GroupId, QueueId, u32)],
    ) -> Queried<Vec<Option<ScheduleReading>>> {
        let read = |driver: &Driver<Token>, (shard, queue, schedule)| {
            Some(ScheduleReading {
                progress: machine(driver, shard)?.schedule_progress(queue, schedule),
                has_leader: driver.leaders()[usize::from(shard.0)].is_some(),
                now_ms: driver.time_of_day_ms(),
                drift_ms: driver.drift_ms(shard),
            })
        };
        self.read_each(schedules, read).await
    }
}

/// These are one query each.
impl Replica {
    /// The entries of all queues, hidden ones included. It copies a pointer for each.
    pub async fn entries(&self) -> Queried<Vec<Arc<QueueEntry>>> {
        self.node
            .query(|driver| driver.catalogue().into_iter().flat_map(|it| it.queues().cloned()).collect())
            .await
    }

    /// The removals of all queues, deleted ones included. Each shard keeps their sum.
    pub async fn all_removals(&self) -> Queried<Removals> {
        self.node.query(all_removals).await
    }

    /// Each shard keeps its part.
    pub async fn redrive_progress(&self, queue: QueueId) -> Queried<RedriveProgress> {
        let _permit = self.client_queries.acquire().await;
        self.node.query(move |driver| driver.redrive_progress(queue)).await
    }

    /// The demand, and whether consumers take all that `receivesPerSecond` allows. It looks at [`STEP_LOOKS_MAX`] groups at most.
    pub async fn demand(&self, queue: QueueId) -> Queried<(Demand, bool)> {
        let _permit = self.client_queries.acquire().await;
        let read = move |driver: &Driver<Token>| {
            (Demand::of(queue, driver.shard_machines(), STEP_LOOKS_MAX), driver.is_at_rate(queue))
        };
        self.node.query(read).await
    }

    /// The blocked ones among the next [`STEP_LOOKS_MAX`] groups of a shard, and where to go on.
    pub async fn blockages(
        &self,
        shard: GroupId,
        queue: QueueId,
        from: (u64, LaneId),
    ) -> Queried<(Vec<Blockage>, Option<(u64, LaneId)>)> {
        let step = self
            .node
            .query(move |driver| Some(machine(driver, shard)?.blockages(queue, from, STEP_LOOKS_MAX)));
        Ok(step.await?.unwrap_or_default())
    }

    /// The sequence number behind the last message of a lane, which the lane keeps.
    pub async fn lane_end(&self, shard: GroupId, queue: QueueId, lane: LaneId) -> Queried<u64> {
        Ok(self.node.query(move |driver| machine(driver, shard)?.lane_end(queue, lane)).await?.unwrap_or(0))
    }
}

fn machine(driver: &Driver<Token>, shard: GroupId) -> Option<&Shard> {
    driver.shard_machines().nth(usize::from(shard.0).checked_sub(1)?)
}

pub(super) fn all_removals(driver: &Driver<Token>) -> Removals {
    driver.shard_machines().fold(Removals::default(), |sum, shard| sum.plus(&shard.removals()))
}
