//! Runs of a whole broker, each from its own seed.

use cmq_engine::faults::Fault;
use cmq_sim::campaign::run_all;
use cmq_sim::plan::Plan;
use cmq_sim::tally::{Sight, Tally};
use cmq_sim::{Pacing, Report, run, run_paced};

/// The seeds among which each planted bug must be found. `.ci/run campaign` runs them all.
const SEEDS: u64 = 500;
/// Those of them that every feature has to pass.
const SAMPLE: u64 = 120;
/// Operations that each run must have done for certain.
const OPERATIONS_MIN: u64 = 1_000;
/// Faults that each run must have had.
const FAULTS_MIN: u64 = 3;

fn threads() -> usize {
    std::thread::available_parallelism().map_or(1, usize::from)
}

fn is_full(report: &Report) -> bool {
    report.tally.operations >= OPERATIONS_MIN && report.tally.faults() >= FAULTS_MIN
}

#[test]
#[ignore = "takes minutes: `.ci/run simulations` runs it"]
fn no_seed_finds_anything() {
    // A prime stride keeps the choices that go by small divisors of the seed, and reaches each older engine version.
    let seeds = Vec::from_iter((0..SAMPLE).map(|at| at * 13 % SEEDS));
    let campaign = run_all(seeds.into_iter(), threads(), None, |report| {
        assert!(report.finding.is_some() || is_full(report), "seed {} did too little", report.seed);
        true
    });
    assert_eq!(campaign.tally.runs, SAMPLE);
    for (seed, finding) in &campaign.findings {
        println!("seed {seed}: {finding}");
    }
    assert!(campaign.findings.is_empty(), "replay one with: campaign --seed N");
    assert!(!campaign.tally.blows.contains(&0), "a kind of fault is missing: {:?}", campaign.tally.cells());
}

#[test]
fn a_seed_gives_the_same_run_again() {
    let [one, other] = [3, 144].map(|seed| {
        let (first, second) = (run(seed, None, false), run(seed, None, false));
        assert_eq!(first.trace, second.trace, "seed {seed}");
        assert_eq!(first.finding, second.finding, "seed {seed}");
        first.trace
    });
    assert_ne!(one, other);
}

#[test]
fn a_trace_that_omits_timeouts_is_found() {
    assert_eq!(run(3, None, false).finding, None);
    let finding = run(3, Some(Fault::TimeoutsUntraced), false).finding;
    assert_eq!(finding.map(|finding| finding.rule), Some("a trace skips a step"));
}

#[test]
fn bugs_that_hide_or_cause_a_loss_are_found() {
    for (fault, rule) in [
        (Fault::ExpiryUncounted, "every message is accounted for"),
        (Fault::PurgeForgetsCounts, "counts never go back"),
        (Fault::MoveCounted, "only removals are counted"),
        // Dead letters expire on arrival, so fewer messages come out of a drain than were held.
        (Fault::FloorForgotten, "counts are wrong"),
    ] {
        let found = (1..SEEDS).find_map(|seed| run(seed, Some(fault), false).finding);
        assert_eq!(found.map(|finding| finding.rule), Some(rule), "{fault:?}");
    }
}

#[test]
fn a_few_seeds_discard_erase_and_undo() {
    // One seed in three never reaches engine version 6.
    let seeds = (0..SEEDS).filter(|seed| !seed.is_multiple_of(3) && Plan::new(*seed).has_redrives);
    let campaign = run_all(Vec::from_iter(seeds.take(4)).into_iter(), threads(), None, |_| true);
    assert!(campaign.findings.is_empty(), "{:?}", campaign.findings);
    let Tally { sights, .. } = campaign.tally;
    let counts = [Sight::Removed, Sight::Erased, Sight::Undone].map(|sight| sights[sight as usize]);
    println!("{counts:?}");
    assert!(!counts.contains(&0), "{counts:?}");
}

