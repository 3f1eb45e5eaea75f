//! Leaders that are slow, hang, leave or have a wrong clock.

use super::*;

impl Cluster {
    /// Sends for so long; says how often the first node saw the leader change or get lost.
    fn changes_under_load(&mut self, time_ms: u64) -> usize {
        let mut leaders = Vec::new();
        for _ in 0..time_ms / 100 {
            leaders.push(self.node(1).driver.leaders()[1]);
            self.send_at(1);
            self.pass(100);
        }
        leaders.dedup();
        leaders.len() - 1
    }
}

#[test]
fn a_leader_whose_syncs_stay_slow_gives_way_to_a_fast_majority() {
    let (mut cluster, [leader, slow, _]) = Cluster::of_three();
    cluster.sync_ms = [(leader, 900), (slow, 600)].into();
    assert_eq!(cluster.changes_under_load(20_000), 0, "any leader would wait for one of the two");
    cluster.sync_ms.remove(&slow);
    assert_eq!(cluster.changes_under_load(20_000), 1);
}

#[test]
fn the_lead_stays_when_all_disks_are_slow() {
    let (mut cluster, [leader, second, third]) = Cluster::of_three();
    for sync_ms in [900, 1_200, 1_800] {
        cluster.sync_ms = [(leader, sync_ms), (second, sync_ms - 200), (third, sync_ms - 100)].into();
        assert_eq!(cluster.changes_under_load(20_000), 0, "{sync_ms} ms");
    }
    cluster.pass(5_000);
    assert_eq!(
        cluster.node(leader).driver.counts(QueueId(0)).active,
        600,
        "offers of the lead hold sends up"
    );
}

impl Cluster {
    /// Has one sync of some nodes take so long, and then a dozen quick ones. Says who was held up meanwhile.
    fn stall(&mut self, nodes: &[NodeId], time_ms: u64) -> BTreeSet<NodeId> {
        let mut held_up = BTreeSet::new();
        self.sync_ms = nodes.iter().map(|node| (*node, time_ms)).collect();
        for _ in 0..time_ms / 100 + 12 {
            self.send_at(1);
            self.sync_ms.clear();
            self.pass(100);
            held_up.extend(self.nodes.iter().filter(|(_, it)| it.driver.is_held_up()).map(|(node, _)| *node));
        }
        held_up
    }
}

#[test]
fn disks_that_stall_by_turns_move_neither_lead_nor_clients_but_a_long_hang_does() {
    let (mut cluster, nodes) = Cluster::of_three();
    for _ in 0..2 {
        assert_eq!(cluster.stall(&nodes, 1_500), [].into());
    }
    let leader = cluster.leader();
    for node in nodes.repeat(5) {
        assert_eq!((cluster.stall(&[node], 1_500), cluster.leader()), ([].into(), leader));
    }
    assert_eq!(cluster.stall(&[leader], 4_000), [leader].into());
    assert_ne!(cluster.leader(), leader);
}

#[test]
fn outages_that_are_over_are_not_held_against_an_heir() {
    let (mut cluster, nodes) = Cluster::of_three();
    let leader = cluster.leader();
    for other in nodes.repeat(2).into_iter().filter(|node| *node != leader) {
        cluster.stall(&[other], 4_000);
    }
    assert_eq!((cluster.leader(), cluster.stall(&[leader], 1_500)), (leader, [leader].into()));
    assert_ne!(cluster.leader(), leader);
}

#[test]
fn one_fast_disk_is_not_enough_for_an_election() {
    let (mut cluster, [leader, slow, _]) = Cluster::of_three();
    for node in [slow, slow, leader] {
        cluster.stall(&[node], 1_500);
    }
    assert_eq!(cluster.leader(), leader);
}

