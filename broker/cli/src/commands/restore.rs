//! `cmq restore`: sends the messages that one queue has in a backup to a running broker.

mod outgoing;

use std::path::PathBuf;

use anyhow::{Context, Result, bail, ensure};
use clap::Args;
use cmq_admin::people::Role;
use cmq_admin::{QueueDetails, QueueKind, places};
use cmq_recovery::extract::{Backup, Messages, Summary};
use serde_json::json;
use tokio::task::block_in_place;

use super::Outcome;
use super::load::batches;
use crate::client::{ApiError, Client, Path};
use crate::destination::Destination;
use crate::kubernetes::Namespace;
use crate::retry::{self, Retry};
use crate::selection::Selection;
use crate::target::Target;
use crate::terminal::format::{count, exact_time, namespace_of, place_in, time};
use crate::terminal::{Terminal, note, progress};
use outgoing::Outgoing;

#[derive(Args)]
#[command(after_help = "Object stores take the variables that `cmq-broker restore --help` lists.")]
pub(crate) struct Restore {
    /// Read FILE or s3://BUCKET/KEY, or the newest backup in DIR/ or s3://BUCKET/FOLDER/; gs:// and az:// work alike; - for standard input
    #[arg(long, value_name = "BACKUP")]
    from: String,
    /// Take the messages that this queue has in the backup
    #[arg(long, value_name = "NAME")]
    queue: String,
    /// Send them to this queue [default: the one of the same name]
    #[arg(long, value_name = "QUEUE")]
    to: Option<String>,
    #[command(flatten)]
    selection: Selection,
    /// Skip this many of the selected messages, to continue a restore that has stopped
    #[arg(long, value_name = "N", default_value_t = 0)]
    skip: usize,
    /// Decrypt the backup with one of the private keys in this file of age-keygen
    #[arg(long, value_name = "FILE")]
    decrypt_with: Option<PathBuf>,
    /// Ask the instance metadata service for the credentials of the object store, if no variable gives any
    #[arg(long)]
    instance_metadata: bool,
}

/// What was taken out of a backup.
struct Found {
    messages: Messages,
    /// The name of the queue in the backup.
    queue: String,
    address: String,
    made_ms: u64,
}

impl Restore {
    pub(super) async fn run(self, target: &Target, terminal: &Terminal) -> Result<Outcome> {
        let mut to = self.to.as_ref().unwrap_or(&self.queue).clone();
        let client = target.connect_to_queue(&mut to).await?;
        client.require_role(Role::Operate, "a restore").await?;
        let queue = find_target(&client, &to).await?;
        let is_fifo = queue.kind == QueueKind::Fifo;
        let signed_in = target.kubernetes.namespace.as_deref().filter(|_| target.signs_in());
        let team = client.namespace().and_then(Namespace::confinement).or(signed_in);
        let selection = self.selection.resolve(&client).await?;
        let found = block_in_place(|| self.read(&queue.name, team, &selection))?;

        let (summary, total) =
            (found.messages.summary(), found.messages.total().saturating_sub(self.skip) as u64);
        note(found.describe());
        warn(summary);
        ensure!(
            !is_fifo || summary.ungrouped == 0,
            "the FIFO queue {to} cannot take {} without a group; name a standard queue with --to",
            count(summary.ungrouped, "message")
        );
        if total > 0 {
            let place = place_in(&client.broker().await?.name, namespace_of(&queue));
            terminal.confirm(format_args!(
                "This adds {} to {to} on {place}, even if it still has them or has delivered them since.",
                count(total, "message")
            ))?;
        }

        let flags = self.fixed_flags(&found, &selection);
        let outgoing =
            Outgoing::new(&found.messages, self.skip, flags, is_fifo, client.broker().await?.now_ms);
        let destination = Destination::new(client, &to, is_fifo, Retry::new(retry::PATIENT));
        let restored = batches::send(&destination, outgoing).await?;
        terminal.show(
            &json!({"queue": to, "restored": restored, "backup": found.address, "madeMs": found.made_ms}),
            [format!("Restored {} into {to}.", count(restored, "message"))],
        )?;
        Ok(Outcome::success_if(restored > 0))
    }

    /// Those that make a repeat find the same messages, although a folder gets newer backups and an age moves on.
    fn fixed_flags(&self, found: &Found, selection: &places::Selection) -> String {
        let flags = [
            ("from", Some(if self.from == "-" { &self.from } else { &found.address }.clone())),
            ("sent-after", selection.sent_after_ms.map(exact_time)),
            ("sent-before", selection.sent_before_ms.map(exact_time)),
        ];
        flags.into_iter().filter_map(|(name, value)| Some(format!("--{name} {} ", value?))).collect()
    }

    fn read(&self, target_name: &str, team: Option<&str>, selection: &places::Selection) -> Result<Found> {
        let progress = progress("{msg} {binary_bytes}").with_message("verifying the backup:");
        let advance = |bytes| progress.set_position(bytes);
        let failure = |address: &str| format!("nothing was restored from {address}");
        let backup =
            Backup::verify(&self.from, self.decrypt_with.as_deref(), self.instance_metadata, &advance)
                .with_context(|| failure(if self.from == "-" { "standard input" } else { &self.from }))?;
        // The broker knows best what a name means, such as that of an object with another `queueName`.
        let same = backup.queue(target_name, team).ok().filter(|_| self.to.is_none());
        let queue = same
            .map_or_else(|| backup.queue(&self.queue, team), Ok)
            .with_context(|| failure(backup.address()))?;
        progress.set_message("finding the messages:");
        let messages =
            backup.extract(queue, selection, &advance).with_context(|| failure(backup.address()))?;
        Ok(Found {
            messages,
            queue: queue.name.to_string(),
            address: backup.address().into(),
            made_ms: backup.made_ms(),
        })
    }
}

async fn find_target(client: &Client, name: &str) -> Result<QueueDetails> {
    match client.get(&Path::new(["queues", name])).await {
        Err(error) if ApiError::code_of(&error) == Some("queue_not_found") => bail!(
            "the broker has no queue {name}; create it with `cmq apply` or `cmq queue create`, or name another with --to"
        ),
        result => result,
    }
}

impl Found {
    fn describe(&self) -> String {
        let Summary { sent_ms, delayed, .. } = self.messages.summary();
        let total = count(self.messages.total() as u64, "message");
        let mut text =
            format!("Found {total} of {} in {}, made at {}.", self.queue, self.address, time(self.made_ms));
        if let Some((oldest_ms, newest_ms)) = sent_ms {
            text += &format!(" Sent from {} to {}.", time(oldest_ms), time(newest_ms));
        }
        if delayed > 0 {
            text += &format!(" Delayed then: {delayed}.");
        }
        text
    }
}

fn warn(Summary { dead_letters, partly_searched, .. }: Summary) {
    if dead_letters > 0 {
        note(format_args!(
            "warning: the source of {} is not restored, so a redrive will need --to",
            count(dead_letters, "dead letter")
        ));
    }
    if partly_searched > 0 {
        note(format_args!(
            "warning: the search decoded only a part of {}, and may have missed matches",
            count(partly_searched, "other message")
        ));
    }
}
