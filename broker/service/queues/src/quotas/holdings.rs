//! What each namespace holds of the catalogue, kept in step with it by the driver's thread.

use std::array;
use std::collections::{BTreeMap, HashMap};

use cmq_cluster::grants::subscriber_namespace;
use cmq_engine::attributes::QueueId;
use cmq_engine::catalogue::{CatalogueEvent, QueueEntry, Role};
use cmq_engine::limits::{LABELS_ALL_BYTES_MAX, QUEUES_MAX, SUBSCRIPTIONS_MAX, TOPICS_MAX, tenant_share};
use parking_lot::{Mutex, MutexGuard};

/// What the catalogue has a limited amount of, so that each namespace has a share.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Resource {
    /// Queues, without the hidden ones.
    Queues,
    /// Topics.
    Topics,
    /// Subscriptions, to whichever topic.
    Subscriptions,
    /// Bytes of labels, and of the settings of topics and subscriptions.
    SettingsBytes,
}

const CAPACITIES: [(Resource, usize); 4] = [
    (Resource::Queues, QUEUES_MAX),
    (Resource::Topics, TOPICS_MAX),
    (Resource::Subscriptions, SUBSCRIPTIONS_MAX),
    (Resource::SettingsBytes, LABELS_ALL_BYTES_MAX),
];

/// The resources that are entries of the catalogue. They also draw on the same memory.
const KINDS: [Resource; 3] = [Resource::Queues, Resource::Topics, Resource::Subscriptions];

/// Indexed by [`Resource`].
type Amounts = [usize; CAPACITIES.len()];

/// Amounts, and who is charged for them.
#[derive(Clone, Debug)]
pub struct Charge {
    tenant: Option<Box<str>>,
    amounts: Amounts,
}

impl Charge {
    /// One entry of a `kind`, with so many bytes of settings.
    pub(super) fn new(tenant: Option<&str>, kind: Resource, bytes: usize) -> Self {
        let mut amounts = Amounts::default();
        (amounts[kind as usize], amounts[Resource::SettingsBytes as usize]) = (1, bytes);
        Self { tenant: tenant.map(Into::into), amounts }
    }

    fn of(entry: &QueueEntry) -> Self {
        let (kind, settings) = match &entry.role {
            Role::Queue => (Resource::Queues, 0),
            Role::Topic(settings) => (Resource::Topics, settings.0.len()),
            Role::Subscription { settings, .. } => (Resource::Subscriptions, settings.0.len()),
            Role::Archive { .. } => return Self { tenant: None, amounts: Amounts::default() },
        };
        Self::new(
            entry.tenant().or_else(|| subscriber_namespace(&entry.labels)),
            kind,
            entry.labels.bytes() + settings,
        )
    }

    /// What it adds for its tenant when it replaces `old`.
    pub(super) fn beyond(mut self, old: Option<&QueueEntry>) -> Self {
        if let Some(old) = old.map(Self::of).filter(|old| old.tenant == self.tenant) {
            self.amounts = array::from_fn(|at| self.amounts[at].saturating_sub(old.amounts[at]));
        }
        self
    }
}

/// How much of each [`Resource`] each namespace holds or has reserved.
#[derive(Debug, Default)]
pub struct Holdings(Mutex<Tally>);

#[derive(Debug, Default)]
struct Tally {
    /// By [`key`].
    entries: BTreeMap<(QueueId, QueueId), Charge>,
    /// Entries and reservations.
    by_tenant: HashMap<Box<str>, Amounts>,
    total: Amounts,
}

/// Counts a change while it is on its way to the catalogue, so that concurrent ones cannot pass the check together.
#[must_use]
pub struct Reservation<'a> {
    holdings: &'a Holdings,
    charge: Charge,
}

impl Holdings {
    /// Takes a change of the catalogue.
    pub fn apply(&self, event: &CatalogueEvent) {
        let mut tally = self.lock();
        match event {
            CatalogueEvent::Put(entry) => tally.put(entry),
            CatalogueEvent::Removed(entry) => {
                let below = tally.entries.range((entry.id, QueueId(0))..=(entry.id, QueueId(u32::MAX)));
                for key in Vec::from_iter(below.map(|(key, _)| *key).chain([key(entry)])) {
                    tally.remove(key);
                }
            }
            CatalogueEvent::Reloaded(entries) => {
                std::mem::take(&mut tally.entries)
                    .values()
                    .for_each(|old| tally.count(old, usize::saturating_sub));
                entries.iter().for_each(|entry| tally.put(entry));
            }
            _ => {}
        }
    }

