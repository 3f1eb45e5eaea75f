//! Reads messages page by page, without receiving them.

use anyhow::{Context, Result, bail};
use clap::Args;
use cmq_admin::{ListedMessage, MessageList};
use indicatif::HumanCount;

use crate::client::{Client, Path};
use crate::selection::Selection;
use crate::subscription::{self, Subscription};
use crate::target::Target;
use crate::terminal::format::count;
use crate::terminal::note;

const PAGE_MAX: usize = 100;

/// The arguments that say which messages to read.
#[derive(Args)]
pub(crate) struct Listing {
    /// Name of the queue, or TOPIC/SUBSCRIPTION for its parked messages
    queue: String,
    /// Read the messages that wait for delivery to a subscription, instead of its parked ones
    #[arg(long)]
    backlog: bool,
    #[command(flatten)]
    selection: Selection,
    /// Select messages in this state
    #[arg(long, value_parser = ["ready", "in_flight", "delayed"])]
    state: Option<String>,
    /// Select messages that were received at least this often
    #[arg(long, value_name = "N")]
    min_receives: Option<u32>,
    #[arg(skip)]
    subscription: Option<Subscription>,
}

impl Listing {
    /// A client, and the call that lists the messages.
    pub(crate) async fn connect(&mut self, target: &Target) -> Result<(Client, Path)> {
        let client;
        (client, self.subscription) = subscription::connect(target, &mut self.queue).await?;
        let path = match &self.subscription {
            Some(subscription) => subscription.path(if self.backlog { "messages" } else { "parked" }),
            None if self.backlog => bail!("--backlog needs TOPIC/SUBSCRIPTION; leave it out for a queue"),
            None => messages_of(&self.queue),
        };
        let path =
            path.with_optional("state", self.state.as_ref()).with_optional("min_receives", self.min_receives);
        Ok((client, self.selection.narrow(path)))
    }

    pub(crate) fn is_search(&self) -> bool {
        self.selection.is_search()
    }

    /// Says that nothing was found, and where else the messages of a subscription are.
    pub(crate) fn note_none_found(&self) {
        let Some(subscription) = self.subscription.as_ref().filter(|_| !self.backlog) else {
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

/// A walk over a list of messages.
pub(crate) struct Pages<'a> {
    client: &'a Client,
    first: Path,
    next: Option<Path>,
    wanted: usize,
    searched: u64,
    partly_searched: u64,
    total: Option<u64>,
}

impl<'a> Pages<'a> {
    pub(crate) fn new(client: &'a Client, first: Path) -> Self {
        Self {
            client,
            next: Some(first.clone()),
            first,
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
        let Some(path) = self.next.clone().filter(|_| self.wanted > 0) else { return Ok(None) };
        let page: MessageList = self.client.get(&path.with("limit", PAGE_MAX.min(self.wanted))).await?;
        self.next = page.cursor.map(|cursor| self.first.clone().with("cursor", cursor));
        self.wanted = self.wanted.saturating_sub(page.messages.len());
        self.searched += if page.total.is_some() { page.searched } else { page.looked_at } as u64;
        self.total = self.total.max(page.total);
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
        self.next.is_some()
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

pub(crate) fn messages_of(queue: &str) -> Path {
    Path::new(["queues", queue, "messages"])
}

/// The `ref` of the message with an id. Calls that take an id search only the start of a queue, and this searches all of it.
pub(crate) async fn find_reference(client: &Client, queue: &str, id: &str) -> Result<String> {
    let mut pages = Pages::new(client, messages_of(queue).with("id", id)).up_to(1);
    loop {
        let missing = || format!("{queue} has no message {id}; `cmq trace {id}` looks for it everywhere");
        if let Some(listed) = pages.next().await?.with_context(missing)?.pop() {
            return Ok(listed.message.reference);
        }
    }
}
