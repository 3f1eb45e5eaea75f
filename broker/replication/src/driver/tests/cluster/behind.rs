//! A node is behind, and catches up by the log or by a snapshot.

use raft::eraftpb::ConfState;
use raft::{GetEntriesContext, Storage as _};

use super::*;
use crate::leadership::pulse::{DiskState, Pulse};
use crate::log::GroupLog;
use crate::log::keys::KeyPrefix;
use crate::snapshot::{PAGES_AHEAD, Receipt, SILENCE_MS};

const QUEUE: QueueId = QueueId(0);
const SPACE: KeyPrefix = KeyPrefix { group: SHARD, incarnation: 0 };
/// The only voter, and the node that follows it.
const LEADER: NodeId = 1;
const BEHIND: NodeId = 2;

impl Cluster {
    /// Two nodes with a queue. The second hears nothing of the shard.
    fn with_one_behind() -> Self {
        let mut cluster = Self::new(1, &[1; 2]);
        assert!(cluster.order([1, 2].map(member)) && cluster.takes(creation("q")));
        cluster.pass(5_000);
        (cluster.deaf, cluster.pages) = (Some((BEHIND, SHARD)), Some(Vec::new()));
        cluster
    }

    /// The same, where the first page of a snapshot with three chunks has left.
    fn with_snapshot() -> Self {
        let mut cluster = Self::with_one_behind();
        cluster.fill(100, 16, 1);
        cluster.deaf = None;
        cluster.pass(500);
        assert_eq!(cluster.pages.as_ref().unwrap().len(), 1);
        cluster
    }

    /// Writes so many entries, with so many messages of so many bytes each, and waits for the checkpoint.
    fn fill(&mut self, entries: usize, count: usize, bytes: usize) {
        let messages = vec![NewMessage { bytes: bytes as u32, ..MESSAGE }; count];
        let send =
            Request::Send { queue: QUEUE, messages, bodies: vec![vec![7; bytes].into(); count], home: None };
        (0..entries).for_each(|_| assert!(matches!(self.ask(send.clone()), Reply::Sent(..))));
        self.pass(2_500);
    }

    /// Receives and deletes all that the snapshot holds, and waits for the checkpoint.
    fn consume(&mut self) {
        let receive = Receive { queue: QUEUE, max: 16, wait_ms: 0, visibility_ms: None, attempt: None };
        for ticket in 0..100 {
            let Reply::Received(held) = self.ask(Request::Receive { ticket, receive }) else { panic!() };
            let deliveries = held.iter().map(|one| one.delivery.id).collect();
            self.ask(Request::Delete { shard: SHARD, deliveries, stale: StaleHandle::Refuse });
        }
        self.pass(2_500);
    }

    fn take_pages(&mut self) -> Vec<SnapshotPage> {
        self.pages.replace(Vec::new()).unwrap()
    }

    /// Lets the pages arrive that have left, the last one first; gives them.
    fn carry(&mut self) -> Vec<SnapshotPage> {
        let pages = self.take_pages();
        pages.iter().rev().for_each(|page| self.settle(BEHIND, Some(arrival(page))));
        pages
    }

    /// Carries the rest of the snapshot that began with a page, after which the node needs no other.
    fn finish(&mut self, first: &SnapshotPage) {
        while let [page, ..] = &self.carry()[..] {
            assert_eq!(page.id, first.id);
        }
        self.assert_level();
    }

    fn assert_level(&mut self) {
        self.pass(2_500);
        assert!(self.take_pages().is_empty());
        assert_eq!(self.node(BEHIND).driver.hash(SHARD), self.node(LEADER).driver.hash(SHARD));
    }

    fn rows(&mut self, tree: Tree, from: &[u8], to: &[u8]) -> Vec<(Bytes, Bytes)> {
        self.node(LEADER)
            .disk
            .scan(tree, from, to, ScanLimit { rows: usize::MAX, bytes: usize::MAX })
            .unwrap()
    }

