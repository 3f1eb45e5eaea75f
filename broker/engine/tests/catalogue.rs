//! The rules of the catalogue as a table, and what shards and restarts make of it.

use std::collections::{BTreeMap, BTreeSet};

use cmq_engine::attributes::{
    AttributesPatch, DEAD_LETTER_SOURCES_MAX, DeadLetterChange, DeadLetterPolicy, DeadLetterRule,
    DeduplicationScope, QueueAttributes, QueueId, QueueKind,
};
use cmq_engine::catalogue::{
    Catalogue, CatalogueCommand, CatalogueEvent, CatalogueOutcome, CatalogueRefusal, Change, DeletionPolicy,
    Growth, Labels, Member, ObjectRef, Owner, PutMode, Realm, Redrive, Rewind, Seat,
};
use cmq_engine::limits::{QUEUES_MAX, REDRIVES_MAX, REMOVALS_MAX, REWINDS_MAX};
use cmq_engine::shard::RedriveProgress;
use proptest::prelude::*;

const FIFO: QueueKind = QueueKind::Fifo { deduplication: DeduplicationScope::Queue };
const FIFO_BY_GROUP: QueueKind = QueueKind::Fifo { deduplication: DeduplicationScope::MessageGroup };
const COUNT: DeadLetterRule = DeadLetterRule::MaxReceiveCount(3);

/// A put, written as briefly as the table needs it.
#[derive(Clone)]
struct Put {
    name: &'static str,
    mode: PutMode,
    kind: QueueKind,
    delay_seconds: u32,
    rewind_seconds: u32,
    dead_letters: Option<&'static str>,
    sources_max: u16,
    owner: Option<&'static str>,
    deletion: DeletionPolicy,
    recreate_wait_ms: u64,
}

const fn create(name: &'static str) -> Put {
    Put {
        name,
        mode: PutMode::Create,
        kind: QueueKind::Standard,
        delay_seconds: 0,
        rewind_seconds: 0,
        dead_letters: None,
        sources_max: DEAD_LETTER_SOURCES_MAX,
        owner: None,
        deletion: DeletionPolicy::Retain,
        recreate_wait_ms: 0,
    }
}

impl From<Put> for CatalogueCommand {
    fn from(put: Put) -> Self {
        let queue = QueueId(u32::MAX);
        Self::Put {
            name: put.name.into(),
            mode: put.mode,
            attributes: QueueAttributes {
                kind: put.kind,
                delay_seconds: put.delay_seconds,
                rewind_seconds: put.rewind_seconds,
                dead_letter: put.dead_letters.map(|_| DeadLetterPolicy { queue, rule: COUNT }),
                ..QueueAttributes::default()
            },
            labels: Labels::default(),
            dead_letter_queue: put.dead_letters.map(Into::into),
            sources_max: put.sources_max,
            owner: put.owner.map(|name| Owner { object: object(name), deletion: put.deletion }),
            recreate_wait_ms: put.recreate_wait_ms,
        }
    }
}

/// An object that declares queues.
fn object(name: &str) -> ObjectRef {
    Realm::Cluster.object("default", name)
}

fn delete(name: &str, owner: Option<&str>) -> CatalogueCommand {
    CatalogueCommand::Delete { name: name.into(), owner: owner.map(object), unbinds: false }
}

fn purge(name: &str, wait_ms: u64) -> CatalogueCommand {
    CatalogueCommand::Purge { name: name.into(), wait_ms }
}

fn rewind(name: &str, start_ms: u64) -> CatalogueCommand {
    CatalogueCommand::Rewind { name: name.into(), start_ms }
}

fn redrive(name: &str, target: Option<&str>, before: u64) -> CatalogueCommand {
    CatalogueCommand::Redrive {
        name: name.into(),
        target: target.map(Into::into),
        rate: Some(7),
        shards: 3,
        ended: (before > 0).then(|| RedriveProgress { number: before, ..RedriveProgress::default() }),
    }
}

fn stop_redrive(name: &str) -> CatalogueCommand {
    CatalogueCommand::StopRedrive { name: name.into() }
}

fn withdraw(name: &str, owner: &str) -> CatalogueCommand {
    CatalogueCommand::Withdraw { name: name.into(), owner: object(owner) }
}

fn delete_closed(name: &str, revision: u64) -> CatalogueCommand {
    CatalogueCommand::DeleteClosed { name: name.into(), revision }
}

fn queue(id: u32) -> CatalogueOutcome {
    Ok(Some(QueueId(id)))
}

