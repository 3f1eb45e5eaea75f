//! More members than copies: each stores a part of the messages, and hands out all.

use cmq_engine::catalogue::Growth;

use super::*;
use crate::log::keys::KeyPrefix;
use crate::membership::roles::Role;

pub(super) const MESSAGES: usize = 30;
pub(super) const RECEIVE: Request = Request::Receive {
    ticket: 0,
    receive: Receive { queue: QueueId(0), max: 1, wait_ms: 0, visibility_ms: None, attempt: None },
};

impl Cluster {
    /// Five members with so many shards. Each shard got its messages while there were three.
    pub(super) fn of_five(shards: u16) -> Self {
        let mut cluster = Self::new(3, &[shards; 5]);
        assert!(cluster.takes(creation("q")));
        for shard in (1..=shards).cycle().take(MESSAGES * usize::from(shards)) {
            assert!(matches!(cluster.send(GroupId(shard)), Reply::Sent(..)));
        }
        cluster.change_to(&[1, 2, 3, 4, 5]);
        cluster
    }

    fn change_to(&mut self, slots: &[u8]) {
        assert!(self.order(Vec::from_iter(slots.iter().copied().map(member))));
        self.pass(60_000);
        self.nodes.retain(|node, _| slots.contains(&(*node as u8)));
        assert!(self.nodes.values().all(|bench| bench.driver.membership().1));
    }

    /// How many bodies each node has on its disk.
    pub(super) fn stored(&self) -> Vec<usize> {
        let is_body = |(tree, key): &&(Tree, Bytes)| *tree == Tree::Log && KeyPrefix::body_of(key).is_some();
        self.nodes.values().map(|bench| bench.disk.with(|rows| rows.keys().filter(is_body).count())).collect()
    }

    fn role(&mut self, node: NodeId) -> Role {
        self.node(node).driver.groups[1].raft().role(node)
    }

    /// Gives a member of the first generation an empty volume; answers its new number.
    pub(super) fn replace(&mut self, node: NodeId) -> NodeId {
        assert!(self.takes(CatalogueCommand::ReplaceVolume { node, volume: 11 * u128::from(node) }));
        let Bench { driver, world, .. } = self.nodes.remove(&node).unwrap();
        let (config, disk) =
            (Config { node: node | 1 << 8, ..driver.shared.config }, Arc::<Memory>::default());
        let (node, (driver, _)) = (config.node, Driver::open(config, disk.clone(), 0, world).unwrap());
        self.nodes.insert(node, Bench { driver, disk, world });
        node
    }

    fn voters(&mut self) -> BTreeSet<NodeId> {
        BTreeSet::from_iter(self.node(1).driver.groups[1].raft().members().voters)
    }

    fn finish_at(&mut self, node: NodeId) {
        let Some(Reply::Received(held)) = self.ask_at(node, RECEIVE) else { panic!("no answer at once") };
        assert_eq!(held[0].body, "x");
        let (shard, deliveries) = (held[0].shard, vec![held[0].delivery.id]);
        self.ask_at(node, Request::Delete { shard, deliveries, stale: StaleHandle::Refuse }).unwrap();
    }
}

#[test]
fn five_members_store_three_fifths_each_and_hand_out_all() {
    let mut cluster = Cluster::of_five(5);
    assert_eq!(cluster.stored(), [3 * MESSAGES; 5]);
    (0..5 * MESSAGES).for_each(|_| cluster.finish_at(5));
    cluster.pass(3_000);
    assert_eq!(cluster.stored(), [0; 5]);
}

#[test]
fn a_witness_gets_no_bodies_with_its_entries() {
    let mut cluster = Cluster::of_five(1);
    let (leader, messages, bodies) = (cluster.leader(), vec![MESSAGE], vec![Bytes::from(vec![7; 10_000])]);
    cluster.turn_bytes = 0;
    cluster.ask_at(leader, Request::Send { queue: QueueId(0), messages, bodies, home: None }).unwrap();
    assert!((20_000..25_000).contains(&cluster.turn_bytes), "{}", cluster.turn_bytes);
}

