//! The step of a move: which way each message takes, and in which order.
//!
//! Where it can, a shard moves a message itself, which needs no body and keeps the id. Any other move is a send and then a take.

use std::collections::BTreeMap;
use std::sync::Arc;

use cmq_admin::places::{PlaceKind, Stepped};
use cmq_cluster::reference::Cursor;
use cmq_cluster::trail::Object;
use cmq_cluster::walk::{BodyPart, SeenMessage, StoredMessage, TriageError};
use cmq_engine::attributes::{QueueId, QueueKind};
use cmq_engine::browse::MessageState;
use cmq_engine::catalogue::{QueueEntry, Role};
use cmq_engine::message::LaneId;
use cmq_engine::outcome::Handled;
use cmq_engine::take::Fate;

use super::Place;
use super::steps::{keep, tally};
use crate::{Selection, Triage};

const HIDDEN: &str =
    "It is in flight or delayed, or an earlier message of its FIFO group is. Make that one ready first.";
const NO_SOURCE: &str = "It has no source to go back to. Name a queue for it.";
const REFUSED: &str =
    "The target is full or takes no messages, or a consumer has received the message meanwhile.";
pub(crate) const DAMAGED: &str = "It is damaged.";

/// How a message gets to its target.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Way {
    /// Its shard moves it to this queue.
    Shard(QueueId),
    /// It is sent anew to the target of the step.
    Send,
    /// It is sent anew to the subscription that gave it up.
    Subscription,
    Nowhere,
}