#[test]
fn rules() {
    use CatalogueRefusal::*;
    use DeletionPolicy::{Delete, DeleteIfEmpty, Retain};
    use PutMode::{Declare, Update};
    let declared = || Declared(object("one"));
    // Stamp, command, outcome, and whether it makes a new revision.
    let steps: Vec<(u64, CatalogueCommand, CatalogueOutcome, bool)> = vec![
        // Names.
        (0, create("a").into(), queue(0), true),
        (0, create("a").into(), Err(NameTaken), false),
        (0, create("A").into(), Err(NameTaken), false),
        (0, Put { mode: Update, ..create("A") }.into(), Err(Missing), false),
        (0, Put { mode: Declare, ..create("A") }.into(), Err(NameTaken), false),
        (0, Put { mode: Update, ..create("b") }.into(), Err(Missing), false),
        (0, delete("b", None), Err(Missing), false),
        // Attributes change, but not the kind.
        (1, Put { mode: Update, delay_seconds: 5, ..create("a") }.into(), queue(0), true),
        (2, Put { mode: Update, delay_seconds: 5, ..create("a") }.into(), queue(0), false),
        (2, Put { mode: Update, kind: FIFO, ..create("a") }.into(), Err(KindIsFixed), false),
        (2, Put { kind: FIFO, ..create("f") }.into(), queue(1), true),
        (2, Put { mode: Update, kind: FIFO_BY_GROUP, ..create("f") }.into(), Err(KindIsFixed), false),
        // Dead-letter queues.
        (3, Put { dead_letters: Some("dlq"), ..create("s") }.into(), Err(DeadLetterQueueMissing), false),
        (3, Put { dead_letters: Some("s"), ..create("s") }.into(), Err(DeadLetterQueueMissing), false),
        (3, create("dlq").into(), queue(2), true),
        (3, Put { dead_letters: Some("dlq"), ..create("s") }.into(), queue(3), true),
        (3, Put { dead_letters: Some("f"), ..create("t") }.into(), Err(DeadLetterKind), false),
        (3, Put { dead_letters: Some("a"), kind: FIFO, ..create("t") }.into(), Err(DeadLetterKind), false),
        (3, Put { dead_letters: Some("s"), ..create("t") }.into(), Err(DeadLetterNesting), false),
        (
            3,
            Put { mode: Update, dead_letters: Some("a"), ..create("dlq") }.into(),
            Err(DeadLetterNesting),
            false,
        ),
        (
            3,
            Put { mode: Update, dead_letters: Some("s"), ..create("s") }.into(),
            Err(DeadLetterQueueMissing),
            false,
        ),
        (3, delete("dlq", None), Err(InUseAsDeadLetterQueue), false),
        (4, Put { mode: Update, ..create("s") }.into(), queue(3), true),
        (4, delete("dlq", None), queue(2), true),
        // Names that were in use a moment ago, if the caller minds.
        (1_000, delete("a", None), queue(0), true),
        (1_999, Put { recreate_wait_ms: 1_000, ..create("a") }.into(), Err(RecreatedTooSoon), false),
        (2_000, Put { recreate_wait_ms: 1_000, ..create("a") }.into(), queue(4), true),
        (2_000, delete("a", None), queue(4), true),
        (2_000, create("a").into(), queue(5), true),
        (2_000, Put { recreate_wait_ms: u64::MAX, ..create("dlq") }.into(), Err(RecreatedTooSoon), false),
        // Declared queues change only by declarations.
        (3_000, Put { mode: Declare, owner: Some("one"), ..create("d") }.into(), queue(6), true),
        (3_000, Put { mode: Declare, owner: Some("one"), ..create("d") }.into(), queue(6), false),
        (3_000, Put { mode: Update, delay_seconds: 1, ..create("d") }.into(), Err(declared()), false),
        (3_000, delete("d", None), Err(declared()), false),
        (3_000, create("d").into(), Err(NameTaken), false),
        (3_000, Put { mode: Declare, owner: Some("two"), ..create("d") }.into(), queue(6), true),
        (3_000, Put { mode: Declare, owner: Some("one"), ..create("a") }.into(), queue(5), true),
        (3_000, delete("a", None), Err(declared()), false),
        (3_000, delete("a", Some("one")), queue(5), true),
        // Purges and rewinds are of the messages: they do not mind who declares the queue.
        (3_000, purge("x", 0), Err(Missing), false),
        (3_000, purge("d", 1_000), queue(6), true),
        (3_999, purge("d", 1_000), Err(PurgedTooSoon), false),
        (3_999, purge("d", 0), queue(6), true),
        (4_998, purge("d", 1_000), Err(PurgedTooSoon), false),
        (4_999, purge("d", 1_000), queue(6), true),
        (5_000, rewind("x", 5_000), Err(Missing), false),
        (5_000, rewind("d", 5_000), Err(RewindOff), false),
        (5_000, Put { kind: FIFO, rewind_seconds: 1, ..create("r") }.into(), Err(RewindFifo), false),
        (5_000, Put { rewind_seconds: 1, ..create("r") }.into(), queue(7), true),
        (5_000, rewind("r", 3_999), Err(RewindTime { earliest_ms: 4_000 }), false),
        (5_000, rewind("r", 4_000), queue(7), true),
        (5_000, rewind("r", 5_000), queue(7), true),
        (5_000, rewind("r", 5_001), Err(RewindTime { earliest_ms: 4_000 }), false),
        (5_000, Put { mode: Update, ..create("r") }.into(), queue(7), true),
        (5_000, rewind("r", 5_000), Err(RewindOff), false),
        (5_000, delete("d", Some("two")), queue(6), true),
        // Owners that declare a queue no more: it stays, goes, or is closed.
        (
            6_000,
            Put { mode: Declare, owner: Some("one"), deletion: Retain, ..create("k") }.into(),
            queue(8),
            true,
        ),
        (6_000, withdraw("k", "two"), Err(Declared(object("one"))), false),
        (6_000, withdraw("k", "one"), queue(8), true),
        (6_000, withdraw("k", "one"), Err(Changed), false),
        (6_000, delete("k", None), queue(8), true),
        (6_000, withdraw("k", "one"), Err(Missing), false),
        (
            7_000,
            Put { mode: Declare, owner: Some("one"), deletion: Delete, ..create("g") }.into(),
            queue(9),
            true,
        ),
        (7_000, withdraw("g", "one"), queue(9), true),
        (
            8_000,
            Put { mode: Declare, owner: Some("one"), deletion: DeleteIfEmpty, ..create("e") }.into(),
            queue(10),
            true,
        ),
        (8_000, withdraw("e", "one"), queue(10), true),
        (8_000, withdraw("e", "one"), queue(10), false),
        (8_000, delete("e", None), Err(Declared(object("one"))), false),
        (8_000, Put { mode: Update, ..create("e") }.into(), Err(Declared(object("one"))), false),
        // A dead-letter queue goes after its sources.
        (
            9_000,
            Put { mode: Declare, owner: Some("one"), deletion: Delete, ..create("dl") }.into(),
            queue(11),
            true,
        ),
        (
            9_000,
            Put {
                mode: Declare,
                owner: Some("one"),
                deletion: Delete,
                dead_letters: Some("dl"),
                ..create("so")
            }
            .into(),
            queue(12),
            true,
        ),
        (9_000, withdraw("dl", "one"), Err(InUseAsDeadLetterQueue), false),
        (9_000, withdraw("so", "one"), queue(12), true),
        (9_000, withdraw("dl", "one"), queue(11), true),
    ];
    let mut catalogue = Catalogue::default();
    for (at, (stamp_ms, command, expected, is_change)) in steps.into_iter().enumerate() {
        let before = catalogue.revision();
        let (outcome, event) = catalogue.apply(&command, stamp_ms);
        assert_eq!(outcome, expected, "step {at}: {command:?}");
        assert_eq!(catalogue.revision() - before, u64::from(is_change), "step {at}: {command:?}");
        assert_eq!(event.is_some(), is_change, "step {at}: {command:?}");
        if let Some(CatalogueEvent::Put(entry)) = event {
            // Only attributes count as a change.
            let modified_ms = match command {
                CatalogueCommand::Put { .. } | CatalogueCommand::Withdraw { .. } => stamp_ms,
                _ => entry.purged_ms.map_or(5_000, |_| 3_000),
            };
            assert_eq!(entry.modified_ms, modified_ms, "step {at}: {command:?}");
            assert_eq!(entry.revision, catalogue.revision());
        }
    }
    let names: Vec<&str> = catalogue.queues().map(|entry| &*entry.name).collect();
    assert_eq!(names, ["e", "f", "r", "s"]);
    assert_same(&catalogue, &restored(&catalogue));
}

