//! Stops a redrive when whoever started it has lost the right to.
//!
//! The catalogue stores the starter in the step that begins the redrive. Deny lists and keys are files of each broker, so each broker checks.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Debug;
use std::sync::Arc;
use std::time::Duration;

use cmq_admin::access::{CONSOLE_ACCOUNT, Identity, Right};
use cmq_cluster::credentials::{Credentials, Starter, note};
use cmq_cluster::grants::{allow, is_among, possible_forwarders};
use cmq_cluster::types::ServiceError;
use cmq_cluster::walk::TriageError;
use cmq_engine::attributes::QueueId;
use cmq_engine::catalogue::{CatalogueCommand, QueueEntry, Redrive};
use serde::{Deserialize, Serialize};
use tokio::time::{sleep, timeout};

use crate::Triage;

/// Pause after a check, in which changes of rights gather.
const PAUSE: Duration = Duration::from_millis(100);
/// The longest wait for a change of rights. Changes of keys are not announced.
const WAIT_MAX: Duration = Duration::from_millis(900);

/// Why a redrive was stopped; stored as JSON.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub enum Cause {
    /// Its starter is on the deny list.
    Denied,
    /// Its starter lacks `manage` on the source, or `send` on a destination.
    Grant,
    /// Its starter's access key was removed, or lost the queue.
    Key,
    /// Self-service ended for its starter's team.
    SelfService,
}

impl Cause {
    /// The cause and its remedy, for people.
    pub fn text(self) -> &'static str {
        match self {
            Self::Denied => "The identity that started it was denied. Start it again as one that is allowed.",
            Self::Grant => {
                "The identity that started it lacks manage on the source, or send on a destination. Start it again with both rights."
            }
            Self::Key => {
                "The access key that started it was removed, or lost this queue. Start it again with another key."
            }
            Self::SelfService => {
                "Self-service ended for the team that started it. The owner of the Broker can start it again."
            }
        }
    }
}

/// Checks the running redrives, until it is dropped.
pub async fn watch_redrives(triage: Triage<'_>) {
    let mut watcher = Watcher::default();
    loop {
        let change = triage.caller.directory.rights_change();
        // The next check repeats what failed.
        _ = watcher.check(triage).await;
        sleep(PAUSE).await;
        _ = timeout(WAIT_MAX, change).await;
    }
}

/// Finds the redrives whose starters have lost a right, and remembers what the previous check saw.
#[derive(Default)]
pub struct Watcher {
    /// The catalogue does not know that a redrive has run to its end. These have, by queue and number.
    finished: BTreeSet<(QueueId, u64)>,
    /// The queues with grants at the last complete check.
    granting: BTreeMap<QueueId, Arc<QueueEntry>>,
    /// The deny list at that check. At first it is empty, because any entry may have been added while the broker was down.
    denied: BTreeSet<String>,
}

impl Watcher {
    /// Stops each running redrive that its starter may no longer run.
    pub async fn check(&mut self, triage: Triage<'_>) -> Result<(), TriageError> {
        let (queues, denied) = (triage.caller.directory.all(), BTreeSet::from_iter(triage.queues().denied()));
        let newly_denied = Vec::from_iter(denied.difference(&self.denied).map(String::as_str));
        let mut finished = BTreeSet::new();
        for source in &queues {
            let order = source.redrive.filter(|order| order.is_by_owner && !order.is_stopped);
            let Some((order, namespace)) = order.zip(source.namespace()) else { continue };
            let id = (source.id, order.number);
            if self.finished.contains(&id)
                || !triage.redrive_progress(&source.name).await?.progress.is_running
            {
                finished.insert(id);
                continue;
            }
            let task = Task::new(source, namespace, order, &queues);
            let cause = match source.labels.redrive_starter().and_then(|json| serde_json::from_str(json).ok())
            {
                Some(starter) => task.revocation(&starter, triage),
                None => self.possible_revocation(&task, &newly_denied),
            };
            if let Some(cause) = cause {
                task.stop(cause, triage).await?;
            }
        }
        let granting = queues.into_iter().filter(|queue| queue.labels.grants().is_some());
        *self = Self { finished, granting: granting.map(|queue| (queue.id, queue)).collect(), denied };
        Ok(())
    }

