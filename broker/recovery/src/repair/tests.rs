//! What the tests of repairs share: a broker on a real directory, and ways to damage that.

use std::collections::BTreeSet;
use std::ops::Range;
use std::path::Path;

use bytes::Bytes;
use cmq_base::testing::share;
use cmq_engine::attributes::{QueueAttributes, QueueId};
use cmq_engine::catalogue::{CatalogueCommand, PutMode};
use cmq_engine::command::{NewMessage, Origin};
use cmq_engine::message::{BodyRef, DEFAULT_LANE, QueueEpoch};
use cmq_engine::row::RowKey;
use cmq_replication::backup::{CopyError, GroupCopy};
use cmq_replication::log::Progress;
use cmq_replication::log::keys::{self, KeyPrefix};
use cmq_replication::runtime::{Node, NodeHandle, Outlets};
use cmq_replication::{GroupId, Receive, Reply, Request, driver};
use cmq_storage::budget::{MEMORY_BYTES_MIN, MemoryBudget};
use cmq_storage::committer::Committer;
use cmq_storage::disk::DiskStore;
use cmq_storage::offline::database;
use cmq_storage::options::Options;
use cmq_storage::{Batch, Store, Tree, Write};
use tokio::sync::watch;

use super::*;

mod anywhere;
mod files;
mod members;
mod moved;
mod orders;
mod rows;
mod trash;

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
            has_head: false,
            origin: Origin::Client { priority: 0, deduplication: None },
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

fn progress(dir: &Path, group: GroupId) -> Progress {
    Progress::decode(&store(dir).get(Tree::Meta, &keys::progress(group)).unwrap().unwrap()).unwrap()
}

fn bad(tree: Tree, key: Bytes) -> Write {
    Write::Put(tree, key, Bytes::from_static(b"\xffnot a row"))
}

/// How far a repair may go.
#[derive(Clone, Copy, PartialEq, Eq)]
enum May {
    Look,
    Apply,
    Lose,
}

fn arguments(dir: &Path, may: May) -> RepairArgs {
    RepairArgs {
        data_dir: dir.to_owned(),
        apply: may != May::Look,
        accept_loss: may == May::Lose,
        delete_old: false,
        cluster_id: None,
        scratch: None,
    }
}

/// What a repair would say is lost.
fn lost_lines(dir: &Path) -> Vec<String> {
    losses::find(&mut Volume::open(dir, &std::env::temp_dir()).unwrap(), wall_clock::now_ms()).unwrap().lines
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
