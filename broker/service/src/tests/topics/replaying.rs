//! Replays, and their seam with live delivery.

use std::ops::Range;

use cmq_cluster::walk::{MessageQuery, StoredMessage};
use cmq_engine::catalogue::Realm;
use cmq_engine::take::Fate;
use cmq_engine::version::ARCHIVES_SINCE;
use cmq_topics::{
    Archive, Dialect, Format, MessageFilter, Publication, ReplaySpan, ReplayState, ReplayStatus,
    SubscriptionSettings, Target, TopicError, with_replay,
};

use super::*;
use crate::testing::topics::set_bounds;
use crate::tests::dispatch;

const FIFO: &str = "t.fifo";
/// The queue, and its subscription to [`FIFO`].
const ORDERED: &str = "q.fifo";
const RETENTION: Duration = Duration::from_secs(3_600);
const ALL: ReplaySpan = ReplaySpan { from_ms: 0, until_ms: None, ends_delivery: false };

async fn set_retention(service: &Service, topic: &str, retention: Option<Duration>) {
    let change = service.topics().update_topic::<TopicError>(topic, |settings, _| {
        settings.archive = retention.map(|retention| Archive::keeping(retention.as_secs() as u32));
        Ok(())
    });
    change.await.unwrap();
}

fn numbers(range: Range<u32>) -> Vec<String> {
    range.map(|number| number.to_string()).collect()
}

async fn publish_numbers(service: &Service, topic: &str, range: Range<u32>) {
    for body in numbers(range) {
        publish(service, topic, message(&body)).await.unwrap();
    }
}

/// Gives a topic an archive, and fills it.
async fn archive_numbers(service: &Service, topic: &str, range: Range<u32>) {
    set_retention(service, topic, Some(RETENTION)).await;
    publish_numbers(service, topic, range).await;
}

/// Makes a subscription together with the order to replay everything.
async fn subscribe_from_the_start(service: &Service, topic: &str, name: &str, target: Target) {
    let settings = SubscriptionSettings::new(Dialect::Cmq, service.topics().default_origin(), target);
    let labels = with_replay(&Labels::default(), ALL);
    service.topics().subscribe(topic, Some(name), settings, labels).await.unwrap();
}

async fn subscribe_ordered(service: &Service) {
    subscribe_from_the_start(service, FIFO, ORDERED, Target::Queue(ORDERED.into())).await;
}

async fn until_state(service: &Service, topic: &str, name: &str, states: &[ReplayState]) -> ReplayStatus {
    let is_there = |it: &SubscriptionStatus| it.replay.as_ref().is_some_and(|it| states.contains(&it.state));
    until_status(service, topic, name, is_there).await;
    service.topics().replay_status(topic, SubscriptionKey::Name(name)).await.unwrap().unwrap()
}

async fn complete_replay(service: &Service, topic: &str, name: &str, span: ReplaySpan) {
    service.topics().replay(topic, SubscriptionKey::Name(name), span).await.unwrap();
    until_state(service, topic, name, &[ReplayState::Completed]).await;
}

/// The matches of a count, and the records that it has read.
async fn count(service: &Service, topic: &str, name: &str, span: ReplaySpan) -> (u64, u64) {
    let (mut sums, mut cursor) = ((0, 0), None::<String>);
    loop {
        let step = service.topics().count_replay(topic, SubscriptionKey::Name(name), span, cursor.as_deref());
        let step = step.await.unwrap();
        (sums, cursor) = ((sums.0 + step.matched, sums.1 + step.looked_at), step.cursor);
        if cursor.is_none() {
            return sums;
        }
    }
}

/// What [`ORDERED`] gets, until that has had this body.
async fn bodies_until(service: &Service, last: &str) -> Vec<String> {
    let mut all = Vec::new();
    while !all.iter().any(|body| body == last) {
        all.extend(bodies(service, ORDERED, 1).await);
    }
    all
}

/// Starts a replay of two messages into a queue that is full with the message `full`. It runs until the result is dropped.
async fn stall(service: &Service) -> watch::Sender<bool> {
    publish_numbers(service, FIFO, 0..2).await;
    queue(service, ORDERED, 1).await;
    service.queues().send(ORDERED, vec![Outgoing::text("full")]).await.unwrap();
    subscribe_ordered(service).await;
    let dispatchers = dispatch::start(service);
    until_state(service, FIFO, ORDERED, &[ReplayState::InProgress]).await;
    dispatchers
}

