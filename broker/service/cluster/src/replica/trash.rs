//! What removals have left: the entries and lanes of the trash, and the queues that the shards remember as deleted.

use std::collections::BTreeMap;
use std::sync::Arc;

use cmq_admin::trash::TrashKind;
use cmq_engine::attributes::QueueId;
use cmq_engine::catalogue::{Catalogue, Role, TrashCause, TrashEntry};
use cmq_engine::ledger::{Removals, Tally};
use cmq_engine::message::DeliveryId;
use cmq_engine::shard::{Shard, TrashLanes, Trashed};
use cmq_engine::version::TAKE_SINCE;
use cmq_replication::GroupId;
use cmq_replication::driver::Driver;
use cmq_replication::runtime::Token;

use super::queues::all_removals;
use super::space::{disk_bytes, excess_bytes, kept_trash_lanes, lane_bytes};
use super::{Queried, Replica};
use crate::grants::subscriber_namespace;

/// An entry of the trash, with what the shards hold of it.
#[derive(Clone, Debug)]
pub struct TrashUsage {
    /// What the catalogue knows of it.
    pub entry: Arc<TrashEntry>,
    /// Its messages on all shards, in whatever state.
    pub messages: u64,
    /// The bytes of their bodies.
    pub bytes: u64,
    /// The expired and discarded messages in its trash lanes, which are not among `messages`.
    pub lane_messages: u64,
    /// What it takes with its trash lanes on the volumes of each shard's holders, from shard 1 on.
    pub disk_bytes: Vec<u64>,
    /// What it takes of the state memory.
    pub memory_bytes: usize,
    /// Whether every shard has heard of it. Until then it may hold more.
    pub is_complete: bool,
}

/// The trash lanes of one epoch on one shard.
#[derive(Clone, Copy, Debug)]
pub struct LaneUsage {
    /// Counted from 0.
    pub shard: usize,
    /// What they take on each volume of that shard.
    pub disk_bytes: u64,
    /// The part of it that is beyond the most that the queue held while they filled.
    pub excess_bytes: u64,
    /// When the messages of their oldest segment were removed.
    pub removed_ms: u64,
    /// The removal of this place drops that segment.
    pub oldest: DeliveryId,
}

impl LaneUsage {
    /// The group of its shard.
    pub fn group(&self) -> GroupId {
        GroupId(self.shard as u16 + 1)
    }
}

/// A queue, hidden or not, that held messages when it was deleted.
pub struct DeletedQueue {
    /// Its stored name and its tenant. None: the catalogue has forgotten it.
    pub known_as: Option<(String, Option<String>)>,
    pub messages: u64,
    pub at_ms: u64,
}

impl Replica {
    /// The undo time in seconds, and the messages that were evicted, from the catalogue's header. None: the catalogue is not here.
    pub async fn trash_header(&self) -> Queried<Option<(u32, Tally)>> {
        let _permit = self.client_queries.acquire().await;
        let read = |driver: &Driver<Token>| {
            let catalogue = driver.catalogue()?;
            Some((catalogue.trash_seconds(), catalogue.trash_evictions()))
        };
        self.node.query(read).await
    }

    /// The entries that are wanted. One query copies a pointer to each entry, and the shards are read in pages.
    pub async fn trash(&self, is_wanted: impl Fn(&TrashEntry) -> bool) -> Queried<Vec<TrashUsage>> {
        let _permit = self.client_queries.acquire().await;
        let all = self
            .node
            .query(|it| Vec::from_iter(it.catalogue().into_iter().flat_map(Catalogue::trash).cloned()));
        let mut entries = all.await?;
        entries.retain(|entry| is_wanted(entry));
        self.read_each(&entries, usage).await
    }

    /// The trash lanes of all queues and entries. It reads the shards in pages.
    pub async fn trash_lanes(&self) -> Queried<Vec<LaneUsage>> {
        let shards = self.read_shards(kept_trash_lanes).await?;
        let usage = |shard, lanes: TrashLanes| {
            let (disk_bytes, excess_bytes) = (lane_bytes(&lanes), excess_bytes(&lanes));
            let oldest = lanes.oldest?;
            Some(LaneUsage {
                shard,
                disk_bytes,
                excess_bytes,
                removed_ms: oldest.removed_ms,
                oldest: oldest.end,
            })
        };
        let all = shards.into_iter().enumerate();
        Ok(all
            .flat_map(|(shard, all)| all.into_iter().filter_map(move |(_, lanes)| usage(shard, lanes)))
            .collect())
    }

