//! Which trash lanes give way. No I/O and no clock.
//!
//! What a queue's lanes hold beyond the most that the queue held is their *excess*. Steady expiry builds it up, but a backlog that expires
//! at once has none. So excess goes first, from the queue that has most. Only a volume that is still short takes the rest, oldest first.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use cmq_cluster::replica::LaneUsage;
use cmq_cluster::room::Room;

/// Bytes that trash lanes must give up.
#[derive(Debug)]
pub(crate) enum Shortage {
    /// Of their excess, on any shard.
    Share(u64),
    /// On the volume that stores these shards, counted from 0.
    Disk { shards: Vec<usize>, bytes: u64 },
}

impl Shortage {
    pub(crate) fn all_of(room: &Room) -> Vec<Self> {
        let disks = room
            .members()
            .iter()
            .map(|it| Self::Disk { shards: it.shards().to_vec(), bytes: it.short_bytes() });
        disks.chain([Self::Share(room.bytes_beyond_share())]).filter(|it| it.bytes() > 0).collect()
    }

    fn bytes(&self) -> u64 {
        let (Self::Share(bytes) | Self::Disk { bytes, .. }) = self;
        *bytes
    }
}

/// The lanes that lose their oldest segment now. That frees only a part of what is short, so the caller measures and asks again.
///
/// Lanes lose nothing as long as those before them could give up enough.
pub(crate) fn giving_way<'a>(all: &'a [LaneUsage], shortages: &[Shortage]) -> Vec<&'a LaneUsage> {
    let mut excess_of = BTreeMap::<_, u64>::new();
    for lanes in all {
        *excess_of.entry(lanes.oldest.queue).or_default() += lanes.excess_bytes;
    }
    // Each offer is a position in `all`, with the bytes that could go there.
    let mut excess = Vec::from_iter(all.iter().map(|lanes| lanes.excess_bytes).enumerate());
    excess.sort_by_cached_key(|(at, bytes)| Reverse((excess_of[&all[*at].oldest.queue], *bytes)));
    let mut rest = Vec::from_iter(all.iter().map(|lanes| lanes.disk_bytes - lanes.excess_bytes).enumerate());
    rest.sort_by_key(|(at, _)| all[*at].removed_ms);

    let mut chosen = BTreeSet::new();
    for shortage in shortages {
        let (shards, rest) = match shortage {
            Shortage::Share(_) => (None, &[][..]),
            Shortage::Disk { shards, .. } => (Some(shards), &rest[..]),
        };
        let mut short_bytes = shortage.bytes();
        for (at, bytes) in excess.iter().chain(rest) {
            if short_bytes > 0 && *bytes > 0 && shards.is_none_or(|shards| shards.contains(&all[*at].shard)) {
                short_bytes = short_bytes.saturating_sub(*bytes);
                chosen.insert(*at);
            }
        }
    }
    chosen.into_iter().map(|at| &all[at]).collect()
}

#[cfg(test)]
mod tests {
    use cmq_engine::attributes::QueueId;
    use cmq_engine::message::{DeliveryId, LaneId, QueueEpoch};

    use super::*;

    /// The lanes of a queue on a shard, with their bytes within and beyond the peak.
    fn lanes(queue: u32, shard: usize, removed_ms: u64, [within, beyond]: [u64; 2]) -> LaneUsage {
        let queue = QueueEpoch { queue: QueueId(queue), epoch: 0 };
        let oldest = DeliveryId { queue, lane: LaneId(1), sequence: 0, generation: 0 };
        LaneUsage { shard, disk_bytes: within + beyond, excess_bytes: beyond, removed_ms, oldest }
    }

    /// The queue and the shard of each.
    fn chosen(all: &[LaneUsage], shortage: Shortage) -> Vec<(u32, usize)> {
        giving_way(all, &[shortage]).iter().map(|it| (it.oldest.queue.queue.0, it.shard)).collect()
    }

    #[test]
    fn the_share_takes_the_largest_excess_of_a_queue_and_never_a_backlog() {
        let all = [
            lanes(1, 0, 1, [900, 0]),
            lanes(2, 0, 2, [5, 50]),
            lanes(3, 0, 3, [5, 30]),
            lanes(3, 1, 3, [5, 40]),
        ];
        assert_eq!(chosen(&all, Shortage::Share(40)), [(3, 1)]);
        assert_eq!(chosen(&all, Shortage::Share(70)), [(3, 0), (3, 1)]);
        assert_eq!(chosen(&all, Shortage::Share(999)), [(2, 0), (3, 0), (3, 1)]);
    }

    #[test]
    fn a_short_volume_takes_the_excess_and_then_the_oldest_of_its_shards() {
        let all = [
            lanes(1, 0, 3, [10, 0]),
            lanes(2, 0, 2, [900, 0]),
            lanes(3, 0, 4, [5, 30]),
            lanes(4, 1, 1, [5, 99]),
        ];
        let disk = |bytes| chosen(&all, Shortage::Disk { shards: vec![0], bytes });
        assert_eq!([disk(30), disk(930)], [vec![(3, 0)], vec![(2, 0), (3, 0)]]);
        assert_eq!(disk(9_999), [(1, 0), (2, 0), (3, 0)]);
    }

    #[test]
    fn one_round_a_second_keeps_up_with_steady_expiry_in_any_number_of_queues() {
        const RATE: u64 = 5_000 << 10;
        const SHARE: u64 = 128 << 20;
        for queues in [1, 10_000] {
            let mut all = Vec::from_iter((0..queues).map(|queue| lanes(queue, 0, 0, [0, 0])));
            for second in 0..120 {
                all.iter_mut().for_each(|it| it.excess_bytes += RATE / u64::from(queues));
                all.iter_mut().for_each(|it| it.disk_bytes = it.excess_bytes);
                let held: u64 = all.iter().map(|it| it.excess_bytes).sum();
                assert!(held < SHARE + 10 * RATE, "{queues} queues hold {held} after {second} s");
                for (queue, _) in chosen(&all, Shortage::Share(held.saturating_sub(SHARE))) {
                    let bytes = &mut all[queue as usize].excess_bytes;
                    *bytes -= *bytes / 8;
                }
            }
        }
    }
}
