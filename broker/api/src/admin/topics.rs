//! The calls about topics and subscriptions.

use std::sync::Arc;

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use cmq_admin::topics::{DeclareRequest, SubscriptionPage, TopicPage};
use cmq_engine::catalogue::Realm;
use cmq_net::http::Response;
use cmq_service::Service;
use cmq_service::topics::{SubscriptionKey, TopicError};
use hyper::StatusCode;

use super::answer::Messages;
use super::declare::OBJECTS_MAX;
use super::error::{ApiError, json, shortened_to};
use super::query::{self, QueueList};

/// What is allowed as the body of a declare call.
const FORM: &str =
    r#"{"topics": […], "subscriptions": […], "withdrawTopics": […], "withdrawSubscriptions": […]}"#;
/// Characters of a JSON error that are repeated to the caller.
const ERROR_CHARS_MAX: usize = 400;

/// A call about topics, with the names of the topic and the subscription in its path.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum TopicCall {
    Declare,
    Topics,
    Topic(String),
    Subscriptions(Option<String>),
    Subscription(String, String),
    Outbox(String, String),
}

impl TopicCall {
    /// The call of a path, with its methods.
    pub(super) fn of(path: &[&str]) -> Option<(&'static str, Self)> {
        let read = match *path {
            ["declare", "topics"] => return Some(("POST", Self::Declare)),
            ["topics"] => Self::Topics,
            ["topics", topic] if !topic.is_empty() => Self::Topic(topic.into()),
            ["subscriptions"] => Self::Subscriptions(None),
            ["topics", topic, "subscriptions"] => Self::Subscriptions(Some(topic.into())),
            ["topics", topic, "subscriptions", name] => Self::Subscription(topic.into(), name.into()),
            ["topics", topic, "subscriptions", name, "messages"] => Self::Outbox(topic.into(), name.into()),
            _ => return None,
        };
        Some(("GET, HEAD", read))
    }

    pub(super) async fn serve(
        self,
        service: &Service,
        parameters: &str,
        body: &[u8],
        shows_bodies: bool,
    ) -> Result<Response, ApiError> {
        if matches!(self, Self::Declare | Self::Topic(_) | Self::Subscription(..)) {
            query::none(parameters)?;
        }
        Ok(match self {
            Self::Declare => {
                json(StatusCode::OK, &service.declare_topics(Realm::Cluster, &read_declaration(body)?).await?)
            }
            Self::Topics => {
                let list = query::queues(parameters)?;
                let (topics, cursor) = page(service.topics().await?, &list, |topic| topic.name.clone());
                json(StatusCode::OK, &TopicPage { topics: service.topic_rows(&topics).await?, cursor })
            }
            Self::Topic(name) => {
                json(StatusCode::OK, &service.topic_rows(&[service.topic(&name).await?]).await?[0])
            }
            Self::Subscriptions(topic) => {
                let (list, all) =
                    (query::queues(parameters)?, service.subscriptions(topic.as_deref()).await?);
                // A space sorts before every character of a name, so the keys are in the order of the list.
                let (found, cursor) = page(all, &list, |one| format!("{} {}", one.topic_name, one.name));
                json(
                    StatusCode::OK,
                    &SubscriptionPage { subscriptions: service.subscription_rows(&found).await?, cursor },
                )
            }
            Self::Subscription(topic, name) => {
                let subscription = service.subscription(&topic, SubscriptionKey::Name(&name)).await?;
                json(StatusCode::OK, &service.subscription_rows(&[subscription]).await?[0])
            }
            Self::Outbox(topic, name) => {
                let query = query::messages(parameters, shows_bodies)?;
                let subscription = service.subscription(&topic, SubscriptionKey::Name(&name)).await?;
                let part = query.body;
                json(
                    StatusCode::OK,
                    &Messages::new(service.outbox_messages(&subscription, query).await?, part, |_| None),
                )
            }
        })
    }
}

pub(super) fn read_declaration(body: &[u8]) -> Result<DeclareRequest, ApiError> {
    // A list would be taken for the fields in their order.
    if body.trim_ascii_start().first() != Some(&b'{') {
        return Err(ApiError::body("the body is not a JSON object", FORM));
    }
    let request: DeclareRequest = serde_json::from_slice(body)
        .map_err(|error| ApiError::body(shortened_to(&error.to_string(), ERROR_CHARS_MAX), FORM))?;
    let DeclareRequest { topics, subscriptions, withdraw_topics, withdraw_subscriptions } = &request;
    let lengths = [topics.len(), subscriptions.len(), withdraw_topics.len(), withdraw_subscriptions.len()];
    if lengths.into_iter().any(|length| length > OBJECTS_MAX) {
        return Err(ApiError::body(
            "a list is too long",
            format!("at most {OBJECTS_MAX} objects in each list"),
        ));
    }
    Ok(request)
}

