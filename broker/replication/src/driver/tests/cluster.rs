//! Several drivers on a network without delay, where one of them is set up wrongly, or is given a wrong order.

mod balance;
mod behind;
mod calls;
mod confirmations;
mod cuts;
mod damage;
mod fitness;
mod flow;
mod full;
mod lineage;
mod newcomers;
mod operations;
mod pipelining;
mod placement;
mod rates;
mod rolled_back;
mod shards;
mod slow_disks;
mod sole_voter;
mod speculation;
mod upgrade;
mod witnesses;

use super::*;
use crate::SnapshotPage;
use full::Free;

const DAY_MS: u64 = 24 * 3_600_000;
const START_MS: u64 = 1_000 * DAY_MS;
const SHARD: GroupId = GroupId(1);
const LOG_BYTES: u64 = 4_000;

fn member(slot: u8) -> Member {
    Member { slot, volume: u128::from(slot), address: format!("{slot}:1").into(), zone: "".into() }
}

fn is_heartbeat(body: &PeerBody) -> bool {
    matches!(body, PeerBody::Raft(message) if message.get_msg_type() == MessageType::MsgHeartbeat)
}

#[derive(Default)]
struct ClusterOf<T> {
    nodes: BTreeMap<NodeId, BenchOf<T>>,
    /// A group whose messages get lost.
    muted: Option<GroupId>,
    /// A node that hears nothing of a group.
    deaf: Option<(NodeId, GroupId)>,
    /// A node whose messages get lost.
    unheard: Option<NodeId>,
    /// Senders and receivers between which all messages get lost.
    cuts: Vec<(NodeId, NodeId)>,
    /// A node to which only heartbeats of its leader come, as where a network drops large packets.
    gets_only_heartbeats: Option<NodeId>,
    /// Whether all that is said about bodies gets lost.
    loses_bodies: bool,
    /// The nodes that it was meant for.
    lost_for: BTreeSet<NodeId>,
    replies: Vec<Reply>,
    /// Nodes that have gone on with damage.
    damaged: BTreeSet<NodeId>,
    /// How long the syncs of slow nodes take.
    sync_ms: BTreeMap<NodeId, u64>,
    /// Their batches, and when each is durable.
    syncing: BTreeMap<NodeId, (Batch, u64)>,
    /// The most bytes that one turn has sent.
    turn_bytes: usize,
    /// Pages of snapshots that have left, where a test carries them itself.
    pages: Option<Vec<SnapshotPage>>,
    /// Calls to other nodes that have left, where a test carries them itself.
    calls: Option<Vec<(NodeId, Input<T>)>>,
    /// Sender and type of the first shard's Raft messages, where a test counts them.
    raft_messages: Option<Vec<(NodeId, MessageType)>>,
    /// Whether that shard's appends arrive without their context.
    drops_marks: bool,
}

type Cluster = ClusterOf<u64>;

impl<T: Token + Default> ClusterOf<T> {
    /// A node for each number of shards. The first `founders` of them begin the cluster.
    fn new(founders: u8, shards: &[u16]) -> Self {
        Self::with_log(founders, shards, (1, LOG_BYTES))
    }

    /// The same, with logs that keep so many entries and bytes.
    fn with_log(founders: u8, shards: &[u16], (log_keep, log_bytes): (u64, u64)) -> Self {
        let mut cluster = Self::unfounded(founders, shards, (log_keep, log_bytes));
        cluster.pass(5_000);
        cluster
    }

    /// The same before any node has had a turn.
    fn unfounded(founders: u8, shards: &[u16], (log_keep, log_bytes): (u64, u64)) -> Self {
        let mut cluster = Self::default();
        for (node, shards) in (1..).zip(shards) {
            let config = Config {
                node,
                seed: 7_919 * node,
                founders: (1..=NodeId::from(founders)).collect(),
                members: (1..=founders).map(member).collect(),
                log_keep,
                log_bytes,
                snapshot_page_bytes: 100,
                ..Config::standalone(*shards, (1, [7; 32]))
            };
            let disk = Arc::<Memory>::default();
            let world =
                World { monotonic_ms: 0, wall_ms: START_MS, has_room: true, is_on_last_reserve: false };
            let (driver, _) = Driver::open(config, disk.clone(), 0, world).unwrap();
            cluster.nodes.insert(node, BenchOf { driver, disk, world });
        }
        cluster
    }

