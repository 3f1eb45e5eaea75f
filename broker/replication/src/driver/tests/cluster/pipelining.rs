//! Fast disks behind slow links, and volumes with a limit of IOPS.

use std::num::NonZeroU32;

use super::*;

const STEP_US: u64 = 50;

/// Three nodes whose disks and links take the given times. The leader is first.
struct Zones {
    cluster: Cluster,
    nodes: [NodeId; 3],
    now_us: u64,
    sync_us: u64,
    round_trip_us: u64,
    arriving: Vec<(u64, NodeId, Input<u64>)>,
    syncing: Vec<(u64, NodeId, Batch)>,
    replies: BTreeMap<u64, u64>,
    next_token: u64,
}

impl Zones {
    fn new(sync_us: u64, round_trip_us: u64, speed: SyncSpeed, iops: u32) -> Self {
        let (mut cluster, nodes) = Cluster::of_three();
        for bench in cluster.nodes.values_mut() {
            bench.driver.report_syncs(speed);
            NonZeroU32::new(iops).into_iter().for_each(|iops| bench.driver.limit_iops(iops));
        }
        let now_us = 1_000 * cluster.node(1).world.monotonic_ms;
        let (arriving, syncing, replies) = Default::default();
        let mut zones = Self {
            cluster,
            nodes,
            now_us,
            sync_us,
            round_trip_us,
            arriving,
            syncing,
            replies,
            next_token: 0,
        };
        // The nodes time these commits.
        for _ in 0..20 {
            let sent = zones.send(0);
            zones.wait_for(sent);
            let received = zones.poll(0);
            zones.wait_for(received);
        }
        zones.pass(20_000);
        zones
    }

    /// Turns each node that has an input, or has asked for a turn.
    fn step(&mut self) {
        self.now_us += STEP_US;
        let now_us = self.now_us;
        for (node, bench) in &mut self.cluster.nodes {
            let arrived = self.arriving.extract_if(.., |(at_us, to, _)| to == node && *at_us <= now_us);
            let mut inputs = Vec::from_iter(arrived.map(|(.., input)| input));
            let synced = self.syncing.extract_if(.., |(at_us, on, _)| on == node && *at_us <= now_us);
            inputs.extend(synced.map(|(.., batch)| bench.write(batch)));
            if inputs.is_empty() && bench.driver.next_wake_us().is_none_or(|wake_us| now_us < wake_us) {
                continue;
            }
            (bench.world.monotonic_ms, bench.world.wall_ms) = (now_us / 1_000, START_MS + now_us / 1_000);
            bench.driver.report_clock(now_us);
            let output = bench.turn(inputs);
            self.syncing.extend(output.batch.map(|(batch, _)| (now_us + self.sync_us, *node, batch)));
            for (to, message) in output.messages {
                self.arriving.push((now_us + self.round_trip_us / 2, to, Input::Peer(*node, message)));
            }
            for (token, reply) in output.replies {
                assert!(matches!(reply, Reply::Sent(..) | Reply::Received(_)), "{reply:?}");
                self.replies.insert(token, now_us);
            }
        }
    }

    fn pass(&mut self, time_us: u64) {
        (0..time_us / STEP_US).for_each(|_| self.step());
    }

    /// Returns the token and the time of the request.
    fn ask(&mut self, at: usize, request: Request) -> (u64, u64) {
        self.next_token += 1;
        self.arriving.push((self.now_us, self.nodes[at], Input::Request(self.next_token, request)));
        (self.next_token, self.now_us + STEP_US)
    }

    fn send(&mut self, at: usize) -> (u64, u64) {
        let (messages, bodies) = (vec![MESSAGE], vec![Bytes::from_static(b"x")]);
        self.ask(at, Request::Send { queue: QueueId(0), messages, bodies, home: None })
    }

    fn poll(&mut self, at: usize) -> (u64, u64) {
        let receive =
            Receive { queue: QueueId(0), max: 1, wait_ms: 20_000, visibility_ms: None, attempt: None };
        self.ask(at, Request::Receive { ticket: self.next_token, receive })
    }

    /// Returns the microseconds from the request to its reply.
    fn wait_for(&mut self, (token, since_us): (u64, u64)) -> u64 {
        while !self.replies.contains_key(&token) {
            assert!(self.now_us < since_us + 1_000_000, "no reply");
            self.step();
        }
        self.replies[&token] - since_us
    }

    /// The longest of sends that come at a steady rate.
    fn longest_send(&mut self, every_us: u64) -> u64 {
        let sends = Vec::from_iter((0..50).map(|_| {
            self.pass(every_us);
            self.send(0)
        }));
        sends.into_iter().map(|send| self.wait_for(send)).max().unwrap()
    }
}

#[test]
fn a_send_waits_for_one_commit_whether_the_disk_or_the_link_is_slow() {
    for (sync_us, speed) in [(200, SyncSpeed::Fast), (700, SyncSpeed::Slow), (2_000, SyncSpeed::Slow)] {
        assert_eq!(Zones::new(sync_us, 2_000, speed, 0).longest_send(800), sync_us + 2_000, "{speed:?}");
    }
}

#[test]
fn a_pipeline_does_not_make_its_own_commits_look_fast() {
    assert_eq!(Zones::new(300, 1_000, SyncSpeed::Fast, 0).longest_send(800), 300 + 1_000);
}

#[test]
fn entries_are_pipelined_only_at_their_rate_and_only_where_commits_are_slow() {
    for (round_trip_us, speed, entries) in
        [(2_000, SyncSpeed::Fast, 6..=8), (400, SyncSpeed::Fast, 0..=0), (2_000, SyncSpeed::Saturated, 0..=0)]
    {
        let mut zones = Zones::new(200, round_trip_us, speed, 0);
        zones.cluster.node(zones.nodes[0]).driver.take_shortcuts();
        zones.longest_send(100);
        let pipelined = zones.cluster.node(zones.nodes[0]).driver.take_shortcuts().pipelined_entries;
        assert!(entries.contains(&pipelined), "{pipelined} with {round_trip_us} us, {speed:?}");
    }
}

#[test]
fn a_long_poll_shares_the_commit_of_a_send_behind_slow_links() {
    // A follower forwards the receive when it gets the send, and learns of its commit a round trip after the leader's.
    for (at, time_us) in [(0, 200 + 2_000), (1, 200 + 2 * 2_000 + 1_000)] {
        let mut zones = Zones::new(200, 2_000, SyncSpeed::Fast, 0);
        let (poll, _) = zones.poll(at);
        zones.pass(10_000);
        let (_, sent_us) = zones.send(0);
        assert_eq!(zones.wait_for((poll, sent_us)), time_us, "at {at}");
    }
}

#[test]
fn only_the_leader_waits_for_the_pace_of_the_volume() {
    let mut zones = Zones::new(2_000, 1_000, SyncSpeed::Slow, 120);
    let longest_us = zones.longest_send(1_000);
    assert!((11_000..=9_300 + 3_000).contains(&longest_us), "{longest_us}");
    let defers = zones.nodes.map(|node| zones.cluster.node(node).driver.defers_requests());
    assert_eq!(defers, [false; 3], "no read waits for the pace");
    zones.pass(20_000);
    zones.send(0);
    zones.pass(1_000);
    let defers = zones.nodes.map(|node| zones.cluster.node(node).driver.defers_requests());
    assert_eq!(defers, [true, false, false], "a follower forwards at once");
}
