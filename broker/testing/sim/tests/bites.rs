//! The simulator finds what is wrong: each bug that was put in on purpose, alone, within the seeds that every release
//! has to pass.

use std::collections::BTreeMap;
use std::sync::Mutex;
use std::{env, fs};

use cmq_engine::faults::Fault;
use cmq_sim::campaign::run_all;

const SEEDS: u64 = 500;
/// Each bug with the seed that found it, which is tried first. A line that is out of date only costs the time of a search.
const FOUND_BY: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/bites.txt");

/// All seeds, beginning with the one that `found_by` has for a bug.
fn seeds(found_by: &str, name: &str) -> Vec<u64> {
    let first = found_by.lines().find_map(|line| line.strip_prefix(name)?.strip_prefix(' ')?.parse().ok());
    let mut seeds: Vec<u64> = (0..SEEDS).collect();
    seeds.sort_by_key(|seed| Some(*seed) != first);
    seeds
}

#[test]
#[ignore = "takes minutes: `.ci/run simulations` runs it"]
fn every_bug_is_found() {
    let found_by = fs::read_to_string(FOUND_BY).unwrap();
    let faults = Mutex::new(Fault::SEARCHED.iter());
    let (found, missed) = (Mutex::new(BTreeMap::new()), Mutex::new(Vec::new()));
    let next = || faults.lock().unwrap().next();
    // A bug has one thread: a second one would be in a needless run when the first has found it.
    let search = || {
        while let Some(fault) = next() {
            let name = format!("{fault:?}");
            let seeds = seeds(&found_by, &name).into_iter();
            let campaign = run_all(seeds, 1, Some(*fault), |report| report.finding.is_none());
            let Some((seed, finding)) = campaign.findings.first_key_value() else {
                missed.lock().unwrap().push(fault);
                continue;
            };
            println!("{name} is found by seed {seed}, in run {}: {}", campaign.tally.runs, finding.rule);
            found.lock().unwrap().insert(name, *seed);
        }
    };
    let threads = std::thread::available_parallelism().map_or(1, usize::from);
    std::thread::scope(|scope| (0..threads).for_each(|_| _ = scope.spawn(search)));
    let missed = missed.into_inner().unwrap();
    assert!(missed.is_empty(), "not found: {missed:?}");
    if env::var_os("CMQ_UPDATE").is_some() {
        let lines = found.into_inner().unwrap().into_iter().map(|(name, seed)| format!("{name} {seed}\n"));
        fs::write(FOUND_BY, lines.collect::<String>()).unwrap();
    }
}
