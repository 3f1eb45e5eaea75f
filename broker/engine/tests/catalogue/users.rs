//! Who has used a queue.

use cmq_engine::catalogue::User;
use cmq_engine::limits::{USER_KEPT_MS, USERS_MAX};
use cmq_engine::version::{EngineVersion, USERS_SINCE};

use super::*;

const ORDERS: QueueId = QueueId(0);

fn user(name: &str, sent_ms: u64, received_ms: u64) -> User {
    User { name: name.into(), sent_ms, received_ms }
}

fn with_orders(engine: u32) -> Catalogue {
    let mut catalogue = Catalogue::default();
    let version = EngineVersion { number: engine, program: "test".into() };
    catalogue.apply(&CatalogueCommand::Raise(version), 1).0.expect("the version is known");
    assert_eq!(catalogue.apply(&create("orders").into(), 1).0, queue(0));
    catalogue
}

fn note(catalogue: &mut Catalogue, users: Vec<User>, stamp_ms: u64) -> CatalogueOutcome {
    let uses = users.into_iter().map(|user| (ORDERS, user)).collect();
    let (outcome, event) = catalogue.apply(&CatalogueCommand::NoteUsers(uses), stamp_ms);
    assert_eq!(event, None);
    outcome
}

#[test]
fn users_merge_in_any_order_without_a_revision() {
    let mut catalogue = with_orders(USERS_SINCE);
    let revision = catalogue.revision();
    note(&mut catalogue, vec![user("web", 20, 0), user("job", 0, 30)], 100).unwrap();
    note(&mut catalogue, vec![user("web", 10, 15), user("ahead", 9_999, 0)], 200).unwrap();
    assert_eq!(catalogue.users(ORDERS), [user("ahead", 200, 0), user("job", 0, 30), user("web", 20, 15)]);
    assert_eq!(catalogue.revision(), revision);
}

#[test]
fn only_the_latest_users_stay_and_only_for_their_time() {
    let mut catalogue = with_orders(USERS_SINCE);
    note(&mut catalogue, (1..=40).map(|at_ms| user(&at_ms.to_string(), at_ms, 0)).collect(), 100).unwrap();
    assert_eq!(catalogue.users(ORDERS).len(), USERS_MAX);
    assert_eq!(catalogue.users(ORDERS).last(), Some(&user("9", 9, 0)));
    note(&mut catalogue, vec![user("39", 0, 50)], USER_KEPT_MS + 39).unwrap();
    assert_eq!(catalogue.users(ORDERS), [user("39", 0, 50), user("40", 40, 0)]);
}

#[test]
fn users_outlast_changes_and_restores_but_not_their_queue() {
    let mut catalogue = with_orders(USERS_SINCE);
    _ = catalogue.checkpoint();
    note(&mut catalogue, vec![user("web", 20, 30)], 100).unwrap();
    let written = catalogue.checkpoint().into_iter().map(|(key, row)| (key, row.unwrap())).collect();
    catalogue.apply(&purge("orders", 0), 200).0.unwrap();
    for rows in [written, catalogue.export()] {
        let mut restored = Catalogue::default();
        rows.iter().for_each(|(key, row)| restored.restore(key, row).unwrap());
        assert_eq!(restored.users(ORDERS), [user("web", 20, 30)]);
        assert!(restored.user_bytes() > 0 && restored.user_bytes() == catalogue.user_bytes());
    }
    catalogue.apply(&delete("orders"), 300).0.unwrap();
    note(&mut catalogue, vec![user("late", 290, 0)], 400).unwrap();
    assert_eq!((catalogue.users(ORDERS).len(), catalogue.user_bytes()), (0, 0));
}

#[test]
fn an_older_version_keeps_no_users() {
    let mut catalogue = with_orders(USERS_SINCE - 1);
    assert_eq!(note(&mut catalogue, vec![user("web", 20, 0)], 100), Err(CatalogueRefusal::Missing));
    assert!(catalogue.users(ORDERS).is_empty());
}
