//! What calls tell the trace and the list of consumers.

use cmq_engine::attributes::QueueId;
use cmq_engine::head::Attribute;
use cmq_engine::message::{BodyRef, DeliveryId};
use cmq_replication::runtime::NodeHandle;
use cmq_replication::{GroupId, Received};

use super::consumers::Row;
use super::record::{Kind, Record, delivery_key};
use super::{CallerName, Recorder};
use crate::types::{MessageId, Outgoing, ServiceError};

/// The notes of one call about a traced queue, topic or subscription.
pub struct Notes<'a> {
    recorder: &'a Recorder,
    /// None: the broker itself.
    caller: Option<&'a CallerName>,
    place: QueueId,
    at_ms: u64,
    trace_ids: Vec<String>,
}

impl<'a> Notes<'a> {
    /// The notes get the time of now. None: the place is not traced.
    pub(crate) fn begin(
        recorder: &'a Recorder,
        node: &NodeHandle,
        caller: Option<&'a CallerName>,
        place: QueueId,
    ) -> Option<Self> {
        let is_traced = recorder.is_traced(place);
        is_traced.then(|| Self { recorder, caller, place, at_ms: node.clock().0, trace_ids: Vec::new() })
    }

    /// Remembers what [`Notes::sent`] needs of the messages.
    pub fn before_send(self, messages: &[Outgoing]) -> Self {
        let heads = messages.iter().map(|message| message.head.as_deref());
        let ids = heads
            .map(|head| head.map(|it| trace_id(&it.attributes, it.trace.as_deref())).unwrap_or_default());
        Self { trace_ids: ids.collect(), ..self }
    }

    /// Notes who sent the stored messages. `bodies` are in the order that [`Notes::before_send`] saw.
    pub fn sent(&self, shard: GroupId, bodies: &[BodyRef]) {
        self.add(bodies.iter().zip(&self.trace_ids).map(|(body, text)| Record {
            message: MessageId::of(shard, *body).0,
            text,
            ..self.by_caller(Kind::SendCall)
        }));
    }

    /// A note that does not name the caller.
    pub fn note(&self, kind: Kind) -> Record<'a> {
        Record::new(kind, self.place, self.at_ms)
    }

    /// A note that names the caller, if there is one.
    pub fn by_caller(&self, kind: Kind) -> Record<'a> {
        Record { caller: self.caller.map_or(&[], CallerName::traced_bytes), ..self.note(kind) }
    }

    /// Stores notes, and passes them on to the other brokers and the log.
    pub fn add<'r>(&self, notes: impl IntoIterator<Item = Record<'r>>) {
        self.recorder.add_notes(notes);
    }
}

/// The trace id of a message in the form of W3C, or nothing.
pub fn trace_id(attributes: &[Attribute], aws_header: Option<&str>) -> String {
    let parent = attributes.iter().find(|attribute| &*attribute.name == "traceparent");
    let w3c = parent.and_then(|it| Some(str::from_utf8(it.value.bytes().get(3..35)?).ok()?.to_owned()));
    let aws = || Some(aws_header?.split_once("Root=1-")?.1.get(..33)?.replace('-', ""));
    w3c.or_else(aws).filter(|id| id.bytes().all(|byte| byte.is_ascii_hexdigit())).unwrap_or_default()
}

/// A call of a consumer.
pub struct Consuming<'a> {
    recorder: &'a Recorder,
    node: &'a NodeHandle,
    caller: Option<&'a CallerName>,
    queue: QueueId,
    /// The row in which it counts as a waiting receive, until it is dropped.
    waits_as: Option<CallerName>,
}

impl<'a> Consuming<'a> {
    /// Begins a call on `queue`. Without a caller, it counts in no row.
    pub fn new(
        recorder: &'a Recorder,
        node: &'a NodeHandle,
        caller: Option<&'a CallerName>,
        queue: QueueId,
    ) -> Self {
        Self { recorder, node, caller, queue, waits_as: None }
    }

    /// Counts the call as a waiting receive until it ends.
    pub fn waiting(mut self) -> Self {
        self.waits_as = self.update(|row| row.begin_wait());
        self
    }

    /// Ends the wait, and notes the leases that the caller got.
    pub fn received(mut self, messages: &[Received]) {
        let key = |message: &Received| delivery_key(message.shard, &message.delivery.id);
        self.update(|row| messages.iter().for_each(|it| row.receive(key(it), it.delivery.visible_again_ms)));
        if let Some(notes) = self.notes().filter(|_| !messages.is_empty()) {
            notes.add(
                messages.iter().map(|it| Record { delivery: key(it), ..notes.by_caller(Kind::ReceiveCall) }),
            );
        }
    }

    /// Takes the outcomes of receipt handles, each with its new visibility timeout, or with None for a delete.
    pub fn settled(
        mut self,
        shard: GroupId,
        handles: &[(DeliveryId, Option<u64>)],
        outcomes: &[Result<(), ServiceError>],
    ) {
        let all = || {
            handles
                .iter()
                .zip(outcomes)
                .map(|((id, hidden_ms), outcome)| (delivery_key(shard, id), *hidden_ms, outcome))
        };
        self.update(|row| {
            all()
                .filter(|(.., outcome)| outcome.is_ok())
                .for_each(|(key, hidden_ms, _)| row.settle(key, hidden_ms));
        });
        let Some(notes) = self.notes() else { return };
        notes.add(all().filter_map(|(delivery, hidden_ms, outcome)| {
            let (delete, change) = match outcome {
                Ok(()) => (Kind::DeleteCall, Kind::VisibilityCall),
                Err(ServiceError::HandleStale | ServiceError::MessageGone) => {
                    (Kind::LateDelete, Kind::LateVisibilityChange)
                }
                Err(_) => return None,
            };
            Some(Record { delivery, ..notes.by_caller(if hidden_ms.is_some() { change } else { delete }) })
        }));
    }

    fn notes(&self) -> Option<Notes<'a>> {
        Notes::begin(self.recorder, self.node, self.caller, self.queue)
    }

    /// Ends the wait, changes the caller's row, and returns whose row that is.
    fn update(&mut self, change: impl FnOnce(&mut Row)) -> Option<CallerName> {
        let has_waited = self.waits_as.is_some();
        let caller = self.waits_as.take().or_else(|| self.caller.cloned())?;
        let now_ms = self.node.clock().0;
        Some(self.recorder.consumers().update(self.queue, caller, now_ms, |row| {
            if has_waited {
                row.end_wait();
            }
            change(row);
        }))
    }
}

impl Drop for Consuming<'_> {
    fn drop(&mut self) {
        if self.waits_as.is_some() {
            self.update(|_| {});
        }
    }
}
