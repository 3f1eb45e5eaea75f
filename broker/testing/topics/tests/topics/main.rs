//! Topics in the simulator: the production service, dispatchers and push loop on tokio's paused clock, over real drivers with the disk
//! and the network of `cmq-sim`. Start at `run`; `checker` and `audit` have the rules. `backups`, `bounds`, `expiry`, `replays`,
//! `schedules` and `trash` have runs of their own.

#![allow(clippy::unwrap_used, reason = "in a test a failure may panic")]

mod audit;
mod backups;
mod bounds;
mod checker;
mod cluster;
mod consumer;
mod endpoint;
mod expiry;
mod history;
mod plan;
mod process;
mod publisher;
mod put_back;
mod queue;
mod replays;
mod run;
mod schedules;
mod slow_disk;
mod storm;
mod trash;

use std::collections::BTreeSet;
use std::ops::Range;
use std::sync::Mutex;
use std::{env, thread};

use cmq_topics::faults::Fault;

use history::Event;
use run::run;

const QUICK_SEEDS: Range<u64> = 0..2;
const LONG_SEEDS: Range<u64> = QUICK_SEEDS.end..40;
/// It has three nodes and an upgrade.
const REPLAYED_SEED: u64 = 11;

/// Fails on any finding, and returns what the runs have noted.
fn campaign(seeds: Range<u64>) -> BTreeSet<&'static str> {
    let (seeds, findings, noted) = (Mutex::new(seeds), Mutex::new(Vec::new()), Mutex::new(BTreeSet::new()));
    let next = || seeds.lock().unwrap().next();
    let work = || {
        while let Some(seed) = next() {
            let report = run(seed, None);
            println!("seed {seed}: {} events, {:?}", report.events.len(), report.finding);
            findings.lock().unwrap().extend(report.finding.map(|finding| format!("seed {seed}: {finding}")));
            for (_, event) in report.events {
                if let Event::Note(_, what) = event {
                    noted.lock().unwrap().insert(what);
                }
            }
        }
    };
    let threads = thread::available_parallelism().map_or(1, usize::from);
    thread::scope(|scope| (0..threads).for_each(|_| _ = scope.spawn(work)));
    let findings = findings.into_inner().unwrap().join("\n");
    assert!(
        findings.is_empty(),
        "{findings}\nreplay one: CMQ_TEST_SEED=N cargo test -p cmq-topic-sim a_replay_is_exact -- --nocapture"
    );
    noted.into_inner().unwrap()
}

fn number_in(variable: &str) -> Option<u64> {
    env::var(variable).ok().map(|text| text.parse().unwrap_or_else(|_| panic!("{variable} must be a number")))
}

#[test]
fn a_few_seeds_keep_the_delivery_rules() {
    campaign(QUICK_SEEDS);
}

#[test]
#[ignore = "takes a minute: `.ci/run simulations` runs it"]
fn many_seeds_keep_the_delivery_rules() {
    let noted = campaign(number_in("CMQ_TEST_SEEDS").map_or(LONG_SEEDS, |count| 0..count));
    let rare = [
        "is down for minutes",
        "freezes for a day",
        "is partitioned",
        "has full disks",
        "is purged",
        "is deleted",
        "is paused",
        "redrives parked copies",
        "redrives dead letters",
    ];
    for what in rare {
        assert!(noted.contains(what), "nothing {what} in any run: use more seeds");
    }
}

#[test]
#[ignore = "may search many seeds: `.ci/run simulations` runs it"]
fn every_delivery_bug_breaks_its_rule() {
    for (fault, rule) in [
        (Fault::DropInsteadOfPark, checker::NOTHING_IS_LOST),
        (Fault::DeleteBeforeSend, checker::NOTHING_IS_LOST),
        (Fault::EarlyAcknowledgement, checker::NOTHING_IS_LOST),
        (Fault::FanOutWaitsForTarget, checker::TROUBLE_IS_ISOLATED),
        (Fault::TransferWithoutWatermark, checker::ONCE_AND_IN_ORDER),
    ] {
        let found =
            |seed| Some((seed, run(seed, Some(fault)).finding.filter(|finding| finding.rule == rule)?));
        let (seed, finding) =
            (0..LONG_SEEDS.end).find_map(found).unwrap_or_else(|| panic!("{fault:?} is not found"));
        println!("{fault:?} is found by seed {seed}: {finding}");
    }
}

#[test]
fn a_replay_is_exact() {
    let seed = number_in("CMQ_TEST_SEED").unwrap_or(REPLAYED_SEED);
    let (first, second) = (run(seed, None), run(seed, None));
    println!("{:?}", plan::Plan::new(seed));
    for (event @ (at_ms, what), again) in first.events.iter().zip(&second.events) {
        println!("{at_ms:>10} ms  {what:?}");
        assert_eq!(event, again);
    }
    assert_eq!(first.events.len(), second.events.len());
    assert_eq!(first.finding, None);
}
