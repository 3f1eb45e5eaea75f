//! The watermarks of schedules.

use cmq_engine::attributes::QueueSettings;
use cmq_engine::codec::{Reader, Writer};
use cmq_engine::limits::SCHEDULE_WATERMARKS_MAX;
use cmq_engine::tick::{DEADLINE_SECONDS_MAX, MINUTE_MS, MISSED_MAX, Progress, Tick};

use super::*;

impl Bench {
    /// Applies a tick through the codec of the log. Returns whether its message is stored.
    fn tick(&mut self, tick: Tick) -> Result<bool, Refusal> {
        let (message, mut out) = (NewMessage { origin: Origin::Tick(tick), ..PLAIN }, Writer::default());
        Command::Send { queue: STANDARD, messages: vec![message] }.encode(&mut out);
        let command = Command::decode(&mut Reader::new(&out.bytes, "a tick")).expect("it was just written");
        let (outcome, effects) = self.apply(&command);
        let result = match outcome {
            Outcome::Sent(stored) => Ok(!stored.is_empty()),
            Outcome::Refused(refusal) => Err(refusal),
            other => panic!("{other:?}"),
        };
        assert_eq!(effects.dead_bodies.is_empty(), result == Ok(true));
        result
    }

    fn progress(&self) -> Progress {
        self.shard.schedule_progress(STANDARD, 0)
    }
}

fn at(minute: u64) -> Tick {
    Tick::new(0, minute * MINUTE_MS, 60)
}

#[test]
fn a_tick_is_stored_once_between_its_time_and_its_deadline() {
    for (now_ms, is_stored) in [(59_999, false), (60_000, true), (120_000, true), (120_001, false)] {
        let mut bench = Bench { now_ms, ..Bench::new() };
        assert_eq!([bench.tick(at(1)), bench.tick(at(1))], [Ok(is_stored), Ok(false)], "{now_ms}");
        assert_eq!(bench.progress().watermark_ms > 0, is_stored);
        assert_eq!(bench.shard.sizes().deduplication_ids, 0);
    }
}

#[test]
fn drift_moves_the_window() {
    for (minute, drift_ms) in [(1, 600_000), (21, -600_000)] {
        let mut bench = Bench { now_ms: 11 * MINUTE_MS, ..Bench::new() };
        assert_eq!(
            [bench.tick(at(minute)), bench.tick(at(minute).with_drift(drift_ms))],
            [Ok(false), Ok(true)]
        );
    }
}

#[test]
fn a_watermark_outlives_purges_restarts_and_repairs_and_no_refusal_moves_it() {
    let mut bench = Bench { now_ms: 2 * MINUTE_MS, ..Bench::new() };
    assert_eq!(bench.tick(at(1)), Ok(true));
    bench.redefine(STANDARD, 1, QueueAttributes { closed: true, ..QueueAttributes::default() });
    bench.shard.forget_watermarks();
    bench.reopen();
    assert_eq!([bench.tick(at(1)), bench.tick(at(2))], [Ok(false), Err(Refusal::QueueClosed)]);
    bench.redefine(STANDARD, 1, QueueAttributes::default());
    assert_eq!(bench.tick(at(2)), Ok(true));
}

#[test]
fn misses_count_once_and_need_no_room() {
    let mut bench = Bench { now_ms: 10 * MINUTE_MS, ..Bench::new() };
    bench.redefine(
        STANDARD,
        0,
        QueueAttributes::from(QueueSettings { max_messages: 0, ..QueueSettings::default() }),
    );
    for (minute, total) in [(7, 7), (7, 7), (8, 7)] {
        assert_eq!(bench.tick(at(minute).missed(minute as usize, &Progress::default())), Ok(false));
        assert_eq!(bench.progress().missed, total, "{minute}");
    }
    assert_eq!(bench.tick(at(8).missed(usize::MAX, &bench.progress())), Ok(false));
    bench.reopen();
    let Progress { missed, last_tick_ms, last_miss_ms, .. } = bench.progress();
    assert_eq!((missed, last_tick_ms, last_miss_ms), (7 + MISSED_MAX as u64, None, Some(9 * MINUTE_MS)));
}

#[test]
fn a_watermark_is_evicted_only_beyond_every_deadline() {
    let mut bench = Bench { now_ms: MINUTE_MS + u64::from(DEADLINE_SECONDS_MAX) * 1_000, ..Bench::new() };
    for schedule in 0..SCHEDULE_WATERMARKS_MAX as u32 {
        assert_eq!(bench.tick(Tick::new(schedule, MINUTE_MS, DEADLINE_SECONDS_MAX)), Ok(true));
    }
    let [known, newcomer] = [1, u32::MAX].map(|schedule| Tick::new(schedule, bench.now_ms, 60));
    assert_eq!([bench.tick(known), bench.tick(newcomer)], [Ok(true), Err(Refusal::ShardFull)]);
    bench.now_ms += MINUTE_MS;
    let newcomer = Tick::new(u32::MAX, bench.now_ms, 60);
    assert_eq!([bench.tick(newcomer), bench.tick(known)], [Ok(true), Ok(false)]);
    bench.reopen();
    assert_eq!((bench.progress().watermark_ms, bench.progress().last_tick_ms), (MINUTE_MS, None));
}
