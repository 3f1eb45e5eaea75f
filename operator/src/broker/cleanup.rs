//! The end of a Broker: what still needs it, and what becomes of its volumes.

use cmq_crds::broker::Broker;
use cmq_crds::broker::storage::VolumeDeletionPolicy;
use cmq_crds::queue::Queue;
use k8s_openapi::api::apps::v1::StatefulSet;
use k8s_openapi::api::core::v1::{PersistentVolumeClaim, Pod};
use kube::ResourceExt;
use kube::api::ListParams;
use serde_json::json;

use super::former::{self, FORMER_BROKER, Former};
use super::kept;
use super::observe::Observed;
use super::refusal::Refusal;
use crate::context::Context;
use crate::labels::{FORCE_DELETE, KEPT, MANAGED_BY, MANAGED_BY_VALUE, VOLUME, is_on, is_paused};
use crate::namespaces::is_shut_out;
use crate::queue_state::Home;
use crate::reason::Reason;
use crate::topics::topics_on;
use crate::wakes::Key;
use crate::watch::api;
use crate::{apply, finalizer, names, namespaces};

/// Queues that are named in a message.
const NAMED_MAX: usize = 5;

/// What is seen when a Broker is deleted.
#[derive(Clone, Debug, Default)]
pub(super) struct Leaving {
    /// Whether nothing may hold it up: by the user's order, or because the namespace goes.
    pub(super) forced: bool,
    /// Whether its children stay and serve on, as `--cascade=orphan` asks.
    pub(super) orphans: bool,
    /// Queues and Topics that refer to it.
    pub(super) users: Vec<String>,
    /// Whether volumes go too.
    pub(super) with_volumes: bool,
    /// Whether the StatefulSet is there.
    pub(super) set: bool,
    /// Whether the StatefulSet is being deleted, maybe without its pods.
    pub(super) set_ends: bool,
    /// Whether there are pods.
    pub(super) pods: bool,
    /// Pods that nobody ended yet: names and UIDs.
    pub(super) running: Vec<(String, String)>,
    /// Claims of this very Broker: names and UIDs.
    pub(super) claims: Vec<(String, String)>,
}

/// What is done next.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Step {
    /// Others need it.
    Blocked(Refusal),
    /// Stop the pods, so that their claims can go.
    RemoveSet,
    /// Stop pods without a StatefulSet, which would run on without an owner.
    RemovePods,
    /// Wait for the pods to end.
    Wait,
    /// Delete the claims.
    RemoveClaims,
    /// Take the finalizer off.
    Finish,
}

/// What is done next.
pub(super) fn step(leaving: &Leaving) -> Step {
    if leaving.orphans {
        return Step::Finish;
    }
    if !leaving.forced && !leaving.users.is_empty() {
        let named = leaving.users.iter().take(NAMED_MAX).cloned().collect::<Vec<_>>().join(", ");
        let more = leaving.users.len().saturating_sub(NAMED_MAX);
        let more = if more > 0 { format!(" and {more} more") } else { String::new() };
        let message = format!("Queues or Topics refer to this Broker: {named}{more}; delete them first");
        return Step::Blocked(Refusal::waiting(Reason::InUse, message));
    }
    match leaving {
        Leaving { set: true, set_ends: true, forced: false, .. } => Step::Wait,
        Leaving { set: true, with_volumes: true, .. } => Step::RemoveSet,
        Leaving { set: false, running, .. } if !running.is_empty() => Step::RemovePods,
        Leaving { with_volumes: true, claims, .. } if !claims.is_empty() => {
            if leaving.pods && !leaving.forced { Step::Wait } else { Step::RemoveClaims }
        }
        _ => Step::Finish,
    }
}

