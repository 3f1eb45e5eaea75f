//! The actions on topics.

mod publish;
pub(super) mod subscriptions;

use std::ops::RangeInclusive;

use cmq_cluster::types::LIST_PAGE_MAX;
use cmq_engine::attributes::MAX_MESSAGE_BYTES;
use cmq_engine::catalogue::{LabelChange, Labels};
use cmq_service::Service;
use cmq_topics::{FilterType, IfSubscribed, Topic, TopicError, TopicSettings};
use serde_json::{Value, json};

use super::action::Action;
use super::answer::Outcome;
use super::call::{self, NAME_CHARS_MAX, Page};
use super::error::Error;
use super::parameters::Parameters;
use publish::Publish;
use subscriptions::SubscriptionCall;

const MESSAGE_BYTES_DEFAULT: u32 = 65_536;
/// How long a failing delivery is retried. Version 2 of the API cannot change it.
const RETENTION_SECONDS: u32 = 86_400;
const SUBSCRIPTION_PAGE_MAX: usize = 100;
const FILTER_TYPES: RangeInclusive<i64> = 1..=2;

/// A call about topics, with everything checked that does not depend on the topic.
#[derive(Debug)]
pub(super) enum TopicCall {
    Create { topic: String, settings: TopicSettings },
    List { page: Page },
    GetAttributes { topic: String },
    SetAttributes { topic: String, max_message_bytes: Option<u32> },
    Delete { topic: String },
    QueryRoute { topic: String },
    Publish { topic: String, publish: Publish },
    ListSubscriptions { topic: String, page: Page },
    Subscription { topic: String, name: String, call: SubscriptionCall },
}

impl TopicCall {
    /// Reads the parameters of `action`. `None` means that the action is about queues.
    ///
    /// Only new names must follow the rule of CMQ, so that topics which were created by SNS or declared can be used too.
    pub(super) fn read(action: Action, parameters: &mut Parameters<'_>) -> Result<Option<Self>, Error> {
        let topic = || parameters.required_text("topicName").map(str::to_owned);
        let subscription = |call| -> Result<Self, Error> {
            Ok(Self::Subscription {
                topic: topic()?,
                name: parameters.required_text("subscriptionName")?.to_owned(),
                call,
            })
        };
        Ok(Some(match action {
            Action::CreateTopic if !call::is_name_or_qualified(&topic()?) => {
                return Err(Error::TOPIC_NAME.with_name_rule(NAME_CHARS_MAX));
            }
            Action::CreateTopic => Self::Create { topic: topic()?, settings: settings(parameters)? },
            Action::ListTopic => Self::List { page: call::page(parameters, LIST_PAGE_MAX)? },
            Action::GetTopicAttributes => Self::GetAttributes { topic: topic()? },
            Action::SetTopicAttributes => {
                Self::SetAttributes { topic: topic()?, max_message_bytes: size_limit(parameters)? }
            }
            Action::DeleteTopic => Self::Delete { topic: topic()? },
            Action::QueryTopicRoute => Self::QueryRoute { topic: topic()? },
            Action::PublishMessage | Action::BatchPublishMessage => {
                Self::Publish { topic: topic()?, publish: Publish::read(action, parameters)? }
            }
            Action::ListSubscriptionByTopic => Self::ListSubscriptions {
                topic: topic()?,
                page: call::page(parameters, SUBSCRIPTION_PAGE_MAX)?,
            },
            Action::Subscribe => subscription(SubscriptionCall::subscribe(parameters)?)?,
            Action::Unsubscribe => subscription(SubscriptionCall::Unsubscribe)?,
            Action::GetSubscriptionAttributes => subscription(SubscriptionCall::GetAttributes)?,
            Action::SetSubscriptionAttributes => subscription(SubscriptionCall::set_attributes(parameters)?)?,
            Action::ClearSubscriptionFilterTags => subscription(SubscriptionCall::ClearFilterTags)?,
            _ => return Ok(None),
        }))
    }

    pub(super) fn is_publish(&self) -> bool {
        matches!(self, Self::Publish { .. })
    }

