//! Groups with one voter, and on their way from or to one. It wins an election without asking anybody.

use super::*;
use crate::consensus::UNAPPLIED_MAX;

impl Cluster {
    fn shard(&mut self, node: NodeId) -> &Group<u64> {
        &self.node(node).driver.groups[usize::from(SHARD.0)]
    }

    fn pass_until(&mut self, is_over: impl Fn(&mut Self) -> bool) {
        let step = |_| {
            self.pass(TICK_MS);
            is_over(self)
        };
        assert!((0..1_000).any(step), "it never came about");
    }

    /// Three become one, and one of those that leave ends the change. Gives that one: it leads, and node 1 has the only vote.
    fn led_by_former_voter() -> (Self, NodeId) {
        let (mut cluster, _) = Self::of_three();
        assert!(cluster.order([member(1)]));
        cluster.pass_until(|cluster| !cluster.shard(1).raft().members().voters_outgoing.is_empty());
        // Node 1 proposes the end of the joint step a second later, and does not hear that the others have it.
        cluster.pass(1_000 - TICK_MS);
        cluster.deaf = Some((1, SHARD));
        cluster.pass(2 * TICK_MS);
        cluster.restart(1);
        cluster.deaf = None;
        (2..=3).for_each(|node| cluster.settle(node, Some(Input::Lost(1))));
        cluster.pass_until(|cluster| cluster.shard(1).raft().has_only_vote());
        let leader = cluster.leader();
        assert_ne!(leader, 1);
        (cluster, leader)
    }
}

#[test]
fn a_sole_voter_is_silent_until_its_term_is_on_disk() {
    let mut cluster = Cluster::new(1, &[1; 2]);
    assert!(cluster.order([1, 2].map(member)));
    cluster.pass(15_000);
    let before = cluster.shard(2).raft().last();
    cluster.sync_ms.insert(1, 6_000);
    cluster.restart(1);
    cluster.pass(5_000);
    assert_eq!(cluster.shard(2).raft().last(), before, "a power cut would take the term back");
    cluster.sync_ms.clear();
    cluster.pass(10_000);
    assert!(cluster.shard(2).raft().last().index > before.index);
}

#[test]
fn a_founder_does_not_win_alone_by_an_old_checkpoint() {
    let mut cluster = Cluster::new(1, &[1; 3]);
    assert!(cluster.takes(creation("q")));
    cluster.pass(5_000);
    let config = &mut cluster.node(1).driver.shared.config;
    // As during a backup: more log since the checkpoint than a start keeps in memory.
    (config.checkpoint_interval_ms, config.body_bytes) = (DAY_MS, 500);
    (0..50).for_each(|_| assert!(matches!(cluster.send(SHARD), Reply::Sent(..))));
    assert!(cluster.order([1, 2, 3].map(member)));
    cluster.pass(15_000);
    assert_eq!(cluster.shard(1).raft().members().voters.len(), 3);
    cluster.restart(1);
    assert!(cluster.shard(1).raft().is_sole_member(), "the checkpoint is an old one");
    assert!(!cluster.shard(1).raft().leads());
}

#[test]
fn those_who_leave_are_needed_until_the_last_one_can_start_alone() {
    // Of two members, the first has the only vote.
    for (members, last, asked) in [(3, 1, 1), (3, 1, 2), (2, 2, 1), (2, 2, 2)] {
        let mut cluster = Cluster::new(1, &vec![1; usize::from(members)]);
        assert!(cluster.takes(creation("q")) && cluster.order(Vec::from_iter((1..=members).map(member))));
        cluster.pass(15_000);
        assert!(cluster.order([member(last)]));
        let last = NodeId::from(last);
        cluster.sync_ms.insert(last, 2 * TICK_MS);
        cluster.pass_until(|cluster| {
            let (seats, _) = cluster.node(asked).driver.membership();
            seats.iter().all(|member| member.seat.is_wanted || member.votes == 0)
        });
        cluster.nodes.retain(|node, _| *node == last);
        cluster.syncing.clear();
        cluster.restart(last);
        cluster.pass(10_000);
        assert!(cluster.takes(creation("other")));
        assert!(matches!(cluster.send(SHARD), Reply::Sent(..)));
    }
}

