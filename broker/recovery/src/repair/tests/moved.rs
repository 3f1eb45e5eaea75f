//! A damaged log whose oldest rows were moved to the tables, or were being moved.

use cmq_engine::attributes::QueueSettings;
use cmq_engine::chunk::ChunkKey;
use cmq_engine::ledger::RemovalCause;
use cmq_storage::offline::Image;
use cmq_storage::options::{LOG_BYTES_MAX, SEGMENT_BYTES};
use xxhash_rust::xxh3::xxh3_128;

use super::*;

/// A value that is in one frame of the log only.
const MARK: &[u8] = b"the frame that is damaged";

fn write_mark(dir: &Path) {
    edit(dir, Write::Put(Tree::Meta, Bytes::from_static(b"~"), Bytes::from_static(MARK)));
}

#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) enum Part {
    Head,
    Value,
}

/// Changes a bit of a value in the log, or of the head of the first frame that has it.
pub(super) fn damage(dir: &Path, value: &[u8], part: Part) {
    let find = |(path, bytes): (PathBuf, Vec<u8>)| Some((memchr::memmem::find(&bytes, value)?, path, bytes));
    let (at, path, mut bytes) = segments(dir).find_map(find).unwrap();
    let (frame, _) = frames(&bytes).into_iter().find(|(frame, _)| frame.contains(&at)).unwrap();
    bytes[if part == Part::Head { frame.start } else { at }] ^= 1;
    std::fs::write(path, bytes).unwrap();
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
    damage(dir, b"333", Part::Head);

    assert!(repair(&arguments(dir, May::Lose)).unwrap());
    run(dir, |node| assert_eq!(drain(&node.handle()).len(), 5 * BATCH));
}

#[test]
fn damage_behind_a_move_costs_no_other_message() {
    for part in [Part::Value, Part::Head] {
        let dir = tempfile::tempdir().unwrap();
        let dir = dir.path();
        fill(dir);
        drop(store(dir));
        write_mark(dir);
        // The rows of the queue are written again, so the move leaves them out.
        run(dir, |node| _ = send(node, MESSAGES..MESSAGES + BATCH));
        move_oldest(dir);
        damage(dir, MARK, part);
        // Of a value it is known that nobody needs it.
        assert_eq!(repair(&arguments(dir, May::Apply)).unwrap(), part == Part::Value, "{part:?}");
        assert!(repair(&arguments(dir, May::Lose)).unwrap());
        let all = BTreeSet::from_iter(usize::from(IN_FLIGHT)..MESSAGES + BATCH);
        run(dir, |node| assert_eq!(drain(&node.handle()), all, "{part:?}"));
    }
}

#[test]
fn a_flipped_bit_in_a_body_costs_that_message() {
    let dir = tempfile::tempdir().unwrap();
    let dir = dir.path();
    let id = keys::message_number(SHARD.group, fill(dir)[333]);
    damage(dir, b"333", Part::Value);
    let lost = lost_lines(dir);
    assert!(
        matches!(&lost[..], [line] if line.starts_with(&format!("message {id} of queue orders"))),
        "{lost:?}"
    );
    assert!(repair(&arguments(dir, May::Lose)).unwrap());
    let volume = Volume::open(dir, &std::env::temp_dir()).unwrap();
    let ledger = volume.shards()[0].shard().unwrap().ledger(EPOCH.queue).unwrap();
    assert_eq!(ledger.removals.of(RemovalCause::Corrupted).messages, 1);
    assert!(ledger.balances(MESSAGES as u64 - 1), "{ledger:?}");
    drop(volume);
    let others = BTreeSet::from_iter((usize::from(IN_FLIGHT)..MESSAGES).filter(|number| *number != 333));
    run(dir, |node| assert_eq!(drain(&node.handle()), others));
}

