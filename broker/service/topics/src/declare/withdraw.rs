//! Withdrawals of topics and subscriptions, by their deletion policies.

use cmq_admin::topics::{
    DeclareTopicsResponse, Outcome, Problem, ProblemCode, SubscriptionDeletion, SubscriptionStatus,
    TopicWithdrawal,
};
use cmq_cluster::trail::Object;

use super::{Declaration, committed};
use crate::labels::DRAINING;
use crate::manage::CONTENDED;
use crate::removal::Removal;
use crate::{IfSubscribed, Topic, TopicError};

/// How far a withdrawal has got.
pub enum Withdrawn {
    /// It is deleted, or did not exist.
    Gone {
        /// The copies that were deleted with it.
        dropped: u64,
    },
    /// It waits for the copies of this subscription.
    NotEmpty(Box<SubscriptionStatus>),
}

impl Declaration<'_> {
    /// Removes the subscription of an object by the item's deletion policy, or else by its own.
    pub async fn withdraw_subscription(&self, item: &TopicWithdrawal) -> Result<Withdrawn, Problem> {
        let index = &self.topics.core.index;
        let Some(subscription) = index.subscription_declared_by(&self.owner(&item.object())) else {
            return Ok(Withdrawn::Gone { dropped: 0 });
        };
        let policy = item.deletion_policy.unwrap_or(subscription.deletion_policy());
        match self.topics.core.remove_subscription(&subscription, policy).await? {
            Removal::Deleted { dropped } => Ok(Withdrawn::Gone { dropped }),
            Removal::Conflict => Err(CONTENDED.into()),
            Removal::Draining => {
                let current = Vec::from_iter(index.subscription(subscription.id));
                let status =
                    self.topics.subscription_statuses(&current).await.map_err(TopicError::from)?.pop();
                Ok(status.map_or(Withdrawn::Gone { dropped: 0 }, |status| Withdrawn::NotEmpty(status.into())))
            }
        }
    }

    /// Makes a topic refuse publishes, and go with its last subscription.
    pub async fn drain_topic(&self, topic: &Topic) -> Result<(), Problem> {
        let mut draft = topic.draft();
        DRAINING.write(&mut draft.labels, true);
        if topic.is_draining() && !topic.is_closed() {
            return Ok(());
        }
        committed(self.topics.core.put_entry(draft.into_put(&topic.name, Some(topic))).await?)
    }

    pub(super) async fn withdraw_topic(&self, item: &TopicWithdrawal) -> Result<Withdrawn, Problem> {
        let index = &self.topics.core.index;
        let Some(topic) = index.topic_declared_by(&self.owner(&item.object())) else {
            return Ok(Withdrawn::Gone { dropped: 0 });
        };
        let subscriptions = index.subscriptions_of(&topic);
        let statuses = self.topics.subscription_statuses(&subscriptions).await.map_err(TopicError::from)?;
        let (policy, mut dropped) = (item.deletion_policy.unwrap_or(topic.deletion_policy()), 0);
        for (subscription, status) in subscriptions.iter().zip(statuses).filter(|(_, status)| !status.pending)
        {
            // The removal waits for the queues that can take their copies.
            let arrives = self.topics.core.target_queue(subscription).is_some() && status.failure.is_none();
            let stranded = status.parked + if arrives { 0 } else { status.backlog };
            let is_draining = subscription.owner.is_some() && status.backlog > 0;
            if policy != SubscriptionDeletion::Delete && (stranded > 0 || is_draining) {
                return Ok(Withdrawn::NotEmpty(status.into()));
            }
            dropped += stranded;
        }
        if policy != SubscriptionDeletion::Delete {
            self.check_archive_is_empty(&topic).await?;
        }
        committed(self.topics.core.remove_topic(&topic, IfSubscribed::Unsubscribe).await?)?;
        self.topics.core.queues.report_grants(Object::Topic(&topic.name), Some(&topic.entry), None);
        Ok(Withdrawn::Gone { dropped })
    }
}

/// The outcomes of withdrawals. What they drop or wait for is added to `response`.
pub(super) fn outcomes(
    results: Vec<Result<Withdrawn, Problem>>,
    response: &mut DeclareTopicsResponse,
) -> Vec<Outcome<()>> {
    let outcome = |result| match result {
        Ok(Withdrawn::Gone { dropped }) => {
            response.dropped += dropped;
            Outcome::Done(())
        }
        Ok(Withdrawn::NotEmpty(status)) => {
            let problem = not_empty(&status);
            response.not_empty.push(*status);
            Outcome::Problem(problem)
        }
        Err(problem) => Outcome::Problem(problem),
    };
    results.into_iter().map(outcome).collect()
}

/// `Busy` makes a client show the message, and ask again.
fn not_empty(SubscriptionStatus { topic, name, backlog, parked, .. }: &SubscriptionStatus) -> Problem {
    let path = format!("{topic}/{name}");
    let message = format!(
        "subscription {path} has undelivered messages: {backlog} waiting, {parked} parked; repair its target, run \
         `cmq redrive {path}` or `cmq purge {path}`, or set deletionPolicy to Delete"
    );
    Problem { code: ProblemCode::Busy, message }
}