#[tokio::test]
async fn a_new_fifo_subscriber_gets_each_message_in_order_while_all_brokers_publish() {
    let nodes = TestNode::start_cluster(3, Rules::default()).await;
    let _dispatchers = Vec::from_iter(nodes.iter().map(|node| dispatch::start(&node.service)));
    let service = &nodes[0].service;
    topic(service, FIFO).await;
    queue(service, ORDERED, ROOMY).await;
    archive_numbers(service, FIFO, 0..20).await;
    let publishes = async {
        for (node, number) in nodes.iter().cycle().zip(20..80) {
            publish_numbers(&node.service, FIFO, number..number + 1).await;
        }
    };
    tokio::join!(publishes, subscribe_ordered(service));
    assert_eq!(bodies(service, ORDERED, 80).await, numbers(0..80));
}

#[tokio::test]
async fn live_messages_wait_for_the_replay_and_only_replayed_ones_are_marked() {
    holds_unless(Fault::LiveOvertakesReplay, async || {
        let (service, _node) = start(3, FIFO).await;
        queue(&service, ORDERED, ROOMY).await;
        archive_numbers(&service, FIFO, 0..2).await;
        subscribe_ordered(&service).await;
        publish_numbers(&service, FIFO, 2..3).await;
        let _dispatchers = dispatch::start(&service);
        let arrived = take(&service, ORDERED, 3).await;
        for copy in &arrived {
            let is_marked = copy.head.attributes.iter().any(|attribute| &*attribute.name == "Replayed");
            assert_eq!(is_marked, copy.body != "2");
        }
        arrived.iter().map(|copy| &copy.body).eq(["0", "1", "2"].iter())
    })
    .await;
}

#[tokio::test]
async fn a_fifo_publish_that_was_matched_before_the_order_and_stored_after_it_arrives() {
    holds_unless(Fault::SeamLeavesGap, async || {
        let (service, _node) = start(1, FIFO).await;
        queue(&service, ORDERED, ROOMY).await;
        archive_numbers(&service, FIFO, 0..1).await;
        let slow = service.topics().publisher(FIFO).await.unwrap();
        subscribe_ordered(&service).await;
        publish_numbers(&service, FIFO, 1..2).await;
        assert_eq!(slow.publish(vec![message("2")]).await.unwrap().remove(0).unwrap().matched, 0);
        publish_numbers(&service, FIFO, 3..4).await;
        let _dispatchers = dispatch::start(&service);
        bodies_until(&service, "3").await == numbers(0..4)
    })
    .await;
}

#[tokio::test]
async fn a_standard_publish_that_has_missed_a_whole_replay_is_not_acknowledged() {
    let (service, _node) = start(1, "t").await;
    queue(&service, "q", ROOMY).await;
    set_retention(&service, "t", Some(RETENTION)).await;
    let slow = service.topics().publisher("t").await.unwrap();
    subscribe_from_the_start(&service, "t", "q", Target::Queue("q".into())).await;
    let _dispatchers = dispatch::start(&service);
    until_state(&service, "t", "q", &[ReplayState::Completed]).await;
    let outcome = slow.publish(vec![message("m")]).await.unwrap().remove(0);
    assert!(matches!(outcome, Err(ServiceError::Busy(_))), "{outcome:?}");
}

#[tokio::test]
async fn each_order_delivers_again_what_a_fifo_queue_has_just_had() {
    holds_unless(Fault::ReplayKeepsWatermark, async || {
        let (service, _node) = start(1, FIFO).await;
        queue(&service, ORDERED, ROOMY).await;
        subscribe(&service, FIFO, ORDERED, |_| ()).await;
        archive_numbers(&service, FIFO, 0..3).await;
        let _dispatchers = dispatch::start(&service);
        complete_replay(&service, FIFO, ORDERED, ALL).await;
        assert_eq!(bodies(&service, ORDERED, 0).await, ["0", "1", "2", "0", "1", "2"]);
        complete_replay(&service, FIFO, ORDERED, ALL).await;
        bodies(&service, ORDERED, 0).await == numbers(0..3)
    })
    .await;
}

