//! What happens to a cluster in a test: what is there before, what users do then, and what must hold at the end.

use std::time::Duration;

use crate::cluster::end::{self, End};
use crate::cluster::faults::{self, Faults, Plan};
use crate::cluster::operator::{Operator, run_to, run_to_rest};
use crate::cluster::revert::Baseline;
use crate::cluster::world::{Snapshot, World};
use crate::cluster::{kstatus, truth};

/// How long the write is awaited after which an act is taken back.
const REVERT_WITHIN: Duration = Duration::from_secs(20 * 60);

/// How long a rollback of a large release takes from applying the old objects to deleting the new ones.
const SLOW_ROLLBACK: Duration = Duration::from_secs(3);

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
            let (mut stages, mut baseline) = (Vec::new(), Baseline::of(&world));
            for act in self.acts {
                let (before, revision) = (world.snapshot(), world.server.read().revision());
                act(&world);
                run_to_rest(&world, &faults, &mut operator).await;
                truth::check(&world);
                assert_eq!(kstatus::passing_failures(&world, revision), [""; 0]);
                let plans = faults::plans(stages.len(), &faults.take_writes());
                let now = Baseline::of(&world);
                let change = baseline.clone().zip(now.as_ref()).filter(|_| !self.loses && !self.robs);
                let revert = change.and_then(|(old, now)| Some((old.before(now)?, now)));
                let renames = revert.as_ref().is_some_and(|(old, now)| old.is_renamed_in(now));
                let revert = revert.map(|(old, _)| old);
                stages.push(Stage { before, plans, end: end::of(&world), revert, renames });
                // A rename may take two acts: one adds the new objects, and the next deletes the old ones.
                baseline = now.or(baseline.filter(|old| old.is_untouched(&world)));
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
            let (world, faults, mut operator) = self.resume(stages, first).await;
            let (mut missed, mut problems) = (Vec::new(), Vec::new());
            for (number, (act, stage)) in self.acts.iter().zip(stages).enumerate().skip(first) {
                faults.plan(plans.iter().filter(|plan| plan.act == number).cloned().collect());
                let revision = world.server.read().revision();
                act(&world);
                run_to(&stage.end, &world, &faults, &mut operator).await;
                truth::check(&world);
                if stage.renames {
                    problems.extend(kstatus::passing_failures(&world, revision));
                }
                missed.extend(faults.left());
            }
            let expected = &stages.last().expect("a scenario has an act").end;
            problems.extend([self.harm(&world), end::differences(expected, &end::of(&world))].concat());
            problems.truncate(12);
            match problems.is_empty() {
                true => Ok(missed),
                false => Err(problems.join("\n    ")),
            }
        })
    }

    /// Stops the operator after a write, takes the act back, and starts the operator again. Says whether it came to that.
    ///
    /// # Errors
    ///
    /// What no longer serves at the end.
    pub(crate) fn survives_revert(&self, stages: &[Stage], step: &Plan) -> Result<bool, String> {
        let came_about = self.survives_rollback(stages, step, Duration::ZERO)?;
        if came_about && stages[step.act].renames {
            self.survives_rollback(stages, step, SLOW_ROLLBACK)
                .map_err(|problem| format!("in a slow rollback, {problem}"))?;
        }
        Ok(came_about)
    }

    /// The operator runs for `gap` between the two halves of the rollback.
    fn survives_rollback(&self, stages: &[Stage], step: &Plan, gap: Duration) -> Result<bool, String> {
        let baseline = stages[step.act].revert.as_ref().expect("the act can be taken back");
        simulated(async {
            let (world, faults, _stopped) = self.resume(stages, step.act).await;
            faults.plan(vec![step.clone()]);
            self.acts[step.act](&world);
            let is_reached = tokio::time::timeout(REVERT_WITHIN, faults.stop.notified()).await.is_ok();
            if !is_reached || !baseline.has_renames_recorded(&world) {
                return Ok(false);
            }
            baseline.restore(&world);
            let mut operator = Operator::start(&world, &faults);
            if !gap.is_zero() {
                tokio::time::sleep(gap).await;
            }
            baseline.prune(&world);
            run_to_rest(&world, &faults, &mut operator).await;
            let problems = [self.harm(&world), baseline.missing(&world)].concat();
            if problems.is_empty() { Ok(true) } else { Err(problems.join("\n    ")) }
        })
    }

    /// The cluster before an act, with an operator that has seen everything, as in a cluster where it has been running.
    async fn resume(&self, stages: &[Stage], act: usize) -> (World, Faults, Operator) {
        let (world, faults) = (World::start(stages[act].before.clone(), self.absent), Faults::default());
        let mut operator = Operator::start(&world, &faults);
        match stages[..act].last() {
            Some(last) => run_to(&last.end, &world, &faults, &mut operator).await,
            None => tokio::time::sleep(Duration::from_secs(5)).await,
        }
        (world, faults, operator)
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
    /// What a revert of the act must keep, if it leads from one good state to another.
    pub(crate) revert: Option<Baseline>,
    /// Whether that change renames objects.
    pub(crate) renames: bool,
}

/// Runs in a runtime of its own whose clock jumps to the next timer whenever nothing else is to be done.
pub(crate) fn simulated<T>(run: impl Future<Output = T>) -> T {
    let mut builder = tokio::runtime::Builder::new_current_thread();
    builder.enable_time().start_paused(true).build().expect("a runtime without I/O starts").block_on(run)
}
