//! Whether the data of two nodes is of one history. Raft takes that for granted, and would let the longer log replace the other.
//!
//! There are two ways to another history. A restore, or a repair with losses, begins a new *lineage*. And an old copy of the volume
//! of an only voter can go on by itself, while the cluster has grown.
//!
//! A new lineage has log indexes far ahead, which Raft would take for newer data. So nodes of different lineages exchange only reports,
//! except for a repaired sole voter and its followers. A sole voter that lacks the latest membership change is an old copy, and stops.

use cmq_engine::catalogue::Catalogue;
use xxhash_rust::xxh3::xxh3_64;

use super::Driver;
use crate::integrity::tails::Report;
use crate::{NodeId, Token};

/// What a report says of the sender's data, beside that of this node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum History {
    /// The two may work together.
    Shared,
    /// A later report will tell.
    Undecided,
    /// The two must stay apart, and a person has to choose.
    Foreign,
    /// The sender's cluster counts on this node, whose data went another way.
    Displaces,
}

impl<T: Token> Driver<T> {
    /// Whatever rewrites the history of a volume gives it a new key for receipt handles, so that key tells lineages apart.
    pub(super) fn lineage(&self) -> u64 {
        let key = self.groups[0].machine().catalogue().map(Catalogue::handle_key);
        key.filter(|key| **key != [0; 32]).map_or(0, |key| xxh3_64(key))
    }

    /// The node that alone votes in all groups; 0: none does.
    pub(super) fn sole_voter(&self) -> NodeId {
        let first = self.groups[0].raft().members().voters.first().copied().unwrap_or_default();
        let is_sole = self
            .groups
            .iter()
            .all(|group| group.raft().has_vote(first) && !group.raft().has_several_voters());
        if is_sole { first } else { 0 }
    }

    pub(super) fn history_of(&self, from: NodeId, report: &Report) -> History {
        let (node, catalogue, lineage) = (self.shared.config.node, &self.groups[0], self.lineage());
        let is_other = lineage != report.lineage && lineage != 0 && report.lineage != 0;
        if self.has_missed_growth(report) {
            if is_other || catalogue.is_serving() {
                return History::Displaces;
            }
            // An only voter is never behind, except that it may not have applied its own log yet.
            if catalogue.raft().has_only_vote() {
                return History::Undecided;
            }
        }
        if !is_other {
            return History::Shared;
        }
        // After the repair of an only voter, the others take its data. But only as snapshots: entries would be added to their own.
        let is_cut_off = match Some(self.sole_voter()).filter(|voter| *voter == report.sole_voter) {
            // Only the follower knows where its log ends. It asks until it has agreed, and complains itself if it does not.
            Some(voter) if voter == node && report.asks => return History::Undecided,
            Some(voter) if voter == node => {
                report.own.first().is_some_and(|own| own.0 < catalogue.raft().floor())
            }
            Some(voter) if voter == from => {
                report.floors.first().is_some_and(|floor| catalogue.raft().last().index < *floor)
            }
            _ => false,
        };
        if is_cut_off { History::Shared } else { History::Foreign }
    }

    /// Whether here one node decides alone, while the sender votes with others, counts on this node's log, and has its members from
    /// a change that never happened here. A voter that has only missed its own removal names an earlier change.
    fn has_missed_growth(&self, report: &Report) -> bool {
        let catalogue = self.groups[0].machine().catalogue();
        report.yours.iter().any(|(index, _)| *index > 0)
            && !self.groups[0].raft().has_several_voters()
            && self.groups[0].raft().members().voters_outgoing.is_empty()
            && catalogue.is_some_and(|catalogue| catalogue.lacks_member_change(report.members_changed_ms))
    }
}
