//! The state machine against a naive model. Two replicas run everything, one of which sees only the chunk pages that it
//! named and crashes now and then; their outcomes, their states and what the model allows must agree at every step.

mod browse;
mod cases;
mod reference;
mod replica;
mod take;
mod trash;
mod workload;
mod world;

use proptest::prelude::*;
use replica::assert_same;
use world::World;

/// As many cases as `PROPTEST_CASES` says, or a default that takes seconds.
fn config(cases: u32) -> ProptestConfig {
    let wanted = std::env::var("PROPTEST_CASES").ok().and_then(|cases| cases.parse().ok());
    ProptestConfig { cases: wanted.unwrap_or(cases), failure_persistence: None, ..ProptestConfig::default() }
}

fn check(mut world: World, ops: &[workload::Op], outlives_everything: bool) {
    for op in ops {
        world.run(op);
    }
    world.quiesce();
    assert_same(&world.replica.shard, &world.witness.shard);
    if outlives_everything {
        world.outlive_everything();
    }
    world.end();
}

proptest! {
    #![proptest_config(config(500))]

    #[test]
    fn shard_agrees_with_the_model(ops in workload::ops(), outlives_everything: bool) {
        check(World::new(), &ops, outlives_everything);
    }
}

#[cfg(feature = "test-faults")]
proptest! {
    #![proptest_config(config(300))]

    /// Groups share lanes, redrives go in batches, blocks of ids fill, and tombstones stay.
    #[test]
    fn shard_agrees_with_the_model_beyond_its_thresholds(mut ops in workload::ops(), outlives_everything: bool) {
        for op in &mut ops {
            // A limit that is set later holds for a shared lane as a whole, which the model cannot foretell.
            if let workload::Op::Put { attributes, .. } = op {
                attributes.settings.groups = None;
            }
        }
        let mut world = World::new();
        world.model.is_scaled_down = true;
        cmq_engine::faults::scale_down(true);
        check(world, &ops, outlives_everything);
        cmq_engine::faults::scale_down(false);
    }
}

/// The model notices the bugs that can be put into the state machine on purpose.
#[cfg(feature = "test-faults")]
#[test]
fn each_fault_is_found() {
    use cmq_engine::faults::{Fault, activate};

    for fault in [
        Fault::StaleLease,
        Fault::DeadLetterLate,
        Fault::GroupUnlocked,
        Fault::GroupUnlimited,
        Fault::PriorityIgnored,
        Fault::ShortDeduplication,
        Fault::CheckpointWithoutRecords,
        Fault::RewindMoved,
        Fault::RewindForgets,
        Fault::RewindAgain,
        Fault::PurgeLeaves,
        Fault::VisibilityKept,
        Fault::FollowsStale,
        Fault::FollowerForgotten,
        Fault::AttemptForgotten,
        Fault::BackoffIgnored,
        Fault::ExpiryUncounted,
        Fault::PurgeForgetsCounts,
        Fault::MoveCounted,
        Fault::FloorForgotten,
        Fault::RestoreKeepsAge,
        Fault::ErasedStaysInHistory,
        Fault::TakeIgnoresAddress,
        Fault::HolesForgotten,
        Fault::HolesFreedAgain,
        Fault::TrashEndsEarly,
        Fault::LeasesIgnored,
        Fault::RateIgnored,
        Fault::DelayCountsAsWaiting,
    ] {
        activate(Some(fault));
        let is_found = finds_a_fault();
        activate(None);
        assert!(is_found, "{fault:?} was not found");
    }
}

#[cfg(feature = "test-faults")]
fn finds_a_fault() -> bool {
    let config = ProptestConfig { max_shrink_iters: 0, ..config(500) };
    let mut runner = proptest::test_runner::TestRunner::new(config);
    let run = runner.run(&(workload::ops(), any::<bool>()), |(ops, outlives_everything)| {
        check(World::new(), &ops, outlives_everything);
        Ok(())
    });
    run.is_err()
}
