//! `cmq queue`.

use anyhow::{Result, bail, ensure};
use clap::{Args, Subcommand};
use cmq_admin::triage::Deleted;
use cmq_admin::{MessageCounts, QueueDetails};
use http::Method;
use serde::Serialize;
use serde_json::{Value, json};

use super::refuse_declared;
use crate::client::{Client, Path};
use crate::commands::Outcome;
use crate::commands::users::confirm_deletion;
use crate::target::Target;
use crate::terminal::Terminal;
use crate::terminal::format::{age, count};
use crate::trash;

/// The receives of a new dead-letter policy, as in the console.
const RECEIVES_DEFAULT: u32 = 5;

#[derive(Subcommand)]
pub(crate) enum Queue {
    /// Create a queue, and show its URL and ARN
    Create {
        /// Name of the queue; one that ends in .fifo makes a FIFO queue
        queue: String,
        #[command(flatten)]
        settings: Settings,
    },
    /// Change the settings of a queue; the others stay
    Change {
        /// Name of the queue
        queue: String,
        #[command(flatten)]
        settings: Settings,
        /// Stop moving messages to a dead-letter queue
        #[arg(long, conflicts_with_all = ["dead_letter_queue", "max_receives"])]
        no_dead_letter_queue: bool,
    },
    /// Delete a queue with its messages
    Delete {
        /// Name of the queue
        queue: String,
        /// Keep nothing in the trash under this name, also not from earlier purges and deletions
        #[arg(long)]
        erase: bool,
    },
}

/// Serialized, they are fields of a Queue's spec.
#[derive(Args, Serialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Settings {
    /// Hide a received message for this long
    #[arg(long = "visibility-timeout", value_name = "SECONDS")]
    visibility_timeout_seconds: Option<u32>,
    /// Drop a message at this age
    #[arg(long = "retention", value_name = "SECONDS")]
    retention_seconds: Option<u32>,
    /// Hide a new message for this long
    #[arg(long = "delay", value_name = "SECONDS")]
    delay_seconds: Option<u32>,
    /// Move messages that fail to this queue, which must exist
    #[arg(long, value_name = "QUEUE")]
    #[serde(skip)]
    dead_letter_queue: Option<String>,
    /// Move a message to the dead-letter queue after this many receives [default: as before, or 5]
    #[arg(long, value_name = "N")]
    #[serde(skip)]
    max_receives: Option<u32>,
}

impl Queue {
    pub(in crate::commands) async fn run(self, target: &Target, terminal: &Terminal) -> Result<Outcome> {
        match self {
            Self::Create { queue, settings } => {
                let client = target.connect_to_create().await?;
                let spec = settings.into_spec(&client, None).await?;
                show(terminal, "Created", &client.put(&Path::new(["queues", &queue]), &spec).await?)?;
            }
            Self::Change { mut queue, settings, no_dead_letter_queue } => {
                let (client, present) = connect(target, &mut queue).await?;
                let mut spec = settings.into_spec(&client, Some(&present)).await?;
                if no_dead_letter_queue {
                    spec["deadLetter"] = Value::Null;
                }
                change(&client, &queue, &present, &spec, terminal).await?;
            }
            Self::Delete { mut queue, erase } => {
                let (client, present) = connect(target, &mut queue).await?;
                delete(&client, &queue, &present, erase, terminal).await?;
            }
        }
        Ok(Outcome::Success)
    }
}

