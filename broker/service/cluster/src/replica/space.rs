//! What the members have reported of their volumes, and what messages take there.

use std::collections::{BTreeMap, BTreeSet};

use cmq_engine::catalogue::{Catalogue, Layout};
use cmq_engine::message::QueueEpoch;
use cmq_engine::shard::{Shard, TrashLanes};
use cmq_replication::NodeId;
use cmq_replication::driver::Driver;
use cmq_replication::leadership::pulse::{DiskState, PRESENT_MS};
use cmq_replication::runtime::Token;

use super::{Queried, Replica};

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

/// One look at the whole cluster.
#[derive(Debug, Default)]
pub(crate) struct Space {
    /// Of each member that stores messages.
    pub(crate) volumes: Vec<VolumeReading>,
    /// The part of the state memory that live messages leave.
    pub(crate) memory_bytes: u64,
    /// What the trash lanes hold beyond their peaks.
    pub(crate) excess_bytes: u64,
}

/// What the messages of a shard take on each of its volumes.
#[derive(Default)]
pub(crate) struct Stored {
    pub(crate) live_bytes: u64,
    pub(crate) trash_bytes: u64,
    excess_bytes: u64,
}

impl Replica {
    /// Who is to store each shard, and what each one takes. It reads the shards in pages.
    pub(crate) async fn backlog(&self) -> Queried<(Layout, Vec<Stored>)> {
        let layout = self.node.query(|driver| driver.catalogue().map(Catalogue::layout)).await?;
        Ok((layout.unwrap_or_default(), self.read_shards(read_shard).await?))
    }

    /// It reads the shards in pages.
    pub(crate) async fn space(&self) -> Queried<Space> {
        let own = self.node.id();
        let first_look = self.node.query(move |driver| {
            let used: usize = driver.shard_machines().map(|shard| shard.sizes().memory_bytes).sum();
            (read_members(driver, own), driver.figures().state_budget_bytes.saturating_sub(used) as u64)
        });
        let (mut volumes, memory_bytes) = first_look.await?;
        let stored = self.read_shards(read_shard).await?;
        for volume in &mut volumes {
            for part in volume.shards.iter().filter_map(|shard| stored.get(*shard)) {
                volume.live_bytes += part.live_bytes;
                volume.trash_bytes += part.trash_bytes;
            }
        }
        Ok(Space { volumes, memory_bytes, excess_bytes: stored.iter().map(|part| part.excess_bytes).sum() })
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

/// The catalogue says which epochs are in the trash, so an eviction counts before shards hear of it.
fn read_shard(shard: &Shard, catalogue: Option<&Catalogue>) -> Stored {
    let (messages, body_bytes) = shard.live_bodies();
    let mut stored = Stored { live_bytes: disk_bytes(messages, body_bytes), ..Stored::default() };
    for (_, lanes) in kept_trash_lanes(shard, catalogue) {
        stored.trash_bytes += lane_bytes(&lanes);
        stored.excess_bytes += excess_bytes(&lanes);
    }
    for entry in catalogue.into_iter().flat_map(Catalogue::trash) {
        let Some(part) = shard.trashed(entry.epoch()) else { continue };
        let sum = if entry.returns_to.is_some() { &mut stored.live_bytes } else { &mut stored.trash_bytes };
        *sum += disk_bytes(part.messages, part.bytes);
    }
    stored
}

/// The trash lanes of live queues, and of the entries that the catalogue still has.
pub(super) fn kept_trash_lanes(
    shard: &Shard,
    catalogue: Option<&Catalogue>,
) -> Vec<(QueueEpoch, TrashLanes)> {
    let live = shard.all_trash_lanes().filter(|(epoch, _)| shard.epoch(epoch.queue) == Some(*epoch));
    let entries = catalogue.into_iter().flat_map(Catalogue::trash).map(|entry| entry.epoch());
    live.chain(entries.map(|epoch| (epoch, shard.trash_lanes(epoch)))).collect()
}

/// About what trash lanes take on a volume.
pub(super) fn lane_bytes(lanes: &TrashLanes) -> u64 {
    disk_bytes(lanes.expired + lanes.discarded, lanes.bytes)
}

/// The part of it that is beyond their peak, which counts only bodies.
pub(super) fn excess_bytes(lanes: &TrashLanes) -> u64 {
    let beyond = u128::from(lanes.bytes.saturating_sub(lanes.peak_bytes));
    (u128::from(lane_bytes(lanes)) * beyond / u128::from(lanes.bytes.max(1))) as u64
}
