//! Turns of one replica, with the disk as slow as the test wants it.

mod cluster;
mod cold;
mod fairness;
mod limits;
mod overlap;
mod rates;

use std::collections::{BTreeMap, VecDeque};
use std::sync::atomic::Ordering::Relaxed;
use std::sync::atomic::{AtomicBool, AtomicUsize};

use bytes::Bytes;
use cmq_engine::attributes::{DeduplicationScope, QueueAttributes, QueueId, QueueKind, QueueSettings};
use cmq_engine::catalogue::{CatalogueCommand, DeletionPolicy, Owner, PutMode, Realm};
use cmq_engine::command::{NewMessage, Origin, StaleHandle};
use cmq_storage::committer::SyncSpeed;
use cmq_storage::{Batch, ScanLimit, StoreError, Tree, Write};
use parking_lot::Mutex;
use raft::eraftpb::{Entry, Message, MessageType};

use super::*;
use crate::backup::NotNow;
use crate::backup::format::{Beginning, Block, BlockReader, BlockWriter};
use crate::backup::restore::{Ageing, Successor, restore};
use crate::bodies::BodyCache;
use crate::log::keys;
use crate::{PeerBody, PeerMessage, Receive, Received, Reply, Request};

type Rows = BTreeMap<(Tree, Bytes), Bytes>;

/// Deleted rows in one table of a [`Memory`].
const TABLE_ROWS: usize = 50;

/// Rows in memory.
#[derive(Default)]
struct Memory {
    rows: Mutex<Rows>,
    /// Keys of deleted bodies. On a disk, a scan has to pass over them.
    deleted: Mutex<BTreeSet<(Tree, Bytes)>>,
    /// The most that one scan has passed over.
    passed_max: AtomicUsize,
    scans: AtomicUsize,
    /// Whether reads that find a body fail.
    is_damaged: AtomicBool,
}

impl Memory {
    fn with<R>(&self, with: impl FnOnce(&mut Rows) -> R) -> R {
        with(&mut self.rows.lock())
    }

    fn check(&self, tree: Tree, key: &[u8]) -> Result<(), StoreError> {
        if self.is_damaged.load(Relaxed) && tree == Tree::Log && keys::KeyPrefix::body_of(key).is_some() {
            return Err(StoreError::Damaged { place: "a table".into(), detail: "planted".into() });
        }
        Ok(())
    }
}

impl Store for Memory {
    fn get(&self, tree: Tree, key: &[u8]) -> Result<Option<Bytes>, StoreError> {
        self.check(tree, key)?;
        Ok(self.with(|rows| rows.get(&(tree, Bytes::copy_from_slice(key))).cloned()))
    }

    fn scan(
        &self,
        tree: Tree,
        from: &[u8],
        to: &[u8],
        limit: ScanLimit,
    ) -> Result<Vec<(Bytes, Bytes)>, StoreError> {
        let range = (tree, Bytes::copy_from_slice(from))..(tree, Bytes::copy_from_slice(to));
        let found = |rows: &mut Rows| {
            let mut bytes = 0;
            let found = rows.range(range.clone()).take(limit.rows).take_while(|((_, key), row)| {
                let is_first = bytes == 0;
                bytes += key.len() + row.len();
                is_first || bytes <= limit.bytes
            });
            found.map(|((_, key), row)| (key.clone(), row.clone())).collect()
        };
        let found: Vec<(Bytes, Bytes)> = self.with(found);
        self.scans.fetch_add(1, Relaxed);
        found.iter().try_for_each(|(key, _)| self.check(tree, key))?;
        // A scan that is not full has gone on to the end.
        let is_full = found.len() == limit.rows
            || found.iter().map(|(key, row)| key.len() + row.len()).sum::<usize>() * 2 > limit.bytes;
        let end = found.last().filter(|_| is_full).map_or(range.end, |(key, _)| (tree, key.clone()));
        self.passed_max.fetch_max(self.deleted.lock().range(range.start..end).count(), Relaxed);
        Ok(found)
    }

