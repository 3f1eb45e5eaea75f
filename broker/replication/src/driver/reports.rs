//! Reports on the logs, out and in. After a start, a node exchanges nothing else with another one until that has reported: whether
//! its data is of the same lineage, and how far this node had come.
//!
//! So an older copy of a volume learns that it has lost entries before it votes. Members then report every second, and none helps to
//! elect a node that lacks what a present voter has reported.

use std::collections::BTreeSet;

use cmq_engine::catalogue::Catalogue;
use cmq_engine::faults::{self, Fault};
use cmq_storage::{Store, StoreError, Tree};
use raft::eraftpb::Message;
use raft::eraftpb::MessageType::{
    MsgRequestPreVote, MsgRequestPreVoteResponse, MsgRequestVote, MsgRequestVoteResponse,
};

use super::Driver;
use super::lineage::History;
use crate::group::Group;
use crate::integrity::tails::{Report, Tail, Tails};
use crate::log::id::LogId;
use crate::log::keys;
use crate::{Fatal, GroupId, NodeId, PeerBody, PeerMessage, Token};

/// Milliseconds after a start in which votes wait for the reports of a majority. Not for ever: the members that this node knows may
/// have left long ago.
const MAJORITY_WITHIN_MS: u64 = 3_000;

/// What the process before knew of the others.
pub(super) fn read_tails(store: &dyn Store) -> Result<Tails, StoreError> {
    let Some(row) = store.get(Tree::Meta, keys::TAILS)? else { return Ok(Tails::default()) };
    Tails::decode(&row).map_err(|error| StoreError::Damaged {
        place: "the row on other members".into(),
        detail: error.to_string(),
    })
}

impl<T: Token> Driver<T> {
    /// Reports to all members when it is time, and at every tick to those that were not heard yet.
    pub(super) fn send_reports(&mut self) {
        let mut others = self.groups[0].raft().others();
        if self.tails.take_turn(self.shared.now_ms()) {
            self.tails.keep(&others);
            if let Some(row) = self.tails.take_row() {
                self.shared.batch.put(Tree::Meta, keys::TAILS.into(), row);
            }
        } else {
            others.retain(|node| !self.tails.heard.contains(node));
        }
        others.into_iter().for_each(|node| self.send_report(node));
    }

    /// Sends a report instead of what this turn has for a node that was not heard. That node may still trust this one from before
    /// its start.
    pub(super) fn withhold_from_unheard(&mut self) {
        let is_early = |(to, message): &mut (NodeId, PeerMessage)| {
            !self.tails.heard.contains(to) && !matches!(message.body, PeerBody::Report(_))
        };
        let unheard =
            BTreeSet::from_iter(self.shared.out.messages.extract_if(.., is_early).map(|(to, _)| to));
        unheard.into_iter().for_each(|node| self.send_report(node));
    }

    fn send_report(&mut self, to: NodeId) {
        // Nobody can replace the data of an only voter, and a repair may shorten it.
        let echo = |(group, tail): (&Group<T>, &Tail)| {
            if group.raft().has_several_voters() { *tail } else { (0, 0) }
        };
        let report = Report {
            lineage: self.lineage(),
            members_changed_ms: self.groups[0].machine().catalogue().map_or(0, Catalogue::members_changed_ms),
            sole_voter: self.sole_voter(),
            own: self
                .groups
                .iter()
                .map(|group| group.raft().durably_applied().unwrap_or_default().into())
                .collect(),
            yours: self.groups.iter().zip(self.tails.of(to)).map(echo).collect(),
            floors: self.groups.iter().map(|group| group.raft().floor()).collect(),
            asks: !self.tails.heard.contains(&to),
            accepts_loss: self.shared.config.accepts_loss,
        };
        self.shared.send(to, GroupId::CATALOGUE, PeerBody::Report(Box::new(report)));
    }

    /// Takes reports. Of other messages it says whether their group may have them; their senders repeat those that it may not.
    pub(super) fn admit(&mut self, from: NodeId, message: &PeerMessage) -> Result<bool, Fatal> {
        match &message.body {
            PeerBody::Report(report) => self.take_report(from, report).map(|()| false),
            // A report that asks brings a pulse, so one for a pulse could go on for ever.
            PeerBody::Pulse(_) => Ok(self.tails.heard.contains(&from)),
            _ if !self.tails.heard.contains(&from) => {
                // It may be a member of which this node knows nothing yet.
                self.send_report(from);
                Ok(false)
            }
            PeerBody::Raft(raft) => {
                let group = self.groups.get(usize::from(message.group.0));
                Ok(group.is_none_or(|group| self.admits_raft(group, raft)))
            }
            _ => Ok(true),
        }
    }

    /// Whether a message of Raft cannot help to elect a node that lacks committed entries. Refusals pass, for they spread terms.
    fn admits_raft(&self, group: &Group<T>, raft: &Message) -> bool {
        let has_waited = self.started_ms + MAJORITY_WITHIN_MS <= self.shared.now_ms();
        let is_trusted = !self.shared.config.accepts_loss;
        match raft.get_msg_type() {
            MsgRequestPreVote | MsgRequestVote => {
                let heard = self.tails.heard.iter().copied().chain([self.shared.config.node]);
                let candidate = LogId { index: raft.index, term: raft.log_term };
                let is_refused = candidate.is_behind(group.raft().last());
                (has_waited || is_trusted && group.raft().is_quorum(heard))
                    && (is_refused || !self.has_voter_ahead(group, candidate))
            }
            MsgRequestPreVoteResponse | MsgRequestVoteResponse => {
                (has_waited || is_trusted)
                    && (raft.reject || !self.has_voter_ahead(group, group.raft().last()))
            }
            _ => true,
        }
    }

    /// Whether a voter is there that has committed more than a candidate has. Raft counts on a majority to refuse such a candidate, but
    /// a repaired node, or an older copy of one, lacks the entries by which it would.
    fn has_voter_ahead(&self, group: &Group<T>, candidate: LogId) -> bool {
        let tail = |node| self.tails.of(node).get(usize::from(group.id().0)).copied().unwrap_or_default();
        let present = self.shared.health.pulses().present(self.shared.now_ms(), |_| true);
        present
            .filter(|node| group.raft().has_vote(*node))
            .map(tail)
            .any(|tail| candidate.is_behind(tail.into()))
    }

    fn take_report(&mut self, from: NodeId, report: &Report) -> Result<(), Fatal> {
        match self.history_of(from, report) {
            History::Shared => {}
            History::Displaces => return Err(Fatal::Displaced { peer: from }),
            apart @ (History::Undecided | History::Foreign) => {
                self.tails.heard.remove(&from);
                if apart == History::Foreign {
                    self.tails.complain(from, self.shared.now_ms());
                }
                return Ok(());
            }
        }
        if !self.shared.config.accepts_loss && !faults::is_active(Fault::TailIgnored) {
            for (group, &(committed, term)) in (0_u16..).zip(&report.yours) {
                let last =
                    self.groups.get(usize::from(group)).map(|group| group.raft().last()).unwrap_or_default();
                if last.index < committed || last.term < term {
                    return Err(Fatal::LostTail { group, committed, last: last.index });
                }
            }
        }
        let is_new = self.tails.heard.insert(from);
        if self.groups[0].raft().has_member(from) && self.groups[0].raft().has_several_voters() {
            self.tails.note(from, report);
        }
        self.groups.iter_mut().for_each(|group| group.hear_report(from, report, self.shared.now_ms()));
        if report.asks {
            self.send_report(from);
        }
        if report.asks || is_new {
            self.welcome(from);
        }
        Ok(())
    }
}
