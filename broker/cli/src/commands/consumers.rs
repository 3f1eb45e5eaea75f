//! `cmq consumers`.

use anyhow::Result;
use clap::Args;
use cmq_admin::trace::{Consumer, Consumers as ConsumerList};

use super::Outcome;
use crate::client::Path;
use crate::target::Target;
use crate::terminal::format::{age, cell, labels, time};
use crate::terminal::{Terminal, note, table};

#[derive(Args)]
pub(crate) struct Consumers {
    /// Name of the queue
    queue: String,
}

impl Consumers {
    pub(super) async fn run(mut self, target: &Target, terminal: &Terminal) -> Result<Outcome> {
        let client = target.connect_to_queue(&mut self.queue).await?;
        let ConsumerList { consumers, now_ms, since_ms, .. } =
            client.get(&Path::new(["queues", &self.queue, "consumers"])).await?;
        if consumers.is_empty() {
            note(format_args!(
                "This broker knows of no consumer of {} since {}.",
                self.queue,
                time(since_ms)
            ));
            return Ok(Outcome::Negative);
        }
        let header =
            ["CALLER", "POD", "ADDRESS", "WAITING", "RECEIVED", "DELETED", "LAST CALL", "HOLDS", "PROGRAM"];
        terminal
            .show_all(&consumers, table(header, consumers.iter().map(|consumer| row(consumer, now_ms))))?;
        Ok(Outcome::Success)
    }
}

fn row(consumer: &Consumer, now_ms: u64) -> [String; 9] {
    let holds = consumer.holds.split_first().map(|(first, others)| match others.len() {
        0 => first.clone(),
        others => format!("{first} and at least {others} more"),
    });
    [
        consumer.caller.name.clone(),
        cell(consumer.caller.pod.as_ref()),
        cell(consumer.caller.address.as_ref()),
        consumer.waiting.to_string(),
        consumer.received.to_string(),
        consumer.deleted.to_string(),
        age(now_ms.saturating_sub(consumer.last_call_ms)),
        cell(holds),
        cell(labels([
            (consumer.key_id.is_some(), &format!("key {}", cell(consumer.key_id.as_ref()))),
            (consumer.user_agent.is_some(), &cell(consumer.user_agent.as_ref())),
        ])),
    ]
}
