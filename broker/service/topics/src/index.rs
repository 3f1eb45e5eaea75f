//! This broker's view of topics and subscriptions, kept in step with the catalogue by the driver's thread.
//!
//! A periodic scan over them calls `consume_budget` for each. Otherwise one team's thousands would block a worker that serves all teams.

use std::collections::{BTreeMap, HashMap, HashSet};
use std::sync::Arc;

use cmq_engine::attributes::QueueId;
use cmq_engine::catalogue::{CatalogueEvent, ObjectRef, QueueEntry, Role};
use parking_lot::{RwLock, RwLockReadGuard};
use tokio::sync::watch;
use tokio::task::coop::consume_budget;

use crate::activity::{Activity, Counters, Subject};
use crate::barrier::BarrierTimer;
use crate::confirm::Tokens;
use crate::{Subscription, Topic};

/// All topics and subscriptions, whatever the caller's scope.
#[derive(Debug, Default)]
pub struct Index {
    tables: RwLock<Tables>,
    changes: watch::Sender<()>,
    totals: Arc<Counters>,
    barrier_timer: BarrierTimer,
}

#[derive(Debug, Default)]
struct Tables {
    topics: HashMap<QueueId, Arc<Topic>>,
    subscriptions: BTreeMap<QueueId, Arc<Subscription>>,
    parked_queues: HashSet<QueueId>,
    /// The topic of each archive.
    archives: BTreeMap<QueueId, QueueId>,
    barrier: Option<Arc<QueueEntry>>,
    topic_ids: BTreeMap<String, QueueId>,
    /// By the topic's id and their name.
    by_topic: HashMap<QueueId, BTreeMap<String, Arc<Subscription>>>,
    topic_owners: HashMap<ObjectRef, QueueId>,
    subscription_owners: HashMap<ObjectRef, QueueId>,
    /// None until the cluster is founded.
    tokens: Option<Tokens>,
}

impl Index {
    /// Takes what a change of the catalogue says of topics, and returns the rest.
    pub fn apply(&self, event: CatalogueEvent) -> Option<CatalogueEvent> {
        let mut tables = self.tables.write();
        match event {
            CatalogueEvent::Put(entry) if entry.role != Role::Queue => self.put(&mut tables, &entry),
            CatalogueEvent::Removed(entry) if entry.role != Role::Queue => self.remove(&mut tables, entry.id),
            CatalogueEvent::Reloaded(mut entries) => {
                let hidden = entries.extract_if(.., |entry| entry.role != Role::Queue);
                // In the order of ids, so that a subscription comes before its parked copies, and a topic before its archive.
                let hidden: BTreeMap<_, _> = hidden.map(|entry| (entry.id, entry)).collect();
                let known = tables.topics.keys().chain(tables.subscriptions.keys());
                let known = known.chain(tables.archives.keys()).copied();
                let known = known.chain(tables.barrier.as_ref().map(|barrier| barrier.id));
                for gone in Vec::from_iter(known.filter(|id| !hidden.contains_key(id))) {
                    self.remove(&mut tables, gone);
                }
                hidden.values().for_each(|entry| self.put(&mut tables, entry));
                return Some(CatalogueEvent::Reloaded(entries));
            }
            CatalogueEvent::HandleKey(key) => {
                tables.tokens = Some(Tokens::new(key));
                return Some(event);
            }
            other => return Some(other),
        }
        None
    }

    fn put(&self, tables: &mut Tables, entry: &Arc<QueueEntry>) {
        if entry.is_fence() {
            tables.barrier = Some(entry.clone());
            return;
        }
        if let Some(id) = entry.parks_for() {
            return tables.insert_parked(id, entry);
        }
        if let Some(topic) = entry.archives_for() {
            return tables.set_archive(topic, Some(entry));
        }
        let topic = tables.topics.get(&entry.id).map(|old| (&old.entry, &old.activity));
        let old =
            topic.or_else(|| tables.subscriptions.get(&entry.id).map(|old| (&old.entry, &old.activity)));
        let activity =
            old.map_or_else(|| Arc::new(Activity::new(self.totals.clone())), |(_, old)| old.clone());
        if let Role::Subscription { health, .. } = &entry.role {
            activity.set_health(Subject::Delivery, health);
        }
        if old.is_some_and(|(old, _)| (old.revision, old.modified_ms) == (entry.revision, entry.modified_ms))
        {
            return;
        }
        tables.disown(entry.id);
        if tables.insert(entry, activity).is_none() {
            tracing::error!(entry = &*entry.name, "the settings of a topic or subscription cannot be read");
        }
        self.changes.send_replace(());
    }

