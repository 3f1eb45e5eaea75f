//! `cmq peek`.

use std::num::NonZeroUsize;

use anyhow::{Context, Result};
use clap::Args;
use cmq_admin::MessagePage;

use super::Outcome;
use crate::client::{Client, Path};
use crate::kubernetes::Subject;
use crate::target::Target;
use crate::terminal::{Terminal, message, note, progress};

const PAGE_MAX: usize = 100;
const PREVIEW_BYTES: usize = 2 << 10;

#[derive(Args)]
pub(crate) struct Peek {
    /// Name of the queue
    queue: String,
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
    pub(super) async fn run(self, target: &Target, terminal: &Terminal) -> Result<Outcome> {
        let client = target.connect(Subject::Queue(&self.queue)).await?;
        let shows_bodies = client.broker().await?.shows_bodies;
        if !shows_bodies {
            note("This broker hides bodies and attributes (--admin-bodies off).");
        }
        let path = Path::new(["queues", &self.queue, "messages"])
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
            let page: MessagePage = client.get(&path).await?;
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
            note(format_args!("No message found in {}.", self.queue));
        } else if cursor.is_some() {
            note("There may be more: pass --limit or --all.");
        }
        Ok(Outcome::success_if(shown > 0))
    }
}

/// The `ref` of the message with an id. Calls that take an id search only the start of a queue, and this searches all of it.
pub(super) async fn find_reference(client: &Client, queue: &str, id: &str) -> Result<String> {
    let path = Path::new(["queues", queue, "messages"]).with("id", id).with("limit", 1);
    let mut cursor = None;
    loop {
        let mut page: MessagePage = client.get(&path.clone().with_optional("cursor", cursor)).await?;
        if let Some(message) = page.messages.pop() {
            return Ok(message.reference);
        }
        cursor = Some(page.cursor.with_context(|| format!("{queue} has no message {id}"))?);
    }
}