#[test]
fn a_log_that_is_cut_off_in_a_body_is_repaired() {
    let dir = tempfile::tempdir().unwrap();
    let dir = dir.path();
    fill(dir);
    let find = |(path, bytes): (PathBuf, Vec<u8>)| Some((memchr::memmem::find(&bytes, b"598")?, path, bytes));
    let (at, path, bytes) = segments(dir).find_map(find).unwrap();
    std::fs::write(path, &bytes[..at]).unwrap();
    assert!(repair(&arguments(dir, May::Lose)).unwrap());
}

#[test]
fn a_read_that_the_system_refuses_is_no_lost_message() {
    let dir = tempfile::tempdir().unwrap();
    let (dir, scratch) = (dir.path(), std::env::temp_dir());
    let body = SHARD.body(fill(dir)[300]);
    move_oldest(dir);
    let mut volume = Volume::open(dir, &scratch).unwrap();
    // One that has opened no table yet.
    volume.image = Image::open(dir, &scratch, &volume.survey).unwrap();
    let table = std::fs::read_dir(database(dir).join("trees/keyspaces/1/tables")).unwrap().next().unwrap();
    let (table, aside) = (table.unwrap().path(), dir.join("aside"));
    std::fs::rename(&table, &aside).unwrap();
    // A read at its beginning gives EIO.
    std::os::unix::fs::symlink("/proc/self/mem", &table).unwrap();
    volume.image.get(Tree::Log, &body).unwrap_err();
    std::fs::rename(aside, table).unwrap();

    let error = losses::find(&mut volume, wall_clock::now_ms()).unwrap_err();
    assert!(!error.is_damage() && error.to_string().contains("#the-disk-cannot-read"), "{error}");
}

#[test]
fn a_damaged_chunk_of_purged_messages_does_not_stop_the_repaired_broker() {
    let dir = tempfile::tempdir().unwrap();
    let dir = dir.path();
    fill(dir);
    // The rows of a checkpoint that came before anything was freed.
    let mut volume = Volume::open(dir, &std::env::temp_dir()).unwrap();
    let [catalogue, shard] = &mut volume.groups[..] else { panic!("one shard") };
    let queues = catalogue.machine.catalogue_mut().unwrap();
    queues.apply(&CatalogueCommand::Purge { name: "orders".into(), wait_ms: 0 }, 0).0.unwrap();
    shard.machine.shard_mut().unwrap().take_whole_catalogue(queues);
    let mut writes = Vec::new();
    for group in [catalogue, shard] {
        let (prefix, rows) = (group.prefix(), group.machine.capture());
        writes
            .extend(rows.into_iter().map(|(key, row)| Write::Put(Tree::State, prefix.row(&key), row.into())));
    }
    drop(volume);
    let chunk = RowKey::Chunk(ChunkKey { queue: EPOCH, lane: DEFAULT_LANE, number: 0 });
    writes.push(Write::Put(Tree::State, SHARD.row(&chunk), Bytes::from_static(MARK)));
    edit_all(dir, writes);
    damage(dir, MARK, Part::Value);

    assert!(repair(&arguments(dir, May::Lose)).unwrap());
    run(dir, |node| {
        send(node, 0..BATCH);
        assert_eq!(drain(&node.handle()).len(), BATCH);
    });
}

#[test]
fn a_torn_last_frame_is_no_damage() {
    let dir = tempfile::tempdir().unwrap();
    let dir = dir.path();
    fill(dir);
    let durable = std::fs::read(dir.join("durable")).unwrap();
    write_mark(dir);
    damage(dir, MARK, Part::Value);
    assert!(!repair(&arguments(dir, May::Look)).unwrap(), "it is known to have been synced");
    std::fs::write(dir.join("durable"), durable).unwrap();
    assert!(repair(&arguments(dir, May::Look)).unwrap());
    drop(store(dir));
    assert!(repair(&arguments(dir, May::Look)).unwrap(), "the next life begins with its number");
}

