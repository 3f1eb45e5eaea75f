//! One step of a walk over a place: it chooses a page of messages, and gives them one fate.

use cmq_admin::places::{PlaceKind, Stepped};
use cmq_cluster::run_to_end;
use cmq_cluster::types::ServiceError;
use cmq_cluster::walk::{Horizon, SeenMessage, StoredMessage, TriageError};
use cmq_engine::browse::MessageState;
use cmq_engine::catalogue::{QueueEntry, Role};
use cmq_engine::outcome::Handled;
use cmq_engine::take::Fate;
use cmq_topics::LEASE;

use super::{Place, PlaceId};
use crate::{Selection, Triage, TriageCore};

const CHANGED: &str =
    "Its delay or its visibility timeout has ended meanwhile, or a consumer has received it again.";
const ONLY_ERASE: &str = "archived messages cannot be deleted or moved: erase them to remove them, or replay them to deliver them again";
const ONLY_EXPORT: &str = "expired messages cannot return to their archive, or be moved: write them to a file with `cmq export TOPIC --in expired`, \
    and send that to a queue with `cmq load`";

/// What a step does to the messages that it finds.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Action {
    /// Nothing.
    Count,
    /// They go to the trash. Those of a [removed](PlaceId::is_removed) place are erased.
    Delete,
    /// They are gone for good.
    Erase,
    /// They go to this queue. None: each goes back to where it came from.
    Move(Option<String>),
    /// Their delays and visibility timeouts end.
    MakeReady,
}

impl Triage<'_> {
    /// One step, from the cursor of the selection on. It goes on when the caller leaves.
    ///
    /// # Errors
    /// A cursor that does not fit, no way for a move, a quota, an unfinished upgrade, or the broker cannot take the call now. A part of the
    /// step may be done then.
    pub async fn step(
        self,
        id: PlaceId,
        action: Action,
        mut selection: Selection,
    ) -> Result<Stepped, TriageError> {
        let (core, caller) = (self.core.clone(), self.caller.clone());
        run_to_end(async move {
            let triage = Triage::new(&core, &caller);
            let place = triage.place(id).await?;
            let horizon = match selection.query.horizon.take() {
                Some(given) => given,
                None => core.cluster.replica.horizon().await.map_err(ServiceError::from)?,
            };
            let shown = horizon.encode();
            let Some(place) = place else { return Ok(Stepped { horizon: shown, ..Stepped::default() }) };
            core.end_at(horizon, &place, &action, &mut selection);
            let progress = triage.act(&place, &action, selection).await?;
            if let messages @ 1.. = progress.done {
                let (name, place) = (place.holder.name(), id.kind.as_str());
                tracing::info!(name, place, ?action, messages, "messages changed by an operator");
            }
            Ok(Stepped { horizon: shown, ..progress })
        })
        .await?
    }

    pub(crate) async fn act(
        self,
        place: &Place,
        action: &Action,
        mut selection: Selection,
    ) -> Result<Stepped, TriageError> {
        // A record that returned would lie behind newer ones, and a replay relies on their order.
        if place.is_of_archive() {
            match (action, place.id.is_removed()) {
                (Action::Count | Action::Erase, _) | (Action::Delete, true) => {}
                (_, true) => return Err(TriageError::NoWay(ONLY_EXPORT)),
                (_, false) => return Err(TriageError::NoWay(ONLY_ERASE)),
            }
        }
        let needs_takes = *action == Action::Erase || *action != Action::Count && place.id.is_removed();
        if needs_takes && !self.core.cluster.has_takes().await? {
            return Err(TriageError::UpgradeUnfinished);
        }
        place.confine(&mut selection.query);
        let fate = match action {
            Action::Count => return Ok(self.choose(&place.holder.queue, selection).await?.1),
            Action::Move(to) => return self.move_page(place, to.as_deref(), selection).await,
            Action::MakeReady if place.id.is_removed() => {
                return Err(TriageError::NoWay("these messages are in no queue: move them back instead"));
            }
            Action::MakeReady => Fate::MakeReady,
            Action::Delete => Fate::Discard,
            Action::Erase => Fate::Erase,
        };
        selection.query.visited.ready &= fate != Fate::MakeReady;
        let (page, mut progress) = self.choose(&place.holder.queue, selection).await?;
        let page = StoredMessage::seen(&page);
        tally(&mut progress, &self.core.cluster.take(&page, fate).await?, CHANGED);
        if fate == Fate::Erase && page.iter().any(|seen| place.may_be_dispatching(seen)) {
            progress.wait_ms = Some(LEASE.as_millis() as u64);
        }
        Ok(progress)
    }

    /// One page of a selection, and the progress of a step that changes nothing.
    pub(super) async fn choose(
        self,
        queue: &QueueEntry,
        selection: Selection,
    ) -> Result<(Vec<StoredMessage>, Stepped), TriageError> {
        let mut page = self.begin_page(queue, selection)?;
        let cursor = self.core.cluster.fill(queue, &mut page).await?;
        let progress = Stepped {
            found: page.messages.len() as u64,
            searched: if page.searches() { page.spent.searched } else { page.looked_at } as u64,
            unreadable: page.spent.unreadable() as u64,
            unreadable_ids: page.spent.unreadable_ids.iter().flatten().map(|id| id.0.to_string()).collect(),
            cursor: cursor.map(|cursor| cursor.encode()),
            ..Stepped::default()
        };
        Ok((page.into_messages(), progress))
    }
}