#[test]
fn bugs_of_erasures_and_the_trash_are_found() {
    for fault in [Fault::TrashEndsEarly, Fault::ErasedStaysInHistory] {
        let mut seeds = (0..SEEDS).filter(|seed| !seed.is_multiple_of(3));
        let found = seeds.find_map(|seed| Some((seed, run(seed, Some(fault), false).finding?)));
        let (seed, finding) = found.unwrap_or_else(|| panic!("no seed finds {fault:?}"));
        println!("{fault:?} is found by seed {seed}: {}", finding.rule);
        assert_eq!(run(seed, None, false).finding, None);
    }
}

#[test]
fn bugs_of_fairness_rates_and_ages_are_found() {
    for (fault, rule) in [
        (Fault::LeasesIgnored, "the group with the fewest leases goes first"),
        (Fault::RateIgnored, "each shard keeps the rate"),
        (Fault::DelayCountsAsWaiting, "no age exceeds the time for which a message was due"),
    ] {
        let mut seeds = (0..SEEDS).filter(|seed| Plan::new(*seed).may_show(fault));
        let found_by =
            seeds.find(|seed| run(*seed, Some(fault), false).finding.is_some_and(|found| found.rule == rule));
        let seed = found_by.unwrap_or_else(|| panic!("no seed finds {fault:?}"));
        println!("{fault:?} is found by seed {seed}");
        assert_eq!(run(seed, None, false).finding, None);
    }
}

#[test]
fn a_few_seeds_keep_and_reach_a_rate() {
    let seeds = (0..SEEDS).filter(|seed| Plan::new(*seed).receive_rate().is_some());
    let campaign = run_all(Vec::from_iter(seeds.take(6)).into_iter(), threads(), None, |_| true);
    assert!(campaign.findings.is_empty(), "{:?}", campaign.findings);
    assert!(campaign.tally.sights[Sight::Throttled as usize] > 0);
}

#[test]
fn bugs_on_slow_disks_are_found() {
    for (fault, rule) in [
        (Fault::ElectionsIgnoreSyncs, "sends succeed while a quorum can sync"),
        (Fault::UnseenLeaseKept, "no dead letter without a delivery, unless a broker died"),
        (Fault::UnconfirmedCounts, "no dead letter without a delivery, unless a broker died"),
        (Fault::SeenLeaseReleased, "no two live leases"),
    ] {
        let mut seeds = (0..SEEDS).filter(|seed| Plan::new(*seed).has_slow_disks());
        let found_by =
            seeds.find(|seed| run(*seed, Some(fault), false).finding.is_some_and(|found| found.rule == rule));
        let seed = found_by.unwrap_or_else(|| panic!("no seed finds {fault:?}"));
        println!("{fault:?} is found by seed {seed}");
        assert_eq!(run(seed, None, false).finding, None);
    }
}

#[test]
fn a_sync_that_counts_for_those_that_overlap_it_is_found() {
    let mut on_slow_disks = (0..SEEDS).filter(|seed| Plan::new(*seed).sync_us.1 > 2_000);
    let found_by = on_slow_disks.find(|seed| run(*seed, Some(Fault::SyncsConfused), false).finding.is_some());
    assert_eq!(run(found_by.expect("no seed finds it"), None, false).finding, None);
}

#[test]
fn a_few_seeds_reach_each_state_of_the_pipeline() {
    let runs = Vec::from_iter((0..15).map(|seed| run_paced(seed, None, false)));
    for (report, _) in &runs {
        assert_eq!(report.finding, None, "seed {}", report.seed);
    }
    let sum = |count: fn(&Pacing) -> u64| runs.iter().map(|(_, pacing)| count(pacing)).sum::<u64>();
    let counts = [
        sum(|it| it.pipelined_entries),
        sum(|it| it.speculative_receives),
        sum(|it| it.overlapping_batches),
        sum(|it| it.queued_batches),
        sum(|it| it.paced_turns),
    ];
    println!("{counts:?}");
    assert!(counts.iter().all(|count| *count >= 10), "{counts:?}");
}
