//! Snapshots of a group, in both directions.

use std::mem;

use cmq_engine::codec::{Reader, Writer};
use cmq_storage::Tree;
use raft::{SnapshotStatus, eraftpb};

use super::{Dirty, Fill, Group, Pause, Remains, unreadable};
use crate::leadership::pulse::DiskState;
use crate::log::Progress;
use crate::log::keys::{self, KeyPrefix};
use crate::membership::roles::{Role, Roles};
use crate::shared::Shared;
use crate::snapshot::{
    Ack, PAGES_AHEAD, PAUSE_MS_MAX, PAUSE_MS_MIN, Page, Receipt, Receiving, SMALL_PAGES, Sending, SnapshotId,
    Source, Step, USUAL_BODY_BYTES,
};
use crate::state::machine::Machine;
use crate::state::pages::PageCache;
use crate::{Fatal, NodeId, PeerBody, Reply, Token};

impl<T: Token> Group<T> {
    pub(super) fn take_page(
        &mut self,
        from: NodeId,
        page: Page,
        shared: &mut Shared<T>,
    ) -> Result<(), Fatal> {
        if self.is_installing() || self.is_backed_up() {
            // The sender tries again.
            return Ok(());
        }
        let is_needed = page.id.index > self.applied().0;
        let is_paused = shared.world.monotonic_ms < self.pause.until_ms && page.bodies > 0;
        if is_needed && !shared.world.has_room && (is_paused || !self.is_small(&page, shared)) {
            let now_ms = shared.world.monotonic_ms;
            if self.refused.replace(page.id) != Some(page.id) {
                tracing::error!(
                    group = self.id.0,
                    "cannot catch up: the volume has no room for a snapshot beside the old data of the shard. Give this \
                     broker a larger volume, or an empty one while the others serve"
                );
            }
            // An empty replica knows only the first voters, who may be gone.
            if self.applied().0 == 0 || self.has_majority(shared.pulses.with_disk(DiskState::HasRoom, now_ms))
            {
                shared.stuck_ms = Some(now_ms);
            }
            return Ok(());
        }
        if is_needed && self.has_remains_in_the_way() {
            // The next incarnation may still hold rows of an attempt before; the sender tries again.
            return Ok(());
        }
        let (id, number) = (page.id, page.number);
        let is_current =
            self.receiving.as_ref().is_some_and(|receiving| receiving.id == id && receiving.from == from);
        if !is_current {
            if !is_needed || number != 0 {
                let receipt = if is_needed { Receipt::Nothing } else { Receipt::Enough };
                shared.send(from, self.id, PeerBody::SnapshotAck(Ack { id, receipt }));
                return Ok(());
            }
            self.abandon_receiving(shared);
            if is_paused || self.has_remains_in_the_way() {
                return Ok(());
            }
            self.receiving = Some(Receiving::new(self.id, self.next_incarnation, from, id));
            self.next_incarnation += 1;
        }
        let Some(receiving) = &mut self.receiving else { return Ok(()) };
        self.refused = None;
        let before = receiving.bytes;
        let taken =
            receiving.take(page, shared.world.monotonic_ms, &shared.config.engines, &mut shared.writes);
        let last = taken.map_err(|error| unreadable(self.id, error))?;
        if receiving.bytes > before {
            self.copied_bytes += receiving.bytes - before;
            shared.snapshot_activity.note(from, shared.world.monotonic_ms);
        }
        shared.must_sync = true;
        let ack = receiving.ack();
        if shared.building_batch() <= shared.persisted_batch {
            shared.send(from, self.id, PeerBody::SnapshotAck(ack));
        } else if self.page_acks.iter().all(|(_, _, waiting)| *waiting != ack) {
            // More pages come when this one is on disk: the network may be faster.
            self.page_acks.push_back((shared.building_batch(), from, ack));
        }
        if let Some(message) = last {
            self.step_raft(message, shared)?;
        }
        Ok(())
    }

