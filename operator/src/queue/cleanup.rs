//! What is done before a Queue object may go. It always ends: see [`plan`] for the order in which the cases are looked at.

use std::time::Duration;

use cmq_admin::{GrantsRequest, HandoverKind, QueueSummary};
use cmq_crds::broker::Broker;
use cmq_crds::queue::{DeletionPolicy, Queue};
use futures_util::future::join_all;
use kube::ResourceExt;

use super::{counts, inheritance, missed_rename, status, stock, successor};
use crate::admin::{CallError, PodAddress, WaitReason, Withdrawal, Withdrawn, WithdrawnState};
use crate::consent::InForce;
use crate::context::Context;
use crate::namespaces::is_shut_out;
use crate::queue_state::{Home, drain_target, is_drainable, was_declared};
use crate::reason::Reason;
use crate::reconcile::deletion::{self, Cleanup, PATIENCE};
use crate::reconcile::is_deleting;
use crate::succession::{self, Lineage};
use crate::verdict::{Kind, Verdict};
use crate::wakes::Key;
use crate::{binding, broker_state, finalizer, grants, labels, namespaces, topics};

/// Names in a message at most.
const NAMES_MAX: usize = 5;

/// What decides about a deletion before the broker is asked.
#[derive(Clone, Debug)]
struct Facts {
    key: Key,
    broker: Key,
    forced: bool,
    policy: DeletionPolicy,
    /// The Queue of `drainTo`. Kept volumes are of no use to it, so the deletion never gives up on the broker.
    drain_to: Option<Key>,
    own_broker: bool,
    state: BrokerState,
    /// See [`broker_state::engine_waits`].
    engine_waits: Option<Verdict>,
    namespace_goes: bool,
    /// Whether another Queue is to take over.
    is_renamed: bool,
    /// Whether the garbage collector has yet to set its own Broker free.
    orphans_broker: bool,
    /// Queues that stay and whose dead letters come here.
    sources: Vec<Key>,
    /// The same, being deleted.
    leaving_sources: Vec<Key>,
    /// Whether all `leaving_sources` have Retain, and one of them owns the Broker. That one waits for this queue, and still uses it.
    kept_in_use: bool,
    /// A Subscription that is being deleted too, and could not drain into a closed queue.
    draining: Option<Key>,
    /// Queues that stay and live on the Broker that goes with this one.
    guests: Vec<Key>,
    /// The same, being deleted.
    leaving: Vec<Key>,
    /// Whether the volumes with the messages outlive the Broker.
    volumes_stay: bool,
    /// Whether its own Broker has the volumes of a former one.
    volumes_adopted: bool,
    /// For how long the calls to withdraw it have failed in a row.
    waited: Duration,
}

impl Facts {
    /// Whether messages may stay behind on the volumes of its own Broker: on request, or because the broker could not be asked.
    fn leaves_messages(&self) -> bool {
        let is_kept = match self.policy {
            DeletionPolicy::Retain => true,
            DeletionPolicy::DeleteIfEmpty => self.state != BrokerState::There || self.waited >= PATIENCE,
            DeletionPolicy::Delete => false,
        };
        is_kept
            && self.own_broker
            && self.volumes_stay
            && !self.is_renamed
            && self.state != BrokerState::Foreign
    }