    fn remove(&self, tables: &mut Tables, id: QueueId) {
        tables.disown(id);
        tables.barrier.take_if(|barrier| barrier.id == id);
        if let Some(topic) = tables.archives.get(&id).copied() {
            tables.set_archive(topic, None);
        } else if let Some(topic) = tables.topics.remove(&id) {
            if let Some(archive) = &topic.archive {
                tables.archives.remove(&archive.id);
            }
            tables.topic_ids.remove(&topic.name);
            for subscription in tables.by_topic.remove(&id).unwrap_or_default().values() {
                tables.disown(subscription.id);
                tables.remove_subscription(subscription.id);
            }
        } else if let Some(subscription) = tables.remove_subscription(id)
            && let Some(siblings) =
                subscription.entry.role.topic().and_then(|id| tables.by_topic.get_mut(&id))
        {
            siblings.remove(&subscription.name);
        }
        self.changes.send_replace(());
    }

    /// Signals each change of settings, and none of health.
    pub(crate) fn changes(&self) -> watch::Receiver<()> {
        self.changes.subscribe()
    }

    /// Has the dispatchers look at their jobs again.
    pub fn announce_change(&self) {
        self.changes.send_replace(());
    }

    /// What this broker has done since its start, also for topics that are gone.
    pub fn totals(&self) -> &Counters {
        &self.totals
    }

    /// Each hidden queue, with the namespace that is charged for it. A topic pays for its archive, and for the subscriptions that
    /// have none. What the pool bounds is charged to nobody.
    pub async fn for_each_charged_queue(&self, mut charge: impl FnMut(QueueId, Option<&str>)) {
        for topic in self.topics() {
            consume_budget().await;
            let own = [&topic.entry].into_iter().chain(topic.archive_queue());
            own.for_each(|queue| charge(queue.id, topic.namespace()));
            for subscription in self.subscriptions_of(&topic) {
                consume_budget().await;
                let (usage, allowance) = subscription.activity.measurement();
                // With shares, a team that leaves its queue full must not use up the publisher's quota.
                let payer = if usage.is_charged_to_recipient {
                    subscription.recipient()
                } else {
                    subscription.tenant()
                };
                let payer = payer.or(topic.namespace());
                let has_share = allowance.share_bytes.is_some() && !usage.is_strict();
                let outbox = (!(has_share && usage.has_leftover_backlog())).then_some(subscription.id);
                let parked = subscription.parked_queue().filter(|_| !has_share);
                outbox.into_iter().chain(parked.map(|parked| parked.id)).for_each(|id| charge(id, payer));
            }
        }
    }

    /// The entry with which a backup holds transfers back; None while no barrier is raised.
    pub fn barrier(&self) -> Option<Arc<QueueEntry>> {
        self.read().barrier.clone()
    }

    pub(crate) fn barrier_timer(&self) -> &BarrierTimer {
        &self.barrier_timer
    }

    /// The maker of confirmation tokens; None until the cluster is founded.
    pub fn tokens(&self) -> Option<Tokens> {
        self.read().tokens.clone()
    }

    /// The topic with this stored name.
    pub fn topic(&self, name: &str) -> Option<Arc<Topic>> {
        let tables = self.read();
        tables.topics.get(tables.topic_ids.get(name)?).cloned()
    }

    /// In the order of names.
    pub fn topics(&self) -> Vec<Arc<Topic>> {
        let tables = self.read();
        tables.topic_ids.values().filter_map(|id| tables.topics.get(id)).cloned().collect()
    }

    /// The topics that have an archive, in the order of the archives' ids. The others cost nothing.
    pub fn topics_with_archive(&self) -> Vec<Arc<Topic>> {
        let tables = self.read();
        tables.archives.values().filter_map(|id| tables.topics.get(id)).cloned().collect()
    }

    pub(crate) fn topic_declared_by(&self, owner: &ObjectRef) -> Option<Arc<Topic>> {
        let tables = self.read();
        tables.topics.get(tables.topic_owners.get(owner)?).cloned()
    }

    /// The subscription that an object owns.
    pub fn subscription_declared_by(&self, owner: &ObjectRef) -> Option<Arc<Subscription>> {
        let tables = self.read();
        tables.subscriptions.get(tables.subscription_owners.get(owner)?).cloned()
    }

    /// None: the subscription's topic is deleted.
    pub fn topic_of(&self, subscription: &Subscription) -> Option<Arc<Topic>> {
        self.topic_by_id(subscription.entry.role.topic()?)
    }

    /// The topic whose hidden queue has this number.
    pub fn topic_by_id(&self, id: QueueId) -> Option<Arc<Topic>> {
        self.read().topics.get(&id).cloned()
    }

