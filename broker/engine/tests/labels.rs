//! Texts that clients keep with a queue: how they change, and how many there may be.

use cmq_engine::attributes::{AttributesPatch, QueueAttributes, QueueId};
use cmq_engine::catalogue::{
    Catalogue, CatalogueCommand, CatalogueOutcome, CatalogueRefusal, DeletionPolicy, LabelChange, Labels,
    Owner, PutMode, Realm,
};
use cmq_engine::limits::{LABELS_ALL_BYTES_MAX, LABELS_BYTES_MAX};
use cmq_engine::version::{EngineVersion, GRANTS_SINCE};

type Changes<'a> = &'a [(&'a str, Option<&'a str>)];

fn labels(labels: &[(&str, &str)]) -> Labels {
    labels.iter().map(|(name, text)| ((*name).into(), (*text).into())).collect()
}

fn put(name: &str, mode: PutMode, labels: Labels) -> CatalogueCommand {
    let object = Realm::Manifests.object("default", name);
    let owner = (mode == PutMode::Declare).then_some(Owner { object, deletion: DeletionPolicy::Retain });
    CatalogueCommand::Put {
        name: name.into(),
        mode,
        attributes: QueueAttributes::default(),
        labels,
        dead_letter_queue: None,
        sources_max: 1,
        owner,
        recreate_wait_ms: 0,
    }
}

fn patch(name: &str, delay_seconds: Option<u32>, changes: Changes<'_>) -> CatalogueCommand {
    let change =
        |(name, text): &(&str, Option<&str>)| -> LabelChange { ((*name).into(), text.map(Into::into)) };
    CatalogueCommand::Patch {
        name: name.into(),
        patch: AttributesPatch { delay_seconds, ..AttributesPatch::default() },
        labels: changes.iter().map(change).collect(),
        sources_max: 1,
        revision: None,
    }
}

fn labels_of(catalogue: &Catalogue, name: &str) -> Labels {
    catalogue.queues().find(|entry| &*entry.name == name).expect("the queue is there").labels.clone()
}

fn restored(catalogue: &Catalogue) -> Catalogue {
    let mut restored = Catalogue::default();
    for (key, row) in catalogue.export() {
        restored.restore(&key, &row).expect("a row that was just exported");
    }
    restored
}

const DONE: CatalogueOutcome = Ok(Some(QueueId(0)));
const TOO_LARGE: CatalogueOutcome = Err(CatalogueRefusal::LabelsTooLarge);

