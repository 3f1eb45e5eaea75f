//! The network fails between some nodes only.

use super::placement::RECEIVE;
use super::*;
use crate::bodies::fetch::BodyFetch;

impl Cluster {
    pub(super) fn cut(&mut self, one: NodeId, other: NodeId) {
        self.cuts.extend([(one, other), (other, one)]);
    }

    fn all_serve(&self) -> bool {
        self.nodes.values().all(|bench| bench.driver.is_ready() && !bench.driver.is_held_up())
    }

    pub(super) fn terms(&mut self) -> Vec<u64> {
        self.node(1).driver.figures().groups.iter().map(|group| group.term).collect()
    }
}

#[test]
fn the_node_that_reaches_all_leads_while_a_link_is_cut() {
    for cuts in [&[(2, 3), (3, 2)][..], &[(2, 3)], &[(3, 2)]] {
        let mut cluster = Cluster::new(3, &[3; 3]);
        cluster.pass(70_000);
        cluster.cuts = cuts.to_vec();
        cluster.pass(15_000);
        assert!(cluster.all_serve(), "{cuts:?}");
        let terms = cluster.terms();
        cluster.pass(130_000);
        assert_eq!(cluster.terms(), terms, "nothing is balanced at that price");
        cluster.cuts.clear();
        cluster.pass(70_000);
        assert_eq!(BTreeSet::from_iter(&cluster.node(1).driver.leaders()[1..]).len(), 3);
    }
}

#[test]
fn the_node_that_reaches_all_leads_again_soon_after_it_was_away() {
    let mut cluster = Cluster::new(3, &[1; 3]);
    cluster.cut(2, 3);
    cluster.pass(15_000);
    let away = cluster.nodes.remove(&1).unwrap();
    cluster.pass(10_000);
    let world = cluster.node(2).world;
    cluster.nodes.insert(1, BenchOf { world, ..away });
    cluster.restart(1);
    cluster.pass(15_000);
    assert!(cluster.all_serve());
}

#[test]
fn a_witness_whose_disk_hung_at_a_receive_serves_again_at_once() {
    let mut cluster = Cluster::of_five(1);
    cluster.sync_ms.insert(5, 4_000);
    cluster.ask_at(5, RECEIVE);
    cluster.pass(3_500);
    cluster.sync_ms.clear();
    cluster.pass(4_000);
    assert!(cluster.all_serve());
}

#[test]
fn a_node_that_fails_moves_no_other_lead() {
    let (mut cluster, [leader, failed, _]) = Cluster::of_three();
    cluster.cut(leader, failed);
    cluster.pass(2_000);
    cluster.nodes.remove(&failed);
    cluster.pass(20_000);
    assert_eq!(cluster.leader(), leader);
}

#[test]
fn a_follower_learns_from_another_one_that_it_is_behind() {
    let (mut cluster, [leader, follower, _]) = Cluster::of_three();
    cluster.send_at(leader);
    cluster.pass(1_000);
    cluster.gets_only_heartbeats = Some(follower);
    cluster.send_at(leader);
    cluster.pass(6_500);
    assert!(matches!(cluster.ask_at(follower, RECEIVE), Some(Reply::Busy(_))));
    assert_eq!(cluster.node(leader).driver.counts(QueueId(0)).in_flight, 0);
}

#[test]
fn the_lead_moves_rarely_where_every_leader_loses_the_same_link() {
    let (mut cluster, [_, follower, _]) = Cluster::of_three();
    let before = cluster.terms()[1];
    cluster.gets_only_heartbeats = Some(follower);
    cluster.pass(120_000);
    assert!(cluster.terms()[1] <= before + 4, "{before}, then {:?}", cluster.terms());
}

#[test]
fn a_witness_whose_link_stalls_at_a_receive_leaves_the_next_ones_to_others() {
    let mut cluster = Cluster::of_five(1);
    cluster.gets_only_heartbeats = Some(5);
    cluster.ask_at(5, RECEIVE);
    cluster.pass(3_500);
    // The leader connects anew.
    cluster.gets_only_heartbeats = None;
    cluster.pass(5_000);
    assert!(matches!(cluster.ask_at(5, RECEIVE), Some(Reply::Busy(_))));
}

#[test]
fn a_witness_that_gets_no_bodies_leaves_receives_to_others_for_a_while() {
    let mut cluster = Cluster::of_five(1);
    cluster.loses_bodies = true;
    cluster.ask_at(5, RECEIVE);
    cluster.pass(10_000);
    assert!(cluster.node(5).driver.is_held_up());
    assert!(matches!(cluster.ask_at(5, RECEIVE), Some(Reply::Busy(_))));
    cluster.pass(10_000);
    assert!(cluster.all_serve());

    cluster.ask_at(5, RECEIVE);
    cluster.pass(3_500);
    assert!(cluster.node(5).driver.is_held_up());
    let late = PeerBody::Transfer(Box::new(BodyFetch::Rows(Vec::new())));
    cluster.settle(5, Some(Input::Peer(1, PeerMessage { group: SHARD, body: late })));
    assert!(cluster.all_serve(), "bodies come again");
}

#[test]
fn a_leaver_that_is_said_to_have_no_vote_gets_none_from_a_leader_that_missed_the_order() {
    let mut cluster = Cluster::new(3, &[1; 4]);
    let leader = cluster.leader();
    let other = leader % 3 + 1;
    let late = cluster.nodes.remove(&4).unwrap();
    assert!(cluster.order([leader as u8, other as u8, 4].map(member)));
    cluster.pass(5_000);
    cluster.deaf = Some((leader, GroupId::CATALOGUE));
    cluster.pass(5_000);
    let members = [1, 2, 3].map(member).into();
    cluster.ask_at(other, Request::Catalogue(CatalogueCommand::SetMembers { members }));
    let world = cluster.node(other).world;
    cluster.nodes.insert(4, BenchOf { world, ..late });
    let mut has_left = false;
    for second in 0..60 {
        let (members, _) = cluster.node(other).driver.membership();
        let votes = members.iter().any(|it| it.seat.node() == 4 && it.votes > 0);
        assert!(!(has_left && votes), "after {second} s");
        has_left = !votes;
        cluster.deaf.take_if(|_| second == 15);
        cluster.pass(1_000);
    }
    assert!(has_left);
}

#[test]
fn members_leave_while_a_link_between_two_that_stay_is_cut() {
    let mut cluster = Cluster::of_five(5);
    cluster.cut(1, 2);
    cluster.pass(15_000);
    assert!(cluster.order([1, 2, 3].map(member)));
    cluster.pass(60_000);
    cluster.nodes.retain(|node, _| *node <= 3);
    cluster.pass(10_000);
    assert!(cluster.all_serve());
    assert!(cluster.node(3).driver.membership().1);
}

#[test]
fn no_order_takes_away_the_only_node_that_reaches_the_others() {
    let (mut cluster, _) = Cluster::of_three();
    cluster.cut(1, 2);
    cluster.pass(15_000);
    let members = vec![member(1), member(2), Member { address: "wrong:1".into(), ..member(3) }];
    let reply = cluster.ask_at(3, Request::Catalogue(CatalogueCommand::SetMembers { members }));
    assert!(matches!(reply, Some(Reply::Catalogue(Err(_)))), "{reply:?}");
}
