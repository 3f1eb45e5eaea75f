//! The question and the undo for a redrive of a live queue, which is most often two swapped names.

use anyhow::Result;
use cmq_admin::places::Selection;
use cmq_admin::{MessageState, QueueKind, QueueList, QueueSummary};

use super::GivenNames;
use super::ids::{IDS_MAX, Ids};
use crate::client::{Client, Path};
use crate::listing::{Pages, messages_of};
use crate::target::Target;
use crate::terminal::format::{count, place};
use crate::terminal::{Terminal, note};

/// A redrive from a queue that is no dead-letter queue, or into the queue's own dead-letter queue.
pub(super) struct LiveRedrive<'a> {
    client: &'a Client,
    target: &'a Target,
    given: &'a GivenNames,
    source: QueueSummary,
    to: Option<&'a str>,
    /// A message gets a new id if it enters or leaves a FIFO queue.
    keeps_ids: bool,
}

impl<'a> LiveRedrive<'a> {
    /// Nothing for an ordinary redrive, and for one that moves nothing or that the broker refuses.
    pub(super) async fn detect(
        client: &'a Client,
        target: &'a Target,
        given: &'a GivenNames,
        queue: &str,
        to: Option<&'a str>,
    ) -> Result<Option<Self>> {
        let Some(source) = summary(client, queue).await? else { return Ok(None) };
        let mut redrive = Self { client, target, given, source, to, keeps_ids: false };
        let source = &redrive.source;
        if source.counts.ready == 0 || (source.is_dead_letter_queue && !redrive.is_reversed()) {
            return Ok(None);
        }
        let is_possible = match to {
            Some(to) => {
                let kind = summary(client, to).await?.map(|to| to.kind);
                redrive.keeps_ids = source.kind == QueueKind::Standard && kind == Some(QueueKind::Standard);
                to != queue && kind.is_some()
            }
            None => source.dead_letter_queue.is_none(),
        };
        Ok(is_possible.then_some(redrive))
    }

    /// Asks about one message, and prints its undo.
    pub(super) async fn prepare_one(&self, terminal: &Terminal, id: &str) -> Result<()> {
        terminal.confirm_or_warn(self.consequence("1 message").await?)?;
        if self.keeps_ids {
            self.print_undo("--id", id);
        }
        Ok(())
    }

    /// Asks about a selection, and prints its undo before any message moves, because Ctrl-C may follow. A user who was asked gets the
    /// messages that the undo covers: only these may move. Scripts rely on the broker's redrive, which runs in the background.
    pub(super) async fn prepare_many(
        &self,
        terminal: &Terminal,
        selection: &Selection,
        extent: &str,
    ) -> Result<Option<Ids>> {
        // This fails before the question if the broker refuses an option.
        Pages::new(self.client, [messages_of(&self.source.name)], selection).up_to(1).next().await?;
        let ready = self.source.counts.ready;
        let consequence = self.consequence(&format!("{extent}{}", count(ready, "message"))).await?;
        if !self.keeps_ids || ready > IDS_MAX as u64 {
            terminal.confirm_or_warn(format!("{consequence} It cannot be undone."))?;
            return Ok(None);
        }
        terminal.confirm_or_warn(consequence)?;
        if terminal.asks() {
            let state = selection.state.or(Some(MessageState::Ready));
            return self.save_undo(&Selection { state, ..selection.clone() }).await.map(Some);
        }
        // The broker's redrive also takes messages that become ready while it runs.
        if let Err(error) = self.save_undo(selection).await {
            note(format_args!("warning: this cannot be undone: {error:#}"));
        }
        Ok(None)
    }

    fn is_reversed(&self) -> bool {
        self.to.is_some() && self.to == self.source.dead_letter_queue.as_deref()
    }

    async fn consequence(&self, messages: &str) -> Result<String> {
        let queue = &self.source.name;
        let broker = place(&self.client.broker().await?.name, self.source.declared_by.as_ref());
        Ok(match self.to {
            Some(to) if self.is_reversed() => format!(
                "{to} is the dead-letter queue of {queue}: the names may be swapped. This moves {messages} from {queue} to {to} on {broker}."
            ),
            Some(to) => format!(
                "{queue} is not a dead-letter queue. This moves {messages} from it to {to} on {broker}."
            ),
            None => format!(
                "{queue} is not a dead-letter queue. This sends back the dead letters among {messages} on {broker}, and may reorder the others."
            ),
        })
    }

    async fn save_undo(&self, selection: &Selection) -> Result<Ids> {
        let ids = Ids::list(self.client, &self.source.name, selection).await?;
        self.print_undo("--ids", &ids.save()?.to_string_lossy());
        Ok(ids)
    }

    fn print_undo(&self, flag: &str, value: &str) {
        if let Some(to) = &self.given.to {
            let command = self
                .target
                .command_line(self.client, &["redrive", to, "--to", &self.given.source, flag, value]);
            note(format_args!("To undo: {command}"));
        }
    }
}

/// Only the list of queues knows the dead-letter queues of subscriptions.
async fn summary(client: &Client, name: &str) -> Result<Option<QueueSummary>> {
    let path = Path::new(["queues"]).with("search", name);
    let queues = client.list(path, |page: QueueList| (page.queues, page.cursor)).await?;
    Ok(queues.into_iter().find(|queue| queue.name == name))
}