impl Settings {
    async fn into_spec(mut self, client: &Client, present: Option<&QueueDetails>) -> Result<Value> {
        let mut spec = json!(self);
        spec.as_object_mut().expect("a struct is an object").retain(|_, value| !value.is_null());
        if let Some(queue) = &mut self.dead_letter_queue {
            client.resolve_queue(queue).await?;
        } else if self.max_receives.is_none() {
            return Ok(spec);
        }
        let old = present.and_then(|queue| queue.dead_letter.as_ref());
        let Some(name) = self.dead_letter_queue.or_else(|| old?.queue.clone()) else {
            bail!("--max-receives needs --dead-letter-queue");
        };
        let receives = self.max_receives.or_else(|| old?.max_receive_count);
        spec["deadLetter"] = match old
            .and_then(|old| old.max_time_to_live_seconds)
            .filter(|_| receives.is_none())
        {
            Some(seconds) => json!({"queueRef": {"name": name}, "maxTimeToLiveSeconds": seconds}),
            None => {
                json!({"queueRef": {"name": name}, "maxReceiveCount": receives.unwrap_or(RECEIVES_DEFAULT)})
            }
        };
        Ok(spec)
    }
}

async fn connect(target: &Target, queue: &mut String) -> Result<(Client, QueueDetails)> {
    let client = target.connect_to_queue(queue).await?;
    let present: QueueDetails = client.get(&Path::new(["queues", queue])).await?;
    refuse_declared(queue, present.declared_by.as_ref())?;
    Ok((client, present))
}

async fn change(
    client: &Client,
    queue: &str,
    present: &QueueDetails,
    spec: &Value,
    terminal: &Terminal,
) -> Result<()> {
    ensure!(*spec != json!({}), "name a setting to change, such as --visibility-timeout; --help lists them");
    let oldest_ms = present.counts.oldest_age_ms.unwrap_or(0);
    let may_hide_older = present.may_hide_older_messages();
    let expires = |seconds: &u64| {
        (1..u64::from(present.attributes.settings.retention_seconds)).contains(seconds)
            && (may_hide_older || *seconds <= oldest_ms / 1_000)
    };
    let expiring = spec["retentionSeconds"].as_u64().filter(expires);
    if let Some(seconds) = expiring {
        let (broker, oldest) = (client.broker().await?, age(oldest_ms));
        let oldest = if may_hide_older { format!("at least {oldest}") } else { oldest };
        let longer = Some(present.retention_in_force_seconds)
            .filter(|seconds| *seconds > present.attributes.settings.retention_seconds);
        let kept = longer.map(|seconds| format!(", and {seconds}s are in force")).unwrap_or_default();
        terminal.confirm(format!(
            "This drops the messages of {queue} on {} that are older than {seconds}s. The oldest is {oldest} old{kept}. {}",
            broker.name,
            trash::discard_notice(&broker)
        ))?;
    }
    let path = Path::new(["queues", queue]).with("force", expiring.is_some());
    show(terminal, "Changed", &client.send(Method::PATCH, &path, spec).await?)
}

async fn delete(
    client: &Client,
    queue: &str,
    present: &QueueDetails,
    erases: bool,
    terminal: &Terminal,
) -> Result<()> {
    if let Some(source) = present.dead_letter_sources.first() {
        bail!(
            "{queue} is the dead-letter queue of {source}; delete that queue first, or change it with --no-dead-letter-queue"
        );
    }
    let MessageCounts { ready, in_flight, delayed, .. } = present.counts;
    let (messages, broker) = (ready + in_flight + delayed, client.broker().await?.name);
    let consequence = format!(
        "This deletes the queue {queue} on {broker}, with {} ({in_flight} in flight). {}",
        count(messages, "message"),
        trash::undo_notice(client, messages, erases).await?
    );
    confirm_deletion(client, ["queues", queue], consequence, terminal).await?;
    // Without `force`, the broker keeps messages that came while the question said that there are none.
    let path = Path::new(["queues", queue]).with("force", messages > 0);
    let deleted: Deleted = client.call(Method::DELETE, &path).await?;
    if erases {
        trash::erase_queue(client, present).await?;
    }
    terminal.show(&deleted, [format!("Deleted {queue}.")])
}

fn show(terminal: &Terminal, verb: &str, details: &QueueDetails) -> Result<()> {
    let QueueDetails { name, url, arn, .. } = details;
    terminal.show(details, [format!("{verb} {name}."), format!("URL: {url}"), format!("ARN: {arn}")])
}