    fn node(&mut self, node: NodeId) -> &mut BenchOf<T> {
        self.nodes.get_mut(&node).unwrap()
    }

    /// Kills a node, and starts it again.
    fn restart(&mut self, node: NodeId) {
        let BenchOf { driver, disk, world } = self.node(node);
        (*driver, _) = Driver::open(driver.shared.config.clone(), disk.clone(), 0, *world).unwrap();
    }

    /// Turns a node, and all that hear of it, until nothing is on its way.
    fn settle(&mut self, node: NodeId, input: Option<Input<T>>) {
        let mut inputs = VecDeque::from([(node, input)]);
        while let Some((node, input)) = inputs.pop_front() {
            let Some(bench) = self.nodes.get_mut(&node) else { continue };
            let output = bench.turn(Vec::from_iter(input));
            self.damaged.extend(output.damage.as_ref().map(|_| node));
            let bytes = output.messages.iter().map(|(_, message)| message.body.bytes()).sum();
            self.turn_bytes = self.turn_bytes.max(bytes);
            if let Some((batch, _)) = output.batch {
                match self.sync_ms.get(&node) {
                    Some(sync_ms) => {
                        _ = self.syncing.insert(node, (batch, bench.world.monotonic_ms + sync_ms))
                    }
                    None => inputs.push_back((node, Some(bench.write(batch)))),
                }
            }
            let sent = output.messages.into_iter().filter(|(_, message)| Some(message.group) != self.muted);
            let sent = sent.filter(|(to, message)| Some((*to, message.group)) != self.deaf);
            for (to, PeerMessage { group, mut body }) in sent {
                if let (SHARD, PeerBody::Raft(message)) = (group, &mut body) {
                    self.raft_messages.iter_mut().for_each(|all| all.push((node, message.msg_type)));
                    if self.drops_marks && message.msg_type == MessageType::MsgAppend {
                        message.context.clear();
                    }
                }
                match (body, &mut self.pages) {
                    (PeerBody::SnapshotPage(page), Some(pages)) => pages.push(*page),
                    (PeerBody::Transfer(_), _) if self.loses_bodies => _ = self.lost_for.insert(to),
                    _ if self.unheard == Some(node) || self.cuts.contains(&(node, to)) => {}
                    (body, _)
                        if self.gets_only_heartbeats == Some(to)
                            && bench.driver.serves(SHARD)
                            && !is_heartbeat(&body) => {}
                    (body @ PeerBody::Call(_), _) if self.calls.is_some() => {
                        self.calls
                            .get_or_insert_default()
                            .push((to, Input::Peer(node, PeerMessage { group, body })));
                    }
                    (body, _) => inputs.push_back((to, Some(Input::Peer(node, PeerMessage { group, body })))),
                }
            }
            self.replies.extend(output.replies.into_iter().map(|(_, reply)| reply));
        }
    }

    fn pass(&mut self, time_ms: u64) {
        for _ in 0..time_ms / TICK_MS {
            for bench in self.nodes.values_mut() {
                bench.world.monotonic_ms += TICK_MS;
                bench.world.wall_ms += TICK_MS;
            }
            for node in Vec::from_iter(self.nodes.keys().copied()) {
                let now_ms = self.node(node).world.monotonic_ms;
                let due = self.syncing.extract_if(node..=node, |_, (_, due_ms)| *due_ms <= now_ms).next();
                let persisted = due.map(|(_, (batch, _))| self.node(node).write(batch));
                self.settle(node, persisted);
            }
        }
    }

    /// Asks the first node that is there.
    fn ask(&mut self, request: Request) -> Reply {
        self.settle(*self.nodes.keys().next().unwrap(), Some(Input::Request(T::default(), request)));
        while self.replies.is_empty() {
            self.pass(TICK_MS);
        }
        self.replies.remove(0)
    }