#[test]
fn a_pause_ends_with_its_declaration() {
    for deletion in [DeletionPolicy::Retain, DeletionPolicy::DeleteIfEmpty] {
        let mut catalogue = Catalogue::default();
        let mut put = Put { mode: PutMode::Declare, owner: Some("one"), deletion, ..create("e") }.into();
        if let CatalogueCommand::Put { attributes, .. } = &mut put {
            attributes.paused = true;
        }
        for (command, is_paused) in [(put, true), (withdraw("e", "one"), false)] {
            assert_eq!(catalogue.apply(&command, 0).0, queue(0));
            assert_eq!(restored(&catalogue).queues().any(|entry| entry.attributes.paused), is_paused);
        }
    }
}

/// What was found empty is deleted only if nothing of the queue changed since.
#[test]
fn a_closed_queue_goes_as_it_was_seen() {
    let mut catalogue = Catalogue::default();
    let declared = || -> CatalogueCommand {
        let deletion = DeletionPolicy::DeleteIfEmpty;
        Put { mode: PutMode::Declare, owner: Some("one"), deletion, ..create("e") }.into()
    };
    let is_closed = |catalogue: &Catalogue| catalogue.queues().any(|entry| entry.attributes.closed);
    let changed = Err(CatalogueRefusal::Changed);
    assert_eq!(catalogue.apply(&declared(), 0).0, queue(0));
    let open = catalogue.revision();
    assert_eq!(catalogue.apply(&delete_closed("e", open), 0).0, changed);
    assert_eq!(catalogue.apply(&withdraw("e", "one"), 0).0, queue(0));
    let closed = catalogue.revision();
    assert!(is_closed(&catalogue));
    assert_eq!(catalogue.apply(&delete_closed("e", open), 0).0, changed);
    // Declared again, it is open again; closed once more, it is not what was seen.
    assert_eq!(catalogue.apply(&declared(), 0).0, queue(0));
    assert!(!is_closed(&catalogue));
    assert_eq!(catalogue.apply(&delete_closed("e", closed), 0).0, changed);
    assert_eq!(catalogue.apply(&withdraw("e", "one"), 0).0, queue(0));
    assert_eq!(catalogue.apply(&delete_closed("e", closed), 0).0, changed);
    let seen = catalogue.revision();
    assert_same(&catalogue, &restored(&catalogue));
    assert_eq!(catalogue.apply(&delete_closed("e", seen), 0).0, queue(0));
    assert_eq!(catalogue.apply(&delete_closed("e", seen), 0).0, Err(CatalogueRefusal::Missing));
    assert_eq!(catalogue.queues().count(), 0);
}

/// While a shard may still move messages to a closed queue, no revision says that none comes any more.
#[test]
fn a_closed_queue_gets_no_new_sources() {
    let mut catalogue = Catalogue::default();
    let deletion = DeletionPolicy::DeleteIfEmpty;
    let source = Put { dead_letters: Some("e"), ..create("s") };
    let declared = Put { mode: PutMode::Declare, owner: Some("one"), deletion, ..create("e") };
    assert_eq!(catalogue.apply(&declared.into(), 0).0, queue(0));
    assert_eq!(catalogue.apply(&source.clone().into(), 0).0, queue(1));
    assert_eq!(catalogue.closing_revision(QueueId(0)), None);
    assert_eq!(catalogue.apply(&withdraw("e", "one"), 0).0, queue(0));
    assert_eq!(catalogue.closing_revision(QueueId(0)), None);
    // The source that it has may change otherwise.
    let bound = Put { mode: PutMode::Update, delay_seconds: 1, ..source.clone() };
    assert_eq!(catalogue.apply(&bound.into(), 0).0, queue(1));
    assert_eq!(catalogue.apply(&Put { mode: PutMode::Update, ..create("s") }.into(), 0).0, queue(1));
    assert_eq!(catalogue.closing_revision(QueueId(0)), Some(catalogue.revision()));
    let missing = Err(CatalogueRefusal::DeadLetterQueueMissing);
    assert_eq!(catalogue.apply(&Put { mode: PutMode::Update, ..source }.into(), 0).0, missing);
    assert_eq!(catalogue.closing_revision(QueueId(1)), None);
    assert_eq!(catalogue.closing_revision(QueueId(2)), None);
}

