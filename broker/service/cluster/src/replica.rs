//! What the service reads from this broker's replicas. Only this module runs code on the driver's thread.
//!
//! That thread also sends the heartbeats, so each method says what bounds one query. The driver serves requests between two queries.
//! A replica may lag: a caller that needs the present catches up first.

#![expect(clippy::disallowed_methods)]

mod memory;
mod places;
mod queues;
mod space;
mod trash;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::AtomicU64;

use cmq_engine::attributes::QueueId;
use cmq_engine::catalogue::{Catalogue, User};
use cmq_engine::shard::Shard;
use cmq_replication::driver::Driver;
use cmq_replication::figures::{DriverFigures, SURVEY_QUEUES, Standing, SurveyCursor, SurveyPage};
use cmq_replication::leadership::pulse::Pulse;
use cmq_replication::membership::upgrade::EngineWait;
use cmq_replication::runtime::{NodeHandle, QUERIES_MAX, QueryError, Token};
use cmq_replication::{GroupId, NodeId};
use tokio::sync::Semaphore;

pub use memory::Creation;
pub use places::Holdings;
pub use queues::{BlockedGroups, QueueReading};
pub(crate) use space::{Space, VolumeReading};
pub use trash::{LaneUsage, TrashUsage};

/// Queues times shards in one query.
const QUEUE_PARTS_PER_QUERY: usize = 16_384;

type Queried<T> = Result<T, QueryError>;

/// Bounded queries of this broker's replicas. Each fails if the driver has too many of them, hangs or stops.
#[derive(Debug)]
pub struct Replica {
    node: NodeHandle,
    /// Queries that clients can cause in any number wait here, so that they leave places for metrics.
    client_queries: Semaphore,
    /// How many [`Creation`]s there are.
    creations: Arc<AtomicU64>,
    /// See [`Replica::queues_max`].
    queues_max: AtomicU64,
}

/// The members of the cluster.
pub struct Members {
    /// Empty for a broker that runs alone.
    pub(crate) standings: Vec<Standing>,
    /// What each one last reported of itself, and how many milliseconds ago.
    pub(crate) pulses: BTreeMap<NodeId, (Pulse, u64)>,
    pub(crate) is_settled: bool,
    /// Whether some group still has the vote of a volume that was replaced.
    pub has_lost_voter: bool,
    /// None: the catalogue is not here.
    pub(crate) replication_factor: Option<u8>,
}

impl Members {
    /// Whether a node was removed, and no group needs its vote any more.
    pub fn has_released(&self, node: NodeId) -> bool {
        let is_needed = |it: &Standing| it.seat.node() == node && (it.seat.is_wanted || it.votes > 0);
        !self.standings.is_empty() && !self.standings.iter().any(is_needed)
    }
}

/// These look at the catalogue's header, or once at each group and member.
impl Replica {
    pub(crate) fn new(node: NodeHandle) -> Self {
        let client_queries = Semaphore::new(QUERIES_MAX / 4);
        Self { node, client_queries, creations: Arc::default(), queues_max: AtomicU64::new(u32::MAX.into()) }
    }

    /// The catalogue's engine version, and what a newer one waits for.
    pub(crate) async fn engine(&self) -> Queried<(u32, Option<EngineWait>)> {
        self.node.query(|driver| driver.engine()).await
    }

    /// Whether the catalogue is under an engine version, or a newer one.
    pub async fn catalogue_has_reached(&self, version: u32) -> Queried<bool> {
        Ok(self.engine().await?.0 >= version)
    }

    /// Whether the shards are too. They follow the catalogue a moment later.
    pub async fn all_groups_have_reached(&self, version: u32) -> Queried<bool> {
        self.node.query(move |driver| driver.has_reached_engine(version)).await
    }

    /// The members that do not know an engine version, or are not there.
    pub(crate) async fn members_without_engine(&self, version: u32) -> Queried<Vec<NodeId>> {
        self.node.query(move |driver| driver.engine_wait(version).members).await
    }

    /// Whether this broker does the work that only one of a cluster may do.
    pub async fn leads_catalogue(&self) -> Queried<bool> {
        self.node.query(|driver| driver.serves(GroupId::CATALOGUE)).await
    }

    /// Whether this broker's volume is at its limit.
    pub async fn is_throttled(&self) -> Queried<bool> {
        self.node.query(Driver::is_throttled).await
    }

    /// None: the catalogue is not here.
    pub(crate) async fn cluster_id(&self) -> Queried<Option<u128>> {
        self.node.query(|driver| driver.catalogue().map(Catalogue::cluster_id)).await
    }

    /// The stored users of one queue or topic, which are few.
    pub async fn users(&self, queue: QueueId) -> Queried<Vec<User>> {
        let _permit = self.client_queries.acquire().await;
        self.node
            .query(move |driver| driver.catalogue().map(|it| it.users(queue).to_vec()).unwrap_or_default())
            .await
    }

