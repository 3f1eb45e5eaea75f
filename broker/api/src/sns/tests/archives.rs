//! `ArchivePolicy` and `ReplayPolicy`, as Amazon documents them.

use std::time::Duration;

use cmq_base::testing::{SOON, until};
use cmq_engine::catalogue::Realm;
use cmq_topics::envelope::timestamp;
use cmq_topics::{Archive, ReplaySpan, SubscriptionKey, TopicError};
use serde_json::{Value, json};
use tokio::time::{sleep, timeout};

use super::{QUEUE, TOPIC, assert_refused, attributes, call, set, subscribed, text};
use crate::testing::{Broker, encode};

const FIFO_TOPIC: &str = "TopicArn=arn:aws:sns:r:0:t.fifo";
const MONTH: &str = r#"{"MessageRetentionPeriod": "30"}"#;
const LONG_AGO: &str = "2020-01-01T00:00:00Z";

fn entries(given: &[(&str, &str)]) -> String {
    let entry = |(nth, (name, value)): (u32, &(&str, &str))| {
        format!("&Attributes.entry.{nth}.key={name}&Attributes.entry.{nth}.value={}", encode(value))
    };
    Vec::from_iter((1..).zip(given).map(entry)).concat()
}

fn starting_at(point: &str) -> String {
    json!({"PointType": "Timestamp", "StartingPoint": point}).to_string()
}

fn dispatch(broker: &Broker) {
    tokio::spawn(broker.service.clone().run(|_, _| async {}, broker.stop.subscribe()));
}

async fn set_archive(broker: &Broker, policy: &str) {
    call(broker, &set("Topic", TOPIC, "ArchivePolicy", policy)).await.unwrap();
}

async fn of_topic(broker: &Broker, topic: &str) -> Value {
    attributes(broker, &format!("GetTopicAttributes&{topic}")).await
}

async fn of_subscription(broker: &Broker, subscription: &str) -> Value {
    attributes(broker, &format!("GetSubscriptionAttributes&{subscription}")).await
}

/// Orders a replay, and waits for its end.
async fn replay(broker: &Broker, subscription: &str, policy: &str) {
    call(broker, &set("Subscription", subscription, "ReplayPolicy", policy)).await.unwrap();
    let completed = async {
        loop {
            match of_subscription(broker, subscription).await["ReplayStatus"].as_str() {
                Some("Completed") => break,
                Some("Pending" | "In progress") => sleep(Duration::from_millis(20)).await,
                other => panic!("ReplayStatus is {other:?}"),
            }
        }
    };
    timeout(SOON, completed).await.unwrap();
}

/// Receives and deletes the next envelope.
async fn next(broker: &Broker, queue: &str) -> Value {
    let receive = async {
        loop {
            let asked = json!({"QueueUrl": queue, "WaitTimeSeconds": 20, "VisibilityTimeout": 600});
            if let Some(message) = broker.sqs("ReceiveMessage", asked).await.unwrap().pointer("/Messages/0") {
                break message.clone();
            }
        }
    };
    let message = timeout(SOON, receive).await.unwrap();
    let handle = json!({"QueueUrl": queue, "ReceiptHandle": message["ReceiptHandle"]});
    broker.sqs("DeleteMessage", handle).await.unwrap();
    message["Body"].as_str().unwrap().parse().unwrap()
}

/// A broker with the topic `t.fifo`, which has an archive, and the queue `q.fifo`.
struct Fifo(Broker);

impl Fifo {
    async fn start() -> Self {
        let broker = Broker::open().await;
        dispatch(&broker);
        let queue = json!({"QueueName": "q.fifo", "Attributes": {"FifoQueue": "true"}});
        broker.sqs("CreateQueue", queue).await.unwrap();
        let given = [("FifoTopic", "true"), ("ContentBasedDeduplication", "true"), ("ArchivePolicy", MONTH)];
        call(&broker, &format!("CreateTopic&Name=t.fifo{}", entries(&given))).await.unwrap();
        Self(broker)
    }

