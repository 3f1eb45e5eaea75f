//! The reads. Their objects have exactly the fields of the vendor's models: the Python SDK warns of others, and typed clients trip over
//! a missing one.

use cmq_cluster::types::{LIST_PAGE_MAX, QueueDescription};
use cmq_engine::attributes::{DELAY_SECONDS, DeadLetterRule};
use cmq_engine::catalogue::Labels;
use cmq_service::Service;
use cmq_topics::{Subscription, Target, Topic};
use serde_json::{Value, json};
use tokio::task::coop::consume_budget;

use super::fields::capitalized;
use super::selection::Selection;
use super::{Action, Code, Error, Parameters};
use crate::cmq::answer::fields::{Queue, QueueRow};
use crate::cmq::dead_letter::{BY_AGE, BY_RECEIVES};
use crate::cmq::topics::{self, subscriptions};
use crate::cmq::{Action as Base, call};
use crate::tags;

pub(super) async fn serve(
    action: &Action,
    fields: &Parameters<'_>,
    service: &Service,
) -> Result<Value, Error> {
    let read = Read { action, fields, service };
    match action.base {
        Base::GetQueueAttributes => {
            Ok(json!({"QueueDescribe": read.queue(fields.required_text("queueName")?).await?}))
        }
        Base::GetTopicAttributes => {
            let topic = service.topics().topic(fields.required_text("topicName")?).await?;
            Ok(json!({"TopicDescribe": read.topic(&topic).await?}))
        }
        Base::ListQueue => read.queues().await,
        Base::ListTopic => read.topics().await,
        Base::ListSubscriptionByTopic => read.subscriptions().await,
        _ => Err(Error::INTERNAL),
    }
}

struct Read<'a> {
    action: &'a Action,
    fields: &'a Parameters<'a>,
    service: &'a Service,
}

