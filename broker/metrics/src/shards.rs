//! What the driver does and how its groups stand.

use cmq_replication::figures::{DriverFigures, GroupFigures};
use cmq_replication::runtime::RuntimeFigures;
use prometheus::proto::{MetricFamily, MetricType};

use super::families::{counter_of, family, gauge, gauge_of, histogram};

/// A figure of a group: its name, its help and where it is.
type Figure = (&'static str, &'static str, fn(&GroupFigures) -> u64);

const FIGURES: [Figure; 14] = [
    ("cmq_shard_leader", "1 if this broker leads the shard. The shard is a number, or catalogue.", |group| {
        u64::from(group.is_serving)
    }),
    ("cmq_shard_changing", "1 while a membership change of the shard is in progress.", |group| {
        u64::from(group.is_changing)
    }),
    (
        "cmq_shard_diverged",
        "1 if another replica had a different state after the same log entry, at any time since this broker started.",
        |group| u64::from(group.has_differed),
    ),
    ("cmq_shard_term", "The Raft term. Every election and every restart begins a new one.", |group| {
        group.term
    }),
    ("cmq_shard_applied_index", "Index of the newest applied log entry.", |group| group.applied),
    ("cmq_shard_unapplied_entries", "Log entries that are not applied yet.", |group| group.unapplied),
    (
        "cmq_shard_log_entries",
        "Log entries since the last checkpoint, which a restart would apply again.",
        |group| group.entries_since_checkpoint,
    ),
    (
        "cmq_shard_log_bytes",
        "Bytes of log entries since the last checkpoint, which a restart would read again.",
        |group| group.bytes_since_checkpoint as u64,
    ),
    ("cmq_shard_waiting_bytes", "Bytes of requests that wait for a log entry.", |group| {
        group.waiting_bytes as u64
    }),
    (
        "cmq_shard_records",
        "Messages with state in memory: in flight, delayed, just returned, or removed from a backlog.",
        |group| group.sizes.records as u64,
    ),
    ("cmq_shard_hidden", "Messages in flight or delayed.", |group| group.sizes.hidden as u64),
    ("cmq_shard_lanes", "Message groups that hold messages, plus a few for each queue.", |group| {
        group.sizes.lanes as u64
    }),
    ("cmq_shard_deduplication_ids", "Deduplication ids in memory.", |group| {
        group.sizes.deduplication_ids as u64
    }),
    ("cmq_shard_removed_queues", "Deleted queues that are not freed yet.", |group| {
        group.sizes.removed_queues as u64
    }),
];

pub(super) fn families(driver: &DriverFigures, runtime: &RuntimeFigures) -> Vec<MetricFamily> {
    let names: Vec<String> = (0..driver.groups.len())
        .map(|at| if at == 0 { "catalogue".to_owned() } else { at.to_string() })
        .collect();
    let mut families: Vec<MetricFamily> = FIGURES
        .iter()
        .map(|(name, help, of)| {
            let metrics = names
                .iter()
                .zip(&driver.groups)
                .map(|(shard, group)| gauge_of(&[("shard", shard)], of(group) as f64));
            family(name, help, MetricType::GAUGE, metrics.collect())
        })
        .collect();
    let refused =
        runtime.refused.iter().map(|(reason, count)| counter_of(&[("reason", reason)], *count as f64));
    let shards = names.iter().zip(&driver.groups);
    let copied = shards.map(|(shard, group)| counter_of(&[("shard", shard)], group.copied_bytes as f64));
    families.extend([
        family(
            "cmq_shard_copied_bytes_total",
            "Bytes that this broker got by snapshots or backfill. It grows while a membership change moves data here.",
            MetricType::COUNTER,
            copied.collect(),
        ),
        gauge(
            "cmq_state_memory_bytes",
            "Estimated memory of delays, message groups, deduplication ids and messages in flight.",
            driver.groups.iter().map(|group| group.sizes.memory_bytes).sum::<usize>() as f64,
        ),
        gauge(
            "cmq_state_memory_limit_bytes",
            "The smallest --state-memory of all members.",
            driver.state_budget_bytes as f64,
        ),
        gauge("cmq_waiting_receives", "Receives that wait for a message, including one for each idle dispatcher of \
            topics.", driver.waiters as f64),
        gauge(
            "cmq_inbox_requests",
            "Requests that wait for the driver's next turn.",
            runtime.inbox_requests as f64,
        ),
        family(
            "cmq_refused_requests_total",
            "Requests that a shard or its leader refused, by reason. Calls for an unknown queue name, and calls to a starting \
             broker, do not count.",
            MetricType::COUNTER,
            refused.collect(),
        ),
        histogram("cmq_driver_turn_seconds", "Time of one turn of the driver, the thread through which every request \
            goes.", &runtime.turn_micros, 1e-6),
        histogram("cmq_log_entry_requests", "Requests in one log entry.", &driver.entry_requests, 1.0),
        histogram("cmq_log_entry_bytes", "Bytes of one log entry.", &driver.entry_bytes, 1.0),
    ]);
    families
}