#[test]
fn a_single_stall_and_old_ones_are_not_held_against_an_heir() {
    for (stalls, pause_ms) in [(1, 0), (2, 30_000)] {
        let (mut cluster, nodes) = Cluster::of_three();
        for _ in 0..stalls {
            cluster.stall(&nodes, 1_500);
        }
        cluster.pass(pause_ms);
        let leader = cluster.leader();
        assert_eq!(cluster.stall(&[leader], 1_500), [leader].into());
        assert_ne!(cluster.leader(), leader);
    }
}

#[test]
fn a_leader_whose_clock_stays_off_gives_way() {
    let (mut cluster, [leader, ..]) = Cluster::of_three();
    cluster.node(leader).world.wall_ms += 9_000;
    assert_eq!(cluster.changes_under_load(3_000), 0);
    assert_eq!(cluster.changes_under_load(20_000), 1);
}

#[test]
fn the_next_heir_is_asked_when_the_first_is_silent() {
    for silent in [1, 2] {
        let (mut cluster, nodes) = Cluster::of_three();
        cluster.send_at(nodes[0]);
        cluster.nodes.remove(&nodes[silent]);
        cluster.settle(nodes[0], Some(Input::Stop));
        cluster.pass(350);
        assert_eq!(cluster.leader(), nodes[3 - silent]);
    }
}

#[test]
fn an_unfit_node_lets_the_other_stand_first() {
    for unfit in [1, 2] {
        let (mut cluster, nodes) = Cluster::of_three();
        cluster.set_free(nodes[unfit], Free::Reserve);
        cluster.nodes.remove(&nodes[0]);
        nodes[1..].iter().for_each(|node| cluster.settle(*node, Some(Input::Lost(nodes[0]))));
        let term = |cluster: &mut Cluster| cluster.node(nodes[1]).driver.groups[1].raft().applied().term;
        let before = term(&mut cluster);
        cluster.pass(1_000);
        assert_eq!((cluster.leader(), term(&mut cluster)), (nodes[3 - unfit], before + 1));
    }
}

#[test]
fn a_hung_leader_without_an_heir_answers_in_time() {
    let mut cluster = Cluster::new(1, &[1; 2]);
    assert!(cluster.order([1, 2].map(member)) && cluster.takes(creation("q")));
    cluster.pass(8_000);
    cluster.sync_ms.insert(1, 10_000);
    assert_eq!([cluster.send_at(1), cluster.send_at(1)], [None, None]);
    cluster.pass(3_100);
    assert_eq!(cluster.replies, [Reply::Unknown, Reply::NoLeader]);
    cluster.sync_ms.clear();
    cluster.pass(10_000);
    assert_eq!(cluster.node(1).driver.counts(QueueId(0)).active, 1, "what was refused is not done");
}

#[test]
fn an_unfit_heir_does_not_give_way_to_one_that_leaves() {
    let (mut cluster, [_, heir, _]) = Cluster::of_three();
    cluster.set_free(heir, Free::Reserve);
    cluster.pass(3_000);
    let term = cluster.node(heir).driver.groups[1].raft().applied().term;
    assert!(cluster.order([member(u8::try_from(heir).unwrap())]));
    cluster.pass(10_000);
    let shard = &cluster.node(heir).driver.groups[1];
    assert_eq!((shard.raft().has_only_vote(), shard.raft().applied().term), (true, term + 1));
}

#[test]
fn a_leader_that_loses_its_vote_prefers_a_fit_heir() {
    let mut cluster = Cluster::new(3, &[1; 4]);
    let leaver = cluster.leader();
    let slots = Vec::from_iter((1..=4_u8).filter(|slot| NodeId::from(*slot) != leaver));
    let fit = NodeId::from(slots[1]);
    cluster.set_free(slots[0].into(), Free::Reserve);
    cluster.pass(3_000);
    let term = cluster.node(fit).driver.groups[1].raft().applied().term;
    assert!(cluster.order(Vec::from_iter(slots.into_iter().map(member))));
    cluster.pass(15_000);
    assert_eq!((cluster.leader(), cluster.node(fit).driver.groups[1].raft().applied().term), (fit, term + 1));
}