#[test]
fn a_leader_that_commits_nothing_takes_no_receives_of_a_sound_witness() {
    let mut cluster = Cluster::of_five(1);
    let leader = cluster.leader();
    assert_eq!(cluster.role(5), Role::Witness);
    cluster.sync_ms = (1..=3).filter(|voter| *voter != leader).map(|voter| (voter, 20_000)).collect();
    cluster.send_at(leader);
    cluster.pass(3_100);
    cluster.ask_at(5, RECEIVE);
    cluster.pass(3_100);
    cluster.sync_ms.clear();
    cluster.pass(16_000);
    assert!(!cluster.replies.iter().any(|reply| matches!(reply, Reply::Received(_))));
    assert_eq!(cluster.node(leader).driver.counts(QueueId(0)).in_flight, 0);
}

#[test]
fn those_who_stay_fetch_what_they_lack() {
    let mut cluster = Cluster::of_five(5);
    cluster.change_to(&[3, 4, 5]);
    assert_eq!(cluster.stored(), [5 * MESSAGES; 3]);

    let mut cluster = Cluster::of_five(1);
    cluster.change_to(&[5]);
    (0..MESSAGES).for_each(|_| cluster.finish_at(5));
}

#[test]
fn the_replication_factor_goes_up_and_down() {
    let mut cluster = Cluster::of_five(1);
    assert!(!cluster.takes(CatalogueCommand::SetReplicationFactor(4)));
    for (factor, stored) in [(5, [MESSAGES; 5]), (3, [MESSAGES, MESSAGES, MESSAGES, 0, 0])] {
        assert!(cluster.takes(CatalogueCommand::SetReplicationFactor(factor)));
        cluster.pass(20_000);
        assert_eq!(cluster.stored(), stored);
        let voters = cluster.node(1).driver.groups[1].raft().members().voters;
        assert_eq!(voters.len(), usize::from(factor));
    }
}

#[test]
fn a_member_without_room_serves_and_gets_no_vote_until_it_has_fetched_all() {
    let mut cluster = Cluster::of_five(1);
    [4, 5].into_iter().for_each(|node| cluster.set_free(node, Free::Reserve));
    cluster.pass(1_000);
    assert!(cluster.order([1, 2, 4].map(member)));
    cluster.pass(20_000);
    assert_eq!((cluster.role(4), cluster.stored()[3]), (Role::Witness, 0));
    assert!(cluster.node(1).driver.groups[1].raft().has_vote(3) && cluster.node(4).driver.is_ready());
    assert!(cluster.node(1).driver.figures().groups[1].is_changing);
    assert!(cluster.node(1).driver.membership().0.iter().any(|one| (one.seat.node(), one.fills) == (4, 1)));
    cluster.finish_at(4);

    cluster.restart(4);
    cluster.set_free(4, Free::AboveReserve);
    cluster.pass(20_000);
    assert_eq!((cluster.role(4), cluster.stored()[3]), (Role::Holder, MESSAGES - 1));
    assert!(cluster.node(4).driver.figures().groups[1].copied_bytes >= MESSAGES - 1, "its progress shows");
    assert!(!cluster.node(1).driver.groups[1].raft().has_vote(3));
    cluster.pass(40_000);
    assert!(!cluster.node(1).driver.figures().groups[1].is_changing);
}

#[test]
fn bodies_that_the_leader_never_sent_come_from_another_holder() {
    let mut cluster = Cluster::of_five(1);
    let leader = cluster.leader();
    cluster.loses_bodies = true;
    assert_eq!(cluster.ask_at(5, RECEIVE), None);
    cluster.nodes.remove(&leader);
    cluster.loses_bodies = false;
    cluster.pass(2_500);
    assert!(
        matches!(&cluster.replies[..], [Reply::Received(held)] if held[0].body == "x"),
        "{:?}",
        cluster.replies
    );

    cluster.replies.clear();
    cluster.loses_bodies = true;
    assert_eq!(cluster.ask_at(5, RECEIVE), None);
    cluster.pass(3_100);
    assert_eq!(cluster.replies, [Reply::Unknown]);
}

