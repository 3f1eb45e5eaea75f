//! This node's [operations on the catalogue](CatalogueCommand::is_operation), until it has seen them in the log.
//!
//! A leader of 0.5.0 cannot read an operation in a forwarded call. So it goes to the leader as a Raft proposal, like a
//! [disposition](super::dispositions), and is repeated until it is applied here or its time is over.

use std::collections::BTreeMap;

use cmq_engine::catalogue::CatalogueCommand;

use super::dispositions::REPEAT_MS;
use super::forwarder::{CALL_WITHIN_MS, CallId};
use crate::NodeId;

/// Changes of the trash, and other operations on the catalogue, that wait at one broker.
///
/// Beyond it: the caller gets a retryable error.
pub(crate) const OPERATIONS_MAX: usize = 1_024;

/// An operation in the log, with the call that waits for its outcome.
pub(crate) type Proposed = (CallId, CatalogueCommand);

#[derive(Debug)]
struct Waiting<T> {
    token: T,
    operation: CatalogueCommand,
    until_ms: u64,
    proposed_ms: Option<u64>,
}

#[derive(Debug)]
pub(crate) struct Operations<T> {
    node: NodeId,
    next: u64,
    waiting: BTreeMap<u64, Waiting<T>>,
}

impl<T> Operations<T> {
    /// `first` must tell the operations of this process from those of earlier ones, which a restart applies again.
    pub(crate) fn new(node: NodeId, first: u64) -> Self {
        Self { node, next: first, waiting: BTreeMap::new() }
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.waiting.is_empty()
    }

    pub(crate) fn has_room(&self) -> bool {
        self.waiting.len() < OPERATIONS_MAX
    }

    pub(crate) fn add(&mut self, token: T, operation: CatalogueCommand, now_ms: u64) {
        let until_ms = now_ms + CALL_WITHIN_MS;
        self.waiting.insert(self.next, Waiting { token, operation, until_ms, proposed_ms: None });
        self.next += 1;
    }

    /// Those to propose now. They count as proposed.
    pub(crate) fn take_due(&mut self, now_ms: u64) -> Vec<Proposed> {
        let mut due = Vec::new();
        for (&number, waiting) in &mut self.waiting {
            if waiting.proposed_ms.is_none_or(|proposed_ms| proposed_ms + REPEAT_MS <= now_ms) {
                waiting.proposed_ms = Some(now_ms);
                due.push((CallId { node: self.node, number }, waiting.operation.clone()));
            }
        }
        due
    }

    /// Takes the caller of an operation that has been applied, if it waits here.
    pub(crate) fn settle(&mut self, call: CallId) -> Option<T> {
        if call.node != self.node {
            return None;
        }
        self.waiting.remove(&call.number).map(|waiting| waiting.token)
    }

    /// Takes the callers whose time is over, each with whether its operation may still be applied.
    pub(crate) fn take_overdue(&mut self, now_ms: u64) -> Vec<(T, bool)> {
        let overdue = self.waiting.extract_if(.., |_, waiting| waiting.until_ms <= now_ms);
        overdue.map(|(_, waiting)| (waiting.token, waiting.proposed_ms.is_some())).collect()
    }
}
