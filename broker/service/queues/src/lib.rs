//! Sends, receives, deletes and changes of queues, with the rights, names, quotas and schedules that apply to them.
//!
//! The way of a message reaches only this layer and the one below it. Start at [`send`].

mod authorize;
pub mod claims;
mod cmq_rules;
pub mod completion;
mod confine;
pub mod creators;
mod deny;
mod drain;
pub mod grant_changes;
mod lookup;
pub mod manage;
mod messages;
pub mod names;
pub mod quotas;
pub mod schedules;
pub mod send;
pub mod source;

use std::sync::{Arc, OnceLock};

use cmq_admin::names::Naming;
use cmq_cluster::{Caller, Cluster, ClusterCore};
use tokio::sync::Semaphore;

use claims::Protections;
use deny::DenyList;
use grant_changes::GrantObserver;
use quotas::{Holdings, Quotas};
use schedules::SchedulesState;
use source::SourcesState;

/// The state that all [`Queues`] handles share. Its methods check no right.
#[derive(Debug)]
pub struct QueueCore {
    cluster: Arc<ClusterCore>,
    naming: OnceLock<Naming>,
    protections: OnceLock<Protections>,
    /// The limits of each namespace, and what it has used of them.
    pub quotas: Quotas,
    /// What each namespace holds of the catalogue.
    holdings: Arc<Holdings>,
    /// Walks that sends with `cmq.completes` cause. They must leave places for operators.
    size_checks: Semaphore,
    /// The identities that are refused whatever their grants.
    pub denied: DenyList,
    grant_observer: OnceLock<Arc<dyn GrantObserver>>,
    schedules: SchedulesState,
    sources: SourcesState,
}

impl QueueCore {
    /// The layer on top of `cluster`. `holdings` must get every change of its catalogue.
    pub fn new(cluster: Arc<ClusterCore>, holdings: Arc<Holdings>) -> Self {
        Self {
            cluster,
            naming: OnceLock::default(),
            protections: OnceLock::default(),
            quotas: Quotas::default(),
            holdings,
            size_checks: Semaphore::new(1),
            denied: DenyList::default(),
            grant_observer: OnceLock::default(),
            schedules: SchedulesState::default(),
            sources: SourcesState::default(),
        }
    }
}

/// The queues for one caller, whose scope and rights apply to each method.
#[derive(Clone, Copy, Debug)]
pub struct Queues<'a> {
    core: &'a Arc<QueueCore>,
    caller: &'a Caller,
}

impl<'a> Queues<'a> {
    /// Only the layers above have the core, so a protocol cannot get past its caller's rights.
    pub fn new(core: &'a Arc<QueueCore>, caller: &'a Caller) -> Self {
        Self { core, caller }
    }

    fn cluster(self) -> Cluster<'a> {
        Cluster::new(&self.core.cluster, self.caller)
    }
}
