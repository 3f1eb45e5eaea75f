//! The lead goes to another node, because this one leaves or others are fitter.

use super::{ELECTION_TICKS, Group};
use crate::leadership::fitness::{HEIR_WITHIN_MS, SLOW_SYNC_MS};
use crate::leadership::pulse::Pulse;
use crate::shared::Shared;
use crate::{NodeId, Token};

/// Milliseconds after the last offer at which a leader that still works asks all again. It makes no entries while an offer stands.
const AGAIN_MS: u64 = 2_000;

/// To whom the lead was offered, and when to the last.
#[derive(Debug, Default)]
pub(super) struct Offers {
    asked: Vec<NodeId>,
    at_ms: u64,
}

impl<T: Token> Group<T> {
    /// Hands the lead to any other voter. To be repeated until it worked.
    pub(crate) fn hand_over(&mut self, shared: &mut Shared<T>) {
        if self.leads() {
            self.offer(self.others(), 0, shared);
        }
    }

    /// Hands the lead to one of the `fitter` nodes, if there are any; after damage, all are. To be repeated until it worked.
    pub(crate) fn give_way(&mut self, fitter: &[NodeId], shared: &mut Shared<T>) {
        self.leaves_lead &= self.leads() && self.pauses_after_damage(shared);
        if fitter.is_empty() && !self.leaves_lead || !self.leads() {
            return;
        }
        let can_work = shared.world.has_room && !shared.fitness.hangs();
        if can_work && !self.has_fast_majority(shared) {
            return;
        }
        // The heir would need this disk, or one that is as slow, for its election and for every commit.
        let now_ms = shared.world.monotonic_ms;
        let quicker = || shared.pulses.present(now_ms, |other| shared.fitness.hangs_longer_than(other));
        if shared.fitness.hangs() && !self.has_majority(quicker()) {
            return;
        }
        let (level, again_ms) = match self.level {
            Some((level, _)) if !shared.fitness.hangs() => (level, AGAIN_MS),
            _ => (0, 0),
        };
        let others = || shared.pulses.present(now_ms, |_| true);
        let mut heirs = if self.leaves_lead { Vec::from_iter(others()) } else { fitter.to_vec() };
        heirs.retain(|node| self.is_level(*node, level));
        let is_sound = |node: &NodeId| !shared.pulses.says(*node, now_ms, |pulse| pulse.is_damaged);
        // A damaged heir could not fill the one that is behind, and would hand the lead back.
        let is_filling = || shared.pulses.hearing(now_ms).any(|node| !self.is_level(node, level.max(1)));
        if !self.leaves_lead && !shared.fitness.hangs() && is_filling() {
            heirs.retain(is_sound);
        }
        if !shared.fitness.hangs() && !shared.placement.wanted().is_empty() {
            let staying = self.staying_voters(shared);
            // Better a voter that leaves than one that cannot fill the newcomers.
            if !self.leaves_lead || heirs.iter().any(|node| staying.contains(node) && is_sound(node)) {
                heirs.retain(|node| staying.contains(node));
            }
        }
        self.offer(heirs, again_ms, shared);
    }

    /// Whether an election would be quick: each vote costs a sync.
    fn has_fast_majority(&self, shared: &Shared<T>) -> bool {
        let own = (shared.fitness.sync_ms() <= SLOW_SYNC_MS).then_some(shared.config.node);
        let others = shared.pulses.present(shared.world.monotonic_ms, |pulse| pulse.sync_ms <= SLOW_SYNC_MS);
        self.has_majority(others.chain(own))
    }

    /// Offers the lead to one voter after the other: fit ones first, then sound ones, then the furthest; after repeated damage, sound
    /// ones first. The last offer stands until Raft gives it up, for only then does Raft look whether a majority still answers.
    fn offer(&mut self, mut heirs: Vec<NodeId>, again_ms: u64, shared: &mut Shared<T>) {
        let (raft, now_ms, voters) = (&self.raw.raft, shared.world.monotonic_ms, self.members().voters);
        let wait_ms = if raft.lead_transferee.is_some() { HEIR_WITHIN_MS } else { again_ms };
        if !self.lead.offers.asked.is_empty() && now_ms < self.lead.offers.at_ms + wait_ms {
            return;
        }
        match raft.lead_transferee {
            None => self.lead.offers.asked.clear(),
            Some(heir) if !self.lead.offers.asked.contains(&heir) => {
                // It was asked for another reason, and has its time too.
                self.lead.offers = Offers { asked: vec![heir], at_ms: now_ms };
                return;
            }
            Some(_) => {}
        }
        heirs.retain(|node| voters.contains(node) && !self.lead.offers.asked.contains(node));
        let rank = |node: NodeId| {
            let progress = raft.prs().get(node).filter(|progress| progress.recent_active)?;
            let says = |is_so: fn(&Pulse) -> bool| shared.pulses.says(node, now_ms, is_so);
            let is_sound = !says(|pulse| pulse.is_damaged);
            // Two damaged voters would hand the lead to each other for ever.
            let is_needed = is_sound && self.leaves_lead && self.is_damaged_again;
            Some((is_needed, says(Pulse::is_fit), is_sound, progress.matched, node))
        };
        if let Some((.., heir)) = heirs.into_iter().filter_map(rank).max() {
            let (disk, sync_ms, is_clock_off) =
                (shared.disk(), shared.fitness.sync_ms(), shared.fitness.is_clock_off());
            tracing::info!(group = self.id.0, heir, ?disk, sync_ms, is_clock_off, "offers the lead");
            self.lead.offers.asked.push(heir);
            self.lead.offers.at_ms = now_ms;
            self.with_raft(shared, |raw| raw.transfer_leader(heir));
        }
    }

    /// Uses the longest election time-out while a `fitter` voter could follow the leader. After a first attempt chance decides again,
    /// or two that are unfit would split their votes for ever.
    pub(crate) fn hold_back(&mut self, fitter: &[NodeId], shared: &mut Shared<T>) {
        let has_heir = |(leader, _)| fitter.iter().any(|node| *node != leader && self.has_vote(*node));
        let holds_back = self.leader_elsewhere().is_some_and(has_heir);
        if holds_back {
            self.raw.raft.set_randomized_election_timeout(2 * ELECTION_TICKS - 1);
        } else if self.holds_back {
            self.randomize_election(shared);
        }
        self.holds_back = holds_back;
    }
}
