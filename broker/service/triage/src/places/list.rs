//! Lists the places in the direction in which messages flow, and the messages of one.

use std::cmp::Reverse;
use std::collections::HashSet;
use std::iter::successors;
use std::slice;
use std::sync::Arc;

use cmq_admin::MessageList;
use cmq_admin::places::{Place as ListedPlace, Places};
use cmq_cluster::types::ServiceError;
use cmq_cluster::walk::TriageError;
use cmq_engine::catalogue::{QueueEntry, Role};

use super::{Holder, PlaceId};
use crate::records::has_records;
use crate::{MessageOrder, Selection, Triage, TriageCore};

const BACKUPS: &str = "Backups keep the messages that they have, until you delete them.";
const CONSUMERS: &str = "Consumers and endpoints that have received a message may still have it.";
const REPLAYS: &str = "A replay can deliver them again, until the team of the topic erases them there.";

/// Which places are listed.
#[derive(Clone, Copy, Debug)]
pub enum PlaceFilter<'a> {
    /// All that the caller sees.
    All,
    /// Those of the queues that have or had this name.
    Queue(&'a str),
    /// The topic with this name, and its archive.
    Topic(&'a str),
    /// Those of the subscriptions that are or were `TOPIC/NAME`, or are `TOPIC/ALIAS`.
    Subscription(&'a str),
    /// Those of one namespace.
    Namespace(&'a str),
}

impl Triage<'_> {
    /// The places that hold messages. None: the caller sees no such queue, topic or subscription, not even in the trash.
    ///
    /// # Errors
    /// The broker cannot take the call now.
    pub async fn places(self, filter: PlaceFilter<'_>) -> Result<Option<Places>, ServiceError> {
        let trashed = self.own_trash().await?.into_iter().map(Holder::in_trash);
        let horizon = self.core.cluster.replica.horizon().await?.encode();
        let mut holders = self.live_holders();
        holders.extend(trashed);
        holders.retain(|holder| self.passes(holder, filter));
        if holders.is_empty() && !matches!(filter, PlaceFilter::All | PlaceFilter::Namespace(_)) {
            return Ok(None);
        }
        // Dead letters flow to the end of their chain.
        let hops = |holder: &Holder| self.core.dead_letter_chain(holder.queue.clone()).count();
        holders.sort_by_cached_key(|holder| (Reverse(hops(holder)), holder.name(), holder.epoch()));
        let queues = Vec::from_iter(holders.iter().map(|holder| holder.queue.clone()));
        let (mut places, mut is_settled) = (Vec::new(), !self.core.may_replay_erased(&holders).await?);
        for (holder, held) in holders.iter().zip(self.core.cluster.replica.holdings(&queues).await?) {
            let entry = holder.trashed.as_ref().map(|trashed| &trashed.entry);
            is_settled &=
                !held.is_moving && (held.stored == 0 || entry.is_none_or(|it| it.returns_to.is_none()));
            for (id, messages) in holder.places(held).into_iter().filter(|(_, messages)| *messages > 0) {
                places.push(ListedPlace {
                    id: id.to_string(),
                    kind: id.kind,
                    name: holder.name(),
                    of_topic: has_records(&holder.queue),
                    namespace: holder.namespace().map(Into::into),
                    messages,
                    entry: entry.map(|entry| entry.id),
                });
            }
        }
        places.sort_by_key(|place| place.kind);
        Ok(Some(Places { places, unreachable: self.unreachable(&holders), is_settled, horizon }))
    }

    /// As [`Triage::list_messages`], for a place.
    ///
    /// # Errors
    /// A cursor that does not fit it, or the broker cannot take the call now.
    pub async fn list_place(
        self,
        id: PlaceId,
        mut selection: Selection,
        order: MessageOrder,
    ) -> Result<MessageList, TriageError> {
        let Some(place) = self.place(id).await? else { return Ok(MessageList::default()) };
        place.confine(&mut selection.query);
        let mut list = self.browse_entry(&place.holder.queue, selection, order).await?;
        if id.is_removed() && list.total.is_some() {
            let held = self.core.cluster.replica.holdings(slice::from_ref(&place.holder.queue)).await;
            let places = place.holder.places(held.map_err(ServiceError::from)?[0]);
            list.total = places.into_iter().find(|(own, _)| *own == id).map(|(_, messages)| messages);
        }
        Ok(list)
    }

    fn passes(self, holder: &Holder, filter: PlaceFilter<'_>) -> bool {
        match filter {
            PlaceFilter::All => true,
            PlaceFilter::Namespace(namespace) => holder.namespace() == Some(namespace),
            PlaceFilter::Queue(name) => holder.queue.role == Role::Queue && &*holder.queue.name == name,
            PlaceFilter::Topic(name) => {
                matches!(holder.queue.role, Role::Topic(_) | Role::Archive { .. }) && holder.name() == name
            }
            PlaceFilter::Subscription(wanted) => {
                let name = holder.name();
                matches!(holder.queue.role, Role::Subscription { .. })
                    && (name == wanted || self.source_alias(&name).as_deref() == Some(wanted))
            }
        }
    }

    /// Of other teams' subscriptions and archives it tells only the number.
    fn unreachable(self, holders: &[Holder]) -> Vec<String> {
        let listed: HashSet<_> = holders.iter().map(|holder| holder.queue.id).collect();
        let mut foreign = self.core.topics.index.subscriptions();
        foreign.retain(|it| {
            !listed.contains(&it.id) && it.entry.role.topic().is_some_and(|topic| listed.contains(&topic))
        });
        let subscriptions = match foreign.len() {
            0 => None,
            1 => {
                Some("1 subscription of another team to these topics keeps its copies. Ask that team.".into())
            }
            many => Some(format!(
                "{many} subscriptions of other teams to these topics keep their copies. Ask those teams."
            )),
        };
        let archives = match self.core.unlisted_archives(&listed) {
            0 => None,
            1 => Some(format!("The archive of 1 topic that delivers here keeps its messages. {REPLAYS}")),
            many => Some(format!(
                "The archives of {many} topics that deliver here keep their messages. {REPLAYS}"
            )),
        };
        [BACKUPS.to_owned(), CONSUMERS.to_owned()].into_iter().chain(subscriptions).chain(archives).collect()
    }
}

impl TriageCore {
    /// A queue, its dead-letter queue, and so on. A cycle ends before it repeats.
    pub(super) fn dead_letter_chain(&self, first: Arc<QueueEntry>) -> impl Iterator<Item = Arc<QueueEntry>> {
        let mut seen = HashSet::new();
        successors(Some(first), |queue| self.cluster.directory.find_id(queue.attributes.dead_letter?.queue))
            .take_while(move |queue| seen.insert(queue.id))
    }
}
