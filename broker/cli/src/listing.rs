//! Reads messages page by page, without receiving them.

use std::collections::VecDeque;

use anyhow::{Context, Result, ensure};
use clap::Args;
use cmq_admin::places::{self as api, Place, PlaceKind};
use cmq_admin::{ListedMessage, MessageList};
use indicatif::HumanCount;
use serde_json::json;

use crate::client::{Client, Path};
use crate::places::{ANYWHERE, Holder, Within};
use crate::selection::Selection;
use crate::target::Target;
use crate::terminal::format::count;
use crate::terminal::note;

const PAGE_MAX: usize = 100;

/// The arguments that say which messages to read.
#[derive(Args)]
pub(crate) struct Listing {
    /// Name of the queue, TOPIC for its archive, or TOPIC/SUBSCRIPTION for its parked messages
    queue: String,
    #[command(flatten)]
    selection: Selection,
    #[command(flatten)]
    within: Within,
    /// Read the messages that wait for delivery to a subscription, like --in backlog
    #[arg(long, conflicts_with = "places")]
    backlog: bool,
}

impl Listing {
    pub(crate) async fn connect(&self, target: &Target) -> Result<Holder> {
        let holder = if self.within.is_of_topic() && !self.queue.contains('/') {
            Holder::connect_to_topic(target, &self.queue).await?
        } else {
            Holder::connect_or_archive(target, &self.queue, self.within.is_given()).await?
        };
        ensure!(
            holder.subscription.is_some() || !self.backlog,
            "--backlog needs TOPIC/SUBSCRIPTION; leave it out for a queue"
        );
        Ok(holder)
    }

    /// The walk over the messages. `shown` adds the parameters that say how much of each to show.
    pub(crate) async fn pages<'a>(
        &self,
        holder: &'a Holder,
        shown: impl Fn(Path) -> Path,
    ) -> Result<Pages<'a>> {
        let paths = match &holder.subscription {
            _ if self.within.is_given() || holder.home() == PlaceKind::Archive => {
                let kinds = self.within.kinds(&[holder.home()], ANYWHERE)?;
                holder.places(&kinds).await?.places.iter().map(messages_in).collect()
            }
            // Brokers of the last release have these calls too.
            Some(subscription) => vec![subscription.path(if self.backlog { "messages" } else { "parked" })],
            None => vec![messages_of(&holder.name)],
        };
        let selection = self.selection.resolve(&holder.client).await?;
        Ok(Pages::new(&holder.client, paths.into_iter().map(shown), &selection))
    }

    pub(crate) fn is_search(&self) -> bool {
        self.selection.search.is_some()
    }

    /// Says that nothing was found, and where else the messages of a subscription are.
    pub(crate) fn note_none_found(&self, holder: &Holder) {
        let Some(subscription) =
            holder.subscription.as_ref().filter(|_| !self.backlog && !self.within.is_given())
        else {
            return note(format_args!("No message found in {}.", self.queue));
        };
        let status = subscription.status();
        note(format_args!("No parked message found in {subscription}."));
        if status.backlog > 0 {
            note(format_args!("Its backlog has {}: pass --backlog.", count(status.backlog, "message")));
        }
        if let Some(queue) = &status.dead_letter_queue {
            note(format_args!("For its dead letters, run `cmq peek {queue}`."));
        }
    }
}

/// A walk over lists of messages, one after the other.
pub(crate) struct Pages<'a> {
    client: &'a Client,
    /// The first page of each list that has not ended.
    lists: VecDeque<Path>,
    cursor: Option<String>,
    wanted: usize,
    searched: u64,
    partly_searched: u64,
    total: Option<u64>,
}

impl<'a> Pages<'a> {
    pub(crate) fn new(
        client: &'a Client,
        lists: impl IntoIterator<Item = Path>,
        selection: &api::Selection,
    ) -> Self {
        Self {
            client,
            lists: lists.into_iter().flat_map(|path| narrow(path, selection)).collect(),
            cursor: None,
            wanted: usize::MAX,
            searched: 0,
            partly_searched: 0,
            total: None,
        }
    }

    /// Ends the walk after so many messages.
    pub(crate) fn up_to(self, wanted: usize) -> Self {
        Self { wanted, ..self }
    }

    /// The next page, which may be empty.
    pub(crate) async fn next(&mut self) -> Result<Option<Vec<ListedMessage>>> {
        let Some(path) = self.lists.front().cloned().filter(|_| self.wanted > 0) else { return Ok(None) };
        let path =
            path.with_optional("cursor", self.cursor.as_ref()).with("limit", PAGE_MAX.min(self.wanted));
        let page: MessageList = self.client.get(&path).await?;
        if let Some(total) = page.total.filter(|_| self.cursor.is_none()) {
            *self.total.get_or_insert(0) += total;
        }
        self.cursor = page.cursor;
        if self.cursor.is_none() {
            self.lists.pop_front();
        }
        self.wanted = self.wanted.saturating_sub(page.messages.len());
        self.searched += if page.total.is_some() { page.searched } else { page.looked_at } as u64;
        self.partly_searched += page.partly_searched as u64;
        if self.partly_searched > 0 && (self.wanted == 0 || !self.has_more()) {
            let messages = count(self.partly_searched, "message");
            note(format_args!(
                "warning: {messages} exceeded the limits of decoding, and may have the text beyond them"
            ));
        }
        Ok(Some(page.messages))
    }

    pub(crate) fn has_more(&self) -> bool {
        !self.lists.is_empty()
    }

    /// How far the walk is, for a status line.
    pub(crate) fn progress(&self) -> String {
        match self.total {
            Some(total) => {
                format!("searched {} of {}", HumanCount(self.searched.min(total)), count(total, "message"))
            }
            None => format!("searched {}", count(self.searched, "message")),
        }
    }
}

/// Adds a selection to a list. A list takes one id, so several make several lists. Brokers of every version refuse a parameter that they
/// do not know, so none can ignore a selection.
fn narrow(path: Path, selection: &api::Selection) -> Vec<Path> {
    let path = path
        .with_optional("search", selection.search.as_ref())
        .with_optional("contains", selection.contains.as_ref())
        .with_optional("attribute", selection.attribute.as_ref())
        .with_optional("group", selection.group.as_ref())
        .with_optional("source", selection.source.as_ref())
        .with_optional("cause", selection.cause.as_ref())
        .with_optional("state", json!(selection.state).as_str())
        .with_optional("min_receives", selection.min_receives)
        .with_optional("sent_after", selection.sent_after_ms)
        .with_optional("sent_before", selection.sent_before_ms);
    match &selection.ids[..] {
        [] => vec![path],
        ids => ids.iter().map(|id| path.clone().with("id", id)).collect(),
    }
}

pub(crate) fn messages_in(place: &Place) -> Path {
    Path::new(["places", &place.id, "messages"])
}

pub(crate) fn messages_of(queue: &str) -> Path {
    Path::new(["queues", queue, "messages"])
}

/// The `ref` of the message with an id. Calls that take an id search only the start of a queue, and this searches all of it.
pub(crate) async fn find_reference(client: &Client, queue: &str, id: &str) -> Result<String> {
    let mut pages =
        Pages::new(client, [messages_of(queue).with("id", id)], &api::Selection::default()).up_to(1);
    loop {
        let missing = || format!("{queue} has no message {id}; `cmq trace {id}` looks for it everywhere");
        if let Some(listed) = pages.next().await?.with_context(missing)?.pop() {
            return Ok(listed.message.reference);
        }
    }
}
