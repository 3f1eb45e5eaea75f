//! A volume opened for looking: files, rows and state machines, with everything that is wrong with them.

use std::collections::BTreeMap;
use std::path::Path;

use cmq_base::output::Progress;
use cmq_engine::attributes::{QueueAttributes, QueueId};
use cmq_engine::browse::{BrowseBounds, Place, Visited};
use cmq_engine::chunk::{ChunkKey, Pages};
use cmq_engine::limits::CHUNK_MESSAGES;
use cmq_engine::shard::Shard;
use cmq_peers as peers;
use cmq_replication::offline::{Damage, GroupImage, shards};
use cmq_replication::{GroupId, NodeId};
use cmq_storage::StoreError;
use cmq_storage::disk::DiskStore;
use cmq_storage::offline::{Guard, Image, Survey, check_not_half_repaired, format1, restoring};

/// What a volume holds.
#[derive(Debug)]
pub struct Volume {
    /// The node whose volume it is.
    pub node: NodeId,
    /// What its files say.
    pub survey: Survey,
    /// Its rows.
    pub image: Image,
    /// The catalogue and the shards, in order.
    pub groups: Vec<GroupImage>,
    /// What is wrong with rows that belong to no group.
    pub damage_found: Vec<Damage>,
    guard: Guard,
}

impl Volume {
    /// Opens the volume in `dir`, by a copy under `scratch`.
    ///
    /// # Errors
    /// When a process uses it, a newer program wrote it, or nothing of it can be read.
    pub fn open(dir: &Path, scratch: &Path) -> Result<Self, StoreError> {
        Self::read(dir, scratch, Guard::take(dir)?)
    }

    /// Frees what was read, and keeps the lock.
    pub fn close(self) -> Guard {
        self.guard
    }

    /// As [`Volume::open`], for who has the lock already.
    ///
    /// # Errors
    /// As there.
    pub fn read(dir: &Path, scratch: &Path, guard: Guard) -> Result<Self, StoreError> {
        format1::refuse(dir)?;
        let _progress = Progress::start("reading the volume");
        if restoring(dir).exists() {
            return Err(StoreError::HalfRestored(dir.display().to_string()));
        }
        check_not_half_repaired(dir)?;
        let survey = Survey::of(dir)?;
        if !survey.has_database {
            let detail = match survey.synced() {
                _ if DiskStore::has_aside(dir) => {
                    "its data was set aside: start the broker, and it gets that of the others. The old data is in the directory `replaced`"
                        .to_owned()
                }
                0 => "no broker has stored anything in it".to_owned(),
                synced => {
                    format!("the database is gone, {synced} batches had been durable: only a backup helps")
                }
            };
            return Err(StoreError::Io("open the data directory", format!("{}: {detail}", dir.display())));
        }
        let image = Image::open(dir, scratch, &survey)?;
        let mut damage_found = Vec::new();
        let (shards, damage) = shards(&image);
        damage_found.extend(damage);
        let catalogue = GroupImage::read(&image, GroupId::CATALOGUE, &BTreeMap::new())?;
        let attributes: BTreeMap<QueueId, QueueAttributes> =
            catalogue.queues().map(|entry| (entry.id, entry.attributes.clone())).collect();
        let read = |id| GroupImage::read(&image, GroupId(id), &attributes);
        let groups =
            std::iter::once(Ok(catalogue)).chain((1..=shards).map(read)).collect::<Result<_, _>>()?;
        // Who needs the number for certain asks for it again, and gets the error.
        let node = peers::node_of(dir).ok().flatten().unwrap_or(1);
        Ok(Self { node, survey, image, groups, damage_found, guard })
    }

    /// The catalogue.
    pub fn catalogue(&self) -> &GroupImage {
        &self.groups[0]
    }

    /// The messages of all queues that are ready, in flight or delayed.
    pub(crate) fn messages(&self) -> u64 {
        let shards = self.shards().iter().filter_map(GroupImage::shard);
        let counts =
            shards.flat_map(|shard| self.catalogue().queues().filter_map(|queue| shard.counts(queue.id)));
        counts.map(|counts| counts.active + counts.in_flight + counts.delayed).sum()
    }

    /// The shards.
    pub fn shards(&self) -> &[GroupImage] {
        &self.groups[1..]
    }
}

/// Whether a chunk of a live queue has expired or discarded messages: a walk through only those would read its lane.
pub(crate) fn is_in_trash_lane(group: &GroupImage, chunk: &ChunkKey) -> bool {
    let visited = Visited { expired: true, discarded: true, ..Visited::NONE };
    let bounds = BrowseBounds { found_max: 1, looks_max: usize::MAX, pages_max: 1, lane: Some(chunk.lane) };
    let from = Place { lane: chunk.lane, sequence: chunk.number * CHUNK_MESSAGES };
    let pages = Pages::default();
    let walk =
        |shard: &Shard| shard.browse(chunk.queue.queue, None, from, visited, bounds, &pages, &mut |_| false);
    group.shard().and_then(walk).is_some_and(|step| step.pages.contains(chunk))
}
