//! Ticks: the sends of schedules. They need engine version 3.
//!
//! Any broker may propose a tick any number of times. The queue keeps a watermark for each schedule, and takes only a tick that is above
//! it, due, and within its deadline by the entry's stamp. The engine knows neither cron nor time zones.
//!
//! A tick is a send of [one message](crate::command::Origin::Tick). One that stores nothing succeeds with no address.

/// The unit of the times of ticks.
pub const MINUTE_MS: u64 = 60_000;
/// The longest deadline.
pub const DEADLINE_SECONDS_MAX: u32 = 86_400;
/// Missed ticks that one command counts. Their proposer has to enumerate them.
pub const MISSED_MAX: usize = 1_000;

const DEADLINE_BITS: u32 = 17;

/// One time of a schedule.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Tick {
    pub(crate) schedule: u32,
    minute: u32,
    deadline_seconds: u32,
    /// How far stamps are ahead of the time of day.
    drift_seconds: i32,
    /// Above 0, the message is not stored.
    pub(crate) missed: u32,
    /// The watermark from which `missed` was counted.
    counted_from: u32,
}

/// How far a schedule has come. Times are Unix milliseconds.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Progress {
    /// All ticks up to this time are stored or missed.
    pub watermark_ms: u64,
    /// The time of the last tick that was stored.
    pub last_tick_ms: Option<u64>,
    /// Ticks that were missed.
    pub missed: u64,
    /// When `missed` last grew, to the minute.
    pub last_miss_ms: Option<u64>,
}

impl Tick {
    /// `schedule` is a hash of the schedule's name.
    pub fn new(schedule: u32, time_ms: u64, deadline_seconds: u32) -> Self {
        let deadline_seconds = deadline_seconds.min(DEADLINE_SECONDS_MAX);
        Self {
            schedule,
            minute: minute(time_ms),
            deadline_seconds,
            drift_seconds: 0,
            missed: 0,
            counted_from: 0,
        }
    }

    /// The same for a shard whose stamps are ahead of the time of day by so much, as they are after a jump of the system clock.
    /// A tick that has no deadline counts its lateness as drift, which brings the present into its window.
    #[must_use]
    pub fn with_drift(self, drift_ms: i64) -> Self {
        Self { drift_seconds: drift_ms.div_euclid(1_000) as i32, ..self }
    }

    /// The command that gives up the `count` ticks after `progress`, up to this one, whose deadline must be over. It is ignored if the
    /// watermark has moved, so no tick is counted twice.
    #[must_use]
    pub fn missed(self, count: usize, progress: &Progress) -> Self {
        Self {
            missed: count.clamp(1, MISSED_MAX) as u32,
            counted_from: minute(progress.watermark_ms),
            ..self
        }
    }

    /// Whether it comes from [`Tick::missed`].
    pub fn is_miss(&self) -> bool {
        self.missed > 0
    }

    /// Its time, in Unix milliseconds.
    pub fn time_ms(&self) -> u64 {
        u64::from(self.minute) * MINUTE_MS
    }

    pub(crate) fn deadline_ms(&self) -> u64 {
        self.time_ms() + u64::from(self.deadline_seconds) * 1_000
    }

    /// Whether it moves the watermark at `stamp_ms`, unless the queue refuses it.
    pub(crate) fn applies(&self, progress: &Progress, stamp_ms: u64) -> bool {
        let is_its_turn = if self.is_miss() {
            self.counted_from == minute(progress.watermark_ms)
        } else {
            let now_ms = stamp_ms.saturating_sub_signed(i64::from(self.drift_seconds) * 1_000);
            (self.time_ms()..=self.deadline_ms()).contains(&now_ms)
        };
        is_its_turn && self.time_ms() > progress.watermark_ms
    }

    pub(crate) fn pack(self) -> u128 {
        let condition = if self.is_miss() { self.counted_from } else { self.drift_seconds.cast_unsigned() };
        let words =
            [self.schedule, self.minute, condition, self.missed << DEADLINE_BITS | self.deadline_seconds];
        words.into_iter().fold(0, |packed, word| packed << 32 | u128::from(word))
    }

    pub(crate) fn unpack(packed: u128) -> Self {
        let [schedule, minute, condition, rest] = [96, 64, 32, 0].map(|shift| (packed >> shift) as u32);
        let (missed, deadline_seconds) = (rest >> DEADLINE_BITS, rest % (1 << DEADLINE_BITS));
        let (drift_seconds, counted_from) =
            if missed > 0 { (0, condition) } else { (condition.cast_signed(), 0) };
        Self { schedule, minute, deadline_seconds, drift_seconds, missed, counted_from }
    }
}

fn minute(time_ms: u64) -> u32 {
    time_ms.div_ceil(MINUTE_MS).try_into().unwrap_or(u32::MAX)
}
