//! Which node leads which shard: about as many for each, so that one that is lost costs few shards their leader.

use std::collections::BTreeMap;

use super::Driver;
use crate::replication::group::Group;
use crate::replication::{NodeId, Token};

/// Who led the shards at the last look, and since when.
#[derive(Debug, Default)]
pub(super) struct Leads {
    leaders: Vec<Option<NodeId>>,
    since_ms: u64,
}

impl<T: Token> Driver<T> {
    /// Looks at disk and clock, and says which nodes should lead instead of this one.
    pub(super) fn find_fitter(&mut self) -> Vec<NodeId> {
        let now_ms = self.shared.world.monotonic_ms;
        let hung_ms = if self.disk_hangs() { now_ms - self.left_ms } else { 0 };
        let shared = &mut self.shared;
        shared.fitness.look(hung_ms, shared.pulses.is_clock_off(shared.world), now_ms);
        let disk = shared.disk();
        shared.pulses.present(now_ms, |other| shared.fitness.gives_way_to(other, disk)).collect()
    }

    /// Hands over shards, while this node leads two more than another one that could take them.
    pub(super) fn share_leads(&mut self) {
        let shared = &mut self.shared;
        if shared.is_alone || shared.is_stopping {
            return;
        }
        let leaders: Vec<Option<NodeId>> = self.groups[1..].iter().map(Group::leader).collect();
        let now_ms = shared.world.monotonic_ms;
        if leaders != self.leads.leaders {
            self.leads = Leads { leaders, since_ms: now_ms };
            return;
        }
        if self.leads.since_ms + shared.config.calm_ms > now_ms {
            return;
        }
        // What is handed over in vain is not tried again at once.
        self.leads.since_ms = now_ms;
        let mut led: BTreeMap<NodeId, usize> = BTreeMap::new();
        leaders.into_iter().flatten().for_each(|leader| *led.entry(leader).or_default() += 1);
        for group in &mut self.groups[1..] {
            group.share_lead(&mut led, shared);
        }
    }
}
