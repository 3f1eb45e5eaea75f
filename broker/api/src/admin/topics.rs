//! The calls about topics and subscriptions.

pub(super) mod archive;
pub(super) mod manage;
pub(super) mod replay;
pub(super) mod sample;

use std::sync::Arc;

use cmq_admin::topics::{
    ListedTopic, SubscriptionList, SubscriptionStatus, TopicDetails, TopicPage, TopicRow,
};
use cmq_admin::triage::{FilterResults, FilterTest};
use cmq_admin::{MessageList, QUEUES_PAGE_MAX};
use cmq_cluster::types::Class;
use cmq_cluster::view;
use cmq_topics::{Subscription, SubscriptionKey, Topic, TopicError};
use hyper::StatusCode;

use super::frame::Need::Read;
use super::frame::{ApiError, CURSOR, Call, LIMIT, Parameter, Query, Route, SEARCH, Values, cursor_after};
use super::messages;
use super::traffic::{content, invalid};

const LIST: &[Parameter] = &[SEARCH, CURSOR, LIMIT];
const SUBSCRIPTIONS: &[Parameter] = &[
    SEARCH,
    CURSOR,
    LIMIT,
    Parameter::new("failing", Values::Flag, "Only those with a `failure`."),
    Parameter::new("parked", Values::Flag, "Only those with parked copies."),
    Parameter::new("suspended", Values::Flag, "Only those that are suspended."),
];

pub(super) fn routes() -> Vec<Route> {
    vec![
        Route::new("GET /topics", "listTopics", Read, list).for_teams().query(LIST).about("List topics."),
        Route::new("GET /topics/{topic}", "getTopic", Read, get).for_teams().about("Describe a topic."),
        Route::new("POST /topics/{topic}/test", "testFilters", Read, test_filters)
            .for_teams()
            .computes()
            .large_body::<FilterTest>()
            .about("Explain which subscriptions would get a message. It is not published."),
        Route::new("GET /subscriptions", "listAllSubscriptions", Read, all_subscriptions)
            .for_teams()
            .query(SUBSCRIPTIONS)
            .about("List the subscriptions of all topics."),
        Route::new("GET /topics/{topic}/subscriptions", "listSubscriptions", Read, subscriptions)
            .for_teams()
            .query(SUBSCRIPTIONS)
            .about("List the subscriptions of a topic."),
        Route::new("GET /topics/{topic}/subscriptions/{name}", "getSubscription", Read, subscription)
            .for_teams()
            .about(
                "Describe a subscription. Its status is replicated about a second late, so a broker that \
                 is killed loses its last second of counts. Each broker counts `matched` and `filtered` \
                 in memory, since the filter was set. Secrets and the query of a URL are never shown.",
            ),
        Route::new("GET /topics/{topic}/subscriptions/{name}/messages", "listOutbox", Read, outbox)
            .shows_content()
            .for_teams()
            .walks()
            .query(messages::LIST)
            .about("List the messages that wait for delivery."),
    ]
}

async fn list(call: Call) -> Result<TopicPage, ApiError> {
    let service = call.service()?;
    let (topics, cursor) = page(service.topics().all().await?, &call.query, |topic| topic.name.clone())?;
    Ok(TopicPage { topics: rows(&call, &topics).await?, cursor })
}

async fn get(call: Call) -> Result<TopicDetails, ApiError> {
    let service = call.service()?;
    let topic = service.topics().topic(call.path("topic")).await?;
    let listed = rows(&call, std::slice::from_ref(&topic)).await?.remove(0);
    let other_subscriptions = service.topics().other_subscriptions(&topic).await?;
    Ok(TopicDetails { listed, traffic: service.monitor().topic_traffic(&topic).await?, other_subscriptions })
}

/// The topic of the path, as a list has it.
async fn listed(call: &Call) -> Result<ListedTopic, ApiError> {
    let topic = call.service()?.topics().topic(call.path("topic")).await?;
    Ok(rows(call, &[topic]).await?.remove(0))
}

/// Of another team's topic, a team sees only the grants that it has itself.
async fn rows(call: &Call, topics: &[Arc<Topic>]) -> Result<Vec<ListedTopic>, ApiError> {
    let rows = call.service()?.topics().topic_rows(topics).await?;
    let shown = |(mut row, topic): (TopicRow, &Arc<Topic>)| {
        let is_own = call.acts_for(topic.namespace());
        row.grants.retain(|grant| is_own || call.acts_for(grant.namespace.as_deref()));
        ListedTopic { row, created_by: view::created_by(&topic.labels), closed: topic.is_leaving() }
    };
    Ok(rows.into_iter().zip(topics).map(shown).collect())
}

async fn all_subscriptions(call: Call) -> Result<SubscriptionList, ApiError> {
    subscription_page(&call, None).await
}

