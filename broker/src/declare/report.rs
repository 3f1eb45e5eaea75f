//! Logs what plans remove and leave undone: each thing once, not at every try.

use std::collections::HashSet;

use cmq_base::text::escape;
use cmq_declarations::apply::Plan;

use super::REALM;

/// Problems that are logged at once; the metric counts all.
const LOGGED_MAX: usize = 20;

/// What was logged of the last plan.
#[derive(Debug, Default)]
pub(super) struct Report {
    losses: HashSet<String>,
    problems: HashSet<String>,
}

impl Report {
    /// Logs the losses that have no grace period.
    pub(super) fn announce(&mut self, plan: &Plan) {
        let earlier = std::mem::take(&mut self.losses);
        for loss in plan.minor_losses().iter().map(escape) {
            if !earlier.contains(&loss) {
                tracing::info!("{loss}");
            }
            self.losses.insert(loss);
        }
    }

    /// Logs the objects that are not as the files say after a plan was executed, and returns their number.
    pub(super) fn pending(&mut self, plan: &Plan) -> usize {
        let (earlier, mut new) = (std::mem::take(&mut self.problems), 0);
        for (step, queue) in plan.steps() {
            let Some(error) = step.problem.as_ref().or(step.waits.as_ref()).map(escape) else {
                continue;
            };
            let problem = format!("{}: {error}", escape(step.title()));
            if !earlier.contains(&problem) {
                new += 1;
                let owner = escape(REALM.object(&step.namespace, &step.name));
                match queue {
                    _ if new > LOGGED_MAX => {}
                    Some(queue) => {
                        tracing::warn!(queue, %owner, %error, "not as declared; tried again later");
                    }
                    None => tracing::warn!("not as declared: {problem}"),
                }
            }
            self.problems.insert(problem);
        }
        if new > LOGGED_MAX {
            tracing::warn!(queues = new - LOGGED_MAX, "more objects are not as declared");
        }
        self.problems.len()
    }
}
