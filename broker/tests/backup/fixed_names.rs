//! What a backup does with the file that has its name.

#![expect(deprecated, reason = "the keys of backups are X25519 keys, as age-keygen makes them")]

use std::collections::BTreeMap;
use std::fs;
use std::path::Path;

use age::x25519::Identity;
use cmq_recovery::backup::s3::PART_BYTES;

use super::clouds::PLACES;
use super::mock_store::{ATTEMPTS, Failure, MockStore, backup, backup_of};
use super::{start, text, tool};

fn files(dir: &Path) -> BTreeMap<String, Vec<u8>> {
    let entries = fs::read_dir(dir).unwrap().map(Result::unwrap);
    entries.map(|entry| (entry.file_name().into_string().unwrap(), fs::read(entry.path()).unwrap())).collect()
}

/// Backs cluster 7 up over a file, in a directory and in each store, and checks whether that file is kept.
fn check(old: &[u8], flags: &[&str], is_kept: bool) {
    let dir = tempfile::tempdir().unwrap();
    let file = dir.path().join("latest");
    fs::write(&file, old).unwrap();
    for place in PLACES.into_iter().chain([text(&file)]) {
        let store = MockStore::start();
        store.state().objects.insert("latest".into(), old.to_vec());
        let said = store.back_up_with(&[&["--to", place][..], flags].concat(), &backup(2, 0), &[]).unwrap();
        let mut found = if place == text(&file) { files(dir.path()) } else { store.state().objects.clone() };
        assert!(found.remove("latest").unwrap() != old, "{place}");
        assert_eq!((found.len(), said.contains("warning")), (usize::from(is_kept), is_kept), "{said}");
        for (name, bytes) in found {
            assert!(name.starts_with("latest.kept-") && said.contains(&name) && bytes == old, "{said}");
        }
    }
}

#[test]
fn only_an_empty_file_or_a_backup_of_the_same_cluster_is_destroyed() {
    let own = backup(1, 0);
    check(b"", &[], false);
    check(&own, &[], false);
    check(&backup_of(8, 1, 0), &[], true);
    check(b"a private key", &[], true);
    check(&own[..30], &[], true);
    let mut damaged = own;
    damaged[20] ^= 1;
    check(&damaged, &[], true);
}

#[test]
fn an_encrypted_backup_is_recognized_without_its_private_key() {
    let (store, key) = (MockStore::start(), Identity::generate().to_public());
    let flag = format!("--encrypt-to={key}");
    let encrypted = |cluster| {
        store.back_up_with(&["--to", PLACES[0], &flag], &backup_of(cluster, 1, 0), &[]).unwrap();
        store.state().objects.remove("latest").unwrap()
    };
    check(&encrypted(7), &[&flag], false);
    check(&backup(1, 0), &[&flag], false);
    check(&encrypted(8), &[&flag], true);
    // The header of a backup of 0.3 names no cluster.
    check(&age::encrypt(&key, &backup(1, 0)).unwrap(), &[&flag], true);
}

#[tokio::test]
async fn a_restored_broker_keeps_the_backup_that_it_came_from() {
    let (place, backups) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
    let (new, file) = (place.path().join("new"), backups.path().join("latest"));
    let back_up = |admin| {
        assert!(tool(&["backup", &format!("--from=http://{admin}"), "--to", text(&file)]).status.success());
    };
    let old = start(&place.path().join("old"), &[]).await;
    back_up(old.admin.unwrap());
    let original = fs::read(&file).unwrap();
    assert!(tool(&["restore", "--from", text(&file), "--data-dir", text(&new)]).status.success());
    let restored = start(&new, &[]).await;
    back_up(restored.admin.unwrap());
    back_up(restored.admin.unwrap());
    assert!(files(backups.path()).into_values().skip(1).eq([original]));
}

#[test]
fn a_backup_that_fails_at_any_step_leaves_the_foreign_file_in_its_place() {
    let (store, foreign, whole) = (MockStore::start(), backup_of(8, 1, 0), backup(2, 0));
    store.state().objects.insert("latest".into(), foreign.clone());
    let (passes, refused) = (Failure::Cut(0), Failure::Status(400));
    for (sent, faults, copies) in [
        (&whole[..whole.len() - 1], &[][..], 0),
        (&whole, &[("get", Failure::Status(503)); 2 * ATTEMPTS], 0),
        (&whole, &[("get", Failure::Code(403, "InvalidObjectState")); 2], 0),
        (&whole, &[("part", passes), ("part", refused)], 0),
        (&whole, &[("complete", refused)], 0),
        (&whole, &[("complete", passes), ("complete", refused)], 1),
    ] {
        store.back_up_with(&["--to", PLACES[0]], sent, faults).unwrap_err();
        let state = store.state();
        assert!(state.uploads.is_empty() && state.objects.contains_key("latest"), "{faults:?}");
        assert!(state.objects.values().eq(vec![&foreign; 1 + copies]), "{faults:?}");
    }

    let dir = tempfile::tempdir().unwrap();
    // No suffix fits behind a name of this length.
    let name = "n".repeat(250);
    fs::write(dir.path().join(&name), &foreign).unwrap();
    let said = store.back_up_with(&["--to", text(&dir.path().join(&name))], &whole, &[]).unwrap_err();
    assert!(said.contains("cannot be kept aside"), "{said}");
    assert_eq!(files(dir.path()), [(name, foreign)].into());
}

#[test]
fn an_object_of_several_parts_is_kept_whole() {
    let (store, large) = (MockStore::start(), backup_of(8, 1, PART_BYTES >> 20));
    store.state().objects.insert("latest".into(), large.clone());
    store.back_up_with(&["--to", PLACES[0]], &backup(2, 0), &[("get", Failure::Cut(10)); 2]).unwrap();
    assert!(store.state().objects.values().eq([&backup(2, 0), &large]));
}

#[test]
fn credentials_that_may_only_write_keep_the_last_backup_of_each_cluster() {
    let store = MockStore::start();
    let denied = [("get", Failure::Code(403, "AccessDenied"))];
    let (good, empty) = (backup_of(7, 2, 1), backup_of(8, 3, 0));
    for sent in [&backup_of(7, 1, 0), &good, &empty] {
        let said = store.back_up_with(&["--to", PLACES[0]], sent, &denied).unwrap();
        assert!(said.contains("replaced unchecked"), "{said}");
    }
    assert!(store.state().objects.values().eq([&empty, &good, &empty]));

    let reads = store.requests("get").len();
    store.back_up_with(&["--to=s3://bucket/orders/"], &good, &[]).unwrap();
    assert_eq!(store.requests("get").len(), reads, "a dated name needs no check");
}
