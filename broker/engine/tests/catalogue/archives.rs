//! The archives of topics.

use cmq_engine::catalogue::{QueueEntry, Role, Settings, TopicCommand, TopicPut, TopicRefusal, TrashCommand};
use cmq_engine::chunk::Pages;
use cmq_engine::command::{Command, NewMessage, Origin};
use cmq_engine::ledger::Removals;
use cmq_engine::message::{BodyRef, QueueEpoch};
use cmq_engine::row::RowKey;
use cmq_engine::shard::Shard;
use cmq_engine::version::{ARCHIVES_SINCE, EngineVersion};

use super::topics::{apply, of_version};
use super::*;

const TOPIC: QueueId = QueueId(0);
const ARCHIVE: QueueId = QueueId(1);

fn named(catalogue: &Catalogue, name: &str) -> Option<QueueEntry> {
    catalogue.queues().find(|entry| &*entry.name == name).map(|entry| QueueEntry::clone(entry))
}

/// Creates the entry of this name, or replaces its present revision.
fn put(catalogue: &Catalogue, name: &str, archive_seconds: Option<u32>) -> TopicPut {
    TopicPut {
        name: name.into(),
        revision: named(catalogue, name).map(|old| old.revision),
        topic: None,
        attributes: QueueAttributes::default(),
        settings: Settings("{}".into()),
        labels: Labels::default(),
        owner: None,
        archive_seconds,
    }
}

fn set_archive(catalogue: &mut Catalogue, seconds: Option<u32>) -> CatalogueOutcome {
    let put = put(catalogue, "topic:t", seconds);
    apply(catalogue, TopicCommand::Put(put.into()))
}

/// Moves the time of the catalogue, by a command that also turns its trash on.
fn pass_to(catalogue: &mut Catalogue, stamp_ms: u64) {
    catalogue
        .apply(&CatalogueCommand::Trash(TrashCommand::KeepFor { seconds: 600 }), stamp_ms)
        .0
        .expect("the trash can be turned on");
}

/// A topic that has kept a minute since stamp 100,000.
fn archiving() -> Catalogue {
    let mut catalogue = of_version(ARCHIVES_SINCE);
    pass_to(&mut catalogue, 100_000);
    assert_eq!(set_archive(&mut catalogue, Some(60)), Ok(Some(TOPIC)));
    catalogue
}

fn beginning_ms(catalogue: &Catalogue) -> Option<u64> {
    named(&restored(catalogue), "archive:t")?.archive_beginning_ms(catalogue.stamp_ms())
}

#[test]
fn an_archive_needs_version_6_and_a_refusal_stores_no_topic() {
    let mut catalogue = of_version(ARCHIVES_SINCE - 1);
    assert_eq!(set_archive(&mut catalogue, Some(60)), Err(TopicRefusal::EngineTooOld.into()));
    assert_eq!(catalogue.queues().count(), 0);
}

#[test]
fn readers_hear_of_a_topic_and_its_archive_at_once() {
    let mut catalogue = of_version(ARCHIVES_SINCE);
    for (seconds, entries) in [(Some(60), Some(2)), (Some(60), None), (Some(120), Some(2)), (None, Some(1))] {
        let command = CatalogueCommand::Topic(TopicCommand::Put(put(&catalogue, "topic:t", seconds).into()));
        let heard = match catalogue.apply(&command, 0) {
            (Ok(_), Some(CatalogueEvent::Reloaded(entries))) => Some(entries.len()),
            (Ok(_), Some(CatalogueEvent::Put(_))) => None,
            other => panic!("{other:?}"),
        };
        assert_eq!(heard, entries, "{seconds:?}");
        let kept = named(&catalogue, "archive:t").map(|it| (it.id, it.attributes.settings.retention_seconds));
        assert_eq!(kept, seconds.map(|seconds| (ARCHIVE, seconds)));
        assert_same(&catalogue, &restored(&catalogue));
    }
}

#[test]
fn only_the_commands_of_its_topic_reach_an_archive() {
    let mut catalogue = archiving();
    let revision = named(&catalogue, "archive:t").unwrap().revision;
    let below =
        |topic, seconds| TopicPut { topic: Some(topic), ..put(&catalogue, "subscription:t:s", seconds) };
    let refused = [
        (TopicCommand::Delete { id: ARCHIVE, revision, cascades: true }, CatalogueRefusal::Missing),
        (TopicCommand::Put(put(&catalogue, "archive:t", None).into()), CatalogueRefusal::KindIsFixed),
        (TopicCommand::Put(put(&catalogue, "other:t", Some(60)).into()), CatalogueRefusal::NameTaken),
        (TopicCommand::Put(below(ARCHIVE, None).into()), CatalogueRefusal::Missing),
        (TopicCommand::Put(below(TOPIC, Some(60)).into()), CatalogueRefusal::KindIsFixed),
        (TopicCommand::RaiseArchiveFloor(TOPIC, 1), CatalogueRefusal::Missing),
    ];
    for (command, refusal) in refused {
        assert_eq!(apply(&mut catalogue, command.clone()), Err(refusal), "{command:?}");
    }
    assert_eq!(catalogue.apply(&purge("archive:t", 0), 0).0, Err(CatalogueRefusal::Missing));
    assert!(catalogue.queues().eq(archiving().queues()));
}