    fn part_end(&self, tree: Tree, from: &[u8]) -> Option<Bytes> {
        let deleted = self.deleted.lock();
        let (_, last) = deleted.range((tree, Bytes::copy_from_slice(from))..).nth(TABLE_ROWS - 1)?;
        // As after a rewrite, the table does not end with the key of a row.
        Some(keys::after(last))
    }
}

const MESSAGE: NewMessage = NewMessage {
    bytes: 1,
    delay_ms: None,
    group: None,
    has_head: false,
    origin: Origin::Client { priority: 0, deduplication: None },
};

fn creation(name: &str) -> CatalogueCommand {
    CatalogueCommand::Put {
        name: name.into(),
        mode: PutMode::Create,
        attributes: QueueAttributes::from(QueueSettings {
            max_delayed: u32::MAX,
            ..QueueSettings::default()
        }),
        labels: Default::default(),
        dead_letter_queue: None,
        sources_max: 1,
        owner: None,
        recreate_wait_ms: 0,
    }
}

/// A driver, its disk and its clock.
struct BenchOf<T> {
    driver: Driver<T>,
    disk: Arc<Memory>,
    world: World,
}

type Bench = BenchOf<u64>;

impl<T: Token> BenchOf<T> {
    /// One turn; what it writes is not durable yet.
    fn turn(&mut self, inputs: Vec<Input<T>>) -> Output<T> {
        let output = self.driver.turn(inputs, self.world);
        assert!(output.fatal.is_none(), "{:?}", output.fatal);
        output
    }

    /// The disk has written a batch.
    fn write(&mut self, batch: Batch) -> Input<T> {
        self.disk.with(|rows| {
            for write in batch.writes {
                match write {
                    Write::Put(tree, key, row) => _ = rows.insert((tree, key), row),
                    Write::Delete(tree, key) => {
                        rows.remove(&(tree, key.clone()));
                        if tree == Tree::Log && keys::KeyPrefix::body_of(&key).is_some() {
                            self.disk.deleted.lock().insert((tree, key));
                        }
                    }
                }
            }
        });
        Input::Persisted(batch.number)
    }
}

impl Bench {
    fn new(shards: u16) -> Self {
        let disk = Arc::new(Memory::default());
        let world = World { monotonic_ms: 0, wall_ms: 1_000_000, has_room: true, is_on_last_reserve: false };
        let config = Config::standalone(shards, (1, [7; 32]));
        let (driver, _) = Driver::open(config, disk.clone(), 0, world).unwrap();
        let mut bench = Self { driver, disk, world };
        bench.settle(Vec::new());
        bench
    }

    /// Turns until nothing is on its way to the disk; gives the answers.
    fn settle(&mut self, mut inputs: Vec<Input<u64>>) -> Vec<Reply> {
        let mut replies = Vec::new();
        loop {
            let output = self.turn(std::mem::take(&mut inputs));
            replies.extend(output.replies.into_iter().map(|(_, reply)| reply));
            let Some((batch, _)) = output.batch else { return replies };
            inputs.push(self.write(batch));
        }
    }

    fn ask(&mut self, request: Request) -> Reply {
        let mut replies = self.settle(vec![Input::Request(0, request)]);
        assert_eq!(replies.len(), 1, "{replies:?}");
        replies.remove(0)
    }

    /// Turns only until a change of the catalogue is answered; gives the batch that is on its way then.
    fn change(&mut self, command: CatalogueCommand) -> Option<Batch> {
        let mut output = self.turn(vec![Input::Request(0, Request::Catalogue(command))]);
        while output.replies.is_empty() {
            let (batch, _) = output.batch.take().expect("it waits for the disk");
            let persisted = self.write(batch);
            output = self.turn(vec![persisted]);
        }
        assert!(matches!(&output.replies[..], [(_, Reply::Catalogue(Ok(_)))]), "{:?}", output.replies);
        output.batch.map(|(batch, _)| batch)
    }

    fn create(&mut self, name: &str) -> QueueId {
        let created = self.ask(Request::Catalogue(creation(name)));
        let Reply::Catalogue(Ok(Some(queue))) = created else { panic!("{created:?}") };
        queue
    }