    /// Whether a namespace has anything in the catalogue.
    pub(crate) fn has_tenant(&self, namespace: &str) -> bool {
        self.lock().by_tenant.contains_key(namespace)
    }

    /// The memory of the brokers has room for `entries_max` entries of all kinds together.
    ///
    /// # Errors
    /// A resource that `is_limited` would grow beyond the tenant's share, which comes with it.
    pub(super) fn reserve(
        &self,
        charge: Charge,
        entries_max: usize,
        is_limited: impl Fn(Resource) -> bool,
    ) -> Result<Reservation<'_>, (Resource, usize)> {
        let mut tally = self.lock();
        let own = charge
            .tenant
            .as_ref()
            .and_then(|tenant| tally.by_tenant.get(tenant))
            .copied()
            .unwrap_or_default();
        let tenants = tally.by_tenant.len();
        let entries = |amounts: &Amounts| KINDS.iter().map(|kind| amounts[*kind as usize]).sum::<usize>();
        let entries_share = tenant_share(entries_max, entries(&tally.total) - entries(&own), tenants);
        let entries_left = entries_share.saturating_sub(entries(&own));
        for (at, (resource, capacity)) in CAPACITIES.into_iter().enumerate() {
            let mut share = tenant_share(capacity, tally.total[at] - own[at], tenants);
            if KINDS.contains(&resource) {
                share = share.min(own[at] + entries_left);
            }
            if charge.amounts[at] > 0 && own[at] + charge.amounts[at] > share && is_limited(resource) {
                return Err((resource, share));
            }
        }
        tally.count(&charge, usize::saturating_add);
        Ok(Reservation { holdings: self, charge })
    }

    fn lock(&self) -> MutexGuard<'_, Tally> {
        self.0.lock()
    }
}

impl Drop for Reservation<'_> {
    fn drop(&mut self) {
        self.holdings.lock().count(&self.charge, usize::saturating_sub);
    }
}

impl Tally {
    fn put(&mut self, entry: &QueueEntry) {
        if entry.is_fence() || entry.parks_for().is_some() || entry.archives_for().is_some() {
            return;
        }
        self.remove(key(entry));
        let charge = Charge::of(entry);
        self.count(&charge, usize::saturating_add);
        self.entries.insert(key(entry), charge);
    }

    fn remove(&mut self, key: (QueueId, QueueId)) {
        if let Some(old) = self.entries.remove(&key) {
            self.count(&old, usize::saturating_sub);
        }
    }

    fn count(&mut self, charge: &Charge, combine: fn(usize, usize) -> usize) {
        let with_charge =
            |sums: Amounts| -> Amounts { array::from_fn(|at| combine(sums[at], charge.amounts[at])) };
        self.total = with_charge(self.total);
        let Some(tenant) = &charge.tenant else { return };
        let own = with_charge(self.by_tenant.remove(tenant).unwrap_or_default());
        if own != Amounts::default() {
            self.by_tenant.insert(tenant.clone(), own);
        }
    }
}

/// Subscriptions sort below their topic, because its removal takes them along without events of their own.
fn key(entry: &QueueEntry) -> (QueueId, QueueId) {
    (entry.role.topic().unwrap_or(entry.id), entry.id)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn greedy_tenants_leave_room_and_reservations_give_it_back() {
        for (kind, capacity) in &CAPACITIES[..3] {
            let holdings = Holdings::default();
            let reserve = |tenant: usize| {
                holdings
                    .reserve(Charge::new(Some(&tenant.to_string()), *kind, 0), 3 * capacity, |_| true)
                    .ok()
            };
            let fill = |tenant| Vec::from_iter(std::iter::from_fn(|| reserve(tenant)));
            let present = Vec::from_iter((0..100).map(reserve));
            let taken = Vec::from_iter((0..100).map(fill));
            assert!(taken[0].len() > capacity / 2 && taken.iter().all(|own| own.len() >= 10));
            assert!(holdings.lock().total[*kind as usize] < *capacity);
            drop((present, taken));
            assert!(holdings.lock().by_tenant.is_empty());
            assert!(holdings.lock().total == Amounts::default());
        }
    }
}
