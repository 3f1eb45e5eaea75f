//! Applies a selection to the messages of a backup, as a broker does to those of a queue.

use std::collections::HashSet;

use cmq_admin as admin;
use cmq_admin::places::Selection;
use cmq_admin::topics::CopyOrigin;
use cmq_cluster::types::MessageId;
use cmq_cluster::view::dead_letter_reason;
use cmq_engine::attributes::QueueId;
use cmq_engine::browse::{MessageState, MessageView};
use cmq_engine::catalogue::{Catalogue, QueueEntry};
use cmq_engine::head::MessageHead;
use cmq_engine::message::DeadLetterReason;
use cmq_search::{Matcher, Verdict};

use super::{Error, is_called};

/// The source of a message that has none, or whose source was deleted.
const NO_SOURCE: &str = ".";

/// The queue that gave a message up, and why.
pub(super) type GivenUp = (QueueId, DeadLetterReason);

pub(super) struct Filter<'a> {
    selection: &'a Selection,
    ids: HashSet<MessageId>,
    matcher: Matcher,
    catalogue: &'a Catalogue,
    /// The queues that `source` may mean.
    sources: Vec<QueueId>,
}

impl<'a> Filter<'a> {
    /// The short names of `team` count as sources too.
    pub(super) fn new(
        selection: &'a Selection,
        catalogue: &'a Catalogue,
        team: Option<&str>,
    ) -> Result<Self, Error> {
        use admin::MessageState::{Delayed, InFlight, Ready};

        let Selection { id, ids, search, contains, attribute, source, state, .. } = selection;
        if !matches!(state, None | Some(Ready | InFlight | Delayed)) {
            return Err(Error::State);
        }
        let ids = id.iter().chain(ids).map(|id| MessageId::parse(id).ok_or_else(|| Error::Id(id.clone())));
        let matcher = Matcher::new(search.as_deref(), contains.as_deref(), attribute.as_deref());
        let is_source =
            |queue: &QueueEntry, name| is_called(queue, name, None) || is_called(queue, name, team);
        let sources =
            catalogue.queues().filter(|queue| source.as_deref().is_some_and(|name| is_source(queue, name)));
        let sources = sources.map(|queue| queue.id).collect();
        Ok(Self { selection, ids: ids.collect::<Result<_, _>>()?, matcher, catalogue, sources })
    }

    /// The conditions that need no body.
    pub(super) fn accepts(&self, id: MessageId, view: &MessageView) -> bool {
        let Selection { state, sent_after_ms, sent_before_ms, min_receives, .. } = *self.selection;
        let found = match view.state {
            MessageState::Ready => admin::MessageState::Ready,
            MessageState::InFlight { .. } => admin::MessageState::InFlight,
            MessageState::Delayed { .. } => admin::MessageState::Delayed,
            MessageState::Deleted | MessageState::Trashed { .. } => return false,
        };
        state.is_none_or(|state| state == found)
            && (self.ids.is_empty() || self.ids.contains(&id))
            && sent_after_ms.is_none_or(|from_ms| view.slot.sent_ms >= from_ms)
            && sent_before_ms.is_none_or(|end_ms| view.slot.sent_ms < end_ms)
            && min_receives.is_none_or(|least| view.slot.receive_count >= least)
    }

    /// The other conditions.
    pub(super) fn examine(
        &self,
        body: &[u8],
        head: &MessageHead,
        given_up: Option<GivenUp>,
        origin: Option<&CopyOrigin>,
    ) -> Verdict {
        let Selection { group, source, cause, .. } = self.selection;
        let found_cause = given_up.map(|(_, reason)| dead_letter_reason(reason));
        let found_cause = found_cause.or(origin.map(|origin| &*origin.reason)).unwrap_or("none");
        let holds = group.as_deref().is_none_or(|group| head.group.as_deref() == Some(group))
            && cause.as_deref().is_none_or(|cause| cause == found_cause)
            && source.as_deref().is_none_or(|source| self.comes_from(source, given_up, origin));
        if holds { self.matcher.examine(body, head) } else { Verdict::default() }
    }

    fn comes_from(&self, source: &str, given_up: Option<GivenUp>, origin: Option<&CopyOrigin>) -> bool {
        match (given_up, origin) {
            (Some((id, _)), _) if self.catalogue.has(id) => self.sources.contains(&id),
            (None, Some(origin)) => source.split_once('/') == Some((&origin.topic, &origin.subscription)),
            _ => source == NO_SOURCE,
        }
    }
}
