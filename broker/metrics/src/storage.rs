//! How the storage stands: commits, disk space, memory, and how full the log is.

use cmq_storage::ROW_BYTES;
use prometheus::proto::{MetricFamily, MetricType};

use super::families::{counter, family, gauge, gauge_of, histogram};
use super::node::NodeFigures;

pub(super) fn families(figures: &NodeFigures) -> Vec<MetricFamily> {
    let has_room = "Whether the volume has room for more messages.";
    let takes_sends = gauge("cmq_storage_takes_sends", has_room, f64::from(u8::from(figures.takes_sends)));
    let has_damage = "1 if a read or the scrub has found damaged data, and the broker keeps running.";
    let damaged = gauge("cmq_storage_damaged", has_damage, f64::from(u8::from(figures.is_damaged)));
    let Some(pressure) = &figures.pressure else { return vec![takes_sends, damaged] };
    let by_tree = |counts: [usize; 3]| {
        let trees = ["log", "state", "meta"].iter().zip(counts);
        trees.map(|(tree, count)| gauge_of(&[("tree", tree)], count as f64)).collect()
    };
    vec![
        gauge("cmq_storage_disk_bytes", "Bytes of log and tables.", pressure.disk_bytes as f64),
        gauge("cmq_storage_free_bytes", "Free bytes of the volume.", pressure.free_bytes as f64),
        gauge(
            "cmq_storage_reserve_bytes",
            "Free bytes below which sends are refused, so that receives and deletes go on. It rises while a large compaction runs \
             or waits for room.",
            pressure.reserve_bytes as f64,
        ),
        takes_sends,
        gauge(
            "cmq_storage_trash_bytes",
            "About how many bytes of the volume the trash takes: purged, deleted, expired and discarded messages. They give way when \
             live messages need the room.",
            figures.trash_bytes as f64,
        ),
        gauge("cmq_storage_log_bytes", "Bytes of the log's segments.", pressure.log_bytes as f64),
        gauge(
            "cmq_storage_log_segments",
            "Segments of the log that are in use, out of 16, or 8 on a small volume. Above half, the broker moves the oldest to \
             the tables.",
            pressure.log_segments as f64,
        ),
        gauge("cmq_storage_log_rows", "Rows that are in the log only.", pressure.log_rows as f64),
        counter(
            "cmq_storage_moved_rows_total",
            "Rows that were moved from the log to the tables.",
            pressure.moved_rows as f64,
        ),
        gauge(
            "cmq_storage_active_compactions",
            "Compactions that run now.",
            pressure.active_compactions as f64,
        ),
        family(
            "cmq_storage_table_runs",
            "Sorted runs of tables that wait to be merged, in the tree log, state or meta. At 8, the broker moves no more rows \
             until it has merged some, unless the disk has no room for that.",
            MetricType::GAUGE,
            by_tree(pressure.table_runs),
        ),
        counter(
            "cmq_storage_commits_held_back_total",
            "Commits that waited until rows were moved to the tables.",
            pressure.commits_held_back as f64,
        ),
        counter(
            "cmq_storage_forced_compactions_total",
            "Compactions that the broker forced to free space.",
            pressure.forced_compactions as f64,
        ),
        damaged,
        counter("cmq_storage_scrubs_total", "Passes of the scrub over all files.", pressure.scrubs as f64),
        counter(
            "cmq_storage_scrubbed_bytes_total",
            "Bytes that the scrub has read.",
            pressure.scrubbed_bytes as f64,
        ),
        counter(
            "cmq_storage_durable_batches_total",
            "Batches that are on disk, since the volume was made.",
            pressure.durable_batch as f64,
        ),
        histogram(
            "cmq_storage_commit_seconds",
            "Time of a commit with its sync.",
            &pressure.commit_micros,
            1e-6,
        ),
        histogram("cmq_storage_commit_batches", "Batches in one commit.", &pressure.commit_batches, 1.0),
        histogram("cmq_storage_commit_bytes", "Bytes of rows in one commit.", &pressure.commit_bytes, 1.0),
    ]
}

/// The parts of the memory budget, and what is used of each.
pub(super) fn memory(figures: &NodeFigures) -> Vec<MetricFamily> {
    let (Some(budget), Some(pressure)) = (&figures.memory, &figures.pressure) else { return Vec::new() };
    let driver = &figures.driver;
    let pages: usize = driver.groups.iter().map(|group| group.page_bytes).sum();
    let parts = [
        ("log_index", budget.log_index, pressure.log_rows as u64 * ROW_BYTES),
        ("block_cache", budget.block_cache, pressure.block_cache_bytes),
        ("head_cache", budget.head_cache, driver.body_bytes as u64),
        ("pages", budget.pages, pages as u64),
        ("inbound", budget.inbound, figures.runtime.inbox_bytes as u64),
    ];
    let by_part = |of: fn(&(&str, u64, u64)) -> u64| {
        parts.iter().map(|part| gauge_of(&[("part", part.0)], of(part) as f64)).collect()
    };
    vec![
        family(
            "cmq_memory_budget_bytes",
            "Budget of a part of --memory. The part is log_index, block_cache, head_cache, pages or inbound.",
            MetricType::GAUGE,
            by_part(|part| part.1),
        ),
        family(
            "cmq_memory_used_bytes",
            "Memory that a part of --memory uses.",
            MetricType::GAUGE,
            by_part(|part| part.2),
        ),
    ]
}