    /// Chunk rows on the leader's disk, and notes of those that are to go.
    fn chunks(&mut self) -> (usize, usize) {
        [Tree::State, Tree::Meta].map(|tree| self.rows(tree, &SPACE.chunks(), &SPACE.end()).len()).into()
    }

    fn log_bytes(&mut self) -> u64 {
        let rows = self.rows(Tree::Log, &SPACE.first(), &SPACE.end());
        let headers = rows.iter().filter(|(key, _)| KeyPrefix::log_position(key).unwrap().1 == 0);
        headers.map(|(key, row)| (key.len() + row.len()) as u64).sum()
    }
}

fn arrival(page: &SnapshotPage) -> Input<u64> {
    Input::Peer(LEADER, PeerMessage { group: SHARD, body: PeerBody::SnapshotPage(Box::new(page.clone())) })
}

#[test]
fn pages_go_ahead_and_are_acknowledged_when_they_are_durable() {
    let mut cluster = Cluster::with_snapshot();
    let first = cluster.carry().remove(0);
    let pages = cluster.take_pages();
    assert_eq!(pages.len(), PAGES_AHEAD);
    let output = cluster.node(BEHIND).turn(pages.iter().map(arrival).collect());
    let again = cluster.node(BEHIND).turn(vec![arrival(&pages[0])]);
    assert!(output.messages.is_empty() && again.messages.is_empty());
    let persisted = cluster.node(BEHIND).write(output.batch.unwrap().0);
    cluster.settle(BEHIND, Some(persisted));
    cluster.finish(&first);
}

#[test]
fn a_snapshot_does_not_set_counters_back() {
    let mut cluster = Cluster::with_snapshot();
    cluster.node(BEHIND).driver.groups[1].count_empty_receive(QUEUE);
    let counted = |driver: &Driver<u64>| {
        let of_queue = driver.groups[1].machine().shard().unwrap().totals(QUEUE).unwrap();
        (of_queue.empty_receives, driver.figures().totals.empty_receives)
    };
    assert_eq!(counted(&cluster.node(BEHIND).driver), (1, 1));
    let first = cluster.carry().remove(0);
    cluster.finish(&first);
    assert_eq!(counted(&cluster.node(BEHIND).driver), (1, 1));
}

#[test]
fn a_snapshot_goes_on_after_each_broken_connection_however_long_it_takes() {
    let mut cluster = Cluster::with_snapshot();
    let first = cluster.carry().remove(0);
    cluster.node(LEADER).world.has_room = false;
    for _ in 0..35 {
        let lost = cluster.take_pages().iter().map(|page| page.number).min();
        cluster.muted = Some(SHARD);
        cluster.settle(LEADER, Some(Input::Lost(BEHIND)));
        cluster.settle(BEHIND, Some(Input::Lost(LEADER)));
        cluster.pass(19_000);
        cluster.muted = None;
        cluster.pass(1_000);
        let again = cluster.carry().remove(0);
        assert_eq!((again.id, Some(again.number)), (first.id, lost));
        // The others that were lost follow without a pause.
        (1..PAGES_AHEAD).for_each(|_| assert!(!cluster.carry().is_empty()));
    }
    cluster.finish(&first);
}

#[test]
fn a_snapshot_waits_for_its_turn_as_long_as_another_one_moves() {
    let mut cluster = Cluster::new(1, &[2; 2]);
    assert!(cluster.order([1, 2].map(member)) && cluster.takes(creation("q")));
    cluster.pass(5_000);
    let away = cluster.nodes.remove(&BEHIND).unwrap();
    cluster.fill(200, 16, 1);
    cluster.nodes.insert(BEHIND, away);
    cluster.pages = Some(Vec::new());
    cluster.pass(500);
    let [moving, waiting] = &cluster.take_pages()[..] else { panic!("each shard sends its first page") };
    let deliver = |cluster: &mut Cluster, page: &SnapshotPage| {
        let group = GroupId(if page.id == moving.id { 1 } else { 2 });
        let body = PeerBody::SnapshotPage(Box::new(page.clone()));
        cluster.settle(BEHIND, Some(Input::Peer(LEADER, PeerMessage { group, body })));
    };
    [moving, waiting].into_iter().for_each(|page| deliver(&mut cluster, page));
    for _ in 0..4 {
        cluster.pass(SILENCE_MS / 2);
        let pages = cluster.take_pages();
        pages.iter().filter(|page| page.id == moving.id).for_each(|page| deliver(&mut cluster, page));
    }
    cluster.pass(2_000);
    while let pages @ [_, ..] = &cluster.take_pages()[..] {
        assert!(pages.iter().all(|page| page.id == moving.id || page.id == waiting.id), "one began anew");
        pages.iter().for_each(|page| deliver(&mut cluster, page));
    }
    assert_eq!(cluster.node(BEHIND).driver.counts(QUEUE).active, 3_200);
}

