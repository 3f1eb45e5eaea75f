//! Messages as the admin API lists them, with their attributes.

use cmq_admin::{Body, ListedMessage, Message, MessageList};
use cmq_cluster::origin::take_origin;
use cmq_cluster::types::ServiceError;
use cmq_cluster::uuid::Uuids;
use cmq_cluster::view;
use cmq_cluster::walk::{BodyPart, Findings, MessageQuery, SeenMessage, SortKey, StoredMessage, TriageError};
use cmq_engine::catalogue::{QueueEntry, Role};
use cmq_engine::head::MessageHead;
use cmq_topics::{Subscription, address};

use crate::records::has_records;
use crate::{Cursor, MessageName, MessageRef, Selection, Triage};

/// The order of a list of messages.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum MessageOrder {
    /// By shard and position, from [`MessageQuery::cursor`] on.
    Stored,
    /// The newest first, beginning below this key.
    Newest(Option<SortKey>),
}

impl Triage<'_> {
    /// One page of the messages of a queue. It receives none of them.
    ///
    /// # Errors
    /// As [`Triage::messages`].
    pub async fn list_messages(
        self,
        queue: &str,
        selection: impl Into<Selection>,
        order: MessageOrder,
    ) -> Result<MessageList, TriageError> {
        self.cluster().catch_up().await?;
        let entry = self.queues().find(queue).await?;
        self.browse_entry(&entry, selection, order).await
    }

    pub(crate) async fn browse_entry(
        self,
        entry: &QueueEntry,
        selection: impl Into<Selection>,
        order: MessageOrder,
    ) -> Result<MessageList, TriageError> {
        let mut selection: Selection = selection.into();
        let (part, has_records) = (selection.query.body, has_records(entry));
        if has_records && part != BodyPart::None {
            selection.query.body = BodyPart::Whole;
        }
        let (uuids, mut page) = (self.cluster().uuids()?, self.begin_page(entry, selection)?);
        let query = &page.query().clone();
        let (cursor, partial) = match order {
            MessageOrder::Stored => {
                (self.core.cluster.fill(entry, &mut page).await?.map(|cursor| cursor.encode()), false)
            }
            MessageOrder::Newest(below) => {
                let (cursor, partial) = self.core.cluster.fill_newest(entry, query, below, &mut page).await?;
                (cursor.map(SortKey::encode), partial)
            }
        };
        let mut total = None;
        if page.searches() {
            let (id, visited) = (entry.id, query.visited);
            let counts = self.core.cluster.replica.counts(&[id]).await.map_err(ServiceError::from)?[0];
            let states = [
                (visited.ready, counts.active),
                (visited.in_flight, counts.in_flight),
                (visited.delayed, counts.delayed),
            ];
            total =
                Some(states.into_iter().filter_map(|(is_visited, count)| is_visited.then_some(count)).sum());
        }
        let messages = page.messages.into_iter().map(|message| {
            let mut listed = match has_records {
                true => self.show_record(entry, message, part, &uuids),
                false => self.show(message, part, &uuids),
            };
            if entry.role != Role::Queue && entry.parks_for().is_none() {
                // These hidden queues keep what the broker needs, such as the publish id, in the two fields.
                let metadata = &mut listed.message.metadata;
                (metadata.deduplication_id, metadata.sender) = (None, None);
                metadata.tags.retain(|tag| !tag.starts_with(address::ARN_TAG));
            }
            listed
        });
        Ok(MessageList {
            messages: messages.collect(),
            cursor,
            looked_at: page.looked_at,
            partial,
            searched: page.spent.searched,
            partly_searched: page.spent.partly_searched,
            total,
        })
    }

    /// One message of a queue, with its origin and its decoded body.
    ///
    /// # Errors
    /// Queue or message missing, or the broker cannot take the call now.
    pub async fn listed_message(
        self,
        queue: &str,
        name: MessageName,
        body: BodyPart,
    ) -> Result<ListedMessage, TriageError> {
        let selection = Selection { decodes: true, ..MessageQuery { body, ..MessageQuery::all(1) }.into() };
        Ok(self.show(self.read_message(queue, name, selection).await?, body, &self.cluster().uuids()?))
    }

    /// One message, read as a `selection` of one says.
    pub(crate) async fn read_message(
        self,
        queue: &str,
        name: MessageName,
        mut selection: Selection,
    ) -> Result<(StoredMessage, Findings), TriageError> {
        self.cluster().catch_up().await?;
        let (entry, wanted) = (self.queues().find(queue).await?, self.locate(queue, name).await?);
        selection.query.cursor = Some(Cursor { shard: wanted.shard, place: wanted.delivery });
        let mut page = self.begin_page(&entry, selection)?;
        match self.core.cluster.fill(&entry, &mut page).await {
            Ok(_) | Err(TriageError::CursorOutdated) => {}
            Err(error) => return Err(error),
        }
        // If the message is gone, the walk finds its successor. A receive changes only the generation of a ref.
        let position = |it: MessageRef| (it.shard, it.delivery.lane, it.delivery.sequence);
        let found = page.messages.pop().filter(|(it, _)| position(it.seen.reference) == position(wanted));
        found.ok_or(TriageError::MessageMissing)
    }

    pub(crate) fn show(
        self,
        message: (StoredMessage, Findings),
        part: BodyPart,
        uuids: &Uuids,
    ) -> ListedMessage {
        let (StoredMessage { seen, head }, Findings { found_in, body, attributes }) = message;
        let priority = seen.view.priority();
        let mut listed = ListedMessage {
            message: Message {
                sqs_id: uuids.of(seen.id),
                ..view::message(seen, part, |queue| self.queues().name_of(queue))
            },
            priority: (priority > 0).then_some(priority),
            origin: None,
            publish: None,
            decoded: body,
            decoded_attributes: attributes,
            found_in,
        };
        if head.is_empty() {
            return listed;
        }
        match MessageHead::decode(&head) {
            Ok(mut head) => {
                listed.origin = take_origin(&mut head);
                if let Some(origin) = &mut listed.origin {
                    origin.alias = self.topics().alias_by_name(&origin.topic, &origin.subscription);
                }
                if part == BodyPart::Whole {
                    listed.message.group = head.group.as_deref().map(Into::into);
                    listed.message.metadata = view::metadata(head);
                }
            }
            Err(error) => listed.message.body = Some(Body::Damaged(error.to_string())),
        }
        listed
    }

    /// Looks at messages without taking them: one page, from where the cursor says. What is promised: a message that is in
    /// the queue, and fits the query, from the first page of a walk to the last is on exactly one of them. One that comes,
    /// goes or changes its state meanwhile may be missed.
    ///
    /// # Errors
    /// Queue missing, a cursor that does not fit it, or the broker cannot take the call now.
    pub async fn messages(self, queue: &str, query: MessageQuery) -> Result<MessagePage, TriageError> {
        self.cluster().catch_up().await?;
        let entry = self.queues().find(queue).await?;
        let mut page = self.core.cluster.begin_page(query, None)?;
        let cursor = self.core.cluster.fill(&entry, &mut page).await?;
        let messages = page.messages.into_iter().map(|(message, _)| message.seen).collect();
        Ok(MessagePage { messages, cursor, looked_at: page.looked_at })
    }

    /// As [`Triage::list_messages`], for an outbox.
    ///
    /// # Errors
    /// As there.
    pub async fn list_outbox(
        self,
        subscription: &Subscription,
        selection: Selection,
        order: MessageOrder,
    ) -> Result<MessageList, TriageError> {
        self.cluster().catch_up().await?;
        self.browse_entry(&subscription.entry, selection, order).await
    }
}

/// One page of a walk.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct MessagePage {
    /// Perhaps none, for a bound may have stopped the search.
    pub messages: Vec<SeenMessage>,
    /// Where to go on; None: the walk is over.
    pub cursor: Option<Cursor>,
    /// Messages that were looked at.
    pub looked_at: usize,
}