#[test]
fn messages_of_which_no_row_tells_go_to_a_new_queue() {
    let dir = tempfile::tempdir().unwrap();
    let dir = dir.path();
    fill(dir);
    let lane = SHARD.row(&RowKey::Lane(EPOCH, DEFAULT_LANE));
    drop(store(dir));
    // The move leaves out the lane with its open chunk, and the entries that sent the messages.
    edit(dir, Write::Put(Tree::State, lane, Bytes::from_static(MARK)));
    move_oldest(dir);
    damage(dir, MARK, Part::Head);
    assert!(repair(&arguments(dir, May::Lose)).unwrap());
    let [_, (name, new)] = &queues(dir)[..] else { panic!("{:?}", queues(dir)) };
    assert_eq!(*name, format!("recovered-{}", new.0));
    run(dir, |node| {
        assert_eq!(drain(&node.handle()), BTreeSet::from_iter(0..512));
        assert_eq!(drain_queue(&node.handle(), *new), BTreeSet::from_iter(512..MESSAGES));
    });
}

/// Otherwise the scrub would report it for ever.
#[test]
fn a_damaged_table_whose_rows_can_all_be_read_is_repaired() {
    let dir = tempfile::tempdir().unwrap();
    let dir = dir.path();
    fill(dir);
    move_oldest(dir);
    let mut tables = std::fs::read_dir(database(dir).join("trees/keyspaces/1/tables")).unwrap();
    let path = tables.next().unwrap().unwrap().path();
    let mut bytes = std::fs::read(&path).unwrap();
    // The length of the table of contents, which nobody reads.
    *bytes.last_mut().unwrap() ^= 1;
    std::fs::write(path, bytes).unwrap();

    assert!(!repair(&arguments(dir, May::Look)).unwrap(), "it found nothing");
    assert!(repair(&arguments(dir, May::Apply)).unwrap());
    assert!(repair(&arguments(dir, May::Look)).unwrap(), "something is left");
    run(dir, |node| assert_eq!(drain(&node.handle()).len(), MESSAGES - usize::from(IN_FLIGHT)));
}

/// A merge of the tables meets it all the same, and the broker then names the repair.
#[test]
fn a_damaged_block_of_rows_that_nobody_needs_is_repaired() {
    repairs_a_block_that_nobody_needs(Tree::Log, "trees/keyspaces/1", |_, _| ());
    repairs_a_block_that_nobody_needs(Tree::Meta, "trees/keyspaces/3", |_, _| ());
}

#[test]
fn a_block_that_was_wrong_before_its_table_was_written_is_repaired() {
    repairs_a_block_that_nobody_needs(Tree::Log, "trees/keyspaces/1", |tree, [sound, damaged]| {
        let mut current = std::fs::read(tree.join("current")).unwrap();
        let path = tree.join(format!("v{}", u64::from_le_bytes(*current.first_chunk().unwrap())));
        let mut list = std::fs::read(&path).unwrap();
        let at = memchr::memmem::find(&list, &sound.to_le_bytes()).unwrap();
        list[at..at + 16].copy_from_slice(&damaged.to_le_bytes());
        current[8..24].copy_from_slice(&xxh3_128(&list).to_le_bytes());
        std::fs::write(path, list).unwrap();
        std::fs::write(tree.join("current"), current).unwrap();
    });
}

/// `on_damage` gets the folder of the tree, and the checksums of the table before and after.
fn repairs_a_block_that_nobody_needs(tree: Tree, folder: &str, on_damage: fn(&Path, [u128; 2])) {
    let dir = tempfile::tempdir().unwrap();
    let dir = dir.path();
    fill(dir);
    let former = KeyPrefix { incarnation: 7, ..SHARD };
    let value = |index| if index == 100 { MARK.into() } else { Bytes::from(vec![7; 1_000]) };
    edit_all(dir, (0..200).map(|index| Write::Put(tree, former.header(index), value(index))).collect());
    move_oldest(dir);
    let folder = database(dir).join(folder);
    for table in std::fs::read_dir(folder.join("tables")).unwrap() {
        let path = table.unwrap().path();
        let mut bytes = std::fs::read(&path).unwrap();
        if let Some(at) = memchr::memmem::find(&bytes, MARK) {
            let sound = xxh3_128(&bytes);
            bytes[at] ^= 1;
            on_damage(&folder, [sound, xxh3_128(&bytes)]);
            std::fs::write(path, bytes).unwrap();
        }
    }

    assert!(!repair(&arguments(dir, May::Look)).unwrap(), "it found nothing in {tree:?}");
    assert!(repair(&arguments(dir, May::Apply)).unwrap());
    assert!(repair(&arguments(dir, May::Look)).unwrap(), "something is left");
    run(dir, |node| assert_eq!(drain(&node.handle()).len(), MESSAGES - usize::from(IN_FLIGHT)));
}