#[test]
fn a_snapshot_that_waits_for_its_turn_outlasts_a_moment_without_room() {
    let wait_for_turn = |cluster: &mut Cluster| {
        for _ in 0..3 {
            cluster.pass(SILENCE_MS / 2);
            for (node, other) in [(LEADER, BEHIND), (BEHIND, LEADER)] {
                let BenchOf { driver, world, .. } = cluster.node(node);
                driver.shared.snapshot_activity.note(other, world.monotonic_ms);
            }
        }
    };
    let mut cluster = Cluster::with_snapshot();
    let first = cluster.carry().remove(0);
    wait_for_turn(&mut cluster);
    cluster.set_free(BEHIND, Free::Reserve);
    assert!(!cluster.carry().is_empty());
    cluster.pass(1_000);
    cluster.set_free(BEHIND, Free::AboveReserve);
    wait_for_turn(&mut cluster);
    cluster.set_free(BEHIND, Free::Reserve);
    cluster.pass(1_000);
    cluster.set_free(BEHIND, Free::AboveReserve);
    cluster.finish(&first);
}

#[test]
fn a_snapshot_that_did_not_fit_begins_again_after_a_pause_that_doubles() {
    let mut cluster = Cluster::with_snapshot();
    cluster.carry();
    for pause_ms in [10, 20, 40, 80, 120, 120].map(|seconds| seconds * 1_000) {
        cluster.set_free(BEHIND, Free::Reserve);
        assert!(!cluster.carry().is_empty());
        cluster.pass(SILENCE_MS / 2);
        // Others that still move do not keep it.
        let BenchOf { driver, world, .. } = cluster.node(BEHIND);
        driver.shared.snapshot_activity.note(LEADER, world.monotonic_ms);
        cluster.pass(SILENCE_MS / 2);
        cluster.take_pages();
        // What it had received is deleted.
        cluster.set_free(BEHIND, Free::AboveReserve);
        let mut waited_ms = 0;
        while cluster.pages.iter().flatten().all(|page| page.number == 0) {
            assert!(waited_ms < pause_ms + 3_000 && cluster.node(BEHIND).driver.is_held_up());
            cluster.pass(TICK_MS);
            cluster.carry();
            waited_ms += TICK_MS;
        }
        assert!(waited_ms >= pause_ms, "after {waited_ms} of {pause_ms} ms");
    }
    let first = cluster.carry().remove(0);
    cluster.finish(&first);
}

#[test]
fn checkpoints_go_on_during_a_snapshot_and_deletes_of_chunks_wait() {
    let mut cluster = Cluster::with_snapshot();
    cluster.consume();
    assert!(cluster.node(LEADER).driver.is_quiet(), "there was no checkpoint");
    assert_eq!(cluster.chunks(), (3, 3));
    assert!(cluster.log_bytes() > LOG_BYTES);
    let first = cluster.carry().remove(0);
    cluster.finish(&first);
    cluster.fill(1, 1, 1);
    assert_eq!(cluster.chunks(), (0, 0));
    assert!(cluster.log_bytes() < LOG_BYTES);
}

#[test]
fn chunks_that_waited_are_deleted_after_a_kill() {
    let mut cluster = Cluster::with_snapshot();
    cluster.consume();
    cluster.restart(LEADER);
    cluster.pass(2_500);
    assert_eq!(cluster.chunks(), (0, 0));
}

