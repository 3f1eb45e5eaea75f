//! `cmq restore` finds single queues in the backup of every release.

use cmq_admin::places::Selection;
use cmq_admin::{Body, MessageState};
use cmq_recovery::extract::{Backup, Extracted};

use super::fixture::Fixture;

fn verify(fixture: &Fixture, file: &str, key: Option<&str>) -> Backup {
    let key = key.map(|key| fixture.path(key));
    Backup::verify(fixture.path(file).to_str().unwrap(), key.as_deref(), false, &|_| ()).unwrap()
}

fn extract(backup: &Backup, queue: &str, selection: &Selection) -> Vec<Extracted> {
    let messages = backup.extract(backup.queue(queue, None).unwrap(), selection, &|_| ()).unwrap();
    (0..messages.total()).map(|at| messages.get(at).unwrap().0).collect()
}

fn bodies(backup: &Backup, queue: &str, selection: &Selection) -> Vec<String> {
    let text = |extracted: Extracted| match extracted.message.body {
        Body::Text(text) => text,
        other => panic!("{other:?}"),
    };
    extract(backup, queue, selection).into_iter().map(text).collect()
}

#[test]
fn each_release_gives_the_stored_messages_of_a_queue() {
    let all = Selection::default();
    for release in 1..=5 {
        let fixture = Fixture::unpack(&format!("0.{release}.0"));
        let mut backups = vec![verify(&fixture, "backup", None)];
        backups.extend((release >= 3).then(|| verify(&fixture, "backup.age", Some("backup.key"))));
        for backup in backups {
            for queue in ["backlog", "states", "rewound", "history", "dead", "purged", "groups.fifo"] {
                let (mut found, mut shown) =
                    (bodies(&backup, queue, &all), Vec::from_iter(fixture.bodies(queue)));
                found.sort_unstable();
                shown.sort_unstable();
                assert_eq!(found, shown, "{queue} of 0.{release}.0");
            }
            let group = Selection { group: Some("a".into()), ..all.clone() };
            assert_eq!(bodies(&backup, "groups.fifo", &group), ["a1", "a2"]);

            let tagged =
                extract(&backup, "tagged", &Selection { attribute: Some("blob".into()), ..all.clone() });
            let [Extracted { message, .. }] = &tagged[..] else { panic!("{tagged:?}") };
            assert_eq!((message.priority, &*message.attributes[0].value), (Some(5), "AAH/"));
        }
    }
}

#[test]
fn a_selection_applies_as_in_a_broker() {
    let fixture = Fixture::unpack("0.5.0");
    let (backup, all) = (verify(&fixture, "backup", None), Selection::default);
    let delayed = extract(&backup, "states", &Selection { state: Some(MessageState::Delayed), ..all() });
    assert!(delayed[0].due_ms > Some(delayed[0].sent_ms));
    let sent_ms = fixture.first_sent_ms("dead");
    for (queue, selection, expected) in [
        ("states", Selection { id: Some(delayed[0].id.to_string()), ..all() }, &["delayed"][..]),
        ("states", Selection { search: Some("IN FL".into()), ..all() }, &["in flight"]),
        ("states", Selection { contains: Some("IN FL".into()), ..all() }, &[]),
        ("dead", Selection { source: Some("failing".into()), ..all() }, &["poison"]),
        ("dead", Selection { source: Some(".".into()), ..all() }, &[]),
        ("dead", Selection { cause: Some("receive_count".into()), ..all() }, &["poison"]),
        ("dead", Selection { cause: Some("time_to_live".into()), ..all() }, &[]),
        ("dead", Selection { sent_after_ms: Some(sent_ms), ..all() }, &["poison"]),
        ("dead", Selection { sent_before_ms: Some(sent_ms), ..all() }, &[]),
        ("dead", Selection { min_receives: Some(1_000), ..all() }, &[]),
    ] {
        assert_eq!(bodies(&backup, queue, &selection), expected, "{selection:?}");
    }
}

#[test]
fn a_name_means_the_queue_of_its_team() {
    let backup = verify(&Fixture::unpack("0.5.0"), "backup", None);
    let meaning = |name, team| {
        backup.queue(name, team).map_or_else(|error| error.to_string(), |it| it.name.to_string())
    };
    assert_eq!(meaning("jobs", Some("prod")), "prod__jobs");
    assert_eq!(meaning("staging__jobs", Some("prod")), "staging__jobs");
    assert!(meaning("jobs", None).contains("no queue jobs; it has prod__jobs, staging__jobs, "));
    assert!(meaning("backlog", Some("nobody")).ends_with("none of namespace nobody"));
    assert!(meaning("deleted", None).contains("name an older backup"));
}
