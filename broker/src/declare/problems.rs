//! What the manifests add to the list of problems: the losses in their grace period, and the objects that are not as declared.

use std::collections::HashMap;

use cmq_admin::problems::Subject;
use cmq_admin::{ApplyAction, Loss};
use cmq_declarations::apply::Plan;
use cmq_monitor::problems::Report;
use tokio::time::Instant;

use super::grace::Grace;

/// The problems of the latest plan.
#[derive(Debug, Default)]
pub(super) struct Problems {
    losses: Vec<(Subject, Loss, Instant)>,
    /// Each with its object and the cause.
    undone: Vec<(Subject, String, String)>,
}

impl Problems {
    /// Takes the losses of a plan that still wait.
    pub(super) fn set_losses(&mut self, plan: &Plan, grace: &Grace) {
        self.losses.clear();
        if grace.waiting() == 0 {
            return;
        }
        let steps: HashMap<_, _> = plan.steps().map(|(step, queue)| (step.title(), (step, queue))).collect();
        for loss in plan.grave_losses() {
            let Some((until, (step, queue))) = grace.ends(loss).zip(steps.get(&loss.object)) else {
                continue;
            };
            // A team learns that its messages will go. The loss of a protection may name other teams.
            let namespace = (loss.messages > 0).then_some(&*step.namespace);
            self.losses.push((subject(namespace, *queue), loss.clone(), until));
        }
    }

    /// Takes what an executed plan has left undone. The causes may name other teams, so no subject has a namespace.
    pub(super) fn set_undone(&mut self, plan: &Plan) {
        let undone = plan.steps().filter_map(|(step, queue)| {
            // The list shows by itself what is closed and waits to be empty.
            let waits = step.waits.as_ref().filter(|_| step.action != ApplyAction::Close);
            Some((subject(None, queue), step.title(), step.problem.as_ref().or(waits)?.clone()))
        });
        self.undone = undone.collect();
    }

    pub(super) fn add_to(&self, report: &mut Report) {
        for (subject, loss, until) in &self.losses {
            report.pending_loss(subject.clone(), loss, until.saturating_duration_since(Instant::now()));
        }
        for (subject, object, cause) in &self.undone {
            report.not_as_declared(subject.clone(), object, cause);
        }
    }
}

fn subject(namespace: Option<&str>, queue: Option<&str>) -> Subject {
    queue.map_or_else(|| Subject::namespace(namespace), |queue| Subject::queue(namespace, queue))
}