#[test]
fn the_log_for_a_node_that_is_away_is_bounded_by_bytes() {
    let mut cluster = Cluster::with_one_behind();
    cluster.fill(40, 1, 1);
    let deaf = cluster.deaf.take();
    cluster.assert_level();
    cluster.deaf = deaf;
    for _ in 0..20 {
        cluster.fill(2, 50, 1);
        assert!(cluster.log_bytes() <= LOG_BYTES);
        cluster.restart(LEADER);
    }
    assert!(cluster.log_bytes() > LOG_BYTES / 2);
}

#[test]
fn a_turn_reads_only_a_part_of_what_a_node_lacks() {
    let mut cluster = Cluster::with_one_behind();
    cluster.node(LEADER).driver.shared.config.log_bytes = KEPT_LOG_BYTES_MAX;
    cluster.fill(100, 4, 50_000);
    cluster.deaf = None;
    cluster.pass(200);
    assert_eq!(cluster.node(BEHIND).driver.counts(QUEUE).active, 400);
    assert!(cluster.turn_bytes <= CATCH_UP_BYTES_MAX + (2 << 20), "{} bytes", cluster.turn_bytes);
    cluster.assert_level();
}

#[test]
fn a_whole_snapshot_that_waits_for_a_batch_is_not_given_up() {
    for is_silent in [false, true] {
        let mut cluster = Cluster::with_snapshot();
        let mut other = cluster.carry().remove(0);
        other.id.attempt += 1;
        while cluster.pages.iter().flatten().all(|page| page.last.is_none()) {
            assert!(!cluster.carry().is_empty());
        }
        let pages = cluster.take_pages();
        let bench = cluster.node(BEHIND);
        let batch_rows = std::mem::take(&mut bench.driver.shared.config.batch_rows);
        bench.settle(pages.iter().map(arrival).collect());
        bench.world.monotonic_ms += if is_silent { SILENCE_MS } else { 0 };
        bench.settle(Vec::from_iter((!is_silent).then(|| arrival(&other))));
        bench.driver.shared.config.batch_rows = batch_rows;
        bench.settle(Vec::new());
        assert_eq!(bench.driver.counts(QUEUE).active, 1_600);
    }
}

/// Deleting a large shard takes longer than a sender waits, which would then send all of it again.
#[test]
fn a_lost_last_acknowledgement_is_repeated_while_the_old_rows_are_deleted() {
    let mut cluster = Cluster::with_snapshot();
    while cluster.pages.iter().flatten().all(|page| page.last.is_none()) {
        assert!(!cluster.carry().is_empty());
    }
    let pages = cluster.take_pages();
    let bench = cluster.node(BEHIND);
    let (batch, _) = bench.turn(pages.iter().map(arrival).collect()).batch.unwrap();
    let persisted = bench.write(batch);
    let output = bench.turn(vec![persisted, arrival(pages.last().unwrap())]);
    let is_enough =
        |body: &PeerBody| matches!(body, PeerBody::SnapshotAck(ack) if ack.receipt == Receipt::Enough);
    assert!(output.messages.iter().any(|(_, message)| is_enough(&message.body)), "{:?}", output.messages);
}

#[test]
fn the_next_leader_has_the_log_for_a_node_that_is_away() {
    let mut cluster = Cluster::new(3, &[1; 3]);
    assert!(cluster.takes(creation("q")));
    let leader = cluster.leader();
    let (next, absent) = (leader % 3 + 1, (leader + 1) % 3 + 1);
    let away = cluster.nodes.remove(&absent).unwrap();
    cluster.fill(40, 1, 1);
    let former = cluster.nodes.remove(&leader).unwrap();
    cluster.nodes.insert(absent, away);
    cluster.pages = Some(Vec::new());
    cluster.pass(5_000);
    assert_eq!((cluster.leader(), cluster.take_pages().len()), (next, 0));
    assert_eq!(cluster.node(absent).driver.counts(QUEUE).active, 40);

    cluster.nodes.insert(leader, former);
    (0..3).for_each(|_| cluster.fill(1, 1, 1));
    assert!(
        cluster.nodes.values().all(|bench| bench.driver.groups[1].raft().floor() > 40),
        "nobody lacks it now"
    );
}

