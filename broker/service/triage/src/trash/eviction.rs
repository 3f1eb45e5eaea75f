//! Which entries give way when the trash is over a limit. No I/O and no clock.
//!
//! The namespace that has most of what is short gives up the entry that is worth least, until the rest fits. An entry then stays after
//! all if the others have made enough room.

pub(super) mod lanes;

use std::cmp::Reverse;
use std::collections::BTreeMap;

use cmq_cluster::replica::TrashUsage;
use cmq_cluster::room::Room;

/// Purges and deletions that the trash keeps, if they fit into memory beside the queues.
///
/// Beyond it: the namespace with the most entries loses those that are repeated and small.
pub const TRASH_ENTRIES_KEPT: usize = 1_000;

/// What the trash may take of one resource.
#[derive(Clone, Debug)]
pub enum Limit {
    /// Of a volume that stores these shards, counted from 0.
    Disk {
        /// The shards whose trash counts.
        shards: Vec<usize>,
        /// The most that their trash may take together.
        bytes: u64,
    },
    /// Of the memory of a broker.
    Memory {
        /// The most that the trash may take.
        bytes: u64,
    },
    /// The number of entries that may stay.
    Entries(u64),
}

impl Limit {
    pub(super) fn all_of(room: &Room, fitting_entries: u64) -> Vec<Self> {
        let disks = room
            .members()
            .iter()
            .map(|member| Self::Disk { shards: member.shards().to_vec(), bytes: member.trash_limit_bytes() });
        let entries = fitting_entries.min(TRASH_ENTRIES_KEPT as u64);
        let others = [Self::Memory { bytes: room.memory_bytes() }, Self::Entries(entries)];
        disks.chain(others).collect()
    }

    fn name(&self) -> &'static str {
        match self {
            Self::Disk { .. } => "disk",
            Self::Memory { .. } => "memory",
            Self::Entries(_) => "entries",
        }
    }

    fn most(&self) -> u64 {
        let (Self::Disk { bytes: most, .. } | Self::Memory { bytes: most } | Self::Entries(most)) = self;
        *most
    }

    fn taken_by(&self, held: &TrashUsage) -> u64 {
        match self {
            Self::Disk { shards, .. } => shards.iter().filter_map(|shard| held.disk_bytes.get(*shard)).sum(),
            Self::Memory { .. } => held.memory_bytes as u64,
            Self::Entries(_) => 1,
        }
    }

    /// The entries that must go so that the others are within it.
    fn choose<'a>(&self, kept: &[&'a TrashUsage]) -> Vec<&'a TrashUsage> {
        let mut sum: u64 = kept.iter().map(|held| self.taken_by(held)).sum();
        if sum <= self.most() {
            return Vec::new();
        }
        let mut by_tenant: BTreeMap<_, (u64, Vec<&TrashUsage>)> = BTreeMap::new();
        for held in kept {
            let (taken, entries) = by_tenant.entry(held.tenant()).or_default();
            *taken += self.taken_by(held);
            entries.push(held);
        }
        by_tenant.values_mut().for_each(|(_, entries)| sort_by_worth(entries));
        let mut chosen = Vec::new();
        while sum > self.most()
            && let Some((taken, entries)) = by_tenant.values_mut().max_by_key(|(taken, _)| *taken)
            && let Some(least) = entries.pop()
        {
            *taken -= self.taken_by(least);
            sum -= self.taken_by(least);
            chosen.push(least);
        }
        chosen.reverse();
        chosen.retain(|held| {
            let fits = sum + self.taken_by(held) <= self.most();
            sum += if fits { self.taken_by(held) } else { 0 };
            !fits
        });
        chosen
    }
}

/// Puts the entries of a namespace last that are least likely to be missed, and of equal ones the oldest, which has the least time left.
///
/// An entry is worth its messages, divided by the square of the entries of its name. So a habit counts for less than a single slip even if it
/// removes more each time, while a large purge that was repeated once still outlasts the temporary queues of a test suite.
fn sort_by_worth(entries: &mut [&TrashUsage]) {
    let mut repeats = BTreeMap::<&str, u128>::new();
    for held in entries.iter().copied() {
        *repeats.entry(&held.entry.queue.name).or_default() += 1;
    }
    let worth = |held: &TrashUsage| match held.is_complete {
        true => (u128::from(held.messages) << 64) / repeats[&*held.entry.queue.name].pow(2),
        // The shard that has yet to report it may hold any number of messages.
        false => u128::MAX,
    };
    entries.sort_by_cached_key(|held| Reverse((worth(held), held.entry.id)));
}

/// The entries that must go so that the others fit, each with what is short.
pub fn evictions<'a>(all: &'a [TrashUsage], limits: &[Limit]) -> Vec<(&'a TrashUsage, &'static str)> {
    let (mut kept, mut evicted) = (Vec::from_iter(all), BTreeMap::new());
    for limit in limits {
        evicted.extend(limit.choose(&kept).into_iter().map(|held| (held.entry.id, (held, limit.name()))));
        kept.retain(|held| !evicted.contains_key(&held.entry.id));
    }
    evicted.into_values().collect()
}
