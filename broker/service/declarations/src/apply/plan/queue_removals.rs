//! The steps of queues that the manifests no longer declare.

use std::cmp::Reverse;
use std::collections::{HashMap, HashSet};
use std::sync::Arc;

use cmq_admin::ApplyAction;
use cmq_base::chains;
use cmq_cluster::types::stored;
use cmq_engine::attributes::QueueId;
use cmq_engine::catalogue::{DeletionPolicy, QueueEntry};
use cmq_topics::Subscription;

use super::{Fate, Planner, REALM, StepId, address, ours};
use crate::apply::Prune;

impl<'a> Planner<'a> {
    pub(super) fn remove_queues(&mut self) {
        if self.wanted.prune == Prune::Nothing {
            return;
        }
        let (mut removed, mut sources) = (Vec::new(), HashMap::new());
        let (links, feeders) = (self.remaining_dead_letter_links(), self.remaining_feeders());
        for queue in &self.present.queues {
            match &queue.owner {
                Some(owner) if owner.object.realm == REALM && !self.claimed.contains(&queue.id) => {
                    removed.push((self.add_queue_step(&owner.object, &queue.name), queue, owner.deletion));
                }
                _ => sources.extend(links.get(&queue.id).map(|target| (*target, &*queue.name))),
            }
        }
        // Sources come first, because a dead-letter queue stays as long as one of them does.
        let lengths = chains::lengths(&links);
        removed.sort_by_key(|(_, queue, _)| Reverse(lengths.get(&queue.id)));
        for (step, queue, policy) in removed {
            let feeders = feeders.get(&*queue.name).map_or(&[][..], Vec::as_slice);
            let action = self.remove_queue(step, queue, policy, sources.get(&queue.id).copied(), feeders);
            self.set_action(step, action);
            if action != ApplyAction::Unchanged {
                self.plan.work.removed_queues.push((step, queue.clone()));
            }
            if action != ApplyAction::Delete {
                self.plan.steps[step].keeps = stored(&self.present.counts[&queue.id]);
                sources.extend(links.get(&queue.id).map(|target| (*target, &*queue.name)));
            }
        }
    }

    fn remove_queue(
        &mut self,
        step: StepId,
        queue: &QueueEntry,
        policy: DeletionPolicy,
        source: Option<&str>,
        feeders: &[&Arc<Subscription>],
    ) -> ApplyAction {
        let (counts, is_open) = (self.present.counts[&queue.id], !queue.attributes.closed);
        // A declared subscription could never drain into a queue that is closed or released.
        if is_open && let Some(feeder) = feeders.iter().find(|it| ours(it.owner.as_ref()).is_some()) {
            let reason = format!("it is not pruned while subscription {} delivers to it", address(feeder));
            self.plan.steps[step].waits = Some(reason);
            return ApplyAction::Unchanged;
        }
        if policy == DeletionPolicy::Retain {
            let may =
                self.may_lose(step, "is released: its grants end, and clients may change or delete it", 0);
            return if may { ApplyAction::Release } else { ApplyAction::Unchanged };
        }
        for feeder in feeders.iter().filter(|_| is_open) {
            self.list_minor(
                step,
                format!("no longer takes the messages of subscription {}", address(feeder)),
            );
        }
        if let Some(source) = source {
            self.plan.steps[step].waits =
                Some(format!("it stays while it is the dead-letter queue of {source}"));
        } else if (policy == DeletionPolicy::Delete || stored(&counts) == 0)
            && self.may_drop(step, "is deleted", stored(&counts) + counts.rewindable)
        {
            return ApplyAction::Delete;
        }
        if is_open {
            self.list_minor(step, "refuses sends");
        }
        ApplyAction::Close
    }

    /// The links from a queue to its present dead-letter queue that no declaration of this plan replaces.
    fn remaining_dead_letter_links(&self) -> HashMap<QueueId, QueueId> {
        let declared = || self.plan.work.queues.iter().map(|(_, queue)| queue);
        let owners: HashSet<_> = declared().map(|queue| &queue.owner).collect();
        let replaced: HashSet<_> = declared()
            .filter(|queue| queue.dead_letter_owner().is_none_or(|target| owners.contains(&target)))
            .map(|queue| &queue.name)
            .collect();
        let others = self.present.queues.iter().filter(|queue| !replaced.contains(&queue.name));
        others.filter_map(|queue| Some((queue.id, queue.attributes.dead_letter?.queue))).collect()
    }

    /// The subscriptions that go on with their present settings, by the name of each queue that they send to.
    fn remaining_feeders(&self) -> HashMap<&'a str, Vec<&'a Arc<Subscription>>> {
        let mut feeders: HashMap<_, Vec<_>> = HashMap::new();
        for subscription in &self.present.subscriptions {
            if matches!(self.fates.get(&subscription.id), None | Some(Fate::Draining)) {
                for name in subscription.destinations() {
                    feeders.entry(name).or_default().push(subscription);
                }
            }
        }
        feeders
    }
}