    /// Whether the volumes go with this object, although it asks to keep messages.
    fn may_lose_messages(&self) -> bool {
        self.own_broker
            && self.policy == DeletionPolicy::DeleteIfEmpty
            && !self.volumes_stay
            && !self.namespace_goes
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum BrokerState {
    Missing,
    Foreign,
    Deleting,
    Stopped,
    There,
}

/// What to do before the broker is asked.
#[derive(Clone, Debug, PartialEq, Eq)]
enum Step {
    Finish(Cleanup),
    /// Ask the broker to withdraw the queue; what the answer means hangs on the facts.
    Withdraw,
}

/// Carries a deletion as far as it goes now.
///
/// # Errors
/// When the API server fails or refuses.
pub(super) async fn clean_up(
    context: &Context,
    queue: &InForce<Queue>,
    lineage: &Lineage<Queue>,
) -> kube::Result<Cleanup> {
    if let Lineage::AwaitsSuccessor(successor) = lineage
        && !labels::is_on(queue, labels::FORCE_DELETE)
    {
        return Ok(Cleanup::Blocked(succession::awaited::<Queue>(successor)));
    }
    let mut facts = facts(context, queue, matches!(lineage, Lineage::HandsOver(_))).await?;
    match lineage {
        Lineage::TakenBack if can_serve_on(context, &facts) => {
            deletion::note_silence(queue, context, false);
            return Ok(Cleanup::Blocked(succession::taken_back::<Queue>()));
        }
        // Nobody will point it at a successor that is deleted already.
        Lineage::HandsOver(next) if is_deleting(next) => facts.draining = None,
        _ => {}
    }
    let hold = missed_rename::hold(context, queue).filter(|_| !facts.is_renamed && !facts.namespace_goes);
    if hold.is_some() {
        facts.policy = DeletionPolicy::DeleteIfEmpty;
    }
    let cleanup = match plan(&facts) {
        Step::Finish(cleanup) => cleanup,
        Step::Withdraw => match lineage {
            Lineage::HandsOver(next) if facts.is_renamed => {
                match successor::hand_over(context, queue, next).await {
                    Ok(note) => {
                        binding::hand_over(context, queue, next).await?;
                        if facts.own_broker {
                            inheritance::transfer(context, queue, next).await?;
                        }
                        Cleanup::Done(Reason::HandedOver, note)
                    }
                    Err(verdict) => Cleanup::Blocked(verdict),
                }
            }
            _ => withdraw(context, &facts, queue).await,
        },
    };
    // A deletion that has given up stays so, in case its finalizer cannot be removed at once.
    if let Cleanup::Blocked(verdict) = &cleanup {
        deletion::note_silence(queue, context, verdict.kind == Kind::Failing);
    }
    // A refused mark holds up the deletion, which neither a forced one nor that of a namespace may wait for.
    let needs_mark = facts.leaves_messages() && was_declared(queue) && !facts.forced && !facts.namespace_goes;
    if needs_mark && matches!(cleanup, Cleanup::Done(..)) {
        missed_rename::mark_volumes(context, queue).await?;
    }
    Ok(match (cleanup, hold) {
        // These two would advise the policy that the Queue has already.
        (Cleanup::Blocked(Verdict { reason: Reason::NotEmpty | Reason::BrokerStopped, .. }), Some(hold)) => {
            Cleanup::Blocked(hold)
        }
        (cleanup, _) => cleanup,
    })
}

/// Whether nothing else ends the queue, or lets its object go: an order, or the deletion of its namespace or of its shared Broker.
fn can_serve_on(context: &Context, facts: &Facts) -> bool {
    let broker_goes =
        !facts.own_broker && context.brokers.get(&facts.broker).is_some_and(|it| is_deleting(&it));
    matches!(facts.state, BrokerState::There | BrokerState::Stopped)
        && !(facts.forced || facts.namespace_goes || facts.orphans_broker || broker_goes)
}

/// Reads what decides; the Broker and the namespace from the API server, for a view may be behind.
async fn facts(context: &Context, queue: &Queue, has_successor: bool) -> kube::Result<Facts> {
    let home = Home::of(queue);
    let (key, broker_key, own_broker) = (Key::of(queue), home.broker().clone(), home.is_own());
    let forced = labels::is_on(queue, labels::FORCE_DELETE);
    let broker = if forced { None } else { deletion::current_broker(queue, context, &broker_key).await? };
    let namespace_goes = !forced && namespaces::ends(&context.client, &key.namespace).await?;
    let mut guests = Vec::new();
    for (other, facts) in context.neighbours.on_broker(&broker_key) {
        if !own_broker || other == key || !facts.bound {
            continue;
        }
        match (context.queues.get(&other), &broker) {
            (Some(guest), Some(broker)) if is_shut_out(&context.client, &guest, broker).await? => {}
            _ => guests.push((other, facts)),
        }
    }
    let (leaving, guests): (Vec<_>, Vec<_>) = guests.into_iter().partition(|(_, facts)| facts.deleting);
    let (leaving_sources, sources): (Vec<_>, Vec<_>) =
        context.neighbours.sources(&key).into_iter().partition(|(_, facts)| facts.deleting);
    let is_kept = |source: &Key| {
        let source = context.queues.get(source);
        source.is_some_and(|source| source.spec.definition.deletion_in_force() == DeletionPolicy::Retain)
    };
    // Such a source waits for this queue to be made anew: a closed queue takes no new sources.
    let lacks_rule = |source: &Key| {
        let source = context.queues.get(source);
        let in_force = source.as_ref().and_then(|source| source.status.as_ref()?.attributes.as_ref());
        in_force.is_some_and(|attributes| attributes.dead_letter_queue.is_none())
    };
    let sources = sources.into_iter().filter(|(key, facts)| facts.bound && !lacks_rule(key));
    let kept_in_use = leaving_sources.iter().all(|(source, _)| is_kept(source))
        && leaving_sources.iter().any(|(_, facts)| facts.own_broker && facts.broker == broker_key);
    let volumes_stay = match &broker {
        Some(broker) if !namespace_goes => crate::broker::keeps_volumes(context, broker).await?,
        _ => false,
    };
    let volumes_adopted = match &broker {
        Some(broker) if own_broker && !namespace_goes => {
            crate::broker::adopts_volumes(context, broker).await?
        }
        _ => false,
    };
    Ok(Facts {
        forced,
        policy: queue.spec.definition.deletion_in_force(),
        drain_to: drain_target(queue),
        own_broker,
        state: state(broker.as_ref(), own_broker.then(|| queue.uid().unwrap_or_default())),
        engine_waits: broker.as_ref().and_then(broker_state::engine_waits),
        namespace_goes,
        is_renamed: !namespace_goes && has_successor,
        orphans_broker: own_broker && finalizer::orphans(queue),
        sources: sources.map(|(key, _)| key).collect(),
        leaving_sources: leaving_sources.into_iter().map(|(key, _)| key).collect(),
        kept_in_use,
        draining: if forced { None } else { topics::draining_into(context, &key).await? },
        guests: guests.into_iter().map(|(key, _)| key).collect(),
        leaving: leaving.into_iter().map(|(key, _)| key).collect(),
        volumes_stay,
        volumes_adopted,
        waited: deletion::waited(queue, context),
        key,
        broker: broker_key,
    })
}

/// `owner` is the UID of a Queue that should own the Broker.
fn state(broker: Option<&Broker>, owner: Option<String>) -> BrokerState {
    let Some(broker) = broker else { return BrokerState::Missing };
    if owner.is_some_and(|uid| !broker.owner_references().iter().any(|owner| owner.uid == uid)) {
        return BrokerState::Foreign;
    }
    if broker_state::is_stopped(broker) {
        return BrokerState::Stopped;
    }
    // With our finalizer it serves on until its last queue is withdrawn.
    if broker.metadata.deletion_timestamp.is_some() && !finalizer::is_set(broker) {
        return BrokerState::Deleting;
    }
    BrokerState::There
}

/// The order matters: what lets the object go for certain comes first, then what protects others, then the broker's word.
fn plan(facts: &Facts) -> Step {
    let done = |reason, detail: String| Step::Finish(Cleanup::Done(reason, detail));
    let blocked = |verdict| Step::Finish(Cleanup::Blocked(verdict));
    let broker = &facts.broker;
    match facts.state {
        _ if facts.forced && facts.own_broker => {
            let goes = "a Queue's own Broker goes with it, and so do the volumes if storage.deletionPolicy is Delete";
            return done(Reason::ForceDeleted, format!("Broker {broker} was not asked; {goes}"));
        }
        _ if facts.forced => {
            return done(
                Reason::ForceDeleted,
                format!(
                    "whatever is on Broker {broker} was left as it is; only its schedules and its source end"
                ),
            );
        }
        BrokerState::Missing => {
            return done(Reason::BrokerGone, format!("Broker {broker} does not exist"));
        }
        BrokerState::Foreign => {
            return done(Reason::BrokerGone, format!("Broker {broker} belongs to somebody else"));
        }
        BrokerState::Deleting => {
            return done(Reason::BrokerGone, format!("Broker {broker} is being deleted"));
        }
        BrokerState::Stopped if facts.is_renamed => {
            let detail =
                format!("Broker {broker} is stopped, and cannot hand the queue over to the renamed Queue");
            return blocked(Verdict::resting(Reason::BrokerStopped, detail));
        }
        BrokerState::Stopped if facts.drain_to.is_some() && !facts.namespace_goes => {
            let detail =
                format!("Broker {broker} is stopped, so no message moves to the Queue of spec.drainTo");
            return blocked(Verdict::resting(Reason::BrokerStopped, detail));
        }
        BrokerState::Stopped
            if facts.policy == DeletionPolicy::DeleteIfEmpty
                && !facts.volumes_stay
                && !facts.namespace_goes =>
        {
            let detail = format!(
                "Broker {broker} is stopped, and cannot say whether the queue is empty; set spec.deletionPolicy: Delete to skip this check"
            );
            return blocked(Verdict::resting(Reason::BrokerStopped, detail));
        }
        BrokerState::Stopped if facts.own_broker => {
            return done(Reason::BrokerGone, format!("Broker {broker} is stopped"));
        }
        BrokerState::Stopped => {
            let stays = "is stopped, and the queue is there again when it starts; to delete it then, create this Queue anew, and \
                         delete it";
            return done(Reason::BrokerGone, format!("Broker {broker} {stays}"));
        }
        BrokerState::There => {}
    }
    // Under any engine version: a namespace waits for no upgrade, and nobody could revoke its grants afterwards.
    if facts.namespace_goes {
        return Step::Withdraw;
    }
    if let Some(verdict) = facts.engine_waits.clone() {
        return blocked(verdict);
    }
    if facts.orphans_broker {
        let detail = format!(
            "Broker {broker} stays with its queues, and the operator has not removed its owner reference yet"
        );
        return blocked(Verdict::waiting(Reason::Deleting, detail));
    }
    // A queue that is retained or handed over serves on, and so does a Broker that others still use.
    let is_ending = facts.policy != DeletionPolicy::Retain && !facts.is_renamed;
    let way_back = way_back(facts);
    if !facts.sources.is_empty() && is_ending {
        let detail = format!("the dead letters of {} come here. {way_back}", named(&facts.sources));
        return blocked(Verdict::waiting(Reason::InUse, detail));
    }
    if let Some(subscription) = &facts.draining {
        let detail = format!("Subscription {subscription} is being deleted, and first delivers what it has");
        return blocked(Verdict::waiting(Reason::Deleting, detail));
    }
    if !facts.guests.is_empty() && is_ending {
        let detail = format!("{} on the Broker that goes with this one. {way_back}", live(&facts.guests));
        return blocked(Verdict::waiting(Reason::InUse, detail));
    }
    Step::Withdraw
}

/// The change that ends a deletion without a loss, so that the manifest can be applied again.
fn way_back(facts: &Facts) -> String {
    let drain = if facts.drain_to.is_some() { "remove spec.drainTo, " } else { "" };
    let volumes = match (facts.volumes_stay, facts.own_broker) {
        (true, _) => String::new(),
        (false, true) => "spec.broker.storage.deletionPolicy and ".into(),
        (false, false) => format!(
            "first storage.deletionPolicy of Broker {}, if that is deleted too, and then ",
            facts.broker
        ),
    };
    format!(
        "If the deletion is a mistake, {drain}set {volumes}spec.deletionPolicy to Retain, and then apply the Queue again"
    )
}

/// The Warning about messages that a deletion drops, with the way to get them back.
fn dropped(context: &Context, facts: &Facts, name: &str, messages: u64) -> String {
    let broker = context.brokers.get(&facts.broker);
    let broker_goes = broker.as_ref().is_some_and(is_deleting)
        || context.neighbours.owner_of(&facts.broker).is_some_and(|(_, owner)| owner.deleting);
    let has_trash = broker.is_some_and(|broker| broker.spec.undo_seconds != Some(0));
    let undo =
        format!("`kubectl cmq -n {} undo {name}` brings them back from the trash", facts.key.namespace);
    let way_back = match has_trash && (facts.volumes_stay || !broker_goes) {
        true => format!("Apply the Queue again, and {undo}"),
        false => "Only a backup has them".into(),
    };
    format!("{name} was deleted from Broker {}; messages dropped: {messages}. {way_back}", facts.broker)
}

/// Asks the broker, and weighs its answer.
async fn withdraw(context: &Context, facts: &Facts, queue: &Queue) -> Cleanup {
    let pods = match context.pods(&facts.broker).await {
        Ok(pods) => pods,
        Err(error) => return unanswered(facts, &error),
    };
    // With adopted volumes it waits in any case.
    if facts.may_lose_messages() && !was_declared(queue) && !adopts(facts, queue) {
        match is_name_taken(context, &pods, queue).await {
            Ok(true) => {
                let taken = format!("somebody else made the queue {}", queue.wire_name());
                return uncounted(
                    Reason::InUse,
                    &format!("{taken}, and its messages would go with the volumes"),
                );
            }
            Ok(false) => {}
            Err(error) => return unanswered(facts, &error),
        }
    }
    let ask = |policy| Withdrawal {
        namespace: facts.key.namespace.to_string(),
        name: facts.key.name.to_string(),
        queue_name: Some(queue.wire_name().into()),
        deduplication_scope: queue.spec.definition.fifo.as_ref().map(|fifo| fifo.deduplication_scope),
        deletion_policy: Some(policy),
        // The batcher puts it in.
        revision: None,
    };
    let name = status::stored_name(queue);
    let stock = match facts.policy == DeletionPolicy::Delete && was_declared(queue) {
        // The count is for the event, and holds up no deletion.
        true => stock::read(context, &facts.broker, name).await.ok().flatten(),
        false => None,
    };
    let held = stock.map_or(0, |stock| stock.counts.ready + stock.counts.in_flight + stock.counts.delayed);
    let answer = context.batcher.withdraw(&pods, ask(facts.policy)).await;
    let answer = match answer {
        Ok(withdrawn) if waits_in_vain(facts, &withdrawn) => {
            // The broker keeps no queue while its drain key is in force.
            if is_drainable(queue)
                && let Err(error) = grants::send(context, &facts.broker, &revocation(&facts.key)).await
            {
                return unanswered(facts, &error);
            }
            context.batcher.withdraw(&pods, ask(DeletionPolicy::Retain)).await
        }
        answer => answer,
    };
    match answer {
        Ok(withdrawn) => {
            if held > 0 && withdrawn.state == WithdrawnState::Gone && withdrawn.queue_name.is_some() {
                let note = dropped(context, facts, name, held);
                context.events.report(queue, Reason::MessagesDropped, "Delete", note).await;
            }
            answered(facts, queue, &withdrawn)
        }
        Err(error) => {
            context.call_failed(&facts.broker, &error);
            unanswered(facts, &error)
        }
    }
}

/// Ends the drain key of a Queue, and nothing else.
fn revocation(key: &Key) -> GrantsRequest {
    GrantsRequest {
        kind: HandoverKind::Queue,
        namespace: key.namespace.to_string(),
        name: key.name.to_string(),
        end_drain: true,
        keep_grants: true,
        ..GrantsRequest::default()
    }
}

/// Whether the broker has a queue of this name that the object does not declare. A withdrawal would not look at it.
async fn is_name_taken(context: &Context, pods: &[PodAddress], queue: &Queue) -> Result<bool, CallError> {
    let of_another = |row: &QueueSummary| {
        let is_named_so = row.name.eq_ignore_ascii_case(queue.wire_name());
        (is_named_so && counts::object_of(row) != Some(Key::of(queue))).then_some(())
    };
    let lists = join_all(pods.iter().map(|pod| counts::list::<_, Vec<()>>(context, pod, of_another))).await;
    any_says_yes(lists.into_iter().map(|list| list.map(|found| !found.is_empty())).collect())
}

/// One pod may be behind, so a no counts only if most of them answer.
fn any_says_yes(answers: Vec<Result<bool, CallError>>) -> Result<bool, CallError> {
    let (is_yes, all) = (answers.iter().flatten().any(|is_yes| *is_yes), answers.len());
    let mut errors: Vec<_> = answers.into_iter().filter_map(Result::err).collect();
    let is_sure = is_yes || 2 * errors.len() < all;
    errors.pop().filter(|_| !is_sure).map_or(Ok(is_yes), Err)
}

/// Whether its own Broker has the volumes of a former one, or is about to.
fn adopts(facts: &Facts, queue: &Queue) -> bool {
    facts.volumes_adopted || labels::is_on(queue, labels::ADOPT)
}

/// Holds a deletion that would take volumes with messages that nobody has counted.
fn uncounted(reason: Reason, why: &str) -> Cleanup {
    let how =
        "set spec.broker.storage.deletionPolicy to Retain to keep them, or spec.deletionPolicy to Delete";
    let verdict = Verdict::waiting(reason, format!("{why}; {how}"));
    Cleanup::Blocked(Verdict { reachable: Some(true), ..verdict })
}

/// Whether a queue that the broker does not delete yet is better kept, and not closed to sends for ever.
fn waits_in_vain(facts: &Facts, withdrawn: &Withdrawn) -> bool {
    // DeleteIfEmpty still waits for the consumers.
    let may_go = withdrawn.messages == 0 || facts.policy == DeletionPolicy::Delete;
    let stays_in_use = facts.kept_in_use && withdrawn.reason == Some(WaitReason::InUse);
    let cannot_wait = facts.namespace_goes && !waits_for_sources(facts, withdrawn);
    withdrawn.state == WithdrawnState::Waiting && (cannot_wait || (stays_in_use && may_go))
}

/// Whether a dead-letter queue of a namespace that goes is only ahead of its sources. Those wait for nothing, and a Broker
/// of another namespace would keep the queue for good.
fn waits_for_sources(facts: &Facts, withdrawn: &Withdrawn) -> bool {
    withdrawn.reason == Some(WaitReason::InUse)
        && facts.broker.namespace != facts.key.namespace
        && !(facts.sources.is_empty() && facts.leaving_sources.is_empty())
}

/// What the broker's word means.
fn answered(facts: &Facts, queue: &Queue, withdrawn: &Withdrawn) -> Cleanup {
    let wire_name = withdrawn.queue_name.as_deref().unwrap_or(queue.wire_name());
    let blocked = |reason, detail: String| {
        Cleanup::Blocked(Verdict { reachable: Some(true), ..Verdict::waiting(reason, detail) })
    };
    let how_long = if facts.volumes_stay || facts.namespace_goes {
        ""
    } else {
        ", until the Broker is deleted: its volumes would go too"
    };
    match withdrawn.state {
        // Its queue is not on the broker, so the broker has not looked at the messages that came with the volumes.
        WithdrawnState::Gone | WithdrawnState::Kept
            if facts.may_lose_messages() && adopts(facts, queue) && !was_declared(queue) =>
        {
            uncounted(Reason::NotEmpty, &format!("the adopted volumes may hold messages of {wire_name}"))
        }
        WithdrawnState::Gone | WithdrawnState::Kept if !facts.leaving.is_empty() && !facts.namespace_goes => {
            blocked(
                Reason::Deleting,
                format!("{} on the Broker that goes with this one", live(&facts.leaving)),
            )
        }
        WithdrawnState::Gone => {
            Cleanup::Done(Reason::Withdrawn, format!("{wire_name} is not on the broker any more"))
        }
        WithdrawnState::Kept => Cleanup::Done(
            Reason::Retained,
            format!("{wire_name} stays on the broker with its messages{how_long}"),
        ),
        WithdrawnState::Waiting if facts.namespace_goes && !waits_for_sources(facts, withdrawn) => {
            Cleanup::Done(
                Reason::NamespaceGone,
                format!("{wire_name} is not empty and stays on Broker {}", facts.broker),
            )
        }
        WithdrawnState::Waiting => match withdrawn.reason {
            Some(WaitReason::InUse) if facts.leaving_sources.is_empty() => {
                let source = "a queue on the broker that was kept, or that a client made";
                let keep = format!("with spec.deletionPolicy: Retain both stay there{how_long}");
                blocked(Reason::InUse, format!("{wire_name} is the dead-letter queue of {source}; {keep}"))
            }
            Some(WaitReason::InUse) if !facts.kept_in_use => {
                let sources = named(&facts.leaving_sources);
                let keep =
                    format!("with spec.deletionPolicy: Retain this one stays on the broker too{how_long}");
                blocked(
                    Reason::InUse,
                    format!("the dead letters of {sources}, or of a kept queue, come here; {keep}"),
                )
            }
            _ => match &facts.drain_to {
                Some(target) => {
                    blocked(Reason::AwaitsDrain, format!("{wire_name} holds messages for Queue {target}"))
                }
                None => blocked(Reason::NotEmpty, format!("{wire_name} holds messages. {}", way_back(facts))),
            },
        },
    }
}

/// No word from the broker: waited for where that can save messages, and not for ever where it cannot.
fn unanswered(facts: &Facts, error: &CallError) -> Cleanup {
    // A Broker of another namespace stays, and would keep the queue for good.
    let broker_goes = facts.broker.namespace == facts.key.namespace;
    if facts.namespace_goes && (broker_goes || facts.waited >= PATIENCE) {
        return Cleanup::Done(
            Reason::NamespaceGone,
            format!("the queue may stay on Broker {}: {error}", facts.broker),
        );
    }
    let nothing_to_lose = facts.policy == DeletionPolicy::Retain
        || (facts.own_broker && (facts.policy == DeletionPolicy::Delete || facts.volumes_stay));
    if nothing_to_lose && facts.drain_to.is_none() && facts.waited >= PATIENCE && facts.leaving.is_empty() {
        return Cleanup::Done(Reason::BrokerGone, format!("the broker was not told: {error}"));
    }
    Cleanup::Blocked(Verdict::of_call(error))
}

/// The first few names.
fn named(keys: &[Key]) -> String {
    let mut names: Vec<_> = keys.iter().take(NAMES_MAX).map(|key| format!("Queue {key}")).collect();
    if keys.len() > NAMES_MAX {
        names.push(format!("{} more", keys.len() - NAMES_MAX));
    }
    names.join(", ")
}

fn live(keys: &[Key]) -> String {
    format!("{} {}", named(keys), if keys.len() == 1 { "is" } else { "are" })
}

#[cfg(test)]
mod tests;
