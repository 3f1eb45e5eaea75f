//! `cmq queues`.

use std::cmp::Reverse;

use anyhow::Result;
use clap::{Args, ValueEnum};
use cmq_admin::{QueueDetails, QueueList, QueueSummary};

use super::Outcome;
use crate::client::Path;
use crate::quorum::Freshness;
use crate::target::Target;
use crate::terminal::format::{age, cell, labels};
use crate::terminal::{Terminal, table};

#[derive(Args)]
pub(crate) struct Queues {
    /// Show everything about this queue
    #[arg(conflicts_with_all = ["search", "sort"])]
    queue: Option<String>,
    /// Only names that contain this text
    #[arg(long, value_name = "TEXT")]
    search: Option<String>,
    /// Order of the list; backlog and age put the largest first
    #[arg(long, default_value = "name")]
    sort: Sort,
}

#[derive(Clone, Copy, ValueEnum)]
enum Sort {
    Name,
    Backlog,
    Age,
}

impl Queues {
    pub(super) async fn run(mut self, target: &Target, terminal: &Terminal) -> Result<Outcome> {
        if let Some(queue) = &mut self.queue {
            let client = target.connect_to_queue(queue).await?;
            let details: QueueDetails = client.get(&Path::new(["queues", queue])).await?;
            terminal.show(&details, serde_saphyr::to_string(&details)?.lines())?;
            return Ok(Outcome::Success);
        }
        let client = target.connect().await?;
        // Pages are fetched by name and sorted here: in any other order, a queue could move between pages and be missed.
        let path = Path::new(["queues"]).with_optional("search", self.search);
        let mut queues = client.list(path, |page: QueueList| (page.queues, page.cursor)).await?;
        queues.retain(|queue| client.lists(queue.row.declared_by.as_ref()));
        queues.sort_by_key(|queue| {
            let counts = &queue.row.counts;
            Reverse(match self.sort {
                Sort::Name => None,
                Sort::Backlog => Some(counts.ready + counts.in_flight + counts.delayed),
                Sort::Age => counts.oldest_age_ms,
            })
        });
        let header = ["QUEUE", "READY", "IN FLIGHT", "DELAYED", "OLDEST", "DEAD-LETTER QUEUE", "NOTES"];
        let freshness = Freshness::check(&client).await?;
        let rows = queues.iter().map(|queue| queue_row(queue, freshness));
        terminal.show_all(&freshness.mark(&queues), table(header, rows))?;
        Ok(Outcome::Success)
    }
}

fn queue_row(queue: &QueueSummary, freshness: Freshness) -> [String; 7] {
    let counts = &queue.row.counts;
    let notes = labels([
        freshness.label(),
        (queue.paused, "paused"),
        (queue.is_dead_letter_queue && counts.ready > 0, "holds dead letters"),
        (counts.late_work_seconds.is_some(), "consumers exceed the visibility timeout"),
    ]);
    [
        queue.row.name.clone(),
        counts.ready.to_string(),
        counts.in_flight.to_string(),
        counts.delayed.to_string(),
        cell(counts.oldest_age_ms.map(age)),
        cell(queue.dead_letter_queue.as_ref()),
        notes.unwrap_or_default(),
    ]
}
