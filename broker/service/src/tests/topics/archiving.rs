//! What the archive of a topic keeps, and for how long.

use cmq_admin::Body;
use cmq_admin::places::PlaceKind;
use cmq_admin::topics::{ARCHIVE_BYTES_MIN, ARCHIVE_RETENTION_SECONDS};
use cmq_cluster::walk::{BodyPart, MessageQuery, PAGE_MESSAGES_MAX, TriageError};
use cmq_engine::browse::Visited;
use cmq_engine::catalogue::{Role, TopicPut};
use cmq_engine::version::ARCHIVES_SINCE;
use cmq_topics::{
    Archive, ArchiveStatus, Archived, FifoTopic, IfSubscribed, Publication, TopicError, TopicSettings,
};
use cmq_triage::{Action, MessageOrder, PlaceFilter, PlaceId, Selection};

use super::*;

const HOUR: Duration = Duration::from_secs(3_600);

fn an_hour() -> Option<Archive> {
    Some(Archive::keeping(HOUR.as_secs() as u32))
}

async fn set_archive(service: &Service, topic: &str, archive: Option<Archive>) -> Result<(), TopicError> {
    let edit = |settings: &mut TopicSettings, _: &mut Labels| {
        settings.archive = archive;
        Ok(())
    };
    service.topics().update_topic(topic, edit).await
}

async fn archive_status(service: &Service, topic: &str) -> ArchiveStatus {
    service.topics().archive_status(topic).await.unwrap().unwrap()
}

/// All records of an archive, by the time of their publish.
async fn records(service: &Service, topic: &str) -> Vec<Archived> {
    service.cluster().catch_up().await.unwrap();
    let topic = service.topics().topic(topic).await.unwrap();
    let query = MessageQuery { body: BodyPart::Whole, ..MessageQuery::all(PAGE_MESSAGES_MAX) };
    let page = service.cores.cluster.stored_messages(topic.archive_queue().unwrap(), query).await;
    let (page, None) = page.unwrap() else { panic!("the archive has more than one page") };
    let mut records =
        Vec::from_iter(page.iter().map(|it| Archived::read(&it.head, &it.body().unwrap()).unwrap()));
    records.sort_by_key(|record| record.timestamp_ms);
    records
}

async fn archived_bodies(service: &Service, topic: &str) -> Vec<String> {
    let records = records(service, topic).await.into_iter();
    records.map(|record| String::from_utf8(record.message.body.into()).unwrap()).collect()
}

#[tokio::test]
async fn every_broker_archives_from_the_acknowledgement_of_the_setting_on() {
    let nodes = TestNode::start_cluster(3, Rules::default()).await;
    topic(&nodes[0].service, "t").await;
    publish(&nodes[1].service, "t", message("before")).await.unwrap();
    set_archive(&nodes[0].service, "t", an_hour()).await.unwrap();
    let whole = Publication {
        http_body: Some("for endpoints".into()),
        subject: Some("subject".into()),
        tags: vec!["paid".into()],
        ..message("after")
    };
    let published = publish(&nodes[1].service, "t", whole.clone()).await.unwrap();
    assert_eq!(published.matched, 0);
    let kept = records(&nodes[2].service, "t").await.into_iter().map(|record| (record.id, record.message));
    assert_eq!(Vec::from_iter(kept), [(published.id, whole)]);
    assert_eq!(archive_status(&nodes[2].service, "t").await.messages, 1);
}

#[tokio::test]
async fn a_batch_beyond_one_send_is_archived_whole() {
    let (service, _node) = start(1, "t").await;
    set_archive(&service, "t", an_hour()).await.unwrap();
    let texts = Vec::from_iter(["a", "b", "c", "d", "e"].map(|letter| letter.repeat(250_000)));
    let publisher = service.topics().publisher("t").await.unwrap();
    let outcomes = publisher.publish(texts.iter().map(|text| message(text)).collect()).await.unwrap();
    assert!(outcomes.iter().all(Result::is_ok));
    let mut kept = archived_bodies(&service, "t").await;
    kept.sort();
    assert!(kept == texts);
}

#[tokio::test]
async fn a_repeated_fan_out_archives_each_message_once_and_in_order() {
    let (service, _node) = start(3, "t.fifo").await;
    set_archive(&service, "t.fifo", an_hour()).await.unwrap();
    let mut ids = Vec::new();
    for body in ["first", "second", "first"] {
        let structured = Publication { queue_body: Some("for queues".into()), ..message(body) };
        ids.push(publish(&service, "t.fifo", structured).await.unwrap().id);
    }
    let (_keep_open, open) = watch::channel(());
    let id = service.topics().topic("t.fifo").await.unwrap().id;
    let topic = FifoTopic::new(service.cores.topics.copy_sender(), id, open);
    for _ in 0..2 {
        let mut group = topic.receive().await.unwrap().remove(0);
        assert!(topic.fan_out(&mut group).await);
        topic.hold(&group, Duration::ZERO).await;
    }
    assert_eq!(archived_bodies(&service, "t.fifo").await, ["first", "second"]);
    assert_eq!(Vec::from_iter(records(&service, "t.fifo").await.iter().map(|record| record.id)), ids[..2]);
}

