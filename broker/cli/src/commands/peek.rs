//! `cmq peek`.

use std::num::NonZeroUsize;

use anyhow::{Context, Result, bail};
use clap::Args;
use cmq_admin::topics::MessageList;

use super::Outcome;
use crate::client::{Client, Path};
use crate::subscription::{self, Subscription};
use crate::target::Target;
use crate::terminal::format::count;
use crate::terminal::{Terminal, message, note, progress};

const PAGE_MAX: usize = 100;
const PREVIEW_BYTES: usize = 2 << 10;

#[derive(Args)]
pub(crate) struct Peek {
    /// Name of the queue, or TOPIC/SUBSCRIPTION for its parked messages
    queue: String,
    /// Of a subscription: the messages that wait for delivery, instead of the parked ones
    #[arg(long)]
    backlog: bool,
    /// Show up to this many messages
    #[arg(short, long, value_name = "N", default_value = "10")]
    limit: NonZeroUsize,
    /// Show all messages
    #[arg(long, conflicts_with = "limit")]
    all: bool,
    /// Show bodies beyond 2 KiB; JSON always has them whole
    #[arg(long)]
    full: bool,
    /// Only bodies that contain this text
    #[arg(long, value_name = "TEXT")]
    contains: Option<String>,
    /// Only messages in this state
    #[arg(long, value_parser = ["ready", "in_flight", "delayed"])]
    state: Option<String>,
    /// Only this message group
    #[arg(short, long)]
    group: Option<String>,
    /// Only messages that were received at least this often
    #[arg(long, value_name = "N")]
    min_receives: Option<u32>,
    /// Only the message with this CMQ or SQS id
    #[arg(long)]
    id: Option<String>,
}

impl Peek {
    pub(super) async fn run(mut self, target: &Target, terminal: &Terminal) -> Result<Outcome> {
        let (client, subscription) = subscription::connect(target, &mut self.queue).await?;
        let path = match &subscription {
            Some(subscription) => subscription.path(if self.backlog { "messages" } else { "parked" }),
            None if self.backlog => bail!("--backlog needs TOPIC/SUBSCRIPTION; leave it out for a queue"),
            None => Path::new(["queues", &self.queue, "messages"]),
        };
        let shows_bodies = client.broker().await?.shows_bodies;
        if !shows_bodies {
            note("This broker hides bodies and attributes (--admin-bodies off).");
        }
        let path = path
            .with_optional("body", shows_bodies.then_some("full"))
            .with_optional("contains", self.contains)
            .with_optional("state", self.state)
            .with_optional("group", self.group)
            .with_optional("min_receives", self.min_receives)
            .with_optional("id", self.id);
        let limit = if self.all { usize::MAX } else { self.limit.get() };
        let body_bytes = if self.full { usize::MAX } else { PREVIEW_BYTES };
        let progress = progress("searched {human_pos} messages");
        let (mut shown, mut cursor) = (0, None);
        loop {
            let path =
                path.clone().with("limit", PAGE_MAX.min(limit - shown)).with_optional("cursor", cursor);
            let page: MessageList = client.get(&path).await?;
            let lines = page.messages.iter().flat_map(|found| message::stored(found, body_bytes));
            progress.suspend(|| terminal.show_all(&page.messages, lines))?;
            progress.inc(page.looked_at as u64);
            shown += page.messages.len();
            cursor = page.cursor;
            if cursor.is_none() || shown >= limit {
                break;
            }
        }
        drop(progress);
        if shown == 0 {
            match subscription.filter(|_| !self.backlog) {
                Some(subscription) => note_none_parked(&subscription),
                None => note(format_args!("No message found in {}.", self.queue)),
            }
        } else if cursor.is_some() {
            note("There may be more: pass --limit or --all.");
        }
        Ok(Outcome::success_if(shown > 0))
    }
}

/// Says where else the messages of a subscription are.
fn note_none_parked(subscription: &Subscription) {
    let row = &subscription.status().row;
    note(format_args!("No parked message found in {subscription}."));
    if row.backlog > 0 {
        note(format_args!("Its backlog has {}: pass --backlog.", count(row.backlog, "message")));
    }
    if let Some(queue) = &row.dead_letter_queue {
        note(format_args!("For its dead letters, run `cmq peek {queue}`."));
    }
}

/// The `ref` of the message with an id. Calls that take an id search only the start of a queue, and this searches all of it.
pub(super) async fn find_reference(client: &Client, queue: &str, id: &str) -> Result<String> {
    let path = Path::new(["queues", queue, "messages"]).with("id", id).with("limit", 1);
    let mut cursor = None;
    loop {
        let mut page: MessageList = client.get(&path.clone().with_optional("cursor", cursor)).await?;
        if let Some(listed) = page.messages.pop() {
            return Ok(listed.message.reference);
        }
        cursor = Some(page.cursor.with_context(|| format!("{queue} has no message {id}"))?);
    }
}
