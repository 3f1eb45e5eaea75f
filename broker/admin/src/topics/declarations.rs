//! `POST /api/v1/declare/topics` with all its fields. These types succeed [`DeclareRequest`] and [`DeclareResponse`], and can grow.
//!
//! A broker refuses fields that it does not know, so a field at its default is not sent.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::{
    DeclareRequest, DeclareResponse, DeclaredSubscription, DeclaredTopic, ObjectName, Outcome, Problem,
    SubscriptionDeletion, SubscriptionStatus, TopicRow, WhenBacklogFull,
};

/// Topics and subscriptions to declare and to withdraw. What it does not name is left alone.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, rename_all = "camelCase", default)]
#[schemars(rename = "DeclareTopicsRequest")]
#[non_exhaustive]
pub struct Declarations {
    /// Topics that should be as their objects say.
    pub topics: Vec<TopicDeclaration>,
    /// Subscriptions that should be as their objects say.
    pub subscriptions: Vec<SubscriptionDeclaration>,
    /// Objects whose topics are deleted, with all their subscriptions. With `DeleteIfEmpty`, a topic stays as it is while a
    /// declared subscription has copies, or another one has copies that no queue takes now.
    pub withdraw_topics: Vec<Withdrawal>,
    /// Objects whose subscriptions are deleted.
    pub withdraw_subscriptions: Vec<Withdrawal>,
}

/// One Topic object.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, rename_all = "camelCase")]
#[schemars(rename = "DeclaredTopic")]
#[non_exhaustive]
pub struct TopicDeclaration {
    /// The fields that every broker with topics knows.
    #[serde(flatten)]
    pub base: DeclaredTopic,
    /// What a publish does when the backlog of a subscription is full.
    #[serde(default, skip_serializing_if = "is_default")]
    pub when_backlog_full: Option<WhenBacklogFull>,
    /// The policy of a withdrawal that names none.
    #[serde(default, skip_serializing_if = "is_default")]
    pub deletion_policy: SubscriptionDeletion,
    /// Whether brokers keep a trace of its publishes.
    #[serde(default, skip_serializing_if = "is_default")]
    pub trace: bool,
}

/// One Subscription object. All but its topic can change, and the backlog stays.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, rename_all = "camelCase")]
#[schemars(rename = "DeclaredSubscription")]
#[non_exhaustive]
pub struct SubscriptionDeclaration {
    /// The fields that every broker with topics knows.
    #[serde(flatten)]
    pub base: DeclaredSubscription,
    /// The policy of a withdrawal that names none.
    #[serde(default, skip_serializing_if = "is_default")]
    pub deletion_policy: SubscriptionDeletion,
    /// Only changes the settings of a draining subscription, such as its target. Without this, a declaration ends the draining.
    #[serde(default, skip_serializing_if = "is_default")]
    pub draining: bool,
}

/// A Topic or Subscription object that is deleted.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, rename_all = "camelCase")]
#[schemars(rename = "TopicWithdrawal")]
#[non_exhaustive]
pub struct Withdrawal {
    /// The owner.
    #[serde(flatten)]
    pub object: ObjectName,
    /// What becomes of undelivered copies. None: as the object was declared.
    #[serde(default, skip_serializing_if = "is_default")]
    pub deletion_policy: Option<SubscriptionDeletion>,
}

impl Withdrawal {
    /// The withdrawal of what an object declares.
    pub fn new(object: ObjectName, deletion_policy: Option<SubscriptionDeletion>) -> Self {
        Self { object, deletion_policy }
    }
}

/// One outcome for each item of the request, in the same order.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", default)]
#[schemars(rename = "DeclareTopicsResponse")]
#[non_exhaustive]
pub struct Outcomes {
    /// Of the declared topics.
    pub topics: Vec<Outcome<TopicRow>>,
    /// Of the declared subscriptions.
    pub subscriptions: Vec<Outcome<SubscriptionStatus>>,
    /// Of the withdrawn topics. One that did not exist is done too.
    pub withdraw_topics: Vec<Outcome<()>>,
    /// Of the withdrawn subscriptions, likewise.
    pub withdraw_subscriptions: Vec<Outcome<()>>,
    /// For each withdrawal that waits for copies, a subscription that has them. The outcome of such a withdrawal is `busy`.
    pub not_empty: Vec<SubscriptionStatus>,
    /// Copies that the withdrawals dropped.
    pub dropped: u64,
}

