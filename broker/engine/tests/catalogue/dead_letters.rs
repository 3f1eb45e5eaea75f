//! Dead-letter queues, their sources, and redrives.

use cmq_engine::catalogue::Change;
use cmq_engine::row::RowKey;
use cmq_engine::version::EngineVersion;

use super::*;

#[test]
fn rows_of_different_times_make_no_circle() {
    let mut catalogue = Catalogue::default();
    let put = |catalogue: &mut Catalogue, name, dead_letters| {
        let put = Put { mode: PutMode::Declare, dead_letters, ..create(name) };
        catalogue.apply(&put.into(), 0).0.unwrap();
    };
    put(&mut catalogue, "b", None);
    put(&mut catalogue, "a", Some("b"));
    let of_a = |(key, _): &(RowKey, _)| matches!(key, RowKey::Queue(epoch) if epoch.queue == QueueId(1));
    let old = catalogue.export().into_iter().filter(of_a);
    put(&mut catalogue, "a", None);
    put(&mut catalogue, "b", Some("a"));
    let mut mixed = Catalogue::default();
    for (key, row) in catalogue.export().into_iter().filter(|row| !of_a(row)).chain(old) {
        mixed.restore(&key, &row).unwrap();
    }
    mixed.mend();
    assert_eq!(
        [0, 1].map(|id| mixed.attributes_of(QueueId(id)).unwrap().dead_letter.is_some()),
        [true, false]
    );
}

#[test]
fn shards_keep_the_dead_letters_of_subscriptions_for_28_days_until_a_purge() {
    let mut catalogue = Catalogue::default();
    _ = catalogue.apply(&CatalogueCommand::Raise(EngineVersion { number: 4, program: "test".into() }), 0);
    let declare = || Put { mode: PutMode::Declare, ..create("dead") }.into();
    let purge = CatalogueCommand::Purge { name: "dead".into(), wait_ms: 0 };
    let keep = CatalogueCommand::KeepDeadCopies(QueueId(0));
    for (command, days) in [(Some(declare()), 4), (None, 28), (Some(declare()), 28), (Some(purge), 4)] {
        match &command {
            Some(command) => catalogue.apply(command, 0).0.unwrap(),
            None => catalogue.apply(&keep, 0).0.unwrap(),
        };
        let (_, _, changes) = catalogue.changes_since(0, usize::MAX);
        let [Change::Put { attributes, .. }] = &changes[..] else { panic!("{changes:?}") };
        assert_eq!(attributes.settings.retention_seconds, days * 86_400, "{command:?}");
        assert_eq!(catalogue.attributes_of(QueueId(0)).unwrap().settings.retention_seconds, 4 * 86_400);
    }
}

#[test]
fn a_queue_that_has_a_dead_letter_queue_is_only_redriven_to_a_target() {
    let mut catalogue = Catalogue::default();
    for put in [create("dead"), Put { dead_letters: Some("dead"), ..create("source") }, create("other")] {
        catalogue.apply(&put.into(), 0).0.unwrap();
    }
    assert_eq!(catalogue.apply(&redrive("source", None, 0), 0).0, Err(CatalogueRefusal::RedriveOfSource));
    assert_eq!(catalogue.apply(&redrive("source", Some("other"), 0), 0).0, queue(1));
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
    assert_eq!(catalogue.apply(&redrive("source", None, 0), 0).0, Err(CatalogueRefusal::RedriveOfSource));
    // It may have been a dead-letter queue once.
    assert_eq!(catalogue.apply(&redrive("other", None, 0), 0).0, queue(2));
    assert_eq!(catalogue.apply(&redrive("dead", Some("source"), 0), 0).0, queue(0));
    assert_eq!(catalogue.apply(&redrive("dead", None, 1), 9).0, queue(0));
    assert_eq!(
        catalogue.apply(&stop_redrive("dead", 1), 10),
        (queue(0), None),
        "late, and meant for the one before"
    );
    // It is remembered as it was ordered, also when it is stopped.
    assert_eq!(catalogue.apply(&stop_redrive("dead", 2), 10).0, queue(0));
    let entry = restored(&catalogue).queues().find(|entry| &*entry.name == "dead").cloned();
    let order = Redrive {
        number: 2,
        target: None,
        is_by_owner: false,
        is_stopped: true,
        started_ms: 9,
        rate: Some(7),
        shards: 3,
    };
    assert_eq!(entry.and_then(|entry| entry.redrive), Some(order));
}

#[test]
fn the_last_redrives_are_remembered() {
    let mut catalogue = Catalogue::default();
    catalogue.apply(&create("dead").into(), 0).0.unwrap();
    for number in 0..=REDRIVES_MAX as u64 {
        let progress = RedriveProgress { number, total: 10 + number, moved: number, ..Default::default() };
        let ended = (number > 0).then_some(progress);
        let (name, target, rate) = ("dead".into(), None, None);
        let command = CatalogueCommand::Redrive { name, target, rate, shards: 1, ended };
        assert_eq!(catalogue.apply(&command, 100 + number).0, queue(0));
        assert_eq!(
            catalogue.apply(&command, 100 + number).0,
            Err(CatalogueRefusal::Changed),
            "one came first"
        );
    }
    catalogue.apply(&stop_redrive("dead", REDRIVES_MAX as u64 + 1), 200).0.unwrap();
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

#[test]
fn a_dead_letter_queue_can_go_with_its_bindings() {
    let mut catalogue = Catalogue::default();
    let bound = |name| Put { dead_letters: Some("dead"), ..create(name) };
    for put in [create("dead"), bound("a"), bound("b")] {
        catalogue.apply(&put.into(), 1).0.unwrap();
    }
    let before = catalogue.revision();
    let unbinding = CatalogueCommand::Delete { name: "dead".into(), unbinds: true };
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
