//! The fault sweep: every scenario again and again, each time with faults at some of the writes that a faultless run made. The
//! end must be that of the faultless run, and nothing that holds messages may be deleted. Each change is also
//! [taken back](crate::cluster::revert) half way.

use std::any::Any;
use std::panic::{self, AssertUnwindSafe};
use std::sync::Mutex;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::thread;

use crate::cluster::faults::{Plan, WriteFailure};
use crate::cluster::scenario::{Scenario, Stage};
use crate::cluster::scenarios;

/// A scenario with what a faultless run of it gave.
struct Recorded {
    scenario: Scenario,
    stages: Vec<Stage>,
}

impl Recorded {
    /// The faults of each run: every fault alone if `CMQ_SWEEP` is `all`, and else a sample in a few runs.
    fn runs(&self) -> Vec<Vec<Plan>> {
        let plans = self.stages.iter().flat_map(|stage| &stage.plans);
        let plans = plans.filter(|plan| is_chosen(&plan.to_string(), "CMQ_FAULT"));
        if crate::cluster::sweeps_all() {
            return plans.map(|plan| vec![plan.clone()]).collect();
        }
        let sample: Vec<&Plan> = plans.skip(self.scenario.name.len() % SAMPLE).step_by(SAMPLE).collect();
        let run = |first: usize| sample[first..].iter().step_by(RUNS).copied().cloned().collect();
        (0..RUNS.min(sample.len())).map(run).collect()
    }

    /// The writes after which an act is taken back: all of a rename, and one of any other change unless `CMQ_SWEEP` is `all`.
    fn reverts(&self) -> Vec<&Plan> {
        let mut chosen = Vec::new();
        for stage in self.stages.iter().filter(|stage| stage.revert.is_some()) {
            let steps =
                Vec::from_iter(stage.plans.iter().filter(|plan| plan.fault == WriteFailure::StopAfter));
            match stage.renames || crate::cluster::sweeps_all() {
                true => chosen.extend(steps),
                false => chosen.extend(steps.get(steps.len() / 2)),
            }
        }
        chosen.retain(|step| is_chosen(&format!("Revert: {step}"), "CMQ_FAULT"));
        chosen
    }

    fn revert(&self, step: &Plan) -> Result<bool, String> {
        without_panic(|| self.scenario.survives_revert(&self.stages, step))
            .map_err(|problem| format!("{}: Revert: {step}\n    {problem}", self.scenario.name))
    }

    /// Runs with faults, and says how many did not come about. One that the others kept from it is tried alone.
    fn run(&self, plans: &[Plan]) -> Result<usize, String> {
        let missed = without_panic(|| self.scenario.survives(&self.stages, plans)).map_err(|problem| {
            let plans: Vec<String> = plans.iter().map(Plan::to_string).collect();
            format!("{}: {}\n    {problem}", self.scenario.name, plans.join(", "))
        })?;
        match plans {
            [_] => Ok(missed.len()),
            _ => missed.chunks(1).map(|alone| self.run(alone)).sum(),
        }
    }
}

/// The sample has one fault in so many: fewer than there are kinds, so that every write has its turn, and no divisor of their number,
/// so that the kinds change. The name of a scenario decides which one is first.
const SAMPLE: usize = 6;
/// Runs of a scenario that share the sample: not one, because a write may be in it twice.
const RUNS: usize = 2;

#[test]
#[ignore = "takes minutes: `.ci/run simulations` runs it"]
fn every_scenario_survives_every_fault_at_every_write() {
    crate::cluster::log();
    let (recorded, mut findings) = sort(on_all_cores(&chosen(), record));
    crate::cluster::statuses::stop();
    let runs: Vec<(&Recorded, Vec<Plan>)> = recorded
        .iter()
        .flat_map(|recorded| recorded.runs().into_iter().map(move |plans| (recorded, plans)))
        .collect();
    let (missed, more) = sort(on_all_cores(&runs, |(recorded, plans)| recorded.run(plans)));
    findings.extend(more);
    let steps =
        Vec::from_iter(recorded.iter().flat_map(|it| it.reverts().into_iter().map(move |step| (it, step))));
    let (reverted, more) = sort(on_all_cores(&steps, |(recorded, step)| recorded.revert(step)));
    findings.extend(more);
    let reverted = reverted.into_iter().filter(|came_about| *came_about).count();
    let faults: usize = runs.iter().map(|(_, plans)| plans.len()).sum();
    let missed: usize = missed.iter().sum();
    println!(
        "{} scenarios, {} runs, {faults} faults, {missed} of them without the write; {reverted} of {} reverts came about",
        recorded.len(),
        runs.len(),
        steps.len()
    );
    assert!(findings.is_empty(), "{} findings:\n{}", findings.len(), findings.join("\n"));
    assert!(missed * 50 <= faults, "too many faults did not come about");
    assert!(reverted * 2 >= steps.len(), "too many reverts did not come about");
}

/// The scenarios whose names contain what `CMQ_SCENARIO` says, or one of several texts between `|`; all without it.
fn chosen() -> Vec<Scenario> {
    scenarios::all().into_iter().filter(|scenario| is_chosen(scenario.name, "CMQ_SCENARIO")).collect()
}

fn is_chosen(name: &str, by: &str) -> bool {
    std::env::var(by).map_or(true, |texts| texts.split('|').any(|text| name.contains(text)))
}

fn record(scenario: &Scenario) -> Result<Recorded, String> {
    let recorded = without_panic(|| Ok(Recorded { scenario: *scenario, stages: scenario.record() }));
    recorded.map_err(|problem| format!("{}, without a fault: {problem}", scenario.name))
}

/// What a test says when it panics is a finding like others.
fn without_panic<T>(work: impl FnOnce() -> Result<T, String>) -> Result<T, String> {
    panic::catch_unwind(AssertUnwindSafe(work)).unwrap_or_else(|panic| Err(message(&*panic)))
}

fn message(panic: &(dyn Any + Send)) -> String {
    let text = panic.downcast_ref::<String>().map(String::as_str);
    text.or_else(|| panic.downcast_ref::<&str>().copied()).unwrap_or("a panic").to_owned()
}

fn sort<T>(results: Vec<Result<T, String>>) -> (Vec<T>, Vec<String>) {
    let (mut good, mut bad) = (Vec::new(), Vec::new());
    for result in results {
        match result {
            Ok(result) => good.push(result),
            Err(problem) => bad.push(problem),
        }
    }
    (good, bad)
}

/// Does the same to each item, as many at once as there are cores; results in the order of the items.
fn on_all_cores<I: Sync, T: Send>(items: &[I], work: impl Fn(&I) -> T + Sync) -> Vec<T> {
    let next = AtomicUsize::new(0);
    let done = Mutex::new(Vec::new());
    thread::scope(|scope| {
        for _ in 0..thread::available_parallelism().map_or(2, usize::from) {
            scope.spawn(|| {
                loop {
                    let at = next.fetch_add(1, Ordering::Relaxed);
                    let Some(item) = items.get(at) else { return };
                    let result = work(item);
                    done.lock().expect("no holder panics").push((at, result));
                }
            });
        }
    });
    let mut done = done.into_inner().expect("no holder panics");
    done.sort_by_key(|(at, _)| *at);
    done.into_iter().map(|(_, result)| result).collect()
}
