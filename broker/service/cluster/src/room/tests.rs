use super::*;

const MIB: u64 = 1 << 20;
/// Its headroom is 128 MiB, and its trash may always keep 2 MiB.
const VOLUME_BYTES: u64 = RESERVE_BYTES + 1_024 * MIB;

/// A volume with so many MiB free above the reserve, of live messages, and of trash.
fn member(node: NodeId, free: i64, live: u64, trash: u64) -> VolumeReading {
    VolumeReading {
        node,
        shards: vec![0],
        is_present: true,
        is_full: free < 0,
        free_bytes: RESERVE_BYTES.saturating_add_signed(free * MIB.cast_signed()),
        total_bytes: VOLUME_BYTES,
        live_bytes: live * MIB,
        trash_bytes: trash * MIB,
    }
}

struct Bench {
    gauge: Gauge,
    now: Instant,
}

impl Bench {
    /// One whose members have been like this for long.
    fn after(readings: &[VolumeReading]) -> Self {
        let mut bench = Self { gauge: Gauge::default(), now: Instant::now() };
        bench.hold(61, readings);
        bench
    }

    /// Measures once a second. Returns the MiB of trash that must go from each member then.
    fn hold(&mut self, seconds: u32, readings: &[VolumeReading]) -> Vec<u64> {
        for _ in 0..seconds {
            self.now += Duration::from_secs(1);
            self.gauge.record(Space { volumes: readings.to_vec(), ..Space::default() }, self.now);
        }
        let excess = |member: &Member| member.trash_bytes().saturating_sub(member.trash_limit_bytes()) / MIB;
        self.gauge.latest().members().iter().map(excess).collect()
    }
}

#[test]
fn a_trash_of_any_size_stays_until_messages_need_the_headroom() {
    let mut bench = Bench::after(&[member(1, 200, 800, 0)]);
    assert_eq!(bench.hold(600, &[member(1, 200, 0, 800)]), [0]);
    assert_eq!(bench.gauge.latest().trash_bytes_max(), None);
    assert_eq!(bench.hold(1, &[member(1, 128, 72, 800)]), [0]);
    assert_eq!(bench.hold(1, &[member(1, 100, 100, 800)]), [28]);
    assert_eq!(bench.gauge.latest().trash_bytes_max(), Some(2 * MIB));
}

#[test]
fn space_that_another_program_takes_counts_only_after_it_has_lasted() {
    let mut bench = Bench::after(&[member(1, 500, 0, 500)]);
    assert_eq!(bench.hold(59, &[member(1, 28, 0, 500)]), [0]);
    assert_eq!(bench.gauge.latest().free_bytes(), Some(1_000 * MIB));
    assert_eq!(bench.hold(1, &[member(1, 28, 0, 500)]), [100]);
    assert_eq!(bench.gauge.latest().free_bytes(), Some(528 * MIB));
}

#[test]
fn nothing_more_is_evicted_while_space_comes_back() {
    let mut bench = Bench::after(&[member(1, 28, 0, 500)]);
    assert_eq!(bench.hold(59, &[member(1, 28, 0, 400)]), [0]);
    assert_eq!(bench.hold(60, &[member(1, 128, 0, 400)]), [0]);
}

#[test]
fn one_full_member_of_three_evicts_and_two_refuse_sends() {
    let cluster =
        |free: [i64; 3]| Vec::from_iter((1..).zip(free).map(|(node, free)| member(node, free, 0, 300)));
    let mut bench = Bench::after(&cluster([500, 500, -40]));
    assert_eq!(bench.hold(1, &cluster([500, 500, -40])), [0, 0, 168]);
    assert_eq!(bench.gauge.latest().free_bytes(), Some(260 * MIB));
    assert_eq!(bench.hold(60, &cluster([500, -300, -40])), [0, 298, 168]);
    assert_eq!(bench.gauge.latest().free_bytes(), None);
}

#[test]
fn a_member_counts_only_after_it_has_reported_for_a_minute() {
    let full = member(1, -40, 0, 300);
    let mut bench = Bench::after(&[VolumeReading { is_present: false, ..full.clone() }]);
    assert_eq!(bench.gauge.latest().volume_bytes(), 1_024 * MIB);
    assert_eq!(bench.gauge.latest().trash_bytes_max(), None);
    assert_eq!(bench.hold(60, std::slice::from_ref(&full)), [0]);
    assert_eq!(bench.gauge.latest().trash_bytes_max(), Some(2 * MIB), "the question warns at once");
    assert_eq!(bench.hold(1, std::slice::from_ref(&full)), [168]);
    bench.now += SHORTAGE_LASTS;
    assert_eq!(bench.hold(1, &[full]), [0], "after a pause");
}

#[test]
fn in_the_first_minute_trash_lanes_give_way_only_for_what_has_grown() {
    let mut bench = Bench { gauge: Gauge::default(), now: Instant::now() };
    let mut short = |seconds, reading| {
        bench.hold(seconds, &[reading]);
        bench.gauge.latest().members()[0].short_bytes() / MIB
    };
    assert_eq!(short(1, member(1, 28, 500, 0)), 0);
    assert_eq!(short(1, member(1, 28, 0, 500)), 0, "a wrong clock lets the backlog expire");
    assert_eq!(short(1, member(1, 18, 10, 500)), 10);
    assert_eq!(short(60, member(1, 18, 10, 500)), 110);
}

#[test]
fn lanes_beyond_their_peaks_share_an_eighth_of_the_smallest_volume_at_once() {
    let large = VolumeReading { total_bytes: 10 * VOLUME_BYTES, ..member(2, 9_000, 0, 300) };
    let space =
        Space { volumes: vec![member(1, 700, 0, 300), large], memory_bytes: 0, excess_bytes: 200 * MIB };
    assert_eq!(Gauge::default().record(space, Instant::now()).bytes_beyond_share(), 72 * MIB);
}
