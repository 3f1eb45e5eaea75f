//! Rows of our own damaged inside a database that is whole: what the broker says, and what a repair saves.

use cmq_engine::attributes::QueueSettings;
use cmq_engine::attributes::{DeduplicationScope, QueueKind};
use cmq_engine::chunk::ChunkKey;
use cmq_engine::command::StaleHandle;
use cmq_engine::message::{DeliveryId, LaneId};
use cmq_replication::offline::EPOCHS_SKIPPED;

use super::*;

struct Case {
    what: &'static str,
    write: Write,
    /// What the broker names, and what the repair.
    names: &'static str,
    /// Whether the broker starts, and stops when it meets the row.
    starts: bool,
    /// Messages that the repair cannot save, of those that are not in flight.
    lost: usize,
}

fn cases(bodies: &[BodyRef]) -> Vec<Case> {
    let state = |key: RowKey| bad(Tree::State, SHARD.row(&key));
    let case = |what, write, names, starts, lost| Case { what, write, names, starts, lost };
    let chunk = ChunkKey { queue: EPOCH, lane: DEFAULT_LANE, number: 0 };
    let last = bodies[MESSAGES - 1];
    vec![
        case("a body row", bad(Tree::Log, SHARD.body(bodies[300])), "body", true, 1),
        case("a missing body", Write::Delete(Tree::Log, SHARD.body(last)), "body", true, 1),
        case("a header row", bad(Tree::Log, SHARD.header(9_999)), "log of group 1", false, 0),
        case("a chunk row", state(RowKey::Chunk(chunk)), "chunk 0", true, 0),
        case(
            "a missing chunk",
            Write::Delete(Tree::State, SHARD.row(&RowKey::Chunk(chunk))),
            "chunk 0",
            true,
            0,
        ),
        case("the row of the machine", state(RowKey::Machine), "machine", false, 0),
        case("the row of a queue", state(RowKey::Queue(EPOCH)), "row of queue 0", false, 0),
        case("a lane", state(RowKey::Lane(EPOCH, DEFAULT_LANE)), "lane 0", false, 0),
        case("records", state(RowKey::Records(EPOCH, DEFAULT_LANE, 0)), "records", false, 0),
        case("the catalogue", bad(Tree::State, CATALOGUE.row(&RowKey::Machine)), "group 0", false, 0),
        case(
            "a queue of the catalogue",
            bad(Tree::State, CATALOGUE.row(&RowKey::Queue(EPOCH))),
            "group 0",
            false,
            0,
        ),
        case("progress", bad(Tree::Meta, keys::progress(GroupId(1))), "group 1", false, 0),
        case("a hard state", bad(Tree::Meta, keys::hard_state(GroupId(1))), "group 1", false, 0),
    ]
}

#[test]
fn every_damaged_row_is_named_and_what_is_left_is_saved() {
    let whole = tempfile::tempdir().unwrap();
    let bodies = fill(whole.path());
    for Case { what, write, names, starts, lost } in cases(&bodies) {
        let dir = tempfile::tempdir().unwrap();
        let dir = dir.path();
        copy(whole.path(), dir);
        edit(dir, write);
        let said = match start(dir) {
            Ok(node) => {
                assert!(starts, "{what}: it started");
                drain(&node.handle());
                node.join().unwrap_err().to_string()
            }
            Err(said) => said,
        };
        assert!(said.contains(names), "{what}: {said}");

        // The drain above has leased messages: begin anew.
        let dir = tempfile::tempdir().unwrap();
        let dir = dir.path();
        copy(whole.path(), dir);
        edit(dir, cases(&bodies).into_iter().find(|case| case.what == what).unwrap().write);
        assert!(!repair(&arguments(dir, May::Look)).unwrap(), "{what}");
        assert!(!repair(&arguments(dir, May::Apply)).unwrap(), "{what}");
        assert!(repair(&arguments(dir, May::Lose)).unwrap(), "{what}");
        assert!(repair(&arguments(dir, May::Apply)).unwrap(), "{what}: something is still wrong");
        let node = start(dir).unwrap_or_else(|error| panic!("{what}: {error}"));
        let there = drain(&node.handle());
        let waiting = there.range(usize::from(IN_FLIGHT)..).count();
        assert_eq!(waiting, MESSAGES - usize::from(IN_FLIGHT) - lost, "{what}");
        let loses_leases = ["a lane", "records"].contains(&what);
        assert_eq!(there.len() - waiting, if loses_leases { usize::from(IN_FLIGHT) } else { 0 }, "{what}");
        stop(node);
    }
}

