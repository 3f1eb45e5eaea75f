//! Volumes of format 1. `e2e/upgrade/migrate.py` tests what needs the old program.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};

use serde_json::Value;
use xxhash_rust::xxh3::xxh3_64;

use crate::releases::fixture::{Fixture, PROGRAM, run, start};

/// A hash of everything in a directory.
fn digest(dir: &Path) -> BTreeMap<PathBuf, u64> {
    let mut hashes = BTreeMap::new();
    for entry in fs::read_dir(dir).unwrap().map(Result::unwrap) {
        let (path, name) = (entry.path(), PathBuf::from(entry.file_name()));
        if path.is_dir() {
            hashes.extend(digest(&path).into_iter().map(|(inner, hash)| (name.join(inner), hash)));
        }
        hashes.insert(name, xxh3_64(&fs::read(path).unwrap_or_default()));
    }
    hashes
}

fn assert_refused(dir: &Path, arguments: &[&str], remedy: &str) {
    let before = digest(dir);
    let error = run(dir, arguments).unwrap_err();
    assert!(error.contains(remedy), "{arguments:?}: {error}");
    assert_eq!(digest(dir), before, "{arguments:?}");
}

fn assert_every_command_names_the_migration(dir: &Path) {
    let commands: [&[&str]; 8] = [
        &["--client-addr=127.0.0.1:0", "--admin-addr=127.0.0.1:0"],
        &["--client-addr=127.0.0.1:0", "--admin-addr=127.0.0.1:0", "--peer-addr=127.0.0.1:0", "--join"],
        &["inspect"],
        &["repair"],
        &["repair", "--apply", "--accept-loss", "--delete-old"],
        &["force-new-cluster", "--apply"],
        &["restore", "--from=-"],
        &["migrate", "--delete-old"],
    ];
    commands.iter().for_each(|command| assert_refused(dir, command, "`cmq-broker migrate --data-dir"));
}

#[test]
fn every_command_recognises_the_format_and_touches_nothing() {
    let fixture = Fixture::unpack("format-1");
    let dir = fixture.path("stopped");
    assert_every_command_names_the_migration(&dir);
    fs::remove_file(dir.join("durable")).unwrap();
    assert_every_command_names_the_migration(&dir);
}

#[test]
fn a_migration_brings_everything_and_keeps_the_old_data() {
    let fixture = Fixture::unpack("format-1");
    let dir = fixture.path("stopped");
    let mut old = digest(&dir);
    old.remove(Path::new("lock"));
    let report = run(&dir, &["migrate"]).unwrap();
    assert!(report.contains("9 queues with 1113 messages, and 1100 deleted"), "{report}");
    assert!(run(&dir, &["migrate"]).unwrap().contains("needs no migration"));
    assert!(run(&dir, &["repair"]).unwrap().contains("nothing is wrong"));

    let broker = start(&dir, &["--cluster-id", fixture.expected("clusterId")]);
    assert_eq!(digest(&dir.join("format-1")), old);
    run(&dir, &["migrate", "--delete-old"]).unwrap();
    assert!(!dir.join("format-1").exists());
    fixture.assert_served_by(&broker);
}

#[test]
fn a_migration_that_was_interrupted_between_its_renames_is_finished() {
    let fixture = Fixture::unpack("format-1");
    let dir = fixture.path("stopped");
    run(&dir, &["migrate"]).unwrap();
    let migrated = digest(&dir);
    for still_staged in [&["durable"][..], &["durable", "db"]] {
        let staged = dir.join("migrating/new");
        fs::create_dir_all(&staged).unwrap();
        still_staged.iter().for_each(|name| fs::rename(dir.join(name), staged.join(name)).unwrap());
        fs::copy(dir.join("format-1/durable"), dir.join("durable")).unwrap();
        assert_every_command_names_the_migration(&dir);
        run(&dir, &["migrate"]).unwrap();
        assert_eq!(digest(&dir), migrated);
    }
}

#[test]
fn a_killed_volume_needs_the_program_that_wrote_it() {
    let fixture = Fixture::unpack("format-1");
    let dir = fixture.path("killed");
    assert_refused(&dir, &["migrate"], "add --old-program");
    assert_refused(&dir, &["migrate", "--old-program", PROGRAM], "is it the program that wrote it?");
}

#[test]
fn a_corrupt_volume_is_not_migrated_in_part() {
    let fixture = Fixture::unpack("format-1");
    let dir = fixture.path("stopped");
    let journal = dir.join("db/0.jnl");
    let whole = fs::read(&journal).unwrap();
    let body = memchr::memmem::find(&whole, b"backlog 500").unwrap();
    let mut flipped = whole.clone();
    flipped[body] ^= 1;
    for corrupt in [&whole[..body], &flipped] {
        fs::write(&journal, corrupt).unwrap();
        assert_refused(&dir, &["migrate"], "`repair` of the old program");
    }
}

#[test]
fn a_volume_that_is_in_use_or_empty_is_refused() {
    let fixture = Fixture::unpack("format-1");
    let lock = fs::File::open(fixture.path("stopped/lock")).unwrap();
    lock.lock().unwrap();
    assert_refused(&fixture.path("stopped"), &["migrate"], "another process uses");
    fs::create_dir(fixture.path("empty")).unwrap();
    assert_refused(&fixture.path("empty"), &["migrate"], "check --data-dir");
}

#[test]
fn inspect_shows_a_migrated_volume() {
    let fixture = Fixture::unpack("format-1");
    let dir = fixture.path("stopped");
    run(&dir, &["migrate"]).unwrap();
    let inspect = |flag| run(&dir, &["inspect", "--output=json", flag]).unwrap().parse::<Value>().unwrap();
    let overview = inspect("--limit=100");
    assert_eq!(overview["clusterId"], fixture.expected("clusterId"));
    let closed =
        overview["queues"].as_array().unwrap().iter().find(|queue| queue["name"] == "closed").unwrap();
    assert_eq!(
        ["namespace", "name", "realm"].map(|part| &closed["declaredBy"][part]),
        ["shop", "closed", "cluster"]
    );
    assert_eq!(
        ["ready", "inFlight", "delayed"].map(|count| closed["counts"][count].as_u64().unwrap()),
        [0, 0, 1]
    );
    let message = &inspect("--queue=closed")["messages"][0];
    assert_eq!(message["dueMs"], message["sentMs"].as_u64().unwrap() + 3_000_000);
}
