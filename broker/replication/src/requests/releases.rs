//! The leases of this node's receives whose responses were never written, until the log has taken them back.
//!
//! A caller may leave, or be told that its call has timed out, while the receive is in the log. Its messages would then be hidden for a
//! whole visibility timeout, and a step nearer to the dead-letter queue. Any replica proposes its own releases, and Raft carries them to
//! the leader. They live only in memory: after a restart, nobody knows which responses were written.

use std::collections::HashSet;

use cmq_engine::limits::ENTRY_BODIES_MAX;
use cmq_engine::outcome::Delivery;
use cmq_engine::release::Release;

use super::forwarder::CALL_WITHIN_MS;

/// Releases that wait in one shard.
///
/// Beyond it: a message that reached nobody stays hidden until its lease ends, and the receive counts.
const WAITING_MAX: usize = ENTRY_BODIES_MAX;
/// Milliseconds after which a proposal is repeated. Raft drops proposals silently.
pub(super) const REPEAT_MS: u64 = CALL_WITHIN_MS / 3;
/// How often a release is proposed. A replica that applies nothing would fill the log of the others.
const PROPOSALS_MAX: u32 = 30;

#[derive(Debug)]
struct Waiting {
    release: Release,
    due_ms: u64,
    proposals: u32,
}

/// The releases of one shard that this node has yet to see in the log.
#[derive(Debug, Default)]
pub(crate) struct Releases(Vec<Waiting>);

impl Releases {
    pub(crate) fn add(&mut self, deliveries: &[Delivery]) {
        let waiting = |delivery| Waiting { release: Release::of(delivery), due_ms: 0, proposals: 0 };
        self.0.extend(deliveries.iter().map(waiting).take(WAITING_MAX - self.0.len()));
    }

    /// When the next one is to be proposed.
    pub(crate) fn due_ms(&self) -> Option<u64> {
        self.0.iter().map(|waiting| waiting.due_ms).min()
    }

    /// Those to propose now. They count as proposed.
    pub(crate) fn take_due(&mut self, now_ms: u64) -> Vec<Release> {
        let mut due = Vec::new();
        for waiting in self.0.iter_mut().filter(|waiting| waiting.due_ms <= now_ms) {
            (waiting.due_ms, waiting.proposals) = (now_ms + REPEAT_MS, waiting.proposals + 1);
            due.push(waiting.release);
        }
        self.0.retain(|waiting| waiting.proposals < PROPOSALS_MAX);
        due
    }

    pub(crate) fn applied(&mut self, releases: &[Release]) {
        let applied = HashSet::<_>::from_iter(releases);
        self.0.retain(|waiting| !applied.contains(&waiting.release));
    }
}