#[test]
fn a_follower_whose_disk_hangs_does_not_gather_answers_without_end() {
    let (mut cluster, [leader, follower, _]) = Cluster::of_three();
    cluster.sync_ms.insert(follower, 5_000);
    assert!(matches!(cluster.send_at(leader), Some(Reply::Sent(..))));
    cluster.node(follower).driver.shared.config.batch_rows = 1;
    assert!(matches!(cluster.send_at(leader), Some(Reply::Sent(..))));
    // Each empty receive anywhere brings one.
    let term = cluster.node(leader).driver.groups[1].raft().last().term;
    let heartbeat = Message {
        msg_type: MessageType::MsgHeartbeat,
        from: leader,
        to: follower,
        term,
        ..Message::default()
    };
    let message = PeerMessage { group: SHARD, body: PeerBody::Raft(Box::new(heartbeat)) };
    (0..2 * UNSENT_MAX).for_each(|_| cluster.settle(follower, Some(Input::Peer(leader, message.clone()))));
    assert_eq!(cluster.node(follower).driver.groups[1].unsent(), UNSENT_MAX);
    cluster.sync_ms.clear();
    cluster.pass(10_000);
    assert_eq!(cluster.node(follower).driver.hash(SHARD), cluster.node(leader).driver.hash(SHARD));
}

#[test]
fn a_purged_queue_is_freed_no_faster_than_the_disk_writes() {
    const BATCH: usize = 4_000;
    let (mut cluster, [leader, follower, _]) = Cluster::of_three();
    for _ in 0..10 {
        let (messages, bodies) = (vec![MESSAGE; BATCH], vec![Bytes::from_static(b"x"); BATCH]);
        cluster.ask_at(leader, Request::Send { queue: QueueId(0), messages, bodies, home: None }).unwrap();
    }
    assert!(cluster.takes(CatalogueCommand::Purge { name: "q".into(), wait_ms: 0 }));
    cluster.sync_ms.insert(follower, 5_000);
    cluster.send_at(leader);
    cluster.pass(2_000);
    assert!(!cluster.node(follower).driver.shared.is_batch_full());
}

#[test]
fn an_election_ends_although_its_syncs_take_longer_than_the_time_out() {
    for syncs_ms in [[700, 700], [0, 1_200], [1_500, 1_500]] {
        let (mut cluster, [leader, second, third]) = Cluster::of_three();
        cluster.sync_ms = [second, third].into_iter().zip(syncs_ms).collect();
        cluster.nodes.remove(&leader);
        cluster.pass(60_000);
        assert!(cluster.nodes.values().any(|bench| bench.driver.serves(SHARD)), "{syncs_ms:?}");
    }
}

#[test]
fn a_slow_leader_stays_while_no_majority_can_do_without_it() {
    let (mut cluster, [leader, _, third]) = Cluster::of_three();
    cluster.nodes.remove(&third);
    cluster.pass(4_000);
    cluster.sync_ms.insert(leader, 1_200);
    cluster.send_at(leader);
    for _ in 0..20 {
        cluster.pass(500);
        assert!(cluster.node(leader).driver.serves(SHARD));
    }
}

#[test]
fn a_disk_that_was_slow_is_judged_again_also_if_nothing_is_written() {
    let (mut cluster, [leader, full, slow]) = Cluster::of_three();
    cluster.sync_ms.insert(slow, 1_200);
    for _ in 0..20 {
        cluster.send_at(leader);
        cluster.pass(500);
    }
    cluster.set_free(full, Free::Reserve);
    cluster.pass(10_000);
    assert_eq!(cluster.send_at(leader), Some(Reply::DiskFull));
    cluster.sync_ms.clear();
    cluster.pass(40_000);
    assert!(matches!(cluster.send_at(leader), Some(Reply::Sent(..))));
}
