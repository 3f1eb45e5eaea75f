//! Whatever `bank` subscribes to a topic of `shop`, it fails no publish and takes no more than its share.

use cmq_admin::DeduplicationScope;
use cmq_admin::topics::Format;
use cmq_base::answers::{ANSWERS_BYTES_MIN, AnswerShare};
use cmq_base::testing::Memory;
use cmq_engine::head::{Attribute, AttributeValue};
use cmq_engine::limits::tenant_share;
use cmq_queues::quotas::Policy;
use cmq_topics::envelope::attributes_json;
use cmq_topics::{Publication, SubscriptionKey, TopicError};
use cmq_triage::MessageOrder;

use super::*;
use crate::Service;
use crate::tests::dispatch;
use crate::tests::topics::parking::everything;

const MIB: usize = 1 << 20;

/// A topic with shared names, and the queues `q` and `dead` of `bank`.
async fn start_teams(name: &str) -> (Service, (TestNode, tempfile::TempDir)) {
    let (service, node) = start_shared().await;
    let mut item = json!({"object": object("shop", "t"), "topicName": name, "subscribers": ["bank"], "maxMessageBytes": MIB});
    if name == "t.fifo" {
        (item["fifo"], item["contentBasedDeduplication"]) = (json!(DeduplicationScope::Queue), true.into());
    }
    declare(&service, Realm::Cluster, "topics", item).await;
    let mut queues = ["q", "dead"].map(|name| wanted("bank", name));
    queues[0].definition.settings.max_message_bytes = MIB as u32;
    assert_eq!(
        service.declarations().declare_queues(Realm::Cluster, &queues, Leaving::Others).await.problems,
        []
    );
    (service, node)
}

/// Each has 11 bytes.
fn attributes(count: usize) -> Vec<Attribute> {
    let attribute = |at| Attribute {
        name: format!("a{at:03}").into(),
        data_type: "String".into(),
        value: AttributeValue::Text("v".into()),
    };
    (0..count).map(attribute).collect()
}

/// Waits until one copy is parked, and returns what a peek shows of it.
async fn parked(service: &Service, topic: &str) -> String {
    until_status(service, topic, "q", |it| (it.backlog, it.parked) == (0, 1)).await;
    let parker = subscription(service, topic, "q").await;
    format!(
        "{:?}",
        service.triage().parked_messages(&parker, everything(), MessageOrder::Stored).await.unwrap()
    )
}

#[tokio::test]
async fn an_oversize_envelope_with_many_attributes_is_parked_and_can_be_redriven() {
    let surplus = r#"{"a009":{"Type":"String","Value":"v"},"a010":{"Type":"String","Value":"v"}}"#;
    let merged = Attribute {
        name: "MessageAttributes".into(),
        data_type: "String".into(),
        value: AttributeValue::Text(surplus.into()),
    };
    let all = [vec![merged], attributes(9)].concat();
    for (name, format) in
        [("t", Format::Sns), ("t", Format::Raw), ("t", Format::Cmq), ("t.fifo", Format::Sns)]
    {
        let (service, _node) = start_teams(name).await;
        subscribe(&service, name, "q", |it| it.format = format).await;
        let _dispatchers = dispatch::start(&service);
        let largest = MIB - 11 * 11;
        let sized = |bytes| Publication { attributes: attributes(11), ..message(&"\"".repeat(bytes)) };
        publish(&service, name, sized(largest)).await.unwrap();
        assert!(parked(&service, name).await.contains("the others as JSON"));
        service
            .triage()
            .redrive_parked(&subscription(&service, name, "q").await, everything())
            .await
            .unwrap();
        let received = take(&service, "q", 1).await.remove(0);
        assert!(received.body == sized(largest).body);
        assert_eq!(received.head.attributes, all);

        let refusal = TopicError::MessageTooLarge { size: MIB + 1, limit: MIB as u32 };
        let publisher = service.topics().publisher(name).await.unwrap();
        assert_eq!(publisher.publish(vec![sized(largest + 1)]).await.unwrap_err(), refusal);
    }
}

#[tokio::test]
async fn an_empty_raw_copy_is_parked_and_reaches_no_consumer() {
    for name in ["t", "t.fifo"] {
        let (service, _node) = start_teams(name).await;
        subscribe(&service, name, "q", |it| {
            (it.format, it.dead_letter_queue) = (Format::Raw, Some("dead".into()))
        })
        .await;
        let _dispatchers = dispatch::start(&service);
        publish(&service, name, Publication { http_body: Some("hook".into()), ..message("") }).await.unwrap();
        publish(&service, name, message("next")).await.unwrap();
        assert_eq!(bodies(&service, "q", 1).await, ["next"]);
        assert!(parked(&service, name).await.contains("empty body"));
        assert!(bodies(&service, "dead", 0).await.is_empty());
    }
}

