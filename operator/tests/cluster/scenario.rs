//! What happens to a cluster in a test: what is there before, what users do then, and what must hold at the end.

use std::time::Duration;

use crate::cluster::end::{self, End};
use crate::cluster::faults::{self, Faults, Plan};
use crate::cluster::operator::{Operator, run_to, run_to_rest};
use crate::cluster::truth;
use crate::cluster::world::{Snapshot, World};

/// One thing that a user, or the world, does. Each begins when the cluster is at rest.
pub(crate) type Act = fn(&World);

#[derive(Clone, Copy)]
pub(crate) struct Scenario {
    pub(crate) name: &'static str,
    /// Kinds that the cluster lacks.
    pub(crate) absent: &'static [&'static str],
    /// Done before without faults; what the scenario is about begins behind it.
    pub(crate) before: &'static [Act],
    pub(crate) acts: &'static [Act],
    /// Whether a user asked for messages to be deleted.
    pub(crate) loses: bool,
    /// Whether the certificates go before the pods do, so that calls may fail until there are others.
    pub(crate) robs: bool,
    /// What must hold at the end.
    pub(crate) holds: fn(&World),
}

impl Scenario {
    pub(crate) const fn new(name: &'static str, acts: &'static [Act], holds: fn(&World)) -> Self {
        Self { name, absent: &[], before: &[], acts, loses: false, robs: false, holds }
    }

    /// The same after something else, which no fault disturbs.
    pub(crate) const fn after(self, before: &'static [Act]) -> Self {
        Self { before, ..self }
    }

    /// The same where messages go because a user asked for it.
    pub(crate) const fn losing(self) -> Self {
        Self { loses: true, ..self }
    }

    /// The same where certificates go before the pods do.
    pub(crate) const fn robbing(self) -> Self {
        Self { robs: true, ..self }
    }

    /// Runs without faults, and sees that it leads to what it should; a stage for each act.
    pub(crate) fn record(&self) -> Vec<Stage> {
        simulated(async {
            let (world, faults) = (World::start(Snapshot::empty(), self.absent), Faults::default());
            let mut operator = Operator::start(&world, &faults);
            for act in self.before {
                act(&world);
                run_to_rest(&world, &faults, &mut operator).await;
                truth::check(&world);
            }
            faults.take_writes();
            operator = Operator::start(&world, &faults);
            run_to_rest(&world, &faults, &mut operator).await;
            assert_eq!(faults.take_writes(), [""; 0], "an operator that starts at rest writes nothing");
            let mut stages = Vec::new();
            for act in self.acts {
                let before = world.snapshot();
                act(&world);
                run_to_rest(&world, &faults, &mut operator).await;
                truth::check(&world);
                let plans = faults::plans(stages.len(), &faults.take_writes());
                stages.push(Stage { before, plans, end: end::of(&world) });
            }
            (self.holds)(&world);
            assert_eq!(self.harm(&world), [""; 0]);
            stages
        })
    }

    /// Runs with faults, from the act of the first one on. Answers those whose writes were not made: two that are made at once may
    /// become one.
    ///
    /// # Errors
    ///
    /// What is wrong with the end.
    pub(crate) fn survives(&self, stages: &[Stage], plans: &[Plan]) -> Result<Vec<Plan>, String> {
        let first = plans[0].act;
        simulated(async {
            let (world, faults) =
                (World::start(stages[first].before.clone(), self.absent), Faults::default());
            let mut operator = Operator::start(&world, &faults);
            // It has seen everything before anything happens, as in a cluster where it has been running.
            match stages[..first].last() {
                Some(last) => run_to(&last.end, &world, &faults, &mut operator).await,
                None => tokio::time::sleep(Duration::from_secs(5)).await,
            }
            let mut missed = Vec::new();
            for (number, (act, stage)) in self.acts.iter().zip(stages).enumerate().skip(first) {
                faults.plan(plans.iter().filter(|plan| plan.act == number).cloned().collect());
                act(&world);
                run_to(&stage.end, &world, &faults, &mut operator).await;
                truth::check(&world);
                missed.extend(faults.left());
            }
            let expected = &stages.last().expect("a scenario has an act").end;
            let mut problems = [self.harm(&world), end::differences(expected, &end::of(&world))].concat();
            problems.truncate(12);
            match problems.is_empty() {
                true => Ok(missed),
                false => Err(problems.join("\n    ")),
            }
        })
    }

    /// What happened on the way, and never may.
    fn harm(&self, world: &World) -> Vec<String> {
        let brokers = world.brokers();
        let lost = brokers.lost.iter().filter(|_| !self.loses).map(|what| format!("lost: {what}"));
        let untrusted = brokers.untrusted.iter().filter(|_| !self.robs);
        lost.chain(untrusted.map(|call| format!("a call failed for a certificate: {call}"))).collect()
    }
}

/// How an act went without faults.
pub(crate) struct Stage {
    before: Snapshot,
    /// What could have gone wrong.
    pub(crate) plans: Vec<Plan>,
    /// Where the cluster came to rest.
    end: End,
}

/// Runs in a runtime of its own whose clock jumps to the next timer whenever nothing else is to be done.
pub(crate) fn simulated<T>(run: impl Future<Output = T>) -> T {
    let mut builder = tokio::runtime::Builder::new_current_thread();
    builder.enable_time().start_paused(true).build().expect("a runtime without I/O starts").block_on(run)
}