    /// The subscription whose outbox has this number.
    pub fn subscription(&self, id: QueueId) -> Option<Arc<Subscription>> {
        self.read().subscriptions.get(&id).cloned()
    }

    pub(crate) fn subscription_named(&self, topic: &Topic, name: &str) -> Option<Arc<Subscription>> {
        self.read().by_topic.get(&topic.id)?.get(name).cloned()
    }

    /// In the order of names.
    pub fn subscriptions_of(&self, topic: &Topic) -> Vec<Arc<Subscription>> {
        self.read().by_topic.get(&topic.id).map(|all| all.values().cloned().collect()).unwrap_or_default()
    }

    /// Whether `holds` for any subscription of the topic that has `one`. The index is locked meanwhile.
    pub(crate) fn any_of_same_topic(
        &self,
        one: &Subscription,
        holds: impl Fn(&Subscription) -> bool,
    ) -> bool {
        let state = self.read();
        let all = one.entry.role.topic().and_then(|topic| state.by_topic.get(&topic));
        all.is_some_and(|all| all.values().any(|other| holds(other)))
    }

    /// Those of all topics, in the order of ids.
    pub fn subscriptions(&self) -> Vec<Arc<Subscription>> {
        self.read().subscriptions.values().cloned().collect()
    }

    /// Whether there are no topics, and so no subscriptions.
    pub fn is_empty(&self) -> bool {
        self.read().topics.is_empty()
    }

    /// Whether this is the number of a hidden queue.
    pub fn has(&self, id: QueueId) -> bool {
        let tables = self.read();
        tables.topics.contains_key(&id)
            || tables.barrier.as_ref().is_some_and(|barrier| barrier.id == id)
            || tables.subscriptions.contains_key(&id)
            || tables.parked_queues.contains(&id)
            || tables.archives.contains_key(&id)
    }

    fn read(&self) -> RwLockReadGuard<'_, Tables> {
        self.tables.read()
    }
}

impl Tables {
    /// Whoever holds the topic keeps the archive that it had.
    fn set_archive(&mut self, topic: QueueId, archive: Option<&Arc<QueueEntry>>) {
        let Some(topic) = self.topics.get_mut(&topic).map(Arc::make_mut) else { return };
        if let Some(old) = std::mem::replace(&mut topic.archive, archive.cloned()) {
            self.archives.remove(&old.id);
        }
        self.archives.extend(archive.map(|archive| (archive.id, topic.id)));
    }

    fn insert_parked(&mut self, subscription: QueueId, entry: &Arc<QueueEntry>) {
        if let (Some(subscription), Role::Subscription { health, .. }) =
            (self.subscriptions.get(&subscription), &entry.role)
        {
            subscription.activity.set_parked_queue(entry);
            subscription.activity.set_health(Subject::Suspension, health);
            self.parked_queues.insert(entry.id);
        }
    }

    fn remove_subscription(&mut self, id: QueueId) -> Option<Arc<Subscription>> {
        let subscription = self.subscriptions.remove(&id)?;
        if let Some(parked) = subscription.parked_queue() {
            self.parked_queues.remove(&parked.id);
        }
        Some(subscription)
    }

    fn disown(&mut self, id: QueueId) {
        if let Some(owner) = self.topics.get(&id).and_then(|topic| topic.owner.as_ref()) {
            self.topic_owners.remove(owner);
        }
        if let Some(owner) = self.subscriptions.get(&id).and_then(|subscription| subscription.owner.as_ref())
        {
            self.subscription_owners.remove(owner);
        }
    }

    /// None: the entry cannot be read.
    fn insert(&mut self, entry: &Arc<QueueEntry>, activity: Arc<Activity>) -> Option<()> {
        match &entry.role {
            Role::Queue | Role::Archive { .. } => {}
            Role::Topic(settings) => {
                let archive = self.topics.get(&entry.id).and_then(|old| old.archive.clone());
                let topic = Topic { archive, ..Topic::read(entry, settings, activity)? };
                self.topic_ids.insert(topic.name.clone(), topic.id);
                self.topic_owners.extend(topic.owner.clone().map(|owner| (owner, topic.id)));
                self.topics.insert(topic.id, Arc::new(topic));
            }
            Role::Subscription { topic, settings, .. } => {
                let subscription = Arc::new(Subscription::read(entry, settings, activity)?);
                self.by_topic
                    .entry(*topic)
                    .or_default()
                    .insert(subscription.name.clone(), subscription.clone());
                self.subscription_owners.extend(subscription.owner.clone().map(|owner| (owner, entry.id)));
                self.subscriptions.insert(subscription.id, subscription);
            }
        }
        Some(())
    }
}