    /// The shards that keep expired and discarded messages, but not for so many seconds. It looks once at each shard.
    pub(crate) async fn shards_with_other_undo_time(&self, seconds: u32) -> Queried<Vec<GroupId>> {
        let read = move |driver: &Driver<Token>| {
            let differs =
                |shard: &Shard| shard.engine().number >= TAKE_SINCE && shard.trash_seconds() != seconds;
            let shards = (1..).zip(driver.shard_machines());
            shards.filter(|(_, shard)| differs(shard)).map(|(number, _)| GroupId(number)).collect()
        };
        self.node.query(read).await
    }

    /// Each shard remembers only its latest few. The removals of all queues are of the same moment, so each deletion in them has a name.
    pub async fn deleted_queues(&self) -> Queried<(BTreeMap<QueueId, DeletedQueue>, Removals)> {
        let read = |driver: &Driver<Token>| {
            let mut all = BTreeMap::new();
            for part in driver.shard_machines().flat_map(|shard| shard.deleted_queues()) {
                let deleted = all.entry(part.queue).or_insert_with(|| {
                    let removed =
                        driver.catalogue().and_then(|catalogue| catalogue.removed_queue(part.queue));
                    let known_as = removed.map(|(name, tenant)| (name.into(), tenant.map(Into::into)));
                    DeletedQueue { known_as, messages: 0, at_ms: part.at_ms }
                });
                deleted.messages += part.messages;
            }
            (all, all_removals(driver))
        };
        self.node.query(read).await
    }
}

fn usage(driver: &Driver<Token>, entry: Arc<TrashEntry>) -> TrashUsage {
    let shards = driver.catalogue().map_or(0, |catalogue| usize::from(catalogue.shards()));
    let (parts, lanes): (Vec<Trashed>, Vec<TrashLanes>) = driver
        .shard_machines()
        .map(|shard| (shard.trashed(entry.epoch()).unwrap_or_default(), shard.trash_lanes(entry.epoch())))
        .unzip();
    let on_disk = |(part, lanes): (&Trashed, _)| disk_bytes(part.messages, part.bytes) + lane_bytes(lanes);
    TrashUsage {
        messages: parts.iter().map(|part| part.messages).sum(),
        bytes: parts.iter().map(|part| part.bytes).sum(),
        lane_messages: lanes.iter().map(|lanes| lanes.expired + lanes.discarded).sum(),
        disk_bytes: parts.iter().zip(&lanes).map(on_disk).collect(),
        memory_bytes: parts.iter().map(|part| part.memory_bytes).sum(),
        is_complete: driver.shard_machines().filter(|shard| shard.revision() >= entry.id).count() == shards,
        entry,
    }
}

impl TrashUsage {
    /// What was removed.
    pub fn kind(&self) -> TrashKind {
        match (&self.entry.queue.role, self.entry.cause) {
            (Role::Queue, TrashCause::Purged) => TrashKind::PurgedQueue,
            (Role::Queue, _) => TrashKind::DeletedQueue,
            _ if self.entry.queue.parks_for().is_some() => TrashKind::Parked,
            _ => TrashKind::Backlog,
        }
    }

    /// Of its queue, or `TOPIC/SUBSCRIPTION`.
    pub fn name(&self) -> String {
        let own = || self.entry.queue.name.to_string();
        self.subscription().map_or_else(own, |(topic, name)| format!("{topic}/{name}"))
    }

    /// The namespace that may see and undo it.
    pub fn tenant(&self) -> Option<&str> {
        self.entry.queue.tenant().or_else(|| subscriber_namespace(&self.entry.queue.labels))
    }

    /// The names of the topic and the subscription whose copies it holds.
    pub fn subscription(&self) -> Option<(&str, &str)> {
        let queue = &self.entry.queue;
        queue.name.split_once(':').filter(|_| queue.role != Role::Queue)?.1.split_once(':')
    }
}