#[test]
fn an_archive_is_no_subscription_and_goes_with_its_topic_past_the_trash() {
    let mut catalogue = archiving();
    let delete = TopicCommand::Delete { id: TOPIC, revision: 1, cascades: false };
    assert_eq!(apply(&mut catalogue, delete), Ok(Some(TOPIC)));
    assert_eq!((catalogue.queues().count(), catalogue.trash().count()), (0, 0));
    assert_eq!(catalogue.changes_since(0, 10).2, [ARCHIVE, TOPIC].map(|queue| Change::Remove { queue }));
}

#[test]
fn the_beginning_never_goes_back() {
    let mut catalogue = archiving();
    pass_to(&mut catalogue, 130_000);
    assert_eq!(beginning_ms(&catalogue), Some(100_000), "its creation");
    pass_to(&mut catalogue, 200_000);
    assert_eq!(beginning_ms(&catalogue), Some(140_001), "its retention");
    set_archive(&mut catalogue, Some(3_600)).unwrap();
    assert_eq!(beginning_ms(&catalogue), Some(140_001), "its earlier retention");
    let revision = catalogue.revision();
    for floor_ms in [150_000, 145_000] {
        apply(&mut catalogue, TopicCommand::RaiseArchiveFloor(ARCHIVE, floor_ms)).unwrap();
    }
    assert_eq!((beginning_ms(&catalogue), catalogue.revision()), (Some(150_000), revision));
    set_archive(&mut catalogue, None).unwrap();
    set_archive(&mut catalogue, Some(3_600)).unwrap();
    assert_eq!(beginning_ms(&catalogue), Some(200_000), "a new archive");
}

#[test]
fn expired_records_stay_in_the_trash_for_its_time_and_count_as_no_loss() {
    const YEARS_LATER_MS: u64 = 100_000_000_000;
    let attributes = named(&archiving(), "archive:t").unwrap().attributes;
    let changes =
        vec![Change::Put { queue: ARCHIVE, epoch: 0, rewinds: Vec::new(), redrive: None, attributes }];
    let origin = Origin::Client { priority: 0, deduplication: None };
    let record = NewMessage { bytes: 10, delay_ms: None, group: None, has_head: false, origin };
    let steps = [
        (0, Command::Raise(EngineVersion { number: ARCHIVES_SINCE, program: "test".into() }), (0, 0, 0)),
        (0, Command::KeepTrash { seconds: 600 }, (0, 0, 0)),
        (0, Command::Catalogue { revision: 1, is_complete: true, changes }, (0, 0, 0)),
        (0, Command::Send { queue: ARCHIVE, messages: vec![record; 3] }, (3, 0, 0)),
        (YEARS_LATER_MS, Command::Expire, (0, 3, 0)),
        (YEARS_LATER_MS + 599_999, Command::Expire, (0, 3, 0)),
        (YEARS_LATER_MS + 600_000, Command::Expire, (0, 0, 3)),
    ];
    let mut shard = Shard::default();
    for (index, (stamp_ms, command, (stored, trashed, freed))) in (1..).zip(steps) {
        shard.prefetch(&command, stamp_ms);
        let (_, effects) = shard.apply(&command, BodyRef { index, position: 0 }, &Pages::default());
        let (counts, lanes) = (
            shard.counts(ARCHIVE).unwrap_or_default(),
            shard.trash_lanes(QueueEpoch { queue: ARCHIVE, epoch: 0 }),
        );
        assert_eq!(
            (counts.active, lanes.expired, effects.dead_bodies.len()),
            (stored, trashed, freed),
            "step {index}"
        );
        assert_eq!((counts.bytes, lanes.bytes), (10 * stored, 10 * trashed), "step {index}");
        assert!(shard.ledger(ARCHIVE).is_none_or(|ledger| ledger.balances(stored)), "step {index}");
        assert_eq!(shard.removals(), Removals::default());
    }
}

#[test]
fn the_archive_of_a_lost_topic_becomes_a_queue() {
    let epoch = |queue| QueueEpoch { queue, epoch: 0 };
    let mut whole = archiving();
    whole.mend();
    assert_same(&whole, &archiving());
    let mut damaged = Catalogue::default();
    for (key, row) in whole.export().iter().filter(|(key, _)| *key != RowKey::Queue(epoch(TOPIC))) {
        damaged.restore(key, row).unwrap();
    }
    damaged.mend();
    assert!(damaged.keep_queue(epoch(ARCHIVE), whole.attributes_of(ARCHIVE).unwrap(), 1));
    let left = Vec::from_iter(damaged.queues().map(|it| (&*it.name, &it.role, it.attributes.is_archive)));
    assert_eq!(left, [("recovered-1", &Role::Queue, false)]);
}
