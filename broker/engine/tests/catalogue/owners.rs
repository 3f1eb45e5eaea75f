//! What follows from who declares a queue, and from the end of that.

use cmq_engine::codec::{Reader, Writer};

use super::*;

#[test]
fn a_pause_ends_with_its_declaration() {
    for deletion in [DeletionPolicy::Retain, DeletionPolicy::DeleteIfEmpty] {
        let mut catalogue = Catalogue::default();
        let mut put = Put { mode: PutMode::Declare, owner: Some("one"), deletion, ..create("e") }.into();
        if let CatalogueCommand::Put { attributes, .. } = &mut put {
            attributes.settings.paused = true;
        }
        for (command, is_paused) in [(put, true), (withdraw("e", "one", deletion), false)] {
            assert_eq!(catalogue.apply(&command, 0).0, queue(0));
            assert_eq!(
                restored(&catalogue).queues().any(|entry| entry.attributes.settings.paused),
                is_paused
            );
        }
    }
}

/// What was found empty is deleted only if nothing of the queue changed since.
#[test]
fn a_closed_queue_goes_as_it_was_seen() {
    let mut catalogue = Catalogue::default();
    let deletion = DeletionPolicy::DeleteIfEmpty;
    let declared = || -> CatalogueCommand {
        Put { mode: PutMode::Declare, owner: Some("one"), deletion, ..create("e") }.into()
    };
    let is_closed = |catalogue: &Catalogue| catalogue.queues().any(|entry| entry.attributes.closed);
    let changed = Err(CatalogueRefusal::Changed);
    assert_eq!(catalogue.apply(&declared(), 0).0, queue(0));
    let open = catalogue.revision();
    assert_eq!(catalogue.apply(&delete_closed("e", open), 0).0, changed);
    assert_eq!(catalogue.apply(&withdraw("e", "one", deletion), 0).0, queue(0));
    let closed = catalogue.revision();
    assert!(is_closed(&catalogue));
    assert_eq!(catalogue.apply(&delete_closed("e", open), 0).0, changed);
    // Declared again, it is open again; closed once more, it is not what was seen.
    assert_eq!(catalogue.apply(&declared(), 0).0, queue(0));
    assert!(!is_closed(&catalogue));
    assert_eq!(catalogue.apply(&delete_closed("e", closed), 0).0, changed);
    assert_eq!(catalogue.apply(&withdraw("e", "one", deletion), 0).0, queue(0));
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
    assert_eq!(catalogue.apply(&withdraw("e", "one", deletion), 0).0, queue(0));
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

fn if_owned(owners: &[(&str, &str)], command: CatalogueCommand) -> CatalogueCommand {
    let owners = owners.iter().map(|&(name, namespace)| (name.into(), namespace.into())).collect();
    CatalogueCommand::IfOwned { owners, note: None, command: Box::new(command) }
}

#[test]
fn a_command_for_an_owner_does_nothing_to_the_queue_of_another() {
    let mut catalogue = Catalogue::default();
    for put in [Put { owner: Some("a"), ..create("a") }, create("free")] {
        catalogue.apply(&put.into(), 1).0.unwrap();
    }
    let own = ("a", "default");
    for owners in [&[("a", "other")][..], &[own, ("free", "default")], &[own, ("gone", "default")]] {
        let applied = catalogue.apply(&if_owned(owners, purge("a", 0)), 2);
        assert_eq!(applied, (Err(CatalogueRefusal::Missing), None), "{owners:?}");
    }
    assert_eq!(catalogue.apply(&if_owned(&[own], purge("a", 0)), 2).0, queue(0));
    assert_eq!(catalogue.queues().next().unwrap().epoch, 1);
}

#[test]
fn a_condition_is_read_back_but_none_inside_of_it() {
    let read_back = |command: &CatalogueCommand| {
        let mut out = Writer::default();
        command.encode(&mut out);
        CatalogueCommand::decode(&mut Reader::new(&out.bytes, "a command")).ok()
    };
    let command = if_owned(&[("a", "shop"), ("b", "bank")], redrive("a", Some("b"), 1));
    assert_eq!(read_back(&command).as_ref(), Some(&command));
    assert_eq!(read_back(&if_owned(&[], command)), None);
}