#[test]
fn a_redrive_between_fifo_queues_only_goes_back() {
    let mut catalogue = Catalogue::default();
    let fifo = |name| Put { kind: FIFO, ..create(name) };
    for put in [fifo("dead"), Put { dead_letters: Some("dead"), ..fifo("source") }, fifo("other")] {
        catalogue.apply(&put.into(), 0).0.unwrap();
    }
    let refused = Err(CatalogueRefusal::RedriveKind);
    assert_eq!(catalogue.apply(&redrive("dead", Some("other"), 0), 0).0, refused);
    assert_eq!(catalogue.apply(&redrive("dead", Some("source"), 0), 0).0, queue(0));
    assert_eq!(catalogue.apply(&redrive("dead", None, 1), 9).0, queue(0));
    // It is remembered as it was ordered, also when it is stopped.
    assert_eq!(catalogue.apply(&stop_redrive("dead"), 10).0, queue(0));
    let entry = restored(&catalogue).queues().find(|entry| &*entry.name == "dead").cloned();
    let order =
        Redrive { number: 2, target: None, is_stopped: true, started_ms: 9, rate: Some(7), shards: 3 };
    assert_eq!(entry.and_then(|entry| entry.redrive), Some(order));
}

#[test]
fn the_last_redrives_are_remembered() {
    let mut catalogue = Catalogue::default();
    catalogue.apply(&create("dead").into(), 0).0.unwrap();
    for number in 0..=REDRIVES_MAX as u64 {
        let progress = RedriveProgress { number, total: 10 + number, moved: number, ..Default::default() };
        let ended = Some(progress).filter(|_| number > 0);
        let (name, target, rate) = ("dead".into(), None, None);
        let command = CatalogueCommand::Redrive { name, target, rate, shards: 1, ended };
        assert_eq!(catalogue.apply(&command, 100 + number).0, queue(0));
        assert_eq!(
            catalogue.apply(&command, 100 + number).0,
            Err(CatalogueRefusal::Changed),
            "one came first"
        );
    }
    catalogue.apply(&stop_redrive("dead"), 200).0.unwrap();
    catalogue.apply(&purge("dead", 0), 200).0.unwrap();
    let catalogue = restored(&catalogue);
    let entry = catalogue.queues().find(|entry| &*entry.name == "dead").expect("it is there");
    let past = entry.past_redrives.iter();
    let past = past.map(|past| (past.order.number, past.order.started_ms, past.total, past.moved));
    let expected = (2..=REDRIVES_MAX as u64).map(|number| (number, 99 + number, 10 + number, number));
    assert_eq!(Vec::from_iter(past), Vec::from_iter(expected));
    assert_eq!(entry.redrive.map(|latest| latest.number), Some(REDRIVES_MAX as u64 + 1));
}

#[test]
fn a_dead_letter_queue_serves_so_many_sources() {
    let mut catalogue = Catalogue::default();
    let mut put = |put: Put| catalogue.apply(&put.into(), 0).0;
    let bound = |name, sources_max| Put { dead_letters: Some("dlq"), sources_max, ..create(name) };
    let update = |put| Put { mode: PutMode::Update, ..put };
    let refused = Err(CatalogueRefusal::DeadLetterTooManySources);
    put(create("dlq")).unwrap();
    for name in ["a", "b", "c"] {
        put(bound(name, 3)).unwrap();
    }
    assert_eq!(put(bound("d", 3)), refused);
    // Another protocol allows more.
    put(bound("d", 4)).unwrap();
    // One that is bound already may change, and makes room when it lets go.
    put(update(Put { delay_seconds: 1, ..bound("a", 3) })).unwrap();
    put(update(create("a"))).unwrap();
    assert_eq!(put(update(bound("a", 3))), refused);
    put(update(create("b"))).unwrap();
    put(update(bound("a", 3))).unwrap();
}

#[test]
fn no_protocol_allows_more_sources_than_the_bound() {
    let mut catalogue = Catalogue::default();
    catalogue.apply(&create("dlq").into(), 0).0.unwrap();
    let mut bind = |number: u16| {
        let put = Put { dead_letters: Some("dlq"), sources_max: u16::MAX, ..create("") };
        let mut command = CatalogueCommand::from(put);
        if let CatalogueCommand::Put { name, .. } = &mut command {
            *name = number.to_string().into();
        }
        catalogue.apply(&command, 0).0
    };
    (0..DEAD_LETTER_SOURCES_MAX).for_each(|number| _ = bind(number).unwrap());
    assert_eq!(bind(DEAD_LETTER_SOURCES_MAX), Err(CatalogueRefusal::DeadLetterTooManySources));
}

fn patch(name: &str, patch: AttributesPatch) -> CatalogueCommand {
    CatalogueCommand::Patch {
        name: name.into(),
        patch,
        labels: Vec::new(),
        sources_max: DEAD_LETTER_SOURCES_MAX,
    }
}

fn bind(queue: &str, rule: DeadLetterRule) -> AttributesPatch {
    AttributesPatch { dead_letter: DeadLetterChange::Bind { queue: queue.into(), rule }, ..no_change() }
}

fn no_change() -> AttributesPatch {
    AttributesPatch::default()
}

