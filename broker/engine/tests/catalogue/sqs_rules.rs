//! What engine version 2 allows that version 1 does not.

use cmq_engine::catalogue::QueueEntry;
use cmq_engine::version::EngineVersion;

use super::*;

fn catalogue(number: u32, queues: impl IntoIterator<Item = Put>) -> Catalogue {
    let mut catalogue = Catalogue::default();
    must(&mut catalogue, CatalogueCommand::Raise(EngineVersion { number, program: "test".into() }));
    queues.into_iter().for_each(|put| must(&mut catalogue, put));
    catalogue
}

fn must(catalogue: &mut Catalogue, command: impl Into<CatalogueCommand>) {
    catalogue.apply(&command.into(), 0).0.expect("the command is allowed");
}

fn entry<'a>(catalogue: &'a Catalogue, name: &str) -> &'a QueueEntry {
    catalogue.queues().find(|entry| &*entry.name == name).expect("the queue exists")
}

fn source(name: &'static str, target: &'static str) -> Put {
    Put { dead_letters: Some(target), ..create(name) }
}

/// The queue `jobs` after its dead-letter queue `dead` was deleted, read back from rows.
fn detached(version: u32) -> Catalogue {
    let mut catalogue = catalogue(version, [create("dead"), source("jobs", "dead")]);
    must(&mut catalogue, CatalogueCommand::Delete { name: "dead".into(), unbinds: true });
    restored(&catalogue)
}

#[test]
fn chains_are_allowed_and_cycles_are_not() {
    let mut catalogue = catalogue(2, [create("c"), source("b", "c"), source("a", "b")]);
    for target in ["a", "b"] {
        assert_eq!(
            catalogue.apply(&patch("c", bind(target, COUNT)), 0).0,
            Err(CatalogueRefusal::DeadLetterNesting)
        );
    }
    must(&mut catalogue, redrive("b", None, 0));
    let mut mended = restored(&catalogue);
    mended.mend();
    assert_same(&mended, &catalogue);
}

#[test]
fn a_policy_returns_with_its_dead_letter_queue() {
    for (version, expected) in [(1, None), (2, Some(DeadLetterPolicy { queue: QueueId(2), rule: COUNT }))] {
        let mut catalogue = detached(version);
        must(&mut catalogue, create("dead"));
        assert_eq!(entry(&catalogue, "jobs").attributes.dead_letter, expected);
        assert!(entry(&catalogue, "jobs").labels.is_empty());
    }
}

#[test]
fn a_detached_policy_ends_when_it_is_replaced_or_cannot_be_served() {
    let unbind = patch("jobs", AttributesPatch { dead_letter: DeadLetterChange::Unbind, ..no_change() });
    let adopt = Put { mode: PutMode::Declare, owner: Some("jobs"), ..create("jobs") };
    for commands in [
        vec![unbind, create("dead").into()],
        vec![adopt.into(), create("dead").into()],
        vec![source("dead", "jobs").into()],
    ] {
        let mut catalogue = detached(2);
        commands.into_iter().for_each(|command| must(&mut catalogue, command));
        let jobs = entry(&catalogue, "jobs");
        assert_eq!((jobs.attributes.dead_letter, jobs.labels.detached_dead_letter()), (None, None));
    }
}

#[test]
fn only_undeclared_names_may_differ_in_case() {
    let mut catalogue = catalogue(2, [create("Jobs"), create("jobs")]);
    let declared = Put { owner: Some("jobs"), ..create("JOBS") };
    must(&mut catalogue, delete("jobs"));
    assert_eq!(catalogue.apply(&declared.clone().into(), 0).0, Err(CatalogueRefusal::NameTaken));
    must(&mut catalogue, delete("Jobs"));
    must(&mut catalogue, declared);
}

#[test]
fn from_version_3_on_declared_names_may_differ_in_case_too() {
    let catalogue = catalogue(3, [create("Jobs"), Put { owner: Some("jobs"), ..create("jobs") }]);
    assert_ne!(entry(&catalogue, "Jobs").id, entry(&catalogue, "jobs").id);
}

#[test]
fn only_the_targets_of_recent_redrives_are_kept() {
    for (version, kept) in [(1, 0), (2, REDRIVES_MAX)] {
        let mut catalogue = catalogue(version, [create("dead"), create("jobs")]);
        (0..25).for_each(|before| must(&mut catalogue, redrive("dead", Some("jobs"), before)));
        assert_eq!(entry(&catalogue, "dead").labels.iter().count(), kept);
    }
}
