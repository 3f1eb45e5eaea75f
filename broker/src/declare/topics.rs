//! Reconciles topics and subscriptions with the manifests.
//!
//! A removed subscription waits for its [`Grace`], and then follows its deletion policy. A removed topic waits until it has no
//! subscriptions, because restoring the file would not bring back those that clients created.

use std::collections::{BTreeSet, HashMap, HashSet};
use std::slice;
use std::time::Duration;

use cmq_admin::topics::{
    Declarations, ObjectName, ProblemCode, SubscriptionDeletion, SubscriptionRow, Withdrawal,
};
use cmq_base::text::escape;
use cmq_engine::catalogue::ObjectRef;
use cmq_service::Service;
use cmq_service::topics::TopicError;
use cmq_service::types::ServiceError;
use tokio::time::Instant;

use super::grace::{Cause, Grace, Loss};
use super::{LOGGED_MAX, REALM};

/// The topics and subscriptions that the files declare, and how far they are in force.
#[derive(Debug)]
pub(super) struct TopicDeclarer {
    wanted: Declarations,
    /// Whether a file or the directory is empty. The program that writes them may have failed, so nothing is removed.
    has_empty_input: bool,
    grace: Grace,
    /// What the last reconcile left undone, as it was logged.
    problems: BTreeSet<String>,
    is_settled: bool,
    is_busy: bool,
}

impl TopicDeclarer {
    pub(super) fn new(grace: Duration) -> Self {
        Self {
            wanted: Declarations::default(),
            has_empty_input: false,
            grace: Grace::new(grace),
            problems: BTreeSet::new(),
            is_settled: false,
            is_busy: false,
        }
    }

    pub(super) fn set_wanted(&mut self, wanted: Declarations, has_empty_input: bool) {
        (self.wanted, self.has_empty_input, self.is_settled) = (wanted, has_empty_input, false);
    }

    /// How many removals wait for their grace period.
    pub(super) fn held(&self) -> usize {
        self.grace.waiting()
    }

    /// How many objects are not as the files say, for other reasons.
    pub(super) fn pending(&self) -> usize {
        self.problems.len()
    }

    /// Whether the last reconcile met a busy broker. The start waits for that, or early publishes would miss subscriptions.
    pub(super) fn is_busy(&self) -> bool {
        self.is_busy
    }

    /// Makes each removal wait a whole period from the next reconcile.
    pub(super) fn reset_grace(&mut self) {
        self.grace.reset();
    }

    /// Declares what is wanted, and withdraws the rest as far as that is safe. Does nothing once all is done.
    pub(super) async fn reconcile(&mut self, service: &Service) {
        if self.is_settled {
            return;
        }
        let problems = self.apply(service).await.unwrap_or_else(|error| {
            self.is_busy = matches!(error, TopicError::Service(ServiceError::Busy(_)));
            BTreeSet::from([format!("topics and subscriptions: {error}")])
        });
        for problem in problems.difference(&self.problems).take(LOGGED_MAX) {
            tracing::warn!("not as declared: {}", escape(problem));
        }
        self.is_settled = problems.is_empty() && self.held() == 0;
        self.problems = problems;
    }

    /// Returns what is left undone.
    async fn apply(&mut self, service: &Service) -> Result<BTreeSet<String>, TopicError> {
        let (mut request, mut problems) = (self.wanted.clone(), BTreeSet::new());
        self.add_withdrawals(service, &mut request, &mut problems).await?;
        let outcomes = service.declare_topic_objects(REALM, &request).await?;
        self.is_busy = false;
        for (kind, object, problem) in outcomes.problems(&request) {
            let drains = outcomes.waiting_for(object).filter(|_| kind == "Subscription");
            self.is_busy |= drains.is_none() && problem.code == ProblemCode::Busy;
            let message = drains.map_or_else(|| problem.message.clone(), |status| draining(&status.row));
            problems.insert(format!("{kind} {}/{}: {message}", object.namespace, object.name));
        }
        Ok(problems)
    }

