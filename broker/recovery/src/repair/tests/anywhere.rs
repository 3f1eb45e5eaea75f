//! Random work on several queues, damage at a random place of the log, and a ledger of what has to be left.

use std::collections::BTreeMap;

use cmq_engine::attributes::{DeadLetterPolicy, DeadLetterRule, DeduplicationScope, QueueKind};
use cmq_engine::command::StaleHandle;
use cmq_engine::head::MessageHead;
use cmq_engine::outcome::Deleted;
use cmq_replication::Received;
use cmq_replication::bodies::body;
use fastrand::Rng;

use super::*;

/// `CMQ_TEST_SEEDS` asks for more.
const SEEDS: u64 = 1;
const DAMAGES: usize = 8;
const STEPS: usize = 240;
/// So small that rows are moved, and that a large send takes several frames.
const SEGMENT: usize = 20 * PAGE;
const DEAD_LETTERS: QueueId = QueueId(0);
const WITH_DEAD_LETTERS: QueueId = QueueId(1);
const FIFO: QueueId = QueueId(2);
const WITH_REWIND: QueueId = QueueId(3);
const QUEUES: u32 = 5;

struct Sent {
    queue: QueueId,
    id: u64,
    body: Bytes,
    is_deleted: bool,
}

/// By the numbers in the texts.
type Ledger = Vec<Sent>;

fn open(dir: &Path) -> Result<DiskStore, StoreError> {
    let options = Options::new(dir, MemoryBudget::split(MEMORY_BYTES_MIN).unwrap());
    DiskStore::open(&Options { segment_bytes: SEGMENT as u64, ..options })
}

fn start_small(dir: &Path) -> Node {
    let config = driver::Config { checkpoint_entries: 7, ..driver::Config::standalone(2, (7, [7; 32])) };
    start_with(config, open(dir).unwrap()).unwrap()
}

fn create(node: &NodeHandle, queue: QueueId) {
    let mut attributes = QueueAttributes::default();
    let rule = DeadLetterRule::MaxReceiveCount(1);
    match queue {
        WITH_DEAD_LETTERS => attributes.dead_letter = Some(DeadLetterPolicy { queue: DEAD_LETTERS, rule }),
        FIFO => attributes.kind = QueueKind::Fifo { deduplication: DeduplicationScope::Queue },
        WITH_REWIND => attributes.settings.rewind_seconds = 3_600,
        _ => {}
    }
    let put = CatalogueCommand::Put {
        name: format!("queue-{}", queue.0).into(),
        mode: PutMode::Create,
        dead_letter_queue: attributes.dead_letter.map(|_| "queue-0".into()),
        attributes,
        labels: Default::default(),
        sources_max: 1,
        owner: None,
        recreate_wait_ms: 0,
    };
    let reply = ask(node.request(Request::Catalogue(put)));
    assert_eq!(reply, Reply::Catalogue(Ok(Some(queue))));
}

fn send_some(node: &NodeHandle, queue: QueueId, random: &mut Rng, ledger: &mut Ledger) {
    let count = if random.u8(..60) == 0 { 530 } else { random.usize(1..8) };
    let group: Option<Box<str>> =
        (queue == FIFO || random.u8(..4) == 0).then(|| random.u8(..3).to_string().into());
    let head = MessageHead { group: group.clone(), ..MessageHead::default() };
    let body = |number| body::Message::with_head(&head, format!("{number:060}").as_bytes());
    let bodies = Vec::from_iter((ledger.len()..).take(count).map(body));
    let message = NewMessage {
        bytes: 60,
        delay_ms: (random.u8(..5) == 0).then_some(1),
        group,
        has_head: true,
        origin: Origin::Client { priority: random.u8(..2), deduplication: None },
    };
    let home = Some(GroupId(if queue == FIFO { 1 } else { random.u16(1..=2) }));
    let send = Request::Send { queue, messages: vec![message; count], bodies: bodies.clone(), home };
    let Reply::Sent(shard, places) = ask(node.request(send)) else { panic!("the send is refused") };
    for (place, body) in places.into_iter().zip(bodies) {
        ledger.push(Sent { queue, id: keys::message_number(shard, place), body, is_deleted: false });
    }
}

fn take(node: &NodeHandle, queue: QueueId, max: u16, lease_ms: u64) -> Vec<(usize, Received)> {
    let receive = Receive { queue, max, wait_ms: 0, visibility_ms: Some(lease_ms), attempt: None };
    let Reply::Received(messages) = ask(node.receive(receive, &mut share())) else {
        panic!("the broker stops")
    };
    let number = |message: &Received| std::str::from_utf8(&message.body).unwrap().parse().unwrap();
    messages.into_iter().map(|message| (number(&message), message)).collect()
}