/// Each patch finds what the ones before it left.
#[test]
fn patches() {
    use CatalogueRefusal::*;
    const AGE: DeadLetterRule = DeadLetterRule::MaxTimeToLiveSeconds(600);
    let unbind = || AttributesPatch { dead_letter: DeadLetterChange::Unbind, ..no_change() };
    let retention = |seconds| AttributesPatch { retention_seconds: Some(seconds), ..no_change() };
    let rewind = |seconds| AttributesPatch { rewind_seconds: Some(seconds), ..no_change() };
    let delay = |seconds| AttributesPatch { delay_seconds: Some(seconds), ..no_change() };
    let hidden = |seconds| AttributesPatch { visibility_timeout_seconds: Some(seconds), ..no_change() };
    let mut catalogue = Catalogue::default();
    for put in [
        create("a"),
        create("dlq"),
        Put { kind: FIFO, ..create("f") },
        Put { mode: PutMode::Declare, owner: Some("d"), ..create("d") },
    ] {
        catalogue.apply(&put.into(), 0).0.unwrap();
    }
    let steps: Vec<(CatalogueCommand, CatalogueOutcome, bool)> = vec![
        (patch("none", hidden(1)), Err(Missing), false),
        (patch("A", hidden(1)), Err(Missing), false),
        (patch("d", hidden(1)), Err(Declared(object("d"))), false),
        (patch("a", no_change()), queue(0), false),
        (patch("a", hidden(1)), queue(0), true),
        (patch("a", hidden(1)), queue(0), false),
        (patch("f", AttributesPatch { content_based_deduplication: Some(true), ..delay(9) }), queue(2), true),
        (patch("f", delay(9)), queue(2), false),
        (
            patch("f", AttributesPatch { content_based_deduplication: Some(true), ..no_change() }),
            queue(2),
            false,
        ),
        (patch("a", rewind(60)), queue(0), true),
        (patch("a", retention(60)), queue(0), true),
        (patch("a", rewind(61)), Err(RewindAboveRetention), false),
        (patch("a", retention(59)), Err(RewindAboveRetention), false),
        (patch("a", bind("dlq", AGE)), Err(TimeToLiveNotBelowRetention), false),
        (patch("a", retention(600)), queue(0), true),
        (patch("a", bind("dlq", AGE)), Err(TimeToLiveNotBelowRetention), false),
        (patch("a", AttributesPatch { retention_seconds: Some(601), ..bind("dlq", AGE) }), queue(0), true),
        (patch("a", retention(600)), Err(TimeToLiveNotBelowRetention), false),
        (patch("a", hidden(2)), queue(0), true),
        (delete("dlq", None), Err(InUseAsDeadLetterQueue), false),
        (patch("dlq", bind("d", COUNT)), Err(DeadLetterNesting), false),
        (patch("a", bind("none", COUNT)), Err(DeadLetterQueueMissing), false),
        (patch("a", bind("a", COUNT)), Err(DeadLetterQueueMissing), false),
        (patch("a", bind("f", COUNT)), Err(DeadLetterKind), false),
        (patch("a", unbind()), queue(0), true),
        (patch("a", unbind()), queue(0), false),
        (patch("a", retention(60)), queue(0), true),
        (delete("dlq", None), queue(1), true),
    ];
    for (at, (command, expected, is_change)) in steps.into_iter().enumerate() {
        let before = catalogue.revision();
        let (outcome, event) = catalogue.apply(&command, 7);
        assert_eq!(outcome, expected, "step {at}: {command:?}");
        assert_eq!(
            (catalogue.revision() - before, event.is_some()),
            (u64::from(is_change), is_change),
            "step {at}"
        );
    }
    let entry = catalogue.queues().find(|entry| &*entry.name == "a").expect("it was never deleted");
    let due = QueueAttributes {
        visibility_timeout_seconds: 2,
        retention_seconds: 60,
        rewind_seconds: 60,
        ..QueueAttributes::default()
    };
    assert_eq!((&entry.attributes, entry.modified_ms), (&due, 7));
    let fifo = catalogue.queues().find(|entry| &*entry.name == "f").expect("it was never deleted");
    assert_eq!((fifo.attributes.content_based_deduplication, fifo.attributes.delay_seconds), (true, 9));
    assert_same(&catalogue, &restored(&catalogue));
}

#[test]
fn a_broker_takes_so_many_queues() {
    let mut catalogue = Catalogue::default();
    let put = |name: String| CatalogueCommand::Put {
        name: name.into(),
        mode: PutMode::Declare,
        attributes: QueueAttributes::default(),
        labels: Labels::default(),
        dead_letter_queue: None,
        sources_max: 1,
        owner: None,
        recreate_wait_ms: 0,
    };
    for at in 0..QUEUES_MAX {
        catalogue.apply(&put(format!("queue-{at}")), 0).0.unwrap();
    }
    assert_eq!(catalogue.apply(&put("more".into()), 0).0, Err(CatalogueRefusal::TooManyQueues));
    catalogue.apply(&delete("queue-7", None), 0).0.unwrap();
    assert_eq!(catalogue.apply(&put("more".into()), 0).0, queue(QUEUES_MAX as u32));
}

#[test]
fn only_the_latest_removals_are_remembered() {
    let mut catalogue = Catalogue::default();
    catalogue.apply(&create("stays").into(), 0).0.unwrap();
    for _ in 0..REMOVALS_MAX + 10 {
        catalogue.apply(&create("goes").into(), 0).0.unwrap();
        catalogue.apply(&delete("goes", None), 0).0.unwrap();
    }
    // Machine, one queue, and the removals.
    assert_eq!(catalogue.export().len(), 2 + REMOVALS_MAX);
    let (revision, is_complete, changes) = catalogue.changes_since(19, 100);
    assert_eq!((revision, is_complete, changes.len()), (catalogue.revision(), true, 1));
    let (_, is_complete, changes) = catalogue.changes_since(21, 100);
    assert_eq!((is_complete, changes.len()), (false, 100));
    assert_same(&catalogue, &restored(&catalogue));
}

