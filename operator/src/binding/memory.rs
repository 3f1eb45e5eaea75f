//! What bindings have read lately. The operator may not watch Secrets, and without this each reconcile would read three or more.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use cmq_crds::broker::Broker;
use kube::ResourceExt;
use parking_lot::{Mutex, MutexGuard};
use tokio::time::Instant;

use super::Standing;
use super::notice::Notice;
use super::offer::Offer;
use crate::context::Context;
use crate::retry;
use crate::wakes::Key;

/// Age at most of an [`Offer`], for a binding that is as it should be.
pub(super) const OFFER_AGE_MAX: Duration = Duration::from_secs(60);
/// Age at most of a [`Check`]. An object that still exists has a newer one by then.
const CHECK_AGE_MAX: Duration = retry::SETTLED.saturating_mul(4);

/// At most one entry for each Broker, Queue and Topic. Old ones are dropped.
#[derive(Default)]
pub(crate) struct Memory(Mutex<Entries>);

#[derive(Default)]
struct Entries {
    /// Each is locked while it is read, so that all who ask meanwhile share the result.
    offers: HashMap<Key, Arc<tokio::sync::Mutex<Option<Read>>>>,
    /// By the UID of the object.
    checks: HashMap<String, Check>,
    swept: Option<Instant>,
}

struct Read {
    began: Instant,
    broker_version: Option<String>,
    offer: Arc<Offer>,
}

/// The last time that a binding Secret was read.
#[derive(Clone)]
pub(super) struct Check {
    pub(super) at: Instant,
    /// Fingerprint of the Queue or Topic.
    pub(super) object: u64,
    /// Fingerprint of all else that the Secret was made of. None if something kept it from being written.
    pub(super) inputs: Option<u64>,
    pub(super) standing: Standing,
    pub(super) notice: Notice,
}

impl Memory {
    /// Has the Secrets of a Broker read again before its next binding is written.
    pub(crate) fn forget(&self, broker: &Key) {
        self.entries().offers.remove(broker);
    }

    /// The offer of this version of a Broker, read no longer ago than `age_max`.
    pub(super) async fn offer(
        &self,
        context: &Context,
        broker: &Broker,
        age_max: Duration,
    ) -> kube::Result<Arc<Offer>> {
        let (asked, broker_version) = (Instant::now(), broker.resource_version());
        let slot = self.entries().offers.entry(Key::of(broker)).or_default().clone();
        let mut last = slot.lock().await;
        let is_good = |read: &&Read| read.broker_version == broker_version && read.began + age_max > asked;
        if let Some(read) = last.as_ref().filter(is_good) {
            return Ok(read.offer.clone());
        }
        let (began, offer) = (Instant::now(), Arc::new(Offer::read(context, broker).await?));
        *last = Some(Read { began, broker_version, offer: offer.clone() });
        Ok(offer)
    }

    pub(super) fn last_check(&self, uid: &str) -> Option<Check> {
        self.entries().checks.get(uid).cloned()
    }

    pub(super) fn note_check(&self, uid: String, check: Check) {
        self.entries().checks.insert(uid, check);
    }

    fn entries(&self) -> MutexGuard<'_, Entries> {
        let mut entries = self.0.lock();
        if entries.swept.is_none_or(|swept| swept.elapsed() >= OFFER_AGE_MAX) {
            entries.swept = Some(Instant::now());
            entries.checks.retain(|_, check| check.at.elapsed() < CHECK_AGE_MAX);
            let is_young = |read: &Read| read.began.elapsed() < OFFER_AGE_MAX;
            entries
                .offers
                .retain(|_, slot| slot.try_lock().ok().is_none_or(|it| it.as_ref().is_some_and(is_young)));
        }
        entries
    }
}