    fn send(&mut self, queue: QueueId, count: usize, delay_ms: u64) {
        self.send_like(queue, count, NewMessage { delay_ms: Some(delay_ms), ..MESSAGE });
    }

    fn send_like(&mut self, queue: QueueId, count: usize, message: NewMessage) {
        let sent = self.ask(Request::Send {
            queue,
            messages: vec![message; count],
            bodies: vec![Bytes::from_static(b"x"); count],
            home: None,
        });
        assert!(matches!(sent, Reply::Sent(..)), "{sent:?}");
    }

    fn receive(&mut self, queue: QueueId) -> Received {
        let receive = Receive { queue, max: 1, wait_ms: 0, visibility_ms: None, attempt: None };
        let received = self.ask(Request::Receive { ticket: 1, receive });
        let Reply::Received(mut received) = received else { panic!("{received:?}") };
        received.remove(0)
    }
}

#[test]
fn a_new_broker_is_not_ready_before_it_is_founded() {
    let (disk, world) = (Arc::new(Memory::default()), Bench::new(1).world);
    let (driver, _) = Driver::open(Config::standalone(1, (1, [7; 32])), disk.clone(), 0, world).unwrap();
    let (mut bench, mut inputs) = (Bench { driver, disk, world }, Vec::new());
    while let Some((batch, _)) = bench.turn(inputs).batch {
        assert!(!bench.driver.is_ready() || bench.driver.catalogue().unwrap().is_founded());
        inputs = vec![bench.write(batch)];
    }
    assert!(bench.driver.is_ready());
}

#[test]
fn a_stop_does_not_wait_for_what_falls_due() {
    const BATCH: usize = 4_000;
    let mut bench = Bench::new(1);
    let queue = bench.create("q");
    (0..10).for_each(|_| bench.send(queue, BATCH, 1_000));
    // The disk takes as long as it takes until more is due.
    bench.world.monotonic_ms += 1_000;
    let mut output = bench.turn(vec![Input::Stop]);
    for written in 0.. {
        if bench.driver.may_end() {
            return;
        }
        assert!(written < 3, "the stop waits for delays that end");
        bench.world.monotonic_ms += 50;
        let (batch, _) = output.batch.take().expect("it waits for the disk or for nothing");
        let persisted = bench.write(batch);
        output = bench.turn(vec![persisted]);
    }
}

#[test]
fn purged_queues_are_freed_as_fast_as_they_come() {
    let mut bench = Bench::new(1);
    let names = Vec::from_iter((0..500).map(|number| format!("q{number}")));
    names.iter().for_each(|name| _ = bench.create(name));
    let purge = |name: &String| CatalogueCommand::Purge { name: name.as_str().into(), wait_ms: 0 };
    bench.settle(names.iter().map(|name| Input::Request(0, Request::Catalogue(purge(name)))).collect());
    assert!(!bench.driver.groups[1].machine().shard().unwrap().has_remains());
}

#[test]
fn a_stop_lets_a_purge_that_has_begun_end() {
    let mut bench = Bench::new(1);
    bench.create("q");
    let purge = Request::Catalogue(CatalogueCommand::Purge { name: "q".into(), wait_ms: 0 });
    let mut output = bench.turn(vec![Input::Request(7, purge)]);
    let mut inputs = vec![Input::Stop];
    while output.replies.is_empty() {
        let (batch, _) = output.batch.take().expect("it waits for the disk");
        inputs.push(bench.write(batch));
        output = bench.turn(std::mem::take(&mut inputs));
    }
    assert!(matches!(output.replies[..], [(7, Reply::Catalogue(Ok(_)))]), "{:?}", output.replies);
}

