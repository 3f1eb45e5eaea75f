//! Archives and replays in manifests.

use cmq_admin::topics::{Archive, ReplaySpan};
use cmq_service::testing::topics::{message, publish};
use cmq_topics::SubscriptionKey;

use super::stage::{Stage, objects};
use super::*;

const TOPIC: &str = "Topic t archive: {retentionSeconds: 86400}";
const REPLAY: &str =
    "Subscription s topicRef: {name: t}, queueRef: {name: q}, replay: {from: '2020-01-01T00:00:00Z'}";

/// A broker with this topic, whose archive has one message.
async fn archived(topic: &str) -> Stage {
    let stage = Stage::new(&objects(&[topic])).await;
    publish(&stage.service, "t", message("early")).await.unwrap();
    stage
}

async fn archive(stage: &Stage) -> Option<Archive> {
    stage.service.topics().all().await.unwrap().first()?.settings.archive
}

#[tokio::test]
async fn a_replay_comes_with_its_topic_but_not_without_an_archive() {
    let stage = Stage::new(&objects(&["Queue q"])).await;
    let refused = stage.apply_as_script(&objects(&["Queue q", "Topic t", REPLAY])).await;
    let problem = refused.objects.iter().find_map(|step| step.problem.as_deref()).unwrap();
    assert!(!refused.applied && problem.contains("has no archive"), "{problem}");

    let together = stage.apply_as_script(&objects(&["Queue q", TOPIC, REPLAY])).await;
    assert!(together.applied && together.objects.iter().all(|step| step.problem.is_none()), "{together:?}");
    stage.end().await;
}

#[tokio::test]
async fn a_declared_replay_is_ordered_once() {
    let stage = archived(TOPIC).await;
    let (topics, key) = (stage.service.topics(), SubscriptionKey::Name("default.s"));
    let ordered_after = async |subscription: &str| {
        let report = stage.apply_as_script(&objects(&["Queue q", TOPIC, subscription])).await;
        assert!(report.applied && report.objects.iter().all(|step| step.problem.is_none()), "{report:?}");
        topics.subscription("t", key).await.unwrap().replay_span().map(|span| span.from_ms)
    };
    assert_eq!(ordered_after(REPLAY).await, Some(1_577_836_800_000));
    topics.cancel_replay("t", key).await.unwrap();
    assert_eq!(ordered_after(REPLAY).await, None);

    topics.replay("t", key, ReplaySpan { from_ms: 7, ..ReplaySpan::default() }).await.unwrap();
    let without = "Subscription s topicRef: {name: t}, queueRef: {name: q}, deletionPolicy: Delete";
    let renamed = REPLAY.replace("Subscription s", "Subscription renamed");
    for manifest in [REPLAY, without, REPLAY, &renamed] {
        assert_eq!(ordered_after(manifest).await, Some(7), "{manifest}");
    }
    assert_eq!(ordered_after(&renamed.replace("2020", "2021")).await, Some(1_609_459_200_000));
    stage.end().await;
}

#[tokio::test]
async fn an_archive_keeps_less_only_with_consent() {
    for (less, expected) in [
        ("Topic t!archive", None),
        ("Topic t archive: {retentionSeconds: 3600}", Some(Archive::keeping(3_600))),
        (
            "Topic t archive: {retentionSeconds: 86400, maxBytes: 4194304}",
            Some(Archive { max_bytes: Some(4 << 20), ..Archive::keeping(86_400) }),
        ),
    ] {
        let (stage, less) = (archived(TOPIC).await, objects(&[less]));
        let refused = stage.apply_as_script(&less).await;
        assert_eq!((refused.applied, refused.objects[0].drops), (false, 1));
        assert_eq!(stage.follow(&less, GRACE_DEFAULT).await.held.get(), 1);
        assert_eq!(archive(&stage).await, Some(Archive::keeping(86_400)));
        stage.follow(&less, Duration::ZERO).await;
        assert_eq!(archive(&stage).await, expected);
        stage.end().await;
    }
}

#[tokio::test]
async fn a_topic_takes_its_archive_along_only_by_its_policy() {
    let (stage, without) = (archived(TOPIC).await, objects(&["Queue q"]));
    assert_eq!(stage.follow(&without, Duration::ZERO).await.pending.get(), 1);
    assert_eq!(stage.state().await, "q=0@q t=0@t");

    stage.follow(&objects(&["Queue q", &format!("{TOPIC}, deletionPolicy: Delete")]), Duration::ZERO).await;
    assert!(!stage.apply_as_script(&without).await.applied);
    assert_eq!(stage.follow(&without, GRACE_DEFAULT).await.held.get(), 1);
    assert_eq!(stage.state().await, "q=0@q t=0@t");
    stage.follow(&without, Duration::ZERO).await;
    assert_eq!(stage.state().await, "q=0@q");
    stage.end().await;
}