#[test]
fn a_node_that_is_behind_tells_the_limit_of_messages_in_flight_from_an_empty_queue() {
    let (mut cluster, mut narrow) = (Cluster::new(3, &[1; 3]), creation("q"));
    if let CatalogueCommand::Put { attributes, .. } = &mut narrow {
        attributes.settings.max_in_flight = 1;
    }
    assert!(cluster.takes(narrow));
    let short_poll = || {
        let receive = Receive { queue: QueueId(0), max: 1, wait_ms: 0, visibility_ms: None, attempt: None };
        Request::Receive { ticket: 0, receive }
    };
    let leader = cluster.leader();
    let follower = leader % 3 + 1;
    cluster.deaf = Some((follower, SHARD));
    (0..2).for_each(|_| assert!(matches!(cluster.send_at(leader), Some(Reply::Sent(..)))));
    assert!(matches!(cluster.ask_at(leader, short_poll()), Some(Reply::Received(one)) if one.len() == 1));
    assert_eq!(cluster.ask_at(follower, short_poll()), None);
    cluster.deaf = None;
    cluster.pass(500);
    assert_eq!(cluster.replies, [Reply::Refused(cmq_engine::outcome::Refusal::TooManyInFlight)]);
}

#[test]
fn a_snapshot_begins_anew_when_a_late_first_page_reaches_the_next_process() {
    let mut cluster = Cluster::with_snapshot();
    let first = cluster.carry().remove(0);
    cluster.carry();
    cluster.restart(BEHIND);
    cluster.pass(500);
    cluster.settle(BEHIND, Some(arrival(&first)));
    cluster.pages = None;
    cluster.pass(SILENCE_MS + 5_000);
    assert_eq!(cluster.node(BEHIND).driver.counts(QUEUE).active, 1_600);
}

#[test]
fn a_leader_that_lacks_a_shard_lets_nobody_leave_the_catalogue() {
    let mut cluster = Cluster::new(3, &[1; 4]);
    let leader = cluster.node(1).driver.leaders()[0].unwrap();
    cluster.deaf = Some((leader, SHARD));
    cluster.pass(5_000);
    assert!(cluster.order([1, 2, 3, 4].map(member)));
    cluster.pass(10_000);
    // The shard cannot let the fourth go, and the leader of the catalogue has not heard that it came.
    (cluster.deaf, cluster.muted) = (None, Some(SHARD));
    assert!(cluster.order([1, 2, 3].map(member)));
    cluster.pass(40_000);
    let groups = &cluster.node(4).driver.groups;
    assert!(groups[1].raft().has_member(4) && !cluster.node(leader).driver.groups[1].raft().has_member(4));
    assert!(cluster.node(leader).driver.groups[0].raft().has_member(4));
    cluster.muted = None;
    cluster.pass(15_000);
    assert!(cluster.node(leader).driver.membership().1);
}

#[test]
fn an_election_reads_no_bodies_of_a_long_log() {
    let mut cluster = Cluster::new(1, &[1]);
    assert!(cluster.takes(creation("q")));
    cluster.pass(2_500);
    // As during a backup.
    cluster.node(1).driver.shared.config.checkpoint_interval_ms = DAY_MS;
    cluster.fill(50, 1, 10_000);
    let (disk, members) = (cluster.node(1).disk.clone(), ConfState::default());
    let log = GroupLog::open(disk, SHARD, &members, 0, Default::default()).unwrap();
    let (low, high) = (log.applied.index + 1, log.last_index().unwrap() + 1);
    let entries = log.entries(low, high, None, GetEntriesContext::empty(false)).unwrap();
    assert_eq!(entries.len(), 50);
    assert!(entries.iter().map(|entry| entry.data.len()).sum::<usize>() < 20_000);
}