/// Moves the rows of the shard to its next incarnation.
fn as_after_snapshot(dir: &Path) -> KeyPrefix {
    let (next, mut writes) = (KeyPrefix { incarnation: 1, ..SHARD }, Vec::new());
    for tree in [Tree::Log, Tree::State] {
        let all = cmq_storage::ScanLimit { rows: usize::MAX, bytes: usize::MAX };
        for (key, row) in store(dir).scan(tree, &SHARD.first(), &SHARD.end(), all).unwrap() {
            writes.push(Write::Put(tree, [&next.first(), KeyPrefix::strip(&key)].concat().into(), row));
            writes.push(Write::Delete(tree, key));
        }
    }
    edit_all(dir, writes);
    next
}

#[test]
fn a_damaged_checkpoint_after_a_snapshot_costs_no_message() {
    let dir = tempfile::tempdir().unwrap();
    let dir = dir.path();
    fill(dir);
    let next = as_after_snapshot(dir);
    // A checkpoint writes both rows in one batch.
    let rows = [(Tree::State, next.row(&RowKey::Machine)), (Tree::Meta, keys::progress(SHARD.group))];
    edit_all(dir, rows.map(|(tree, key)| Write::Put(tree, key, Bytes::from_static(MARK))).into());
    (0..2).for_each(|_| damage(dir, MARK, Part::Value));

    assert!(repair(&arguments(dir, May::Lose)).unwrap());
    run(dir, |node| assert_eq!(bodies_of_backup(&node.handle()).unwrap(), MESSAGES));
}

#[test]
fn an_older_list_that_lacks_a_table_of_the_state_costs_no_body() {
    let dir = tempfile::tempdir().unwrap();
    let dir = dir.path();
    fill(dir);
    let tree = database(dir).join("trees/keyspaces/2");
    let list = |back: u64| {
        let current = std::fs::read(tree.join("current")).unwrap();
        tree.join(format!("v{}", u64::from_le_bytes(*current.first_chunk().unwrap()) - back))
    };
    let older = std::fs::read(list(0)).unwrap();
    move_oldest(dir);
    std::fs::write(list(1), older).unwrap();
    std::fs::write(list(0), "half of another list").unwrap();

    assert!(repair(&arguments(dir, May::Lose)).unwrap());
    let (volume, mut kept) = (Volume::open(dir, &std::env::temp_dir()).unwrap(), 0);
    volume.shards()[0].survey(&volume.image, |_| kept += 1);
    assert_eq!(kept, MESSAGES);
}

#[test]
fn saved_messages_stay_although_the_time_of_the_queues_is_ahead() {
    let dir = tempfile::tempdir().unwrap();
    let dir = dir.path();
    fill(dir);
    drop(store(dir));
    let lane = SHARD.row(&RowKey::Lane(EPOCH, DEFAULT_LANE));
    edit(dir, Write::Put(Tree::State, lane, Bytes::from_static(MARK)));
    move_oldest(dir);
    damage(dir, MARK, Part::Head);
    // The stamps are 16 days ahead of the clock of the repair.
    let mut volume = Volume::open(dir, &std::env::temp_dir()).unwrap();
    let losses = losses::find(&mut volume, wall_clock::now_ms() - 16 * 86_400_000).unwrap();
    rebuild::write(&mut volume, &losses, true, &swap::fresh(dir)).unwrap();
    swap::exchange(dir).unwrap();
    drop(volume);
    let [_, (_, new)] = queues(dir)[..] else { panic!("{:?}", queues(dir)) };
    run(dir, |node| assert_eq!(drain_queue(&node.handle(), new), BTreeSet::from_iter(512..MESSAGES)));
}