#[test]
fn a_long_poll_that_is_repeated_goes_to_the_shard_of_the_first() {
    let (mut bench, mut creation) = (Bench::new(2), creation("q.fifo"));
    if let CatalogueCommand::Put { attributes, .. } = &mut creation {
        attributes.kind = QueueKind::Fifo { deduplication: DeduplicationScope::MessageGroup };
    }
    let Reply::Catalogue(Ok(Some(queue))) = bench.ask(Request::Catalogue(creation)) else {
        panic!("no queue")
    };
    let poll = |ticket| {
        let receive = Receive { queue, max: 1, wait_ms: 20_000, visibility_ms: None, attempt: Some(7) };
        Input::Request(ticket, Request::Receive { ticket, receive })
    };
    assert!(bench.settle(vec![poll(1), poll(2)]).is_empty());
    let send = |shard: u16| {
        let messages = vec![NewMessage { group: Some(shard.to_string().into()), ..MESSAGE }];
        let (bodies, home) = (vec![Bytes::from_static(b"x")], Some(GroupId(shard)));
        Input::Request(0, Request::Send { queue, messages, bodies, home })
    };
    let replies = bench.settle(vec![send(1), send(2)]);
    let [_, _, Reply::Received(first), Reply::Received(second)] = &replies[..] else { panic!("{replies:?}") };
    assert_eq!((first[0].shard, first[0].delivery.id), (second[0].shard, second[0].delivery.id));
    assert!(bench.driver.shared.receives.is_all_released());
}

#[test]
fn a_sync_that_ends_late_brings_the_outcome() {
    let mut bench = Bench::new(1);
    let queue = bench.create("q");
    bench.send(queue, 1, 0);
    let receive = Receive { queue, max: 1, wait_ms: 0, visibility_ms: None, attempt: None };
    let output = bench.turn(vec![Input::Request(0, Request::Receive { ticket: 1, receive })]);
    // Nothing wakes a broker that is alone meanwhile.
    bench.world.monotonic_ms += 5_000;
    let persisted = bench.write(output.batch.unwrap().0);
    let replies = bench.settle(vec![persisted]);
    assert!(matches!(&replies[..], [Reply::Received(one)] if one.len() == 1), "{replies:?}");
}

#[test]
fn no_shard_has_a_queue_once_its_owner_hears_that_it_is_deleted() {
    let (mut bench, mut declaration) = (Bench::new(2), creation("q"));
    let declarer = Owner { object: Realm::Cluster.object("shop", "q"), deletion: DeletionPolicy::Delete };
    if let CatalogueCommand::Put { mode, owner, .. } = &mut declaration {
        *mode = PutMode::Declare;
        *owner = Some(declarer.clone());
    }
    bench.ask(Request::Catalogue(declaration));
    let queues = |bench: &Bench| bench.driver.shard_machines().flat_map(|shard| shard.queues()).count();
    assert_eq!(queues(&bench), 2);
    bench.change(CatalogueCommand::Withdraw { name: "q".into(), owner: declarer, revision: u64::MAX });
    assert_eq!(queues(&bench), 0);
}

/// A driver on a disk, with a program that knows these engine versions.
fn open(disk: &Arc<Memory>, engines: RangeInclusive<u32>) -> Result<Bench, Fatal> {
    open_waiting(disk, engines, 60_000)
}

fn open_waiting(
    disk: &Arc<Memory>,
    engines: RangeInclusive<u32>,
    upgrade_wait_ms: u64,
) -> Result<Bench, Fatal> {
    let world = World { monotonic_ms: 0, wall_ms: 1_000_000, has_room: true, is_on_last_reserve: false };
    let config = Config { engines, upgrade_wait_ms, ..Config::standalone(1, (1, [7; 32])) };
    let (driver, _) = Driver::open(config, disk.clone(), 0, world)?;
    let mut bench = Bench { driver, disk: disk.clone(), world };
    bench.pass(0);
    Ok(bench)
}

impl Bench {
    /// Lets time go by.
    fn pass(&mut self, time_ms: u64) {
        self.world.monotonic_ms += time_ms;
        for _ in 0..40 {
            self.world.monotonic_ms += TICK_MS;
            self.settle(Vec::new());
        }
    }

    fn engines(&self) -> Vec<u32> {
        self.driver.groups.iter().map(|group| group.machine().engine().number).collect()
    }
}