#[test]
fn a_late_rejection_does_not_take_back_what_a_follower_has_acknowledged() {
    let (mut cluster, [leader, follower, _]) = Cluster::of_three();
    (0..3).for_each(|_| _ = cluster.send_at(leader));
    let (index, term) = cluster.node(leader).driver.groups[1].raft().last().into();
    let (msg_type, reject_hint) = (MessageType::MsgAppendResponse, index - 2);
    let late = Message {
        msg_type,
        from: follower,
        to: leader,
        term,
        index,
        reject: true,
        reject_hint,
        ..Message::default()
    };
    let late = Input::Peer(follower, PeerMessage { group: SHARD, body: PeerBody::Raft(Box::new(late)) });
    // The log may be cut off there, and the follower would get a snapshot.
    let said = cluster.node(leader).turn(vec![Input::Lost(follower), late]).messages;
    assert!(said.is_empty(), "{said:?}");
}

#[test]
fn a_follower_that_is_not_heard_sends_its_clients_away() {
    let (mut cluster, [leader, follower, _]) = Cluster::of_three();
    let follower = if cluster.node(leader).driver.leaders()[0] == Some(follower) {
        6 - leader - follower
    } else {
        follower
    };
    cluster.unheard = Some(follower);
    cluster.pass(5_000);
    assert!(cluster.node(follower).driver.is_held_up() && !cluster.node(leader).driver.is_held_up());
    cluster.unheard = None;
    cluster.pass(2_000);
    assert!(!cluster.node(follower).driver.is_held_up());
}

#[test]
fn a_follower_that_is_far_behind_sends_its_clients_away_until_it_keeps_up() {
    let mut cluster = Cluster::with_snapshot();
    cluster.pass(3_000);
    assert!(cluster.node(BEHIND).driver.is_held_up() && !cluster.node(LEADER).driver.is_held_up());
    let copied = |cluster: &mut Cluster| cluster.node(BEHIND).driver.figures().groups[1].copied_bytes;
    let before = copied(&mut cluster);
    cluster.pages = None;
    cluster.pass(5_000);
    assert!(!cluster.node(BEHIND).driver.is_held_up());
    assert!(copied(&mut cluster) > before, "its progress shows");
}

#[test]
fn one_that_hears_nobody_is_no_better_than_those_that_lag() {
    let (mut cluster, [leader, deaf, _]) = Cluster::of_three();
    cluster.deaf = Some((deaf, GroupId::CATALOGUE));
    cluster.pass(5_000);
    let shared = &cluster.node(leader).driver.shared;
    assert!(shared.health.pulses().present(shared.now_ms(), |pulse| pulse.lags).eq([deaf]));
}

#[test]
fn nobody_sends_clients_away_when_all_lag() {
    let mut cluster = Cluster::with_snapshot();
    cluster.pass(3_000);
    let (wall_ms, disk) = (cluster.node(LEADER).world.wall_ms, DiskState::HasRoom);
    let pulse = Pulse {
        engine: 1,
        upgraded_ms: 0,
        state_bytes: 0,
        space: None,
        wall_ms,
        disk,
        sync_ms: 0,
        is_clock_off: false,
        hears: [BEHIND].into_iter().collect(),
        lags: true,
        may_end: false,
        is_damaged: false,
        stall_ms: 0,
    };
    let message = PeerMessage { group: GroupId::CATALOGUE, body: PeerBody::Pulse(pulse) };
    cluster.settle(BEHIND, Some(Input::Peer(LEADER, message)));
    assert!(cluster.node(BEHIND).driver.groups[1].lags() && !cluster.node(BEHIND).driver.is_held_up());
}

#[test]
fn a_node_that_is_far_behind_hides_no_messages() {
    let mut cluster = Cluster::with_one_behind();
    cluster.deaf = None;
    cluster.fill(1, 16, 1);
    cluster.deaf = Some((BEHIND, SHARD));
    cluster.fill(1, 1, 1);
    cluster.pass(2_000);
    assert!(cluster.node(BEHIND).driver.is_held_up());
    let receive = Receive { queue: QUEUE, max: 16, wait_ms: 0, visibility_ms: None, attempt: None };
    let reply = cluster.ask_at(BEHIND, Request::Receive { ticket: 1, receive });
    assert_eq!(cluster.node(LEADER).driver.counts(QUEUE).in_flight, 0);
    assert!(matches!(reply, Some(Reply::Busy(_))), "{reply:?}");
}

