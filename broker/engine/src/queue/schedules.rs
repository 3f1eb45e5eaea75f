//! The watermarks of the schedules whose [ticks](crate::tick) come to this shard.

use std::collections::BTreeMap;

use crate::codec::{DecodeError, Reader, Writer};
use crate::limits::SCHEDULE_WATERMARKS_MAX;
use crate::tick::{DEADLINE_SECONDS_MAX, Progress, Tick};

/// By the hashes of their names. A shard does not learn that a schedule is removed.
#[derive(Clone, Debug, Default)]
pub(crate) struct Schedules {
    known: BTreeMap<u32, Progress>,
    /// The highest watermark that was evicted. It stands in for all of them, or their stored ticks would count as missed.
    evicted_ms: u64,
}

impl Schedules {
    pub(crate) fn is_empty(&self) -> bool {
        self.known.is_empty()
    }

    pub(crate) fn progress(&self, schedule: u32) -> Progress {
        self.known
            .get(&schedule)
            .copied()
            .unwrap_or(Progress { watermark_ms: self.evicted_ms, ..Progress::default() })
    }

    pub(crate) fn has_room_for(&self, tick: Tick) -> bool {
        !self.is_full_for(tick.schedule) || self.known.values().any(|progress| is_evictable(progress, tick))
    }

    /// Moves a watermark to a tick that is stored or missed.
    pub(crate) fn advance(&mut self, tick: Tick) {
        debug_assert!(
            tick.time_ms() > self.progress(tick.schedule).watermark_ms,
            "a tick is stored at most once"
        );
        if self.is_full_for(tick.schedule) {
            for (_, evicted) in self.known.extract_if(.., |_, progress| is_evictable(progress, tick)) {
                self.evicted_ms = self.evicted_ms.max(evicted.watermark_ms);
            }
        }
        let progress = self.known.entry(tick.schedule).or_default();
        progress.watermark_ms = tick.time_ms();
        if tick.is_miss() {
            progress.missed = progress.missed.saturating_add(tick.missed.into());
            progress.last_miss_ms = Some(tick.deadline_ms());
        } else {
            progress.last_tick_ms = Some(tick.time_ms());
        }
    }

    fn is_full_for(&self, schedule: u32) -> bool {
        self.known.len() >= SCHEDULE_WATERMARKS_MAX && !self.known.contains_key(&schedule)
    }

    pub(super) fn encode(&self, out: &mut Writer) {
        out.int(self.evicted_ms).int(self.known.len() as u64);
        for (schedule, progress) in &self.known {
            out.int((*schedule).into()).int(progress.watermark_ms).int_option(progress.last_tick_ms);
            out.int(progress.missed).int_option(progress.last_miss_ms);
        }
    }

    pub(super) fn decode(from: &mut Reader<'_>) -> Result<Self, DecodeError> {
        let evicted_ms = from.int()?;
        let known = from.list(SCHEDULE_WATERMARKS_MAX, |from| {
            let (schedule, watermark_ms, last_tick_ms) = (from.int32()?, from.int()?, from.int_option()?);
            let (missed, last_miss_ms) = (from.int()?, from.int_option()?);
            Ok((schedule, Progress { watermark_ms, last_tick_ms, missed, last_miss_ms }))
        })?;
        Ok(Self { known: known.into_iter().collect(), evicted_ms })
    }
}

/// Whether every tick below a watermark is past its deadline, now that another is `due`.
fn is_evictable(progress: &Progress, due: Tick) -> bool {
    due.time_ms().saturating_sub(progress.watermark_ms) > u64::from(DEADLINE_SECONDS_MAX) * 1_000
}