#[test]
fn a_newer_program_can_be_set_back_for_a_time_and_is_named_after_it() {
    let disk = Arc::default();
    assert_eq!(open(&disk, 1..=1).unwrap().engines(), [1, 1]);
    let mut newer = open(&disk, 1..=2).unwrap();
    newer.pass(50_000);
    assert_eq!(newer.engines(), [1, 1], "an older program may come back");
    assert_eq!(open(&disk, 1..=1).unwrap().engines(), [1, 1]);
    let mut newer = open(&disk, 1..=2).unwrap();
    newer.pass(40_000);
    assert_eq!(newer.engines(), [1, 1], "the time begins anew");
    let (ruling, wait) = newer.driver.engine();
    assert!(wait.is_some_and(|wait| wait.members.is_empty() && (10_000..20_000).contains(&wait.left_ms)));
    assert_eq!(ruling, 1);
    let mut newer = open(&disk, 1..=2).unwrap();
    newer.pass(20_000);
    assert_eq!(newer.driver.engine(), (2, None), "it goes on after a restart");
    assert_eq!(newer.engines(), [2, 2]);
    let refused = open(&disk, 1..=1).err().map(|error| error.to_string());
    let advice = format!(
        "the state of group 0 is written for engine version 2, this broker knows 1: use cmq-broker {} or later",
        env!("CARGO_PKG_VERSION")
    );
    assert_eq!(refused, Some(advice));
    assert_eq!(open(&disk, 2..=2).unwrap().engines(), [2, 2]);
}

#[test]
fn an_upgrade_is_held_by_a_long_wait_and_made_final_by_none() {
    let (disk, hours_ms) = (Arc::default(), |hours: u64| hours * 3_600_000);
    open(&disk, 1..=1).unwrap();
    let mut held = open_waiting(&disk, 1..=2, hours_ms(8_760)).unwrap();
    held.pass(hours_ms(100));
    assert_eq!(held.engines(), [1, 1]);
    assert_eq!(open_waiting(&disk, 1..=2, 0).unwrap().engines(), [2, 2]);
}

#[test]
fn a_program_refuses_data_that_is_too_old_for_it() {
    let disk = Arc::default();
    open(&disk, 1..=1).unwrap();
    let refused = open(&disk, 2..=3).err().map(|error| error.to_string()).unwrap();
    assert!(refused.contains("use an older broker that knows both"), "{refused}");
    assert_eq!(
        open(&Arc::default(), 2..=2).unwrap().engines(),
        [2, 2],
        "a new cluster begins with the newest"
    );
}

/// A node says that it knows nothing of this one.
fn report(from: NodeId) -> Input<u64> {
    Input::Peer(from, PeerMessage { group: GroupId::CATALOGUE, body: PeerBody::Report(Box::default()) })
}

/// Entries of a shard from the node that leads it, which has committed up to `commit`.
fn append(first: u64, last: u64, commit: u64) -> Input<u64> {
    let entry = |index| Entry { index, term: 1, ..Entry::default() };
    let message = Message {
        msg_type: MessageType::MsgAppend,
        from: 2,
        to: 1,
        term: 1,
        index: first - 1,
        log_term: u64::from(first > 1),
        entries: (first..=last).map(entry).collect::<Vec<_>>().into(),
        commit,
        ..Message::default()
    };
    Input::Peer(2, PeerMessage { group: GroupId(1), body: PeerBody::Raft(Box::new(message)) })
}

