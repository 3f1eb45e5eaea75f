//! Programs of two engine versions in one cluster.

use cmq_engine::catalogue::Growth;

use super::*;

const WAIT_MS: u64 = 60_000;

impl Cluster {
    /// Three founders before their first turn, whose programs know the engine versions up to these.
    fn of_programs(newest: [u32; 3]) -> Self {
        let mut cluster = Self::unfounded(3, &[1; 3], (1, LOG_BYTES));
        (1..).zip(newest).for_each(|(node, newest)| cluster.install(node, newest));
        cluster
    }

    /// Three members that were all upgraded 40 s ago.
    fn upgraded() -> Self {
        let mut cluster = Self::of_programs([1; 3]);
        cluster.pass(5_000);
        (1..=3).for_each(|node| cluster.install(node, 2));
        cluster.pass(40_000);
        cluster
    }

    fn install(&mut self, node: NodeId, newest: u32) {
        let config = &mut self.node(node).driver.shared.config;
        (config.engines, config.upgrade_wait_ms) = (1..=newest, WAIT_MS);
        self.restart(node);
    }

    /// The versions that rule any group on any node.
    fn engines(&self) -> Vec<u32> {
        Vec::from_iter(BTreeSet::from_iter(self.nodes.values().flat_map(Bench::engines)))
    }

    #[track_caller]
    fn assert_seconds_left(&self, expected: RangeInclusive<u64>) {
        for (node, bench) in &self.nodes {
            let wait = bench.driver.engine().1.unwrap();
            assert!(expected.contains(&(wait.left_ms / 1_000)), "node {node}: {wait:?}");
        }
    }
}

#[test]
fn the_wait_survives_a_change_of_leader_and_a_restart_of_all() {
    let mut cluster = Cluster::upgraded();
    cluster.assert_seconds_left(20..=22);
    let leader = cluster.node(1).driver.leaders()[0].unwrap();
    cluster.unheard = Some(leader);
    cluster.pass(6_000);
    cluster.unheard = None;
    cluster.pass(2_000);
    assert_ne!(cluster.node(1).driver.leaders()[0], Some(leader));
    cluster.assert_seconds_left(12..=14);
    (1..=3).for_each(|node| cluster.restart(node));
    cluster.pass(5_000);
    cluster.assert_seconds_left(7..=11);
    cluster.pass(13_000);
    assert_eq!(cluster.engines(), [2]);
}

#[test]
fn a_rollback_starts_the_wait_again_also_for_a_member_that_missed_it() {
    let mut cluster = Cluster::upgraded();
    let away = cluster.nodes.remove(&1).unwrap();
    for newest in [1, 2] {
        cluster.install(2, newest);
        cluster.pass(3_000);
    }
    cluster.nodes.insert(1, away);
    cluster.restart(1);
    cluster.pass(30_000);
    cluster.assert_seconds_left(29..=32);
}

#[test]
fn an_unreachable_member_holds_the_upgrade_and_is_named() {
    let mut cluster = Cluster::upgraded();
    cluster.nodes.remove(&3);
    cluster.pass(WAIT_MS);
    assert_eq!(cluster.engines(), [1]);
    assert_eq!(cluster.node(1).driver.engine().1.unwrap().members, [3]);
}

#[test]
fn mixed_founders_begin_and_add_shards_with_the_old_version() {
    for newest in [[1, 2, 2], [2, 1, 2], [2, 2, 1]] {
        let mut cluster = Cluster::of_programs(newest);
        cluster.pass(5_000);
        assert!(cluster.takes(CatalogueCommand::Grow(Growth::to(4))));
        cluster.pass(2 * WAIT_MS);
        assert_eq!(cluster.engines(), [1], "{newest:?}");
    }
}

#[test]
fn a_late_founder_is_waited_for_and_a_silent_one_is_taken_for_the_oldest_that_is_served() {
    for (newest, late_ms, expected) in [(6, 10_000, 6), (5, 10_000, 5), (6, 40_000, 5)] {
        let mut cluster = Cluster::of_programs([6, 6, newest]);
        cluster.unheard = Some(3);
        cluster.pass(late_ms);
        cluster.unheard = None;
        cluster.pass(5_000);
        assert_eq!(cluster.engines(), [expected], "version {newest} after {late_ms} ms");
    }
}

#[test]
fn an_idle_broker_without_peers_wakes_until_its_upgrade_is_finished() {
    let disk = Arc::default();
    open(&disk, 1..=1).unwrap();
    let mut bench = open(&disk, 1..=2).unwrap();
    while bench.engines() != [2, 2] {
        bench.world.monotonic_ms = bench.driver.next_wake_ms().expect("the timer runs");
        assert!(bench.world.monotonic_ms < 2 * WAIT_MS);
        bench.settle(Vec::new());
    }
}

#[test]
fn members_agree_on_the_smallest_memory_budget_after_the_upgrade() {
    let mut cluster = Cluster::upgraded();
    cluster.node(2).driver.shared.config.state_bytes = 1_000;
    cluster.pass(2_000);
    assert!(cluster.node(1).driver.state_budget() > 1_000);
    cluster.pass(WAIT_MS);
    assert_eq!([1, 2, 3].map(|node| cluster.node(node).driver.state_budget()), [1_000; 3]);
}