impl Outcomes {
    /// The items of the request that are not done: the kind of each object, its name, and its problem.
    pub fn problems<'a>(
        &'a self,
        request: &'a Declarations,
    ) -> impl Iterator<Item = (&'static str, &'a ObjectName, &'a Problem)> {
        fn of<'a, I, T>(
            kind: &'static str,
            items: &'a [I],
            object: fn(&I) -> &ObjectName,
            outcomes: &'a [Outcome<T>],
        ) -> impl Iterator<Item = (&'static str, &'a ObjectName, &'a Problem)> {
            items.iter().zip(outcomes).filter_map(move |(item, outcome)| match outcome {
                Outcome::Done(_) => None,
                Outcome::Problem(problem) => Some((kind, object(item), problem)),
            })
        }
        let Declarations { topics, subscriptions, withdraw_topics, withdraw_subscriptions } = request;
        of("Topic", topics, |it| &it.base.object, &self.topics)
            .chain(of("Topic", withdraw_topics, |it| &it.object, &self.withdraw_topics))
            .chain(of("Subscription", subscriptions, |it| &it.base.object, &self.subscriptions))
            .chain(of("Subscription", withdraw_subscriptions, |it| &it.object, &self.withdraw_subscriptions))
    }

    /// The status of the subscription of an object, if a withdrawal waits for its copies.
    pub fn waiting_for(&self, object: &ObjectName) -> Option<&SubscriptionStatus> {
        self.not_empty.iter().find(|status| {
            let owner = status.row.declared_by.as_ref();
            owner.is_some_and(|owner| owner.namespace == object.namespace && owner.name == object.name)
        })
    }
}

fn is_default<T: Default + PartialEq>(value: &T) -> bool {
    *value == T::default()
}

impl From<DeclaredTopic> for TopicDeclaration {
    fn from(base: DeclaredTopic) -> Self {
        Self { base, when_backlog_full: None, deletion_policy: SubscriptionDeletion::default(), trace: false }
    }
}

impl From<DeclaredSubscription> for SubscriptionDeclaration {
    fn from(base: DeclaredSubscription) -> Self {
        Self { base, deletion_policy: SubscriptionDeletion::default(), draining: false }
    }
}

impl From<DeclareRequest> for Declarations {
    fn from(request: DeclareRequest) -> Self {
        let withdrawal = |object| Withdrawal::new(object, None);
        Self {
            topics: request.topics.into_iter().map(Into::into).collect(),
            subscriptions: request.subscriptions.into_iter().map(Into::into).collect(),
            withdraw_topics: request.withdraw_topics.into_iter().map(withdrawal).collect(),
            withdraw_subscriptions: request.withdraw_subscriptions.into_iter().map(withdrawal).collect(),
        }
    }
}

impl From<Declarations> for DeclareRequest {
    fn from(request: Declarations) -> Self {
        Self {
            topics: request.topics.into_iter().map(|it| it.base).collect(),
            subscriptions: request.subscriptions.into_iter().map(|it| it.base).collect(),
            withdraw_topics: request.withdraw_topics.into_iter().map(|it| it.object).collect(),
            withdraw_subscriptions: request.withdraw_subscriptions.into_iter().map(|it| it.object).collect(),
        }
    }
}

impl From<Outcomes> for DeclareResponse {
    fn from(
        Outcomes { topics, subscriptions, withdraw_topics, withdraw_subscriptions, .. }: Outcomes,
    ) -> Self {
        let rows = subscriptions.into_iter().map(|outcome| match outcome {
            Outcome::Done(status) => Outcome::Done(status.row),
            Outcome::Problem(problem) => Outcome::Problem(problem),
        });
        Self { topics, subscriptions: rows.collect(), withdraw_topics, withdraw_subscriptions }
    }
}