#[test]
fn a_copy_waits_for_what_was_finished_when_the_entries_were_sent() {
    let (disk, world) = (
        Arc::<Memory>::default(),
        World { monotonic_ms: 0, wall_ms: 1_000_000, has_room: true, is_on_last_reserve: false },
    );
    let config = Config { founders: vec![1, 2, 3], ..Config::standalone(1, (1, [7; 32])) };
    let (driver, _) = Driver::open(config, disk.clone(), 0, world).unwrap();
    let mut bench = Bench { driver, disk, world };
    bench.settle(vec![report(2)]);
    // An entry that came in time, and is committed by the next one.
    bench.settle(vec![append(1, 1, 0)]);
    bench.settle(vec![append(2, 2, 1)]);
    assert!(bench.driver.begin_copy(&[]).is_ok());
    bench.settle(Vec::new());
    bench.settle(vec![append(3, 4, 6)]);
    assert_eq!(bench.driver.begin_copy(&[]).unwrap_err(), NotNow::Behind);
    bench.settle(vec![append(5, 6, 6)]);
    assert!(bench.driver.begin_copy(&[]).is_ok());
}

#[test]
fn a_copy_is_given_up_before_it_keeps_too_much() {
    let (disk, world) = (
        Arc::<Memory>::default(),
        World { monotonic_ms: 0, wall_ms: 1_000_000, has_room: true, is_on_last_reserve: false },
    );
    let config = Config { kept_max: 10, ..Config::standalone(1, (1, [7; 32])) };
    let (driver, _) = Driver::open(config, disk.clone(), 0, world).unwrap();
    let mut bench = Bench { driver, disk, world };
    bench.pass(2_000);
    let copy = bench.driver.begin_copy(&[]).unwrap();
    (0..3).for_each(|number| _ = bench.create(&format!("early-{number}")));
    assert!(!copy[0].progress.is_over());
    (0..10).for_each(|number| _ = bench.create(&format!("late-{number}")));
    bench.pass(0);
    assert!(copy[0].progress.is_over(), "no checkpoint is made meanwhile, so what changed is remembered");
}

#[test]
fn a_copy_waits_until_nothing_is_left_of_the_one_before() {
    let mut bench = Bench::new(1);
    let queue = bench.create("q");
    bench.send(queue, 1, 0);
    let received = bench.receive(queue);
    let copy = bench.driver.begin_copy(&[]).unwrap();
    let deliveries = vec![received.delivery.id];
    bench.ask(Request::Delete { shard: GroupId(1), deliveries, stale: StaleHandle::Refuse });
    bench.driver.end_copy(GroupId(1), &copy[0].progress);
    assert_eq!(bench.driver.begin_copy(&[]).unwrap_err(), NotNow::Behind, "the body is still there");
    bench.settle(Vec::new());
    assert!(bench.driver.begin_copy(&[]).is_ok());
}

#[test]
fn a_backup_of_a_newer_program_names_the_one_to_use() {
    let next = ENGINE_VERSIONS.end() + 1;
    let mut newer = open(&Arc::default(), next..=next).unwrap();
    let copy = newer.driver.begin_copy(&[]).unwrap().remove(0);
    let rows = copy.rows.map(|(key, row)| {
        let mut suffix = Vec::new();
        key.encode(&mut suffix);
        (Tree::State, suffix.into(), row.into())
    });
    let beginning =
        Beginning { written_by: "9.9.9".into(), made_ms: 1, cluster_id: 1, shards: 1, clock_ms: None };
    let blocks = [
        Block::Beginning(beginning),
        Block::Group { id: GroupId(1), applied: copy.applied.into() },
        Block::Rows(rows.collect()),
    ];
    let mut writer = BlockWriter::default();
    let backup = blocks.iter().map(|block| writer.write(block)).collect::<Vec<_>>().concat();
    let successor = Successor { identity: (1, [7; 32]), shards: None, now_ms: 1 };
    let refused = restore(&mut BlockReader::new(&backup[..]), successor, Ageing::FromSend, &mut |_| Ok(()))
        .unwrap_err();
    assert!(refused.to_string().contains("or later"), "{refused}");
}