    /// Whether the snapshot of a page has no bodies, or few that were small so far. The old data of a full disk may all be of finished
    /// messages, and only the snapshot frees it.
    fn is_small(&self, page: &Page, shared: &Shared<T>) -> bool {
        let bytes_max = SMALL_PAGES * shared.config.snapshot_page_bytes / usize::from(shared.shards.max(1));
        let taken = self.receiving.as_ref().filter(|it| it.id == page.id).map_or(0, |it| it.bytes);
        page.bodies == 0
            || page.bodies <= bytes_max as u64 / USUAL_BODY_BYTES && taken + page.bytes() <= bytes_max
    }

    /// Whether Raft has taken the snapshot that was received, which now waits for room in a batch. There is no way back.
    pub(super) fn is_installing(&self) -> bool {
        self.raw.snap().is_some()
    }

    /// Gives up the snapshot that is being received, if nothing will come of it.
    pub(super) fn look_after_receiving(&mut self, shared: &Shared<T>) {
        let (is_installing, applied) = (self.is_installing(), self.applied().0);
        let Some(receiving) = self.receiving.as_mut().filter(|_| !is_installing) else { return };
        // One that does not fit waits for no turn, and its room is needed.
        if self.refused.is_none() || shared.world.has_room {
            receiving.hear(shared.snapshot_activity.last_ms(receiving.from));
        }
        if receiving.is_over(applied, shared.world.monotonic_ms) {
            self.abandon_receiving(shared);
        }
    }

    pub(super) fn abandon_receiving(&mut self, shared: &Shared<T>) {
        let Some(receiving) = self.receiving.take() else { return };
        self.give_up(receiving.prefix, shared);
        if self.refused.is_some() {
            let length_ms = (2 * self.pause.length_ms).clamp(PAUSE_MS_MIN, PAUSE_MS_MAX);
            tracing::warn!(
                group = self.id.0,
                pause_ms = length_ms,
                "gave up a snapshot that did not fit: the next one begins after a pause"
            );
            self.pause = Pause { length_ms, until_ms: shared.world.monotonic_ms + length_ms };
        }
    }

    /// Lets the rows of an incarnation be deleted, with those that are on their way to disk.
    fn give_up(&mut self, prefix: KeyPrefix, shared: &Shared<T>) {
        let after_batch = shared.building_batch();
        for tree in [Tree::Log, Tree::State] {
            self.remains.push_back(Remains { tree, from: prefix.first(), end: prefix.end(), after_batch });
        }
    }

    /// Switches to the incarnation that a snapshot was received into.
    pub(super) fn install(
        &mut self,
        snapshot: &eraftpb::Snapshot,
        shared: &mut Shared<T>,
    ) -> Result<(), Fatal> {
        let metadata = snapshot.get_metadata();
        let id = (metadata.index, metadata.term);
        let is_of = |receiving: &mut Receiving| (receiving.id.index, receiving.id.term) == id;
        let Some(receiving) = self.receiving.take_if(is_of) else {
            return Err(Fatal::Raft {
                group: self.id.0,
                detail: format!("a snapshot at {id:?} without its pages"),
            });
        };
        tracing::info!(
            group = self.id.0,
            index = id.0,
            "took a snapshot: the log no longer has all that was missing"
        );
        self.end_copy();
        // They go with the incarnation.
        self.released.clear();
        let roles = Roles::decode(&mut Reader::new(&snapshot.data, "the roles in a snapshot"))
            .map_err(|error| Fatal::Unreadable { group: self.id.0, detail: error.to_string() })?;
        let old = self.prefix();
        let progress = Progress {
            incarnation: receiving.prefix.incarnation,
            clean_from: self.raw.store().progress.clean_from,
            applied: id,
            truncated: id,
            members: metadata.get_conf_state().clone(),
            roles,
            // It has the bodies that its role asks for, and no others.
            ..Progress::default()
        };
        shared.put(Tree::Meta, keys::progress(self.id), progress.encode());
        self.raw.mut_store().install(progress);
        shared.members_changed = true;
        let replaced = mem::replace(&mut self.machine, receiving.machine);
        if let (Some(shard), Some(replaced)) = (self.machine.shard_mut(), replaced.shard()) {
            shard.inherit_totals(replaced);
        }
        self.pages = PageCache::default();
        self.fill = Fill::begin(shared);
        self.hashes.clear();
        self.dirty = Dirty::default();
        self.pause = Pause::default();
        self.give_up(old, shared);
        // There may be messages for those that wait.
        shared.leadership_changed = true;
        // What the log would have said of them is lost with it.
        let lost = mem::take(&mut self.proposals).into_iter().flat_map(|proposal| proposal.callers);
        let calls = shared.calls.settle_sent(self.id).into_iter().map(|call| call.caller);
        lost.chain(calls)
            .collect::<Vec<_>>()
            .into_iter()
            .for_each(|caller| shared.answer(caller, Reply::Unknown));
        if let Machine::Catalogue(catalogue) = &self.machine {
            shared.reload_catalogue(catalogue);
        }
        Ok(())
    }