#[tokio::test]
async fn a_replay_has_the_matches_of_its_span_with_their_ids_and_timestamps() {
    holds_unless(Fault::ReplayIgnoresFilter, async || {
        let (service, _node) = start_with_clock("t").await;
        set_retention(&service, "t", Some(RETENTION)).await;
        queue(&service, "q", ROOMY).await;
        subscribe(&service, "t", "q", |settings| {
            (settings.format, settings.filter) = (Format::Sns, MessageFilter::Tags(vec!["paid".into()]));
        })
        .await;
        let mut times = Vec::new();
        for tag in ["paid", "paid", "open", "paid", "paid"] {
            times.push(service.advance_clock(Duration::from_secs(1)).await.unwrap());
            publish(&service, "t", Publication { tags: vec![tag.into()], ..message(tag) }).await.unwrap();
        }
        let envelopes = async || {
            let bodies = bodies(&service, "q", 0).await;
            Vec::from_iter(bodies.iter().map(|body| serde_json::from_str::<Value>(body).unwrap()))
        };
        let mut expected = envelopes().await[1..3].to_vec();
        expected.iter_mut().for_each(|envelope| envelope["Replayed"] = json!(true));

        let span = ReplaySpan { from_ms: times[1], until_ms: Some(times[3]), ..ALL };
        let _dispatchers = dispatch::start(&service);
        complete_replay(&service, "t", "q", span).await;
        envelopes().await == expected && count(&service, "t", "q", span).await.0 == 2
    })
    .await;
}

#[tokio::test]
async fn a_start_is_found_without_reading_what_lies_before_it() {
    let (service, _node) = start_with_clock("t").await;
    set_retention(&service, "t", Some(RETENTION)).await;
    let mut times = Vec::new();
    for _ in 0..3 {
        times.push(service.advance_clock(Duration::from_secs(60)).await.unwrap());
        for _ in 0..60 {
            let publisher = service.topics().publisher("t").await.unwrap();
            assert!(publisher.publish(vec![message("m"); 10]).await.unwrap().iter().all(Result::is_ok));
        }
    }
    subscribe(&service, "t", "q", |_| ()).await;
    for (from_ms, messages) in [(0, 1_800), (times[1], 1_200), (times[2], 600), (times[2] + 60_000, 0)] {
        assert_eq!(count(&service, "t", "q", ReplaySpan { from_ms, ..ALL }).await, (messages, messages));
    }
}

#[tokio::test]
async fn a_successor_repeats_no_copy_even_into_a_queue_smaller_than_a_batch() {
    let (service, _node) = start(3, FIFO).await;
    queue(&service, ORDERED, 3).await;
    archive_numbers(&service, FIFO, 0..12).await;
    subscribe_ordered(&service).await;
    publish_numbers(&service, FIFO, 12..13).await;
    let first = dispatch::start(&service);
    let mut arrived = bodies_until(&service, "3").await;
    drop(first);
    let _second = dispatch::start(&service);
    let missing = 13_usize.saturating_sub(arrived.len());
    arrived.extend(bodies(&service, ORDERED, missing).await);
    assert_eq!(arrived, numbers(0..13));
}

#[tokio::test]
async fn a_replay_that_retention_overtakes_fails_and_loses_no_live_message() {
    holds_unless(Fault::OvertakenCompletes, async || {
        let (service, _node) = start_with_clock(FIFO).await;
        let retention = Duration::from_secs(60);
        set_retention(&service, FIFO, Some(retention)).await;
        let _dispatchers = stall(&service).await;
        publish(&service, FIFO, message("live")).await.unwrap();
        service.advance_clock(retention + Duration::from_secs(5)).await.unwrap();
        let end = until_state(&service, FIFO, ORDERED, &[ReplayState::Completed, ReplayState::Failed]).await;
        assert_eq!(bodies_until(&service, "live").await, ["full", "live"]);
        end.failure.is_some_and(|failure| failure.contains("retention"))
    })
    .await;
}

