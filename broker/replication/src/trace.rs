//! What a node reports for the message trace. Every node applies every shard, so each sees all events, except those that a snapshot skips.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use cmq_engine::attributes::QueueId;
use cmq_engine::catalogue::{Catalogue, CatalogueEvent, QueueEntry};
use cmq_engine::trace::Event;

use crate::GroupId;

/// A part of the trace.
#[derive(Clone, Debug)]
pub enum Report {
    /// The traced queues have changed.
    Traced {
        /// All of them, in the order of their ids.
        queues: Vec<Arc<QueueEntry>>,
        /// Those that were traced until they were deleted.
        deleted: Vec<QueueId>,
        /// The change holds for all entries with a later stamp.
        after_ms: u64,
    },
    /// A shard has applied an entry.
    Applied {
        /// The shard.
        shard: GroupId,
        /// The index of the entry.
        index: u64,
        /// Whether this node proposed it, which is true at one node at most, and never in a replay.
        is_leader: bool,
        /// Not empty.
        events: Vec<Event>,
    },
    /// A snapshot has replaced entries.
    Skipped {
        /// Their least possible stamp.
        from_ms: u64,
        /// Their greatest possible stamp.
        to_ms: u64,
    },
}

/// Says of a queue or topic whether it asks for a trace.
pub type Selector = fn(&QueueEntry) -> bool;

/// The traced queues of a node, and its reports until they are taken.
#[derive(Default)]
pub(crate) struct Tracing {
    /// None: nobody takes reports.
    selector: Option<Selector>,
    queues: Arc<BTreeSet<QueueId>>,
    is_current: bool,
    reports: Vec<Report>,
}

impl Tracing {
    pub(crate) fn start(&mut self, selector: Selector) {
        self.selector.get_or_insert(selector);
    }

    pub(crate) fn queues(&self) -> &Arc<BTreeSet<QueueId>> {
        &self.queues
    }

    pub(crate) fn report(&mut self, report: Report) {
        if !self.queues.is_empty() {
            self.reports.push(report);
        }
    }

    pub(crate) fn take(&mut self) -> Vec<Report> {
        std::mem::take(&mut self.reports)
    }

    /// Notes whether a change of the catalogue may change what is traced.
    pub(crate) fn on_catalogue_event(&mut self, event: &CatalogueEvent) {
        self.is_current &= match event {
            CatalogueEvent::Put(entry) | CatalogueEvent::Removed(entry) => {
                !self.selector.is_some_and(|selects| selects(entry))
                    && !self.queues.contains(&entry.role.topic().unwrap_or(entry.id))
            }
            other => !matches!(other, CatalogueEvent::Reloaded(_)),
        };
    }

    /// Traces what is selected, with its dead-letter queues and the hidden queues of its subscriptions.
    pub(crate) fn refresh(&mut self, catalogue: &Catalogue, after_ms: u64) {
        let Some(selects) = self.selector.filter(|_| !self.is_current) else { return };
        let all = BTreeMap::from_iter(catalogue.queues().map(|entry| (entry.id, entry)));
        let mut traced = BTreeSet::new();
        // A topic has a lower id than its subscriptions, and these than their parked copies.
        for entry in all.values() {
            let is_inherited = entry.role.topic().is_some_and(|parent| traced.contains(&parent));
            let mut next = (is_inherited || selects(entry)).then_some(entry);
            while let Some(entry) = next.filter(|entry| traced.insert(entry.id)) {
                next = entry.attributes.dead_letter.and_then(|policy| all.get(&policy.queue));
            }
        }
        self.reports.push(Report::Traced {
            queues: traced.iter().map(|id| all[id].clone()).collect(),
            deleted: self.queues.iter().copied().filter(|id| !catalogue.has(*id)).collect(),
            after_ms,
        });
        (self.queues, self.is_current) = (Arc::new(traced), true);
    }
}