/// Answers the numbers of those that are deleted.
fn delete(node: &NodeHandle, messages: &[(usize, Received)]) -> Vec<usize> {
    let mut deleted = Vec::new();
    for part in messages.chunk_by(|(_, left), (_, right)| left.shard == right.shard) {
        let deliveries = part.iter().map(|(_, message)| message.delivery.id).collect();
        let delete = Request::Delete { shard: part[0].1.shard, deliveries, stale: StaleHandle::Accept };
        let Reply::Deleted(verdicts) = ask(node.request(delete)) else { panic!("the broker stops") };
        let done = part.iter().zip(verdicts).filter(|(_, verdict)| *verdict == Deleted::Done);
        deleted.extend(done.map(|((number, _), _)| *number));
    }
    deleted
}

/// Leaves a volume as a crash does, with entries behind its checkpoints.
fn work(dir: &Path, random: &mut Rng) -> Ledger {
    let (mut node, mut ledger, mut queues) = (start_small(dir), Ledger::new(), 0);
    for step in 0..STEPS {
        // The last queue comes so late that the log still has its beginning.
        if queues < QUEUES - 1 || step == STEPS - 40 {
            create(&node.handle(), QueueId(queues));
            queues += 1;
            continue;
        }
        let queue = QueueId(random.u32(1..queues));
        match random.u8(..80) {
            0 => {
                stop(node);
                node = start_small(dir);
            }
            1 => {
                let purge = CatalogueCommand::Purge { name: "queue-3".into(), wait_ms: 0 };
                assert!(matches!(
                    ask(node.handle().request(Request::Catalogue(purge))),
                    Reply::Catalogue(Ok(_))
                ));
                ledger.iter_mut().for_each(|sent| sent.is_deleted |= sent.queue == WITH_REWIND);
            }
            2..50 => send_some(&node.handle(), queue, random, &mut ledger),
            // Leases are so short that none hides a message from the check.
            50..60 => _ = take(&node.handle(), queue, random.u16(1..8), 1),
            _ => {
                let messages = take(&node.handle(), queue, random.u16(1..=16), 1);
                delete(&node.handle(), &messages)
                    .into_iter()
                    .for_each(|number| ledger[number].is_deleted = true);
            }
        }
    }
    // Without the last delete in the tail, damage to a value has no excuse to bring a message back.
    send_some(&node.handle(), FIFO, random, &mut ledger);
    // The side file first: it must not know more than the log. The tables may, as after a crash during a move.
    let durable = std::fs::read(dir.join("durable")).unwrap();
    let log = Vec::from_iter(segments(dir));
    stop(node);
    std::fs::write(dir.join("durable"), durable).unwrap();
    std::fs::remove_dir_all(database(dir).join("log")).unwrap();
    std::fs::create_dir(database(dir).join("log")).unwrap();
    log.into_iter().for_each(|(path, bytes)| std::fs::write(path, bytes).unwrap());
    ledger
}

struct Harm {
    what: String,
    /// The segment as it was.
    before: Vec<u8>,
    /// Its bytes that are changed, or whose head is.
    lost: Vec<Range<usize>>,
    /// Whether only values are changed, and none at the end of a segment, which may pass for torn.
    is_to_values: bool,
}

impl Harm {
    fn has_hit(&self, sent: &Sent) -> bool {
        let is_hit = |at: usize| {
            self.lost.iter().any(|lost| lost.start < at + sent.body.len() && at - body::PREFIX < lost.end)
        };
        memchr::memmem::find_iter(&self.before, &sent.body).any(is_hit)
    }
}

