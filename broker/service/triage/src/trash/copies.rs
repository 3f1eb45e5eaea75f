//! Sends the copies of a deleted subscription from the trash to its successor, a page at a time.
//!
//! They are sent anew and then deleted, and not moved by their shard: a FIFO target would ignore their old addresses as duplicates.

use std::sync::Arc;
use std::time::Duration;

use cmq_cluster::replica::TrashUsage;
use cmq_cluster::types::ServiceError;
use cmq_cluster::walk::{BodyPart, MessageQuery, StoredMessage, TriageError};
use cmq_engine::browse::Visited;
use cmq_engine::catalogue::{QueueEntry, Role};
use cmq_engine::limits::TAKE_MESSAGES_MAX;
use cmq_topics::copy::{MessageCopy, Source};
use cmq_topics::{MessageKind, Subscription};
use tokio::time::sleep;

use crate::{Triage, TriageCore};

/// Pause after a round in which no copy has returned.
const IDLE_PAUSE: Duration = Duration::from_secs(1);

impl TriageCore {
    /// The subscription that may get the copies of an entry of the trash, or what the user must do first. It has the name of the deleted
    /// one, or the target from which that name was made up.
    pub(crate) fn subscription_for(&self, held: &TrashUsage) -> Result<Arc<Subscription>, &'static str> {
        let (topic, name) = held.subscription().unwrap_or_default();
        let mut own = self
            .topics
            .index
            .topic(topic)
            .map(|it| self.topics.index.subscriptions_of(&it))
            .unwrap_or_default();
        own.retain(|it| it.tenant() == held.tenant());
        let by_target = || own.iter().find(|it| it.settings.default_name() == name);
        match own.iter().find(|it| it.name == name).or_else(by_target) {
            None => Err("the subscription does not exist; subscribe again first, in the same namespace"),
            Some(found) if found.is_draining() || !found.takes_redrive(&held.entry.queue) => {
                Err("the new subscription is not confirmed, or is being deleted; make it active first")
            }
            Some(found) => Ok(found.clone()),
        }
    }
}

/// Only the leader of the catalogue returns copies, because two brokers would send the same ones.
pub async fn return_copies(triage: Triage<'_>) {
    loop {
        if !triage.return_some_copies().await.unwrap_or(false) {
            sleep(IDLE_PAUSE).await;
        }
    }
}

impl Triage<'_> {
    /// Does one page of each entry, and says whether any copy has returned.
    async fn return_some_copies(self) -> Result<bool, ServiceError> {
        let core = &self.core;
        if core.cluster.undo_time.seconds().is_none()
            || core.topics.index.is_empty()
            || !core.cluster.replica.leads_catalogue().await?
        {
            return Ok(false);
        }
        let mut has_returned = false;
        for held in
            core.cluster.replica.trash(|it| it.returns_to.is_some() && it.queue.role != Role::Queue).await?
        {
            if let Ok(subscription) = core.subscription_for(&held) {
                // A full backlog, for one, is tried again in the next round.
                has_returned |= self.return_page(&held, &subscription).await.is_ok_and(|copies| copies > 0);
            }
        }
        Ok(has_returned)
    }

    async fn return_page(self, held: &TrashUsage, subscription: &Subscription) -> Result<usize, TriageError> {
        self.cluster().catch_up().await?;
        // Copies in flight were waiting for a retry, and must keep their place in the order.
        let visited = Visited { delayed: false, ..Visited::STORED };
        let query = MessageQuery { visited, body: BodyPart::Whole, ..MessageQuery::all(TAKE_MESSAGES_MAX) };
        let (mut page, _) = self.core.cluster.stored_messages(&held.entry.queue, query).await?;
        page.retain(|message| message.body().is_some());
        self.resend_copies(&held.entry.queue, subscription, &page).await
    }

    /// Sends copies to the outbox of a subscription, and then deletes them. Returns how many were still there.
    pub(crate) async fn resend_copies(
        self,
        from: &QueueEntry,
        subscription: &Subscription,
        page: &[StoredMessage],
    ) -> Result<usize, TriageError> {
        let render = |message: &StoredMessage| {
            let copy = copy_in(from, message)?;
            // A request to confirm a subscription has lost its meaning.
            matches!(copy.message.kind, MessageKind::Raw | MessageKind::Envelope).then(|| {
                self.core.topics.in_current_format(subscription, copy, message.seen.view.slot.sent_ms)
            })
        };
        let copies = Vec::from_iter(page.iter().filter_map(render));
        if !copies.is_empty() {
            self.return_to_outbox(subscription, &copies).await?;
        }
        self.core.cluster.finish_moves(page).await
    }
}

/// The copy that a message of an outbox or of parked copies is. None: it cannot be read.
pub(crate) fn copy_in(queue: &QueueEntry, message: &StoredMessage) -> Option<MessageCopy> {
    let (body, source) = (message.body()?, Source::unordered(queue.id, message.seen.id));
    let copy = match queue.parks_for() {
        Some(_) => MessageCopy::from_given_up(&message.head, body)?.0,
        None => MessageCopy::from_outbox(&message.head, body, source)?,
    };
    Some(MessageCopy { source: Some(source), ..copy })
}
