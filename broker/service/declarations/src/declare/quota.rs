//! The quota of queues, applied to the steps of a declaration.

use std::collections::HashMap;

use cmq_cluster::types::ServiceError;

use super::plan::Step;
use crate::Declarations;

impl Declarations<'_> {
    /// Removes and returns the steps that would give a namespace more queues than its quota. Changes and withdrawals always stay.
    pub(super) fn refuse_beyond_quota(self, steps: &mut Vec<Step>) -> Vec<(Step, Result<(), ServiceError>)> {
        let mut counts: HashMap<Box<str>, u64> = HashMap::new();
        let mut admit = |step: &Step| -> Result<(), ServiceError> {
            let Step::Put { queue, .. } = step else { return Ok(()) };
            let namespace = &*queue.owner.namespace;
            if self
                .caller
                .directory
                .find(&queue.name)
                .is_some_and(|existing| existing.tenant() == Some(namespace))
            {
                return Ok(());
            }
            let count = counts
                .entry(namespace.into())
                .or_insert_with(|| self.caller.directory.queues_charged_to(namespace));
            self.core.queues.quotas.admit_queue(namespace, *count)?;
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