fn harm(dir: &Path, random: &mut Rng) -> Harm {
    let mut used = Vec::from_iter(segments(dir).filter(|(_, bytes)| !frames(bytes).is_empty()));
    used.sort();
    let (path, before) = used.swap_remove(random.usize(..used.len()));
    let (frames, mut bytes) = (frames(&before), before.clone());
    let (frame, heads_end) = frames[random.usize(..frames.len())].clone();
    let mut flip = |at: usize| {
        bytes[at] ^= 1;
        at..at + 1
    };
    let changed = match random.u8(..10) {
        0..3 if heads_end < frame.end => flip(random.usize(heads_end..frame.end)),
        0..5 => flip(random.usize(frame.start..heads_end)),
        5 => flip(random.usize(..40)),
        6 => {
            bytes.truncate(if random.bool() { 0 } else { random.usize(frame) });
            bytes.len()..SEGMENT
        }
        _ => {
            let first = random.usize(..frame.end) / PAGE * PAGE;
            let pages = first..SEGMENT.min(first + random.usize(1..6) * PAGE);
            bytes[pages.clone()].fill(0);
            pages
        }
    };
    std::fs::write(&path, bytes).unwrap();
    let headless =
        frames.iter().filter(|(frame, heads_end)| frame.start < changed.end && changed.start < *heads_end);
    let mut lost = Vec::from_iter(headless.map(|(frame, _)| frame.clone()));
    let last = frames.last().unwrap().0.clone();
    let is_to_values = lost.is_empty() && changed.start >= PAGE && changed.end <= last.start;
    // A last frame that is not whole passes for torn, as long as the side file does not know it.
    lost.extend((changed.end > last.start).then_some(last));
    lost.push(changed.clone());
    Harm { what: format!("bytes {changed:?} of {}", path.display()), before, lost, is_to_values }
}

/// Receives and deletes everything; answers the name and number of the queue that had each message.
fn drain_all(dir: &Path, ledger: &Ledger) -> BTreeMap<usize, (String, QueueId)> {
    let (mut queues, mut found) = (queues(dir), BTreeMap::new());
    // Dead letters last, for receives make more of them.
    queues.sort_by_key(|(_, queue)| *queue == DEAD_LETTERS);
    let node = start_small(dir);
    for (name, queue) in queues {
        // A receive that only moves dead letters finds nothing.
        for _ in 0..3 {
            while let messages = take(&node.handle(), queue, 16, LEASE_MS)
                && !messages.is_empty()
            {
                for (number, message) in &messages {
                    assert_eq!(
                        keys::message_number(message.shard, message.delivery.body),
                        ledger[*number].id
                    );
                    assert_eq!(found.insert(*number, (name.clone(), queue)), None, "message {number} twice");
                }
                assert_eq!(delete(&node.handle(), &messages).len(), messages.len());
            }
        }
    }
    stop(node);
    found
}

#[test]
fn damage_anywhere_in_the_log_costs_only_the_messages_that_it_hits() {
    for seed in 0..std::env::var("CMQ_TEST_SEEDS").map_or(SEEDS, |seeds| seeds.parse().unwrap()) {
        let (whole, mut random) = (tempfile::tempdir().unwrap(), Rng::with_seed(seed));
        let ledger = work(whole.path(), &mut random);
        let moved = Volume::open(whole.path(), &std::env::temp_dir()).unwrap().image.size(Tree::Log).0;
        assert!(moved > 0, "seed {seed}");
        assert!(repair(&arguments(whole.path(), May::Look)).unwrap(), "seed {seed}: a crash is no damage");
        for _ in 0..DAMAGES {
            let dir = tempfile::tempdir().unwrap();
            let dir = dir.path();
            copy(whole.path(), dir);
            let harm = harm(dir, &mut random);
            println!("seed {seed}, {}", harm.what);
            let named = lost_lines(dir).concat();
            assert!(repair(&arguments(dir, May::Lose)).unwrap());
            assert!(repair(&arguments(dir, May::Look)).unwrap(), "something is still wrong");
            let found = drain_all(dir, &ledger);
            for (number, sent) in ledger.iter().enumerate() {
                let is_named = named.contains(&format!("message {}", sent.id));
                let Some((name, queue)) = found.get(&number) else {
                    assert!(sent.is_deleted || harm.has_hit(sent), "message {number} is lost");
                    assert!(
                        sent.is_deleted || is_named || !harm.is_to_values,
                        "message {number} is not named"
                    );
                    continue;
                };
                assert!(!is_named, "message {number} is said to be lost");
                let is_dead_letter = (sent.queue, *queue) == (WITH_DEAD_LETTERS, DEAD_LETTERS);
                let is_sheltered = queue.0 >= QUEUES && name.starts_with("recovered-");
                assert!(
                    *queue == sent.queue || is_dead_letter || is_sheltered,
                    "message {number} is in {name}"
                );
                // A rewind keeps the bodies of deleted messages, so they say nothing of a delete.
                let may_come_back = !harm.is_to_values || sent.queue == WITH_REWIND;
                assert!(!sent.is_deleted || may_come_back, "message {number} is back");
            }
        }
    }
}
