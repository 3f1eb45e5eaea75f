//! What calls need of the catalogue, kept in step with it by the driver's thread.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::ops::Bound;
use std::sync::Arc;

use cmq_admin::access::Identity;
use cmq_admin::topics::Secret;
use cmq_engine::attributes::QueueId;
use cmq_engine::catalogue::{CatalogueEvent, Labels, QueueEntry, Seat};
use cmq_replication::NodeId;
use parking_lot::RwLock;
use tokio::sync::futures::Notified;
use tokio::sync::{Notify, watch};

use crate::Scope;
use crate::handle::Handles;
use crate::moving::{drain_key_id, drain_secret};
use crate::types::{QueuePage, QueueSummary};

/// The catalogue as one caller sees it: the queues by name and number, without those outside of its scope; cheap to clone.
#[derive(Clone, Debug, Default)]
pub struct Directory {
    shared: Arc<DirectoryState>,
    /// None: all queues.
    scope: Option<Arc<Scope>>,
}

#[derive(Debug, Default)]
struct DirectoryState {
    queues: RwLock<Queues>,
    rights_changes: Notify,
    schedule_changes: watch::Sender<()>,
    source_changes: watch::Sender<()>,
}

#[derive(Debug, Default)]
struct Queues {
    by_name: BTreeMap<Box<str>, Arc<QueueEntry>>,
    by_id: HashMap<QueueId, Arc<QueueEntry>>,
    /// Each name in lower case, with its queue. CMQ checks it at every creation.
    by_folded_name: BTreeSet<(String, QueueId)>,
    /// The id of each drain key, with its queue.
    by_drain_key: BTreeSet<(String, QueueId)>,
    /// The members that are to stay.
    wanted: Vec<NodeId>,
    shards: u16,
    /// None until the cluster is founded.
    handles: Option<Handles>,
}

impl Queues {
    /// Whether an event may be about a queue that `has` something, or had it.
    fn affects(&self, event: &CatalogueEvent, has: fn(&Labels) -> bool) -> bool {
        match event {
            CatalogueEvent::Put(new) | CatalogueEvent::Removed(new) => {
                self.by_id.get(&new.id).into_iter().chain([new]).any(|it| has(&it.labels))
            }
            other => matches!(other, CatalogueEvent::Reloaded(_)),
        }
    }
}

fn folded(entry: &QueueEntry) -> (String, QueueId) {
    (entry.name.to_ascii_lowercase(), entry.id)
}

fn drained(entry: &QueueEntry) -> Option<(String, QueueId)> {
    Some((drain_key_id(entry)?.to_owned(), entry.id))
}

impl Directory {
    /// The same, with only the queues of a scope.
    pub(crate) fn within(&self, scope: Arc<Scope>) -> Self {
        Self { shared: self.shared.clone(), scope: Some(scope) }
    }

    /// None: it has all queues.
    pub fn scope(&self) -> Option<&Scope> {
        self.scope.as_deref()
    }

