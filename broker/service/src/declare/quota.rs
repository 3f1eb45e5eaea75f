//! The quota of queues, applied to the steps of a declaration.

use std::collections::HashMap;

use super::plan::Step;
use crate::Service;
use crate::directory::Directory;
use crate::types::ServiceError;

impl Service {
    /// Removes and returns the steps that would give a namespace more queues than its quota. Changes and withdrawals always stay.
    pub(super) fn refuse_beyond_quota(&self, steps: &mut Vec<Step>) -> Vec<(Step, Result<(), ServiceError>)> {
        let mut counts: HashMap<Box<str>, u64> = HashMap::new();
        let mut admit = |step: &Step| -> Result<(), ServiceError> {
            let Step::Put { queue, .. } = step else { return Ok(()) };
            let namespace = &*queue.owner.namespace;
            if self.directory.find(&queue.name).is_some_and(|existing| existing.tenant() == Some(namespace)) {
                return Ok(());
            }
            let count =
                counts.entry(namespace.into()).or_insert_with(|| self.directory.queues_charged_to(namespace));
            self.core.quotas.admit_queue(namespace, *count)?;
            *count += 1;
            Ok(())
        };
        let mut refused = Vec::new();
        for step in std::mem::take(steps) {
            match admit(&step) {
                Ok(()) => steps.push(step),
                refusal => refused.push((step, refusal)),
            }
        }
        refused
    }
}

impl Directory {
    pub(crate) fn queues_charged_to(&self, namespace: &str) -> u64 {
        self.all().iter().filter(|queue| queue.tenant() == Some(namespace)).count() as u64
    }
}
