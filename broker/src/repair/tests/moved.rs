//! A damaged log whose oldest rows were moved to the tables, or were being moved.

use super::*;
use crate::storage::options::{LOG_BYTES_MAX, SEGMENT_BYTES};

/// A value that is in one frame of the log only.
const MARK: &[u8] = b"the frame that is damaged";

fn write_mark(dir: &Path) {
    edit(dir, Write::Put(Tree::Meta, Bytes::from_static(b"~"), Bytes::from_static(MARK)));
}

/// Changes a bit of a value in the log.
fn damage(dir: &Path, value: &[u8]) {
    for file in std::fs::read_dir(database(dir).join("log")).unwrap() {
        let path = file.unwrap().path();
        let mut bytes = std::fs::read(&path).unwrap();
        if let Some(at) = memchr::memmem::find(&bytes, value) {
            bytes[at] ^= 1;
            return std::fs::write(path, bytes).unwrap();
        }
    }
    panic!("the log does not have it");
}

/// Moves the two oldest lives: each open begins one, and moves when there are many.
fn move_oldest(dir: &Path) {
    while store(dir).pressure().moved_rows == 0 {}
}

fn run(dir: &Path, work: impl FnOnce(&Node)) {
    let node = start(dir).unwrap();
    work(&node);
    stop(node);
}

fn warns_of_older_losses(dir: &Path) -> bool {
    let volume = Volume::open(dir, &std::env::temp_dir()).unwrap();
    findings::of(&volume).iter().any(|finding| finding.remedy.contains("older messages"))
}

#[test]
fn a_crash_during_a_move_leaves_no_message_twice() {
    let (dir, later) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
    let (dir, later) = (dir.path(), later.path());
    run(dir, create_queue);
    let checkpoint = progress(dir, SHARD.group).encode();
    move_oldest(dir);
    // Like a checkpoint for another queue: the log has the progress, and not the rows of this one.
    edit(dir, Write::Put(Tree::Meta, keys::progress(SHARD.group), checkpoint));
    run(dir, |node| _ = send(node, 0..5 * BATCH));
    // The tables after the move, with the log before it.
    copy(dir, later);
    (0..LOG_BYTES_MAX / SEGMENT_BYTES / 2).for_each(|_| drop(store(later)));
    std::fs::remove_dir_all(database(dir).join("trees")).unwrap();
    copy(&database(later).join("trees"), &database(dir).join("trees"));
    damage(dir, b"333");

    assert!(warns_of_older_losses(dir));
    assert!(repair(&arguments(dir, true, true)).unwrap());
    run(dir, |node| assert_eq!(drain(&node.handle()).len(), 5 * BATCH));
}

#[test]
fn a_break_behind_a_move_warns_of_older_losses() {
    let dir = tempfile::tempdir().unwrap();
    let dir = dir.path();
    fill(dir);
    drop(store(dir));
    write_mark(dir);
    // The rows of the queue are written again, so the move leaves them out.
    run(dir, |node| _ = send(node, MESSAGES..MESSAGES + BATCH));
    move_oldest(dir);
    damage(dir, MARK);
    assert!(warns_of_older_losses(dir));
    assert!(repair(&arguments(dir, true, true)).unwrap());
    run(dir, |node| _ = drain(&node.handle()));
}

#[test]
fn before_the_first_move_all_before_a_break_is_kept() {
    let dir = tempfile::tempdir().unwrap();
    let dir = dir.path();
    fill(dir);
    write_mark(dir);
    run(dir, |node| _ = send(node, MESSAGES..MESSAGES + BATCH));
    damage(dir, MARK);
    assert!(!warns_of_older_losses(dir));
    assert!(repair(&arguments(dir, true, true)).unwrap());
    run(dir, |node| assert_eq!(drain(&node.handle()).len(), MESSAGES - usize::from(IN_FLIGHT)));
}