    /// Whether the catalogue takes a change.
    fn takes(&mut self, command: CatalogueCommand) -> bool {
        match self.ask(Request::Catalogue(command)) {
            Reply::Catalogue(outcome) => outcome.is_ok(),
            other => panic!("{other:?}"),
        }
    }

    fn order(&mut self, members: impl Into<Vec<Member>>) -> bool {
        self.takes(CatalogueCommand::SetMembers { members: members.into() })
    }

    /// Sends to the first queue that was created.
    fn send(&mut self, shard: GroupId) -> Reply {
        let (messages, bodies) = (vec![MESSAGE], vec![Bytes::from_static(b"x")]);
        self.ask(Request::Send { queue: QueueId(0), messages, bodies, home: Some(shard) })
    }

    /// Three nodes with a queue; the leader of its shard, and the two others.
    fn of_three() -> (Self, [NodeId; 3]) {
        let mut cluster = Self::new(3, &[1; 3]);
        assert!(cluster.takes(creation("q")));
        cluster.pass(2_500);
        let leader = cluster.leader();
        (cluster, [leader, leader % 3 + 1, (leader + 1) % 3 + 1])
    }

    /// Asks a node; gives an answer if there is one at once.
    fn ask_at(&mut self, node: NodeId, request: Request) -> Option<Reply> {
        self.settle(node, Some(Input::Request(T::default(), request)));
        self.replies.pop()
    }

    fn send_at(&mut self, node: NodeId) -> Option<Reply> {
        let (messages, bodies) = (vec![MESSAGE], vec![Bytes::from_static(b"x")]);
        self.ask_at(node, Request::Send { queue: QueueId(0), messages, bodies, home: None })
    }

    fn leader(&self) -> NodeId {
        *self.nodes.iter().find(|(_, bench)| bench.driver.serves(SHARD)).unwrap().0
    }
}

#[test]
fn no_address_changes_while_an_earlier_order_removes_a_member() {
    let moved = |slot| Member { address: format!("{slot}:2").into(), ..member(slot) };
    for second in [[member(1), moved(2)], [member(1), moved(3)]] {
        let (mut cluster, _) = Cluster::of_three();
        assert!(cluster.order([1, 2].map(member)));
        assert!(!cluster.order(second.clone()), "{second:?}");
    }
}

#[test]
fn no_order_puts_most_voters_out_of_reach() {
    let mut cluster = Cluster::new(3, &[1; 3]);
    let mistakes: [fn(u8) -> Member; 4] = [
        |slot| Member { slot: 5 - slot, ..member(slot) },
        |slot| Member { slot: 2 + slot, ..member(slot) },
        |slot| Member { volume: 10 + u128::from(slot), ..member(slot) },
        |slot| Member { address: format!("{slot}:2").into(), ..member(slot) },
    ];
    for wrong in mistakes {
        assert!(!cluster.order([member(1), wrong(2), wrong(3)]), "{:?}", wrong(2));
    }
    let replaced = mistakes[2];
    assert!(cluster.order([member(1), member(2), replaced(3)]));
    assert!(!cluster.order([member(1), replaced(2), replaced(3)]), "the first of them does not vote yet");
    assert!(cluster.order([1, 2, 3].map(member)));
    cluster.pass(40_000);
    assert!(cluster.node(1).driver.membership().1, "the right order undoes the wrong one");
    cluster.nodes.remove(&2);
    cluster.pass(5_000);
    assert!(
        !cluster.order([member(1), member(2), Member { volume: 23, ..member(3) }]),
        "another one is away"
    );
}

#[test]
fn the_only_copy_of_a_shard_is_not_given_up() {
    let mut cluster = Cluster::new(1, &[1; 3]);
    let replace = || CatalogueCommand::ReplaceVolume { node: 1, volume: 11 };
    cluster.muted = Some(SHARD);
    assert!(cluster.order([1, 2, 3].map(member)));
    cluster.pass(15_000);
    let first = cluster.nodes.remove(&1).unwrap();
    assert!(!cluster.takes(replace()), "the others have the catalogue, and nothing else");
    cluster.nodes.insert(1, first);
    cluster.muted = None;
    cluster.pass(15_000);
    cluster.nodes.remove(&1);
    assert!(cluster.takes(replace()));
}

