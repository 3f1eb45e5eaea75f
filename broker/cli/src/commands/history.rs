//! `cmq history`: the figures behind the charts of the console.

use anyhow::Result;
use clap::Args;
use cmq_admin::triage::{Mark, MarkedHistory};

use super::Outcome;
use crate::client::Path;
use crate::target::Target;
use crate::terminal::format::{age, count, time};
use crate::terminal::{Terminal, note, table};

#[derive(Args)]
pub(crate) struct History {
    /// Name of the queue [default: the sum of all queues]
    queue: Option<String>,
    /// Show the last day, instead of the last hour
    #[arg(long)]
    day: bool,
}

impl History {
    pub(super) async fn run(mut self, target: &Target, terminal: &Terminal) -> Result<Outcome> {
        let client = match &mut self.queue {
            Some(queue) => target.connect_to_queue(queue).await?,
            None => target.connect().await?,
        };
        let range = if self.day { "day" } else { "hour" };
        let path = Path::new(["history"]).with_optional("queue", self.queue.as_ref()).with("range", range);
        let history: MarkedHistory = client.get(&path).await?;
        let mut lines =
            table(["TIME", "BACKLOG", "OLDEST", "SENT", "RECEIVED", "DELETED"], rows(&history.samples));
        lines.extend((!history.marks.is_empty()).then(String::new));
        lines.extend(history.marks.iter().map(|mark| describe(mark, self.queue.is_none())));
        terminal.show(&history, lines)?;
        if history.since_ms > 0 {
            note(format_args!("This broker records since {}.", time(history.since_ms)));
        }
        Ok(Outcome::Success)
    }
}

/// The oldest first. The counts of a row are those since the row before.
fn rows(samples: &cmq_admin::History) -> impl Iterator<Item = [String; 6]> {
    let length = samples.backlog.len();
    (0..length).map(move |at| {
        let value = |series: &[u32]| series.get(at).copied().unwrap_or(0);
        [
            time(samples.end_ms.saturating_sub((length - 1 - at) as u64 * samples.step_ms)),
            value(&samples.backlog).to_string(),
            age(u64::from(value(&samples.oldest_age_seconds)) * 1_000),
            value(&samples.sent).to_string(),
            value(&samples.received).to_string(),
            value(&samples.deleted).to_string(),
        ]
    })
}

fn describe(mark: &Mark, names_queue: bool) -> String {
    let noun = match mark.kind.as_str() {
        "expired" => "expired message",
        "dead_lettered" => "dead-lettered message",
        "purged" => "purge",
        "leader_changed" => "leader change",
        newer => newer,
    };
    let queue = mark.queue.as_ref().filter(|_| names_queue);
    let place = queue.map(|queue| format!("{} in {queue}", if mark.count > 1 { ", most" } else { "" }));
    format!(
        "{} to {}: {}{}",
        time(mark.from_ms),
        time(mark.at_ms),
        count(mark.count, noun),
        place.unwrap_or_default()
    )
}
