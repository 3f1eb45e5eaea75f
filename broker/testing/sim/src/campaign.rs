//! Many seeds, on several threads.

use std::collections::BTreeMap;
use std::sync::Mutex;
use std::sync::atomic::{AtomicBool, Ordering};

use cmq_engine::faults::Fault;

use crate::finding::Finding;
use crate::plan::Plan;
use crate::tally::Tally;
use crate::{Report, run};

/// What many runs came to.
#[derive(Debug, Default)]
pub struct Campaign {
    /// Sums over all runs.
    pub tally: Tally,
    /// What was found, by seed.
    pub findings: BTreeMap<u64, Finding>,
}

impl Campaign {
    fn add(&mut self, report: Report) {
        self.tally.add(&report.tally);
        self.findings.extend(report.finding.map(|finding| (report.seed, finding)));
    }
}

/// Runs seeds on `threads` threads, with a bug switched on if one is given. `progress` sees every report; when it answers
/// `false`, no more seeds are begun. Seeds that cannot show the bug are left out.
pub fn run_all(
    seeds: impl Iterator<Item = u64> + Send,
    threads: usize,
    fault: Option<Fault>,
    progress: impl Fn(&Report) -> bool + Sync,
) -> Campaign {
    let seeds = Mutex::new(seeds.filter(|seed| fault.is_none_or(|fault| Plan::new(*seed).may_show(fault))));
    let is_over = AtomicBool::new(false);
    let campaign = Mutex::new(Campaign::default());
    std::thread::scope(|scope| {
        for _ in 0..threads {
            scope.spawn(|| {
                while !is_over.load(Ordering::Relaxed) {
                    let Some(seed) = seeds.lock().expect("no thread panics while it takes one").next() else {
                        return;
                    };
                    let report = run(seed, fault, false);
                    if !progress(&report) {
                        is_over.store(true, Ordering::Relaxed);
                    }
                    campaign.lock().expect("no thread panics while it adds").add(report);
                }
            });
        }
    });
    campaign.into_inner().expect("no thread panics while it adds")
}
