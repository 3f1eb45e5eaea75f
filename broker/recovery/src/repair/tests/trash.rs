//! Damage beside expired and discarded messages, which are neither lost by a repair nor brought back.

use cmq_engine::attributes::QueueSettings;
use cmq_engine::browse::Seen;
use cmq_engine::ledger::RemovalCause;
use cmq_engine::outcome::Handled;
use cmq_engine::shard::Shard;
use cmq_engine::take::{Chosen, Fate};

use super::moved::{Part, damage, messages_after_gap, run_by_manual_clock};
use super::*;

const LIVE: Range<usize> = MESSAGES..MESSAGES + BATCH;

/// A trash lane with a closed chunk, and the messages [`LIVE`].
fn fill_and_expire(dir: &Path) {
    run_by_manual_clock(dir, |node| {
        create_queue_with(node, QueueSettings { retention_seconds: 60, ..QueueSettings::default() }.into());
        send(node, 0..MESSAGES);
        ask(node.handle().advance(61_000)).unwrap();
        send(node, LIVE);
    });
}

fn read<T>(dir: &Path, of: impl FnOnce(&Shard) -> T) -> T {
    of(Volume::open(dir, &std::env::temp_dir()).unwrap().shards()[0].shard().unwrap())
}

fn in_trash(dir: &Path) -> usize {
    read(dir, |shard| shard.all_trash_lanes().map(|(_, it)| (it.expired + it.discarded) as usize).sum())
}

/// The places of all messages, wherever they are.
fn choose_all(dir: &Path) -> Vec<Chosen> {
    let (volume, mut all) = (Volume::open(dir, &std::env::temp_dir()).unwrap(), Vec::new());
    volume.shards()[0].survey(&volume.image, |seen| {
        if let Seen::Message(view) = seen {
            all.push(Chosen::of(&view));
        }
    });
    all
}

fn take(dir: &Path, fate: Fate, messages: Vec<Chosen>) {
    run_by_manual_clock(dir, |node| {
        ask(node.handle().advance(1_000)).unwrap();
        let reply =
            ask(node.handle().request(Request::Take { shard: SHARD.group, queue: EPOCH, fate, messages }));
        assert!(
            matches!(&reply, Reply::Taken(all) if all.iter().all(|it| *it == Handled::Done)),
            "{reply:?}"
        );
    });
}

fn assert_repair_loses_no_message(dir: &Path) {
    assert_eq!(lost_lines(dir), [""; 0]);
    assert!(repair(&arguments(dir, May::Lose)).unwrap());
    assert_eq!(read(dir, |shard| shard.removals().of(RemovalCause::Corrupted).messages), 0);
    assert_eq!(queues(dir).len(), 1);
    run_by_manual_clock(dir, |node| assert_eq!(drain(&node.handle()), BTreeSet::from_iter(LIVE)));
}

#[test]
fn a_damaged_body_in_the_trash_costs_only_its_undo() {
    let dir = tempfile::tempdir().unwrap();
    let dir = dir.path();
    fill_and_expire(dir);
    damage(dir, b"333", Part::Value);
    assert_repair_loses_no_message(dir);
    assert_eq!(in_trash(dir), MESSAGES - 1);
    run_by_manual_clock(dir, |node| {
        assert_eq!(bodies_of_backup(&node.handle()).unwrap(), MESSAGES - 1 + BATCH);
        ask(node.handle().advance(3 * 86_400_000)).unwrap();
        ask(node.handle().advance(3 * 86_400_000)).unwrap();
    });
    assert_eq!(read(dir, Shard::bodies), 0);
}

#[test]
fn a_damaged_chunk_of_the_trash_leaves_no_strays() {
    let dir = tempfile::tempdir().unwrap();
    let dir = dir.path();
    fill_and_expire(dir);
    let chunk = read(dir, |shard| shard.chunks().find(|chunk| chunk.lane != DEFAULT_LANE).unwrap());
    edit(dir, bad(Tree::State, SHARD.row(&RowKey::Chunk(chunk))));
    assert_repair_loses_no_message(dir);
    assert_eq!(in_trash(dir), MESSAGES - 512);
}

#[test]
fn an_old_lane_undoes_neither_a_discard_nor_its_undo() {
    for fates in [&[Fate::Discard][..], &[Fate::Discard, Fate::Move(Some(QUEUE))]] {
        let dir = tempfile::tempdir().unwrap();
        let dir = dir.path();
        run_by_manual_clock(dir, |node| {
            create_queue(node);
            send(node, 0..BATCH);
        });
        let mut old = None;
        for fate in fates {
            let all = choose_all(dir);
            let key = SHARD.row(&RowKey::Lane(EPOCH, all[0].lane));
            old = store(dir).get(Tree::State, &key).unwrap().map(|row| (key, row));
            take(dir, *fate, all);
        }
        let ((key, row), held) = (old.unwrap(), if fates.len() == 1 { 0 } else { BATCH });
        assert_eq!((messages_after_gap(dir, key, row), in_trash(dir)), (held, BATCH - held));
    }
}

#[test]
fn a_repair_keeps_the_holes_of_a_backlog() {
    let dir = tempfile::tempdir().unwrap();
    let dir = dir.path();
    run_by_manual_clock(dir, |node| {
        create_queue(node);
        send(node, 0..MESSAGES);
    });
    take(dir, Fate::Discard, choose_all(dir).into_iter().step_by(2).collect());
    damage(dir, b"333", Part::Value);
    assert!(repair(&arguments(dir, May::Lose)).unwrap());
    assert_eq!(in_trash(dir), MESSAGES / 2);
    let others = BTreeSet::from_iter((1..MESSAGES).step_by(2).filter(|number| *number != 333));
    run_by_manual_clock(dir, |node| assert_eq!(drain(&node.handle()), others));
}