impl Read<'_> {
    async fn queues(&self) -> Result<Value, Error> {
        let (selection, service) = (Selection::read(self.action, self.fields)?, self.service);
        let (mut names, mut rows) = (Vec::new(), Vec::new());
        for queue in service.queues().list_queues("", 0, usize::MAX).await?.queues {
            // Hundreds of conditions on thousands of queues take long, and nothing else here has to wait.
            consume_budget().await;
            if selection.has_name(&queue.name, &service.queues().stored_queue_name(&queue.name))
                && (!selection.needs_tags()
                    || unless_deleted(service.queues().find(&queue.name).await)?
                        .is_some_and(|it| selection.has_tags(&it.labels)))
            {
                names.push(queue.name);
            }
        }
        for name in self.page(&names)? {
            rows.extend(unless_deleted(self.queue(name).await)?);
        }
        let list = if self.action.is_legacy() { "QueueSet" } else { "QueueList" };
        Ok(json!({"TotalCount": names.len(), list: rows}))
    }

    async fn topics(&self) -> Result<Value, Error> {
        let selection = Selection::read(self.action, self.fields)?;
        let (mut topics, mut rows) = (Vec::new(), Vec::new());
        for topic in self.service.topics().all().await? {
            consume_budget().await;
            if selection.has_name(&self.service.topics().local_topic_name(&topic.name), &topic.name)
                && selection.has_tags(&topic.labels)
            {
                topics.push(topic);
            }
        }
        for topic in self.page(&topics)? {
            rows.extend(unless_deleted(self.topic(topic).await)?);
        }
        let list = if self.action.is_legacy() { "TopicSet" } else { "TopicList" };
        Ok(json!({"TotalCount": topics.len(), list: rows}))
    }

    async fn subscriptions(&self) -> Result<Value, Error> {
        let Self { fields, service, .. } = *self;
        let mut found = match fields.text("QueryType")? {
            None | Some("topic") => {
                service.topics().subscriptions(Some(fields.required_text("topicName")?)).await?
            }
            Some("queue") => {
                service.queues().find_latest(fields.required_text("queueName")?).await?;
                service.topics().subscriptions(None).await?
            }
            Some(_) => return Err(Code::InvalidParameterValue.error("QueryType must be topic or queue")),
        };
        if let Some(queue) = fields.text("queueName")? {
            let target = Target::Queue(service.queues().stored_queue_name(queue).into());
            found.retain(|subscription| subscription.settings.target == target);
        }
        let (part, mut rows) = (fields.text("subscriptionName")?.unwrap_or_default(), Vec::new());
        found.retain(|subscription| subscription.name.contains(part));
        for subscription in self.page(&found)? {
            rows.push(self.subscription(subscription).await?);
        }
        Ok(json!({"TotalCount": found.len(), "SubscriptionSet": rows}))
    }

    fn page<'a, T>(&self, all: &'a [T]) -> Result<&'a [T], Error> {
        let page = call::page(self.fields, LIST_PAGE_MAX)?;
        let rest = all.get(page.offset..).unwrap_or_default();
        Ok(&rest[..page.limit.min(rest.len())])
    }

    async fn queue(&self, name: &str) -> Result<Value, Error> {
        let queue = self.service.queues().describe_queue(name).await?;
        let sources = self.service.queues().list_sources(name, "", 0, usize::MAX).await?.queues;
        let sources: Value =
            sources.iter().map(|source| capitalized(json!(QueueRow::from(source)))).collect();
        let mut own = json!({
            "QueueName": name,
            "Bps": 0,
            "MaxDelaySeconds": DELAY_SECONDS.end(),
            "Transaction": false,
            "DeadLetterSource": sources,
            "DeadLetterPolicy": self.dead_letter_policy(&queue),
        });
        if !self.action.is_legacy() {
            own["MaxUnackedMsgNum"] = queue.attributes.settings.max_in_flight.into();
            own["MaxMsgBacklogSize"] = 0.into();
            own["RetentionSizeInMB"] = 0.into();
        }
        let shared = self.shared(&queue.labels, queue.created_ms, queue.modified_ms);
        Ok(joined([json!(Queue::from(&queue)), shared, own]))
    }

    fn dead_letter_policy(&self, queue: &QueueDescription) -> Option<Value> {
        let name = self.service.queues().local_queue_name(queue.dead_letter_queue.as_ref()?);
        let (policy, count, age) = match queue.attributes.dead_letter?.rule {
            DeadLetterRule::MaxReceiveCount(count) => (BY_RECEIVES, Some(count), None),
            DeadLetterRule::MaxTimeToLiveSeconds(age) => (BY_AGE, None, Some(age)),
        };
        let mut shown = json!({"DeadLetterQueue": name, "Policy": policy, "MaxReceiveCount": count, "MaxTimeToLive": age});
        if self.action.is_legacy() {
            shown["DeadLetterQueueName"] = name.into();
        }
        Some(shown)
    }

    async fn topic(&self, topic: &Topic) -> Result<Value, Error> {
        let (service, mut own) =
            (self.service, self.shared(&topic.labels, topic.created_ms, topic.modified_ms));
        if !self.action.is_legacy() {
            let subscriptions =
                service.topics().subscriptions(Some(&service.topics().local_topic_name(&topic.name))).await?;
            own["SubscriptionCount"] = subscriptions.len().into();
            own["BrokerType"] = 0.into();
        }
        Ok(joined([topics::describe(service, topic, service.topics().topic_backlog(topic).await?), own]))
    }

    /// What queues and topics have beyond version 2.
    fn shared(&self, labels: &Labels, created_ms: u64, modified_ms: u64) -> Value {
        let tags: Value =
            tags::of(labels).map(|(key, value)| json!({"TagKey": key, "TagValue": value})).collect();
        let by_version = match self.action.is_legacy() {
            true => json!({"Migrate": 0}),
            false => json!({
                "CreateTime": created_ms, "LastModifyTime": modified_ms, "Status": 1, "TenantId": "", "NamespaceName": "",
            }),
        };
        joined([json!({"Tags": tags, "Trace": labels.is_traced(), "Qps": 0, "CreateUin": 0}), by_version])
    }

    async fn subscription(&self, subscription: &Subscription) -> Result<Value, Error> {
        let (service, backlog) =
            (self.service, self.service.topics().subscription_backlog(subscription).await?);
        let own = json!({
            "TopicName": service.topics().local_topic_name(&subscription.topic_name),
            "TopicOwner": subscription.settings.origin.account.parse::<u64>().unwrap_or_default(),
            "CreateTime": subscription.created_ms,
            "LastModifyTime": subscription.modified_ms,
        });
        let summary = subscriptions::summary(service, subscription);
        Ok(joined([summary, subscriptions::describe(service, subscription, backlog), own]))
    }
}

/// The fields of all objects, without the second spellings of version 2. A later field replaces an earlier one.
fn joined<const N: usize>(objects: [Value; N]) -> Value {
    let mut all = serde_json::Map::new();
    for mut object in objects.map(capitalized) {
        all.extend(object.as_object_mut().map(std::mem::take).unwrap_or_default());
    }
    all.retain(|name, _| !matches!(name.as_str(), "RewindmsgNum" | "FilterTag" | "Protocal"));
    all.into()
}

/// A list leaves out what is deleted while it is made.
fn unless_deleted<T>(found: Result<T, impl Into<Error>>) -> Result<Option<T>, Error> {
    match found.map_err(Into::into) {
        Err(Error { api3: Code::ResourceNotFound, .. }) => Ok(None),
        found => found.map(Some),
    }
}