    pub(super) async fn execute(self, labels: &[LabelChange], service: &Service) -> Result<Outcome, Error> {
        Ok(match self {
            Self::Create { topic, settings } => {
                let topic =
                    service.topics().create_topic(&topic, settings, Labels::default().with(labels)).await?;
                Outcome::Fields(json!({"topicId": id(&topic)}))
            }
            Self::List { page } => {
                let mut topics = service.topics().all().await?;
                topics.retain(|topic| topic.name.contains(&page.search));
                let rows = rows(
                    &topics,
                    &page,
                    |topic| json!({"topicId": id(topic), "topicName": service.topics().local_topic_name(&topic.name)}),
                );
                Outcome::Fields(json!({"totalCount": topics.len(), "topicList": rows}))
            }
            Self::GetAttributes { topic } => {
                let topic = service.topics().topic(&topic).await?;
                Outcome::Fields(describe(service, &topic, service.topics().topic_backlog(&topic).await?))
            }
            Self::SetAttributes { topic, max_message_bytes } => {
                let update = service.topics().update_topic(&topic, |settings, present| {
                    *present = present.with(labels);
                    settings.max_message_bytes = max_message_bytes.unwrap_or(settings.max_message_bytes);
                    Ok::<_, Error>(())
                });
                update.await?;
                Outcome::Done
            }
            Self::Delete { topic } => {
                service.topics().delete_topic(&topic, IfSubscribed::Refuse).await?;
                Outcome::Done
            }
            Self::QueryRoute { topic } => {
                service.topics().topic(&topic).await?;
                return Err(Error::no_route());
            }
            Self::Publish { topic, publish } => {
                let topics = service.topics();
                let explain =
                    |refusal: TopicError| Error::of_lookup(refusal, || topics.suggest_topics(&topic));
                publish.execute(topics.publisher(&topic).await.map_err(explain)?).await?
            }
            Self::ListSubscriptions { topic, page } => {
                let mut found = service.topics().subscriptions(Some(&topic)).await?;
                found.retain(|subscription| subscription.name.contains(&page.search));
                let rows = rows(&found, &page, |subscription| subscriptions::summary(service, subscription));
                Outcome::Fields(json!({"totalCount": found.len(), "subscriptionList": rows}))
            }
            Self::Subscription { topic, name, call } => call.execute(service, &topic, &name).await?,
        })
    }
}

fn settings(parameters: &Parameters<'_>) -> Result<TopicSettings, Error> {
    let filter_type = match parameters.integer("filterType")? {
        // Typed clients send 0 for a field that was not set.
        None | Some(0 | 1) => FilterType::Tags,
        Some(2) => FilterType::RoutingKey,
        Some(_) => return Err(Error::out_of_range("filterType", &FILTER_TYPES)),
    };
    let max_message_bytes = size_limit(parameters)?.unwrap_or(MESSAGE_BYTES_DEFAULT);
    Ok(TopicSettings { filter_type, max_message_bytes, ..TopicSettings::default() })
}

fn size_limit(parameters: &Parameters<'_>) -> Result<Option<u32>, Error> {
    let (least, most) = MAX_MESSAGE_BYTES.into_inner();
    Ok(parameters.integer_in("maxMsgSize", &(least.into()..=most.into()))?.map(|bytes| bytes as u32))
}

/// The values of the list `name.N`, without empty ones. `too_many` replaces the error for a list that exceeds a batch.
fn texts(parameters: &Parameters<'_>, name: &str, too_many: Error) -> Result<Vec<String>, Error> {
    let positions = parameters
        .array(name)
        .map_err(|error| if error == Error::batch_size(name) { too_many } else { error })?;
    let texts = positions.into_iter().map(|position| parameters.text_at(position));
    texts.filter(|text| *text != Ok("")).map(|text| text.map(str::to_owned)).collect()
}

fn rows<T>(items: &[T], page: &Page, row: impl Fn(&T) -> Value) -> Value {
    items.iter().skip(page.offset).take(page.limit).map(row).collect()
}

fn id(topic: &Topic) -> String {
    format!("topic-{:08x}", topic.id.0)
}

pub(super) fn describe(service: &Service, topic: &Topic, backlog: u64) -> Value {
    json!({
        "topicId": id(topic),
        "topicName": service.topics().local_topic_name(&topic.name),
        "msgCount": backlog,
        "maxMsgSize": topic.settings.max_message_bytes,
        "msgRetentionSeconds": RETENTION_SECONDS,
        "createTime": topic.created_ms / 1_000,
        "lastModifyTime": topic.modified_ms / 1_000,
        "filterType": match topic.settings.filter_type {
            FilterType::Tags => 1,
            FilterType::RoutingKey => 2,
        },
    })
}