    /// A redrive that began under engine version 2 has no starter. It ends when anybody who could have started it loses that right while it runs.
    fn possible_revocation(&self, task: &Task<'_>, newly_denied: &[&str]) -> Option<Cause> {
        let is_denied = |subject: &str| {
            is_among(subject, newly_denied) || newly_denied.iter().any(|entry| is_among(entry, &[subject]))
        };
        task.destinations.iter().find_map(|destination| {
            let now = possible_forwarders(task.source, destination);
            if now.iter().copied().any(is_denied) {
                return Some(Cause::Denied);
            }
            let before =
                possible_forwarders(self.granting.get(&task.source.id)?, self.granting.get(&destination.id)?);
            before.iter().any(|subject| !is_among(subject, &now)).then_some(Cause::Grant)
        })
    }
}

/// A running redrive that a caller with a scope has started.
struct Task<'a> {
    source: &'a QueueEntry,
    namespace: &'a str,
    number: u64,
    destinations: Vec<&'a QueueEntry>,
}

impl<'a> Task<'a> {
    fn new(
        source: &'a QueueEntry,
        namespace: &'a str,
        order: Redrive,
        queues: &'a [Arc<QueueEntry>],
    ) -> Self {
        let is_destination =
            |queue: &&QueueEntry| order.target.map_or(queue.is_source_of(source.id), |id| id == queue.id);
        let destinations = queues.iter().map(Arc::as_ref).filter(is_destination).collect();
        Self { source, namespace, number: order.number, destinations }
    }

    fn revocation(&self, starter: &Starter, triage: Triage<'_>) -> Option<Cause> {
        let (denied, credentials) = (&triage.core.queues.denied, triage.core.credentials.get());
        match starter {
            Starter::Console if denied.has(&format!("{}/{CONSOLE_ACCOUNT}", self.namespace)) => {
                Some(Cause::Denied)
            }
            Starter::Console => {
                (!credentials?.has_self_service(self.namespace)).then_some(Cause::SelfService)
            }
            Starter::Client { identity: Some(identity), .. } if denied.has(identity) => Some(Cause::Denied),
            Starter::Client { identity: Some(identity), .. } if !self.is_granted_to(identity) => {
                Some(Cause::Grant)
            }
            Starter::Client { identity, key } => {
                (!credentials?.key_reaches(key.as_ref()?, self.namespace, identity.as_deref()))
                    .then_some(Cause::Key)
            }
        }
    }

    fn is_granted_to(&self, identity: &str) -> bool {
        identity.parse().is_ok_and(|identity: Identity| {
            allow(self.source, &identity, Right::Manage)
                && self.destinations.iter().all(|queue| allow(queue, &identity, Right::Send))
        })
    }

    async fn stop(&self, cause: Cause, triage: Triage<'_>) -> Result<(), ServiceError> {
        let name = &self.source.name;
        let command = CatalogueCommand::IfOwned {
            owners: vec![(name.clone(), self.namespace.into())],
            note: Some(note(&cause)),
            command: Box::new(CatalogueCommand::StopRedrive { name: name.clone(), number: self.number }),
        };
        triage.queues().change_catalogue(command).await?;
        let starter =
            self.source.labels.redrive_starter().unwrap_or("unknown, so anybody with the grants counts");
        tracing::warn!(queue = &**name, starter, reason = cause.text(), "redrive revoked");
        Ok(())
    }
}

impl Triage<'_> {
    /// Says who knows the keys and tokens. The first one stays.
    pub fn set_credentials(self, credentials: Arc<dyn Credentials>) {
        _ = self.core.credentials.set(credentials);
    }

    /// Why a broker stopped a recent redrive of a queue, for people. None: it did not.
    pub fn redrive_stop_reason(self, queue: &str, number: u64) -> Option<&'static str> {
        let entry = self.queues().known_queue(queue).ok()?;
        serde_json::from_str(entry.labels.redrive_stop_cause(number)?).ok().map(Cause::text)
    }
}