#[test]
fn what_must_be_on_one_shard_stays_there() {
    let mut catalogue = Catalogue::default();
    catalogue.apply(&CatalogueCommand::Grow(Growth::to(3)), 0).0.unwrap();
    let all = BTreeSet::from([Some(1), Some(2), Some(3)]);
    for (name, kind, group_max_in_flight, due) in [
        ("standard", QueueKind::Standard, None, BTreeSet::from([None])),
        ("limited", QueueKind::Standard, Some(3), all.clone()),
        ("one", FIFO, None, BTreeSet::from([Some(3)])),
        ("by-group", FIFO_BY_GROUP, None, all),
    ] {
        let attributes = QueueAttributes { kind, group_max_in_flight, ..QueueAttributes::default() };
        let put = |delay_seconds| CatalogueCommand::Put {
            name: name.into(),
            mode: PutMode::Declare,
            attributes: QueueAttributes { delay_seconds, ..attributes.clone() },
            labels: Labels::default(),
            dead_letter_queue: None,
            sources_max: 1,
            owner: None,
            recreate_wait_ms: 0,
        };
        let homes = |catalogue: &Catalogue| -> Vec<Option<u16>> {
            let entry = catalogue.queues().find(|entry| &*entry.name == name).expect("it was just put");
            (0..5_000).map(|group| entry.home(Some(group))).collect()
        };
        catalogue.apply(&put(0), 0).0.unwrap();
        let before = homes(&catalogue);
        let mut grown = catalogue.clone();
        grown.apply(&CatalogueCommand::Grow(Growth::to(7)), 0).0.unwrap();
        grown.apply(&put(1), 0).0.unwrap();
        assert_eq!(homes(&restored(&grown)), before);
        let used: BTreeSet<Option<u16>> = before.into_iter().collect();
        assert_eq!(used, due, "{name}");
    }
}

#[test]
fn shards_only_grow_and_keep_their_first_members() {
    let mut catalogue = Catalogue::default();
    for (shards, voter) in [(3, 7), (3, 8), (2, 8), (4, 9)] {
        let growth = Growth { shards, voters: vec![voter], learners: vec![5] };
        catalogue.apply(&CatalogueCommand::Grow(growth), 0).0.unwrap();
    }
    let voters =
        |catalogue: &Catalogue| [1, 2, 3, 4].map(|had| Some(catalogue.growth_beyond(had)?.voters[0]));
    assert_eq!(voters(&restored(&catalogue)), [Some(7), Some(7), Some(9), None]);
    assert!(catalogue.changes_since(0, 1).1, "a new shard gets the whole catalogue at once");
    catalogue.begin_elsewhere(1, [0; 32]);
    assert_eq!(voters(&catalogue), [Some(1), Some(1), Some(1), None], "the nodes of a backup are gone");
}

#[test]
fn the_first_founding_counts() {
    let mut catalogue = Catalogue::default();
    assert!(!catalogue.is_founded());
    for cluster_id in [7, 8] {
        let members = vec![member(1, cluster_id)];
        let found = CatalogueCommand::Found { cluster_id, handle_key: [cluster_id as u8; 32], members };
        assert_eq!(catalogue.apply(&found, 0).0, Ok(None));
    }
    assert_eq!((catalogue.cluster_id(), catalogue.handle_key()), (7, &[7; 32]));
    assert_eq!(restored(&catalogue).cluster_id(), 7);
    assert_eq!(restored(&catalogue).seats(), catalogue.seats());
}

#[test]
fn a_broker_that_ran_alone_gets_members_once() {
    let mut catalogue = Catalogue::default();
    for (cluster_id, members) in [(7, vec![]), (8, vec![member(1, 10)]), (9, vec![member(1, 11)])] {
        let found = CatalogueCommand::Found { cluster_id, handle_key: [0; 32], members };
        assert_eq!(catalogue.apply(&found, 0).0, Ok(None));
    }
    assert_eq!(catalogue.cluster_id(), 7);
    assert_eq!(catalogue.members().map(|seat| seat.member.volume).collect::<Vec<_>>(), [10]);
}

fn member(slot: u8, volume: u128) -> Member {
    Member { slot, volume, address: format!("{slot}:9325").into() }
}

#[test]
fn a_lost_volume_makes_another_node() {
    let mut catalogue = Catalogue::default();
    let mut order = |members: &[(u8, u128)]| {
        let members = members.iter().map(|(slot, volume)| member(*slot, *volume)).collect();
        let (outcome, _) = catalogue.apply(&CatalogueCommand::SetMembers { members }, 0);
        outcome.map(|_| catalogue.members().map(Seat::node).collect::<Vec<_>>())
    };
    assert_eq!(order(&[(1, 10)]), Ok(vec![1]));
    assert_eq!(order(&[(3, 30), (1, 10), (2, 20)]), Ok(vec![1, 2, 3]));
    assert_eq!(order(&[(1, 10), (2, 21), (3, 30)]), Ok(vec![1, 2 | 1 << 8, 3]));
    assert_eq!(order(&[(1, 10)]), Ok(vec![1]));
    assert_eq!(order(&[(1, 10), (2, 21), (3, 31)]), Ok(vec![1, 2 | 1 << 8, 3 | 1 << 8]), "2 kept its volume");
    assert_eq!(order(&[(1, 10), (2, 20)]), Ok(vec![1, 2]), "the volume before is the node before");
    assert_eq!(order(&[(1, 10), (2, 23)]), Ok(vec![1, 2 | 2 << 8]), "no number is for two volumes");
    assert_eq!(order(&[(1, 11), (2, 22), (3, 32)]), Err(CatalogueRefusal::NoMemberStays));
    for wrong in [&[(1, 10), (1, 11)][..], &[(1, 10), (0, 1)], &[(1, 10), (10, 1)]] {
        assert_eq!(order(wrong), Err(CatalogueRefusal::MembersWrong));
    }
}

