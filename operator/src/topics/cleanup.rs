//! Withdraws a Topic or Subscription from its broker.
//!
//! A subscription that stayed behind would keep delivering, and clients cannot remove a declared one. So a deletion waits for a
//! Broker that is down, unless that Broker or the object's namespace is being deleted too.
//!
//! A deletion waits for undelivered and archived messages, but a namespace never does. Nor does an object whose Broker is deleted too,
//! and keeps its volumes. Both leave the messages on the broker, where the same object finds them again.

use cmq_admin::topics::SubscriptionDeletion;

use super::{PubSubKind, await_renames, calls, is_deleting, references};
use crate::broker::keeps_volumes;
use crate::consent::InForce;
use crate::context::Context;
use crate::reason::Reason;
use crate::reconcile::deletion::{self, PATIENCE};
use crate::succession::Lineage;
use crate::verdict::Verdict;
use crate::wakes::Key;
use crate::{labels, namespaces, succession};

/// Dependents that a message names.
const NAMED_MAX: usize = 5;

/// On success the object no longer needs its finalizer, and the result is the event that says why.
pub(super) async fn withdraw<K: PubSubKind>(
    context: &Context,
    object: &InForce<K>,
    lineage: &Lineage<K>,
) -> Result<(Reason, String), Verdict> {
    let Some(key) = object.bound_broker() else {
        return Ok((Reason::Withdrawn, "it was never declared".into()));
    };
    if is_deleting(object) && labels::is_on(object, labels::FORCE_DELETE) {
        return Ok((Reason::ForceDeleted, format!("the {} may remain on Broker {key}", K::LABEL)));
    }
    let Some(broker) = deletion::current_broker::<K>(object, context, &key).await? else {
        return Ok((Reason::BrokerGone, format!("Broker {key} does not exist")));
    };
    let namespace = Key::of(object).namespace;
    let namespace_ends = namespaces::ends(&context.client, &namespace).await?;
    if namespace_ends && namespace == key.namespace {
        warn_other_teams(context, object).await;
        return Ok((Reason::NamespaceGone, format!("Broker {key} is deleted with the same namespace")));
    }
    let mut dependents = object.dependents(context);
    dependents.retain(|dependent| !namespace_ends || dependent.namespace == namespace);
    match lineage {
        Lineage::AwaitsSuccessor(successor) if !namespace_ends => {
            return Err(succession::awaited::<K>(successor));
        }
        Lineage::HandsOver(successor) if !namespace_ends => {
            if !is_deleting(successor) {
                await_renames(context, |found| dependents.contains(&Key::of(found)))?;
            }
            references::check_serving(&broker)?;
            let note = succession::hand_over(context, &key, K::KIND, object, successor).await?;
            K::hand_over_binding(object, successor, context).await?;
            return Ok((Reason::HandedOver, note));
        }
        Lineage::TakenBack if !namespace_ends && !is_deleting(&broker) => {
            return Err(succession::taken_back::<K>());
        }
        _ => check_unused(dependents)?,
    }
    let stays_on_volumes = is_deleting(&broker) && keeps_volumes(context, &broker).await?;
    let leaves_backlog = namespace_ends || stays_on_volumes;
    let policy = object.deletion_policy(leaves_backlog);
    // A namespace waits for no upgrade, and nobody could end its subscriptions afterwards.
    let is_obstacle = |verdict: &Verdict| !(namespace_ends && verdict.reason == Reason::EngineWaits);
    let withdrawn = match references::check_serving(&broker).err().filter(is_obstacle) {
        None => calls::withdraw::<K>(context, &key, object, policy).await,
        Some(unavailable) => Err(unavailable),
    };
    let has_nothing_to_lose =
        policy == SubscriptionDeletion::Delete || !object.was_declared() || stays_on_volumes;
    // An object that is not being deleted moves to another Broker, and would miss the publishes there.
    let cannot_wait = leaves_backlog || !is_deleting(object);
    let is_silent = withdrawn.as_ref().is_err_and(|verdict| !waits_for_messages(verdict));
    deletion::note_silence(object, context, is_silent && is_deleting(object));
    let is_overdue = deletion::waited(object, context) >= PATIENCE;
    match withdrawn {
        Ok(0) => Ok((Reason::Withdrawn, format!("the {} was deleted from Broker {key}", K::LABEL))),
        Ok(dropped) => {
            warn_other_teams(context, object).await;
            let note = format!(
                "the {} was deleted from Broker {key}; undelivered messages dropped: {dropped}",
                K::LABEL
            );
            Ok((Reason::MessagesDropped, note))
        }
        Err(verdict) if waits_for_messages(&verdict) && cannot_wait => {
            Ok((Reason::Retained, format!("the {} stays on Broker {key}; {}", K::LABEL, verdict.detail)))
        }
        Err(verdict) if is_overdue && (namespace_ends || (is_deleting(&broker) && has_nothing_to_lose)) => {
            Ok((Reason::BrokerGone, format!("the {} may remain on the broker: {}", K::LABEL, verdict.detail)))
        }
        Err(verdict) => Err(verdict),
    }
}

/// Tells the Subscriptions of other namespaces that their messages go with this object. Their owners do not see its events.
async fn warn_other_teams<K: PubSubKind>(context: &Context, object: &InForce<K>) {
    let key = Key::of(object);
    for subscription in K::subscriptions(object, context) {
        let Some(status) = subscription.status.as_ref().filter(|_| subscription.was_declared()) else {
            continue;
        };
        // The Broker's pods may be gone already, and the figures with them.
        let count = status.backlog.map(|backlog| backlog.saturating_add(status.parked.unwrap_or_default()));
        if count != Some(0) && Key::of(&*subscription).namespace != key.namespace {
            let count = count.map_or("unknown".into(), |count| format!("about {count}"));
            let note = format!("{} {key} was deleted; undelivered messages dropped: {count}", K::LABEL);
            context.events.report(&*subscription, Reason::MessagesDropped, "Delete", note).await;
        }
    }
}

/// Whether a deletion waits for the object to finish its work, and not for its broker.
pub(super) fn is_in_use(verdict: &Verdict) -> bool {
    matches!(verdict.reason, Reason::InUse | Reason::RenameWaits) || waits_for_messages(verdict)
}

/// Whether the broker has refused a withdrawal, because it would drop undelivered or archived messages.
fn waits_for_messages(verdict: &Verdict) -> bool {
    matches!(verdict.reason, Reason::Draining | Reason::ConsentRequired)
}

fn check_unused(mut dependents: Vec<Key>) -> Result<(), Verdict> {
    if dependents.is_empty() {
        return Ok(());
    }
    dependents.sort();
    let mut names: Vec<String> = dependents.iter().take(NAMED_MAX).map(Key::to_string).collect();
    if dependents.len() > NAMED_MAX {
        names.push(format!("{} more", dependents.len() - NAMED_MAX));
    }
    Err(Verdict::waiting(Reason::InUse, format!("Subscriptions refer to this Topic: {}", names.join(", "))))
}
