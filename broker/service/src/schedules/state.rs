//! A schedule as this broker's replicas see it, and the tick that follows from that.

use cmq_admin::schedules::Schedule;
use cmq_engine::attributes::{QueueId, QueueKind};
use cmq_engine::catalogue::QueueEntry;
use cmq_engine::tick::{MINUTE_MS, MISSED_MAX, Progress, Tick};
use cmq_replication::GroupId;
use xxhash_rust::xxh3::xxh3_64;

use super::label::{decode, key};
use super::{Cron, Invalid};
use crate::Core;
use crate::types::ServiceError;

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
    /// The schedules of a queue, before [`Core::read_progress`].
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

    /// What to propose now: the miss of all ticks that are too late, or else the first that is due.
    pub(super) fn due(&self, pending: impl Iterator<Item = u64>) -> Option<Tick> {
        let mut pending = pending.peekable();
        let first_ms = *pending.peek()?;
        let deadline = self.schedule.starting_deadline_seconds;
        let tick = |time_ms| Tick::new(key(&self.schedule.name), time_ms, deadline);
        let late_ms = self.now_ms.saturating_sub(u64::from(deadline) * 1_000 + 1);
        match pending.take_while(|time_ms| *time_ms <= late_ms).take(MISSED_MAX).count() {
            0 => {
                let lag_ms = self.drift_ms.map_or(FOLLOWER_LAG_MS, |_| 0);
                (first_ms + lag_ms <= self.now_ms)
                    .then(|| tick(first_ms).with_drift(self.drift_ms.unwrap_or(0)))
            }
            // No stamp checks a miss, so it is left to the leader, which hears the clocks of a quorum.
            count => self.drift_ms.map(|_| tick(late_ms - late_ms % MINUTE_MS).missed(count, &self.progress)),
        }
    }
}

/// The shard that has the watermark. A queue's own number of shards never changes, so neither does this.
fn home(queue: &QueueEntry, schedule: &Schedule) -> GroupId {
    let group = (queue.attributes.kind != QueueKind::Standard).then(|| xxh3_64(schedule.name.as_bytes()));
    GroupId(queue.home(group).unwrap_or(1 + (queue.id.0 % u32::from(queue.shards)) as u16))
}

impl Core {
    /// The time of day by the clocks of most brokers, or by its own if the driver is busy.
    pub(crate) async fn time_of_day_ms(&self) -> u64 {
        self.replica.time_of_day_ms().await.unwrap_or(self.clock().0)
    }

    /// Fills in what the shards know. It may be stale, which a shard notices when it gets the tick.
    pub(super) async fn read_progress(&self, mut states: Vec<State>) -> Result<Vec<State>, ServiceError> {
        let keys = Vec::from_iter(states.iter().map(|it| (it.shard, it.queue, key(&it.schedule.name))));
        for (state, read) in states.iter_mut().zip(self.replica.schedules(&keys).await?) {
            let Some(read) = read else { continue };
            state.progress = read.progress;
            state.has_leader = read.has_leader;
            state.now_ms = read.now_ms;
            state.drift_ms = read.drift_ms;
        }
        Ok(states)
    }
}