#[test]
fn a_message_of_a_quiet_group_or_a_high_priority_does_not_wait_for_other_shards() {
    let mut bench = Bench::new(3);
    let queue = bench.create("fair");
    (0..300).for_each(|_| bench.send_like(queue, 1, NewMessage { group: Some("loud".into()), ..MESSAGE }));
    bench.world.monotonic_ms += 10;
    bench.send_like(queue, 1, NewMessage { group: Some("quiet".into()), bytes: 2, ..MESSAGE });
    let before = (0..300).position(|_| bench.receive(queue).delivery.bytes == 2);
    assert!(before.is_some_and(|before| before < 40), "it came after {before:?} others");

    let queue = bench.create("urgent");
    (0..30).for_each(|_| bench.send(queue, 1, 0));
    bench.send_like(
        queue,
        1,
        NewMessage { bytes: 2, origin: Origin::Client { priority: 1, deduplication: None }, ..MESSAGE },
    );
    assert_eq!(bench.receive(queue).delivery.bytes, 2);
}

#[test]
fn a_node_lends_no_copy_before_it_has_replayed_its_log() {
    let mut bench = Bench::new(1);
    let queue = bench.create("q");
    bench.send(queue, 1, 0);
    bench.world.monotonic_ms += 2_000;
    bench.settle(Vec::new());
    // The checkpoint has a message whose body is deleted after it.
    let held = bench.receive(queue);
    bench.ask(Request::Delete {
        shard: held.shard,
        deliveries: vec![held.delivery.id],
        stale: StaleHandle::Refuse,
    });
    bench.send(queue, 1, 0);
    (bench.driver, _) =
        Driver::open(bench.driver.shared.config.clone(), bench.disk.clone(), 0, bench.world).unwrap();
    assert_eq!(bench.driver.begin_copy_of(GroupId(1), 0).unwrap_err(), NotNow::Behind);
    bench.settle(Vec::new());
    assert!(bench.driver.begin_copy_of(GroupId(1), 0).is_ok());
}

#[test]
fn a_message_that_keeps_failing_does_not_hold_up_other_shards() {
    let mut bench = Bench::new(2);
    let queue = bench.create("q");
    for shard in [1, 2] {
        let (messages, bodies) = (vec![MESSAGE], vec![Bytes::from_static(b"x")]);
        bench.ask(Request::Send { queue, messages, bodies, home: Some(GroupId(shard)) });
        bench.world.monotonic_ms += 10;
    }
    let receive = Receive { queue, max: 10, wait_ms: 0, visibility_ms: Some(0), attempt: None };
    let is_from_second = |ticket| match bench.ask(Request::Receive { ticket, receive }) {
        Reply::Received(received) => received[0].shard == GroupId(2),
        other => panic!("{other:?}"),
    };
    assert!((0..20).any(is_from_second));
}

#[test]
fn a_young_message_whose_turn_it_is_does_not_hold_up_the_backlog_of_its_shard() {
    let mut bench = Bench::new(2);
    let queue = bench.create("q");
    for _ in 0..100 {
        bench.send(queue, 1, 0);
        bench.world.monotonic_ms += 10;
    }
    bench.send(queue, 1, 10);
    bench.world.monotonic_ms += 1_000;
    bench.settle(Vec::new());
    let from_first = (0..50).filter(|_| bench.receive(queue).shard == GroupId(1)).count();
    assert!((20..=30).contains(&from_first), "{from_first}");
}

#[test]
fn few_messages_among_a_deleted_backlog_are_read_one_by_one() {
    let mut bench = Bench::new(1);
    let (quiet, purged) = (bench.create("quiet"), bench.create("purged"));
    for _ in 0..5 {
        bench.send(quiet, 1, 0);
        (0..70).for_each(|_| bench.send(purged, 5, 0));
    }
    bench.ask(Request::Catalogue(CatalogueCommand::Purge { name: "purged".into(), wait_ms: 0 }));
    for _ in 0..50 {
        bench.world.monotonic_ms += 100;
        bench.settle(Vec::new());
    }
    bench.driver.shared.bodies = BodyCache::new(1 << 20);
    bench.receive(quiet);
    assert!(bench.disk.passed_max.swap(0, Relaxed) <= TABLE_ROWS);
    let scans = bench.disk.scans.load(Relaxed);
    (0..4).for_each(|_| _ = bench.receive(quiet));
    assert_eq!(bench.disk.scans.load(Relaxed), scans);
}
