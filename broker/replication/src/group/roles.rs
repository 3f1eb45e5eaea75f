//! Holders and witnesses of a shard: which ones its leader wants, and what the roles mean for entries.

use std::collections::BTreeSet;

use bytes::Bytes;
use cmq_engine::command::Command;
use cmq_engine::faults::{self, Fault};
use cmq_engine::message::BodyRef;
use cmq_storage::{StoreError, Tree, Write};
use raft::ProgressState;
use raft::eraftpb::{ConfChangeV2, Message};

use super::Group;
use crate::leadership::pulse::{DiskState, Pulse};
use crate::log::entry;
use crate::membership::placement::Placement;
use crate::membership::roles::Role;
use crate::shared::Shared;
use crate::{Fatal, NodeId, Token};

impl<T: Token> Group<T> {
    /// The role of a member.
    pub(crate) fn role(&self, node: NodeId) -> Role {
        self.raw.store().roles.of(node)
    }

    /// Whether this replica stores all bodies.
    pub(crate) fn is_holder(&self) -> bool {
        self.role(self.raw.raft.id) == Role::Holder
    }

    /// The nodes that are to be holders now. These are the planned ones; but nobody waits for one that has no vote, and is away or has no
    /// room for the bodies, while another member can stand in. A witness only does so while a voter is away.
    pub(super) fn next_holders(&self, shared: &Shared<T>) -> BTreeSet<NodeId> {
        let (planned, voters) = (shared.placement.holders(self.id), &self.raw.store().members.voters);
        let (pulses, now_ms) = (&shared.pulses, shared.world.monotonic_ms);
        let mut members = Vec::from_iter(shared.placement.wanted().iter().copied());
        let lacks_voter = voters.iter().any(|voter| shared.is_away(*voter));
        // Else the same member would stand in for all shards.
        let first = usize::from(self.id.0).checked_rem(members.len()).unwrap_or(0);
        members.rotate_left(first);
        members.sort_by_cached_key(|node| {
            let (is_new, role) = (!voters.contains(node), self.role(*node));
            // A new volume is a holder from the start. It is stuck if it has no room for its snapshot.
            let can_hold = |pulse: &Pulse| match pulse.disk {
                DiskState::HasRoom => true,
                DiskState::Full => role == Role::Holder,
                DiskState::Stuck => false,
            };
            let is_unfit = is_new && !pulses.says(*node, now_ms, can_hold);
            let is_spared = role == Role::Witness && !planned.contains(node) && !lacks_voter;
            (is_unfit || is_spared, !planned.contains(node), is_new, role == Role::Witness)
        });
        members.into_iter().take(planned.len()).collect()
    }

    /// As leader, sends a snapshot to witnesses that have no room for the entries before the one with their role. It comes without
    /// bodies, and frees those that they have.
    pub(super) fn unstick_witnesses(&mut self, shared: &Shared<T>) {
        for node in shared.pulses.with_disk(DiskState::Stuck, shared.world.monotonic_ms) {
            if let (true, (Role::Witness, since)) = (self.is_serving(), self.raw.store().roles.since(node))
                && let Some(progress) = self.raw.raft.mut_prs().get_mut(node)
                && progress.state == ProgressState::Probe
                && progress.next_idx <= since
            {
                progress.pending_request_snapshot = since;
            }
        }
    }

    /// A learner whose role has to change on the way to these holders, and its next role.
    pub(super) fn role_to_gain(
        &self,
        holders: &BTreeSet<NodeId>,
        shared: &Shared<T>,
    ) -> Option<(NodeId, Role)> {
        let (log, planned) = (self.raw.store(), shared.placement.holders(self.id));
        log.members.learners.iter().find_map(|node| {
            let is_needed = holders.contains(node) || planned.contains(node);
            // One that stood in keeps what it has fetched until the change is over, or it might fetch it again and again.
            let may_be_needed = shared.placement.wanted().contains(node)
                && !log.members.voters.iter().all(|voter| planned.contains(voter));
            let has = |disk| shared.pulses.has_disk(*node, disk, shared.world.monotonic_ms);
            let next = match log.roles.since(*node) {
                // One that fills gets the bodies of all new entries, and no send waits for it. They would use up its reserve.
                (Role::Witness, _) if is_needed && has(DiskState::HasRoom) => Role::Filling,
                (Role::Filling, _) if !is_needed && !may_be_needed => Role::Witness,
                (Role::Filling, since) if self.filled.contains(&(*node, since)) => Role::Holder,
                (Role::Filling, _) if has(DiskState::Stuck) => Role::Witness,
                _ => return None,
            };
            Some((*node, next))
        })
    }

