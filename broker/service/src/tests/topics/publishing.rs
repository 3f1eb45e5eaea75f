//! What a publish to a standard topic stores, and when it fails.

use cmq_admin::topics::{Format, MessageFilter};
use cmq_engine::attributes::{QueueAttributes, QueueSettings};
use cmq_engine::head::{Attribute, AttributeValue};
use cmq_replication::driver::Config;
use cmq_topics::envelope::key::SigningKey;
use cmq_topics::envelope::testing::generate;
use cmq_topics::{Publication, TopicError, TopicSettings};

use super::*;
use crate::testing::hold_driver;
use crate::tests::dispatch;
use crate::tests::topics::start;
use crate::{Feed, Service};

fn with_attributes(count: usize) -> Publication {
    let attribute = |number| Attribute {
        name: format!("a{number}").into(),
        data_type: "String".into(),
        value: AttributeValue::Text("v".into()),
    };
    Publication {
        attributes: (0..count).map(attribute).collect(),
        trace: Some("Root=1".into()),
        ..message("hello")
    }
}

#[tokio::test]
async fn each_matching_subscription_gets_a_copy_in_its_format() {
    let (service, node) = start(2, "t").await;
    for name in ["raw", "wrapped", "tagged"] {
        queue(&service, name, ROOMY).await;
    }
    subscribe(&service, "t", "raw", |_| ()).await;
    subscribe(&service, "t", "wrapped", |settings| settings.format = Format::Sns).await;
    subscribe(&service, "t", "tagged", |settings| settings.filter = MessageFilter::Tags(vec!["red".into()]))
        .await;

    let red = Publication { tags: vec!["red".into()], ..message("red") };
    let published =
        service.topics().publisher("t").await.unwrap().publish(vec![with_attributes(1), red]).await.unwrap();
    let published = Vec::from_iter(published.into_iter().map(Result::unwrap));
    assert_eq!([published[0].matched, published[1].matched], [2, 3]);

    assert_eq!(bodies(&service, "tagged", 0).await, ["red"]);
    let raw = take(&service, "raw", 0).await.remove(0);
    assert_eq!((&raw.body[..], raw.head.trace.as_deref()), (&b"hello"[..], Some("Root=1")));
    assert_eq!(raw.head.attributes, with_attributes(1).attributes);
    let wrapped = take(&service, "wrapped", 0).await.remove(0);
    let envelope: Value = serde_json::from_slice(&wrapped.body).unwrap();
    assert_eq!(envelope["MessageId"], published[0].id.to_string());
    assert_eq!(envelope["TopicArn"], "arn:aws:sns:us-east-1:000000000000:t");
    assert_eq!(envelope["MessageAttributes"], json!({"a0": {"Type": "String", "Value": "v"}}));
    assert_eq!(wrapped.head.attributes, []);
    node.end().await;
}

/// The first filters use up what a publish may do in place, and the others go on as long work.
#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn costly_filters_all_decide() {
    let (service, node) = start(1, "t").await;
    for number in 0..10 {
        let mut conditions = vec![json!({"wildcard": "*b*a*"}); 6];
        conditions.push(json!(if number % 3 == 0 { "ab7" } else { "other" }));
        let (name, policy) = (format!("q{number}"), json!({"s": conditions}).to_string());
        service
            .declarations()
            .create_queue(&name, Default::default(), Labels::default(), None)
            .await
            .unwrap();
        subscribe(&service, "t", &name, |settings| {
            settings.filter = MessageFilter::BodyPolicy(policy.clone())
        })
        .await;
    }
    let body = json!({"s": Value::from_iter((0..1_500).map(|number| format!("ab{number}")))}).to_string();
    let publisher = service.topics().publisher("t").await.unwrap();
    let costly = Publication { body: body.into(), ..Publication::default() };
    let tested = service.topics().test_filters(publisher.topic(), &costly, None).await.unwrap();
    assert_eq!((tested.len(), tested.iter().filter(|result| result.matches).count()), (10, 4));
    let published = publisher.publish(vec![costly]).await.unwrap().remove(0).unwrap();
    assert_eq!(published.matched, 4);
    assert_eq!(bodies(&service, "q9", 0).await.len(), 1);
    node.end().await;
}

