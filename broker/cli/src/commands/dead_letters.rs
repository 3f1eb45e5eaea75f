//! `cmq dead-letters`.

use anyhow::Result;
use clap::Args;
use cmq_admin::QueueDetails;
use cmq_admin::triage::{DeadLetterGroup, DeadLetterGroups};

use super::Outcome;
use crate::client::{Client, Path};
use crate::target::Target;
use crate::terminal::format::{count, time};
use crate::terminal::{Terminal, note, progress};

/// Selects the messages that have no source.
const NO_SOURCE: &str = ".";

#[derive(Args)]
pub(crate) struct DeadLetters {
    /// Name of the dead-letter queue
    queue: String,
}

impl DeadLetters {
    pub(super) async fn run(self, target: &Target, terminal: &Terminal) -> Result<Outcome> {
        let mut queue = self.queue.clone();
        let client = target.connect_to_queue(&mut queue).await?;
        let details: QueueDetails = client.get(&Path::new(["queues", &queue])).await?;
        if let Some(next) = details.dead_letter.and_then(|policy| policy.queue) {
            note(format_args!("What {queue} itself gives up is in {next}."));
        }
        let progress = progress("counting");
        let found: DeadLetterGroups = client.get(&Path::new(["queues", &queue, "dead-letters"])).await?;
        drop(progress);
        let mut lines = vec![format!("{queue} has {}.", count(found.total, "message"))];
        if found.partial {
            lines.push(format!(
                "Only {} were counted. A redrive takes all that match.",
                count(found.counted, "message")
            ));
        }
        lines.extend(found.groups.iter().flat_map(|group| self.describe(group, target, &client)));
        terminal.show(&found, lines)?;
        Ok(Outcome::success_if(!found.groups.is_empty()))
    }

    fn describe(&self, group: &DeadLetterGroup, target: &Target, client: &Client) -> Vec<String> {
        let (source, cause) = (group.alias.as_deref().or(group.source.as_deref()), &group.cause);
        let command = |verb| {
            target.command_line(
                client,
                &[verb, &self.queue, "--source", source.unwrap_or(NO_SOURCE), "--cause", cause],
            )
        };
        let mut lines = vec![
            String::new(),
            format!(
                "{} from {}, cause {cause}",
                count(group.count, "message"),
                source.unwrap_or("no known source")
            ),
            format!("  {}", group.explanation),
            format!("  Arrived: {} to {}", time(group.oldest_ms), time(group.newest_ms)),
        ];
        lines.extend(group.last_error.iter().map(|error| format!("  Last error: {error}")));
        match &group.obstacle {
            Some(obstacle) => {
                lines.extend([format!("  {obstacle}"), format!("  To read: {}", command("peek"))])
            }
            None => lines.push(format!("  To send back: {}", command("redrive"))),
        }
        lines
    }
}