#[tokio::test]
async fn an_erased_record_is_skipped_and_fails_no_replay() {
    let (service, _node) = start(1, FIFO).await;
    set_retention(&service, FIFO, Some(RETENTION)).await;
    let _dispatchers = stall(&service).await;
    let (cluster, topic) = (&service.cores.cluster, service.topics().topic(FIFO).await.unwrap());
    let oldest = cluster.stored_messages(topic.archive_queue().unwrap(), MessageQuery::all(1)).await;
    cluster.take(&StoredMessage::seen(&oldest.unwrap().0), Fate::Erase).await.unwrap();
    // A batch that was read before the erase may still bring the first message.
    bodies_until(&service, "1").await;
    until_state(&service, FIFO, ORDERED, &[ReplayState::Completed]).await;
    complete_replay(&service, FIFO, ORDERED, ALL).await;
    assert_eq!(bodies(&service, ORDERED, 0).await, ["1"]);
}

#[tokio::test]
async fn a_live_message_that_waits_outlasts_a_cancel_a_new_order_and_the_archive() {
    let key = SubscriptionKey::Name(ORDERED);
    for end in [None, Some(ReplayState::Completed), Some(ReplayState::Failed)] {
        let (service, _node) = start(1, FIFO).await;
        set_retention(&service, FIFO, Some(RETENTION)).await;
        let _dispatchers = stall(&service).await;
        publish(&service, FIFO, message("live")).await.unwrap();
        let nothing = ReplaySpan { until_ms: Some(0), ..ALL };
        match end {
            None => service.topics().cancel_replay(FIFO, key).await.unwrap(),
            Some(ReplayState::Failed) => set_retention(&service, FIFO, None).await,
            Some(_) => drop(service.topics().replay(FIFO, key, nothing).await.unwrap()),
        }
        assert_eq!(bodies_until(&service, "live").await.last().unwrap(), "live");
        until_status(&service, FIFO, ORDERED, |it| it.replay.as_ref().map(|it| it.state) == end).await;
        assert!(bodies(&service, ORDERED, 0).await.is_empty(), "{end:?}");
    }
}

#[tokio::test]
async fn a_replay_fails_before_the_live_messages_behind_it_fill_the_backlog() {
    let (service, _node) = start(1, FIFO).await;
    set_bounds(&service, 10, u64::MAX);
    set_retention(&service, FIFO, Some(RETENTION)).await;
    let _dispatchers = stall(&service).await;
    publish_numbers(&service, FIFO, 2..10).await;
    let failed = until_state(&service, FIFO, ORDERED, &[ReplayState::Failed]).await;
    assert!(failed.failure.unwrap().contains("backlog"));
    assert_eq!(bodies_until(&service, "9").await[1..], numbers(2..10));
}

#[tokio::test]
async fn the_outbox_of_a_slow_endpoint_takes_only_half_of_its_bound() {
    let (service, _node) = start(3, "t").await;
    set_bounds(&service, 10, u64::MAX);
    archive_numbers(&service, "t", 10..22).await;
    subscribe_from_the_start(&service, "t", "hook", endpoint("hook")).await;
    let (mut outboxes, _stop) = intercept(&service);
    let (outbox, _) = outboxes.recv().await.unwrap();
    until_status(&service, "t", "hook", |it| it.backlog == 5).await;
    let mut pushed = Vec::new();
    while pushed.len() < 12 {
        assert!(status(&service, "t", "hook").await.backlog <= 5);
        let leased = next(&outbox).await;
        pushed.push(String::from_utf8(leased.message.body.to_vec()).unwrap());
        outbox.ack(leased).await;
    }
    pushed.sort();
    assert_eq!(pushed, numbers(10..22));
    until_state(&service, "t", "hook", &[ReplayState::Completed]).await;
}

#[tokio::test]
async fn an_ending_point_ends_delivery_until_a_cancel_and_a_change_of_settings_keeps_it() {
    let (service, _node) = start_with_clock("t").await;
    set_retention(&service, "t", Some(RETENTION)).await;
    subscribe(&service, "t", "q", |_| ()).await;
    let (key, now_ms) = (SubscriptionKey::Name("q"), service.cores.cluster.clock().0);
    let span = ReplaySpan { until_ms: Some(now_ms), ends_delivery: true, ..ALL };
    service.topics().replay("t", key, span).await.unwrap();
    let change = service.topics().update_subscription::<TopicError>("t", key, |settings, labels| {
        (settings.format, *labels) = (Format::Sns, Labels::default());
        Ok(())
    });
    change.await.unwrap();
    let matched = async || publish(&service, "t", message("m")).await.unwrap().matched;
    assert_eq!(matched().await, 1);
    service.advance_clock(Duration::from_secs(1)).await.unwrap();
    assert_eq!(matched().await, 0);
    service.topics().cancel_replay("t", key).await.unwrap();
    assert_eq!(matched().await, 1);
}

