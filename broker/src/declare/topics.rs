//! Reconciles topics and subscriptions with the manifests.
//!
//! A removed subscription waits for its [`Grace`]. A removed topic waits until it has no subscriptions, because
//! restoring the file would not bring back those that clients created.

use std::collections::{BTreeSet, HashMap, HashSet};
use std::time::Duration;

use cmq_admin::topics::{DeclareRequest, DeclareResponse, ObjectName, Outcome, Problem, ProblemCode};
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
    wanted: DeclareRequest,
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
            wanted: DeclareRequest::default(),
            has_empty_input: false,
            grace: Grace::new(grace),
            problems: BTreeSet::new(),
            is_settled: false,
            is_busy: false,
        }
    }

    pub(super) fn set_wanted(&mut self, wanted: DeclareRequest, has_empty_input: bool) {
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
        let refused = refusals(&request, &service.declare_topics(REALM, &request).await?);
        self.is_busy = refused.iter().any(|problem| problem.code == ProblemCode::Busy);
        problems.extend(refused.into_iter().map(|problem| problem.message));
        Ok(problems)
    }

    async fn add_withdrawals(
        &mut self,
        service: &Service,
        request: &mut DeclareRequest,
        problems: &mut BTreeSet<String>,
    ) -> Result<(), TopicError> {
        let (topics, subscriptions) = (service.topics().await?, service.subscriptions(None).await?);
        let topic_owners: HashMap<&str, ObjectName> = topics
            .iter()
            .filter_map(|topic| Some((topic.name.as_str(), declared_by(topic.owner.as_ref())?)))
            .collect();
        let wanted: HashMap<_, _> =
            self.wanted.subscriptions.iter().map(|wanted| (&wanted.object, &wanted.topic)).collect();

        let (mut removed, mut in_use) = (Vec::new(), HashSet::new());
        for subscription in &subscriptions {
            let topic = subscription.topic_name.as_str();
            // A subscription cannot move to another topic, so it is removed and created again.
            let is_removed = |object: &ObjectName| wanted.get(object).copied() != topic_owners.get(topic);
            match declared_by(subscription.owner.as_ref()).filter(is_removed) {
                Some(object) if self.has_empty_input => _ = problems.insert(kept("Subscription", &object)),
                Some(object) => {
                    removed.push((object, topic, service.subscription_backlog(subscription).await?))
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
            .review(removed.iter().map(|(object, _, backlog)| (loss(object), *backlog)), Instant::now());
        for (object, topic, _) in removed {
            if self.grace.holds(&loss(&object)) {
                in_use.insert(topic);
            } else {
                request.withdraw_subscriptions.push(object);
            }
        }

        let wanted: HashSet<_> = self.wanted.topics.iter().map(|topic| &topic.object).collect();
        for (name, object) in topic_owners.into_iter().filter(|(_, object)| !wanted.contains(object)) {
            if self.has_empty_input {
                problems.insert(kept("Topic", &object));
            } else if in_use.contains(name) {
                problems.insert(format!(
                    "no file declares topic {name}; it is deleted when it has no subscriptions"
                ));
            } else {
                request.withdraw_topics.push(object);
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

fn refusals(request: &DeclareRequest, response: &DeclareResponse) -> Vec<Problem> {
    fn of<'a, T>(
        kind: &str,
        objects: impl Iterator<Item = &'a ObjectName>,
        outcomes: &[Outcome<T>],
    ) -> Vec<Problem> {
        let refused =
            objects.zip(outcomes).filter_map(|(ObjectName { namespace, name }, outcome)| match outcome {
                Outcome::Done(_) => None,
                Outcome::Problem(problem) => Some(Problem {
                    code: problem.code,
                    message: format!("{kind} {namespace}/{name}: {}", problem.message),
                }),
            });
        refused.collect()
    }
    [
        of("Topic", request.topics.iter().map(|topic| &topic.object), &response.topics),
        of("Topic", request.withdraw_topics.iter(), &response.withdraw_topics),
        of(
            "Subscription",
            request.subscriptions.iter().map(|wanted| &wanted.object),
            &response.subscriptions,
        ),
        of("Subscription", request.withdraw_subscriptions.iter(), &response.withdraw_subscriptions),
    ]
    .concat()
}