#[test]
fn sends_go_to_the_shards_whose_holders_have_room() {
    let mut cluster = Cluster::of_five(1);
    assert!(cluster.takes(CatalogueCommand::Grow(Growth::to(5))));
    cluster.pass(20_000);
    [1, 2].into_iter().for_each(|node| cluster.set_free(node, Free::Reserve));
    cluster.pass(5_000);
    for node in (1..=5).cycle().take(25) {
        let sent = cluster.send_at(node);
        assert!(matches!(sent, Some(Reply::Sent(..))), "node {node}: {sent:?}");
    }
}

#[test]
fn a_snapshot_leaves_out_what_is_only_kept_for_a_backup() {
    let (mut cluster, [leader, follower, _]) = Cluster::of_three();
    (0..MESSAGES).for_each(|_| _ = cluster.send_at(leader));
    let away = cluster.nodes.remove(&follower).unwrap();
    for _ in 0..100 {
        cluster.send_at(leader);
        cluster.pass(250);
    }
    let _copies = cluster.node(leader).driver.begin_copy(&[]).unwrap();
    (0..MESSAGES).for_each(|_| cluster.finish_at(leader));
    cluster.nodes.insert(follower, away);
    cluster.pass(10_000);
    assert_eq!(cluster.node(follower).driver.groups[1].prefix().incarnation, 1);
    assert_eq!(cluster.stored()[follower as usize - 1], 100);
}

#[test]
fn of_two_members_the_same_one_votes_in_all_groups() {
    let mut cluster = Cluster::of_five(5);
    cluster.change_to(&[1, 2]);
    let voters =
        BTreeSet::from_iter(cluster.node(1).driver.groups.iter().map(|group| group.raft().members().voters));
    assert_eq!(voters.len(), 1, "{voters:?}");
}

#[test]
fn a_holder_that_is_stuck_gives_up_its_shard_to_a_newcomer() {
    let mut cluster = Cluster::new(3, &[1; 4]);
    assert!(cluster.takes(creation("q")));
    let placed = |(slot, zone): (u8, &str)| Member { zone: zone.into(), ..member(slot) };
    (0..MESSAGES).for_each(|_| _ = cluster.send(SHARD));
    cluster.set_free(3, Free::LastReserve);
    cluster.pass(5_000);
    assert!(matches!(cluster.send(SHARD), Reply::Sent(..)));
    assert!(cluster.order([(1, "a"), (2, "b"), (3, "b"), (4, "c")].map(placed)));
    cluster.pass(30_000);
    assert_eq!(cluster.stored(), [MESSAGES + 1, MESSAGES + 1, 0, MESSAGES + 1]);
    assert!(cluster.node(3).driver.is_ready());
}

#[test]
fn who_leaves_serves_as_long_as_any_shard_needs_its_vote() {
    let mut cluster = Cluster::of_five(5);
    cluster.set_free(1, Free::Reserve);
    let before = cluster.stored();
    assert!(cluster.order([1, 2, 3].map(member)));
    cluster.pass(60_000);
    assert_eq!(cluster.stored()[0], before[0]);
    let needed = Vec::from_iter(
        [4, 5]
            .into_iter()
            .filter(|node| cluster.node(2).driver.groups.iter().any(|group| group.raft().has_vote(*node))),
    );
    assert!(!needed.is_empty() && needed.into_iter().all(|node| cluster.node(node).driver.is_ready()));
}

#[test]
fn a_witness_stands_in_only_for_a_voter_that_is_away() {
    let mut cluster = Cluster::of_five(1);
    cluster.set_free(4, Free::Reserve);
    assert!(cluster.order([1, 2, 4, 5].map(member)));
    cluster.pass(20_000);
    assert_eq!(cluster.role(5), Role::Witness);
    cluster.nodes.remove(&3);
    cluster.pass(20_000);
    assert!(cluster.node(1).driver.groups[1].raft().has_vote(5));
}

