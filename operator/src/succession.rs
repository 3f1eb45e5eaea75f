//! Renames. Kubernetes has none: one object is deleted, and another is created that declares the same thing.
//!
//! Instead of withdrawing, the predecessor then hands over what it declared. The successor's next reconcile finds it as its own.
//!
//! A rename can be taken back, but a deletion cannot. So both objects record `status.renaming` before the handover, and the successor
//! keeps it until it is declared. An object that is deleted with this record serves on until it has a successor.

use std::collections::HashMap;
use std::time::Duration;

use cmq_admin::{HandoverKind, HandoverRequest};
use jiff::Timestamp;
use kube::{Resource, ResourceExt};
use parking_lot::Mutex;
use serde::Serialize;
use tokio::time::Instant;

use crate::consent::{self, InForce};
use crate::context::Context;
use crate::reason::Reason;
use crate::verdict::Verdict;
use crate::wakes::Key;
use crate::watch::Watchable;
use crate::{finalizer, naming};

/// How far apart the changes of one sync may be. Some tools prune before they apply, `kubectl delete -f` goes in the order of the
/// file, and a rollback applies the old objects before it deletes the new ones.
const SAME_SYNC: Duration = Duration::from_secs(5);

/// A kind whose objects can be renamed.
pub(crate) trait Renamable: Watchable + Serialize {
    /// Whether a broker has ever accepted the object.
    fn is_declared(&self) -> bool;

    /// `status.renaming`.
    fn is_renaming(&self) -> bool;

    /// Sets `status.renaming`, and copies from the predecessor what a later handover needs.
    fn set_renaming(&mut self, is_renaming: bool, predecessor: Option<&Self>);

    /// Whether the object may take over from another one.
    fn may_succeed(&self) -> bool {
        true
    }

    /// The Broker that has what the object declares.
    fn declared_on(&self) -> Option<Key>;

    /// The other objects of its namespace that declare the same thing.
    fn namesakes(&self, context: &Context) -> Vec<InForce<Self>>;

    /// Whether what the object declares can pass to one of its namesakes.
    fn can_pass_to(&self, _: &Self, _: &Context) -> bool {
        true
    }

    /// The new name of a deleted object, while that waits for its Broker, and so is no namesake yet.
    fn unplaced_successor(&self, context: &Context) -> Option<Key>;
}

/// The part that an object has in a rename. A reconcile finds it once, so that all its steps agree.
pub(crate) enum Lineage<K> {
    Alone,
    /// It takes over from this object, once that is deleted.
    Inherits(InForce<K>),
    /// It is deleted, and this object takes over.
    HandsOver(InForce<K>),
    /// It is deleted, and this object takes over once it has a Broker.
    AwaitsSuccessor(Key),
    /// It was deleted in a rename, and has no successor any more.
    TakenBack,
}

impl<K: Renamable> Lineage<K> {
    pub(crate) fn of(object: &K, context: &Context) -> Self {
        if let Some(predecessor) = predecessor(object, context) {
            Self::Inherits(predecessor)
        } else if !is_deleted(object) {
            Self::Alone
        } else if let Some(successor) = object.unplaced_successor(context) {
            Self::AwaitsSuccessor(successor)
        } else if let Some(successor) = successor(object, context) {
            Self::HandsOver(successor)
        } else if object.is_renaming() {
            Self::TakenBack
        } else {
            Self::Alone
        }
    }

    pub(crate) fn predecessor(&self) -> Option<&K> {
        match self {
            Self::Inherits(predecessor) => Some(predecessor),
            _ => None,
        }
    }

    /// What `status.renaming` of the object should be.
    pub(crate) fn is_renaming(&self, object: &K, context: &Context) -> bool {
        let can_hand_over =
            |holder: &K| holder.declared_on().is_some_and(|broker| context.brokers.get(&broker).is_some());
        match (is_deleted(object), object.is_declared()) {
            (false, true) => false,
            (false, false) => {
                self.predecessor().is_some_and(can_hand_over)
                    || (object.is_renaming() && finalizer::is_set(object))
            }
            // It may have a successor while it still awaits another one.
            (true, true) => {
                object.is_renaming() || (can_hand_over(object) && successor(object, context).is_some())
            }
            // Nothing was handed over by a predecessor that stays.
            (true, false) => object.is_renaming() && self.predecessor().is_none_or(is_deleted),
        }
    }
}

/// How much longer a deleted object waits for the other changes of its sync.
pub(crate) fn rest_of_sync(object: &impl Resource, now: Timestamp) -> Option<Duration> {
    let age = now.duration_since(object.meta().deletion_timestamp.as_ref()?.0).unsigned_abs();
    SAME_SYNC.checked_sub(age).filter(|rest| !rest.is_zero())
}

/// When the operator first saw each successor without its predecessor, by UID. A restart only makes them wait again.
#[derive(Debug, Default)]
pub(crate) struct Handovers(Mutex<HashMap<String, Instant>>);