impl Triage<'_> {
    pub(super) async fn move_page(
        self,
        place: &Place,
        to: Option<&str>,
        mut selection: Selection,
    ) -> Result<Stepped, TriageError> {
        let (queue, target) = (&place.holder.queue, self.target(place, to).await?);
        let is_undo = place.id.is_removed() && place.id.kind != PlaceKind::History;
        let _alone =
            match place.holder.namespace().filter(|_| is_undo && self.caller.directory.scope().is_some()) {
                Some(team) => Some(self.core.trash.admit_undo(self.core, team, None, false).await?),
                None => None,
            };
        if queue.role != Role::Queue && target.is_none() {
            return self.return_to_subscription(place, selection).await;
        }
        // Only its head knows the group of a message in the history or a trash lane.
        let needs_heads = place.id.is_removed() && place.id.kind != PlaceKind::Trash;
        let mut body = if needs_heads { BodyPart::Prefix(0) } else { BodyPart::None };
        let (ways, mut progress) = loop {
            let (page, progress) = self.movable_page(place, selection.clone(), body).await?;
            let mut ways: BTreeMap<Way, Vec<StoredMessage>> = BTreeMap::new();
            for message in page {
                ways.entry(self.way(place, target.as_deref(), &message)).or_default().push(message);
            }
            if body == BodyPart::Whole || !ways.keys().any(|way| matches!(way, Way::Send | Way::Subscription))
            {
                break (ways, progress);
            }
            body = BodyPart::Whole;
            // A rate quota admits a batch of any size, and then refuses the team's producers until that is paid for.
            if let Some(max) = target.as_ref().and_then(|it| self.core.queues.bulk_messages_max(it)) {
                selection.query.limit = selection.query.limit.min(max);
            }
        };
        for (way, messages) in ways {
            match (way, &target) {
                (Way::Shard(to), _) => self.move_on_shards(place, to, &messages, &mut progress).await?,
                (Way::Send, Some(target)) => self.send_anew(place, target, &messages, &mut progress).await?,
                (Way::Subscription, _) => {
                    progress = self.redrive_page(queue, None, messages, progress).await?
                }
                _ => keep(&mut progress, messages.len(), NO_SOURCE),
            }
        }
        Ok(progress)
    }

    /// The queue for all messages of the step. None: each goes to the queue or subscription that it came from.
    async fn target(self, place: &Place, to: Option<&str>) -> Result<Option<Arc<QueueEntry>>, TriageError> {
        let (origin, visible) = (&place.holder.queue, &self.caller.directory);
        let target = match (to, &origin.role) {
            (_, Role::Topic(_)) => {
                return Err(TriageError::NoWay(
                    "the messages of a topic cannot be moved: publish them again",
                ));
            }
            (Some(to), _) => self.queues().find(to).await?,
            (None, Role::Queue) if place.id.is_removed() => {
                let own = visible.find_id(origin.id).or_else(|| visible.find(&origin.name));
                let held = place.holder.trashed.as_ref();
                own.filter(|own| held.is_none_or(|held| held.entry.may_return_to(own))).ok_or(TriageError::NoWay(
                    "their queue is deleted, or has another owner: undo its deletion, create it again, or name another queue",
                ))?
            }
            (None, _) => return Ok(None),
        };
        let is_there = target.id == origin.id && !place.id.is_removed();
        if is_there || target.attributes.closed { Err(TriageError::CannotGo) } else { Ok(Some(target)) }
    }

    fn way(self, place: &Place, target: Option<&QueueEntry>, message: &StoredMessage) -> Way {
        let source = message.seen.view.slot.dead_letter.map(|moved| moved.source);
        match (target, source) {
            (Some(target), _) => {
                let from = &place.holder.queue;
                // A FIFO group has its home on this shard only in a queue that it has been in.
                let stays_on_shard =
                    match [&**from, target].map(|it| it.attributes.kind == QueueKind::Standard) {
                        [false, false] => target.id == from.id || source == Some(target.id),
                        [one, other] => one && other,
                    };
                if stays_on_shard && from.role == Role::Queue { Way::Shard(target.id) } else { Way::Send }
            }
            // The source may belong to another team by now.
            (None, Some(source)) => {
                self.caller.directory.find_id(source).map_or(Way::Nowhere, |_| Way::Shard(source))
            }
            (None, None) if message.seen.body.is_none() || message.copy_origin().is_some() => {
                Way::Subscription
            }
            (None, None) => Way::Nowhere,
        }
    }

    async fn move_on_shards(
        self,
        place: &Place,
        to: QueueId,
        messages: &[StoredMessage],
        progress: &mut Stepped,
    ) -> Result<(), TriageError> {
        if let Some(name) = self.queues().name_of(to) {
            self.caller.add_to_trail(Object::Queue(&name));
        }
        let messages = StoredMessage::seen(messages);
        let verdicts = self.core.cluster.take(&messages, Fate::Move(Some(to))).await?;
        tally(progress, &verdicts, REFUSED);
        for (seen, _) in messages.iter().zip(verdicts).filter(|(_, verdict)| *verdict == Handled::Unsuited) {
            place.hold_back_group(seen, progress);
        }
        Ok(())
    }

    /// Copies are sent anew, because a FIFO target would ignore their old addresses as duplicates.
    async fn return_to_subscription(
        self,
        place: &Place,
        selection: Selection,
    ) -> Result<Stepped, TriageError> {
        let queue = &place.holder.queue;
        let subscription = match (&place.holder.trashed, &place.holder.subscription) {
            (Some(held), _) => self.core.subscription_for(held).map_err(TriageError::NoWay)?,
            (None, Some(own)) if place.id.kind != PlaceKind::Backlog => own.clone(),
            (None, _) => {
                return Err(TriageError::NoWay(
                    "these copies are on their way already: name a queue for them",
                ));
            }
        };
        if place.id.is_removed() && !subscription.takes_redrive(queue) {
            return Err(TriageError::NoWay(
                "the subscription is not confirmed, or is being deleted: make it active first",
            ));
        }
        let (mut page, mut progress) = self.movable_page(place, selection, BodyPart::Whole).await?;
        if place.id.kind == PlaceKind::Parked {
            return self.redrive_page(queue, Some(&subscription), page, progress).await;
        }
        keep(&mut progress, page.extract_if(.., |message| message.body().is_none()).count(), DAMAGED);
        progress.done += self.resend_copies(queue, &subscription, &page).await? as u64;
        Ok(progress)
    }

    /// The messages of one page that can move, in the order in which they must.
    async fn movable_page(
        self,
        place: &Place,
        mut selection: Selection,
        body: BodyPart,
    ) -> Result<(Vec<StoredMessage>, Stepped), TriageError> {
        if !place.id.is_removed() {
            return self.ready_page(&place.holder.queue, selection, body, |_| true).await;
        }
        selection.query.body = body;
        let (mut page, progress) = self.choose(&place.holder.queue, selection).await?;
        // These lanes are in the order of removals.
        if place.id.kind != PlaceKind::Trash {
            page.sort_by_key(|message| (message.seen.view.slot.sent_ms, message.seen.id));
        }
        Ok((page, progress))
    }

    /// The ready messages of one page. A FIFO group stays from its first wanted message that is not ready.
    ///
    /// # Errors
    /// A cursor that does not fit, or the broker cannot take the call now.
    pub async fn ready_page(
        self,
        queue: &QueueEntry,
        mut selection: Selection,
        body: BodyPart,
        is_wanted: impl Fn(&StoredMessage) -> bool,
    ) -> Result<(Vec<StoredMessage>, Stepped), TriageError> {
        selection.query.visited.in_flight |= keeps_order(queue);
        selection.query.body = body;
        let (mut page, mut progress) = self.choose(queue, selection).await?;
        page.retain(is_wanted);
        let mut held = None;
        page.retain(|StoredMessage { seen, .. }| {
            let is_hidden = seen.view.state != MessageState::Ready;
            if is_hidden && keeps_order(queue) {
                held = Some(seen.lane());
                skip_lane(seen, &mut progress);
            }
            let stays = is_hidden || held == Some(seen.lane());
            keep(&mut progress, stays.into(), HIDDEN);
            !stays
        });
        Ok((page, progress))
    }
}

impl Place {
    /// Keeps the next steps from the rest of a FIFO group, which would overtake a message that stays. Among removed messages, that rest
    /// may be anywhere, so the walk ends.
    pub(super) fn hold_back_group(&self, seen: &SeenMessage, progress: &mut Stepped) {
        match (keeps_order(&self.holder.queue), self.id.is_removed()) {
            (true, true) => progress.cursor = None,
            (true, false) => skip_lane(seen, progress),
            (false, _) => {}
        }
    }
}

pub(super) fn keeps_order(queue: &QueueEntry) -> bool {
    queue.attributes.kind != QueueKind::Standard && queue.parks_for().is_none()
}

fn skip_lane(seen: &SeenMessage, progress: &mut Stepped) {
    if let Some(mut cursor) = progress.cursor.as_deref().and_then(Cursor::decode)
        && (cursor.shard, cursor.place.lane) == seen.lane()
    {
        (cursor.place.lane, cursor.place.sequence) = (LaneId(cursor.place.lane.0 + 1), 0);
        progress.cursor = Some(cursor.encode());
    }
}
