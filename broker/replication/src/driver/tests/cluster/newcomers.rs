//! A newcomer without room for its copy holds up a growth, until the change is taken back.

use super::*;

const MESSAGES: u64 = 100;

impl Cluster {
    /// A single broker with a backlog is told to grow to three, and the third has no room. The fourth is not wanted.
    fn stuck_in_growth() -> Self {
        let mut cluster = Self::new(1, &[1; 4]);
        assert!(cluster.takes(creation("q")));
        for _ in 0..MESSAGES {
            assert!(matches!(cluster.send(SHARD), Reply::Sent(..)));
            cluster.pass(250);
        }
        cluster.set_free(3, Free::LastReserve);
        assert!(cluster.order([1, 2, 3].map(member)));
        cluster.pass(30_000);
        cluster
    }

    /// For each member: the shards in which it votes, that it stores, and that it has yet to copy.
    fn shown(&mut self) -> Vec<(u16, u16, u16)> {
        let (members, _) = self.node(1).driver.membership();
        members.iter().map(|member| (member.shard_votes, member.holds, member.fills)).collect()
    }
}

#[test]
fn a_newcomer_without_its_copy_is_shown_as_such() {
    let mut cluster = Cluster::stuck_in_growth();
    assert_eq!(cluster.shown(), [(1, 1, 0), (0, 1, 0), (0, 0, 1)]);
    cluster.set_free(3, Free::AboveReserve);
    cluster.pass(60_000);
    assert_eq!(cluster.shown(), [(1, 1, 0); 3]);
}

#[test]
fn a_newcomer_without_its_copy_is_removed_while_it_runs() {
    for (slots, voters) in [(&[1][..], 1), (&[1, 2], 1), (&[1, 2, 4], 3)] {
        let mut cluster = Cluster::stuck_in_growth();
        assert!(cluster.order(Vec::from_iter(slots.iter().copied().map(member))));
        for _ in 0..60 {
            assert!(matches!(cluster.send(SHARD), Reply::Sent(..)));
            cluster.pass(1_000);
        }
        assert!(cluster.node(1).driver.membership().1, "{slots:?}");
        assert_eq!(cluster.shown().iter().map(|(votes, ..)| votes).sum::<u16>(), voters, "{slots:?}");
        assert_eq!(cluster.node(1).driver.counts(QueueId(0)).active, MESSAGES + 60);
    }
}