    async fn add_withdrawals(
        &mut self,
        service: &Service,
        request: &mut Declarations,
        problems: &mut BTreeSet<String>,
    ) -> Result<(), TopicError> {
        let (topics, subscriptions) = (service.topics().await?, service.subscriptions(None).await?);
        let topic_owners: HashMap<&str, ObjectName> = topics
            .iter()
            .filter_map(|topic| Some((topic.name.as_str(), declared_by(topic.owner.as_ref())?)))
            .collect();
        let wanted: HashMap<_, _> =
            self.wanted.subscriptions.iter().map(|wanted| (&wanted.base.object, wanted)).collect();

        let (mut removed, mut in_use) = (Vec::new(), HashSet::new());
        for subscription in &subscriptions {
            let topic = subscription.topic_name.as_str();
            // A subscription cannot move to another topic, so it is removed and created again.
            let is_removed = |object: &ObjectName| {
                wanted.get(object).map(|wanted| &wanted.base.topic) != topic_owners.get(topic)
            };
            match declared_by(subscription.owner.as_ref()).filter(is_removed) {
                Some(object) if self.has_empty_input => _ = problems.insert(kept("Subscription", &object)),
                Some(object) => {
                    let status =
                        service.subscription_statuses(slice::from_ref(subscription)).await?.remove(0);
                    let copies = status.row.backlog + status.parked;
                    let policy = wanted
                        .get(&object)
                        .map_or(subscription.deletion_policy(), |moved| moved.deletion_policy);
                    let at_risk = if policy == SubscriptionDeletion::Delete { copies } else { 0 };
                    if copies > at_risk {
                        in_use.insert(topic);
                    }
                    // A move that had to wait for the drain would leave the subscriber with neither topic.
                    let is_stuck = status.parked > 0 || status.row.failure.is_some();
                    if copies > at_risk && is_stuck && !status.draining && wanted.contains_key(&object) {
                        problems.insert(cannot_move(&status.row));
                        continue;
                    }
                    let withdrawal = Withdrawal::new(object, Some(policy));
                    // A draining subscription has had its grace period, perhaps before a restart.
                    if status.draining && at_risk == 0 {
                        request.withdraw_subscriptions.push(withdrawal);
                    } else {
                        removed.push((withdrawal, topic, at_risk));
                    }
                }
                None => _ = in_use.insert(topic),
            }
        }
        let loss = |object: &ObjectName| Loss {
            kind: "subscription",
            name: format!("{}/{}", object.namespace, object.name).into(),
            cause: if wanted.contains_key(object) { Cause::Removed } else { Cause::Unsubscribed },
        };
        self.grace
            .review(removed.iter().map(|(item, _, at_risk)| (loss(&item.object), *at_risk)), Instant::now());
        for (item, topic, _) in removed {
            if self.grace.holds(&loss(&item.object)) {
                in_use.insert(topic);
            } else {
                request.withdraw_subscriptions.push(item);
            }
        }

        let wanted: HashSet<_> = self.wanted.topics.iter().map(|topic| &topic.base.object).collect();
        for (name, object) in topic_owners.into_iter().filter(|(_, object)| !wanted.contains(object)) {
            if self.has_empty_input {
                problems.insert(kept("Topic", &object));
            } else if in_use.contains(name) {
                problems.insert(format!(
                    "no file declares topic {name}; it is deleted when it has no subscriptions"
                ));
            } else {
                request.withdraw_topics.push(Withdrawal::new(object, None));
            }
        }
        Ok(())
    }
}

fn declared_by(owner: Option<&ObjectRef>) -> Option<ObjectName> {
    let owner = owner.filter(|owner| owner.realm == REALM)?;
    Some(ObjectName { namespace: owner.namespace.to_string(), name: owner.name.to_string() })
}

fn kept(kind: &str, ObjectName { namespace, name }: &ObjectName) -> String {
    format!(
        "{kind} {namespace}/{name} stays while a file or the directory is empty; a file with only a comment declares nothing"
    )
}

fn cannot_move(SubscriptionRow { topic, name, .. }: &SubscriptionRow) -> String {
    format!(
        "subscription {name} stays on topic {topic}, and is not on its new one, while it has undelivered messages; give it a new name, \
         repair its target, or run `cmq redrive {topic}/{name}`"
    )
}

/// This text has no counts, because each new text is logged.
fn draining(SubscriptionRow { topic, name, .. }: &SubscriptionRow) -> String {
    format!(
        "it is removed from topic {topic} when no message waits or is parked; repair its target, run `cmq redrive {topic}/{name}` or \
         `cmq purge {topic}/{name}`, or first declare it with deletionPolicy: Delete"
    )
}
