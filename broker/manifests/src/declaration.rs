//! Manifests as declarations for the service, whether the broker follows their files or a call applies them.

use std::collections::HashMap;
use std::sync::Arc;

use cmq_declarations::apply::{Prune, Wanted};
use cmq_declarations::declare::{Links, QueueDeclaration, Takeover};
use cmq_engine::catalogue::{ObjectRef, QueueEntry, Realm};
use cmq_service::Service;

use super::object::Object;
use super::{Existing, ManifestError, Manifests, Queue, resolve};

const REALM: Realm = Realm::Manifests;

impl Manifests {
    /// Gives queues and topics the names that they have, or will get, on a broker. It comes before all other uses.
    #[must_use]
    pub fn with_names_of(mut self, service: &Service) -> Self {
        for object in &mut self.objects {
            let stored = service.queues().declared_queue_name(&object.namespace, object.content.wire_name());
            object.content.set_wire_name(stored);
        }
        service.topics().resolve_declarations(REALM, &mut self.topic_objects);
        self
    }

    /// The queues, dead-letter queues before their sources, otherwise in the order of the files.
    pub fn queues(&self) -> Vec<QueueDeclaration> {
        let declaration = |object: &Object<Queue>| QueueDeclaration {
            name: object.content.wire_name().into(),
            owner: REALM.object(&object.namespace, &object.name),
            declarer: None,
            takeover: Takeover::Realm,
            definition: object.content.definition().clone(),
            links: Links { source: self.sources.of(object), drain_secret: None },
        };
        resolve::in_order(&self.objects).into_iter().map(declaration).collect()
    }

    /// All that the manifests declare, for a plan.
    pub fn into_wanted(self, prune: Prune) -> Wanted {
        let mut wanted = Wanted::new(self.queues(), self.topic_objects, prune);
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
