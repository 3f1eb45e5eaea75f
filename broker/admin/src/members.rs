//! `GET` and `PUT /api/v1/members`.

use std::collections::BTreeMap;

use cmq_model::memory::QueueMemory;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// The code by which a broker refuses a change for which a member lacks the room or the memory.
pub const DOES_NOT_FIT: &str = "does_not_fit";

/// The brokers that a cluster is to have, all of them.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct MembersRequest<M = Member> {
    /// One at least is there already.
    pub members: Vec<M>,
    /// Shards that the cluster is to have at least; None: as many as it has.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub shards: Option<u16>,
    /// How many members store each message, 3 or 5; None: as many as do now.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub replication_factor: Option<u8>,
    /// The `resources` that new brokers report, by their volumes. One that is left out is taken without a check.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub newcomers: BTreeMap<String, Resources>,
}

/// What a broker has for its part of a cluster.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Resources {
    /// Free space on its volume.
    pub free_bytes: u64,
    /// Its `--state-memory`.
    pub state_memory_bytes: u64,
}

/// One broker of a cluster.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Member {
    /// Its place, 1 to 9; no two have the same.
    pub slot: u8,
    /// Number of its volume, as the broker itself says it: 32 hexadecimal digits.
    pub volume: String,
    /// Its peer address: a host name or IP address, and a port.
    pub address: String,
    /// What it may fail together with, up to 63 bytes; empty: unknown. The copies of a shard are spread over zones.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub zone: String,
}

/// What a broker knows of its cluster.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", default)]
pub struct MembersAnswer {
    /// Number of this broker's own volume.
    pub volume: String,
    /// Number of this broker as a node; 0: it belongs to no cluster yet.
    pub node: u64,
    /// Whether it has data that it does not trust, and waits for the others to take it in anew. `node` is 0 then.
    pub distrusts_data: bool,
    /// The volume that its cluster was founded on; empty while it belongs to none. Brokers with different founders refuse each other.
    pub founder: String,
    /// Whether it founded its cluster by itself and has at most one other member, so that it needs no quorum of others.
    pub sole_founder: bool,
    /// Whether every shard has the members that were ordered, and nothing is on its way.
    pub settled: bool,
    /// Whether a volume was replaced, and the new one does not vote in its place yet. No other member should stop meanwhile.
    pub degraded: bool,
    /// Shards of the cluster; 0 before this broker serves.
    pub shards: u16,
    /// How many members store each message, where there are so many; 0 while no majority answers.
    pub replication_factor: u8,
    /// Those that were ordered, and those that have not left yet.
    pub members: Vec<MemberStatus>,
    /// What this broker has; None: it is of 0.5.0, which takes neither `newcomers` nor `dryRun`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub resources: Option<Resources>,
    /// What queues take of each broker's memory; None: no majority answers, or the broker is of 0.5.0.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub queue_memory: Option<QueueMemory>,
    /// In the response to a change: the members that have to copy messages for it.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub backfills: Vec<Backfill>,
}

/// What a change makes a member copy.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Backfill {
    /// The member.
    pub slot: u8,
    /// About what these messages take on a volume.
    pub bytes: u64,
    /// What its volume can take before it refuses sends; None: it has not said.
    pub room_bytes: Option<u64>,
}

/// How far a member is.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", default)]
pub struct MemberStatus {
    /// Its place.
    pub slot: u8,
    /// Number of its volume.
    pub volume: String,
    /// Its peer address.
    pub address: String,
    /// Its zone; empty: unknown.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub zone: String,
    /// Its number as a node: another one with each volume.
    pub node: u64,
    /// Whether it is to stay.
    pub wanted: bool,
    /// Groups (the catalogue, and each shard) that have its vote. If it leaves: also those that may still give it one.
    pub votes: u16,
    /// Shards in which it votes now; None: the broker that answers is of 0.5.0.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub shard_votes: Option<u16>,
    /// Groups that it only follows.
    pub follows: u16,
    /// Shards whose messages it stores.
    pub holds: u16,
    /// Shards whose messages it has yet to fetch, in order to store them.
    pub fills: u16,
    /// Whether it is the broker that answers, or that broker has heard it in the last three seconds.
    pub reachable: bool,
    /// Whether it leads the catalogue.
    pub leads_catalogue: bool,
    /// The numbers of the shards that it leads.
    pub leads_shards: Vec<u16>,
}