#[test]
fn a_lost_body_that_only_a_rewind_needs_is_told_as_such() {
    let dir = tempfile::tempdir().unwrap();
    let dir = dir.path();
    let node = start(dir).unwrap();
    create_queue_with(
        &node,
        QueueAttributes::from(QueueSettings { rewind_seconds: 3_600, ..QueueSettings::default() }),
    );
    send(&node, 0..BATCH);
    let one = Receive { queue: QUEUE, max: 1, wait_ms: 0, visibility_ms: Some(LEASE_MS), attempt: None };
    let Reply::Received(received) = ask(node.handle().receive(one, &mut share())) else { panic!("refused") };
    let (id, body) = (received[0].delivery.id, received[0].delivery.body);
    let delete = Request::Delete { shard: SHARD.group, deliveries: vec![id], stale: StaleHandle::Accept };
    assert!(matches!(ask(node.handle().request(delete)), Reply::Deleted(_)));
    stop(node);
    edit(dir, Write::Delete(Tree::Log, SHARD.body(body)));

    let mut volume = Volume::open(dir, &std::env::temp_dir()).unwrap();
    let losses = losses::find(&mut volume, wall_clock::now_ms()).unwrap();
    let Plan { lines, is_lossy, .. } = plan(&volume, &losses);
    assert!(is_lossy);
    assert!(matches!(&lines[..], [line] if line.starts_with("1 deleted messages")), "{lines:?}");
}

#[test]
fn delayed_messages_of_a_lost_chunk_are_there_once_and_stay_delayed() {
    let dir = tempfile::tempdir().unwrap();
    let dir = dir.path();
    let node = start(dir).unwrap();
    let kind = QueueKind::Fifo { deduplication: DeduplicationScope::Queue };
    create_queue_with(
        &node,
        QueueAttributes {
            kind,
            settings: QueueSettings { delay_seconds: 900, ..QueueSettings::default() },
            ..QueueAttributes::default()
        },
    );
    send(&node, 0..MESSAGES);
    // The delays that have begun stay.
    put_queue(&node, PutMode::Declare, QueueAttributes { kind, ..QueueAttributes::default() });
    stop(node);
    let chunk = RowKey::Chunk(ChunkKey { queue: EPOCH, lane: DEFAULT_LANE, number: 0 });
    edit(dir, bad(Tree::State, SHARD.row(&chunk)));

    assert!(repair(&arguments(dir, May::Lose)).unwrap());
    let node = start(dir).unwrap();
    let counts = ask(node.handle().query(|driver| driver.counts(QUEUE))).unwrap();
    assert_eq!((counts.active, counts.delayed), (0, MESSAGES as u64));
    assert_eq!(bodies_of_backup(&node.handle()).unwrap(), MESSAGES);
    stop(node);
}

#[test]
fn the_substitute_of_a_chunk_may_lose_its_records() {
    let dir = tempfile::tempdir().unwrap();
    let dir = dir.path();
    let node = start(dir).unwrap();
    create_queue(&node);
    send(&node, 0..2 * MESSAGES);
    stop(node);
    let chunk = RowKey::Chunk(ChunkKey { queue: EPOCH, lane: DEFAULT_LANE, number: 1 });
    for row in [chunk, RowKey::Records(EPOCH, DEFAULT_LANE, 1).in_later_epoch(EPOCHS_SKIPPED)] {
        edit(dir, bad(Tree::State, SHARD.row(&row)));
        assert!(repair(&arguments(dir, May::Lose)).unwrap());
    }
    let node = start(dir).unwrap();
    assert_eq!(bodies_of_backup(&node.handle()).unwrap(), 2 * MESSAGES);
    assert_eq!(drain(&node.handle()).len(), 2 * MESSAGES);
    stop(node);
}

/// A broker that follows this one may still take an old receipt handle, and pass on what it names.
#[test]
fn a_place_from_before_a_loss_names_no_message() {
    let dir = tempfile::tempdir().unwrap();
    let dir = dir.path();
    let bodies = fill(dir);
    edit(dir, Write::Delete(Tree::Log, SHARD.body(bodies[300])));
    assert!(repair(&arguments(dir, May::Lose)).unwrap());
    let node = start(dir).unwrap();
    let deliveries = vec![DeliveryId { queue: EPOCH, lane: DEFAULT_LANE, sequence: 0, generation: 1 }];
    ask(node.handle().request(Request::Delete {
        shard: SHARD.group,
        deliveries,
        stale: StaleHandle::Accept,
    }));
    assert_eq!(bodies_of_backup(&node.handle()).unwrap(), MESSAGES - 1);
    stop(node);
}

