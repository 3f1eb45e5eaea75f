//! The simulator finds what is wrong: each bug that was put in on purpose, alone, within the seeds that every change has
//! to pass.

use std::sync::Mutex;

use cmq_engine::faults::Fault;
use cmq_sim::campaign::run_all;

const SEEDS: u64 = 500;

#[test]
fn every_bug_is_found() {
    let (faults, missed) = (Mutex::new(Fault::ALL.iter()), Mutex::new(Vec::new()));
    let next = || faults.lock().unwrap().next();
    // A bug has one thread: a second one would be in a needless run when the first has found it.
    let search = || {
        while let Some(fault) = next() {
            let campaign = run_all(0..SEEDS, 1, Some(*fault), |report| report.finding.is_none());
            match campaign.findings.first_key_value() {
                Some((seed, finding)) => println!("{fault:?} is found by seed {seed}: {}", finding.rule),
                None => missed.lock().unwrap().push(fault),
            }
        }
    };
    let threads = std::thread::available_parallelism().map_or(1, usize::from);
    std::thread::scope(|scope| (0..threads).for_each(|_| _ = scope.spawn(search)));
    let missed = missed.into_inner().unwrap();
    assert!(missed.is_empty(), "not found: {missed:?}");
}
