//! The order of a replay, as the catalogue stores it in a label of the subscription. Its JSON is a stored form.

use cmq_cluster::walk::Horizon;
use cmq_engine::catalogue::{CatalogueCommand, CatalogueRefusal, TopicCommand};
use serde::{Deserialize, Serialize};

use crate::faults::Fault;
use crate::labels::{REPLAY, Value};
use crate::manage::Commit;
use crate::{ReplaySpan, ReplayState, ReplayStatus, Subscription, TopicCore, TopicError};

/// Bits of a transfer's number that hold the place of a record in the archive of one shard. The others hold the number of the order.
const PLACE_BITS: u32 = 40;
/// Replays of one subscription.
pub(super) const ORDERS_MAX: u32 = (1 << (u64::BITS - PLACE_BITS)) - 1;

/// The latest order of a subscription.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Order {
    /// Counts the orders of the subscription, from 1.
    pub(super) number: u32,
    /// The latest order that sends no more copies. Only the broker that sent them raises it, so live copies wait for its last batch.
    pub(super) released: u32,
    /// None: it is cancelled.
    pub(super) replay: Option<Replay>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Replay {
    pub(super) asked: ReplaySpan,
    /// The start that is in force.
    pub(super) from_ms: u64,
    /// The queue that it reads. A later archive of the topic has another.
    pub(super) archive: u32,
    /// None: it is yet to be fixed.
    pub(super) seam: Option<Seam>,
    pub(super) reached_ms: Option<u64>,
    pub(super) stage: Stage,
}

/// Where a replay ends, and live delivery takes over.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Seam {
    /// Taken after the order was stored.
    pub(super) horizon: Horizon,
    /// A publish that was matched with this revision of the catalogue, or a later one, knew of the order.
    pub(super) revision: u64,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) enum Stage {
    Pending {
        ordered_ms: u64,
    },
    /// With a cursor for each shard that it is not through with.
    Running(Vec<Cursor>),
    Completed,
    Failed(Failure),
}

/// How far a replay has come in the archive of one shard.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Cursor {
    pub(super) shard: u16,
    /// The place of the next record. None: the oldest that is there at the first read.
    pub(super) next: Option<u64>,
    /// No record of the span that it has yet to deliver was archived earlier.
    pub(super) at_ms: u64,
}

/// Why a replay has ended early.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
pub(super) enum Failure {
    #[error("the archive's retention or maxBytes removed messages before they were replayed")]
    Overtaken,
    #[error("the topic's archive was removed")]
    NoArchive,
    #[error("a message in the archive is corrupt")]
    Corrupt,
    #[error("the topic no longer admits the subscription, or no longer shares its history")]
    NotAllowed,
    #[error("the subscription was ended, or is being deleted")]
    Ended,
    #[error("the live messages that waited for the replay nearly filled the subscription's backlog")]
    BacklogFull,
    #[error("the live messages in the subscription's backlog had waited so long that they would soon expire")]
    BacklogOld,
    #[error("the broker had no room to store the replay's progress among its filters, tags and other texts")]
    NoRoom,
}

impl Order {
    pub(crate) fn number(&self) -> u32 {
        self.number
    }

    pub(super) fn is_open(&self, number: u32) -> bool {
        self.released < number && number <= self.number
    }

    pub(super) fn with(&self, replay: Option<Replay>) -> Self {
        Self { number: self.number, released: self.released, replay }
    }

    /// The number of the transfer that replays the record at a place.
    pub(super) fn transfer_number(&self, place: u64) -> u64 {
        if Fault::ReplayKeepsWatermark.is_active() {
            return place;
        }
        u64::from(self.number) << PLACE_BITS | place
    }
}

impl Replay {
    pub(super) fn span(&self) -> ReplaySpan {
        ReplaySpan { from_ms: self.from_ms, ..self.asked }
    }

    pub(super) fn is_over(&self) -> bool {
        matches!(self.stage, Stage::Completed | Stage::Failed(_))
    }

    pub(super) fn status(&self) -> ReplayStatus {
        let (state, failure) = match &self.stage {
            Stage::Pending { .. } => (ReplayState::Pending, None),
            Stage::Running(_) => (ReplayState::InProgress, None),
            Stage::Completed => (ReplayState::Completed, None),
            Stage::Failed(failure) => (ReplayState::Failed, Some(failure.to_string())),
        };
        ReplayStatus { span: self.span(), state, reached_ms: self.reached_ms, failure }
    }
}

impl Subscription {
    /// The span of its latest replay, as it was asked for. None: there was none, or it is cancelled.
    pub fn replay_span(&self) -> Option<ReplaySpan> {
        self.replay().map(|replay| replay.asked)
    }