#[test]
fn a_cluster_says_that_it_lacks_a_voter_until_the_new_volume_votes() {
    let (mut cluster, _) = Cluster::of_three();
    assert!(!cluster.node(1).driver.has_lost_voter());
    let node = cluster.replace(3);
    let late = cluster.nodes.remove(&node).unwrap();
    cluster.pass(10_000);
    assert!(cluster.node(1).driver.has_lost_voter());
    cluster.nodes.insert(node, late);
    cluster.pass(10_000);
    assert!(!cluster.node(1).driver.has_lost_voter());
}

#[test]
fn an_order_that_is_repeated_keeps_a_member_that_began_anew() {
    let (mut cluster, _) = Cluster::of_three();
    let node = cluster.replace(3);
    cluster.pass(10_000);
    assert!(cluster.order([1, 2, 3].map(member)));
    cluster.pass(10_000);
    assert!(cluster.node(1).driver.membership().1);
    assert_eq!(cluster.voters(), [1, 2, node].into());
}

#[test]
fn a_witness_stands_in_for_a_new_volume_that_is_too_small() {
    let mut cluster = Cluster::of_five(1);
    // Most of the voters that an empty replica knows of are gone then.
    let second = cluster.replace(2);
    cluster.pass(20_000);
    let small = cluster.replace(3);
    cluster.set_free(small, Free::Reserve);
    cluster.pass(30_000);
    let voters = cluster.voters();
    assert!(!voters.contains(&3) && !voters.contains(&small) && voters.len() == 3, "{voters:?}");

    cluster.set_free(small, Free::AboveReserve);
    cluster.pass(30_000);
    assert_eq!(cluster.voters(), [1, second, small].into());
}

#[test]
fn a_voter_that_is_gone_is_replaced_while_another_newcomer_has_no_room() {
    let mut cluster = Cluster::of_five(1);
    cluster.set_free(5, Free::Reserve);
    assert!(cluster.order([1, 4, 5].map(member)));
    cluster.pass(20_000);
    assert_eq!(cluster.voters(), [1, 2, 3].into());
    cluster.nodes.remove(&3);
    cluster.pass(10_000);
    assert_eq!(cluster.voters(), [1, 2, 4].into());
}

#[test]
fn of_four_holders_the_vote_goes_to_one_that_has_the_bodies() {
    let mut cluster = Cluster::of_five(1);
    cluster.change_to(&[1, 2, 3, 4]);
    cluster.loses_bodies = true;
    assert!(cluster.takes(CatalogueCommand::SetReplicationFactor(5)));
    cluster.pass(10_000);
    let new = cluster.replace(3);
    cluster.pass(20_000);
    assert_eq!(cluster.voters(), [1, 2, new].into());
}

#[test]
fn a_late_page_is_asked_of_one_holder_and_of_the_others_only_after_a_while() {
    let mut cluster = Cluster::of_five(1);
    // So each page takes a tick.
    cluster.sync_ms.insert(4, TICK_MS);
    assert!(cluster.order([1, 2, 4].map(member)));
    let has_begun = |_| {
        cluster.pass(TICK_MS);
        cluster.stored()[3] > 0
    };
    assert!((0..1_000).any(has_begun));
    cluster.loses_bodies = true;
    cluster.pass(8_000);
    assert_eq!((cluster.role(4), cluster.lost_for.len()), (Role::Filling, 1));
    cluster.pass(100_000);
    assert!(cluster.lost_for.len() > 1);
}