#[test]
fn a_leader_without_a_vote_does_not_confirm_itself() {
    let (mut cluster, leader) = Cluster::led_by_former_voter();
    cluster.muted = Some(SHARD);
    cluster.settle(1, Some(Input::Lost(leader)));
    cluster.pass_until(|cluster| cluster.shard(1).is_serving());
    assert!(matches!(cluster.send(SHARD), Reply::Sent(..)));
    assert!(cluster.shard(leader).raft().leads());
    let round = cluster.shard(leader).round();
    cluster.ask_at(leader, Request::Count(QueueId(0)));
    assert_eq!(cluster.shard(leader).round(), round, "it does not know of the message");
}

#[test]
fn a_sole_voter_stands_when_its_log_is_on_disk() {
    let (mut cluster, leader) = Cluster::led_by_former_voter();
    cluster.sync_ms.insert(1, 3_000);
    assert!(cluster.send_at(leader).is_none());
    cluster.sync_ms.clear();
    cluster.nodes.remove(&leader);
    cluster.pass_until(|cluster| cluster.shard(1).is_serving());
}

#[test]
fn a_sole_voter_applies_a_long_log_before_it_stands() {
    let mut cluster = Cluster::new(1, &[1]);
    assert!(cluster.takes(creation("q")));
    // As during a backup.
    let config = &mut cluster.node(1).driver.shared.config;
    (config.checkpoint_interval_ms, config.checkpoint_entries) = (DAY_MS, u64::MAX);
    (0..=UNAPPLIED_MAX).for_each(|_| assert!(matches!(cluster.send(SHARD), Reply::Sent(..))));
    cluster.restart(1);
    assert!(!cluster.shard(1).raft().leads(), "Raft would hold all entries in memory at once");
    cluster.pass_until(|cluster| cluster.node(1).driver.is_ready());
    assert_eq!(cluster.node(1).driver.counts(QueueId(0)).active, UNAPPLIED_MAX + 1);
}

#[test]
fn a_sole_voter_hears_the_other_clock_before_it_leads() {
    for phase in 0..10 {
        let mut cluster = Cluster::new(1, &[1; 2]);
        assert!(cluster.takes(creation("q")) && cluster.order([1, 2].map(member)));
        cluster.pass(5_000);
        cluster.send(SHARD);
        cluster.pass(2 * phase * TICK_MS);
        cluster.node(1).world.wall_ms += 100 * DAY_MS;
        cluster.node(1).driver.shared.config.seed += phase;
        cluster.restart(1);
        cluster.pass(3_000);
        assert_eq!(cluster.node(1).driver.counts(QueueId(0)).active, 1, "{phase}");
    }
}

#[test]
fn a_voter_that_left_in_the_joint_step_does_not_take_itself_for_an_old_copy() {
    let mut cluster = Cluster::new(3, &[1; 4]);
    assert!(cluster.takes(creation("q")));
    cluster.pass(2_500);
    assert!(cluster.order([1, 2].map(member)));
    cluster
        .pass_until(|cluster| !cluster.node(2).driver.groups[0].raft().members().voters_outgoing.is_empty());
    (cluster.deaf, cluster.unheard) = (Some((2, GroupId::CATALOGUE)), Some(2));
    cluster.pass(20_000);
    assert!(cluster.order([1, 2, 3, 4].map(member)));
    cluster.pass(30_000);
    // Only node 1 has heard it before.
    cluster.nodes.retain(|node, _| *node <= 2);
    cluster.restart(2);
    assert_eq!(cluster.node(2).driver.groups[0].raft().members().voters, [1]);
    (cluster.deaf, cluster.unheard) = (None, None);
    cluster.pass(2_000);
    assert!(cluster.node(2).driver.tails.heard.contains(&1));
}
