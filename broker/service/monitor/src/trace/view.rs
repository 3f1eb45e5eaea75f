//! The store at one moment, as one caller may see it. Every record and every name in a response passes this check.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::iter::successors;
use std::sync::Arc;

use cmq_admin::trace::{Gap, Place};
use cmq_cluster::grants::subscriber_namespace;
use cmq_cluster::recording::record::{Kind, Record, records};
use cmq_cluster::recording::store::{Cause, Store};
use cmq_cluster::types::ServiceError;
use cmq_cluster::uuid::Uuids;
use cmq_engine::attributes::QueueId;
use cmq_engine::catalogue::{QueueEntry, Role};

use super::describe;
use crate::Monitor;

/// Gaps that are listed for an id of which nothing is known.
const UNRELATED_MAX: usize = 10;

pub(super) struct View {
    store: Store,
    /// With the deleted ones that still have a trace.
    entries: BTreeMap<QueueId, Arc<QueueEntry>>,
    visible: BTreeSet<QueueId>,
    /// Whether the leaders did not confirm that this broker has all entries.
    pub(super) is_behind: bool,
    pub(super) uuids: Uuids,
    pub(super) shows_bodies: bool,
}

impl View {
    pub(super) fn new(
        monitor: Monitor<'_>,
        store: Store,
        existing: Vec<Arc<QueueEntry>>,
        shows_bodies: bool,
    ) -> Result<Self, ServiceError> {
        let mut entries =
            BTreeMap::from_iter(store.subjects().iter().map(|(id, it)| (*id, it.entry.clone())));
        entries.extend(existing.into_iter().map(|entry| (entry.id, entry)));
        // The records of a topic name all its publishers, so a right to use it is not enough. An archive holds no message that is on
        // its way, and would use up the looks of a search.
        let is_visible = |entry: &&Arc<QueueEntry>| {
            let owned = entry.parks_for().and_then(|id| entries.get(&id)).unwrap_or(entry);
            let tenant = owned.namespace().or_else(|| subscriber_namespace(&owned.labels));
            let scope = monitor.caller.directory.scope();
            !entry.is_fence()
                && entry.archives_for().is_none()
                && scope.is_none_or(|scope| scope.namespaces().iter().any(|own| Some(&**own) == tenant))
        };
        let visible = entries.values().filter(is_visible).map(|entry| entry.id).collect();
        Ok(Self {
            store,
            entries,
            visible,
            is_behind: false,
            uuids: monitor.cluster().uuids()?,
            shows_bodies,
        })
    }

    pub(super) fn entry(&self, id: QueueId) -> Option<&Arc<QueueEntry>> {
        self.entries.get(&id).filter(|_| self.visible.contains(&id))
    }

    pub(super) fn ids(&self) -> impl Iterator<Item = QueueId> {
        self.visible.iter().copied()
    }

    /// The topic of a hidden queue; any other stands for itself.
    pub(super) fn root(&self, id: QueueId) -> QueueId {
        successors(Some(id), |id| self.entries.get(id)?.role.topic()).last().unwrap_or(id)
    }

    /// A queue, its dead-letter queue, and so on.
    pub(super) fn chain(&self, id: QueueId) -> impl Iterator<Item = QueueId> {
        let chain = successors(self.entry(id), |entry| self.entry(entry.attributes.dead_letter?.queue));
        chain.take(self.visible.len()).map(|entry| entry.id)
    }

    /// The histories that have visible records.
    pub(super) fn histories(&self) -> BTreeSet<QueueId> {
        self.store
            .subjects()
            .iter()
            .filter(|(id, _)| self.visible.contains(id))
            .map(|(_, it)| it.root)
            .collect()
    }

    pub(super) fn records<'a>(
        &'a self,
        histories: &'a BTreeSet<QueueId>,
    ) -> impl Iterator<Item = Record<'a>> {
        let chunks = histories.iter().flat_map(|root| self.store.chunks(*root));
        chunks.flat_map(|chunk| records(chunk.bytes())).filter(|record| self.visible.contains(&record.place))
    }

    /// The names of what is visible, or of its topic.
    pub(super) fn place(&self, id: QueueId) -> Place {
        let mut place = Place::default();
        match self.entries.get(&id) {
            Some(entry) if entry.role == Role::Queue => place.queue = Some(entry.name.to_string()),
            Some(hidden) => {
                let mut names = hidden.name.splitn(3, ':').skip(1).map(str::to_owned);
                (place.topic, place.subscription) = (names.next(), names.next());
            }
            None => {}
        }
        place
    }

    /// The gaps of some places, or else of all untraced ones and the gravest of the traced. Those before a message `began_ms` do not concern it.
    pub(super) fn gaps(&self, places: BTreeSet<QueueId>, began_ms: Option<u64>) -> Vec<Gap> {
        let mut roots = BTreeSet::from_iter(places.into_iter().map(|id| self.root(id)));
        let is_unrelated = roots.is_empty();
        if is_unrelated {
            roots = self.histories();
        }
        let (mut gaps, behind) = (Vec::new(), self.is_behind.then_some((Cause::Behind, None, None)));
        for root in roots {
            for (cause, from_ms, to_ms) in self.store.gaps(root).into_iter().chain(behind) {
                let is_before =
                    |(to_ms, began_ms)| to_ms < began_ms || to_ms == began_ms && cause == Cause::NotStarted;
                let is_after_deletion = cause == Cause::Off && self.ends_deleted(root);
                if !to_ms.zip(began_ms).is_some_and(is_before) && !is_after_deletion {
                    gaps.push((root, cause, from_ms, to_ms));
                }
            }
        }
        if is_unrelated {
            gaps.sort_by_key(|(_, cause, ..)| Reverse(*cause));
            gaps.truncate(UNRELATED_MAX);
        }
        let gaps = gaps
            .into_iter()
            .map(|(root, cause, from_ms, to_ms)| describe::gap(self.place(root), cause, from_ms, to_ms));
        let untraced = is_unrelated.then(|| describe::untraced(self.untraced())).flatten();
        untraced.into_iter().chain(gaps).collect()
    }

    /// The queues and topics of which this broker has no trace.
    fn untraced(&self) -> impl Iterator<Item = Place> {
        let is_root = |id: &QueueId| matches!(self.entries[id].role, Role::Queue | Role::Topic(_));
        let ids = self.ids().filter(is_root).filter(|id| !self.store.subjects().contains_key(id));
        ids.map(|id| self.place(id))
    }

    /// Whether a queue was traced until its deletion.
    fn ends_deleted(&self, root: QueueId) -> bool {
        let mut latest = self.store.chunks(root).last().into_iter().flat_map(|chunk| records(chunk.bytes()));
        latest.any(|record| record.kind == Kind::QueueDeleted && record.place == root)
    }
}