/// One page of items that are sorted by `key`, and the cursor of the next.
fn page<T>(
    items: Vec<Arc<T>>,
    list: &QueueList,
    key: impl Fn(&T) -> String,
) -> (Vec<Arc<T>>, Option<String>) {
    let start = list.after.as_ref().map_or(0, |after| items.partition_point(|item| key(item) <= *after));
    let mut matching = items.into_iter().skip(start).filter(|item| key(item).contains(&list.search));
    let page = Vec::from_iter(matching.by_ref().take(list.limit));
    let cursor = matching.next().and(page.last()).map(|last| URL_SAFE_NO_PAD.encode(key(last)));
    (page, cursor)
}

impl From<TopicError> for ApiError {
    fn from(error: TopicError) -> Self {
        let (status, code) = match error {
            TopicError::Service(error) => return error.into(),
            TopicError::TopicMissing(_) => (StatusCode::NOT_FOUND, "topic_not_found"),
            TopicError::SubscriptionMissing => (StatusCode::NOT_FOUND, "subscription_not_found"),
            _ => (StatusCode::CONFLICT, "refused"),
        };
        Self::new(status, code, error.to_string())
    }
}

#[cfg(test)]
mod tests {
    use cmq_service::topics::testing::{message, publish, subscribe, topic};
    use serde_json::json;

    use crate::admin::testing::{BY, Broker};

    #[tokio::test]
    async fn a_declared_subscription_shows_its_backlog_and_no_secret() {
        let broker = Broker::start(1, true).await;
        let object = json!({"namespace": "shop", "name": "orders"});
        let http = json!({"url": "http://127.0.0.1:1/?hidden", "authorization": "hidden"});
        let request = json!({
            "topics": [{"object": object, "topicName": "t"}],
            "subscriptions": [{"object": object, "topic": object, "target": {"http": http}}],
        });
        let (status, declared) =
            broker.ask_with("POST", "/api/v1/declare/topics", BY, &request.to_string()).await;
        assert_eq!((status, &declared["topics"][0]["done"]), (200, &broker.get("topics/t").await));
        publish(&broker.service, "t", message("waits")).await.unwrap();
        let row = broker.get("topics/t/subscriptions/shop.orders").await;
        assert_eq!((&row["backlog"], &row["declaredBy"]["namespace"]), (&json!(1), &json!("shop")));
        assert!(!format!("{declared}{row}").contains("hidden"));
        let outbox = broker.get("topics/t/subscriptions/shop.orders/messages?body=full").await;
        assert!(outbox["messages"][0].to_string().contains("waits"), "{outbox}");

        assert_eq!(broker.refused("GET", "topics/other", "").await, "404 topic_not_found");
        assert_eq!(
            broker.refused("GET", "topics/t/subscriptions/other", "").await,
            "404 subscription_not_found"
        );
        assert_eq!(broker.refused("POST", "declare/topics", BY).await, "400 invalid_body");
        broker.end().await;
    }

    #[tokio::test]
    async fn pages_have_each_subscription_once() {
        let broker = Broker::start(1, true).await;
        for name in ["t", "t-2"] {
            topic(&broker.service, name).await;
            subscribe(&broker.service, name, "a", |_| ()).await;
            subscribe(&broker.service, name, "b", |_| ()).await;
        }
        let (mut seen, mut next) = (Vec::new(), Some("subscriptions?limit=1".to_owned()));
        while let Some(path) = next {
            let page = broker.get(&path).await;
            seen.push(json!([page["subscriptions"][0]["topic"], page["subscriptions"][0]["name"]]));
            next = page["cursor"].as_str().map(|cursor| format!("subscriptions?limit=1&cursor={cursor}"));
        }
        assert_eq!(json!(seen), json!([["t", "a"], ["t", "b"], ["t-2", "a"], ["t-2", "b"]]));
        assert_eq!(broker.get("topics?search=-").await["topics"][0]["name"], "t-2");
        broker.end().await;
    }
}