async fn subscriptions(call: Call) -> Result<SubscriptionList, ApiError> {
    subscription_page(&call, Some(call.path("topic"))).await
}

async fn subscription_page(call: &Call, topic: Option<&str>) -> Result<SubscriptionList, ApiError> {
    let service = call.service()?;
    let mut all = service.topics().subscriptions(topic).await?;
    if call.query.flag("failing") {
        all = service.topics().failing(all).await?;
    }
    let (parked, suspended) = (call.query.flag("parked"), call.query.flag("suspended"));
    if parked || suspended {
        let is_wanted = |status: &SubscriptionStatus| {
            (!parked || status.parked > 0) && (!suspended || status.suspended_since_ms.is_some())
        };
        let mut wanted = Vec::new();
        // A status has a copy of its filter, so only a page of them exists at a time.
        for part in all.chunks(QUEUES_PAGE_MAX) {
            let statuses = service.topics().subscription_statuses(part).await?;
            wanted.extend(
                part.iter().zip(statuses).filter(|(_, status)| is_wanted(status)).map(|(one, _)| one.clone()),
            );
        }
        all = wanted;
    }
    // A space sorts before every character of a name, so the keys are in the order of the list.
    let (found, cursor) = page(all, &call.query, |one| format!("{} {}", one.topic_name, one.name))?;
    Ok(SubscriptionList { subscriptions: service.topics().subscription_statuses(&found).await?, cursor })
}

async fn subscription(call: Call) -> Result<SubscriptionStatus, ApiError> {
    Ok(call.service()?.topics().subscription_statuses(&[named(&call).await?]).await?.remove(0))
}

async fn outbox(call: Call) -> Result<MessageList, ApiError> {
    let (query, order) = messages::read_query(&call.query, call.shows_bodies())?;
    let subscription = named(&call).await?;
    Ok(call.service()?.triage().list_outbox(&subscription, query, order).await?)
}

async fn test_filters(call: Call) -> Result<FilterResults, ApiError> {
    let FilterTest { message, filter } =
        call.json(r#"{"message": {"body": {"text": …}, "attributes", "tags", "routingKey"}, "filter"}"#)?;
    let message = content::sample(message).map_err(invalid)?;
    let topic = call.service()?.topics().topic(call.path("topic")).await?;
    let results = call.service()?.topics().test_filters(&topic, &message, filter.as_ref()).await?;
    Ok(FilterResults { results })
}

pub(super) async fn named(call: &Call) -> Result<Arc<Subscription>, ApiError> {
    Ok(call
        .service()?
        .topics()
        .subscription(call.path("topic"), SubscriptionKey::Name(call.path("name")))
        .await?)
}

/// One page of items that are sorted by `key`, and the cursor of the next.
fn page<T>(
    items: Vec<T>,
    query: &Query,
    key: impl Fn(&T) -> String,
) -> Result<(Vec<T>, Option<String>), ApiError> {
    let start = query.after()?.map_or(0, |after| items.partition_point(|item| key(item) <= after));
    let search = query.search().to_ascii_lowercase();
    let mut matching =
        items.into_iter().skip(start).filter(|item| key(item).to_ascii_lowercase().contains(&search));
    let page = Vec::from_iter(matching.by_ref().take(query.limit()));
    let cursor = matching.next().and(page.last()).map(|last| cursor_after(key(last)));
    Ok((page, cursor))
}

impl From<TopicError> for ApiError {
    fn from(error: TopicError) -> Self {
        let (status, code) = match error {
            TopicError::Service(error) => return error.into(),
            TopicError::SubscriptionMissing => (StatusCode::NOT_FOUND, "subscription_not_found"),
            _ => match error.class() {
                Class::Missing => (StatusCode::NOT_FOUND, "topic_not_found"),
                Class::Exists => (StatusCode::CONFLICT, "topic_exists"),
                Class::Invalid => (StatusCode::BAD_REQUEST, "invalid_body"),
                Class::Denied | Class::Conflict | Class::OverLimit => (StatusCode::CONFLICT, "refused"),
                Class::Throttled | Class::Unavailable => (StatusCode::SERVICE_UNAVAILABLE, "busy"),
                Class::Unknown => (StatusCode::SERVICE_UNAVAILABLE, "unknown"),
                Class::Internal => (StatusCode::INTERNAL_SERVER_ERROR, "internal"),
            },
        };
        Self::new(status, code, error.to_string())
    }
}

#[cfg(test)]
mod tests {
    use cmq_service::testing::topics::{message, publish, subscribe, topic};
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
        let mut described = broker.get("topics/t").await;
        let traffic = described.as_object_mut().unwrap().remove("traffic").unwrap();
        assert_eq!(traffic["published"], 0);
        assert_eq!((status, &declared["topics"][0]["done"]), (200, &described));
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
