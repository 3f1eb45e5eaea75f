//! The commands that a leader proposes by itself. All are idempotent, so any that may have been lost are proposed again.

use cmq_engine::catalogue::{Catalogue, CatalogueCommand, Growth};
use cmq_engine::command::Command;
use cmq_engine::faults::{self, Fault};
use cmq_engine::limits::CHANGES_MAX;
use cmq_engine::shard::Shard;
use cmq_engine::version::EngineVersion;

use super::Proposer;
use crate::Token;
use crate::driver::Config;
use crate::membership::topology::Topology;
use crate::membership::upgrade::Upgrade;
use crate::requests::pending::ReplyTo;

/// Milliseconds between two proposals of [`Command::Expire`]: the resolution of delays when nobody receives.
const EXPIRE_INTERVAL_MS: u64 = 50;

/// What this leader has queued or proposed already.
#[derive(Debug, Default)]
pub(super) struct Maintenance {
    revision: u64,
    engine: u32,
    shards: u16,
    is_bootstrapping: bool,
    is_expiring: bool,
}

impl<T: Token> Proposer<T> {
    /// Raises the engine version, bootstraps the cluster and adds shards, as far as each is due. A new cluster begins with the newest
    /// version that all its initial members know.
    pub(crate) fn maintain_catalogue(
        &mut self,
        catalogue: &Catalogue,
        config: &Config,
        topology: &Topology,
        upgrade: &Upgrade,
        now_ms: u64,
    ) {
        let proposed = &mut self.tenure.maintenance;
        let mut propose = |command| self.pending.push_catalogue(ReplyTo::Own, command);

        let version =
            if catalogue.is_founded() { upgrade.due(now_ms) } else { upgrade.first_version(now_ms) };
        if version.is_none() && !catalogue.is_founded() {
            return;
        }
        if let Some(number) = version
            && number > catalogue.engine().number.max(proposed.engine)
            && config.is_meant_for(catalogue)
        {
            proposed.engine = number;
            propose(CatalogueCommand::Raise(EngineVersion {
                number,
                program: env!("CARGO_PKG_VERSION").into(),
            }));
        }

        // A broker that ran alone has no members yet when it becomes one of several.
        let lacks_members = catalogue.members().next().is_none() && !config.members.is_empty();
        let is_due = config.is_meant_for(catalogue) && (lacks_members || !catalogue.is_founded());
        if is_due && !proposed.is_bootstrapping {
            proposed.is_bootstrapping = true;
            let (cluster_id, handle_key) = config.entropy;
            propose(CatalogueCommand::Found { cluster_id, handle_key, members: config.members.clone() });
        }

        if let Some(shards) = topology.shards_due(catalogue, config).filter(|due| *due > proposed.shards) {
            proposed.shards = shards;
            propose(CatalogueCommand::Grow(Growth::to(shards)));
        }
    }

    /// Brings a shard to the engine version and the revision of the catalogue.
    pub(crate) fn propose_catalogue(&mut self, shard: &Shard, catalogue: &Catalogue) {
        let (proposed, version) = (&mut self.tenure.maintenance, catalogue.engine());
        if version.number > shard.engine().number.max(proposed.engine) {
            proposed.engine = version.number;
            self.pending.push_own(Command::Raise(version.clone()));
        }
        let known = shard.revision().max(proposed.revision);
        if known < catalogue.revision() {
            // All changes at once: the requests behind them may name any queue.
            let limit = if faults::is_active(Fault::CatalogueInParts) { 1 } else { CHANGES_MAX };
            let (revision, is_complete, changes) = catalogue.changes_since(known, limit);
            proposed.revision = revision;
            self.pending.push_own(Command::Catalogue { revision, is_complete, changes });
        }
    }

    /// Queues a [`Command::Expire`] if a timer of the shard is due at `stamp_ms`.
    pub(crate) fn expire(&mut self, shard: &Shard, stamp_ms: u64, config: &Config, now_ms: u64) {
        if has_due_timer(shard, stamp_ms) && !self.is_expiring() && self.earliest_expire_ms(config) <= now_ms
        {
            self.tenure.maintenance.is_expiring = true;
            self.last_expire_ms = now_ms;
            self.pending.push_own(Command::Expire);
        }
    }

    /// Records that a [`Command::Expire`] was applied. It does a bounded amount of work, so what it left follows without a pause.
    pub(crate) fn expired(&mut self, shard: &Shard, stamp_ms: u64) {
        self.tenure.maintenance.is_expiring = false;
        if has_due_timer(shard, stamp_ms) {
            self.last_expire_ms = 0;
        }
    }

    pub(crate) fn is_expiring(&self) -> bool {
        self.tenure.maintenance.is_expiring
    }

    /// The monotonic time at which [`Self::expire`] will have work.
    pub(crate) fn next_expire_ms(
        &self,
        shard: &Shard,
        stamp_ms: u64,
        config: &Config,
        now_ms: u64,
    ) -> Option<u64> {
        // A manual clock advances only with an input.
        let due_ms = shard.next_due_ms().filter(|due_ms| !config.is_clock_manual || *due_ms <= stamp_ms)?;
        Some((now_ms + due_ms.saturating_sub(stamp_ms)).max(self.earliest_expire_ms(config)))
    }

    /// Whoever advances a manual clock waits for its effects, so there is next to no pause then.
    fn earliest_expire_ms(&self, config: &Config) -> u64 {
        self.last_expire_ms + if config.is_clock_manual { 1 } else { EXPIRE_INTERVAL_MS }
    }
}

fn has_due_timer(shard: &Shard, stamp_ms: u64) -> bool {
    shard.next_due_ms().is_some_and(|due_ms| due_ms <= stamp_ms)
}