    /// Ends when a caller may have lost its rights on a queue since this call.
    pub fn rights_change(&self) -> Notified<'_> {
        self.shared.rights_changes.notified()
    }

    /// Has long polls check their rights again.
    pub fn announce_rights_change(&self) {
        self.shared.rights_changes.notify_waiters();
    }

    /// Is marked whenever a queue that has or had schedules changes.
    pub fn schedule_changes(&self) -> watch::Receiver<()> {
        self.shared.schedule_changes.subscribe()
    }

    /// Is marked whenever a queue that has or had a source changes.
    pub fn source_changes(&self) -> watch::Receiver<()> {
        self.shared.source_changes.subscribe()
    }

    /// Takes a change of the catalogue that is not about a hidden queue. So no call about queues finds one.
    pub fn apply(&self, event: CatalogueEvent) {
        let mut queues = self.shared.queues.write();
        if queues.affects(&event, |labels| labels.schedules().is_some()) {
            self.shared.schedule_changes.send_replace(());
        }
        if queues.affects(&event, Labels::has_source) {
            self.shared.source_changes.send_replace(());
        }
        match event {
            CatalogueEvent::Members(seats) => {
                queues.wanted = seats.iter().filter(|seat| seat.is_wanted).map(Seat::node).collect();
            }
            CatalogueEvent::Shards(shards) => queues.shards = shards,
            CatalogueEvent::HandleKey(key) => queues.handles = Some(Handles::new(&key)),
            CatalogueEvent::Reloaded(entries) => {
                queues.by_id = entries.iter().map(|entry| (entry.id, entry.clone())).collect();
                queues.by_folded_name = entries.iter().map(|entry| folded(entry)).collect();
                queues.by_drain_key = entries.iter().filter_map(|entry| drained(entry)).collect();
                queues.by_name = entries.into_iter().map(|entry| (entry.name.clone(), entry)).collect();
                self.shared.rights_changes.notify_waiters();
            }
            CatalogueEvent::Put(entry) => {
                let old = queues.by_id.insert(entry.id, entry.clone());
                if let Some(key) = old.as_deref().and_then(drained) {
                    queues.by_drain_key.remove(&key);
                }
                queues.by_drain_key.extend(drained(&entry));
                if old.is_some_and(|old| {
                    old.namespace() != entry.namespace()
                        || old.labels.grants() != entry.labels.grants()
                        || old.labels.drain_key() != entry.labels.drain_key()
                }) {
                    self.shared.rights_changes.notify_waiters();
                }
                queues.by_folded_name.insert(folded(&entry));
                queues.by_name.insert(entry.name.clone(), entry);
            }
            CatalogueEvent::Removed(entry) => {
                if let Some(key) = queues.by_id.remove(&entry.id).as_deref().and_then(drained) {
                    queues.by_drain_key.remove(&key);
                }
                queues.by_folded_name.remove(&folded(&entry));
                queues.by_name.remove(&entry.name);
            }
        }
    }

    /// The brokers other than this node that are to stay.
    pub fn wanted_beside(&self, node: NodeId) -> Vec<NodeId> {
        self.read(|queues| queues.wanted.iter().copied().filter(|wanted| *wanted != node).collect())
    }

    /// Brokers that are to stay; one for a broker that runs alone.
    pub fn wanted(&self) -> usize {
        self.read(|queues| queues.wanted.len().max(1))
    }

    /// Shards that exist.
    pub fn shards(&self) -> u16 {
        self.read(|queues| queues.shards)
    }

    /// What makes and checks receipt handles now; None until the cluster is founded.
    pub(crate) fn handles(&self) -> Option<Handles> {
        self.read(|queues| queues.handles.clone())
    }

    /// Queues that exist.
    pub fn queue_count(&self) -> usize {
        self.read(|queues| match self.scope {
            None => queues.by_name.len(),
            Some(_) => self.shown(queues, None).count(),
        })
    }

    /// The queue of this name.
    pub fn find(&self, name: &str) -> Option<Arc<QueueEntry>> {
        self.read(|queues| queues.by_name.get(name).filter(|entry| self.shows(entry)).cloned())
    }

    /// Whether there is a queue of this name, or of one that differs only in case.
    pub fn has_folded(&self, name: &str) -> bool {
        let first = (name.to_ascii_lowercase(), QueueId(0));
        self.read(|queues| {
            let same = queues.by_folded_name.range(&first..).take_while(|(name, _)| *name == first.0);
            same.filter_map(|(_, id)| queues.by_id.get(id)).any(|entry| self.shows(entry))
        })
    }

    /// The queue of this number.
    pub fn find_id(&self, id: QueueId) -> Option<Arc<QueueEntry>> {
        self.read(|queues| queues.by_id.get(&id).filter(|entry| self.shows(entry)).cloned())
    }

    /// The secret of the drain key of this id, while a queue has that key.
    pub fn drain_secret(&self, key_id: &str) -> Option<Secret> {
        let all = (key_id.to_owned(), QueueId(0))..=(key_id.to_owned(), QueueId(u32::MAX));
        self.read(|queues| {
            let mut found = queues.by_drain_key.range(all).filter_map(|(_, id)| queues.by_id.get(id));
            drain_secret(found.find(|entry| self.shows(entry))?)
        })
    }

    /// The name of the queue of this number.
    pub fn name_of(&self, id: QueueId) -> Option<String> {
        self.find_id(id).map(|entry| entry.name.to_string())
    }

    /// Whether the queue of this number exists outside of the scope.
    pub fn hides(&self, id: QueueId) -> bool {
        self.read(|queues| queues.by_id.get(&id).is_some_and(|entry| !self.shows(entry)))
    }

    /// Whether a queue outside of the scope sends its dead letters to `target`.
    pub fn hides_source_of(&self, target: QueueId) -> bool {
        self.read(|queues| {
            queues.by_id.values().any(|entry| entry.is_source_of(target) && !self.shows(entry))
        })
    }

    /// All queues, in the order of their names.
    pub fn all(&self) -> Vec<Arc<QueueEntry>> {
        self.read(|queues| self.shown(queues, None).cloned().collect())
    }

    /// One page of the queues whose name contains `search`, in the order of names.
    pub fn list(&self, search: &str, offset: usize, limit: usize) -> QueuePage {
        self.page(offset, limit, |entry| entry.name.contains(search))
    }

    /// One page of the queues whose name contains `search` and whose dead-letter queue is `target`.
    pub fn list_sources(&self, target: QueueId, search: &str, offset: usize, limit: usize) -> QueuePage {
        self.page(offset, limit, |entry| entry.is_source_of(target) && entry.name.contains(search))
    }

    /// Queues that match and whose name comes behind `after`, in the order of names; and whether there are more.
    pub fn page_after(
        &self,
        after: Option<&str>,
        limit: usize,
        matches: impl Fn(&QueueEntry) -> bool,
    ) -> (Vec<Arc<QueueEntry>>, bool) {
        self.read(|queues| {
            let mut matching = self.shown(queues, after).filter(|entry| matches(entry));
            let page = matching.by_ref().take(limit).cloned().collect();
            (page, matching.next().is_some())
        })
    }

    /// One page of the queues that match, in the order of names.
    fn page(&self, offset: usize, limit: usize, matches: impl Fn(&QueueEntry) -> bool) -> QueuePage {
        self.read(|queues| {
            let matching = || self.shown(queues, None).filter(|entry| matches(entry));
            let summary =
                |entry: &Arc<QueueEntry>| QueueSummary { id: entry.id, name: entry.name.to_string() };
            let total = matching().count();
            QueuePage { total, queues: matching().skip(offset).take(limit).map(summary).collect() }
        })
    }

    /// The queues whose name comes behind `after`, in the order of names.
    fn shown<'a>(
        &self,
        queues: &'a Queues,
        after: Option<&str>,
    ) -> impl Iterator<Item = &'a Arc<QueueEntry>> {
        let start = after.map_or(Bound::Unbounded, Bound::Excluded);
        let behind = queues.by_name.range::<str, _>((start, Bound::Unbounded));
        behind.map(|(_, entry)| entry).filter(|entry| self.shows(entry))
    }

    fn shows(&self, entry: &QueueEntry) -> bool {
        self.scope().is_none_or(|scope| scope.has(entry))
    }

    fn read<R>(&self, look: impl FnOnce(&Queues) -> R) -> R {
        look(&self.shared.queues.read())
    }

    /// None: grants do not apply to the caller.
    pub fn identity(&self) -> Option<&Identity> {
        self.scope()?.identity()
    }

    /// How many of its queues count against the quota of a namespace.
    pub fn queues_charged_to(&self, namespace: &str) -> u64 {
        self.all().iter().filter(|queue| queue.tenant() == Some(namespace)).count() as u64
    }

    /// Whether any of its queues sends dead letters to `queue`.
    pub fn has_sources(&self, queue: &QueueEntry) -> bool {
        self.list_sources(queue.id, "", 0, 1).total > 0
    }
}