#[test]
fn a_vote_goes_to_a_member_that_is_there() {
    let mut cluster = Cluster::new(3, &[1; 5]);
    cluster.nodes.retain(|node, _| ![3, 4].contains(node));
    assert!(cluster.order([1, 2, 4, 5].map(member)));
    cluster.pass(15_000);
    let leader = cluster.leader();
    assert!(cluster.node(leader).driver.has_vote(SHARD, 5));
}

#[test]
fn four_members_outlive_the_zone_that_has_two() {
    let mut cluster = Cluster::new(3, &[1; 4]);
    let placed = |(slot, zone): (u8, &str)| Member { zone: zone.into(), ..member(slot) };
    assert!(cluster.order([(1, "a"), (2, "a"), (3, "b"), (4, "c")].map(placed)));
    cluster.pass(20_000);
    cluster.nodes.retain(|node, _| *node >= 3);
    cluster.pass(3_000);
    assert!(cluster.takes(creation("q")));
    assert!(matches!(cluster.send(SHARD), Reply::Sent(..)));
}

#[test]
fn late_messages_do_not_confirm_a_leader_that_was_replaced() {
    let mut cluster = Cluster::new(3, &[1; 3]);
    let leader = cluster.node(1).driver.leaders()[0].unwrap();
    let (reader, slow) = (leader % 3 + 1, (leader + 1) % 3 + 1);
    let look = || vec![Input::Request(0, Request::Refresh)];
    let to = |node: NodeId, from: NodeId, output: &Output<u64>| {
        let sent = output.messages.iter().filter(|(to, _)| *to == node);
        Vec::from_iter(sent.map(|(_, message)| Input::Peer(from, message.clone())))
    };
    // One follower confirms a round. The word of the other is late, and so is a repetition of the question.
    let question = cluster.node(reader).turn(look());
    let heartbeats = cluster.node(leader).turn(to(leader, reader, &question));
    let [timely, late] = [reader, slow].map(|node| cluster.node(node).turn(to(node, leader, &heartbeats)));
    to(leader, reader, &timely).into_iter().for_each(|input| cluster.settle(leader, Some(input)));
    assert_eq!(cluster.replies.pop(), Some(Reply::Refreshed));

    let mut paused = cluster.nodes.remove(&leader).unwrap();
    cluster.pass(5_000);
    assert!(cluster.takes(creation("q")));
    for inputs in [look(), to(leader, reader, &question), to(leader, slow, &late)] {
        assert_eq!(paused.settle(inputs), [], "it does not know of the queue");
    }
}

#[test]
fn a_call_waits_until_the_leader_has_the_catalogue_that_it_rests_on() {
    let (mut cluster, [leader, follower, _]) = Cluster::of_three();
    cluster.deaf = Some((leader, GroupId::CATALOGUE));
    cluster.pass(5_000);
    cluster.ask_at(follower, Request::Catalogue(creation("new")));
    assert_eq!(cluster.leader(), leader, "of the shard, which knows nothing of the queue");

    let (messages, bodies) = (vec![MESSAGE], vec![Bytes::from_static(b"x")]);
    assert_eq!(
        cluster.ask_at(follower, Request::Send { queue: QueueId(1), messages, bodies, home: None }),
        None
    );
    cluster.deaf = None;
    cluster.pass(1_000);
    assert!(matches!(cluster.replies.last(), Some(Reply::Sent(..))), "{:?}", cluster.replies);
}

#[test]
fn a_receive_that_waited_for_the_catalogue_too_long_hides_nothing() {
    let (mut cluster, [leader, follower, _]) = Cluster::of_three();
    cluster.send(SHARD);
    cluster.deaf = Some((leader, GroupId::CATALOGUE));
    cluster.pass(5_000);
    cluster.ask_at(follower, Request::Catalogue(creation("new")));
    // Only a repetition of the call arrives.
    cluster.calls = Some(Vec::new());
    let receive = Receive { queue: QueueId(0), max: 1, wait_ms: 0, visibility_ms: None, attempt: None };
    assert_eq!(cluster.ask_at(follower, Request::Receive { ticket: 0, receive }), None);
    cluster.pass(1_500);
    cluster.calls = None;
    cluster.pass(2_000);
    assert!(matches!(cluster.replies[..], [Reply::Unknown | Reply::Busy(_)]), "{:?}", cluster.replies);
    cluster.deaf = None;
    cluster.pass(1_000);
    assert_eq!(cluster.node(leader).driver.counts(QueueId(0)).in_flight, 0);
}