impl Handovers {
    /// How much longer a successor waits before it is declared, which ends its rename. A rollback that has just found the predecessor
    /// does not create it again, so its deletion of the successor must still meet the record.
    pub(crate) fn rest_of_sync<K: Renamable>(&self, object: &K, lineage: &Lineage<K>) -> Option<Duration> {
        let has_taken_over = object.is_renaming()
            && !object.is_declared()
            && !is_deleted(object)
            && lineage.predecessor().is_none();
        let uid = object.uid()?;
        let mut all = self.0.lock();
        if !has_taken_over {
            all.remove(&uid);
            return None;
        }
        let since = all.entry(uid).or_insert_with(Instant::now);
        SAME_SYNC.checked_sub(since.elapsed()).filter(|rest| !rest.is_zero())
    }
}

/// Whether `holder` has on its broker what `other` waits for. Of two namesakes, at most one precedes the other.
pub(crate) fn precedes<K: Renamable>(holder: &K, other: &K) -> bool {
    // A successor gets the finalizer when its handover begins, and may hold the queue before its status says so.
    let has_taken_over =
        || holder.is_renaming() && (!finalizer::is_set(other) || (is_deleted(holder) && !is_deleted(other)));
    finalizer::is_set(holder)
        && other.may_succeed()
        && !other.is_declared()
        && (holder.is_declared() || has_taken_over())
}

/// The object that `object` takes over from, once that is deleted.
fn predecessor<K: Renamable>(object: &K, context: &Context) -> Option<InForce<K>> {
    if object.is_declared() {
        return None;
    }
    let holds = |found: &InForce<K>| precedes::<K>(found, object) && found.can_pass_to(object, context);
    object.namesakes(context).into_iter().filter(holds).min_by_key(|found| found.name_any())
}

/// The object that takes over from `object`: one whose handover has begun, even if it was deleted since, or else the oldest.
pub(crate) fn successor<K: Renamable>(object: &K, context: &Context) -> Option<InForce<K>> {
    let has_begun = |found: &K| found.is_renaming() && finalizer::is_set(found);
    let follows = |found: &InForce<K>| {
        precedes::<K>(object, found)
            && object.can_pass_to(found, context)
            && (!is_deleted::<K>(found) || has_begun(found))
    };
    let candidates = object.namesakes(context).into_iter().filter(follows);
    candidates.min_by_key(|found| (!has_begun(found), found.creation_timestamp(), found.name_any()))
}

/// Why a deleted object stays while its successor has no Broker. Until then a rename looks like a plain deletion.
pub(crate) fn awaited<K: Renamable>(successor: &Key) -> Verdict {
    let detail = format!("{} {successor} takes over once it has a brokerRef", K::kind(&()));
    Verdict::waiting(Reason::Deleting, detail)
}

/// Why an object stays that was deleted in a rename, and has no successor any more.
pub(crate) fn taken_back<K: Renamable>() -> Verdict {
    let kind = K::kind(&());
    let detail = format!("the rename was taken back, so this {kind} serves on until another one takes over");
    Verdict::waiting(Reason::RenameWaits, detail)
}

fn is_deleted<K: Resource>(object: &K) -> bool {
    object.meta().deletion_timestamp.is_some()
}

/// Makes `successor` the owner on a Broker, and returns the note for an event.
pub(crate) async fn hand_over<K: Renamable>(
    context: &Context,
    broker: &Key,
    kind: HandoverKind,
    predecessor: &InForce<K>,
    successor: &InForce<K>,
) -> Result<String, Verdict> {
    let (from, to) = (Key::of(predecessor), Key::of(successor));
    if predecessor.is_renaming() && !successor.is_renaming() {
        return Err(Verdict::waiting(Reason::Deleting, format!("{kind:?} {to} is about to take over")));
    }
    // The spec of a deleted successor never takes effect.
    if !is_deleted(successor) {
        consent::check_successor(predecessor, successor)
            .map_err(|detail| Verdict::waiting(Reason::ConsentRequired, detail))?;
    }
    // A successor that has to wait would leave programs without their binding.
    if matches!(kind, HandoverKind::Queue | HandoverKind::Topic)
        && let Some(broker) = context.brokers.get(broker)
        && let Some(verdict) = naming::pending_rollout(context, &broker).await?
    {
        return Err(verdict);
    }
    finalizer::put(&context.api::<K>(&to.namespace), successor).await?;
    let request = HandoverRequest {
        kind,
        namespace: from.namespace.to_string(),
        from: from.name.to_string(),
        to: to.name.to_string(),
    };
    let mut verdict = Verdict::waiting(Reason::BrokerNotReady, "");
    for pod in context.pods(broker).await? {
        verdict = match context.connector.hand_over(&pod, &request).await {
            Ok(_) => return Ok(format!("{kind:?} {to} takes over, with all messages")),
            Err(error) => {
                context.call_failed(broker, &error);
                error.into()
            }
        };
    }
    Err(verdict)
}