#[test]
fn a_node_that_lost_its_data_gives_its_place_to_an_empty_volume_once() {
    let mut catalogue = Catalogue::default();
    let members = vec![member(1, 10), member(2, 20), member(3, 30)];
    catalogue.apply(&CatalogueCommand::SetMembers { members }, 0).0.unwrap();
    let mut replace = |node, volume| {
        let (outcome, event) = catalogue.apply(&CatalogueCommand::ReplaceVolume { node, volume }, 0);
        assert_eq!(outcome, Ok(None));
        let seats: Vec<_> = catalogue.members().map(|seat| (seat.node(), seat.member.volume)).collect();
        (event.is_some(), seats)
    };
    let replaced = vec![(1, 10), (2 | 1 << 8, 21), (3, 30)];
    assert_eq!(replace(2, 21), (true, replaced.clone()));
    // Each of the others asks for it, and some are late.
    assert_eq!(replace(2, 21), (false, replaced.clone()));
    assert_eq!(replace(4, 40), (false, replaced));
    catalogue.apply(&CatalogueCommand::SetMembers { members: vec![member(1, 10)] }, 0).0.unwrap();
    let (_, event) = catalogue.apply(&CatalogueCommand::ReplaceVolume { node: 3, volume: 31 }, 0);
    assert_eq!(event, None, "it has left");
}

fn restored(catalogue: &Catalogue) -> Catalogue {
    let mut restored = Catalogue::default();
    for (key, row) in catalogue.export().iter().rev() {
        restored.restore(key, row).expect("a row that was just exported");
    }
    restored
}

fn assert_same(one: &Catalogue, other: &Catalogue) {
    assert_eq!(one.export(), other.export());
    assert!(one.queues().eq(other.queues()));
    for since in [0, one.revision().saturating_sub(3), one.revision()] {
        assert_eq!(one.changes_since(since, 50), other.changes_since(since, 50));
    }
}

/// What a shard knows of the catalogue.
#[derive(Default)]
struct Follower {
    revision: u64,
    queues: BTreeMap<QueueId, Change>,
}

impl Follower {
    fn follow(&mut self, catalogue: &Catalogue, limit: usize) {
        let (revision, is_complete, changes) = catalogue.changes_since(self.revision, limit);
        assert!(revision > self.revision || self.revision == catalogue.revision());
        assert!(is_complete || changes.len() <= limit);
        self.revision = revision;
        if is_complete {
            self.queues.clear();
        }
        for change in changes {
            match change {
                Change::Put { queue, .. } => _ = self.queues.insert(queue, change),
                Change::Remove { queue } => _ = self.queues.remove(&queue),
            }
        }
    }
}

fn command() -> impl Strategy<Value = CatalogueCommand> {
    const NAMES: [&str; 6] = ["a", "b", "B", "c", "dlq", "fifo"];
    let name = (0..NAMES.len()).prop_map(|at| NAMES[at]);
    let mode = prop_oneof![Just(PutMode::Create), Just(PutMode::Update), Just(PutMode::Declare)];
    let kind = prop_oneof![5 => Just(QueueKind::Standard), 1 => Just(FIFO)];
    let owner = || prop_oneof![4 => Just(None), 1 => Just(Some("one"))];
    let deletion = prop_oneof![
        Just(DeletionPolicy::Retain),
        Just(DeletionPolicy::Delete),
        Just(DeletionPolicy::DeleteIfEmpty)
    ];
    let target = prop::option::of((0..NAMES.len()).prop_map(|at| NAMES[at]));
    let put = (name.clone(), mode, kind, (0_u32..3, 0_u32..2), target, (owner(), deletion), 0_u64..200)
        .prop_map(
            |(
                name,
                mode,
                kind,
                (delay_seconds, rewind_seconds),
                dead_letters,
                (owner, deletion),
                recreate_wait_ms,
            )| {
                Put {
                    name,
                    mode,
                    kind,
                    delay_seconds,
                    rewind_seconds,
                    dead_letters,
                    sources_max: 2,
                    owner,
                    deletion,
                    recreate_wait_ms,
                }
                .into()
            },
        );
    let change = (name.clone(), 0_u32..3, (0..NAMES.len()).prop_map(|at| NAMES[at]), 0..3).prop_map(
        |(name, seconds, target, kind)| {
            let dead_letter = match kind {
                0 => DeadLetterChange::Keep,
                1 => DeadLetterChange::Unbind,
                _ => bind(target, COUNT).dead_letter,
            };
            let patch = AttributesPatch { polling_wait_seconds: Some(seconds), dead_letter, ..no_change() };
            let label = (seconds > 0).then(|| "x".repeat(seconds as usize).into());
            CatalogueCommand::Patch {
                name: name.into(),
                patch,
                labels: vec![(target.into(), label)],
                sources_max: 2,
            }
        },
    );
    prop_oneof![
        6 => put,
        2 => change,
        2 => (name.clone(), owner()).prop_map(|(name, owner)| delete(name, owner)),
        1 => (name.clone(), 0_u64..200).prop_map(|(name, wait_ms)| purge(name, wait_ms)),
        2 => (name.clone(), 0_u64..1_500).prop_map(|(name, start_ms)| rewind(name, start_ms)),
        1 => (name.clone(), 0_u64..2).prop_map(|(name, before)| redrive(name, None, before)),
        1 => name.clone().prop_map(stop_redrive),
        1 => name.clone().prop_map(|name| withdraw(name, "one")),
        1 => (name, 0_u64..40).prop_map(|(name, revision)| delete_closed(name, revision)),
    ]
}

