//! Manifests as declarations for the service, whether the broker follows their files or a call applies them.

use std::collections::HashMap;
use std::sync::Arc;

use cmq_engine::catalogue::{ObjectRef, Owner, QueueEntry, Realm};
use cmq_service::Service;
use cmq_service::apply::{Prune, Wanted};
use cmq_service::declare::{Takeover, WantedQueue};

use super::object::Object;
use super::{DeclaredQueue, Existing, ManifestError, Manifests, resolve};

const REALM: Realm = Realm::Manifests;

impl Manifests {
    /// Gives queues and topics the names that they have, or will get, on a broker. It comes before all other uses.
    #[must_use]
    pub fn with_names_of(mut self, service: &Service) -> Self {
        for object in &mut self.objects {
            let stored = service.declared_queue_name(&object.namespace, object.content.wire_name());
            object.content.set_wire_name(stored);
        }
        service.resolve_declarations(REALM, &mut self.topic_objects);
        self
    }

    /// All that the manifests declare, for a plan.
    pub fn into_wanted(self, prune: Prune) -> Wanted {
        let objects = resolve::index(&self.objects);
        let queues = wanted(resolve::in_order(&self.objects, &self.brokers)).into_iter().map(|base| {
            let object = objects.get(&(&*base.owner.object.namespace, &*base.owner.object.name));
            object.expect("each queue comes from an object").content.declaration(base.clone())
        });
        let mut wanted = Wanted::declaring(queues.collect(), self.topic_objects, prune);
        note_omissions(&mut wanted, &self.objects);
        note_omissions(&mut wanted, &self.topics);
        note_omissions(&mut wanted, &self.subscriptions);
        for (subscription, problem) in self.misread.into_iter().rev() {
            wanted.hold_back(subscription, problem.to_string());
        }
        wanted
    }

    /// [`Manifests::check_changes`] for the queues of a broker.
    ///
    /// # Errors
    /// Everything that would change, and may not.
    pub fn check_against(&self, present: &[Arc<QueueEntry>]) -> Result<(), ManifestError> {
        let existing = |name: &str, kind| Existing { name: name.into(), kind };
        // A closed queue belongs to an object that is gone.
        let open = || present.iter().filter(|entry| !entry.attributes.closed);
        let by_owner: HashMap<&ObjectRef, Existing> = open()
            .filter_map(|entry| {
                Some((&entry.owner.as_ref()?.object, existing(&entry.name, entry.attributes.kind)))
            })
            .collect();
        let by_name: HashMap<&str, Existing> =
            open().map(|entry| (&*entry.name, existing(&entry.name, entry.attributes.kind))).collect();
        self.check_changes(|namespace, object, name| {
            by_owner.get(&REALM.object(namespace, object)).or_else(|| by_name.get(name)).cloned()
        })
    }
}

fn note_omissions<T>(wanted: &mut Wanted, objects: &[Object<T>]) {
    for object in objects {
        wanted.set_omitted(object.kind.name(), object.object_name(), object.omitted());
    }
}

/// The declarations of all queues of [`Manifests::into_queues`].
pub fn wanted(queues: Vec<DeclaredQueue>) -> Vec<WantedQueue> {
    let owner = |queue: &DeclaredQueue| REALM.object(&queue.namespace, &queue.object);
    let owners: HashMap<String, ObjectRef> =
        queues.iter().map(|queue| (queue.name.clone(), owner(queue))).collect();
    let owner_of =
        |target: String| owners.get(&target).expect("manifests declare their dead-letter queues").clone();
    let wanted = |queue: DeclaredQueue| WantedQueue {
        owner: Owner { object: owner(&queue), deletion: queue.deletion_policy },
        name: queue.name.into(),
        attributes: queue.attributes,
        dead_letter: queue.dead_letter.map(|(target, rule)| (owner_of(target), rule)),
        takeover: Takeover::Realm,
        grants: queue.grants,
    };
    queues.into_iter().map(wanted).collect()
}
