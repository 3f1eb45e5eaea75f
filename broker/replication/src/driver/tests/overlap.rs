//! Several entries and batches in flight, on a disk that syncs slowly.

use super::*;

#[test]
fn sends_overlap_only_on_a_slow_disk_and_each_waits_for_its_own_sync() {
    for (engine, speed, in_flight) in [
        (3, SyncSpeed::Slow, 8),
        (2, SyncSpeed::Slow, 1),
        (3, SyncSpeed::Fast, 1),
        (3, SyncSpeed::Saturated, 1),
    ] {
        let (disk, world) = (Arc::new(Memory::default()), Bench::new(1).world);
        let config = Config { engines: 1..=engine, ..Config::standalone(1, (1, [7; 32])) };
        let mut bench =
            Bench { driver: Driver::open(config, disk.clone(), 0, world).unwrap().0, disk, world };
        bench.settle(Vec::new());
        let queue = bench.create("q");
        // The batches so far have used up the pace.
        bench.world.monotonic_ms += 10;
        assert_eq!(bench.driver.report_syncs(speed), in_flight > 1);
        let batches = Vec::from_iter((0..10).filter_map(|token| {
            bench.world.monotonic_ms += 1;
            let send = Request::Send { queue, messages: vec![MESSAGE], bodies: vec!["x".into()], home: None };
            bench.turn(vec![Input::Request(token, send)]).batch
        }));
        assert_eq!(batches.len(), in_flight);
        for (token, (batch, _)) in (0..).zip(batches) {
            let persisted = bench.write(batch);
            let replies = bench.turn(vec![persisted]).replies;
            assert!(matches!(replies[..], [(answered, Reply::Sent(..))] if answered == token), "{replies:?}");
        }
    }
}
