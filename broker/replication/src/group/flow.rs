//! How much a leader has on its way to the others. Whatever is on its way is ahead of the next receive, and a caller waits only seconds.

use raft::ProgressState;
use raft::eraftpb::{Message, MessageType};

use super::Group;
use crate::leadership::pulse::{DiskState, PRESENT_MS};
use crate::requests::forwarder::CALL_WITHIN_MS;
use crate::shared::Shared;
use crate::{NodeId, Token};

/// Appends, of about 1 MiB at most, that a follower has not answered. An outbox has room for those of four groups.
pub(super) const APPENDS_AHEAD: usize = 8;
/// Milliseconds between two probes of a follower that is stuck. It says that it is only while they keep coming.
const PROBE_MS: u64 = PRESENT_MS / 3;
/// Milliseconds within which an entry is to be committed.
const COMMIT_MS: u64 = CALL_WITHIN_MS / 2;
/// How many times as much as was seen to work may follow. A link may turn slow while little is sent.
const GROWTH_MAX: u64 = 4;
/// Bytes that may be uncommitted however slow commits are.
const WINDOW_BYTES_MIN: usize = 256 << 10;

/// Bytes that may be uncommitted when a send gets an entry: as many as the network and the disks of the others take in [`COMMIT_MS`].
#[derive(Debug, Default)]
pub(super) struct Window(usize);

impl Window {
    /// Learns from an entry that was committed after so long, and made so many bytes uncommitted when it was proposed.
    pub(super) fn learn(&mut self, uncommitted: usize, took_ms: u64) {
        let bytes = (uncommitted as u64 * COMMIT_MS / took_ms.max(COMMIT_MS / GROWTH_MAX)) as usize;
        // A quick commit may have been small, and tells only what is possible at least.
        self.0 = if took_ms <= COMMIT_MS { self.0.max(bytes) } else { bytes };
    }

    /// Bytes that are left for sends.
    pub(super) fn room(&self, uncommitted: usize) -> usize {
        self.0.max(WINDOW_BYTES_MIN).saturating_sub(uncommitted)
    }
}

impl<T: Token> Group<T> {
    /// Gives a message to Raft. At each answer to a heartbeat, Raft would read and send one more append: also to a follower that has no
    /// room for it, or whose link is still busy with those before.
    pub(super) fn step_paced(&mut self, message: Message, shared: &mut Shared<T>) -> raft::Result<()> {
        let (from, now_ms) = (message.from, shared.world.monotonic_ms);
        let is_answer = message.get_msg_type() == MessageType::MsgHeartbeatResponse
            && self.leads()
            && message.term == self.raw.raft.term;
        let follower = self.raw.raft.prs().get(from).filter(|_| is_answer);
        match follower.map(|follower| (follower.state, follower.ins.full())) {
            Some((ProgressState::Replicate, true)) if self.ask_for_answer(from) => {
                self.step_silently(message)
            }
            Some((ProgressState::Probe, _)) if shared.pulses.has_disk(from, DiskState::Stuck, now_ms) => {
                self.probed_ms.retain(|_, at_ms| now_ms < *at_ms + PROBE_MS);
                if self.probed_ms.contains_key(&from) {
                    return self.step_silently(message);
                }
                let result = self.raw.step(message);
                if self.raw.raft.prs().get(from).is_some_and(|follower| follower.paused) {
                    self.probed_ms.insert(from, now_ms);
                }
                result
            }
            _ => self.with_raft(shared, |raw| raw.step(message)),
        }
    }

    /// Lets Raft count the answer to a heartbeat, for its lead and for reads, and send nothing.
    fn step_silently(&mut self, answer: Message) -> raft::Result<()> {
        let (from, raft) = (answer.from, &mut self.raw.raft);
        // It does so only in this state.
        let state =
            raft.mut_prs().get_mut(from).map(|it| std::mem::replace(&mut it.state, ProgressState::Snapshot));
        let result = self.raw.step(answer);
        if let Some((follower, state)) = self.raw.raft.mut_prs().get_mut(from).zip(state) {
            (follower.state, follower.paused) = (state, state == ProgressState::Probe);
        }
        result
    }

    /// Sends an empty append behind those that are on their way. Its answer tells whether they, or their answers, got lost. False: the log
    /// no longer has the last of them.
    fn ask_for_answer(&mut self, to: NodeId) -> bool {
        let raft = &mut self.raw.raft;
        let index = raft.prs().get(to).map_or(0, |follower| follower.next_idx - 1);
        let Ok(log_term @ 1..) = raft.raft_log.term(index) else { return false };
        let (from, term, commit) = (raft.id, raft.term, raft.raft_log.committed);
        let msg_type = MessageType::MsgAppend;
        raft.msgs.push(Message { msg_type, from, to, term, index, log_term, commit, ..Message::default() });
        true
    }
}

#[cfg(test)]
mod tests {
    use std::collections::VecDeque;

    use super::*;

    /// Sends for 30 s all that the window takes. Of the last 15 s: the longest commit, and the bytes a millisecond.
    fn on_link(window: &mut Window, bytes_per_ms: usize, round_trip_ms: usize) -> (usize, usize) {
        const BYTES: usize = 16 << 10;
        // When each is committed, when it was proposed, and what was uncommitted then.
        let mut entries = VecDeque::<(usize, usize, usize)>::new();
        let (mut free_us, mut longest_ms, mut committed) = (0, 0, 0);
        for now_ms in 0..30_000 {
            while let Some((_, since_ms, ahead)) = entries.pop_front_if(|(due_ms, ..)| *due_ms <= now_ms) {
                window.learn(ahead, (now_ms - since_ms) as u64);
                if now_ms >= 15_000 {
                    (longest_ms, committed) = (longest_ms.max(now_ms - since_ms), committed + BYTES);
                }
            }
            while window.room(entries.len() * BYTES) > 0 {
                free_us = free_us.max(1_000 * now_ms) + 1_000 * BYTES / bytes_per_ms;
                entries.push_back((free_us / 1_000 + round_trip_ms, now_ms, (entries.len() + 1) * BYTES));
            }
        }
        (longest_ms, committed / 15_000)
    }

    #[test]
    fn sends_fill_a_link_that_changes_and_hold_up_nobody_for_long() {
        for round_trip_ms in [1, 300, 600, 1_100] {
            let mut window = Window::default();
            for bytes_per_ms in [2_000, 500, 2_000] {
                let (longest_ms, rate) = on_link(&mut window, bytes_per_ms, round_trip_ms);
                let case = format!("{longest_ms} ms, {rate} of {bytes_per_ms} at {round_trip_ms} ms");
                assert!(longest_ms <= 1_700 && 10 * rate >= 9 * bytes_per_ms, "{case}");
            }
        }
    }
}