    /// How far its latest replay had come at this revision. None: there was none, or it is cancelled.
    pub fn replay_status(&self) -> Option<ReplayStatus> {
        self.replay().map(Replay::status)
    }

    /// Whether it gets no publish of this time, because its latest replay has the `EndingPoint` of SNS.
    pub(crate) fn has_ended_delivery(&self, published_ms: u64) -> bool {
        let end_ms = self.replay_span().filter(|span| span.ends_delivery).and_then(|span| span.until_ms);
        end_ms.is_some_and(|end_ms| end_ms < published_ms)
    }

    pub(crate) fn order(&self) -> Option<&Order> {
        self.state.replay.as_ref()
    }

    /// Whether the replay of the order of this number may still send copies.
    pub(crate) fn is_replaying(&self, number: u32) -> bool {
        self.order().is_some_and(|order| order.is_open(number))
    }

    /// Its order, while a broker has to carry that out or to release it.
    pub(crate) fn open_order(&self) -> Option<&Order> {
        self.order().filter(|order| order.is_open(order.number))
    }

    pub(super) fn replay(&self) -> Option<&Replay> {
        self.order()?.replay.as_ref()
    }
}

impl TopicCore {
    /// Replaces the order of this revision of a subscription. It logs nothing, because a running replay does it every second.
    pub(super) async fn store_order(&self, old: &Subscription, order: Order) -> Result<Commit, TopicError> {
        let Some(topic) = self.index.topic_of(old) else { return Ok(Commit::Conflict) };
        let mut draft = old.draft();
        REPLAY.write(&mut draft.labels, Some(order));
        let put = TopicCommand::Put(Box::new(draft.into_put(&topic, &old.name, Some(old))));
        match self.cluster.apply_command(CatalogueCommand::Topic(put)).await? {
            Ok(_) => Ok(Commit::Done),
            Err(CatalogueRefusal::LabelsTooLarge) => Err(TopicError::TextsTooLong),
            Err(_) => Ok(Commit::Conflict),
        }
    }

    /// As [`TopicCore::store_order`], for a step that live copies wait for. Without room for it the replay fails, which takes less.
    pub(super) async fn store_progress(
        &self,
        old: &Subscription,
        order: Order,
    ) -> Result<Commit, TopicError> {
        let failed = |replay: &Replay| Replay { stage: Stage::Failed(Failure::NoRoom), ..replay.clone() };
        let fallback = order.with(old.replay().map(failed));
        match self.store_order(old, order).await {
            Err(TopicError::TextsTooLong) => self.store_order(old, fallback).await,
            outcome => outcome,
        }
    }
}

impl Value for Option<Order> {
    fn decode(text: Option<&str>) -> Self {
        serde_json::from_str(text?).ok()
    }

    fn encode(self) -> Option<Box<str>> {
        Some(serde_json::to_string(&self?).expect("it has only text keys").into())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const STORED: &str = concat!(
        r#"{"number":3,"released":2,"replay":{"asked":{"fromMs":5,"untilMs":90},"from_ms":7,"archive":4,"#,
        r#""seam":{"horizon":{"stamp_ms":80,"indexes":[11,12]},"revision":6},"reached_ms":8,"#,
        r#""stage":{"Running":[{"shard":2,"next":512,"at_ms":8}]}}}"#
    );

    fn stored() -> Order {
        <Option<Order>>::decode(Some(STORED)).unwrap()
    }

    #[test]
    fn the_stored_form_stays() {
        let span = ReplaySpan { from_ms: 7, until_ms: Some(90), ends_delivery: false };
        assert_eq!(
            stored().replay.unwrap().status(),
            ReplayStatus { span, state: ReplayState::InProgress, reached_ms: Some(8), failure: None }
        );
        assert_eq!(Some(stored()).encode().as_deref(), Some(STORED));
    }

    #[test]
    fn only_orders_that_are_known_and_not_released_hold_live_copies() {
        assert_eq!([2, 3, 4].map(|number| stored().is_open(number)), [false, true, false]);
    }

    #[test]
    fn every_copy_of_an_order_has_a_higher_number_than_those_of_earlier_ones() {
        let number = |number, place| Order { number, ..stored() }.transfer_number(place);
        assert!(number(ORDERS_MAX - 1, (1 << PLACE_BITS) - 1) < number(ORDERS_MAX, 0));
    }

    #[test]
    fn a_failure_for_lack_of_room_takes_less_than_any_running_stage() {
        let bytes = |stage: Stage| serde_json::to_string(&stage).unwrap().len();
        let least = [
            Stage::Pending { ordered_ms: 0 },
            Stage::Running(vec![Cursor { shard: 1, next: Some(0), at_ms: 0 }]),
        ];
        assert!(least.into_iter().all(|stage| bytes(Stage::Failed(Failure::NoRoom)) < bytes(stage)));
    }
}