#[tokio::test]
async fn another_team_replays_only_what_came_after_it_subscribed_unless_the_topic_shares_more() {
    let (service, _node) = start_with_clock("other").await;
    let declare = async |list: &str, item: Value| {
        let request = serde_json::from_value(json!({list: [item]})).unwrap();
        let response = service.topics().declare_topics(Realm::Cluster, &request).await.unwrap();
        assert_eq!(response.problems().count(), 0, "{response:?}");
    };
    let object = json!({"namespace": "shop", "name": "t"});
    let topic = |shares_history| {
        let archive = Archive { shares_history, ..Archive::keeping(3_600) };
        json!({"object": object, "topicName": "t", "subscribers": ["bank"], "archive": archive})
    };
    declare("topics", topic(false)).await;
    publish_numbers(&service, "t", 0..2).await;
    service.advance_clock(Duration::from_secs(1)).await.unwrap();
    for namespace in ["shop", "bank"] {
        let (own, target) = (json!({"namespace": namespace, "name": "s"}), endpoint(namespace));
        declare("subscriptions", json!({"object": own, "topic": object, "target": target})).await;
    }
    publish_numbers(&service, "t", 2..3).await;
    let matches = async |name: &str| count(&service, "t", name, ALL).await.0;
    assert_eq!((matches("shop.s").await, matches("bank.s").await), (3, 1));
    let ordered = service.topics().replay("t", SubscriptionKey::Name("bank.s"), ALL).await.unwrap();
    assert_eq!(ordered.span.from_ms, subscription(&service, "t", "bank.s").await.created_ms);
    declare("topics", topic(true)).await;
    assert_eq!(matches("bank.s").await, 3);

    // What was published while the team was revoked stays out of its reach.
    let mut revoking = topic(false);
    revoking["subscribers"] = json!([]);
    declare("topics", revoking).await;
    publish_numbers(&service, "t", 3..5).await;
    let refused = service.topics().count_replay("t", SubscriptionKey::Name("bank.s"), ALL, None).await;
    assert!(matches!(refused, Err(TopicError::Forbidden(_))), "{refused:?}");
    cmq_topics::dispatch::catch_up(&service.cores.topics).await;
    service.advance_clock(Duration::from_secs(1)).await.unwrap();
    declare("topics", topic(false)).await;
    cmq_topics::dispatch::catch_up(&service.cores.topics).await;
    let own = json!({"namespace": "bank", "name": "s"});
    declare("subscriptions", json!({"object": own, "topic": object, "target": endpoint("moved")})).await;
    service.advance_clock(Duration::from_secs(1)).await.unwrap();
    publish_numbers(&service, "t", 5..6).await;
    assert_eq!((matches("shop.s").await, matches("bank.s").await), (6, 1));
}

#[tokio::test]
async fn an_order_that_cannot_work_is_refused_with_its_reason() {
    let refusal = async |service: &Service, span: ReplaySpan| {
        service.topics().replay("t", SubscriptionKey::Name("q"), span).await.unwrap_err().to_string()
    };
    let (service, _node) = start(1, "t").await;
    subscribe(&service, "t", "q", |_| ()).await;
    assert!(refusal(&service, ALL).await.contains("has no archive"));
    set_retention(&service, "t", Some(RETENTION)).await;
    let backwards = ReplaySpan { from_ms: 2, until_ms: Some(1), ..ALL };
    assert!(refusal(&service, backwards).await.contains("ends before it starts"));

    let dir = tempfile::tempdir().unwrap();
    let config = Config { engines: 1..=ARCHIVES_SINCE - 1, ..Config::standalone(1, (1, [7; 32])) };
    let old = TestNode::start_as(dir.path(), config, Rules::default()).await;
    topic(&old.service, "t").await;
    subscribe(&old.service, "t", "q", |_| ()).await;
    assert!(refusal(&old.service, ALL).await.contains("needs engine version 6"));
    old.service.topics().cancel_replay("t", SubscriptionKey::Name("q")).await.unwrap();
}