    async fn subscribe(&self, given: &[(&str, &str)]) -> Result<String, String> {
        let response = call(&self.0, &format!("Subscribe&{FIFO_TOPIC}&{QUEUE}.fifo{}", entries(given))).await;
        response.map(|xml| format!("SubscriptionArn={}", text(&xml, "SubscriptionArn")))
    }

    async fn publish(&self, message: &str) {
        let form = format!("Publish&{FIFO_TOPIC}&MessageGroupId=g&Message={}", encode(message));
        call(&self.0, &form).await.unwrap();
    }

    /// Checks the next messages, and whether each is marked as replayed.
    async fn expect(&self, messages: &[(&str, bool)]) {
        for &(message, is_replayed) in messages {
            let envelope = next(&self.0, "q.fifo").await;
            assert_eq!(envelope["Message"], message);
            assert_eq!(envelope["Replayed"].as_bool(), is_replayed.then_some(true), "{message}");
        }
    }
}

#[tokio::test]
async fn an_archive_policy_reads_back_as_it_was_set() {
    let (broker, _) = subscribed().await;
    let before = of_topic(&broker, TOPIC).await;
    set_archive(&broker, "").await;
    set_archive(&broker, MONTH).await;
    let beginning = of_topic(&broker, TOPIC).await["BeginningArchiveTime"].as_str().unwrap().to_owned();
    assert!(LONG_AGO < beginning.as_str() && beginning.len() == timestamp(0).len(), "{beginning}");
    for policy in [r#"{"MessageRetentionPeriod":365}"#, r#"{"MessageRetentionPeriod":1}"#, MONTH] {
        set_archive(&broker, policy).await;
        let shown = of_topic(&broker, TOPIC).await;
        assert_eq!(shown["ArchivePolicy"], policy);
        assert_eq!(shown["BeginningArchiveTime"], beginning);
    }
    for (policy, is_same) in [(r#"{"MessageRetentionPeriod":30}"#, true), ("{}", false), ("", false)] {
        let create = format!("CreateTopic&Name=t{}", entries(&[("ArchivePolicy", policy)]));
        assert_eq!(call(&broker, &create).await.is_ok(), is_same, "{policy}");
    }
    set_archive(&broker, "{}").await;
    assert_eq!(of_topic(&broker, TOPIC).await, before);
}

#[tokio::test]
async fn a_policy_changes_only_the_retention_of_an_archive() {
    let (broker, _) = subscribed().await;
    set_archive(&broker, MONTH).await;
    let archive = Archive { retention_seconds: 3_600, max_bytes: Some(1 << 30), shares_history: true };
    let update = broker.service.topics().update_topic("t", |settings, _| {
        settings.archive = Some(archive);
        Ok::<_, TopicError>(())
    });
    update.await.unwrap();
    assert_eq!(of_topic(&broker, TOPIC).await["ArchivePolicy"], r#"{"MessageRetentionPeriod":"1"}"#);
    set_archive(&broker, MONTH).await;
    let topic = broker.service.topics().topic("t").await.unwrap();
    assert_eq!(topic.settings.archive, Some(Archive { retention_seconds: 30 * 86_400, ..archive }));
}

#[tokio::test]
async fn a_bad_policy_is_refused_and_changes_nothing() {
    let (broker, subscription) = subscribed().await;
    let valid = starting_at(LONG_AGO);
    assert_refused(&broker, &set("Subscription", &subscription, "ReplayPolicy", &valid), "archive").await;
    set_archive(&broker, MONTH).await;
    for (policy, reason) in [
        ("", "set {} to delete the archive"),
        ("30", "failed to parse JSON"),
        (r#"{"RetentionPeriod":30}"#, "unknown field"),
        (r#"{"MessageRetentionPeriod":0}"#, "1 to 365 days"),
        (r#"{"MessageRetentionPeriod":"366"}"#, "1 to 365 days"),
        (r#"{"MessageRetentionPeriod":1.5}"#, "1 to 365 days"),
        (r#"{"MessageRetentionPeriod":null}"#, "1 to 365 days"),
    ] {
        assert_refused(&broker, &set("Topic", TOPIC, "ArchivePolicy", policy), reason).await;
    }
    let with = |member: &str| valid.replace('}', &format!(",{member}}}"));
    for (policy, reason) in [
        (r#"{"PointType":"Timestamp"}"#.to_owned(), "missing field `StartingPoint`"),
        (valid.replace("Timestamp", "Horizon"), "PointType must be Timestamp"),
        (starting_at("2020-01-01T00:00:00"), "a time with its zone"),
        (with(r#""EndPoint":"2021-01-01T00:00:00Z""#), "unknown field"),
        (with(r#""EndingPoint":"2019-01-01T00:00:00Z""#), "InvalidParameter"),
    ] {
        assert_refused(&broker, &set("Subscription", &subscription, "ReplayPolicy", &policy), reason).await;
    }
    assert_eq!(of_topic(&broker, TOPIC).await["ArchivePolicy"], MONTH);
    let shown = of_subscription(&broker, &subscription).await;
    assert_eq!((shown.get("ReplayPolicy"), shown.get("ReplayStatus")), (None, None));
}

#[tokio::test]
async fn no_protocol_deletes_a_topic_with_an_archive() {
    let broker = Broker::open().await;
    call(&broker, &format!("CreateTopic&Name=t{}", entries(&[("ArchivePolicy", MONTH)]))).await.unwrap();
    let delete = format!("DeleteTopic&{TOPIC}");
    let reason = "InvalidState: Invalid state: Cannot delete a topic with an ArchivePolicy";
    assert_refused(&broker, &delete, reason).await;
    let said = broker.said("Action=DeleteTopic&topicName=t").await;
    assert!(said.starts_with("4000 ") && said.contains("remove the archive first"), "{said}");

    set_archive(&broker, "{}").await;
    call(&broker, &delete).await.unwrap();
    assert_refused(&broker, &format!("GetTopicAttributes&{TOPIC}"), "NotFound").await;
}

#[tokio::test]
async fn a_cmq_publish_without_a_subscriber_is_kept_by_the_archive() {
    let broker = Broker::open().await;
    dispatch(&broker);
    broker.sqs("CreateQueue", json!({"QueueName": "q"})).await.unwrap();
    call(&broker, "CreateTopic&Name=t").await.unwrap();
    let publish = "Action=PublishMessage&topicName=t&msgBody=m";
    assert_eq!(broker.post(publish).await["code"], 6030);
    set_archive(&broker, MONTH).await;
    assert_eq!(broker.said(publish).await, "0 ");

    let given = entries(&[("ReplayPolicy", &starting_at(LONG_AGO))]);
    call(&broker, &format!("Subscribe&{TOPIC}&{QUEUE}{given}")).await.unwrap();
    assert_eq!(next(&broker, "q").await["Message"], "m");
}

#[tokio::test]
async fn a_new_subscriber_gets_what_passes_its_filter_and_then_live_messages() {
    let fifo = Fifo::start().await;
    let [first, unmatched, second, live, last] = [1, 0, 2, 3, 4].map(|n| json!({"n": n}).to_string());
    for message in [&first, &unmatched, &second] {
        fifo.publish(message).await;
    }
    let beginning = of_topic(&fifo.0, FIFO_TOPIC).await["BeginningArchiveTime"].take();
    let policy = format!(r#"{{ "StartingPoint": {beginning}, "PointType": "Timestamp" }}"#);
    let given = [
        ("ReplayPolicy", policy.as_str()),
        ("FilterPolicy", r#"{"n": [{"numeric": [">", 0]}]}"#),
        ("FilterPolicyScope", "MessageBody"),
    ];
    let subscription = fifo.subscribe(&given).await.unwrap();
    fifo.publish(&live).await;
    fifo.expect(&[(&first, true), (&second, true), (&live, false)]).await;
    assert_eq!(of_subscription(&fifo.0, &subscription).await["ReplayPolicy"], policy);

    // Programs repeat `Subscribe` at each start.
    assert_eq!(fifo.subscribe(&given).await, Ok(subscription));
    let other = fifo.subscribe(&[("ReplayPolicy", &starting_at(LONG_AGO))]).await.unwrap_err();
    assert!(other.contains("already exists with different attributes"), "{other}");
    fifo.publish(&last).await;
    fifo.expect(&[(&last, false)]).await;
}

#[tokio::test]
async fn a_replayed_copy_is_the_original_with_a_mark() {
    let fifo = Fifo::start().await;
    let subscription = fifo.subscribe(&[]).await.unwrap();
    fifo.publish("m").await;
    let mut original = next(&fifo.0, "q.fifo").await;
    original["Replayed"] = true.into();
    for _same_policy in 0..2 {
        replay(&fifo.0, &subscription, &starting_at("2020-01-01T01:00:00.000+01:00")).await;
        assert_eq!(next(&fifo.0, "q.fifo").await, original);
    }
}

#[tokio::test]
async fn an_ending_point_stops_delivery_until_the_next_policy() {
    let fifo = Fifo::start().await;
    let (broker, subscription) = (&fifo.0, fifo.subscribe(&[]).await.unwrap());
    fifo.publish("a").await;
    let end = next(broker, "q.fifo").await["Timestamp"].as_str().unwrap().to_owned();
    until("a later time", || timestamp(broker.service.cluster().clock().0) > end).await;
    let bounded =
        json!({"PointType": "Timestamp", "StartingPoint": LONG_AGO, "EndingPoint": end}).to_string();

    replay(broker, &subscription, &bounded).await;
    fifo.publish("b").await;
    replay(broker, &subscription, &starting_at(&end)).await;
    fifo.publish("c").await;
    fifo.expect(&[("a", true), ("a", true), ("b", true), ("c", false)]).await;

    replay(broker, &subscription, &bounded).await;
    fifo.publish("d").await;
    call(broker, &set("Subscription", &subscription, "ReplayPolicy", "{}")).await.unwrap();
    fifo.publish("e").await;
    fifo.expect(&[("a", true), ("e", false)]).await;
    let shown = of_subscription(broker, &subscription).await;
    assert_eq!((shown.get("ReplayPolicy"), shown.get("ReplayStatus")), (None, None));
}

#[tokio::test]
async fn the_replay_of_a_person_is_no_drift() {
    let fifo = Fifo::start().await;
    let policy = starting_at(LONG_AGO);
    let subscription = fifo.subscribe(&[("ReplayPolicy", &policy)]).await.unwrap();
    let key = SubscriptionKey::Uuid(subscription.rsplit(':').next().unwrap());
    fifo.0.service.topics().replay("t.fifo", key, ReplaySpan::default()).await.unwrap();
    assert_eq!(of_subscription(&fifo.0, &subscription).await["ReplayPolicy"], policy);
    assert_eq!(fifo.subscribe(&[("ReplayPolicy", &policy)]).await, Ok(subscription));
}

#[tokio::test]
async fn a_client_replays_to_a_declared_subscription_but_cannot_end_its_delivery() {
    let broker = Broker::open().await;
    broker.sqs("CreateQueue", json!({"QueueName": "q"})).await.unwrap();
    let object = json!({"namespace": "default", "name": "t"});
    let request = serde_json::from_value(json!({
        "topics": [{"object": object, "topicName": "t", "archive": {"retentionSeconds": 3_600}}],
        "subscriptions": [{"object": object, "topic": object, "target": {"queue": "q"}}],
    }));
    broker.service.topics().declare_topics(Realm::Manifests, &request.unwrap()).await.unwrap();
    let listed = call(&broker, &format!("ListSubscriptionsByTopic&{TOPIC}")).await.unwrap();
    let subscription = format!("SubscriptionArn={}", text(&listed, "SubscriptionArn"));
    let set_policy = |policy: &str| set("Subscription", &subscription, "ReplayPolicy", policy);

    let bounded = json!({"PointType": "Timestamp", "StartingPoint": LONG_AGO, "EndingPoint": LONG_AGO});
    assert_refused(&broker, &set_policy(&bounded.to_string()), "would end delivery").await;
    assert_eq!(of_subscription(&broker, &subscription).await.get("ReplayStatus"), None);
    call(&broker, &set_policy(&starting_at(LONG_AGO))).await.unwrap();
    assert_eq!(of_subscription(&broker, &subscription).await["ReplayStatus"], "Pending");
}