#[tokio::test]
async fn records_expire_after_a_year_as_no_loss() {
    let (service, _node) = start_with_clock("t").await;
    let year = *ARCHIVE_RETENTION_SECONDS.end();
    set_archive(&service, "t", Some(Archive::keeping(year))).await.unwrap();
    let created_ms = archive_status(&service, "t").await.beginning_ms;
    publish(&service, "t", message("old")).await.unwrap();
    service.advance_clock(Duration::from_secs(year.into()) - HOUR).await.unwrap();
    publish(&service, "t", message("new")).await.unwrap();
    assert_eq!(archived_bodies(&service, "t").await, ["old", "new"]);
    assert_eq!(archive_status(&service, "t").await.beginning_ms, created_ms);

    service.advance_clock(2 * HOUR).await.unwrap();
    assert_eq!(archived_bodies(&service, "t").await, ["new"]);
    assert!(archive_status(&service, "t").await.beginning_ms > created_ms + HOUR.as_millis() as u64);
    let archive = service.topics().topic("t").await.unwrap().archive_queue().unwrap().id;
    let reading = service.cores.cluster.replica.readings(&[archive]).await.unwrap()[0];
    assert_eq!((reading.expired_in_trash, reading.removals.messages()), (1, 0));
    assert_eq!(removed(&service, RemovalCause::Expired).await, 0);
}

#[tokio::test]
async fn an_archive_that_expires_wholly_can_be_read_in_the_trash_until_it_is_erased() {
    let (service, _node) = start_with_clock("t").await;
    set_archive(&service, "t", an_hour()).await.unwrap();
    let mut published = Vec::new();
    for text in ["Ada", "Bob"] {
        let id = publish(&service, "t", message(text)).await.unwrap().id;
        published.push((id.to_string(), Body::Text(text.into())));
    }
    service.advance_clock(2 * HOUR).await.unwrap();
    assert!(records(&service, "t").await.is_empty());
    let status = archive_status(&service, "t").await;
    assert_eq!((status.messages, status.bytes), (0, 0));
    let lanes = service.cores.cluster.replica.trash_lanes().await.unwrap();
    assert_eq!(lanes.len(), 1, "the sweep sees them");

    let triage = service.triage();
    let places = async || triage.places(PlaceFilter::Topic("t")).await.unwrap().unwrap().places;
    let listed = places().await;
    let shown = Vec::from_iter(listed.iter().map(|it| (it.kind, it.of_topic, it.messages)));
    assert_eq!(shown, [(PlaceKind::Expired, true, 2)]);
    let place = PlaceId::parse(&listed[0].id).unwrap();
    let query = MessageQuery { visited: Visited::ALL, ..MessageQuery::all(PAGE_MESSAGES_MAX) };
    let read = async || {
        let whole = MessageQuery { body: BodyPart::Whole, ..query.clone() };
        let list = triage.list_place(place, whole.into(), MessageOrder::Stored).await.unwrap();
        Vec::from_iter(list.messages.into_iter().map(|it| (it.publish.unwrap().id, it.message.body.unwrap())))
    };
    assert_eq!(read().await, published);

    let undo = triage.step(place, Action::Move(None), query.clone().into()).await;
    assert!(matches!(undo, Err(TriageError::NoWay(way)) if way.contains("cmq export")), "{undo:?}");
    let ada = Selection { search: Some("ada".into()), ..query.clone().into() };
    let erased = triage.step(place, Action::Erase, ada).await.unwrap();
    assert!(erased.done == 1 && erased.wait_ms.is_some(), "a replay may have read it: {erased:?}");
    assert_eq!(read().await, published[1..]);
    assert_eq!(triage.erase_trash(None).await.unwrap().messages, 1);
    assert!(places().await.is_empty());
}

#[tokio::test]
async fn the_oldest_records_of_all_shards_give_way_to_the_size_limit() {
    let dir = tempfile::tempdir().unwrap();
    let config = Config { is_clock_manual: true, ..Config::standalone(3, (1, [7; 32])) };
    let TestNode { service, .. } = &TestNode::start_as(dir.path(), config, Rules::default()).await;
    topic(service, "t").await;
    set_archive(service, "t", an_hour()).await.unwrap();
    for _ in 0..12 {
        service.advance_clock(Duration::from_secs(1)).await.unwrap();
        publish(service, "t", message(&"x".repeat(250_000))).await.unwrap();
    }
    let times = async || Vec::from_iter(records(service, "t").await.iter().map(|record| record.timestamp_ms));
    let all = times().await;
    let limited = an_hour().map(|archive| Archive { max_bytes: Some(ARCHIVE_BYTES_MIN), ..archive });
    set_archive(service, "t", limited).await.unwrap();
    service.cores.topics.trim_archives().await.unwrap();

    assert_eq!(times().await, all[4..]);
    let status = archive_status(service, "t").await;
    assert!(status.messages == 8 && status.bytes <= ARCHIVE_BYTES_MIN, "{status:?}");
    assert!(all[3] < status.beginning_ms && status.beginning_ms <= all[4], "{status:?} {all:?}");
    assert_eq!(removed(service, RemovalCause::Removed).await, 0);
    set_archive(service, "t", an_hour()).await.unwrap();
    assert_eq!(archive_status(service, "t").await, status, "a higher limit brings nothing back");
}

