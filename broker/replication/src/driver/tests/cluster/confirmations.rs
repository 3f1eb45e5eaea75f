//! A message moves to the dead-letter queue only when the fate of its last receive is known, or its broker stays silent.

use cmq_engine::attributes::{DeadLetterPolicy, DeadLetterRule};
use cmq_engine::disposition::CONFIRMATION_WITHIN_MS;

use super::*;

const DEAD: QueueId = QueueId(0);
const SOURCE: QueueId = QueueId(1);
const KINDS: [QueueKind; 2] =
    [QueueKind::Standard, QueueKind::Fifo { deduplication: DeduplicationScope::MessageGroup }];

fn receive() -> Request {
    let receive = Receive { queue: SOURCE, max: 1, wait_ms: 0, visibility_ms: Some(1_000), attempt: None };
    Request::Receive { ticket: 1, receive }
}

impl ClusterOf<u64> {
    /// Three nodes, the leader first, and a message that may be received once.
    fn with_last_chance(kind: QueueKind) -> (Self, [NodeId; 3]) {
        Self::with_source_retention(kind, QueueAttributes::default().settings.retention_seconds)
    }

    fn with_source_retention(kind: QueueKind, retention_seconds: u32) -> (Self, [NodeId; 3]) {
        let mut cluster = Self::new(3, &[1; 3]);
        for (name, target) in [("dead", None), ("source", Some("dead"))] {
            let mut put = creation(name);
            let CatalogueCommand::Put { attributes, dead_letter_queue, .. } = &mut put else { panic!() };
            attributes.kind = kind;
            if target.is_some() {
                attributes.settings.retention_seconds = retention_seconds;
            }
            attributes.dead_letter =
                target.map(|_| DeadLetterPolicy { queue: DEAD, rule: DeadLetterRule::MaxReceiveCount(1) });
            *dead_letter_queue = target.map(Into::into);
            assert!(cluster.takes(put));
        }
        let send =
            Request::Send { queue: SOURCE, messages: vec![MESSAGE], bodies: vec!["m".into()], home: None };
        assert!(matches!(cluster.ask(send), Reply::Sent(..)));
        cluster.pass(2_500);
        let leader = cluster.leader();
        (cluster, [leader, leader % 3 + 1, (leader + 1) % 3 + 1])
    }

    /// Receives at a node, and returns the receive count.
    fn count_at(&mut self, node: NodeId) -> Option<u32> {
        self.replies.clear();
        self.settle(node, Some(Input::Request(0, receive())));
        self.pass(TICK_MS);
        let [Reply::Received(all)] = &self.replies[..] else { panic!("{:?}", self.replies) };
        all.first().map(|one| one.delivery.receive_count)
    }

    fn dead_letters(&mut self, node: NodeId) -> u64 {
        self.node(node).driver.counts(DEAD).active
    }

    /// The follower responds to a receive, and the others hear nothing of it from then on.
    fn respond_unheard(&mut self, follower: NodeId) {
        self.sync_ms.insert(follower, 200);
        self.settle(follower, Some(Input::Request(0, receive())));
        self.sync_ms.clear();
        self.unheard = Some(follower);
        self.pass(1_500);
        assert!(matches!(&self.replies[..], [Reply::Received(all)] if all.len() == 1));
    }
}

#[test]
fn a_message_that_was_delivered_moves_with_the_next_receive() {
    for (kind, at) in KINDS.into_iter().flat_map(|kind| [(kind, 0), (kind, 1)]) {
        let (mut cluster, nodes) = ClusterOf::with_last_chance(kind);
        assert_eq!(cluster.count_at(nodes[at]), Some(1));
        cluster.pass(1_500);
        assert_eq!(cluster.dead_letters(nodes[0]), 0);
        assert_eq!((cluster.count_at(nodes[2]), cluster.dead_letters(nodes[0])), (None, 1));
    }
}

#[test]
fn a_message_that_nobody_saw_is_no_dead_letter_although_its_lease_ends_before_the_release() {
    for kind in KINDS {
        let (mut cluster, [leader, follower, _]) = ClusterOf::with_last_chance(kind);
        cluster.sync_ms.insert(follower, 4_000);
        cluster.settle(follower, Some(Input::Request(0, receive())));
        cluster.sync_ms.clear();
        cluster.pass(1_500);
        assert_eq!((cluster.count_at(leader), cluster.dead_letters(leader)), (None, 0));
        cluster.pass(3_000);
        assert_eq!(cluster.replies.last(), Some(&Reply::Unknown));
        assert_eq!((cluster.count_at(leader), cluster.dead_letters(leader)), (Some(1), 0));
    }
}

#[test]
fn a_late_confirmation_completes_the_move() {
    for kind in KINDS {
        let (mut cluster, [leader, follower, _]) = ClusterOf::with_last_chance(kind);
        cluster.respond_unheard(follower);
        assert_eq!((cluster.count_at(leader), cluster.dead_letters(leader)), (None, 0));
        cluster.unheard = None;
        cluster.pass(1_500);
        assert_eq!(cluster.dead_letters(leader), 1);
        cluster.pass(CONFIRMATION_WITHIN_MS);
        assert_eq!((cluster.count_at(leader), cluster.dead_letters(leader)), (None, 1));
    }
}

#[test]
fn a_lost_confirmation_only_delays_the_move_also_across_restarts() {
    for kind in KINDS {
        let (mut cluster, nodes @ [_, follower, _]) = ClusterOf::with_last_chance(kind);
        cluster.respond_unheard(follower);
        cluster.node(follower).driver.shared.config.seed += 1;
        cluster.restart(follower);
        cluster.unheard = None;
        // Long enough for a checkpoint.
        cluster.pass(60_000);
        nodes.into_iter().for_each(|node| cluster.restart(node));
        cluster.pass(5_000);
        let leader = cluster.leader();
        assert_eq!((cluster.count_at(leader), cluster.dead_letters(leader)), (None, 0));
        cluster.pass(CONFIRMATION_WITHIN_MS);
        assert_eq!((cluster.dead_letters(leader), cluster.count_at(leader)), (1, None));
    }
}

#[test]
fn a_message_whose_retention_ends_while_it_is_held_moves_and_does_not_expire() {
    for kind in KINDS {
        let (mut cluster, [leader, follower, _]) = ClusterOf::with_source_retention(kind, 60);
        cluster.respond_unheard(follower);
        assert_eq!((cluster.count_at(leader), cluster.dead_letters(leader)), (None, 0));
        cluster.pass(CONFIRMATION_WITHIN_MS);
        assert_eq!(cluster.dead_letters(leader), 1);
    }
}
