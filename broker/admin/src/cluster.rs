//! `GET /api/v1/cluster`.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// The cluster as one broker sees it. That needs no quorum.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Cluster {
    /// Whether the broker runs without `--peers` and `--join`.
    pub alone: bool,
    /// The number of shards.
    pub shards: u16,
    /// How many members store each message.
    pub replication_factor: u8,
    /// Whether the catalogue has a reachable leader. Without one, no queue can be created or changed.
    pub catalogue_has_leader: bool,
    /// Shards without a reachable leader. Their part of all counts may be stale.
    pub leaderless_shards: Vec<u16>,
    /// Whether no membership change is in progress.
    pub settled: bool,
    /// All members, reachable or not.
    pub members: Vec<ClusterMember>,
}

/// One broker of the cluster.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct ClusterMember {
    /// A short name for people, such as that of its pod.
    pub name: String,
    /// Its peer address; empty if it runs alone.
    pub address: String,
    /// Its zone; empty if unknown.
    pub zone: String,
    /// Its Raft id.
    pub node: u64,
    /// Whether this response is from it.
    pub answering: bool,
    /// Whether it was heard in the last three seconds.
    pub reachable: bool,
    /// The time since it was heard; null if the responding broker never heard it.
    pub silent_ms: Option<u64>,
    /// Whether it leads the catalogue.
    pub leads_catalogue: bool,
    /// The shards that it leads.
    pub leads_shards: Vec<u16>,
    /// How many shards it stores the messages of.
    pub holds: u16,
    /// How many shards it has yet to backfill.
    pub fills: u16,
    /// What it reports of itself; null while it is unreachable.
    pub health: Option<MemberHealth>,
}

/// What a member reports to the others every second.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct MemberHealth {
    /// Whether its volume has space for more messages.
    pub takes_sends: bool,
    /// Whether it has found corrupt data.
    pub damaged: bool,
    /// Whether it is far behind a leader, or cut off.
    pub lags: bool,
    /// The median time of its recent disk syncs.
    pub sync_ms: u64,
    /// Free space on its volume; null if it does not report it.
    pub free_bytes: Option<u64>,
    /// The size of its volume; null if it does not report it.
    pub volume_bytes: Option<u64>,
}
