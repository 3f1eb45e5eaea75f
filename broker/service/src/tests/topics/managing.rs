//! Creating, changing and deleting by clients.

use cmq_admin::DeduplicationScope;
use cmq_admin::topics::{Archive, HttpTarget, MessageFilter, Retry, Target};
use cmq_cluster::types::{IfInUse, Outgoing};
use cmq_topics::{Dialect, IfSubscribed, SubscriptionKey, SubscriptionSettings, TopicError, TopicSettings};
use futures_util::future::join_all;

use super::*;
use crate::tests::dispatch;
use crate::tests::topics::start;

#[tokio::test]
async fn no_call_about_queues_reaches_a_hidden_one() {
    let (service, node) = start(1, "t").await;
    subscribe(&service, "t", "s", |_| ()).await;
    assert_eq!(service.queues().queue_count(), 0);
    for name in ["topic:t", "subscription:t:s"] {
        let missing = Err(ServiceError::QueueMissing(name.into()));
        assert_eq!(service.queues().send(name, vec![Outgoing::text("m")]).await.map(drop), missing);
        assert_eq!(service.queues().purge_queue(name).await, missing);
        assert_eq!(service.queues().delete_queue(name, IfInUse::Unbind).await, missing);
    }
    node.end().await;
}

#[tokio::test]
async fn concurrent_calls_make_one_subscription_and_lose_no_change() {
    let (service, node) = start(1, "t").await;
    let settings =
        SubscriptionSettings::new(Dialect::Sns, service.topics().default_origin(), Target::Queue("q".into()));
    let made =
        join_all((0..5).map(|_| service.topics().subscribe("t", None, settings.clone(), Labels::default())))
            .await;
    assert_eq!(made.into_iter().map(Result::unwrap).filter(|made| made.is_new).count(), 1);
    let tag = |number: u8| {
        service.topics().update_topic::<TopicError>("t", move |_, labels| {
            *labels = labels.with(&[(number.to_string().into(), Some("tag".into()))]);
            Ok(())
        })
    };
    assert_eq!(join_all((0..5).map(tag)).await, vec![Ok(()); 5]);
    assert_eq!(service.topics().topic("t").await.unwrap().labels.iter().count(), 5);

    assert_eq!(
        service.topics().delete_topic("t", IfSubscribed::Refuse).await,
        Err(TopicError::TopicInUse("t".into()))
    );
    service.topics().delete_topic("t", IfSubscribed::Unsubscribe).await.unwrap();
    topic(&service, "t").await;
    assert!(service.cores.topics.index.subscriptions().is_empty());
    node.end().await;
}

#[tokio::test]
async fn bad_settings_are_refused_with_what_is_wrong() {
    let (service, node) = start(1, "t").await;
    topic(&service, "t.fifo").await;
    let to = |target| SubscriptionSettings::new(Dialect::Sns, service.topics().default_origin(), target);
    let filtered = |filter| SubscriptionSettings { filter, ..to(endpoint("")) };
    for (topic, settings, says) in [
        ("t", to(Target::Queue("q.fifo".into())), "needs a FIFO topic"),
        ("t", to(Target::Queue("topic:t".into())), "the name of a queue"),
        ("t", to(Target::Http(HttpTarget::default())), "must begin with http://"),
        ("t", to(endpoint(&"x".repeat(50_000))), "48 KiB"),
        ("t.fifo", to(endpoint("")), "only to queues"),
        ("t", filtered(MessageFilter::BindingKeys(vec!["#".into()])), "filters by tags"),
        ("t", filtered(MessageFilter::BodyPolicy("{".into())), "JSON"),
    ] {
        let error = service
            .topics()
            .subscribe(topic, None, settings, Labels::default())
            .await
            .unwrap_err()
            .to_string();
        assert!(error.contains(says), "{error}");
    }
    assert!(service.topics().subscriptions(None).await.unwrap().is_empty());
    node.end().await;
}

#[test]
fn stored_settings_stay_readable() {
    let topic = r#"{"fifo":"MessageGroup","contentBasedDeduplication":true,"filterType":"RoutingKey","maxMessageBytes":2048,
        "signsForQueues":true,"delivery":{"retry":"backoff"},"disablesOverrides":false,"publishers":["a"],"subscribers":[]}"#;
    let topic: TopicSettings = serde_json::from_str(topic).unwrap();
    assert_eq!(
        (topic.fifo, topic.delivery.retry),
        (Some(DeduplicationScope::MessageGroup), Some(Retry::Backoff))
    );
    let subscription = r#"{"dialect":"Sns","origin":{"region":"r","account":"1","baseUrl":"u"},"target":{"queue":"q"},"format":"Raw",
        "filter":{"tags":["a"]},"delivery":{},"deadLetterQueue":"dead","isPaused":false,"isPending":false}"#;
    let subscription: SubscriptionSettings = serde_json::from_str(subscription).unwrap();
    assert_eq!(subscription.dead_letter_queue.as_deref(), Some("dead"));
}

#[tokio::test]
async fn a_client_subscription_that_is_deleted_if_empty_delivers_its_backlog_first() {
    let (service, _node) = start(1, "t").await;
    subscribe(&service, "t", "q", |_| ()).await;
    publish(&service, "t", message("before")).await.unwrap();
    let policy = cmq_admin::topics::SubscriptionDeletion::DeleteIfEmpty;
    assert!(!service.topics().unsubscribe_with("t", SubscriptionKey::Name("q"), policy).await.unwrap());
    publish(&service, "t", message("after")).await.unwrap();
    queue(&service, "q", ROOMY).await;
    let _dispatchers = dispatch::start(&service);
    until("the subscription is gone", || service.cores.topics.index.subscriptions().is_empty()).await;
    assert_eq!(bodies(&service, "q", 1).await, ["before"]);
}

#[tokio::test]
async fn the_upkeep_of_archives_visits_no_other_topic() {
    let (service, _node) = start(1, "plain").await;
    topic(&service, "t").await;
    for (archive, expected) in [(Some(Archive::keeping(60)), vec!["t"]), (None, Vec::new())] {
        let edit = |settings: &mut TopicSettings, _: &mut Labels| {
            settings.archive = archive;
            Ok::<_, TopicError>(())
        };
        service.topics().update_topic("t", edit).await.unwrap();
        service.cluster().catch_up().await.unwrap();
        let visited = service.cores.topics.index.topics_with_archive();
        assert_eq!(Vec::from_iter(visited.iter().map(|topic| topic.name.as_str())), expected);
    }
}
