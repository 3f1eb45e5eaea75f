//! What the members have reported of their volumes, and what messages take there.

use std::collections::{BTreeMap, BTreeSet};

use cmq_engine::catalogue::Catalogue;
use cmq_engine::shard::Shard;
use cmq_replication::NodeId;
use cmq_replication::driver::Driver;
use cmq_replication::leadership::pulse::{DiskState, PRESENT_MS};
use cmq_replication::runtime::Token;

use super::{QUEUE_PARTS_PER_QUERY, Queried, Replica};

/// What a message takes on disk beside its body, about. It also stands in for bodies whose bytes are not counted, as after a repair.
const MESSAGE_OVERHEAD_BYTES: u64 = 64;

/// What a member has last reported of its volume, and what its shards hold now.
#[derive(Clone, Debug, Default)]
pub(crate) struct VolumeReading {
    pub(crate) node: NodeId,
    pub(crate) shards: Vec<usize>,
    pub(crate) is_present: bool,
    pub(crate) is_full: bool,
    pub(crate) free_bytes: u64,
    pub(crate) total_bytes: u64,
    pub(crate) live_bytes: u64,
    pub(crate) trash_bytes: u64,
}

impl Replica {
    /// The volume of each member that stores messages, and the state memory that live messages leave. A query sums up
    /// [`QUEUE_PARTS_PER_QUERY`] parts of queues, or one shard.
    pub(crate) async fn space(&self) -> Queried<(Vec<VolumeReading>, u64)> {
        let own = self.node.id();
        let first_look = self.node.query(move |driver| {
            let used: usize = driver.shard_machines().map(|shard| shard.sizes().memory_bytes).sum();
            let memory_bytes = driver.figures().state_budget_bytes.saturating_sub(used) as u64;
            let entries =
                driver.catalogue().map_or(0, |it| it.queues().size_hint().0 + it.trash().size_hint().0);
            (read_members(driver, own), memory_bytes, driver.shard_machines().count(), entries)
        });
        let (mut readings, memory_bytes, shards, entries) = first_look.await?;
        let (mut stored, page_size) = (Vec::new(), QUEUE_PARTS_PER_QUERY.div_ceil(entries.max(1)));
        for first in (0..shards).step_by(page_size) {
            let page = self.node.query(move |driver| {
                let page = driver.shard_machines().skip(first).take(page_size);
                Vec::from_iter(page.map(|shard| read_shard(shard, driver.catalogue())))
            });
            stored.extend(page.await?);
        }
        for reading in &mut readings {
            for (live_bytes, trash_bytes) in reading.shards.iter().filter_map(|shard| stored.get(*shard)) {
                reading.live_bytes += live_bytes;
                reading.trash_bytes += trash_bytes;
            }
        }
        Ok((readings, memory_bytes))
    }
}

/// About what messages take on a volume.
pub(super) fn disk_bytes(messages: u64, body_bytes: u64) -> u64 {
    body_bytes + messages * MESSAGE_OVERHEAD_BYTES
}

/// A shard that has no holders yet is this broker's.
fn read_members(driver: &Driver<Token>, own: NodeId) -> Vec<VolumeReading> {
    let mut held: BTreeMap<NodeId, Vec<usize>> = BTreeMap::new();
    for (at, shard) in (1..).take(driver.shard_machines().count()).enumerate() {
        let holders = driver.catalogue().into_iter().flat_map(|catalogue| catalogue.holders(shard));
        let mut nodes = BTreeSet::from_iter(holders.map(|seat| seat.node()));
        nodes.extend(nodes.is_empty().then_some(own));
        nodes.into_iter().for_each(|node| held.entry(node).or_default().push(at));
    }
    let read = |(node, shards)| {
        let (pulse, silent_ms) = driver.node_status(node)?;
        let (space, is_full) = (pulse.space?, pulse.disk != DiskState::HasRoom);
        let (free_bytes, total_bytes, is_present) =
            (space.free_bytes, space.total_bytes, silent_ms < PRESENT_MS);
        Some(VolumeReading {
            node,
            shards,
            is_present,
            is_full,
            free_bytes,
            total_bytes,
            ..VolumeReading::default()
        })
    };
    held.into_iter().filter_map(read).collect()
}

/// The bytes of its live messages and of its trash. The catalogue says what is in the trash, so an eviction counts before shards hear of it.
fn read_shard(shard: &Shard, catalogue: Option<&Catalogue>) -> (u64, u64) {
    let (messages, body_bytes) = shard.live_bodies();
    let (mut live_bytes, mut trash_bytes) = (disk_bytes(messages, body_bytes), 0);
    for entry in catalogue.into_iter().flat_map(Catalogue::trash) {
        let bytes = shard.trashed(entry.epoch()).map_or(0, |part| disk_bytes(part.messages, part.bytes));
        *(if entry.returns_to.is_some() { &mut live_bytes } else { &mut trash_bytes }) += bytes;
    }
    (live_bytes, trash_bytes)
}
