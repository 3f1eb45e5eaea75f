//! `docs/reference/metrics.md` is generated from the help texts of a running broker. Tests of `cmq` and of the operator write its last sections.

use std::fs;

use super::{Page, project};

pub(super) const PATH: &str = "docs/reference/metrics.md";
const COMMAND: &str = "CMQ_UPDATE=1 cargo test -p cmq-broker --test main documented";
const WORKERS: &str = "\n## Workers\n";

const INTRODUCTION: &str = "\
# Metrics

A broker serves these metrics at `GET /metrics` on its admin port. The [runbooks](../runbooks.md) show how to scrape them, and what to do
about each alert. A counter starts at 0 with the process, unless its description says otherwise.
";

/// Each section with its introduction and the prefixes of its names after `cmq_`. The last one takes the remaining metrics.
const SECTIONS: &[(&str, &str, &str)] = &[
    (
        "Queues",
        "Add the messages of a queue over all brokers, because only one of them counts each message. For an age and for `cmq_queues`, \
         take the largest value. Counters can miss a few log entries when a leader changes. Only the `--metrics-queues` queues with the \
         most messages have their own series. The metrics without the label `queue` cover all queues, and their counters also cover the \
         backlogs of subscriptions.",
        "queue messages oldest sent received empty deleted expired dead_lettered deduplicated",
    ),
    (
        "Topics",
        "Add the counters over all brokers. Every broker shows the gauges of the whole cluster, so take the largest value. \
         `--metrics-queues` also limits how many topics (the oldest) and subscriptions (failing ones, then the fullest) have their own \
         series. The metrics without the label `topic` cover all of them.",
        "topic subscription published delivered failed_deliveries given_up undelivered parked",
    ),
    (
        "Schedules",
        "Every broker shows the same values, so take the largest. `--metrics-queues` limits how many schedules have their own series, \
         and those with the latest misses come first.",
        "schedule",
    ),
    ("Calls", "Each broker counts the calls that it serves.", "api refused waiting inbox http tls"),
    (
        "Shards",
        "Every broker shows the whole size of a shard, so do not add the sizes.",
        "shard log_entry driver",
    ),
    (
        "Access, manifests and quotas",
        "Every broker shows the limit and usage of a quota for the whole cluster, so take the largest value.",
        "access issuer deny audit replay manifests quota",
    ),
    (
        "Storage",
        "If storage does not respond within 5 s, the broker omits its metrics, except `cmq_storage_takes_sends`.",
        "storage memory state_memory",
    ),
    ("Process", "These metrics describe one broker.", ""),
];

/// Asserts that the reference lists exactly the metrics of `page`.
pub(super) fn check(page: &Page) {
    let written = fs::read_to_string(project(PATH)).unwrap();
    let (_, others) = written.split_once(WORKERS).expect("the reference has a section for workers");
    let mut wanted = format!("<!-- Written by `{COMMAND}`. -->\n{INTRODUCTION}");
    for (index, (heading, text, _)) in SECTIONS.iter().enumerate() {
        wanted +=
            &format!("\n## {heading}\n\n{text}\n\n| Name | Type | Labels | Meaning |\n|---|---|---|---|\n");
        for (name, (kind, labels)) in page.families.iter().filter(|(name, _)| section_of(name) == index) {
            let labels = Vec::from_iter(labels.iter().cloned()).join(", ");
            wanted += &format!("| `{name}` | {kind} | {labels} | {} |\n", page.helps[name]);
        }
    }
    wanted.extend([WORKERS, others]);
    if std::env::var_os("CMQ_UPDATE").is_some() {
        fs::write(project(PATH), wanted).unwrap();
    } else {
        assert!(written == wanted, "{PATH} is out of date: {COMMAND}");
    }
}

fn section_of(metric: &str) -> usize {
    let name = metric.trim_start_matches("cmq_");
    let has_prefix = |prefixes: &str| prefixes.split_whitespace().any(|prefix| name.starts_with(prefix));
    SECTIONS.iter().position(|(_, _, prefixes)| has_prefix(prefixes)).unwrap_or(SECTIONS.len() - 1)
}