/// Takes the next step. Says what blocks the deletion, and whether the Broker is free to go.
///
/// # Errors
/// As the API server says.
pub(super) async fn advance(context: &Context, broker: &Broker, observed: &Observed) -> kube::Result<Step> {
    let namespace = broker.namespace().unwrap_or_default();
    let uid = broker.uid().unwrap_or_default();
    let reference = apply::owner_reference(broker);
    let own_set =
        observed.set.as_ref().filter(|set| apply::owned(&set.metadata, "StatefulSet", &reference).is_ok());
    let queues = context.api::<Queue>(&namespace);
    let namesake = queues.get_opt(&queue_name(context, broker)).await?;
    // A Queue that stays makes a Broker of its name. It needs the volumes also if it does not own this one, as after a restore of objects.
    let is_made_anew = namesake
        .as_ref()
        .is_some_and(|queue| Home::of(queue).is_own() && queue.metadata.deletion_timestamp.is_none());
    let maker = namesake.as_ref().filter(|queue| {
        broker.owner_references().iter().any(|owner| Some(&owner.uid) == queue.metadata.uid.as_ref())
    });
    // A renamed Queue may have inherited the Broker, and its predecessor may have gone, since the Broker was read.
    if maker.is_none()
        && !broker.owner_references().is_empty()
        && let Some(current) = apply::metadata(&context.api::<Broker>(&namespace), &broker.name_any()).await?
        && current.owner_references() != broker.owner_references()
    {
        return Ok(Step::Wait);
    }
    // The Queue of its name makes it anew with these volumes, so its users need not go first.
    let is_heir = |queue: &Queue| {
        let is_next = queue.own_broker_name() == broker.name_any() && !is_paused(queue);
        let has_consent = |spec| former::check_heir(broker, &spec, queue).is_ok();
        is_made_anew
            && former::owning_queue(broker).is_some()
            && (maker.is_some() || is_next && queue.own_broker_spec().is_some_and(has_consent))
    };
    let users = if namesake.as_ref().is_some_and(is_heir) {
        Vec::new()
    } else {
        users(context, broker, maker).await?
    };
    let forced = is_on(broker, FORCE_DELETE)
        || (!users.is_empty() && namespaces::ends(&context.client, &namespace).await?);
    let own_claims =
        observed.claims.iter().filter(|claim| claim.broker_uid.as_deref() == Some(&uid) && !claim.ending);
    let running = observed.pods.iter().filter(|pod| !pod.ending);
    let leaving = Leaving {
        forced,
        orphans: orphans(broker, observed),
        users,
        with_volumes: broker.spec.storage.deletion_policy == VolumeDeletionPolicy::Delete && !is_made_anew,
        set: own_set.is_some(),
        set_ends: own_set.is_some_and(|set| set.metadata.deletion_timestamp.is_some()),
        pods: !observed.pods.is_empty(),
        running: running.map(|pod| (pod.name.clone(), pod.uid.clone())).collect(),
        claims: own_claims.clone().map(|claim| (claim.name.clone(), claim.uid.clone())).collect(),
    };
    let step = step(&leaving);
    let claims = context.api::<PersistentVolumeClaim>(&namespace);
    match &step {
        Step::RemoveSet => {
            let sets = context.api::<StatefulSet>(&namespace);
            if let Some(set) = own_set.filter(|set| set.metadata.deletion_timestamp.is_none()) {
                let uid = set.uid().unwrap_or_default();
                apply::delete(&sets, &names::child(&broker.name_any()), &uid).await?;
            }
        }
        Step::RemovePods => {
            let pods = context.api::<Pod>(&namespace);
            for (name, uid) in &leaving.running {
                apply::delete(&pods, name, uid).await?;
            }
        }
        Step::RemoveClaims => {
            for (name, uid) in &leaving.claims {
                apply::delete(&claims, name, uid).await?;
                tracing::info!(namespace, claim = name, "deleted the volume of a Broker");
            }
        }
        Step::Finish => {
            if !leaving.orphans {
                kept::leave_to_claims(&context.api(&namespace), broker, &leaving.claims).await?;
                for claim in own_claims {
                    // People delete unused volumes by this label.
                    let former = json!(Former::of(broker, claim)).to_string();
                    let annotations = json!({
                        FORMER_BROKER: former,
                        // Argo CD, if it tracks by the label of the instance, would prune a claim without an owner.
                        "argocd.argoproj.io/sync-options": "Prune=false,Delete=false",
                        "argocd.argoproj.io/compare-options": "IgnoreExtraneous",
                    });
                    let metadata = json!({ "labels": { VOLUME: KEPT }, "annotations": annotations });
                    match apply::merge(&claims, &claim.name, json!({ "metadata": metadata })).await {
                        Err(error) if apply::is_absent(&error) => {}
                        result => result?,
                    }
                }
            }
            let brokers = context.api::<Broker>(&namespace);
            finalizer::take(&brokers, broker).await?;
        }
        Step::Blocked(_) | Step::Wait => {}
    }
    Ok(step)
}

/// The name of the Queue that has, or would create, this Broker as its own.
fn queue_name(context: &Context, broker: &Broker) -> String {
    let claimant = || Some(context.neighbours.owner_of(&Key::of(broker))?.0.name.to_string());
    former::owning_queue(broker).map(Into::into).or_else(claimant).unwrap_or_else(|| broker.name_any())
}

/// Whether a Broker is deleted without its children. The garbage collector takes its finalizer off when they have no owner any more.
/// The ConfigMap tells so while the StatefulSet is made anew.
fn orphans(broker: &Broker, observed: &Observed) -> bool {
    fn is_orphan(child: &impl ResourceExt) -> bool {
        child.owner_references().is_empty()
            && child.labels().get(MANAGED_BY).is_some_and(|by| by == MANAGED_BY_VALUE)
    }
    finalizer::orphans(broker)
        || observed.set.as_ref().is_some_and(is_orphan)
        || observed.config_map.as_ref().is_some_and(is_orphan)
}

