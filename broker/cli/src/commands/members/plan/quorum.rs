//! Whether the cluster can afford a change now.
//!
//! A member that is unreachable can always be replaced, and removed if a majority is left: that is how a cluster heals. A change in
//! progress can be taken back, because a member that is removed keeps each vote and each copy until another one has them. Any other
//! change needs a whole cluster.

use anyhow::{Result, bail, ensure};
use cmq_admin::{Member, MemberStatus};

use super::Plan;
use crate::commands::members::state::{State, name};

impl Plan {
    pub(super) fn check_quorum(&self, state: &State) -> Result<()> {
        let members = &self.request.members;
        let stays = |old: &&MemberStatus| {
            members
                .iter()
                .any(|new| (new.slot, &new.volume, &new.address) == (old.slot, &old.volume, &old.address))
        };
        let (staying, going): (Vec<_>, Vec<_>) = state.wanted().partition(stays);
        let mut troubles = Vec::from_iter(staying.iter().filter_map(|it| Some((*it, state.trouble(it)?))));
        // A wrong address can be the reason why new members have never responded.
        let moves_only = members.len() == state.wanted().count()
            && state
                .wanted()
                .zip(members)
                .all(|(old, new)| (&old.volume, &old.zone) == (&new.volume, &new.zone));
        if moves_only && !going.is_empty() && troubles.iter().all(|(member, _)| member.votes == 0) {
            return Ok(());
        }
        let heals = !going.is_empty() && going.iter().all(|member| !member.reachable);
        let withdraws = !going.is_empty() && going.iter().all(|member| self.withdraws(state, member));
        if withdraws {
            // Full disks are the usual reason for the change. A member that lags may have the only sound copy of corrupt data.
            let is_corrupt =
                |member: &MemberStatus| state.health(member).is_some_and(|health| health.damaged);
            troubles.retain(|(member, _)| !member.reachable || is_corrupt(member));
        }
        let obstacle = if heals {
            let is_removal = members.len() == staying.len();
            troubles.first().filter(|_| is_removal && 2 * troubles.len() >= members.len())
        } else {
            // A full or corrupt member is a reason to add others.
            troubles.iter().find(|(member, _)| !going.is_empty() || !member.reachable)
        };
        if let Some((member, trouble)) = obstacle {
            bail!(
                "this change would endanger the quorum, because {} {trouble}\nBring that member back to health first, or \
                 run `cmq members replace {}`.{}",
                name(member),
                member.slot,
                state.way_out()
            );
        }
        let keeps_leaver =
            members.len() > state.wanted().count() && members.iter().all(|new| is_known(state, new));
        let lowers_factor = self.factor < state.answer.replication_factor && self.request.shards.is_none();
        ensure!(
            heals || withdraws || keeps_leaver || lowers_factor || state.answer.settled,
            "an earlier change is still in progress, and two at once would endanger the quorum\n`cmq members` shows how far it is.{}",
            state.way_out()
        );
        // A replaced member loses its vote at once.
        let is_relied_on = |old: &MemberStatus| {
            let is_spare = withdraws && state.shard_votes(old) == 0;
            !is_spare && state.trouble(old).is_none() && self.emptied != Some(old.slot)
        };
        if let Some(healthy) = going.iter().find(|old| is_relied_on(old) && self.replaces(state, old)) {
            bail!(
                "{} is healthy, and the cluster would lack a replica until its successor has copied the data; add the new \
                 broker first, and then remove this one",
                name(healthy)
            );
        }
        Ok(())
    }

    /// Whether a member goes before it has joined. It is not replaced while another one leaves, whose vote it could get at any moment,
    /// nor while another one may still lack the vote of its own replaced volume: a group cannot spare two.
    fn withdraws(&self, state: &State, old: &MemberStatus) -> bool {
        let another_joins = state.wanted().any(|other| other.slot != old.slot && state.is_joining(other));
        let is_needed = state.voting_leaver().is_some() || state.answer.degraded && another_joins;
        state.is_joining(old) && !(is_needed && self.replaces(state, old))
    }

    fn replaces(&self, state: &State, old: &MemberStatus) -> bool {
        self.request.members.iter().any(|new| new.slot == old.slot && !is_known(state, new))
    }
}

fn is_known(state: &State, new: &Member) -> bool {
    state.answer.members.iter().any(|old| old.volume == new.volume)
}