#[tokio::test]
async fn an_archive_outlives_a_restart_and_other_changes_of_its_topic() {
    let dir = tempfile::tempdir().unwrap();
    let node = TestNode::start_in(dir.path(), 1, Rules::default()).await;
    topic(&node.service, "t").await;
    set_archive(&node.service, "t", an_hour()).await.unwrap();
    publish(&node.service, "t", message("before")).await.unwrap();
    node.end().await;

    let TestNode { service, .. } = &TestNode::start_in(dir.path(), 1, Rules::default()).await;
    set_archive(service, "t", an_hour().map(|it| Archive { shares_history: true, ..it })).await.unwrap();
    publish(service, "t", message("after")).await.unwrap();
    assert_eq!(archived_bodies(service, "t").await, ["before", "after"]);
}

#[tokio::test]
async fn an_archive_counts_toward_quota_and_memory_and_keeps_its_topic_until_it_is_removed() {
    let (service, _node) = start(1, "t").await;
    let counted = async || {
        let memory = service.cores.cluster.replica.queue_memory().await.unwrap();
        (charged(&service).await.len(), memory.queues)
    };
    set_archive(&service, "t", an_hour()).await.unwrap();
    assert_eq!(counted().await, (2, 2));
    let delete = || service.topics().delete_topic("t", IfSubscribed::Unsubscribe);
    assert_eq!(delete().await, Err(TopicError::HasArchive("t".into())));

    let under_way = service.topics().publisher("t").await.unwrap();
    set_archive(&service, "t", None).await.unwrap();
    service.cluster().catch_up().await.unwrap();
    assert!(under_way.publish(vec![message("late")]).await.unwrap()[0].is_ok());
    assert_eq!(service.topics().archive_status("t").await, Ok(None));
    assert_eq!(counted().await, (1, 1));
    delete().await.unwrap();
}

#[tokio::test]
async fn a_publish_creates_an_archive_anew_that_a_repair_has_lost() {
    let (service, _node) = start(1, "t").await;
    set_archive(&service, "t", an_hour()).await.unwrap();
    let entry = service.topics().topic("t").await.unwrap().entry.clone();
    let Role::Topic(settings) = entry.role.clone() else { panic!("{entry:?}") };
    let without_queue = TopicPut {
        name: entry.name.clone(),
        revision: Some(entry.revision),
        topic: None,
        attributes: entry.attributes.clone(),
        settings,
        labels: entry.labels.clone(),
        owner: None,
        archive_seconds: None,
    };
    _ = service.cores.topics.put_entry(without_queue).await.unwrap();
    assert_eq!(service.topics().archive_status("t").await, Ok(None));
    publish(&service, "t", message("kept")).await.unwrap();
    assert_eq!(archived_bodies(&service, "t").await, ["kept"]);
}

#[tokio::test]
async fn an_archive_is_refused_beyond_its_bounds_and_until_the_upgrade_is_finished() {
    let dir = tempfile::tempdir().unwrap();
    let old = Config { engines: 1..=ARCHIVES_SINCE - 1, ..Config::standalone(1, (1, [7; 32])) };
    TestNode::start_as(dir.path(), old, Rules::default()).await.end().await;
    let TestNode { service, .. } = &TestNode::start_in(dir.path(), 1, Rules::default()).await;
    topic(service, "t").await;
    assert_eq!(
        set_archive(service, "t", an_hour()).await,
        Err(ServiceError::EngineWaits("an archive").into())
    );
    let role = service.topics().topic("t").await.unwrap().entry.role.clone();
    assert!(matches!(role, Role::Topic(settings) if !settings.0.contains("archive")));

    service.cluster().finish_upgrade().await.unwrap();
    let (least, most) = ARCHIVE_RETENTION_SECONDS.into_inner();
    let tiny = Archive { max_bytes: Some(ARCHIVE_BYTES_MIN - 1), ..Archive::keeping(least) };
    for wrong in [Archive::keeping(least - 1), Archive::keeping(most + 1), tiny] {
        let outcome = set_archive(service, "t", Some(wrong)).await;
        assert!(matches!(outcome, Err(TopicError::Invalid(_))), "{wrong:?}: {outcome:?}");
    }
    set_archive(service, "t", an_hour()).await.unwrap();
}
