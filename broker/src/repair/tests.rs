//! Rows of our own damaged inside a database that is whole: what the broker says, and what a repair saves.

use std::collections::BTreeSet;
use std::ops::Range;
use std::path::Path;

use bytes::Bytes;
use cmq_engine::attributes::{DeduplicationScope, QueueAttributes, QueueId, QueueKind};
use cmq_engine::catalogue::{CatalogueCommand, Member, PutMode};
use cmq_engine::chunk::ChunkKey;
use cmq_engine::command::{NewMessage, StaleHandle};
use cmq_engine::message::{BodyRef, DEFAULT_LANE, DeliveryId, QueueEpoch};
use cmq_engine::row::RowKey;
use protobuf::Message as _;
use raft::eraftpb::{
    ConfChangeSingle, ConfChangeTransition, ConfChangeType, ConfChangeV2, ConfState, Entry, EntryType,
};
use tokio::sync::watch;

use super::*;
use crate::replication::copy::{CopyError, GroupCopy};
use crate::replication::keys::{self, KeyPrefix};
use crate::replication::log::Progress;
use crate::replication::offline::EPOCHS_SKIPPED;
use crate::replication::runtime::{Node, NodeHandle, Outlets};
use crate::replication::{GroupId, Receive, Reply, Request, driver, entry};
use crate::storage::budget::{MEMORY_BYTES_MIN, MemoryBudget};
use crate::storage::committer::Committer;
use crate::storage::disk::DiskStore;
use crate::storage::offline::database;
use crate::storage::options::Options;
use crate::storage::{Batch, ScanLimit, Store, Tree, Write};
use crate::testing::share;

mod anywhere;
mod moved;
mod orders;

const PAGE: usize = 4096;
const MESSAGES: usize = 600;
const BATCH: usize = 100;
const IN_FLIGHT: u16 = 10;
/// Longer than a test, so that what is in flight stays so.
const LEASE_MS: u64 = 600_000;
const QUEUE: QueueId = QueueId(0);
const SHARD: KeyPrefix = KeyPrefix { group: GroupId(1), incarnation: 0 };
const CATALOGUE: KeyPrefix = KeyPrefix { group: GroupId(0), incarnation: 0 };
const EPOCH: QueueEpoch = QueueEpoch { queue: QUEUE, epoch: 0 };

fn store(dir: &Path) -> DiskStore {
    DiskStore::open(&Options::new(dir, MemoryBudget::split(MEMORY_BYTES_MIN).unwrap())).unwrap()
}

fn start(dir: &Path) -> Result<Node, String> {
    start_as(1, dir)
}

fn start_as(node: NodeId, dir: &Path) -> Result<Node, String> {
    let config = driver::Config { node, ..driver::Config::standalone(1, (7, [7; 32])) };
    start_with(config, store(dir))
}

fn start_with(config: driver::Config, store: DiskStore) -> Result<Node, String> {
    let (ready, mut is_ready) = watch::channel(false);
    let node = Node::start(config, store, 64 << 20, Outlets::alone(|_| ()), ready)
        .map_err(|error| error.to_string())?;
    ask(async { is_ready.wait_for(|ready| *ready).await.map(|_| ()) }).unwrap();
    Ok(node)
}

fn ask<R>(question: impl Future<Output = R>) -> R {
    tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap().block_on(question)
}

fn stop(node: Node) {
    node.handle().stop();
    node.join().unwrap();
}

/// A volume with one queue, a closed chunk and an open one, and messages in flight; answers where the bodies are.
fn fill(dir: &Path) -> Vec<BodyRef> {
    let node = start(dir).unwrap();
    create_queue(&node);
    let bodies = send(&node, 0..MESSAGES);
    assert_eq!(receive(&node.handle(), QUEUE, IN_FLIGHT).len(), usize::from(IN_FLIGHT));
    stop(node);
    bodies
}

fn create_queue(node: &Node) {
    create_queue_with(node, QueueAttributes::default());
}

fn create_queue_with(node: &Node, attributes: QueueAttributes) {
    put_queue(node, PutMode::Create, attributes);
}

