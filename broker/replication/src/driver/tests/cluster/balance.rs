//! Leaders spread soon after planned changes, and keep away from nodes whose faults recur.

use cmq_engine::catalogue::Growth;

use super::*;

impl Cluster {
    fn led_by(&self, node: NodeId) -> usize {
        self.nodes[&node].driver.groups[1..].iter().filter(|group| group.is_serving()).count()
    }

    /// Asserts that the first `members` nodes lead equal shares after 15 s, and that no leader changes afterwards.
    fn assert_spreads(&mut self, members: u8, what: &str) {
        let terms = |cluster: &Self| {
            Vec::from_iter(cluster.nodes[&1].driver.groups[1..].iter().map(|group| group.raft().term()))
        };
        let mut last_change_ms = 0;
        for passed_ms in (500..=25_000).step_by(500) {
            let before = terms(self);
            self.pass(500);
            if terms(self) != before {
                last_change_ms = passed_ms;
            }
        }
        let led = Vec::from_iter((1..=members).map(|node| self.led_by(node.into())));
        let outcome = format!("{what}: {led:?} after {last_change_ms} ms");
        println!("{outcome}");
        assert_eq!(led.iter().sum::<usize>(), terms(self).len(), "{outcome}");
        assert!(led.iter().max().unwrap() - led.iter().min().unwrap() <= 1, "{outcome}");
        assert!(last_change_ms <= 15_000, "{outcome}");
    }

    /// Lets time pass without a node.
    fn pause(&mut self, node: NodeId, time_ms: u64) {
        let mut away = self.nodes.remove(&node).unwrap();
        self.pass(time_ms);
        away.world.monotonic_ms += time_ms;
        away.world.wall_ms += time_ms;
        self.nodes.insert(node, away);
    }

    fn exit_and_restart(&mut self, node: NodeId) {
        for other in Vec::from_iter(self.nodes.keys().copied().filter(|other| *other != node)) {
            self.settle(other, Some(Input::Lost(node)));
        }
        self.pause(node, 2_000);
        self.restart(node);
    }
}

#[test]
fn leaders_spread_after_a_start_and_after_a_rollout() {
    for (members, shards, ready_ms) in [(3, 3, 1_000), (3, 16, 8_000), (6, 6, 8_000), (9, 9, 3_000)] {
        let mut cluster = Cluster::unfounded(members, &vec![shards; members.into()], (1, LOG_BYTES));
        cluster.assert_spreads(members, "start");
        for node in (1..=NodeId::from(members)).rev() {
            cluster.pass(ready_ms);
            cluster.settle(node, Some(Input::Stop));
            while !cluster.node(node).driver.may_end() {
                cluster.pass(TICK_MS);
            }
            cluster.exit_and_restart(node);
        }
        cluster.assert_spreads(members, "rollout");
    }
}

#[test]
fn no_shard_is_offered_to_a_node_that_has_just_stopped() {
    for is_announced in [true, false] {
        for phase_ms in [0, 250, 500, 750] {
            let mut cluster = Cluster::new(3, &[3; 3]);
            cluster.pass(10_000 + phase_ms);
            assert_eq!(cluster.led_by(3), 1);
            if is_announced {
                cluster.settle(3, Some(Input::Stop));
            } else {
                // Release 0.2.0 only hands over, and closes its connections.
                cluster.node(3).driver.shared.is_stopping = true;
                cluster.pass(TICK_MS);
                cluster.settle(1, Some(Input::Lost(3)));
                cluster.settle(2, Some(Input::Lost(3)));
            }
            cluster.nodes.remove(&3);
            for _ in 0..4_000 / TICK_MS {
                cluster.pass(TICK_MS);
                for group in cluster.nodes.values().flat_map(|bench| &bench.driver.groups) {
                    assert_ne!(group.raft().transferee(), Some(3), "{is_announced}, {phase_ms} ms");
                }
            }
        }
    }
}

fn scale(from: u8, to: u8) {
    let mut cluster = Cluster::new(from, &vec![9; from.max(to).into()]);
    cluster.pass(10_000);
    assert!(cluster.order(Vec::from_iter((1..=to).map(member))));
    cluster.assert_spreads(to, &format!("{from} to {to}"));
}

#[test]
fn leaders_spread_after_members_join() {
    [(1, 3), (3, 5), (6, 9), (3, 9)].into_iter().for_each(|(from, to)| scale(from, to));
}

#[test]
fn leaders_spread_after_members_leave() {
    [(5, 3), (9, 6), (9, 3)].into_iter().for_each(|(from, to)| scale(from, to));
}

#[test]
fn leaders_spread_after_shards_are_added() {
    let mut cluster = Cluster::new(9, &[3; 9]);
    cluster.pass(10_000);
    assert!(cluster.takes(CatalogueCommand::Grow(Growth::to(9))));
    cluster.assert_spreads(9, "more shards");
}

#[test]
fn a_node_whose_fault_recurs_rarely_gets_a_shard_until_that_has_ended() {
    let crash: fn(&mut Cluster) = |cluster| cluster.exit_and_restart(3);
    let freeze: fn(&mut Cluster) = |cluster| cluster.pause(3, 2_000);
    let hang: fn(&mut Cluster) = |cluster| {
        cluster.sync_ms.insert(3, 3_000);
        cluster.send_at(3);
        cluster.sync_ms.clear();
        cluster.pass(3_000);
    };
    let cut: fn(&mut Cluster) = |cluster| {
        cluster.cut(2, 3);
        cluster.pass(12_000);
        cluster.cuts.clear();
    };
    // Only a leader is seen to crash or freeze, so such a node is tried again after each wait.
    for (name, fault, most) in
        [("crash", crash, 4), ("freeze", freeze, 4), ("hang", hang, 1), ("cut", cut, 0)]
    {
        let mut cluster = Cluster::new(3, &[3; 3]);
        assert!(cluster.takes(creation("q")));
        cluster.pass(10_000);
        assert_eq!(cluster.led_by(3), 1);
        let mut returns = 0;
        for _ in 0..10 {
            fault(&mut cluster);
            cluster.pass(15_000);
            returns += cluster.led_by(3);
        }
        assert!(returns <= most, "{name}: {returns}");
        cluster.pass(45_000);
        cluster.assert_spreads(3, name);
    }
}

#[test]
fn a_stop_on_a_slow_disk_waits_for_votes_and_not_for_new_entries() {
    let (mut cluster, [stopping, ..]) = Cluster::of_three();
    cluster.node(stopping).driver.report_syncs(SyncSpeed::Saturated);
    cluster.sync_ms.insert(stopping, TICK_MS);
    cluster.settle(stopping, Some(Input::Stop));
    assert!(!cluster.node(stopping).driver.may_end(), "its successor lacks its vote");
    cluster.sync_ms.clear();
    cluster.pass(3_000);

    cluster.sync_ms.insert(stopping, TICK_MS);
    let leader = cluster.leader();
    assert!(matches!(cluster.send_at(leader), Some(Reply::Sent(..))));
    let driver = &cluster.node(stopping).driver;
    assert!(driver.is_writing());
    assert!(driver.may_end());
}