/// A message of 1 MiB whose 256 attributes nearly double in JSON.
fn hardest_to_pack() -> Publication {
    let quoted = |plain| Attribute { value: AttributeValue::Text("\"".repeat(4_000).into()), ..plain };
    let attributes = attributes(256).into_iter().map(quoted).collect();
    Publication { attributes, ..message(&"m".repeat(MIB - 256 * 4_010)) }
}

async fn assert_redrives_hardest(service: &Service, topic: &str) {
    assert!(parked(service, topic).await.contains("the others as JSON"));
    service.triage().redrive_parked(&subscription(service, topic, "q").await, everything()).await.unwrap();
    let mut least_memory = AnswerShare::new(Memory::new(ANSWERS_BYTES_MIN));
    let received =
        service.queues().receive("q", 1, Some(SOON), None, &mut least_memory).await.unwrap().remove(0);
    let sent = hardest_to_pack();
    assert!(received.body == sent.body && received.head.attributes[1..] == sent.attributes[..9]);
    assert!(received.head.attributes[0].value.bytes() == attributes_json(&sent.attributes[9..]).as_bytes());
}

#[tokio::test]
async fn a_subscription_does_not_lower_the_largest_message() {
    let namings = [Naming::default(), Naming::PerNamespace];
    for (name, naming) in namings.into_iter().flat_map(|naming| [("t", naming), ("t.fifo", naming)]) {
        let (service, _node) = start_teams(name).await;
        service.queues().set_naming(naming);
        subscribe(&service, name, "q", |it| it.format = Format::Sns).await;
        publish(&service, name, hardest_to_pack()).await.unwrap();
        let _dispatchers = dispatch::start(&service);
        assert_redrives_hardest(&service, name).await;
    }
}

#[tokio::test]
async fn a_format_that_changes_before_the_fan_out_loses_no_large_message() {
    let (service, _node) = start_teams("t.fifo").await;
    subscribe(&service, "t.fifo", "q", |it| it.format = Format::Cmq).await;
    publish(&service, "t.fifo", hardest_to_pack()).await.unwrap();
    let change =
        service.topics().update_subscription::<TopicError>("t.fifo", SubscriptionKey::Name("q"), |it, _| {
            it.format = Format::Sns;
            Ok(())
        });
    change.await.unwrap();
    let _dispatchers = dispatch::start(&service);
    assert_redrives_hardest(&service, "t.fifo").await;
}

#[tokio::test]
async fn copies_take_a_namespace_to_twice_its_quota_and_no_further() {
    let (service, _node) = start_teams("t").await;
    subscribe(&service, "t", "q", |it| it.format = Format::Raw).await;
    service.queues().set_naming(Naming::PerNamespace);
    service.cores.queues.quotas.set_policy(Policy::parse("[{namespace: bank, backlog: 1000}]").unwrap());
    let matched = async || {
        service.cores.topics.measure_backlogs().await.unwrap();
        service.topics().refresh_quota_usage().await;
        service.cores.topics.measure_backlogs().await.unwrap();
        publish(&service, "t", message(&"m".repeat(1_100))).await.unwrap().matched
    };
    assert_eq!([matched().await, matched().await, matched().await], [1, 1, 0]);
    let shown = status(&service, "t", "q").await;
    assert_eq!(shown.missed, 1);
    assert!(shown.failure.unwrap().last_error.contains("twice its quota"));
    take(&service, "q", 1).await;
    assert_eq!(matched().await, 1);
}

#[tokio::test]
async fn concurrent_declarations_stay_within_the_share_of_a_topic() {
    let (service, _node) = start_teams("t").await;
    service.queues().set_naming(Naming::PerNamespace);
    let items = Value::from_iter((0..256).map(|at| declared("bank", &format!("s{at}"), &endpoint(""))));
    let request = serde_json::from_value(json!({"subscriptions": items})).unwrap();
    service.topics().declare_topics(Realm::Cluster, &request).await.unwrap();
    assert_eq!(service.cores.topics.index.subscriptions().len(), tenant_share(256, 0, 1));
}