fn put_queue(node: &Node, mode: PutMode, attributes: QueueAttributes) {
    let put = CatalogueCommand::Put {
        name: "orders".into(),
        mode,
        attributes,
        labels: Default::default(),
        dead_letter_queue: None,
        sources_max: 1,
        owner: None,
        recreate_wait_ms: 0,
    };
    let reply = ask(node.handle().request(Request::Catalogue(put)));
    assert!(matches!(reply, Reply::Catalogue(Ok(Some(QUEUE)))), "{reply:?}");
}

fn send(node: &Node, numbers: Range<usize>) -> Vec<BodyRef> {
    let mut bodies = Vec::new();
    for first in numbers.step_by(BATCH) {
        let texts: Vec<Bytes> = (first..first + BATCH).map(|number| number.to_string().into()).collect();
        let message = NewMessage {
            bytes: 3,
            delay_ms: None,
            group: None,
            deduplication: None,
            has_head: false,
            priority: 0,
        };
        let messages = vec![message; BATCH];
        let send = Request::Send { queue: QUEUE, messages, bodies: texts, home: None };
        match ask(node.handle().request(send)) {
            Reply::Sent(_, sent) => bodies.extend(sent),
            other => panic!("{other:?}"),
        }
    }
    bodies
}

fn receive(node: &NodeHandle, queue: QueueId, max: u16) -> Vec<usize> {
    let receive = Receive { queue, max, wait_ms: 0, visibility_ms: Some(LEASE_MS), attempt: None };
    match ask(node.receive(receive, &mut share())) {
        Reply::Received(messages) => {
            let number = |body: &Bytes| std::str::from_utf8(body).unwrap().parse().unwrap();
            messages.iter().map(|message| number(&message.body)).collect()
        }
        Reply::Stopping | Reply::Unknown | Reply::Refused(_) => Vec::new(),
        other => panic!("{other:?}"),
    }
}

fn drain(node: &NodeHandle) -> BTreeSet<usize> {
    drain_queue(node, QUEUE)
}

fn drain_queue(node: &NodeHandle, queue: QueueId) -> BTreeSet<usize> {
    let mut all = BTreeSet::new();
    loop {
        let received = receive(node, queue, 16);
        if received.is_empty() {
            return all;
        }
        for number in received {
            assert!(all.insert(number), "message {number} twice");
        }
    }
}

fn edit(dir: &Path, write: Write) {
    edit_all(dir, vec![write]);
}

fn edit_all(dir: &Path, writes: Vec<Write>) {
    let store = store(dir);
    let number = store.last_batch() + 1;
    let committer = Committer::start(store, Box::new(|_| ())).unwrap();
    committer.submit(Batch { number, writes });
    committer.close().unwrap();
}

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

