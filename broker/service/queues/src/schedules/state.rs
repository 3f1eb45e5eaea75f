//! A schedule as this broker's replicas see it, and the tick that follows from that.

use cmq_cluster::types::ServiceError;
use cmq_engine::attributes::{QueueId, QueueKind};
use cmq_engine::catalogue::QueueEntry;
use cmq_engine::tick::{MINUTE_MS, MISSED_MAX, Progress, Tick};
use cmq_model::schedule::{CATCH_UP_SECONDS, Schedule};
use cmq_replication::GroupId;
use xxhash_rust::xxh3::xxh3_64;

use super::label::{decode, key};
use super::{Cron, Invalid};
use crate::QueueCore;

/// The head start of a shard's leader. Followers then mostly find a tick stored, and write nothing.
const FOLLOWER_LAG_MS: u64 = 1_000;

#[derive(Clone)]
pub(super) struct State {
    pub(super) queue: QueueId,
    pub(super) schedule: Schedule,
    pub(super) shard: GroupId,
    pub(super) progress: Progress,
    pub(super) has_leader: bool,
    start_ms: u64,
    /// The time of day.
    now_ms: u64,
    /// How far the shard's stamps are ahead of it. None: another broker leads.
    drift_ms: Option<i64>,
}

impl State {
    /// The schedules of a queue, before [`QueueCore::read_progress`].
    pub(super) fn all_of(queue: &QueueEntry) -> impl Iterator<Item = Self> {
        queue.labels.started_schedules().filter_map(|(line, start_ms)| {
            let schedule = decode(line)?;
            let (shard, progress) = (home(queue, &schedule), Progress::default());
            Some(Self {
                queue: queue.id,
                schedule,
                shard,
                progress,
                has_leader: false,
                start_ms,
                now_ms: 0,
                drift_ms: None,
            })
        })
    }

    /// It fails only for what a newer broker has accepted, such as a new zone.
    pub(super) fn cron(&self) -> Result<Cron, Invalid> {
        Cron::read(&self.schedule.cron, &self.schedule.time_zone)
    }

    fn settled_ms(&self) -> u64 {
        self.start_ms.max(self.progress.watermark_ms)
    }

    /// Whether a clock that was ahead has used up ticks of the future.
    pub(super) fn is_ahead(&self) -> bool {
        self.settled_ms() > self.now_ms + MINUTE_MS
    }

    /// The times of the ticks that are neither stored nor missed.
    pub(super) fn pending(&self, cron: &Cron) -> impl Iterator<Item = u64> {
        cron.ticks_after(self.settled_ms()).take_while(|_| !self.schedule.suspend)
    }

    /// For how long after its time each tick is sent.
    pub(super) fn window_seconds(&self) -> u32 {
        self.schedule.starting_deadline_seconds.unwrap_or(CATCH_UP_SECONDS)
    }

    /// What to propose now: the miss of all ticks that are too late, or else the first that is due.
    pub(super) fn due(&self, cron: &Cron) -> Option<Tick> {
        let mut pending = self.pending(cron).peekable();
        let first_ms = *pending.peek()?;
        let (key, window_ms) = (key(&self.schedule.name), u64::from(self.window_seconds()) * 1_000);
        let has_deadline = self.schedule.starting_deadline_seconds.is_some();
        let late_ms = self.now_ms.saturating_sub(window_ms + 1) / MINUTE_MS * MINUTE_MS;
        let missed_ms = if has_deadline || first_ms > late_ms {
            late_ms
        } else {
            late_ms.min(cron.last_tick_between(first_ms, self.now_ms).saturating_sub(MINUTE_MS))
        };
        match pending.take_while(|time_ms| *time_ms <= missed_ms).take(MISSED_MAX).count() {
            0 => {
                let lag_ms = self.drift_ms.map_or(FOLLOWER_LAG_MS, |_| 0);
                let age_ms = self.now_ms.checked_sub(first_ms + lag_ms)?;
                // A shard takes a tick only within its window, so without a deadline the middle of that moves along with the present.
                let overdue_ms = if has_deadline { 0 } else { age_ms.saturating_sub(window_ms / 2) };
                let drift_ms = self.drift_ms.unwrap_or(0).saturating_add_unsigned(overdue_ms);
                Some(Tick::new(key, first_ms, self.window_seconds()).with_drift(drift_ms))
            }
            // No stamp checks a miss, so it is left to the leader, which hears the clocks of a quorum.
            count => self.drift_ms.map(|_| {
                // A miss is dated by the end of its deadline, which has to be the present for alerts to show it.
                let deadline = u32::try_from((late_ms + window_ms - missed_ms) / 1_000).unwrap_or(u32::MAX);
                Tick::new(key, missed_ms, deadline).missed(count, &self.progress)
            }),
        }
    }
}

/// The shard that has the watermark. A queue's own number of shards never changes, so neither does this.
fn home(queue: &QueueEntry, schedule: &Schedule) -> GroupId {
    let group = (queue.attributes.kind != QueueKind::Standard).then(|| xxh3_64(schedule.name.as_bytes()));
    GroupId(queue.home(group).unwrap_or(1 + (queue.id.0 % u32::from(queue.shards)) as u16))
}

impl QueueCore {
    /// The time of day by the clocks of most brokers, or by its own if the driver is busy.
    pub async fn time_of_day_ms(&self) -> u64 {
        self.cluster.replica.time_of_day_ms().await.unwrap_or(self.cluster.clock().0)
    }

    /// Fills in what the shards know. It may be stale, which a shard notices when it gets the tick.
    pub(super) async fn read_progress(&self, mut states: Vec<State>) -> Result<Vec<State>, ServiceError> {
        let keys = Vec::from_iter(states.iter().map(|it| (it.shard, it.queue, key(&it.schedule.name))));
        for (state, read) in states.iter_mut().zip(self.cluster.replica.schedules(&keys).await?) {
            let Some(read) = read else { continue };
            state.progress = read.progress;
            state.has_leader = read.has_leader;
            state.now_ms = read.now_ms;
            state.drift_ms = read.drift_ms;
        }
        Ok(states)
    }
}