proptest! {
    #![proptest_config(ProptestConfig { failure_persistence: None, ..ProptestConfig::with_cases(300) })]

    /// Followers that ask now and then, for a few changes at a time, get where the catalogue is; and a catalogue that
    /// comes back from its rows goes on as if it had never stopped.
    #[test]
    fn shards_and_restarts_follow(commands in prop::collection::vec((command(), any::<u8>()), 1..120)) {
        let mut catalogue = Catalogue::default();
        let mut rows = BTreeMap::new();
        let mut followers: Vec<(usize, Follower)> =
            [1, 2, 50].map(|limit| (limit, Follower::default())).into();
        for (at, (command, dice)) in commands.iter().enumerate() {
            _ = catalogue.apply(command, at as u64 * 10);
            if dice.is_multiple_of(8) {
                for (key, row) in catalogue.checkpoint() {
                    match row {
                        Some(row) => _ = rows.insert(key, row),
                        None => _ = rows.remove(&key),
                    }
                }
                prop_assert!(rows.iter().map(|(key, row)| (*key, row.clone())).eq(catalogue.export()));
                let restored = restored(&catalogue);
                assert_same(&catalogue, &restored);
                catalogue = restored;
            }
            for (limit, follower) in &mut followers {
                if usize::from(*dice).is_multiple_of(*limit + 1) {
                    follower.follow(&catalogue, *limit);
                }
            }
        }
        let whole = catalogue.queues().map(|entry| {
            let (epoch, rewinds) = (entry.epoch, entry.rewinds.clone());
            let attributes = entry.attributes.clone();
            (entry.id, Change::Put { queue: entry.id, epoch, rewinds, redrive: entry.redrive, attributes })
        });
        let expected: BTreeMap<QueueId, Change> = whole.collect();
        for (limit, mut follower) in followers {
            while follower.revision < catalogue.revision() {
                follower.follow(&catalogue, limit);
            }
            prop_assert_eq!(&follower.queues, &expected);
        }
    }
}

#[test]
fn rewinds_are_remembered_in_order_and_the_oldest_as_one() {
    let mut catalogue = Catalogue::default();
    catalogue.apply(&Put { rewind_seconds: 60, ..create("r") }.into(), 0).0.unwrap();
    let rewinds = |catalogue: &Catalogue| {
        let (_, _, changes) = catalogue.changes_since(0, 10);
        let [Change::Put { rewinds, .. }] = &changes[..] else { panic!("one queue: {changes:?}") };
        rewinds.clone()
    };
    let starts = [7_000, 3_000].into_iter().chain(10_000..10_000 + REWINDS_MAX as u64);
    for start_ms in starts {
        catalogue.apply(&rewind("r", start_ms), 20_000).0.unwrap();
    }
    let kept = rewinds(&restored(&catalogue));
    assert_eq!(kept.len(), REWINDS_MAX);
    assert_eq!(kept[0], Rewind { number: 3, start_ms: 3_000 });
    assert_eq!(kept[1], Rewind { number: 4, start_ms: 10_001 });
    // What a shorter rewind time put out of reach stays so: for later rewinds, and for those that become one.
    let reach = |rewind_seconds| Put { mode: PutMode::Update, rewind_seconds, ..create("r") };
    catalogue.apply(&reach(10).into(), 20_000).0.unwrap();
    catalogue.apply(&reach(60).into(), 20_000).0.unwrap();
    let mut catalogue = restored(&catalogue);
    catalogue.apply(&rewind("r", 5_000), 20_000).0.unwrap();
    let kept = rewinds(&catalogue);
    assert_eq!(kept[0], Rewind { number: 4, start_ms: 10_001 });
    assert_eq!(*kept.last().unwrap(), Rewind { number: REWINDS_MAX as u64 + 3, start_ms: 10_001 });
    // So does what was there when rewinding was turned off. A purge leaves the numbers as they are.
    catalogue.apply(&reach(0).into(), 30_000).0.unwrap();
    catalogue.apply(&reach(60).into(), 30_000).0.unwrap();
    catalogue.apply(&purge("r", 0), 30_000).0.unwrap();
    catalogue.apply(&rewind("r", 5_000), 40_000).0.unwrap();
    let last = rewinds(&catalogue).pop().unwrap();
    assert_eq!(last, Rewind { number: REWINDS_MAX as u64 + 4, start_ms: 30_001 });
}

#[test]
fn a_dead_letter_queue_can_go_with_its_bindings() {
    let mut catalogue = Catalogue::default();
    let bound = |name| Put { dead_letters: Some("dead"), ..create(name) };
    for put in [create("dead"), bound("a"), bound("b")] {
        catalogue.apply(&put.into(), 1).0.unwrap();
    }
    let before = catalogue.revision();
    let unbinding = CatalogueCommand::Delete { name: "dead".into(), owner: None, unbinds: true };
    let (outcome, event) = catalogue.apply(&unbinding, 2);
    assert_eq!(outcome, queue(0));
    let Some(CatalogueEvent::Reloaded(left)) = event else { panic!("{event:?}") };
    assert!(left.iter().all(|entry| entry.attributes.dead_letter.is_none() && entry.modified_ms == 2));
    assert_eq!((left.len(), catalogue.changes_since(before, 10).2.len()), (2, 3), "shards learn it too");
    // One that an object declares stays as it is, and so does everything.
    let declared = Put { mode: PutMode::Declare, owner: Some("one"), ..bound("c") };
    for put in [create("dead"), bound("a"), declared] {
        catalogue
            .apply(&Put { mode: if put.name == "a" { PutMode::Update } else { put.mode }, ..put }.into(), 3)
            .0
            .unwrap();
    }
    let revision = catalogue.revision();
    assert_eq!(catalogue.apply(&unbinding, 4).0, Err(CatalogueRefusal::Declared(object("one"))));
    assert_eq!(catalogue.revision(), revision);
}