fn bad(tree: Tree, key: Bytes) -> Write {
    Write::Put(tree, key, Bytes::from_static(b"\xffnot a row"))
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

fn arguments(dir: &Path, apply: bool, accept_loss: bool) -> RepairArgs {
    RepairArgs { data_dir: dir.to_owned(), apply, accept_loss, cluster_id: None, scratch: None }
}

/// What a repair would say is lost.
fn lost_lines(dir: &Path) -> Vec<String> {
    losses::find(&mut Volume::open(dir, &std::env::temp_dir()).unwrap(), now_ms()).unwrap().lines
}

/// The names and numbers of the queues.
fn queues(dir: &Path) -> Vec<(String, QueueId)> {
    let volume = Volume::open(dir, &std::env::temp_dir()).unwrap();
    volume.catalogue().queues().map(|entry| (entry.name.to_string(), entry.id)).collect()
}

/// The files of the log, with their bytes.
fn segments(dir: &Path) -> impl Iterator<Item = (PathBuf, Vec<u8>)> {
    let files = std::fs::read_dir(database(dir).join("log")).unwrap();
    files.map(|file| file.unwrap().path()).map(|path| (path.clone(), std::fs::read(path).unwrap()))
}

/// Where the frames of a whole segment lie, from their start to the end of their values, and where their heads end.
fn frames(segment: &[u8]) -> Vec<(Range<usize>, usize)> {
    let int = |at: usize| u32::from_le_bytes(*segment[at..].first_chunk().unwrap()) as usize;
    let (mut found, mut at) = (Vec::new(), PAGE);
    while at < segment.len() && int(16) > 0 && int(at + 16) == int(16) + found.len() {
        let heads_end = at + 32 + int(at + 4);
        let end = heads_end + int(at + 8);
        found.push((at..end, heads_end));
        at = end.next_multiple_of(PAGE);
    }
    found
}

fn copy(from: &Path, to: &Path) {
    std::fs::create_dir_all(to).unwrap();
    for entry in std::fs::read_dir(from).unwrap() {
        let entry = entry.unwrap();
        let target = to.join(entry.file_name());
        if entry.path().is_dir() {
            copy(&entry.path(), &target);
        } else if entry.file_name() != "ballast" {
            std::fs::copy(entry.path(), target).unwrap();
        }
    }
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
        assert!(!repair(&arguments(dir, false, false)).unwrap(), "{what}");
        assert!(!repair(&arguments(dir, true, false)).unwrap(), "{what}");
        assert!(repair(&arguments(dir, true, true)).unwrap(), "{what}");
        assert!(repair(&arguments(dir, true, false)).unwrap(), "{what}: something is still wrong");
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
    create_queue_with(&node, QueueAttributes { rewind_seconds: 3_600, ..QueueAttributes::default() });
    send(&node, 0..BATCH);
    let one = Receive { queue: QUEUE, max: 1, wait_ms: 0, visibility_ms: Some(LEASE_MS), attempt: None };
    let Reply::Received(received) = ask(node.handle().receive(one, &mut share())) else { panic!("refused") };
    let (id, body) = (received[0].delivery.id, received[0].delivery.body);
    let delete = Request::Delete { shard: SHARD.group, deliveries: vec![id], stale: StaleHandle::Accept };
    assert!(matches!(ask(node.handle().request(delete)), Reply::Deleted(_)));
    stop(node);
    edit(dir, Write::Delete(Tree::Log, SHARD.body(body)));

    let mut volume = Volume::open(dir, &std::env::temp_dir()).unwrap();
    let losses = losses::find(&mut volume, now_ms()).unwrap();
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
    create_queue_with(&node, QueueAttributes { kind, delay_seconds: 900, ..QueueAttributes::default() });
    send(&node, 0..MESSAGES);
    // The delays that have begun stay.
    put_queue(&node, PutMode::Declare, QueueAttributes { kind, ..QueueAttributes::default() });
    stop(node);
    let chunk = RowKey::Chunk(ChunkKey { queue: EPOCH, lane: DEFAULT_LANE, number: 0 });
    edit(dir, bad(Tree::State, SHARD.row(&chunk)));

    assert!(repair(&arguments(dir, true, true)).unwrap());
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
        assert!(repair(&arguments(dir, true, true)).unwrap());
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
    assert!(repair(&arguments(dir, true, true)).unwrap());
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
        assert!(repair(&arguments(dir, true, true)).unwrap());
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
fn a_restore_that_was_interrupted_is_not_called_whole() {
    let dir = tempfile::tempdir().unwrap();
    fill(dir.path());
    std::fs::create_dir(crate::storage::offline::restoring(dir.path())).unwrap();
    assert!(matches!(repair(&arguments(dir.path(), false, false)), Err(StoreError::HalfRestored(_))));
}

/// How many bodies a backup gets.
fn bodies_of_backup(node: &NodeHandle) -> Result<usize, CopyError> {
    bodies_of(ask(node.copy()).unwrap())
}

fn bodies_of(copies: Vec<GroupCopy>) -> Result<usize, CopyError> {
    ask(async {
        let mut bodies = 0;
        for mut copy in copies {
            while let Some(rows) = copy.next_page().await? {
                bodies += rows.iter().filter(|(tree, ..)| *tree == Tree::Log).count();
            }
        }
        Ok::<_, CopyError>(bodies)
    })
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
    assert!(repair(&arguments(dir, true, true)).unwrap());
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

    assert!(repair(&arguments(dir, true, true)).unwrap());
    let node = start(dir).unwrap();
    assert_eq!(bodies_of_backup(&node.handle()).unwrap(), 2 * MESSAGES);
    stop(node);
}

type Step = fn(&Path) -> Result<(), StoreError>;

/// The steps of a repair that writes the database anew; the first one is as far as a process comes that is killed at once.
const STEPS: [Step; 6] = [
    |dir| {
        std::fs::create_dir(swap::fresh(dir)).unwrap();
        DiskStore::prepare(&swap::fresh(dir))
    },
    |dir| {
        let mut volume = Volume::open(dir, &std::env::temp_dir())?;
        let losses = losses::find(&mut volume, now_ms())?;
        rebuild::write(&mut volume, &losses, true, &swap::fresh(dir))
    },
    swap::name_complete,
    |dir| swap::keep_old(dir).map(drop),
    swap::put_side_file,
    swap::put_database,
];

#[test]
fn a_repair_that_stops_at_any_step_is_finished_by_the_next() {
    let whole = tempfile::tempdir().unwrap();
    let body = SHARD.body(fill(whole.path())[300]);
    edit(whole.path(), bad(Tree::Log, body));
    for has_side_file in [true, false] {
        for done in 0..=STEPS.len() {
            let what = format!("{done} steps done, side file: {has_side_file}");
            let dir = tempfile::tempdir().unwrap();
            let dir = dir.path();
            copy(whole.path(), dir);
            if !has_side_file {
                std::fs::remove_file(dir.join("durable")).unwrap();
            }
            std::fs::write(dir.join("member"), "volume 1\nnode 1\nfounder 1 1\nanew 2\n").unwrap();
            STEPS[..done].iter().for_each(|step| step(dir).unwrap());
            if !database(dir).exists() {
                let options = Options::new(dir, MemoryBudget::split(MEMORY_BYTES_MIN).unwrap());
                let of_broker = DiskStore::open(&options).err().expect("a broker begins anew");
                let of_inspect = Volume::open(dir, &std::env::temp_dir()).unwrap_err();
                for said in [of_broker, of_inspect].map(|error| error.to_string()) {
                    assert!(said.ends_with("--apply` finishes it"), "{what}: {said}");
                }
            }
            assert!(repair(&arguments(dir, true, true)).unwrap(), "{what}");
            assert!(!peers::begins_anew(dir).unwrap(), "{what}: it would not use what was repaired");
            assert!(repair(&arguments(dir, true, false)).unwrap(), "{what}: something is still wrong");
            let left = ["repairing", "repaired"].map(|name| dir.join(name).exists());
            assert_eq!(left, [false; 2], "{what}");
            let node = start(dir).unwrap_or_else(|error| panic!("{what}: {error}"));
            assert_eq!(drain(&node.handle()).len(), MESSAGES - usize::from(IN_FLIGHT) - 1, "{what}");
            stop(node);
        }
    }
}

#[test]
fn root_does_not_repair_the_data_of_another_user() {
    let dir = tempfile::tempdir().unwrap();
    fill(dir.path());
    // Only root can give a file away, and only root is refused.
    let is_root = std::os::unix::fs::chown(dir.path().join("lock"), Some(65_532), None).is_ok();
    assert!(repair(&arguments(dir.path(), false, false)).unwrap(), "anybody may look");
    let said = repair(&arguments(dir.path(), true, false)).err().map(|error| error.to_string());
    assert_eq!(said.is_some_and(|said| said.contains("user 65532")), is_root);
}

#[test]
fn a_whole_volume_is_left_alone() {
    let dir = tempfile::tempdir().unwrap();
    fill(dir.path());
    assert!(repair(&arguments(dir.path(), true, true)).unwrap());
    assert!(!dir.path().join("damaged-1").exists());
}

/// A volume of node 2 with a damaged body, whose groups have these members at their checkpoints.
fn of_second_node(dir: &Path, voters: &[NodeId], learners: &[NodeId]) {
    let body = SHARD.body(fill(dir)[300]);
    edit(dir, bad(Tree::Log, body));
    std::fs::write(dir.join("member"), "volume 2\nnode 2\nfounder 1 1\n").unwrap();
    for group in [CATALOGUE.group, SHARD.group] {
        let members = ConfState::from((voters.to_vec(), learners.to_vec()));
        let row = Progress { members, ..progress(dir, group) }.encode();
        edit(dir, Write::Put(Tree::Meta, keys::progress(group), row));
    }
}

fn progress(dir: &Path, group: GroupId) -> Progress {
    Progress::decode(&store(dir).get(Tree::Meta, &keys::progress(group)).unwrap().unwrap()).unwrap()
}

#[test]
fn a_member_without_the_vote_is_not_repaired() {
    let dir = tempfile::tempdir().unwrap();
    of_second_node(dir.path(), &[1], &[2]);
    assert!(!repair(&arguments(dir.path(), true, true)).unwrap(), "it would be ahead of its leader");
}

#[test]
fn a_member_whose_rows_of_the_others_are_lost_is_not_repaired() {
    for (member, lost_progress) in [
        // Its rows may be from the time before the others came.
        ("volume 1\nnode 1\nfounder 1 1\nothers\n", &[SHARD][..]),
        // The second of two, which does not vote.
        ("volume 2\nnode 2\nfounder 1 1\n", &[CATALOGUE, SHARD]),
    ] {
        let dir = tempfile::tempdir().unwrap();
        let dir = dir.path();
        fill(dir);
        std::fs::write(dir.join("member"), member).unwrap();
        edit_all(dir, lost_progress.iter().map(|of| bad(Tree::Meta, keys::progress(of.group))).collect());
        assert!(!repair(&arguments(dir, true, true)).unwrap(), "{member}");
    }
}

#[test]
fn a_broker_that_has_left_is_not_taken_for_the_one_that_stays() {
    let dir = tempfile::tempdir().unwrap();
    let dir = dir.path();
    let stays = Member { slot: 1, volume: 1, address: "a:1".into(), zone: "".into() };
    let config = driver::Config { members: vec![stays], ..driver::Config::standalone(1, (1, [7; 32])) };
    let node = start_with(config, store(dir)).unwrap();
    create_queue(&node);
    stop(node);
    edit_all(dir, [CATALOGUE, SHARD].map(|of| bad(Tree::Meta, keys::progress(of.group))).into());
    for (node, is_repaired) in [(2, false), (1, true)] {
        std::fs::write(dir.join("member"), format!("volume {node}\nnode {node}\nfounder 1 1\n")).unwrap();
        assert_eq!(repair(&arguments(dir, true, true)).unwrap(), is_repaired);
    }
}

#[test]
fn only_a_person_can_tell_that_the_others_never_got_the_data() {
    let dir = tempfile::tempdir().unwrap();
    let dir = dir.path();
    // Nothing shows that rows are missing.
    edit(dir, bad(Tree::Log, SHARD.body(fill(dir)[300])));
    for (others, is_repaired) in [("others\n", false), ("", true)] {
        std::fs::write(dir.join("member"), format!("volume 1\nnode 1\nfounder 1 1\n{others}anew 2\n"))
            .unwrap();
        assert_eq!(repair(&arguments(dir, true, true)).unwrap(), is_repaired);
    }
    assert!(!peers::begins_anew(dir).unwrap());
}

#[test]
fn a_lost_cluster_id_can_be_given() {
    let dir = tempfile::tempdir().unwrap();
    let dir = dir.path();
    fill(dir);
    edit(dir, bad(Tree::State, CATALOGUE.row(&RowKey::Machine)));
    let open = || Volume::open(dir, &std::env::temp_dir()).unwrap();
    let cluster_id = || open().catalogue().machine.catalogue().unwrap().cluster_id();
    assert!(repair(&arguments(dir, true, true)).unwrap());
    assert_eq!(cluster_id(), 0);
    assert!(repair(&RepairArgs { cluster_id: Some(77), ..arguments(dir, true, true) }).unwrap());
    let node = start(dir).unwrap();
    assert_eq!(drain(&node.handle()).len(), MESSAGES - usize::from(IN_FLIGHT));
    stop(node);
    assert_eq!(cluster_id(), 77);
    assert!(repair(&RepairArgs { cluster_id: Some(77), ..arguments(dir, false, false) }).unwrap());
    assert!(!repair(&RepairArgs { cluster_id: Some(78), ..arguments(dir, true, true) }).unwrap());
}

#[test]
fn a_missing_lock_of_the_tables_is_no_reason_for_a_backup() {
    let dir = tempfile::tempdir().unwrap();
    let dir = dir.path();
    fill(dir);
    let lock = database(dir).join("trees/lock");
    std::fs::remove_file(&lock).unwrap();
    let error = repair(&arguments(dir, false, false)).unwrap_err();
    assert!(!error.is_damage() && error.to_string().contains("db/trees/lock"), "{error}");
    std::fs::write(lock, []).unwrap();
    stop(start(dir).unwrap());
}

/// It may be a dead letter, whose move no row tells any more.
#[test]
fn a_message_that_is_too_old_for_its_last_known_queue_goes_to_a_new_one() {
    let dir = tempfile::tempdir().unwrap();
    let dir = dir.path();
    fill(dir);
    edit(dir, bad(Tree::State, SHARD.row(&RowKey::Lane(EPOCH, DEFAULT_LANE))));
    let retention_ms = u64::from(QueueAttributes::default().retention_seconds) * 1_000;
    for (later_ms, place) in [(0, "the end of queue orders"), (retention_ms, "the new queue recovered-")] {
        let mut volume = Volume::open(dir, &std::env::temp_dir()).unwrap();
        let saved = losses::find(&mut volume, now_ms() + later_ms).unwrap().saved;
        assert!(saved.len() == 1 && saved[0].contains(place), "{saved:?}");
    }
}

#[test]
fn members_that_changed_after_the_checkpoint_count() {
    let dir = tempfile::tempdir().unwrap();
    let dir = dir.path();
    of_second_node(dir, &[1], &[2]);
    let change = |change_type, node_id| ConfChangeSingle { change_type, node_id, ..Default::default() };
    let changes = vec![change(ConfChangeType::AddNode, 2), change(ConfChangeType::AddLearnerNode, 1)];
    let joint = ConfChangeV2 {
        transition: ConfChangeTransition::Explicit,
        changes: changes.into(),
        ..Default::default()
    };
    for (offset, change) in [(1, joint), (2, ConfChangeV2::default())] {
        assert!(!repair(&arguments(dir, true, true)).unwrap(), "node 1 still votes");
        for prefix in [CATALOGUE, SHARD] {
            let (index, term) = progress(dir, prefix.group).applied;
            let (index, data) = (index + offset, change.write_to_bytes().unwrap().into());
            let entry =
                Entry { entry_type: EntryType::EntryConfChangeV2, index, term, data, ..Entry::default() };
            let (header, _) = entry::rows(&entry, prefix.group).unwrap();
            edit(dir, Write::Put(Tree::Log, prefix.header(index), header));
        }
    }
    assert!(repair(&arguments(dir, true, true)).unwrap());
    assert_eq!(progress(dir, SHARD.group).members, ConfState::from(([2], [1])));
}

#[test]
fn a_lost_row_of_progress_costs_no_vote_and_no_snapshot() {
    let dir = tempfile::tempdir().unwrap();
    let dir = dir.path();
    of_second_node(dir, &[2], &[]);
    // As after a snapshot.
    let (next, mut writes) = (KeyPrefix { incarnation: 1, ..SHARD }, Vec::new());
    for tree in [Tree::Log, Tree::State] {
        let all = ScanLimit { rows: usize::MAX, bytes: usize::MAX };
        for (key, row) in store(dir).scan(tree, &SHARD.first(), &SHARD.end(), all).unwrap() {
            writes.push(Write::Put(tree, [&next.first(), KeyPrefix::strip(&key)].concat().into(), row));
            writes.push(Write::Delete(tree, key));
        }
    }
    writes.push(bad(Tree::Meta, keys::progress(SHARD.group)));
    edit_all(dir, writes);
    assert!(repair(&arguments(dir, true, true)).unwrap());
    assert_eq!(progress(dir, SHARD.group).members.voters, [2]);
    let node = start_as(2, dir).unwrap();
    assert_eq!(drain(&node.handle()).len(), MESSAGES - usize::from(IN_FLIGHT) - 1);
    stop(node);
}

#[test]
fn a_damaged_first_page_is_told_and_read_past_also_without_the_side_file() {
    // The oldest life, with a wrong checksum; the newest, with its first frame gone too.
    for (life, zeros) in [(1, 8..40), (2, 0..8_192)] {
        let dir = tempfile::tempdir().unwrap();
        let dir = dir.path();
        fill(dir);
        // Each open begins a life.
        edit(dir, Write::Put(Tree::Meta, Bytes::from_static(b"~"), vec![1; 10_000].into()));
        std::fs::remove_file(dir.join("durable")).unwrap();
        let (path, mut bytes) = segments(dir).find(|(_, bytes)| bytes[8] == life).unwrap();
        bytes[zeros].fill(0);
        std::fs::write(path, bytes).unwrap();
        assert!(!repair(&arguments(dir, true, false)).unwrap(), "life {life}");
        assert!(repair(&arguments(dir, true, true)).unwrap(), "life {life}");
        let node = start(dir).unwrap();
        assert_eq!(drain(&node.handle()).len(), MESSAGES - usize::from(IN_FLIGHT), "life {life}");
        stop(node);
    }
}