#[test]
fn a_node_that_hears_nothing_of_its_leader_hides_no_messages() {
    let mut cluster = Cluster::with_one_behind();
    cluster.deaf = None;
    cluster.fill(1, 16, 1);
    cluster.unheard = Some(LEADER);
    cluster.pass(5_000);
    let receive = Receive { queue: QUEUE, max: 16, wait_ms: 20_000, visibility_ms: None, attempt: None };
    for ticket in 0..3 {
        assert!(cluster.ask_at(BEHIND, Request::Receive { ticket, receive }).is_none());
    }
    cluster.pass(3_500);
    assert_eq!(cluster.node(LEADER).driver.counts(QUEUE).in_flight, 0);
    assert!(matches!(cluster.replies[..], [Reply::NoLeader]), "the others wait on: {:?}", cluster.replies);
    cluster.unheard = None;
    cluster.pass(1_000);
    assert!(
        matches!(&cluster.replies[1..], [Reply::Received(all)] if all.len() == 16),
        "{:?}",
        cluster.replies
    );
}

#[test]
fn clients_are_sent_away_only_where_they_are_served_no_more() {
    let (mut cluster, [_, follower, _]) = Cluster::of_three();
    cluster.muted = Some(SHARD);
    cluster.pass(5_000);
    let driver = &cluster.node(follower).driver;
    assert!(!driver.is_ready() && !driver.sends_clients_away(), "other shards might serve");
    cluster.nodes.retain(|node, _| *node == follower);
    cluster.pass(5_000);
    assert!(cluster.node(follower).driver.sends_clients_away());
}

#[test]
fn a_long_line_at_the_leader_hides_no_messages_from_receives_that_gave_up() {
    const RECEIVES: u64 = 200;
    let (mut cluster, [leader, follower, _]) = Cluster::of_three();
    cluster.fill(RECEIVES as usize, 1, 1);
    // Such receives take a quarter of a turn each. The leader has handed out none of them yet.
    cluster.node(follower).driver.shared.receives.observe_size(QUEUE, 1 << 20);
    cluster.sync_ms = (1..=3).map(|node| (node, 100)).collect();
    let receive = Receive { queue: QUEUE, max: 1, wait_ms: 0, visibility_ms: None, attempt: None };
    for ticket in 0..RECEIVES {
        cluster.settle(follower, Some(Input::Request(0, Request::Receive { ticket, receive })));
    }
    cluster.pass(20_000);
    let received = cluster.replies.iter().filter(|reply| matches!(reply, Reply::Received(_))).count() as u64;
    let counts = cluster.node(leader).driver.counts(QUEUE);
    assert!(received > 0 && received < RECEIVES, "{received}");
    assert_eq!(counts.in_flight, received);
}

#[test]
fn receives_that_are_repeated_while_nothing_is_committed_do_not_count() {
    let (mut cluster, [leader, follower, third]) = Cluster::of_three();
    cluster.fill(1, 1, 1);
    cluster.nodes.remove(&third);
    cluster.sync_ms.insert(follower, 20_000);
    let receive = Receive { queue: QUEUE, max: 1, wait_ms: 0, visibility_ms: Some(2_000), attempt: None };
    for ticket in 0..6 {
        cluster.ask_at(if ticket == 1 { follower } else { leader }, Request::Receive { ticket, receive });
        cluster.pass(3_100);
    }
    cluster.sync_ms.clear();
    cluster.pass(10_000);
    let reply = cluster.ask_at(leader, Request::Receive { ticket: 6, receive });
    let Some(Reply::Received(received)) = reply else { panic!("{reply:?}") };
    assert_eq!(received[0].delivery.receive_count, 1);
}

