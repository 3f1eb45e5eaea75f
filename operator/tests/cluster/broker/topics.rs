//! The topics and subscriptions of a simulated cluster of brokers.

use std::collections::BTreeMap;

use cmq_admin::topics::{
    ArchiveStatus, DeclareTopicsRequest, DeclareTopicsResponse, DeclaredSubscription, DeclaredTopic, Failure,
    ObjectName, Outcome, Problem, ProblemCode, SubscriptionDeletion, SubscriptionList, SubscriptionStatus,
    TopicRow, TopicWithdrawal, shortens_archive,
};
use cmq_admin::{DeclaredBy, GrantsRequest, HandoverKind, HandoverRequest, Realm};
use cmq_operator::admin::{CallError, PodAddress};

use super::Brokers;

#[derive(Clone, Debug, Default, PartialEq)]
pub(crate) struct Topics {
    pub(crate) topics: BTreeMap<ObjectName, DeclaredTopic>,
    pub(crate) subscriptions: BTreeMap<ObjectName, DeclaredSubscription>,
    /// Backlog and failure of subscriptions, by the names of their objects.
    pub(crate) outages: BTreeMap<String, (u64, Failure)>,
    /// What subscriptions report beside their rows, likewise.
    pub(crate) statuses: BTreeMap<String, SubscriptionStatus>,
    /// The messages in each archive.
    pub(crate) archived: u64,
    /// The region of the pod that was last called, with a colon.
    arn_prefix: String,
}

impl Brokers {
    pub(crate) fn declare_topics(
        &mut self,
        address: &PodAddress,
        request: &DeclareTopicsRequest,
    ) -> Result<DeclareTopicsResponse, CallError> {
        let naming = self.serving(address)?.0.naming();
        let region = self.serving(address)?.0.environment.get("CMQ_REGION").cloned();
        let arn_prefix = region.map(|region| format!("{}:", region.as_str().unwrap())).unwrap_or_default();
        let topics = self.topics.entry(address.broker.clone()).or_default();
        topics.arn_prefix = arn_prefix;
        let before = topics.clone();
        let mut request = request.clone();
        for topic in &mut request.topics {
            if topics.topics.get(&topic.object).is_none_or(|known| known.topic_name != topic.topic_name) {
                topic.topic_name = naming.new_name(&topic.object.namespace, &topic.topic_name);
            }
        }
        let response = topics.apply(&request);
        self.revision += u64::from(*topics != before);
        Ok(response)
    }

    /// Pages have one row, so that every test follows cursors.
    pub(crate) fn subscriptions(
        &mut self,
        address: &PodAddress,
        cursor: Option<&str>,
    ) -> Result<SubscriptionList, CallError> {
        self.serving(address)?;
        let topics = self.topics.entry(address.broker.clone()).or_default();
        let index = cursor.map_or(0, |cursor| cursor.parse().unwrap());
        let row = topics.subscriptions.values().nth(index).map(|subscription| topics.row(subscription));
        let cursor = row.as_ref().map(|_| (index + 1).to_string());
        Ok(SubscriptionList { subscriptions: Vec::from_iter(row), cursor })
    }
}

impl Topics {
    pub(super) fn apply(&mut self, request: &DeclareTopicsRequest) -> DeclareTopicsResponse {
        let mut response = DeclareTopicsResponse::default();
        for item in &request.withdraw_subscriptions {
            let outcome = self.remove(item, |found| &found.object, &mut response);
            self.subscriptions.entry(item.object()).and_modify(|stays| stays.draining = true);
            response.withdraw_subscriptions.push(outcome);
        }
        for item in &request.withdraw_topics {
            let has_history =
                self.archived > 0 && self.topics.get(&item.object()).is_some_and(|it| it.archive.is_some());
            let outcome = if has_history && item.deletion_policy != Some(SubscriptionDeletion::Delete) {
                problem(ProblemCode::ConsentRequired)
            } else {
                self.remove(item, |found| &found.topic, &mut response)
            };
            if outcome == Outcome::Done(()) {
                self.topics.remove(&item.object());
            }
            response.withdraw_topics.push(outcome);
        }
        response.topics = request.topics.iter().map(|topic| self.put_topic(topic)).collect();
        response.subscriptions =
            request.subscriptions.iter().map(|wanted| self.put_subscription(wanted)).collect();
        response
    }

    pub(super) fn set_grants(&mut self, request: &GrantsRequest) -> bool {
        let GrantsRequest { namespace, name, grants, publishers, subscribers, .. } = request.clone();
        let Some(topic) = self.topics.get_mut(&ObjectName { namespace, name }) else { return false };
        let before = topic.clone();
        (topic.grants, topic.publishers, topic.subscribers) = (grants, publishers, subscribers);
        *topic != before
    }

