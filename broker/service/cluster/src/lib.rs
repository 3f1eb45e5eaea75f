//! The lowest layer of the service: the node, its copy of the catalogue, callers, errors, and walks over messages.
//!
//! [`node`] opens the volume and starts the driver. Every layer has a *core*, whose methods check no right, and a *handle*, which is the
//! core with a [`Caller`].

pub mod account;
mod broker;
mod caller;
mod core;
pub mod credentials;
pub mod directory;
pub mod grants;
pub mod handle;
pub mod members;
mod memory;
pub mod moving;
pub mod node;
pub mod origin;
mod place;
mod rates;
pub mod recording;
pub mod reference;
pub mod refusals;
pub mod replica;
pub mod room;
mod rules;
mod scope;
mod status;
pub mod trail;
pub mod types;
mod undo_time;
pub mod upgrade;
pub mod uuid;
pub mod view;
pub mod walk;

use std::sync::Arc;

pub use self::core::{ClusterCore, failure, run_to_end};
pub use account::{AccountId, InvalidAccountId};
pub use caller::Caller;
pub use rates::Rates;
pub use rules::{Rules, Waits};
pub use scope::Scope;

/// The cluster for one caller, whose scope and rights apply to each method.
#[derive(Clone, Copy, Debug)]
pub struct Cluster<'a> {
    core: &'a Arc<ClusterCore>,
    caller: &'a Caller,
}

impl<'a> Cluster<'a> {
    /// Only the layers above have the core, so a protocol cannot get past its caller's rights.
    pub fn new(core: &'a Arc<ClusterCore>, caller: &'a Caller) -> Self {
        Self { core, caller }
    }
}