pub(super) fn run_by_manual_clock(dir: &Path, work: impl FnOnce(&Node)) {
    let config = driver::Config { is_clock_manual: true, ..driver::Config::standalone(1, (7, [7; 32])) };
    let node = start_with(config, store(dir)).unwrap();
    work(&node);
    stop(node);
}

/// Repairs a gap that has left this old row of the state. Answers how many messages all queues have then.
pub(super) fn messages_after_gap(dir: &Path, key: Bytes, old: Bytes) -> usize {
    edit(dir, Write::Put(Tree::State, key, old));
    write_mark(dir);
    damage(dir, MARK, Part::Head);
    assert!(repair(&arguments(dir, May::Lose)).unwrap());
    let (queues, mut count) = (queues(dir), 0);
    run_by_manual_clock(dir, |node| {
        count = queues.iter().map(|(_, id)| drain_queue(&node.handle(), *id).len()).sum();
    });
    count
}

#[test]
fn an_old_retention_in_the_catalogue_lets_no_message_expire() {
    let dir = tempfile::tempdir().unwrap();
    let dir = dir.path();
    let short = QueueAttributes::from(QueueSettings { retention_seconds: 60, ..QueueSettings::default() });
    run_by_manual_clock(dir, |node| create_queue_with(node, short));
    let key = CATALOGUE.row(&RowKey::Queue(EPOCH));
    let old = store(dir).get(Tree::State, &key).unwrap().unwrap();
    run_by_manual_clock(dir, |node| {
        put_queue(node, PutMode::Declare, QueueAttributes::default());
        send(node, 0..BATCH);
        ask(node.handle().advance(3_600_000)).unwrap();
        send(node, BATCH..2 * BATCH);
    });
    assert_eq!(messages_after_gap(dir, key, old), 2 * BATCH);
}

#[test]
fn an_old_lane_of_their_source_lets_no_dead_letters_expire() {
    use cmq_engine::attributes::{DeadLetterPolicy, DeadLetterRule};
    let dir = tempfile::tempdir().unwrap();
    let dir = dir.path();
    let declare = |node: &Node, name: &str, attributes, target: Option<&str>| {
        let put = CatalogueCommand::Put {
            name: name.into(),
            mode: PutMode::Declare,
            attributes,
            labels: Default::default(),
            dead_letter_queue: target.map(Into::into),
            sources_max: 1,
            owner: None,
            recreate_wait_ms: 0,
        };
        let reply = ask(node.handle().request(Request::Catalogue(put)));
        assert!(matches!(reply, Reply::Catalogue(Ok(_))), "{reply:?}");
    };
    run_by_manual_clock(dir, |node| {
        create_queue(node);
        declare(node, "dead", QueueAttributes::default(), None);
        let rule = DeadLetterRule::MaxTimeToLiveSeconds(300);
        let dead_letter = Some(DeadLetterPolicy { queue: QueueId(1), rule });
        let short = QueueAttributes {
            dead_letter,
            settings: QueueSettings { retention_seconds: 600, ..QueueSettings::default() },
            ..QueueAttributes::default()
        };
        declare(node, "orders", short, Some("dead"));
        send(node, 0..BATCH);
    });
    let key = SHARD.row(&RowKey::Lane(EPOCH, DEFAULT_LANE));
    let old = store(dir).get(Tree::State, &key).unwrap().unwrap();
    run_by_manual_clock(dir, |node| {
        ask(node.handle().advance(301_000)).unwrap();
        ask(node.handle().advance(3_600_000)).unwrap();
        // Leaves a stamp of this time.
        declare(node, "other", QueueAttributes::default(), None);
    });
    assert_eq!(messages_after_gap(dir, key, old), BATCH);
}