#[test]
fn a_new_leader_takes_receives_before_its_first_commit() {
    let (mut cluster, [old, others @ ..]) = Cluster::of_three();
    cluster.fill(1, 2, 1);
    cluster.nodes.remove(&old);
    cluster.sync_ms = others.map(|node| (node, 100)).into();
    while cluster.nodes.values().any(|node| node.driver.leaders()[1] == Some(old)) {
        cluster.pass(TICK_MS);
    }
    let receive = Receive { queue: QUEUE, max: 1, wait_ms: 20_000, visibility_ms: None, attempt: None };
    others.iter().for_each(|node| _ = cluster.ask_at(*node, Request::Receive { ticket: 1, receive }));
    while !cluster.nodes.values().any(|node| node.driver.serves(SHARD)) {
        cluster.pass(TICK_MS);
    }
    cluster.pass(600);
    assert!(matches!(cluster.replies[..], [Reply::Received(_), Reply::Received(_)]), "{:?}", cluster.replies);
}

#[test]
fn a_receive_goes_to_another_shard_than_one_that_would_hold_it_back() {
    let mut cluster = Cluster::new(1, &[2; 2]);
    assert!(cluster.order([1, 2].map(member)) && cluster.takes(creation("q")));
    cluster.pass(5_000);
    cluster.send(SHARD);
    cluster.deaf = Some((BEHIND, SHARD));
    cluster.pass(1_500);
    cluster.send(GroupId(2));
    let receive = Receive { queue: QUEUE, max: 1, wait_ms: 0, visibility_ms: None, attempt: None };
    let reply = cluster.ask_at(BEHIND, Request::Receive { ticket: 1, receive });
    assert!(matches!(&reply, Some(Reply::Received(all)) if all[0].shard == GroupId(2)), "{reply:?}");
}

#[test]
fn the_checkpoint_after_a_long_backup_keeps_the_newest_entries() {
    let mut cluster = Cluster::with_one_behind();
    let deaf = cluster.deaf.take();
    let copies = cluster.node(LEADER).driver.begin_copy(&[]).unwrap();
    cluster.fill(100, 16, 1);
    assert!(cluster.log_bytes() > LOG_BYTES);
    cluster.deaf = deaf;
    cluster.fill(1, 1, 1);
    drop(copies);
    cluster.pass(2_500);
    cluster.deaf = None;
    cluster.fill(1, 1, 1);
    cluster.assert_level();
}

#[test]
fn a_repeat_that_waits_at_another_broker_is_answered_with_its_first_try() {
    use cmq_engine::attributes::{DeduplicationScope, QueueKind};
    let (mut cluster, mut fifo) = (Cluster::new(3, &[1; 3]), creation("q"));
    let CatalogueCommand::Put { attributes, .. } = &mut fifo else { panic!() };
    attributes.kind = QueueKind::Fifo { deduplication: DeduplicationScope::MessageGroup };
    assert!(cluster.takes(fifo));
    cluster.pass(2_500);
    let leader = cluster.leader();
    let other = leader % 3 + 1;
    for (ticket, node, id) in [(1, leader, 7), (2, other, 8), (3, other, 7)] {
        let receive =
            Receive { queue: QUEUE, max: 1, wait_ms: 20_000, visibility_ms: None, attempt: Some(id) };
        assert_eq!(cluster.ask_at(node, Request::Receive { ticket, receive }), None);
        cluster.pass(200);
    }
    // So it applies the send and the first try in one turn.
    cluster.deaf = Some((other, SHARD));
    let (messages, bodies) = (vec![MESSAGE], vec![Bytes::from_static(b"x")]);
    let send = Request::Send { queue: QUEUE, messages, bodies, home: Some(SHARD) };
    cluster.settle(leader, Some(Input::Request(Default::default(), send)));
    cluster.deaf = None;
    cluster.pass(3_000);
    let replies = &cluster.replies;
    assert!(matches!(&replies[..], [Reply::Sent(..), Reply::Received(_), Reply::Received(_)]), "{replies:?}");
}