    /// The members as this broker knows them. It asks no other broker.
    pub async fn members(&self) -> Queried<Members> {
        let own = self.node.id();
        let read = move |driver: &Driver<Token>| {
            let (standings, is_settled) = driver.membership();
            let nodes = standings.iter().map(|standing| standing.seat.node()).chain([own]);
            Members {
                pulses: nodes.filter_map(|node| Some((node, driver.node_status(node)?))).collect(),
                standings,
                is_settled,
                has_lost_voter: driver.has_lost_voter(),
                replication_factor: driver.catalogue().map(Catalogue::replication_factor),
            }
        };
        self.node.query(read).await
    }

    /// The term of each group, the catalogue first. None: it has no leader.
    pub async fn terms(&self) -> Queried<Vec<Option<u64>>> {
        let read = |driver: &Driver<Token>| {
            let groups = driver.leaders().into_iter().zip(driver.figures().groups);
            groups.map(|(leader, group)| leader.map(|_| group.term)).collect()
        };
        self.node.query(read).await
    }

    /// None: there is no such group.
    pub async fn applied_index(&self, group: GroupId) -> Queried<Option<u64>> {
        self.node.query(move |driver| driver.hash(group).map(|(index, _)| index)).await
    }

    /// The figures of the driver and of each group.
    pub async fn figures(&self) -> Queried<DriverFigures> {
        self.node.query(|driver| driver.figures()).await
    }

    /// The time of day by the clocks of most brokers.
    pub async fn time_of_day_ms(&self) -> Queried<u64> {
        // A query sees the time of the turn before it, and causes the next one.
        let read = || self.node.query(|driver| driver.time_of_day_ms());
        _ = read().await;
        read().await
    }

    /// No stored message is newer. The clock of this broker may be behind those of the leaders.
    pub async fn newest_stamp_ms(&self) -> Queried<u64> {
        self.node
            .query(|driver| driver.shard_machines().map(|shard| shard.stamp_ms()).fold(0, u64::max))
            .await
    }

    /// When the next delay, lease or retention of any queue ends.
    pub async fn next_due_ms(&self) -> Queried<Option<u64>> {
        self.node.query(|driver| driver.shard_machines().filter_map(|shard| shard.next_due_ms()).min()).await
    }
}

/// These go in pages.
impl Replica {
    /// [`SURVEY_QUEUES`] queues of one shard.
    pub async fn survey(&self, from: SurveyCursor) -> Queried<SurveyPage> {
        self.node.query(move |driver| driver.survey(from)).await
    }

    /// Reads something of each shard, in order. `read` may visit each queue and each entry of the trash. A query takes
    /// [`QUEUE_PARTS_PER_QUERY`] of these, or one shard.
    async fn read_shards<R: Send + 'static>(
        &self,
        read: fn(&Shard, Option<&Catalogue>) -> R,
    ) -> Queried<Vec<R>> {
        let sizes = self.node.query(|driver| {
            let entries =
                driver.catalogue().map_or(0, |it| it.queues().size_hint().0 + it.trash().size_hint().0);
            (driver.shard_machines().count(), entries)
        });
        let (shards, entries) = sizes.await?;
        let (mut all, page_size) = (Vec::new(), QUEUE_PARTS_PER_QUERY.div_ceil(entries.max(1)));
        for first in (0..shards).step_by(page_size) {
            let page = self.node.query(move |driver| {
                let page = driver.shard_machines().skip(first).take(page_size);
                Vec::from_iter(page.map(|shard| read(shard, driver.catalogue())))
            });
            all.extend(page.await?);
        }
        Ok(all)
    }

    /// Reads something of each key, in order. `read` may visit each shard once.
    async fn read_each<K: Clone + Send + 'static, R: Send + 'static>(
        &self,
        keys: &[K],
        read: impl Fn(&Driver<Token>, K) -> R + Copy + Send + 'static,
    ) -> Queried<Vec<R>> {
        self.read_pages(keys, QUEUE_PARTS_PER_QUERY, read).await
    }

    /// As [`Replica::read_each`], with [`SURVEY_QUEUES`] keys in one query at most, and `parts_max` keys times shards.
    async fn read_pages<K: Clone + Send + 'static, R: Send + 'static>(
        &self,
        keys: &[K],
        parts_max: usize,
        read: impl Fn(&Driver<Token>, K) -> R + Copy + Send + 'static,
    ) -> Queried<Vec<R>> {
        let mut all = Vec::with_capacity(keys.len());
        while all.len() < keys.len() {
            let next = Vec::from_iter(keys[all.len()..].iter().take(SURVEY_QUEUES).cloned());
            let page = self.node.query(move |driver| {
                let size = (parts_max / driver.shard_machines().count().max(1)).max(1);
                Vec::from_iter(next.into_iter().take(size).map(|key| read(driver, key)))
            });
            all.extend(page.await?);
        }
        Ok(all)
    }
}