/// Repairs by an older list of the meta tree. `undo` stands for the table that it lacks. Answers how many messages are kept.
fn kept_with_older_meta(dir: &Path, undo: Write) -> usize {
    move_oldest(dir);
    edit(dir, undo);
    let tree = database(dir).join("trees/keyspaces/3");
    let number = u64::from_le_bytes(*std::fs::read(tree.join("current")).unwrap().first_chunk().unwrap());
    let list = |back: u64| tree.join(format!("v{}", number - back));
    std::fs::copy(list(0), list(1)).unwrap();
    std::fs::write(list(0), "half of another list").unwrap();
    assert!(repair(&arguments(dir, May::Lose)).unwrap());
    let (volume, mut kept) = (Volume::open(dir, &std::env::temp_dir()).unwrap(), 0);
    volume.shards().iter().for_each(|shard| shard.survey(&volume.image, |_| kept += 1));
    kept
}

#[test]
fn an_older_list_that_lacks_a_growth_costs_no_shard() {
    let dir = tempfile::tempdir().unwrap();
    let dir = dir.path();
    let node = start_with(driver::Config::standalone(2, (7, [7; 32])), store(dir)).unwrap();
    create_queue(&node);
    let message = NewMessage {
        bytes: 1,
        delay_ms: None,
        group: None,
        has_head: false,
        origin: Origin::Client { priority: 0, deduplication: None },
    };
    let send = Request::Send {
        queue: QUEUE,
        messages: vec![message],
        bodies: vec!["1".into()],
        home: Some(GroupId(2)),
    };
    assert!(matches!(ask(node.handle().request(send)), Reply::Sent(..)));
    stop(node);
    assert_eq!(kept_with_older_meta(dir, cmq_replication::offline::shards_row(1)), 1);
}

#[test]
fn an_older_list_that_lacks_the_progress_costs_no_snapshot() {
    let dir = tempfile::tempdir().unwrap();
    let dir = dir.path();
    fill(dir);
    as_after_snapshot(dir);
    assert_eq!(kept_with_older_meta(dir, Write::Delete(Tree::Meta, keys::progress(SHARD.group))), MESSAGES);
}

#[test]
fn a_repair_does_not_turn_a_manual_clock() {
    let dir = tempfile::tempdir().unwrap();
    let dir = dir.path();
    run_by_manual_clock(dir, |node| {
        create_queue(node);
        send(node, 0..BATCH);
        receive(&node.handle(), QUEUE, IN_FLIGHT);
    });
    edit(dir, bad(Tree::State, SHARD.row(&RowKey::Records(EPOCH, DEFAULT_LANE, 0))));
    let mut volume = Volume::open(dir, &std::env::temp_dir()).unwrap();
    let losses = losses::find(&mut volume, wall_clock::now_ms() + 5 * 86_400_000).unwrap();
    rebuild::write(&mut volume, &losses, true, &swap::fresh(dir)).unwrap();
    swap::exchange(dir).unwrap();
    drop(volume);
    run_by_manual_clock(dir, |node| assert_eq!(drain(&node.handle()).len(), BATCH));
}

#[test]
fn a_message_that_seems_overdue_is_named_if_its_body_was_in_the_gap() {
    let dir = tempfile::tempdir().unwrap();
    let dir = dir.path();
    fill(dir);
    let node = start(dir).unwrap();
    let message = NewMessage {
        bytes: 25,
        delay_ms: None,
        group: None,
        has_head: false,
        origin: Origin::Client { priority: 0, deduplication: None },
    };
    let (messages, bodies) = (vec![message], vec![Bytes::from_static(MARK)]);
    let request = Request::Send { queue: QUEUE, messages, bodies, home: None };
    assert!(matches!(ask(node.handle().request(request)), Reply::Sent(..)));
    stop(node);
    damage(dir, MARK, Part::Head);
    let lost = |days: u64| {
        let mut volume = Volume::open(dir, &std::env::temp_dir()).unwrap();
        losses::find(&mut volume, wall_clock::now_ms() + days * 86_400_000).unwrap().messages
    };
    assert_eq!([lost(0), lost(5)], [1, 1]);
}