#[test]
fn a_holder_whose_pages_are_of_no_use_does_not_keep_the_fill() {
    let mut cluster = Cluster::of_five(1);
    // They keep the body of the message that is finished.
    let _backups = [1, 2, 3].map(|node| cluster.node(node).driver.begin_copy_of(SHARD, 0).unwrap());
    cluster.finish_at(cluster.leader());
    cluster.loses_bodies = true;
    assert!(cluster.order([1, 2, 4].map(member)));
    let has_asked = |_| {
        cluster.pass(TICK_MS);
        !cluster.lost_for.is_empty()
    };
    assert!((0..1_000).any(has_asked));
    // Every other question is answered. The lost ones show who is asked.
    for _ in 0..16 {
        cluster.loses_bodies = !cluster.loses_bodies;
        cluster.pass(500);
    }
    assert_eq!((cluster.role(4), cluster.stored()[3]), (Role::Filling, 0));
    assert!(cluster.lost_for.len() > 1);
}

#[test]
fn a_member_that_fills_up_while_it_fetches_gives_the_bodies_up() {
    let mut cluster = Cluster::of_five(1);
    cluster.loses_bodies = true;
    assert!(cluster.order([1, 2, 4].map(member)));
    cluster.pass(10_000);
    assert_eq!(cluster.role(4), Role::Filling);
    (0..MESSAGES).for_each(|_| _ = cluster.send(SHARD));
    cluster.set_free(4, Free::LastReserve);
    for _ in 0..100 {
        assert!(matches!(cluster.send(SHARD), Reply::Sent(..)));
        cluster.pass(250);
    }
    cluster.pass(10_000);
    assert_eq!((cluster.role(4), cluster.stored()[3]), (Role::Witness, 0));
}

#[test]
fn a_leader_does_not_skip_a_message_whose_body_it_lacks() {
    let mut cluster = Cluster::new(1, &[1]);
    assert!(cluster.takes(creation("q")));
    cluster.send(SHARD);
    cluster.pass(5_000);
    // So a replica stores a body that the one it caught up from could not find.
    let is_body = |(tree, key): &(Tree, Bytes)| *tree == Tree::Log && KeyPrefix::body_of(key).is_some();
    cluster
        .node(1)
        .disk
        .with(|rows| rows.iter_mut().filter(|(key, _)| is_body(key)).for_each(|(_, row)| row.clear()));
    cluster.restart(1);
    cluster.pass(1_000);
    let bench = cluster.node(1);
    let (batch, _) = bench.turn(vec![Input::Request(0, RECEIVE)]).batch.unwrap();
    let written = bench.write(batch);
    let fatal = bench.driver.turn(vec![written], bench.world).fatal;
    assert!(format!("{fatal:?}").contains("the row is missing"), "{fatal:?}");
}

#[test]
fn no_scan_passes_over_all_of_a_backlog_that_was_deleted() {
    let mut cluster = Cluster::new(3, &[1; 5]);
    assert!(cluster.takes(creation("q")) && cluster.takes(creation("purged")));
    for _ in 0..3 {
        let (messages, bodies) = (vec![MESSAGE; 500], vec![Bytes::from_static(b"x"); 500]);
        cluster.ask(Request::Send { queue: QueueId(1), messages, bodies, home: None });
        cluster.send(SHARD);
    }
    assert!(cluster.takes(CatalogueCommand::Purge { name: "purged".into(), wait_ms: 0 }));
    cluster.pass(5_000);
    // Snapshots for two witnesses, which then fetch the bodies; and former holders delete theirs.
    cluster.change_to(&[1, 2, 3, 4, 5]);
    assert!(cluster.takes(CatalogueCommand::SetReplicationFactor(5)));
    cluster.pass(60_000);
    assert_eq!(cluster.stored(), [3; 5]);
    assert!(cluster.takes(CatalogueCommand::SetReplicationFactor(3)));
    cluster.pass(60_000);
    assert_eq!(cluster.stored().iter().sum::<usize>(), 3 * 3);
    let holder = cluster.leader() % 3 + 1;
    let holder = cluster.replace(holder);
    cluster.pass(60_000);
    assert_eq!(cluster.role(holder), Role::Holder);
    for node in cluster.nodes.values() {
        assert!(node.disk.passed_max.load(Relaxed) <= TABLE_ROWS, "{:?}", node.disk.passed_max);
    }
}