#[test]
fn a_shard_that_is_far_behind_the_catalogue_refuses_no_queue() {
    const QUEUES: u32 = 5_000;
    let mut bench = Bench::new(1);
    let create = |number| Input::Request(0, Request::Catalogue(creation(&format!("q{number}"))));
    let mut inputs = Vec::from_iter((0..QUEUES).map(create));
    // As if the shard had no leader meanwhile.
    let shard = bench.driver.groups.pop().unwrap();
    bench.settle(inputs.split_off(QUEUES as usize / 2));
    bench.settle(inputs);
    bench.driver.groups.push(shard);
    bench.send(QueueId(QUEUES - 1), 1, 0);
}

#[test]
fn one_wrong_clock_lets_no_message_expire() {
    let mut cluster = Cluster::new(3, &[1; 3]);
    assert!(cluster.takes(creation("q")));
    let leader = cluster.leader();
    let (wrong, behind) = (leader % 3 + 1, (leader + 1) % 3 + 1);
    cluster.node(wrong).world.wall_ms += 100 * DAY_MS;
    // Only the one with the wrong clock has the message, so it leads next.
    let away = cluster.nodes.remove(&behind).unwrap();
    assert!(matches!(cluster.send(SHARD), Reply::Sent(..)));
    cluster.nodes.remove(&leader);
    cluster.nodes.insert(behind, away);
    cluster.pass(3_000);
    assert_eq!(cluster.leader(), wrong);
    cluster.pass(2_000);
    assert_eq!(cluster.node(wrong).driver.counts(QueueId(0)).active, 1);
}

#[test]
fn a_leader_that_went_by_a_slow_clock_corrects_that_when_the_third_is_back() {
    let (mut cluster, [first, right, slow]) = Cluster::of_three();
    // Only the one with the right clock has the message, so it leads next.
    let away = cluster.nodes.remove(&slow).unwrap();
    assert!(matches!(cluster.send(SHARD), Reply::Sent(..)));
    cluster.nodes.values_mut().for_each(|bench| bench.world.wall_ms += 100 * DAY_MS);
    let third = cluster.nodes.remove(&first).unwrap();
    cluster.nodes.insert(slow, away);
    cluster.pass(3_000);
    assert_eq!(cluster.leader(), right);
    let behind_ms = |cluster: &mut Cluster| {
        assert!(matches!(cluster.send(SHARD), Reply::Sent(..)));
        let Bench { driver, world, .. } = cluster.node(right);
        world.wall_ms.saturating_sub(driver.groups[1].machine().stamp_ms())
    };
    assert!(behind_ms(&mut cluster) > 99 * DAY_MS);
    cluster.nodes.insert(first, third);
    cluster.pass(1_500);
    assert_eq!(cluster.leader(), right);
    assert!(behind_ms(&mut cluster) < 10_000, "the next leader would take what is sent now for old");
}

#[test]
fn clocks_that_jump_together_for_a_moment_let_nothing_expire() {
    let (mut cluster, [leader, ..]) = Cluster::of_three();
    assert!(matches!(cluster.send(SHARD), Reply::Sent(..)));
    cluster.nodes.values_mut().for_each(|bench| bench.world.wall_ms += 100 * DAY_MS);
    cluster.pass(3_000);
    assert_eq!(cluster.node(leader).driver.counts(QueueId(0)).active, 1);
}