/// Queues and Topics that need a Broker, sorted: those that refer to it and may be on it, and the one that made it while that still has to be
/// withdrawn. Read from the API server.
async fn users(context: &Context, broker: &Broker, maker: Option<&Queue>) -> kube::Result<Vec<String>> {
    let (namespace, name) = (broker.namespace().unwrap_or_default(), broker.name_any());
    let leaves = |queue: &Queue| queue.metadata.deletion_timestamp.is_some();
    let parameters = ListParams::default().fields(&format!("spec.brokerRef.name={name}"));
    let mut users = Vec::new();
    for part in context.settings.scope.parts() {
        let queues = match api::<Queue>(&context.client, part).list(&parameters).await {
            // A namespace that was deleted took our rights along. What was in it is known by the watch.
            Err(kube::Error::Api(status)) if status.is_forbidden() && part != Some(namespace.as_str()) => {
                let seen = context.queues.filter(|queue| queue.namespace().as_deref() == part);
                seen.iter().map(|queue| Queue::clone(queue)).collect()
            }
            queues => queues?.items,
        };
        let refers = queues.into_iter().filter(|queue| refers(queue, &namespace, &name));
        for queue in refers.filter(finalizer::is_set) {
            if !is_shut_out(&context.client, &queue, broker).await? {
                users.push(queue);
            }
        }
    }
    users.extend(maker.filter(|maker| leaves(maker) && finalizer::is_set(*maker)).cloned());
    let mut users: Vec<_> = users
        .iter()
        .map(|queue| format!("{}/{}", queue.namespace().unwrap_or_default(), queue.name_any()))
        .collect();
    let topics = topics_on(context, &Key::of(broker)).await?;
    users.extend(topics.iter().map(|topic| format!("Topic {topic}")));
    users.sort();
    Ok(users)
}

/// Whether a Queue refers to this Broker.
pub(super) fn refers(queue: &Queue, namespace: &str, broker: &str) -> bool {
    queue.spec.broker_ref.as_ref().is_some_and(|reference| {
        let there = reference.namespace.as_deref().or(queue.metadata.namespace.as_deref());
        reference.name == broker && there == Some(namespace)
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn volumes_go_last_and_only_when_asked_for() {
        let one = |name: &str| vec![(name.to_owned(), "u".to_owned())];
        let (claims, running) = (one("data-orders-cmq-0"), one("orders-cmq-0"));
        let all =
            Leaving { with_volumes: true, set: true, pods: true, claims, running, ..Leaving::default() };
        let without_set = Leaving { set: false, ..all.clone() };
        let pods_end = Leaving { running: vec![], ..without_set.clone() };
        let kept = |leaving: &Leaving| Leaving { with_volumes: false, ..leaving.clone() };
        let forced = |leaving: &Leaving| {
            let users = vec!["shop/a".to_owned()];
            Leaving { forced: true, users, ..leaving.clone() }
        };
        let set_ends = Leaving { set_ends: true, ..all.clone() };
        for (what, leaving, expected) in [
            ("kept", kept(&all), Step::Finish),
            ("kept, while the set is made anew", kept(&set_ends), Step::Wait),
            ("kept, with pods that no set has", kept(&without_set), Step::RemovePods),
            ("kept, pods end", kept(&pods_end), Step::Finish),
            ("pods run", all.clone(), Step::RemoveSet),
            ("while the set is made anew", set_ends, Step::Wait),
            ("no set has the pods", without_set.clone(), Step::RemovePods),
            ("pods end", pods_end.clone(), Step::Wait),
            ("pods are gone", Leaving { pods: false, ..pods_end.clone() }, Step::RemoveClaims),
            ("claims are gone", Leaving { claims: vec![], ..pods_end.clone() }, Step::Finish),
            ("forced", forced(&pods_end), Step::RemoveClaims),
            ("forced, kept", forced(&kept(&all)), Step::Finish),
        ] {
            assert_eq!(step(&leaving), expected, "{what}");
        }
    }

    #[test]
    fn users_block_and_are_named() {
        let users: Vec<_> = (0..7).map(|n| format!("shop/q{n}")).collect();
        let Step::Blocked(refusal) = step(&Leaving { users, ..Leaving::default() }) else {
            panic!("not blocked")
        };
        assert_eq!(refusal.reason, Reason::InUse);
        assert!(
            refusal.message.contains("shop/q0, shop/q1, shop/q2, shop/q3, shop/q4 and 2 more"),
            "{}",
            refusal.message
        );
    }
}