#[test]
fn a_queue_that_loses_both_its_rows_gets_no_epoch_again() {
    let dir = tempfile::tempdir().unwrap();
    let dir = dir.path();
    let bodies = fill(dir);
    edit(dir, Write::Delete(Tree::Log, SHARD.body(bodies[300])));
    assert!(repair(&arguments(dir, May::Lose)).unwrap());
    let of_shard = SHARD.row(&RowKey::Queue(EPOCH).in_later_epoch(EPOCHS_SKIPPED));
    edit_all(dir, [CATALOGUE.row(&RowKey::Queue(EPOCH)), of_shard].map(|key| bad(Tree::State, key)).into());
    assert!(repair(&arguments(dir, May::Lose)).unwrap());
    let volume = Volume::open(dir, &std::env::temp_dir()).unwrap();
    assert_eq!(Vec::from_iter(volume.catalogue().queues().map(|entry| entry.epoch)), [2 * EPOCHS_SKIPPED]);
}

#[test]
fn two_messages_with_one_body_are_not_called_whole() {
    let dir = tempfile::tempdir().unwrap();
    let dir = dir.path();
    fill(dir);
    let lane = |id| SHARD.row(&RowKey::Lane(EPOCH, id));
    let row = store(dir).get(Tree::State, &lane(DEFAULT_LANE)).unwrap().unwrap();
    let chunk = |lane| SHARD.row(&RowKey::Chunk(ChunkKey { queue: EPOCH, lane, number: 0 }));
    let slots = store(dir).get(Tree::State, &chunk(DEFAULT_LANE)).unwrap().unwrap();
    let other = LaneId(1);
    edit_all(
        dir,
        vec![Write::Put(Tree::State, lane(other), row), Write::Put(Tree::State, chunk(other), slots)],
    );
    assert!(!repair(&arguments(dir, May::Look)).unwrap());
    assert!(repair(&arguments(dir, May::Lose)).unwrap());
    let node = start(dir).unwrap();
    assert_eq!(drain(&node.handle()).len(), MESSAGES - usize::from(IN_FLIGHT));
    stop(node);
}

/// A volume whose broker was killed with all its entries behind the checkpoint, some of them leases.
fn without_checkpoint(dir: &Path) {
    let live = tempfile::tempdir().unwrap();
    let config =
        driver::Config { checkpoint_interval_ms: LEASE_MS, ..driver::Config::standalone(1, (7, [7; 32])) };
    stop(start_with(config.clone(), store(live.path())).unwrap());
    let node = start_with(config, store(live.path())).unwrap();
    create_queue(&node);
    send(&node, 0..BATCH);
    receive(&node.handle(), QUEUE, IN_FLIGHT);
    copy(live.path(), dir);
    stop(node);
}

#[test]
fn a_lost_hard_state_costs_no_entries() {
    for group in [CATALOGUE.group, SHARD.group] {
        let dir = tempfile::tempdir().unwrap();
        let dir = dir.path();
        without_checkpoint(dir);
        edit(dir, bad(Tree::Meta, keys::hard_state(group)));
        assert!(repair(&arguments(dir, May::Lose)).unwrap());
        assert_eq!(queues(dir), [("orders".to_owned(), QUEUE)]);
        let node = start(dir).unwrap();
        assert_eq!(drain(&node.handle()), BTreeSet::from_iter(usize::from(IN_FLIGHT)..BATCH));
        stop(node);
    }
}

#[test]
fn entries_and_delays_that_are_lost_with_a_row_are_told() {
    let records = bad(Tree::State, SHARD.row(&RowKey::Records(EPOCH, DEFAULT_LANE, 0)));
    for (damage, has_delays) in [(records, true), (bad(Tree::Meta, keys::progress(SHARD.group)), false)] {
        let dir = tempfile::tempdir().unwrap();
        without_checkpoint(dir.path());
        edit(dir.path(), damage);
        let volume = Volume::open(dir.path(), &std::env::temp_dir()).unwrap();
        let said = plan(&volume, &Default::default()).lines.join("\n");
        assert!(said.contains("delays may end") == has_delays && said.contains("are not applied"), "{said}");
    }
}

