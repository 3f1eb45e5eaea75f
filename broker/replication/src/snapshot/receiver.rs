//! Which incoming snapshot a replica takes, and when it gives one up.
//!
//! A receiver without free space takes only a small snapshot: its old data may all be of deleted messages, and only the snapshot frees
//! it. After one that did not fit, it backs off, each time twice as long. Deleting the attempt frees space that the next would fill again.

use std::collections::VecDeque;
use std::ops::RangeInclusive;

use cmq_engine::codec::Reader;
use raft::eraftpb::{Message, Snapshot};

use super::incoming::Receiving;
use super::{Ack, Activity, PAUSE_MS_MAX, PAUSE_MS_MIN, Page, Receipt, SnapshotId};
use crate::consensus::RaftNode;
use crate::log::batch::BatchBuilder;
use crate::log::id::LogId;
use crate::log::keys::KeyPrefix;
use crate::log::{GroupLog, Progress};
use crate::membership::roles::Roles;
use crate::state::machine::Machine;
use crate::{Fatal, GroupId, NodeId, World};

/// Pages' worth of snapshots that a node takes without free space, in equal parts for its shards.
///
/// Beyond it: a broker with a full disk stays behind. A page has about 1 MiB.
const SMALL_PAGES: usize = 32;
/// The assumed size of a body that has not arrived yet.
const USUAL_BODY_BYTES: u64 = 1_024;

/// What to do with a page. Unless it is declined, its sender repeats one that is not taken.
#[derive(Debug)]
pub(crate) enum Admission {
    Take,
    Ignore,
    NoSpace,
    Decline(Ack),
    /// The page begins another snapshot. The rows of the abandoned one, under this prefix, have to be deleted first.
    Supersedes(KeyPrefix),
}

/// The state of the replica at which a page arrives.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Destination {
    pub(crate) applied: u64,
    /// Whether rows of an earlier attempt may still be in the way.
    pub(crate) is_blocked: bool,
    pub(crate) page_bytes: usize,
    pub(crate) shards: u16,
}

#[derive(Debug, Default)]
struct Backoff {
    length_ms: u64,
    /// No snapshot with bodies begins before this time.
    until_ms: u64,
}

/// An acknowledgement that waits for its page to be durable, because the network may be faster than the disk.
#[derive(Debug)]
struct PendingAck {
    batch: u64,
    to: NodeId,
    ack: Ack,
}

/// The incoming snapshot of one group, if any.
#[derive(Debug)]
pub(crate) struct SnapshotReceiver {
    group: GroupId,
    receiving: Option<Receiving>,
    /// The latest snapshot that did not fit, until a page is taken again.
    refused: Option<SnapshotId>,
    backoff: Backoff,
    acks: VecDeque<PendingAck>,
    next_incarnation: u32,
    received_bytes: usize,
}

impl SnapshotReceiver {
    pub(crate) fn new(valid: KeyPrefix) -> Self {
        Self {
            group: valid.group,
            receiving: None,
            refused: None,
            backoff: Backoff::default(),
            acks: VecDeque::new(),
            next_incarnation: valid.incarnation + 1,
            received_bytes: 0,
        }
    }

    pub(crate) fn is_receiving(&self) -> bool {
        self.receiving.is_some()
    }

    /// The bytes of all pages taken since the process started.
    pub(crate) fn received_bytes(&self) -> usize {
        self.received_bytes
    }

    /// Decides about a page. A first page that is to be taken begins its snapshot.
    pub(crate) fn admit(
        &mut self,
        from: NodeId,
        page: &Page,
        destination: Destination,
        world: World,
    ) -> Admission {
        let (id, is_needed) = (page.id, page.id.index > destination.applied);
        let is_backing_off = world.monotonic_ms < self.backoff.until_ms && page.bodies > 0;
        if is_needed && !world.has_room && (is_backing_off || !self.is_small(page, destination)) {
            if self.refused.replace(id) != Some(id) {
                tracing::error!(
                    group = self.group.0,
                    "cannot catch up: the volume has no room for a snapshot beside the old data of the shard. Give this \
                     broker a larger volume, or an empty one while the others serve"
                );
            }
            return Admission::NoSpace;
        }
        if is_needed && destination.is_blocked {
            return Admission::Ignore;
        }
        if self.receiving.as_ref().is_some_and(|current| current.id == id && current.from == from) {
            return Admission::Take;
        }
        if !is_needed || page.number != 0 {
            let receipt = if is_needed { Receipt::Nothing } else { Receipt::Enough };
            return Admission::Decline(Ack { id, receipt });
        }
        if let Some(abandoned) = self.abandon(world.monotonic_ms) {
            return Admission::Supersedes(abandoned);
        }
        if is_backing_off {
            return Admission::Ignore;
        }
        self.receiving = Some(Receiving::new(self.group, self.next_incarnation, from, id));
        self.next_incarnation += 1;
        Admission::Take
    }