#[test]
fn they_change_in_one_step_with_the_attributes() {
    let mut catalogue = Catalogue::default();
    let first = labels(&[("a", "1"), ("empty", "")]);
    assert_eq!(catalogue.apply(&put("q", PutMode::Create, first.clone()), 1).0, DONE);
    assert_eq!(labels_of(&catalogue, "q"), first);
    // Changes, whether they make a new revision, and what is there afterwards.
    let steps: &[(Changes<'_>, Option<u32>, bool, Labels)] = &[
        (&[], None, false, first.clone()),
        (&[("a", Some("1")), ("none", None)], None, false, first),
        (&[("a", Some("2")), ("b", Some("3"))], None, true, labels(&[("a", "2"), ("b", "3"), ("empty", "")])),
        (&[("a", None), ("a", Some("4")), ("empty", None)], Some(5), true, labels(&[("a", "4"), ("b", "3")])),
        (&[("a", None), ("b", None)], None, true, Labels::default()),
    ];
    for (stamp_ms, (changes, delay_seconds, is_change, due)) in (2..).zip(steps) {
        let before = catalogue.revision();
        let (outcome, event) = catalogue.apply(&patch("q", *delay_seconds, changes), stamp_ms);
        assert_eq!((outcome, event.is_some()), (DONE, *is_change), "{changes:?}");
        assert_eq!(catalogue.revision() - before, u64::from(*is_change), "{changes:?}");
        assert_eq!(labels_of(&catalogue, "q"), *due);
        assert_eq!(labels_of(&restored(&catalogue), "q"), *due);
    }
    let entry = catalogue.queues().next().expect("one queue");
    assert_eq!((entry.attributes.settings.delay_seconds, entry.modified_ms), (5, 6));
}

#[test]
fn a_declaration_leaves_them() {
    let mut catalogue = Catalogue::default();
    let kept = labels(&[("a", "1")]);
    assert_eq!(catalogue.apply(&put("q", PutMode::Create, kept.clone()), 0).0, DONE);
    assert_eq!(catalogue.apply(&put("q", PutMode::Declare, Labels::default()), 0).0, DONE);
    assert_eq!(labels_of(&catalogue, "q"), kept);
    let refused = catalogue.apply(&patch("q", None, &[("a", None)]), 0).0;
    assert!(matches!(refused, Err(CatalogueRefusal::Declared(_))), "{refused:?}");
}

#[test]
fn a_queue_has_so_many_bytes_of_them() {
    let mut catalogue = Catalogue::default();
    let full = "x".repeat(LABELS_BYTES_MAX - 1);
    let more = format!("{full}x");
    assert_eq!(catalogue.apply(&put("q", PutMode::Create, labels(&[("a", &more)])), 0).0, TOO_LARGE);
    assert_eq!(catalogue.apply(&put("q", PutMode::Create, labels(&[("a", &full)])), 0).0, DONE);
    let before = catalogue.revision();
    assert_eq!(catalogue.apply(&patch("q", Some(1), &[("b", Some(""))]), 0).0, TOO_LARGE);
    assert_eq!(catalogue.revision(), before, "nothing of it was done");
    // Other attributes change all the same, and what goes makes room.
    assert_eq!(catalogue.apply(&patch("q", Some(1), &[]), 0).0, DONE);
    assert_eq!(catalogue.apply(&patch("q", None, &[("a", None), ("b", Some(&full))]), 0).0, DONE);
}

#[test]
fn all_queues_have_so_many_bytes_of_them() {
    let mut catalogue = Catalogue::default();
    let full = labels(&[("a", &"x".repeat(LABELS_BYTES_MAX - 1))]);
    let count = LABELS_ALL_BYTES_MAX / LABELS_BYTES_MAX;
    for number in 0..count {
        catalogue.apply(&put(&number.to_string(), PutMode::Create, full.clone()), 0).0.unwrap();
    }
    let more = put("more", PutMode::Create, full);
    let mut catalogue = restored(&catalogue);
    assert_eq!(catalogue.apply(&more, 0).0, TOO_LARGE);
    // A queue without any is no matter, and each way to have fewer makes room.
    catalogue.apply(&put("plain", PutMode::Create, Labels::default()), 0).0.unwrap();
    assert_eq!(catalogue.apply(&patch("0", None, &[("a", None)]), 0).0, DONE);
    catalogue.apply(&more, 0).0.unwrap();
    catalogue.apply(&CatalogueCommand::Delete { name: "more".into(), unbinds: false }, 0).0.unwrap();
    catalogue.apply(&more, 0).0.unwrap();
}

#[test]
fn a_change_that_names_a_revision_is_refused_at_another() {
    let mut catalogue = Catalogue::default();
    assert_eq!(catalogue.apply(&put("q", PutMode::Create, Labels::default()), 1).0, DONE);
    let mut change = patch("q", None, &[("a", Some("1"))]);
    let CatalogueCommand::Patch { revision, .. } = &mut change else { panic!() };
    *revision = catalogue.queues().next().map(|queue| queue.revision);
    assert_eq!(catalogue.apply(&change, 2).0, DONE);
    assert_eq!(catalogue.apply(&change, 3).0, Err(CatalogueRefusal::Changed));
}

#[test]
fn grants_follow_the_declaration() {
    let mut catalogue = Catalogue::default();
    let mut check = |command: CatalogueCommand, grants: Option<&str>| {
        catalogue.apply(&command, 0).0.unwrap();
        assert_eq!(labels_of(&restored(&catalogue), "q"), labels(&[("tag", "kept")]).with_grants(grants));
    };
    let declare = |grants| put("q", PutMode::Declare, Labels::default().with_grants(grants));
    let withdraw = |deletion| CatalogueCommand::Withdraw {
        name: "q".into(),
        owner: Owner { object: Realm::Manifests.object("default", "q"), deletion },
        revision: u64::MAX,
    };
    check(put("q", PutMode::Create, labels(&[("tag", "kept")])), None);
    check(declare(Some("too early")), None);
    check(CatalogueCommand::Raise(EngineVersion { number: GRANTS_SINCE, program: "test".into() }), None);
    for grants in [Some("a"), None, Some("b")] {
        check(declare(grants), grants);
    }
    check(withdraw(DeletionPolicy::DeleteIfEmpty), Some("b"));
    check(withdraw(DeletionPolicy::Retain), None);
}
