//! Backups that are encrypted with age. The `age` program has its turn in `e2e/stores`.

#![expect(deprecated, reason = "the keys of backups are X25519 keys, as age-keygen makes them")]

use std::fs;
use std::path::{Path, PathBuf};

use age::secrecy::ExposeSecret;
use age::x25519::Identity;
use cmq_harness::cmq::Client;
use memchr::memmem;

use super::mock_store::{Failure, MockStore, backup};
use super::{drain, start, text, tool};

const MARKER: &str = "confidential";
/// Bytes of a full chunk in an age file, with its tag.
const CHUNK_BYTES: usize = (64 << 10) + 16;

/// A new public key, and the file with its private key.
pub(super) fn key_pair(dir: &Path) -> (String, PathBuf) {
    let key = Identity::generate();
    let public = key.to_public().to_string();
    let file = dir.join(&public);
    fs::write(&file, key.to_string().expose_secret()).unwrap();
    (public, file)
}

/// The messages of a new broker, which fill more than one chunk, and its backup with each list of flags.
async fn backups<const N: usize>(dir: &Path, flags: [&[&str]; N]) -> ([String; 2], [Vec<u8>; N]) {
    let broker = start(&dir.join("old"), &[]).await;
    let mut client = Client::new(broker.client);
    assert_eq!(client.call("CreateQueue", "orders", [("visibilityTimeout", "60")]).await.unwrap().code, 0);
    let bodies = [3_000, 3_001].map(|times| MARKER.repeat(times));
    for body in &bodies {
        assert_eq!(client.call("SendMessage", "orders", [("msgBody", body)]).await.unwrap().code, 0);
    }
    let from = format!("--from=http://{}", broker.admin.unwrap());
    let files = flags.map(|flags| {
        let output = tool(&[&["backup", from.as_str(), "--to=-"][..], flags].concat());
        assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
        output.stdout
    });
    (bodies, files)
}

fn restore(backup: &[u8], key: Option<&Path>, dir: &Path) -> Result<(), String> {
    let file = dir.with_extension("backup");
    fs::write(&file, backup).unwrap();
    let mut arguments = vec!["restore", "--from", text(&file), "--data-dir", text(dir)];
    arguments.extend(key.into_iter().flat_map(|key| ["--decrypt-with", text(key)]));
    let output = tool(&arguments);
    if output.status.success() { Ok(()) } else { Err(String::from_utf8(output.stderr).unwrap()) }
}

#[tokio::test]
async fn each_of_two_keys_restores() {
    let dir = tempfile::tempdir().unwrap();
    let ((first, first_file), (second, second_file)) = (key_pair(dir.path()), key_pair(dir.path()));
    let flags = ["--encrypt-to", first.as_str(), "--encrypt-to", second.as_str()];
    let (bodies, [plain, encrypted]) = backups(dir.path(), [&[], &flags]).await;
    assert!(memmem::find(&plain, MARKER.as_bytes()).is_some());
    assert!(memmem::find(&encrypted, MARKER.as_bytes()).is_none());
    for (name, key) in [("first", first_file), ("second", second_file)] {
        let new = dir.path().join(name);
        restore(&encrypted, Some(&key), &new).unwrap();
        let broker = start(&new, &[]).await;
        assert!(drain(broker.client).await.keys().eq(&bodies));
    }
}

#[tokio::test]
async fn a_wrong_key_and_a_damaged_file_are_told_apart_and_restore_nothing() {
    let dir = tempfile::tempdir().unwrap();
    let ((public, key), (_, other)) = (key_pair(dir.path()), key_pair(dir.path()));
    let (_, [plain, whole]) = backups(dir.path(), [&[], &["--encrypt-to", public.as_str()]]).await;
    // The header ends with a MAC of 43 characters and a line end. A nonce of 16 bytes follows.
    let payload = memmem::find(&whole, b"\n--- ").unwrap() + 5 + 43 + 1 + 16;
    let mut flipped = whole.clone();
    flipped[payload + CHUNK_BYTES + 1] ^= 1;
    let (new, missing) = (dir.path().join("new"), dir.path().join("missing"));
    for (file, key, why) in [
        (&whole[..], None, "the backup is encrypted;"),
        (&whole[..], Some(&other), "encrypted to other keys"),
        (&whole[..], Some(&missing), "cannot read the file of --decrypt-with"),
        (&plain[..], Some(&key), "is not encrypted"),
        (&flipped[..], Some(&key), "damaged or cut off"),
        (&whole[..payload + CHUNK_BYTES], Some(&key), "damaged or cut off"),
        (&whole[..whole.len() - 1], Some(&key), "damaged or cut off"),
    ] {
        let said = restore(file, key.map(PathBuf::as_path), &new).unwrap_err();
        assert!(said.contains(why) && said.contains("damaged") == why.contains("damaged"), "{why}: {said}");
        assert!(!new.join("db").exists(), "{why}");
    }
    restore(&whole, Some(&key), &new).unwrap();
}

#[test]
fn plain_backups_and_those_of_two_keys_are_pruned_in_order() {
    let (store, keys) = (MockStore::start(), [Identity::generate(), Identity::generate()]);
    let back_up = |key: &str, sent: &[u8], faults: &[(&'static str, Failure)]| {
        store.back_up_with(&["--to=s3://bucket/orders/", "--keep=2", "--encrypt-to", key], sent, faults)
    };
    store.back_up(&backup(1, 0), &[]).unwrap();
    for (made_ms, key) in (2..).zip(&keys) {
        let public = key.to_public().to_string();
        let said = back_up(&public, &backup(made_ms, 0), &[]).unwrap();
        assert!(said.contains(&format!(".backup, encrypted to {public}")), "{said}");
    }

    let (public, next) = (keys[1].to_public().to_string(), backup(4, 0));
    back_up(&public, &next, &[("part", Failure::Status(403))]).unwrap_err();
    back_up(&public, &next[..next.len() - 1], &[]).unwrap_err();
    let said = back_up(keys[1].to_string().expose_secret(), &next, &[]).unwrap_err();
    assert!(said.contains("not an X25519 public key") && !said.contains("AGE-SECRET-KEY"), "{said}");

    let state = store.state();
    assert_eq!(state.objects.len(), 2);
    let stored = state.objects.values().zip(&keys).map(|(file, key)| age::decrypt(key, file).unwrap());
    assert!(stored.eq([backup(2, 0), backup(3, 0)]));
}
