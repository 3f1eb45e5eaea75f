//! Tells the audit log of changed grants.

use std::fmt::Debug;
use std::sync::Arc;

use cmq_admin::access::Grant;
use cmq_cluster::grants;
use cmq_cluster::trail::Object;
use cmq_engine::catalogue::QueueEntry;

use crate::{QueueCore, Queues};

/// Is told of the grants that were changed through this broker.
pub trait GrantObserver: Debug + Send + Sync {
    /// `grants` are all that the object has from now on.
    fn grants_changed(&self, object: Object<'_>, grants: Vec<Grant>);
}

impl Queues<'_> {
    /// Sets who is told of changed grants. The first observer stays.
    pub fn observe_grants(self, observer: Arc<dyn GrantObserver>) {
        _ = self.core.grant_observer.set(observer);
    }
}

impl QueueCore {
    /// Tells the observer, if two revisions of an object differ in their grants. None: the object did not, or does not, exist.
    pub fn report_grants(&self, object: Object<'_>, before: Option<&QueueEntry>, after: Option<&QueueEntry>) {
        let [before, after] = [before, after].map(|entry| entry.and_then(|entry| entry.labels.grants()));
        if let Some(observer) = self.grant_observer.get().filter(|_| before != after) {
            observer.grants_changed(object, grants::decode(after));
        }
    }
}
