//! The Broker of a Queue or Topic that names none.
//!
//! The operator writes it into `spec.brokerRef` once. From then on the object is like any other, so a new default moves nothing.

use std::time::Duration;

use kube::api::{Patch, PatchParams};
use serde_json::json;

use crate::consent::InForce;
use crate::context::Context;
use crate::namespaces::is_admitted;
use crate::reason::Reason;
use crate::reconcile::is_deleting;
use crate::succession::{self, Renamable};
use crate::verdict::Verdict;
use crate::wakes::Key;

/// Field manager of the write. It applies nothing else, and no user has it, so no later apply takes the field away.
const MANAGER: &str = "cmq-operator-default-broker";

/// Wait, before jitter, of a Queue for the default Broker. It does not name that yet, so no change of the Broker wakes it.
pub(crate) const POLL: Duration = Duration::from_secs(10);

/// A kind whose objects may leave the choice of their Broker to the operator.
pub(crate) trait Placeable: Renamable {
    /// Whether the object neither names a Broker, nor has or asks for one of its own.
    fn is_unplaced(&self) -> bool;

    /// The Broker in `spec.brokerRef`.
    fn named_broker(&self) -> Option<Key>;

    /// The other objects of its namespace that have its name on the wire, on whichever Broker.
    fn homonyms(&self, context: &Context) -> Vec<InForce<Self>>;
}

/// The object that an unplaced one is the new name of. Its messages can be handed over only on its Broker, whatever the default is now.
pub(crate) fn predecessor<K: Placeable>(object: &K, context: &Context) -> Option<InForce<K>> {
    let default = context.settings.default_broker.as_ref().filter(|_| object.is_unplaced())?;
    let holders = object.homonyms(context).into_iter().filter(|it| succession::precedes::<K>(it, object));
    holders.min_by_key(|it| (!is_deleting(it), it.named_broker().as_ref() != Some(default), Key::of(it)))
}

/// Writes the Broker into an unplaced object, unless it has to wait. The watch then brings the new spec.
///
/// Nothing is written before the default Broker takes the object, so that a wrong default can be corrected.
pub(crate) async fn place<K: Placeable>(object: &K, default: &Key, context: &Context) -> Verdict {
    let written = async {
        let broker = match predecessor(object, context).and_then(|it| it.named_broker()) {
            Some(inherited) => inherited,
            None => check_admission(object, default, context).await.map(|()| default.clone())?,
        };
        write(object, &broker, context).await?;
        Ok(Verdict::waiting(Reason::Changing, format!("spec.brokerRef is set to Broker {broker}")))
    };
    written.await.unwrap_or_else(|verdict| verdict)
}

/// The new name of an object, while that lacks its Broker.
pub(crate) fn successor<K: Placeable>(object: &K, context: &Context) -> Option<Key> {
    if context.settings.default_broker.is_none() || object.named_broker().is_none() {
        return None;
    }
    let key = Key::of(object);
    let follows = |other: &InForce<K>| {
        !is_deleting(other) && predecessor::<K>(other, context).is_some_and(|it| Key::of(&it) == key)
    };
    object.homonyms(context).into_iter().find(follows).map(|successor| Key::of(&successor))
}

async fn check_admission(object: &impl Placeable, default: &Key, context: &Context) -> Result<(), Verdict> {
    let Some(broker) = context.brokers.get(default) else {
        let problem = match context.settings.scope.covers(&default.namespace) {
            true => "does not exist",
            false => "is in a namespace that the operator does not watch",
        };
        let detail = format!("the default Broker {default} {problem}");
        return Err(Verdict::waiting(Reason::BrokerNotFound, detail));
    };
    let namespace = Key::of(object).namespace;
    if !is_admitted(&context.client, &broker, &namespace).await? {
        let detail = format!("the default Broker {default} does not serve objects of namespace {namespace}");
        return Err(Verdict::user_error(Reason::NamespaceNotAllowed, detail));
    }
    Ok(())
}

async fn write<K: Placeable>(object: &K, broker: &Key, context: &Context) -> kube::Result<()> {
    let key = Key::of(object);
    // The version makes the write fail if a user has chosen a Broker since the object was read.
    let patch = json!({
        "metadata": { "resourceVersion": object.meta().resource_version },
        "spec": { "brokerRef": { "namespace": &*broker.namespace, "name": &*broker.name } },
    });
    let parameters = PatchParams { field_manager: Some(MANAGER.into()), ..PatchParams::default() };
    context.api::<K>(&key.namespace).patch_metadata(&key.name, &parameters, &Patch::Merge(patch)).await?;
    tracing::info!(kind = %K::kind(&()), object = %key, %broker, "spec.brokerRef is set");
    Ok(())
}
