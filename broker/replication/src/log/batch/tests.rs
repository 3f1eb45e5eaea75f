use super::*;
use crate::driver::OVERLAPS_PER_SECOND;
use crate::random::Random;

const SECOND_US: u64 = 1_000_000;

fn builder(speed: SyncSpeed, iops: u32) -> BatchBuilder {
    let mut builder = BatchBuilder { speed, ..BatchBuilder::default() };
    NonZeroU32::new(iops).into_iter().for_each(|iops| builder.limit_iops(iops));
    builder
}

/// Adds a row as a follower does, whether or not the disk takes a batch.
fn append(builder: &mut BatchBuilder, bytes: usize, now_us: u64) -> bool {
    builder.push_synced(Write::Put(Tree::Log, "row".into(), vec![0; bytes].into()));
    builder.submit(false, now_us).is_some()
}

/// Adds a row as a leader does, only if the disk takes a batch.
fn propose(builder: &mut BatchBuilder, now_us: u64) -> bool {
    !builder.is_blocked(now_us) && append(builder, 1, now_us)
}

/// Calls `write` every `step_us` on a disk that syncs in `sync_us`, and returns the number of batches.
fn run(
    builder: &mut BatchBuilder,
    times_us: std::ops::Range<u64>,
    (step_us, sync_us): (usize, u64),
    write: impl Fn(&mut BatchBuilder, u64) -> bool,
) -> u64 {
    let step = |now_us: &u64| {
        if let Some(done) = builder.in_flight.iter().rfind(|batch| batch.since_us + sync_us <= *now_us) {
            builder.persisted(done.number, *now_us);
        }
        write(builder, *now_us)
    };
    times_us.step_by(step_us).filter(step).count() as u64
}

#[test]
fn a_batch_waits_for_a_reason_and_for_the_one_before() {
    let submit = |builder: &mut BatchBuilder, now_ms: u64| {
        builder.submit(false, 1_000 * now_ms).map(|(batch, must_sync)| (batch.number, must_sync))
    };
    let mut builder = BatchBuilder::after(7);
    builder.delete(Tree::Log, "lazy".into());
    assert_eq!((submit(&mut builder, 0), builder.flush_due_ms()), (None, Some(FLUSH_MS)));
    assert_eq!(submit(&mut builder, FLUSH_MS), Some((8, false)));
    assert_eq!(builder.fence(), 8);

    builder.push_synced(Write::Delete(Tree::Log, "awaited".into()));
    assert_eq!((submit(&mut builder, FLUSH_MS), builder.fence()), (None, 9));
    builder.persisted(8, 1_000 * FLUSH_MS);
    assert_eq!(submit(&mut builder, FLUSH_MS), Some((9, true)));
}

#[test]
fn overlap_is_bounded_by_count_bytes_and_age() {
    for (bytes, pause_ms, expected) in
        [(1, 1, SYNCS_MAX), (OVERLAP_BYTES_MAX / 2, 1, 2), (1, OVERLAP_WITHIN_MS, 1)]
    {
        let mut builder = builder(SyncSpeed::Slow, 0);
        assert_eq!((0..10).filter(|at| append(&mut builder, bytes, 1_000 * at * pause_ms)).count(), expected);
        assert_eq!(builder.age_ms(1_000), 1_000, "of the oldest");
    }
}

#[test]
fn leaders_and_followers_keep_the_rate_of_overlaps_and_of_the_volume() {
    for (speed, sync_us, iops, rate) in [
        (SyncSpeed::Slow, 700, 0, OVERLAPS_PER_SECOND),
        (SyncSpeed::Slow, 2_000, 3_000, OVERLAPS_PER_SECOND),
        (SyncSpeed::Slow, 2_000, 120, 108),
        (SyncSpeed::Fast, 100, 0, 10_000),
        (SyncSpeed::Fast, 100, 3_000, 2_700),
    ] {
        for write in [propose, |builder: &mut _, now_us| append(builder, 1, now_us)] {
            let batches = run(&mut builder(speed, iops), 0..SECOND_US, (5, sync_us), write);
            assert!((rate * 98 / 100..=rate + 2).contains(&batches), "{batches} with {iops} IOPS, {speed:?}");
        }
    }
}

#[test]
fn a_follower_writes_at_once_what_its_leader_has_paced() {
    let (mut follower, mut random) = (builder(SyncSpeed::Slow, 120), Random::new(1));
    let interval_us = follower.volume_pace.unwrap().interval_us();
    for number in 1..1_000 {
        let now_us = number * interval_us + random.draw() % (interval_us / 2);
        assert!(append(&mut follower, 1, now_us), "{number}");
        follower.persisted(number, now_us);
    }
}

#[test]
fn a_vote_does_not_wait_for_the_pace() {
    let mut builder = builder(SyncSpeed::Slow, 10);
    assert_eq!([(); 3].map(|()| append(&mut builder, 1, 0)), [true, true, false]);
    builder.require_vote_sync();
    assert!(append(&mut builder, 1, 0));
}

#[test]
fn a_volume_is_throttled_only_while_the_load_keeps_it_at_its_limit() {
    for (speed, iops, step_us, is_throttled) in [
        (SyncSpeed::Slow, 120, 100, true),
        (SyncSpeed::Slow, 120, 20_000, false),
        (SyncSpeed::Slow, 3_000, 100, false),
        (SyncSpeed::Slow, 0, 100, false),
        (SyncSpeed::Saturated, 0, 3_000, true),
    ] {
        let mut builder = builder(speed, iops);
        run(&mut builder, 0..25 * SECOND_US, (step_us, 2_000), propose);
        assert_eq!(builder.is_throttled(25 * SECOND_US), is_throttled, "{speed:?} with {iops} IOPS");
        assert!(!builder.is_throttled(40 * SECOND_US));
    }
}

#[test]
fn a_volume_that_is_busy_with_large_batches_is_throttled() {
    let (mut builder, body) = (builder(SyncSpeed::Slow, 3_000), Bytes::from(vec![0; OVERLAP_BYTES_MAX]));
    for now_us in (0..25 * SECOND_US).step_by(10_000) {
        builder.put(Tree::Meta, Bytes::new(), body.clone());
        builder.require_sync();
        let (batch, _) = builder.submit(false, now_us).unwrap();
        builder.persisted(batch.number, now_us + 9_000);
    }
    assert!(builder.is_throttled(25 * SECOND_US));
}
