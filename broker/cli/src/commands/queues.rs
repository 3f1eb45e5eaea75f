//! `cmq queues`.

mod moving;
mod summary;

use std::cmp::Reverse;
use std::collections::BTreeMap;

use anyhow::Result;
use clap::{Args, ValueEnum};
use cmq_admin::triage::BlockedGroups;
use cmq_admin::{QueueDetails, QueueList, QueueSummary};
use serde::Serialize;

use super::{Outcome, blocked};
use crate::client::Path;
use crate::quorum::Freshness;
use crate::target::Target;
use crate::terminal::format::{age, cell, labels};
use crate::terminal::{Terminal, note, table};

#[derive(Args)]
pub(crate) struct Queues {
    /// Show this queue; a pipe and -o json get every field
    #[arg(conflicts_with_all = ["search", "sort"])]
    queue: Option<String>,
    /// List only names that contain this text
    #[arg(long, value_name = "TEXT")]
    search: Option<String>,
    /// Sort the list by this; backlog and age put the largest first
    #[arg(long, default_value = "name")]
    sort: Sort,
}

#[derive(Clone, Copy, ValueEnum)]
enum Sort {
    Name,
    Backlog,
    Age,
}

#[derive(Serialize)]
struct QueueEntry {
    #[serde(flatten)]
    queue: QueueSummary,
    #[serde(skip_serializing_if = "Option::is_none")]
    blocked: Option<BlockedGroups>,
}

impl Queues {
    pub(super) async fn run(mut self, target: &Target, terminal: &Terminal) -> Result<Outcome> {
        if let Some(queue) = &mut self.queue {
            let client = target.connect_to_queue(queue).await?;
            let details: QueueDetails = client.get(&Path::new(["queues", queue])).await?;
            if terminal.is_read_by_person() {
                terminal.show(&details, summary::lines(&client, &details).await)?;
            } else {
                terminal.show(&details, serde_saphyr::to_string(&details)?.lines())?;
            }
            return Ok(Outcome::Success);
        }
        let client = target.connect().await?;
        // Pages are fetched by name and sorted here: in any other order, a queue could move between pages and be missed.
        let path = Path::new(["queues"]).with_optional("search", self.search);
        let mut queues = client.list(path, |page: QueueList| (page.queues, page.cursor)).await?;
        queues.retain(|queue| client.lists(queue.declared_by.as_ref(), queue.created_by.as_ref()));
        queues.sort_by_key(|queue| {
            let counts = &queue.counts;
            Reverse(match self.sort {
                Sort::Name => None,
                Sort::Backlog => Some(counts.ready + counts.in_flight + counts.delayed),
                Sort::Age => counts.longest_wait_ms,
            })
        });
        let header = ["QUEUE", "READY", "IN FLIGHT", "DELAYED", "OLDEST", "DEAD-LETTER QUEUE", "NOTES"];
        let freshness = Freshness::check(&client).await?;
        let surveyed = if freshness.is_stale() { &[] } else { &queues[..] };
        let mut blocked = blocked::survey(&client, surveyed).await.unwrap_or_else(|error| {
            note(format_args!("warning: FIFO groups are not checked: {error:#}"));
            BTreeMap::new()
        });
        let entry = |queue: QueueSummary| QueueEntry { blocked: blocked.remove(&queue.name), queue };
        let entries = Vec::from_iter(queues.into_iter().map(entry));
        let rows = entries.iter().map(|entry| queue_row(entry, freshness));
        terminal.show_all(&freshness.mark(&entries), table(header, rows))?;
        Ok(Outcome::Success)
    }
}

fn queue_row(QueueEntry { queue, blocked }: &QueueEntry, freshness: Freshness) -> [String; 7] {
    let counts = &queue.counts;
    let notes = labels([
        freshness.label(),
        (queue.closed, "closed"),
        (queue.paused, "paused"),
        (queue.source.is_some(), &queue.source.as_ref().map(moving::source_note).unwrap_or_default()),
        (queue.drains_to.is_some(), &format!("drains to {}", cell(queue.drains_to.as_ref()))),
        (blocked.is_some(), &blocked.as_ref().map(blocked::summary).unwrap_or_default()),
        (queue.is_dead_letter_queue && counts.ready > 0, "holds dead letters"),
        (counts.late_work_seconds.is_some(), "consumers exceed the visibility timeout"),
    ]);
    [
        queue.name.clone(),
        counts.ready.to_string(),
        counts.in_flight.to_string(),
        counts.delayed.to_string(),
        cell(counts.longest_wait_ms.map(age)),
        cell(queue.dead_letter_queue.as_ref()),
        notes.unwrap_or_default(),
    ]
}