    /// Whether the snapshot of a page has no bodies, or few that were small so far.
    fn is_small(&self, page: &Page, destination: Destination) -> bool {
        let bytes_max = SMALL_PAGES * destination.page_bytes / usize::from(destination.shards.max(1));
        let taken = self
            .receiving
            .as_ref()
            .filter(|current| current.id == page.id)
            .map_or(0, |current| current.bytes);
        page.bodies == 0
            || page.bodies <= bytes_max as u64 / USUAL_BODY_BYTES && taken + page.bytes() <= bytes_max
    }

    /// Writes an admitted page, and queues its acknowledgement. After the last page, returns the message for Raft.
    pub(crate) fn take(
        &mut self,
        page: Page,
        engines: &RangeInclusive<u32>,
        batch: &mut BatchBuilder,
        activity: &mut Activity,
        now_ms: u64,
    ) -> Result<Option<Message>, Fatal> {
        let Some(receiving) = &mut self.receiving else { return Ok(None) };
        self.refused = None;
        let before = receiving.bytes;
        let last = receiving
            .take(page, now_ms, engines, batch)
            .map_err(|error| Fatal::from_peer(self.group, error))?;
        if receiving.bytes > before {
            self.received_bytes += receiving.bytes - before;
            activity.note(receiving.from, now_ms);
        }
        batch.require_sync();
        let ack = receiving.ack();
        if self.acks.iter().all(|pending| pending.ack != ack) {
            self.acks.push_back(PendingAck { batch: batch.fence(), to: receiving.from, ack });
        }
        Ok(last)
    }

    /// Takes an acknowledgement that may be sent when the batch `durable` is on disk.
    pub(crate) fn take_ack(&mut self, durable: u64) -> Option<(NodeId, Ack)> {
        self.acks.pop_front_if(|first| first.batch <= durable).map(|pending| (pending.to, pending.ack))
    }

    /// Abandons the snapshot if the log has overtaken it or its sender is silent. Returns the prefix of its rows.
    pub(crate) fn abandon_if_futile(
        &mut self,
        raft: &RaftNode,
        activity: &Activity,
        world: World,
    ) -> Option<KeyPrefix> {
        let receiving = self.receiving.as_mut().filter(|_| !raft.is_installing())?;
        // A snapshot that does not fit is not merely waiting for its turn, and its space is needed.
        if self.refused.is_none() || world.has_room {
            receiving.hear(activity.last_ms(receiving.from));
        }
        let now_ms = world.monotonic_ms;
        if receiving.is_over(raft.applied().index, now_ms) { self.abandon(now_ms) } else { None }
    }

    fn abandon(&mut self, now_ms: u64) -> Option<KeyPrefix> {
        let receiving = self.receiving.take()?;
        if self.refused.is_some() {
            let length_ms = (2 * self.backoff.length_ms).clamp(PAUSE_MS_MIN, PAUSE_MS_MAX);
            tracing::warn!(
                group = self.group.0,
                pause_ms = length_ms,
                "gave up a snapshot that did not fit: the next one begins after a pause"
            );
            self.backoff = Backoff { length_ms, until_ms: now_ms + length_ms };
        }
        Some(receiving.prefix)
    }

    /// Switches the log to the snapshot that Raft has accepted, and returns its state machine.
    pub(crate) fn install(
        &mut self,
        snapshot: &Snapshot,
        log: &mut GroupLog,
        batch: &mut BatchBuilder,
    ) -> Result<Machine, Fatal> {
        let (group, metadata) = (self.group.0, snapshot.get_metadata());
        let (index, term) = (metadata.index, metadata.term);
        let Some(received) =
            self.receiving.take_if(|current| current.id.index == index && current.id.term == term)
        else {
            return Err(Fatal::raft(
                self.group,
                format!("a snapshot at ({index}, {term}) without its pages"),
            ));
        };
        tracing::info!(group, index, "took a snapshot: the log no longer has all that was missing");
        let roles = Roles::decode(&mut Reader::new(&snapshot.data, "the roles in a snapshot"))
            .map_err(|error| Fatal::Unreadable { group, detail: error.to_string() })?;
        log.install(Progress {
            incarnation: received.prefix.incarnation,
            clean_from: log.progress.clean_from,
            applied: LogId { index, term },
            truncated: LogId { index, term },
            members: metadata.get_conf_state().clone(),
            roles,
            // No backfill is left: the snapshot has exactly the bodies that the role requires.
            ..Progress::default()
        });
        log.write_progress(batch);
        self.backoff = Backoff::default();
        Ok(received.machine)
    }
}