#[test]
fn a_node_without_room_for_a_snapshot_waits_until_it_has_some() {
    let mut cluster = Cluster::new(3, &[2; 3]);
    assert!(cluster.takes(creation("q")));
    assert!(matches!(cluster.send(GroupId(2)), Reply::Sent(..)));
    cluster.set_free(3, Free::LastReserve);

    // It misses more than the log keeps, and has no room for a snapshot.
    let full = cluster.nodes.remove(&3).unwrap();
    cluster.pass(5_000);
    for _ in 0..50 {
        assert!(matches!(cluster.send(SHARD), Reply::Sent(..)));
        cluster.pass(250);
    }
    cluster.nodes.insert(3, full);
    cluster.pass(3_000);
    for _ in 0..70 {
        assert!(matches!(cluster.send(SHARD), Reply::Sent(..)));
        assert!(!cluster.node(3).driver.is_ready());
        cluster.pass(1_000);
    }
    // On the other shard it takes all that needs no room.
    let receive = Receive { queue: QueueId(0), max: 1, wait_ms: 0, visibility_ms: None, attempt: None };
    cluster.ask(Request::Receive { ticket: 0, receive });
    assert!(matches!(cluster.send(GroupId(2)), Reply::Sent(..)));
    cluster.pass(1_000);
    let counts = cluster.node(3).driver.counts(QueueId(0));
    assert_eq!((counts.in_flight, counts.active), (1, 0));

    cluster.set_free(3, Free::AboveReserve);
    cluster.pass(5_000);
    assert!(cluster.node(3).driver.is_ready());
    assert_eq!(cluster.node(3).driver.counts(QueueId(0)).active, 121);
}

#[test]
fn a_replica_that_hears_of_another_state_shows_it_and_goes_on() {
    let (mut cluster, [leader, other, _]) = Cluster::of_three();
    (0..64).for_each(|_| assert!(matches!(cluster.send(SHARD), Reply::Sent(..))));
    let differed = |cluster: &mut Cluster| {
        Vec::from_iter(cluster.node(leader).driver.figures().groups.iter().map(|group| group.has_differed))
    };
    cluster.pass(2_000);
    assert_eq!(differed(&mut cluster), [false, false]);
    let body = PeerBody::Hash { index: 64, hash: 0 };
    cluster.settle(leader, Some(Input::Peer(other, PeerMessage { group: SHARD, body })));
    assert_eq!(differed(&mut cluster), [false, true]);
    assert!(matches!(cluster.send(SHARD), Reply::Sent(..)));
}

#[test]
fn a_message_that_raft_only_sends_to_itself_is_dropped() {
    let message = Message { msg_type: MessageType::MsgHup, from: 2, to: 1, ..Message::default() };
    let body = PeerBody::Raft(Box::new(message));
    assert_eq!(Bench::new(1).settle(vec![report(2), Input::Peer(2, PeerMessage { group: SHARD, body })]), []);
}

#[test]
fn requests_gather_behind_an_entry_until_it_is_committed_or_old() {
    let (mut cluster, [leader, first, second]) = Cluster::of_three();
    cluster.sync_ms.extend([(first, 500), (second, 500)]);
    let last = |cluster: &mut Cluster| cluster.node(leader).driver.groups[1].raft().last().index;
    let before = last(&mut cluster);
    (0..10).for_each(|_| assert_eq!(cluster.send_at(leader), None));
    assert_eq!(last(&mut cluster), before + 1);
    let Bench { driver, world, .. } = cluster.node(leader);
    assert_eq!(driver.next_wake_ms(), Some(world.monotonic_ms + 20));
    cluster.pass(TICK_MS);
    assert_eq!(last(&mut cluster), before + 2);
    cluster.pass(1_500);
    assert_eq!(cluster.replies.iter().filter(|reply| matches!(reply, Reply::Sent(..))).count(), 10);
}

#[test]
fn a_call_for_another_kind_of_group_is_ignored() {
    let (mut cluster, [leader, follower, _]) = Cluster::of_three();
    cluster.calls = Some(Vec::new());
    cluster.send_at(follower);
    let (_, mut input) = cluster.calls.take().unwrap().remove(0);
    let Input::Peer(_, PeerMessage { body: PeerBody::Call(call), .. }) = &mut input else { panic!() };
    call.work = crate::requests::forwarder::Work::Catalogue(creation("other"));
    cluster.settle(leader, Some(input));
    assert!(matches!(cluster.send_at(leader), Some(Reply::Sent(..))));
}