#[test]
fn a_backup_that_misses_bodies_succeeds_after_a_repair() {
    let dir = tempfile::tempdir().unwrap();
    let dir = dir.path();
    let bodies = fill(dir);
    // In flight, at the head of the backlog, in a closed chunk, and in the open one.
    let lost = [0, usize::from(IN_FLIGHT), 300, MESSAGES - 1];
    edit_all(dir, lost.map(|number| Write::Delete(Tree::Log, SHARD.body(bodies[number]))).into());
    let node = start(dir).unwrap();
    let failed = bodies_of_backup(&node.handle());
    assert!(matches!(failed, Err(CopyError::BodiesMissing { shard: 1, missing: 4 })), "{failed:?}");
    stop(node);

    assert_eq!(lost_lines(dir).len(), lost.len());
    assert!(repair(&arguments(dir, May::Lose)).unwrap());
    let node = start(dir).unwrap();
    assert_eq!(bodies_of_backup(&node.handle()).unwrap(), MESSAGES - lost.len());
    let waiting = (usize::from(IN_FLIGHT)..MESSAGES).filter(|number| !lost.contains(number));
    assert_eq!(drain(&node.handle()), BTreeSet::from_iter(waiting));
    stop(node);
}

#[test]
fn a_backup_that_misses_a_chunk_succeeds_after_a_repair() {
    let dir = tempfile::tempdir().unwrap();
    let dir = dir.path();
    fill(dir);
    let chunk = RowKey::Chunk(ChunkKey { queue: EPOCH, lane: DEFAULT_LANE, number: 0 });
    edit(dir, Write::Delete(Tree::State, SHARD.row(&chunk)));
    let node = start(dir).unwrap();
    let copies = ask(node.handle().copy()).unwrap();
    // A newer chunk does not make up for it.
    send(&node, MESSAGES..2 * MESSAGES);
    let failed = bodies_of(copies).unwrap_err().to_string();
    assert!(failed.starts_with("shard 1 lacks 1 of its chunks"), "{failed}");
    stop(node);

    assert!(repair(&arguments(dir, May::Lose)).unwrap());
    let node = start(dir).unwrap();
    assert_eq!(bodies_of_backup(&node.handle()).unwrap(), 2 * MESSAGES);
    stop(node);
}

#[test]
fn a_lost_cluster_id_can_be_given() {
    let dir = tempfile::tempdir().unwrap();
    let dir = dir.path();
    fill(dir);
    edit(dir, bad(Tree::State, CATALOGUE.row(&RowKey::Machine)));
    let open = || Volume::open(dir, &std::env::temp_dir()).unwrap();
    let cluster_id = || open().catalogue().machine.catalogue().unwrap().cluster_id();
    assert!(repair(&arguments(dir, May::Lose)).unwrap());
    assert_eq!(cluster_id(), 0);
    assert!(repair(&RepairArgs { cluster_id: Some(77), ..arguments(dir, May::Lose) }).unwrap());
    let node = start(dir).unwrap();
    assert_eq!(drain(&node.handle()).len(), MESSAGES - usize::from(IN_FLIGHT));
    stop(node);
    assert_eq!(cluster_id(), 77);
    assert!(repair(&RepairArgs { cluster_id: Some(77), ..arguments(dir, May::Look) }).unwrap());
    assert!(!repair(&RepairArgs { cluster_id: Some(78), ..arguments(dir, May::Lose) }).unwrap());
}

/// It may be a dead letter, whose move no row tells any more.
#[test]
fn a_message_that_is_too_old_for_its_last_known_queue_goes_to_a_new_one() {
    let dir = tempfile::tempdir().unwrap();
    let dir = dir.path();
    fill(dir);
    edit(dir, bad(Tree::State, SHARD.row(&RowKey::Lane(EPOCH, DEFAULT_LANE))));
    let retention_ms = u64::from(QueueAttributes::default().settings.retention_seconds) * 1_000;
    for (later_ms, place) in [(0, "the end of queue orders"), (retention_ms, "the new queue recovered-")] {
        let mut volume = Volume::open(dir, &std::env::temp_dir()).unwrap();
        let saved = losses::find(&mut volume, wall_clock::now_ms() + later_ms).unwrap().saved;
        assert!(saved.len() == 1 && saved[0].contains(place), "{saved:?}");
    }
}
