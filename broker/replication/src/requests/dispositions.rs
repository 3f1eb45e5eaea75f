//! The [dispositions](cmq_engine::disposition) of this node's receives, until they are in the log.
//!
//! A caller may leave, or be told that its call has timed out, while the receive is in the log. Its messages would then be hidden for a
//! whole visibility timeout, and a step nearer to the dead-letter queue. Any replica proposes its own dispositions, and Raft carries them
//! to the leader. They live only in memory: after a restart, nobody knows which responses were written.

use std::collections::HashSet;

use cmq_engine::disposition::Disposition;
use cmq_engine::limits::ENTRY_BODIES_MAX;

use super::forwarder::CALL_WITHIN_MS;

/// Releases and confirmations of receives that wait in one shard.
///
/// Beyond it: a message that reached nobody stays hidden until its lease ends, and the receive counts. A dead letter moves a minute later.
const WAITING_MAX: usize = ENTRY_BODIES_MAX;
/// Milliseconds after which a proposal is repeated. Raft drops proposals silently.
pub(super) const REPEAT_MS: u64 = CALL_WITHIN_MS / 3;
/// How often a disposition is proposed. A replica that applies nothing would fill the log of the others.
const PROPOSALS_MAX: u32 = 30;

#[derive(Debug)]
struct Waiting {
    disposition: Disposition,
    due_ms: u64,
    proposals: u32,
}

/// The dispositions of one shard that this node has yet to see in the log.
#[derive(Debug, Default)]
pub(crate) struct Dispositions(Vec<Waiting>);

impl Dispositions {
    pub(crate) fn add(&mut self, dispositions: impl Iterator<Item = Disposition>) {
        let waiting = |disposition| Waiting { disposition, due_ms: 0, proposals: 0 };
        self.0.extend(dispositions.map(waiting).take(WAITING_MAX - self.0.len()));
    }

    /// When the next one is to be proposed.
    pub(crate) fn due_ms(&self) -> Option<u64> {
        self.0.iter().map(|waiting| waiting.due_ms).min()
    }

    /// Those to propose now. They count as proposed.
    pub(crate) fn take_due(&mut self, now_ms: u64) -> Vec<Disposition> {
        let mut due = Vec::new();
        for waiting in self.0.iter_mut().filter(|waiting| waiting.due_ms <= now_ms) {
            (waiting.due_ms, waiting.proposals) = (now_ms + REPEAT_MS, waiting.proposals + 1);
            due.push(waiting.disposition);
        }
        self.0.retain(|waiting| waiting.proposals < PROPOSALS_MAX);
        due
    }

    pub(crate) fn applied(&mut self, dispositions: &[Disposition]) {
        if !self.0.is_empty() && !dispositions.is_empty() {
            let applied = HashSet::<_>::from_iter(dispositions);
            self.0.retain(|waiting| !applied.contains(&waiting.disposition));
        }
    }
}