    /// A member that stays, and whose bodies nobody needs: the planned holders vote, and have what was committed at `level`.
    pub(super) fn spare_holder(&self, level: u64, placement: &Placement) -> Option<NodeId> {
        let (members, planned) = (&self.raw.store().members, placement.holders(self.id));
        let is_safe = self.former_voters.is_empty()
            && members.voters.iter().all(|voter| planned.contains(voter) && self.is_level(*voter, level));
        let is_spare = |node: &&NodeId| members.learners.contains(node) && self.role(**node) == Role::Holder;
        placement.wanted().difference(planned).find(is_spare).copied().filter(|_| is_safe)
    }

    /// A node that has left for good, and still has a role.
    pub(super) fn stale_role(&self, placement: &Placement) -> Option<NodeId> {
        self.raw
            .store()
            .roles
            .nodes()
            .find(|node| !self.has_member(*node) && !placement.seated.contains(node))
    }

    /// Whether every member has the role that is planned for it.
    pub(super) fn has_planned_roles(&self, placement: &Placement) -> bool {
        let planned = placement.holders(self.id);
        let role = |node| if planned.contains(node) { Role::Holder } else { Role::Witness };
        placement.wanted().iter().all(|node| self.role(*node) == role(node))
    }

    /// Applies what a change of members says of a role.
    pub(super) fn apply_role(&mut self, change: &ConfChangeV2, index: u64) -> Result<(), Fatal> {
        let (own, was_holder) = (self.raw.raft.id, self.is_holder());
        let log = self.raw.mut_store();
        let before = log.roles.since(own);
        log.roles.apply(change, index);
        if log.roles.since(own) != before {
            tracing::info!(group = self.id.0, role = ?log.roles.of(own), "has another role");
        }
        if was_holder || log.roles.of(own) != Role::Holder {
            return Ok(());
        }
        if log.progress.roles.since(own) != before || log.progress.chore.is_some() {
            return Err(self.lacks_bodies());
        }
        // Those in memory may have come without bodies, and would go to others so, should this node lead.
        log.shrink_window(0);
        Ok(())
    }

    /// Takes the bodies out of entries for a witness. Not while a change is under way that may end its role.
    pub(super) fn strip_for_witness(&self, message: &mut Message) {
        let (raft, (role, since)) = (&self.raw.raft, self.raw.store().roles.since(message.to));
        let may_end = raft.has_pending_conf() && !faults::is_active(Fault::StrippedTooLong);
        if role == Role::Witness && self.leads() && message.term == raft.term && !may_end {
            let later = message.entries.iter_mut().filter(|sent| sent.index > since);
            later.for_each(|sent| entry::strip(sent, self.id));
        }
    }

    /// The body rows of a committed entry that this replica keeps: all, or as a witness none.
    pub(super) fn keep_bodies(
        &self,
        commands: &[Command],
        index: u64,
        rows: Vec<Bytes>,
        shared: &mut Shared<T>,
    ) -> Result<Vec<Bytes>, Fatal> {
        if self.role(shared.config.node) == Role::Witness {
            let bodies = (0..rows.len() as u16).map(|position| BodyRef { index, position });
            shared.writes.extend(bodies.map(|body| Write::Delete(Tree::Log, self.prefix().body(body))));
            return Ok(Vec::new());
        }
        if rows.is_empty() && commands.iter().any(|command| command.bodies() > 0) {
            return Err(self.lacks_bodies());
        }
        Ok(rows)
    }

    /// As any damage, this makes the replica begin anew.
    fn lacks_bodies(&self) -> Fatal {
        let detail = "this replica is to have bodies that it lacks".into();
        StoreError::Damaged { place: format!("group {}", self.id.0), detail }.into()
    }
}