impl Place {
    fn is_of_archive(&self) -> bool {
        self.holder.queue.archives_for().is_some()
    }

    /// A dispatcher may have received the message since the walk saw it, unless its subscription is paused. A replay may have read it, also
    /// just before it expired.
    fn may_be_dispatching(&self, seen: &SeenMessage) -> bool {
        let is_paused = self.holder.subscription.as_ref().is_some_and(|it| it.settings.is_paused);
        (self.is_of_archive() || matches!(self.id.kind, PlaceKind::Topic | PlaceKind::Backlog))
            && (!is_paused || seen.view.state != MessageState::Ready)
    }
}

impl TriageCore {
    /// Spares what came after the horizon. But the broker copies or archives an earlier publish at any time, and an erase must find these copies.
    fn end_at(&self, horizon: Horizon, place: &Place, action: &Action, selection: &mut Selection) {
        let (query, queue) = (&mut selection.query, &place.holder.queue);
        let has_only_copies = matches!(queue.role, Role::Subscription { .. } | Role::Archive { .. });
        match action {
            Action::Count | Action::Erase if has_only_copies => return,
            Action::Count | Action::Erase => query.finds_late_copies = self.may_have_copies(queue),
            // A message that has moved and failed again has its old address, but a new send time.
            Action::Move(_) => {
                let end_ms = horizon.stamp_ms.saturating_add(1);
                query.sent_before_ms = Some(query.sent_before_ms.map_or(end_ms, |given| given.min(end_ms)));
            }
            Action::Delete | Action::MakeReady => {}
        }
        query.horizon = Some(horizon);
    }

    /// Whether the copies of a subscription can reach a queue, also as dead letters. Of a deleted queue that is not known.
    fn may_have_copies(&self, queue: &QueueEntry) -> bool {
        let subscriptions = self.topics.index.subscriptions();
        let destinations = subscriptions
            .iter()
            .flat_map(|it| [self.topics.target_queue(it), self.topics.dead_letter_queue(it)]);
        let mut reached = destinations.flatten().flat_map(|first| self.dead_letter_chain(first));
        queue.role == Role::Queue
            && (self.cluster.directory.find_id(queue.id).is_none() || reached.any(|it| it.id == queue.id))
    }
}

/// Adds the verdicts of a take.
pub(super) fn tally(progress: &mut Stepped, verdicts: &[Handled], obstacle: &str) {
    let count = |wanted| verdicts.iter().filter(|verdict| **verdict == wanted).count();
    progress.done += count(Handled::Done) as u64;
    keep(progress, count(Handled::Unsuited), obstacle);
}

/// Adds messages that stay as they were.
pub(crate) fn keep(progress: &mut Stepped, messages: usize, obstacle: &str) {
    if messages > 0 {
        progress.kept += messages as u64;
        progress.obstacle.get_or_insert_with(|| obstacle.into());
    }
}
