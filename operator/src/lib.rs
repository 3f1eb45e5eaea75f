//! The Kubernetes operator of CMQ: it makes the pods that a `Broker` asks for, and declares queues, topics and subscriptions to them.
//!
//! Each controller is a pipeline of functions that are tested alone: dereference (read what an object refers to) →
//! validate → build → apply → observe (pods, the brokers' admin API) → status. `validate`, `build` and `status` are pure: no
//! client, no clock.
//!
//! | Module | What |
//! |---|---|
//! | `names`, `labels`, `common_metadata` | how children are called, found and labelled; every annotation and finalizer |
//! | `reason`, `condition` | why a condition is as it is, with the remedy; how conditions are merged |
//! | `verdict`, `consent`, `succession` | the status rule of declared objects; which spec is in force; renames |
//! | `binding`, `grants`, `naming`, `default_broker` | for Queues and Topics alike: the Secret for programs, revocation, who gets a name, the Broker of those that name none |
//! | `context`, `watch`, `namespaces` | what every reconcile is given; the objects that are watched, and namespaces |
//! | `broker_state`, `queue_state`, `neighbours` | what all controllers read from a Broker or a Queue; who shares a Broker, a name or a dead-letter queue |
//! | `reconcile`, `remembered` | the loop of Queues, Topics and Subscriptions; what is read back from a status message |
//! | `wakes`, `retry`, `finalizer`, `rights` | who is looked at again and when; our finalizer, and the right to take it off |
//! | `apply` | ownership check and server-side apply of one child; the status |
//! | `pki` | authorities, certificates and their rotation |
//! | `admin` | the brokers' admin API as a trait and its types |
//! | `broker`, `queue`, `topics` | the controllers |
//! | `events`, `metrics`, `health`, `http` | what the operator tells about itself |
//! | `config`, `process`, `kinds`, `lease` | the process: flags, start and stop, one at a time |
//! | `action`, `preflight`, `permissions`, `uninstall`, `helm` | what the chart runs beside it: a check, and the end |
//!
//! It never handles a message. Start at `operator/README.md`, which has the steps of each controller and the invariants.

use std::sync::Arc;

use context::Context;
use futures_util::future;

pub mod action;
pub mod admin;
mod apply;
mod binding;
mod broker;
mod broker_state;
mod cluster_domain;
mod coarse;
mod common_metadata;
mod condition;
pub mod config;
mod consent;
pub mod context;
mod default_broker;
mod events;
mod finalizer;
#[cfg(test)]
mod fixtures;
mod grants;
mod health;
pub mod helm;
mod http;
mod issuer;
mod kinds;
pub mod labels;
pub mod lease;
pub mod metrics;
pub mod names;
mod namespaces;
mod naming;
mod neighbours;
mod permissions;
pub mod pki;
mod preflight;
pub mod process;
mod queue;
mod queue_state;
mod reason;
mod reconcile;
mod remembered;
mod retry;
mod rights;
mod secret_refs;
mod succession;
mod topics;
pub mod uninstall;
mod verdict;
pub mod wakes;
pub mod watch;

/// Runs all controllers until `stop`, then ends once running reconciles have ended.
pub async fn run(context: Arc<Context>, stop: impl Future<Output = ()> + Clone + Send + Sync + 'static) {
    let brokers = broker::run(context.clone(), stop.clone());
    let topics = topics::controllers(context.clone(), stop.clone());
    let queues = queue::run(context.clone(), stop);
    future::select(Box::pin(future::join3(brokers, queues, topics)), Box::pin(rights::keep(&context))).await;
}