    pub(super) fn hand_over(&mut self, request: &HandoverRequest) -> bool {
        let object = |name: &String| ObjectName { namespace: request.namespace.clone(), name: name.clone() };
        let [from, to] = [&request.from, &request.to].map(object);
        if request.kind == HandoverKind::Topic {
            let Some(mut topic) = self.topics.remove(&from) else { return false };
            let subscribers = self.subscriptions.values_mut().filter(|found| found.topic == from);
            subscribers.for_each(|found| found.topic = to.clone());
            topic.object = to.clone();
            self.topics.insert(to, topic);
        } else {
            let Some(mut subscription) = self.subscriptions.remove(&from) else { return false };
            let status = self.statuses.remove(&from.name).unwrap_or_default();
            self.statuses.insert(to.name.clone(), status);
            subscription.object = to.clone();
            self.subscriptions.insert(to, subscription);
        }
        true
    }

    /// Removes the subscriptions whose `owner` is withdrawn, if the policy allows it.
    fn remove(
        &mut self,
        item: &TopicWithdrawal,
        owner: fn(&DeclaredSubscription) -> &ObjectName,
        response: &mut DeclareTopicsResponse,
    ) -> Outcome<()> {
        let drops = item.deletion_policy == Some(SubscriptionDeletion::Delete);
        for status in self
            .subscriptions
            .values()
            .filter(|found| *owner(found) == item.object())
            .map(|found| self.row(found))
        {
            let copies = status.backlog + status.parked;
            if copies > 0 && !drops {
                response.not_empty.push(status);
                return problem(ProblemCode::Busy);
            }
            response.dropped += copies;
        }
        self.subscriptions.retain(|_, found| *owner(found) != item.object());
        Outcome::Done(())
    }

    fn put_topic(&mut self, topic: &DeclaredTopic) -> Outcome<TopicRow> {
        if self
            .topics
            .values()
            .any(|other| other.topic_name == topic.topic_name && other.object != topic.object)
        {
            return problem(ProblemCode::NameTaken);
        }
        let had = self.topics.get(&topic.object).and_then(|old| old.archive);
        if shortens_archive(had, topic.archive) && !topic.may_shorten_archive {
            return problem(ProblemCode::ConsentRequired);
        }
        self.topics.insert(topic.object.clone(), topic.clone());
        let subscriptions =
            self.subscriptions.values().filter(|found| found.topic == topic.object).count() as u32;
        Outcome::Done(TopicRow {
            arn: format!("arn:{}{}", self.arn_prefix, topic.topic_name),
            subscriptions,
            archive: topic.archive,
            archived: topic
                .archive
                .map(|_| ArchiveStatus { messages: self.archived, ..ArchiveStatus::default() }),
            ..TopicRow::default()
        })
    }

    fn put_subscription(&mut self, subscription: &DeclaredSubscription) -> Outcome<SubscriptionStatus> {
        let Some(topic) = self.topics.get(&subscription.topic) else {
            return problem(ProblemCode::TopicMissing);
        };
        let namespace = &subscription.object.namespace;
        if *namespace != topic.object.namespace && !topic.subscribers.contains(namespace) {
            return problem(ProblemCode::NamespaceNotAllowed);
        }
        let ordered = self.subscriptions.get(&subscription.object).and_then(|old| old.replay);
        if topic.archive.is_none() && subscription.replay.is_some_and(|span| Some(span) != ordered) {
            return problem(ProblemCode::ArchiveMissing);
        }
        self.subscriptions.insert(subscription.object.clone(), subscription.clone());
        Outcome::Done(self.row(subscription))
    }

    fn row(&self, subscription: &DeclaredSubscription) -> SubscriptionStatus {
        let ObjectName { namespace, name } = subscription.object.clone();
        let (backlog, failure) = self.outages.get(&name).cloned().unzip();
        let reported = self.statuses.get(&name).cloned().unwrap_or_default();
        let topic = self.topics[&subscription.topic].topic_name.clone();
        SubscriptionStatus {
            arn: format!("arn:{topic}:{name}"),
            name: format!("{namespace}.{name}"),
            topic,
            declared_by: Some(DeclaredBy { realm: Realm::Cluster, namespace, name }),
            paused: subscription.paused,
            backlog: backlog.unwrap_or_default(),
            failure,
            ..reported
        }
    }
}

fn problem<T>(code: ProblemCode) -> Outcome<T> {
    Outcome::Problem(Problem { code, message: format!("{code:?}") })
}