/// The first signatures use up what a publish may do in place, and the others are long work.
#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn each_arn_of_a_topic_has_its_own_signature() {
    let ((service, node), dir) = (start(1, "t").await, tempfile::tempdir().unwrap());
    let key = SigningKey::read(&generate(dir.path(), "sns", "rsa:2048")).unwrap();
    drop(service.topics().signer().watch(key, watch::channel(false).1));
    let sign = service.topics().update_topic("t", |settings: &mut TopicSettings, _: &mut Labels| {
        settings.signs_for_queues = true;
        Ok::<_, TopicError>(())
    });
    sign.await.unwrap();
    for number in 0..10 {
        let name = format!("q{number}");
        queue(&service, &name, ROOMY).await;
        subscribe(&service, "t", &name, |settings| {
            (settings.format, settings.origin.account) = (Format::Sns, format!("{:012}", number % 8));
        })
        .await;
    }
    publish(&service, "t", message("m")).await.unwrap();
    let mut signatures = std::collections::BTreeSet::new();
    for number in 0..10 {
        let body = bodies(&service, &format!("q{number}"), 1).await.remove(0);
        let envelope: Value = serde_json::from_str(&body).unwrap();
        signatures.insert(envelope["Signature"].as_str().unwrap().to_owned());
    }
    assert_eq!(signatures.len(), 8);
    node.end().await;
}

#[tokio::test]
async fn a_publish_is_acknowledged_after_its_last_copy() {
    holds_unless(Fault::EarlyAcknowledgement, async || {
        let (service, node) = start(1, "t").await;
        // These are more copies than are on their way at once.
        for number in 0..20 {
            subscribe(&service, "t", &format!("q{number}"), |_| ()).await;
        }
        publish(&service, "t", message(&"x".repeat(256 << 10))).await.unwrap();
        let copies =
            service.topics().topic_backlog(&service.topics().topic("t").await.unwrap()).await.unwrap();
        node.end().await;
        copies == 20
    })
    .await;
}

#[tokio::test]
async fn a_broker_that_is_behind_publishes_to_a_new_subscription() {
    holds_unless(Fault::StaleSubscriptions, async || {
        let (service, node) = start(1, "t").await;
        let catalogue =
            async || node.handle.query(|driver| driver.catalogue().unwrap().reloaded()).await.unwrap();
        let feed = Feed::default();
        let behind = Service::new(node.handle.clone(), feed.clone(), Rules::default());
        feed.listener()(catalogue().await);
        subscribe(&service, "t", "q", |_| ()).await;
        let (latest, held) = (catalogue().await, hold_driver(&node.handle).await);
        let catch_up = async {
            feed.listener()(latest);
            drop(held);
        };
        let (published, ()) = tokio::join!(biased; publish(&behind, "t", message("m")), catch_up);
        node.end().await;
        published.unwrap().matched == 1
    })
    .await;
}

#[tokio::test]
async fn what_a_queue_can_never_take_is_given_up_alone() {
    let (service, node) = start(1, "t").await;
    queue(&service, "q", ROOMY).await;
    queue(&service, "dead", ROOMY).await;
    subscribe(&service, "t", "q", |settings| settings.dead_letter_queue = Some("dead".into())).await;
    let batch = vec![with_attributes(11), message(&"x".repeat(5_000)), message("fits")];
    assert!(
        service
            .topics()
            .publisher("t")
            .await
            .unwrap()
            .publish(batch)
            .await
            .unwrap()
            .iter()
            .all(Result::is_ok)
    );
    assert_eq!(bodies(&service, "q", 0).await, ["fits"]);
    let _dispatchers = dispatch::start(&service);
    assert!(bodies(&service, "dead", 1).await[0].contains("\"a10\""));
    until_status(&service, "t", "q", |it| (it.dead_lettered, it.parked, it.dropped) == (1, 1, 0)).await;
    node.end().await;
}

#[tokio::test]
async fn a_batch_with_too_large_an_envelope_stores_nothing() {
    let (service, node) = start(1, "t").await;
    subscribe(&service, "t", "q", |settings| settings.format = Format::Sns).await;
    let batch = vec![message("small"), message(&"\u{1}".repeat(200_000))];
    let refused = service.topics().publisher("t").await.unwrap().publish(batch).await;
    assert!(matches!(refused, Err(TopicError::MessageTooLarge { limit: 1_048_576, .. })), "{refused:?}");
    assert_eq!(status(&service, "t", "q").await.backlog, 0);
    node.end().await;
}

#[tokio::test]
async fn a_target_beyond_the_memory_budget_counts_as_full() {
    let dir = tempfile::tempdir().unwrap();
    let config = Config { state_bytes: 1, ..Config::standalone(1, (1, [7; 32])) };
    let node = TestNode::start_as(&dir.path().join("data"), config, Rules::default()).await;
    let service = &node.service;
    topic(service, "t").await;
    let attributes = QueueAttributes::from(QueueSettings { delay_seconds: 60, ..QueueSettings::default() });
    service.declarations().create_queue("q", attributes, Default::default(), None).await.unwrap();
    subscribe(service, "t", "q", |_| ()).await;
    publish(service, "t", message("m")).await.unwrap();
    let row = status(service, "t", "q").await;
    assert_eq!((row.backlog, row.failure.unwrap().cause), (1, FailureCause::QueueFull));
    node.end().await;
}