    /// Begins the snapshot that Raft asks for, unless one is on its way to that node.
    pub(super) fn begin_snapshot(&mut self, mut message: eraftpb::Message, shared: &mut Shared<T>) {
        let ((index, term), to) = (self.applied(), message.to);
        if self.sending.contains_key(&to) {
            return;
        }
        // The state machine may have moved on since Raft made the message.
        let (snapshot, mut roles) = (message.mut_snapshot(), Writer::default());
        self.raw.store().roles.encode(&mut roles);
        snapshot.data = roles.bytes.into();
        let metadata = snapshot.mut_metadata();
        (metadata.index, metadata.term) = (index, term);
        metadata.set_conf_state(self.members());
        let source = Source {
            prefix: self.prefix(),
            machine: &self.machine,
            finished: (self.role(to) != Role::Witness).then(|| self.kept_bodies().collect()),
        };
        let id = SnapshotId { index, term, attempt: shared.random() };
        let (now_ms, page_bytes) = (shared.world.monotonic_ms, shared.config.snapshot_page_bytes);
        let sending = Sending::new(message, id, source, now_ms, shared.building_batch(), page_bytes);
        self.sending.insert(to, sending);
    }

    /// Snapshots that are on their way out.
    pub(crate) fn snapshots(&self) -> usize {
        self.sending.len()
    }

    /// Sends the pages that may leave, while this node sends so many `snapshots` of all groups.
    pub(crate) fn send_snapshots(&mut self, snapshots: usize, shared: &mut Shared<T>) -> Result<(), Fatal> {
        if self.pauses_after_damage(shared) {
            return Ok(());
        }
        let (mut ended, mut read, committed) = (Vec::new(), Ok(()), self.raw.raft.raft_log.committed);
        for (peer, sending) in &mut self.sending {
            if sending.id.index < self.raw.store().progress.truncated.0 {
                tracing::warn!(
                    group = self.id.0,
                    peer,
                    "a snapshot begins anew: no room for the log after it"
                );
                ended.push((*peer, SnapshotStatus::Failure));
                continue;
            }
            let (now_ms, ahead_max) = (shared.world.monotonic_ms, PAGES_AHEAD.div_ceil(snapshots));
            sending.hear(shared.snapshot_activity.last_ms(*peer));
            let status = loop {
                match sending.step(&*shared.store, now_ms, shared.persisted_batch, ahead_max) {
                    Ok(Step::Send(mut page)) => {
                        if let Some(message) = &mut page.last {
                            // Bodies of messages that were finished up to here may be missing in the pages.
                            message.commit = committed;
                        }
                        shared.send(*peer, self.id, PeerBody::SnapshotPage(page));
                    }
                    Ok(Step::Wait) => break None,
                    Ok(Step::GiveUp) => {
                        tracing::warn!(
                            group = self.id.0,
                            peer,
                            "gave up a snapshot: its receiver is silent, has no room, or was restarted"
                        );
                        break Some(SnapshotStatus::Failure);
                    }
                    Ok(Step::Done) => break Some(SnapshotStatus::Finish),
                    Err(error) => {
                        // It cannot go on: the page that was begun is lost.
                        read = read.and(Err(error));
                        break Some(SnapshotStatus::Failure);
                    }
                }
            };
            ended.extend(status.map(|status| (*peer, status)));
        }
        for (peer, status) in ended {
            self.sending.remove(&peer);
            self.raw.report_snapshot(peer, status);
        }
        read.or_else(|failure| self.outlast(failure, shared))
    }
}
