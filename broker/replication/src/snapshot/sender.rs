//! The outgoing snapshots of a leader, and the chunk rows that they keep alive.
//!
//! Checkpoints go on during a snapshot. A chunk row that becomes obsolete meanwhile is deleted later. A marker on disk records that,
//! because the state after a restart no longer knows the row.

use std::collections::{BTreeMap, VecDeque};

use bytes::Bytes;
use cmq_engine::codec::Writer;
use cmq_storage::{ScanLimit, Store, StoreError, Tree};
use raft::SnapshotStatus;
use raft::eraftpb::Message;

use super::outgoing::{Sending, Source, Step};
use super::{Ack, Activity, PAGES_AHEAD, Page, SnapshotId};
use crate::consensus::RaftNode;
use crate::log::batch::BatchBuilder;
use crate::log::id::LogId;
use crate::log::keys;
use crate::{GroupId, NodeId};

/// Chunk rows that are deleted in one turn, and markers that are read at once.
const AT_ONCE: ScanLimit = ScanLimit { rows: 1_024, bytes: 1 << 20 };

/// A chunk row that is kept for outgoing snapshots.
#[derive(Debug)]
struct ObsoleteChunk {
    key: Bytes,
    /// The index from which the state no longer needs it.
    since: u64,
}

/// What the outgoing snapshots of a group produced in one turn.
#[derive(Debug, Default)]
pub(crate) struct Polled {
    pub(crate) pages: Vec<(NodeId, Box<Page>)>,
    pub(crate) ended: Vec<(NodeId, SnapshotStatus)>,
    /// The first read that failed.
    pub(crate) failure: Option<StoreError>,
}

/// The outgoing snapshots of one group: at most one for each follower.
#[derive(Debug, Default)]
pub(crate) struct SnapshotSender {
    sending: BTreeMap<NodeId, Sending>,
    obsolete: VecDeque<ObsoleteChunk>,
}

impl SnapshotSender {
    /// Reads the markers of the chunk rows that the previous process had yet to delete.
    pub(crate) fn open(group: GroupId, store: &dyn Store) -> Result<Self, StoreError> {
        let mut sender = Self::default();
        let [mut from, end] =
            [group.0, group.0 + 1].map(|group| Bytes::copy_from_slice(&group.to_be_bytes()));
        loop {
            let markers = store.scan(Tree::Meta, &from, &end, AT_ONCE)?;
            let Some((last, _)) = markers.last() else { return Ok(sender) };
            from = keys::after(last);
            sender.obsolete.extend(markers.into_iter().map(|(key, _)| ObsoleteChunk { key, since: 0 }));
        }
    }

    pub(crate) fn count(&self) -> usize {
        self.sending.len()
    }

    /// The index of the snapshot that `node` is being sent.
    pub(crate) fn index_for(&self, node: NodeId) -> Option<u64> {
        self.sending.get(&node).map(|sending| sending.id.index)
    }

    /// Whether Raft's request for a snapshot is new and still valid. It may have waited for the disk beyond its term.
    pub(crate) fn should_begin(&self, request: &Message, raft: &RaftNode) -> bool {
        raft.leads_in(request.term) && !self.sending.contains_key(&request.to)
    }

    /// Begins a snapshot at the applied entry, which may be newer than the one in Raft's request.
    pub(crate) fn begin(
        &mut self,
        mut request: Message,
        source: Source<'_>,
        raft: &RaftNode,
        attempt: u64,
        now_ms: u64,
    ) {
        let LogId { index, term } = raft.applied();
        let (snapshot, mut roles) = (request.mut_snapshot(), Writer::default());
        raft.log().roles.encode(&mut roles);
        snapshot.data = roles.bytes.into();
        let metadata = snapshot.mut_metadata();
        (metadata.index, metadata.term) = (index, term);
        metadata.set_conf_state(raft.members());
        self.sending
            .insert(request.to, Sending::new(request, SnapshotId { index, term, attempt }, source, now_ms));
    }

    pub(crate) fn acknowledge(&mut self, from: NodeId, ack: Ack, activity: &mut Activity, now_ms: u64) {
        if self.sending.get_mut(&from).is_some_and(|sending| sending.acknowledge(ack, now_ms)) {
            activity.note(from, now_ms);
        }
    }

    pub(crate) fn abort_all(&mut self) {
        self.sending.clear();
    }

    /// Reads the pages that may be sent now. The `total` snapshots of this node share one window of pages.
    pub(crate) fn poll(
        &mut self,
        total: usize,
        raft: &RaftNode,
        store: &dyn Store,
        batch: &BatchBuilder,
        activity: &Activity,
        now_ms: u64,
    ) -> Polled {
        let (mut polled, group) = (Polled::default(), raft.group().0);
        self.sending.retain(|&peer, sending| {
            if sending.id.index < raft.floor() {
                tracing::warn!(group, peer, "a snapshot begins anew: no room for the log after it");
                polled.ended.push((peer, SnapshotStatus::Failure));
                return false;
            }
            sending.hear(activity.last_ms(peer));
            let status = loop {
                match sending.step(store, now_ms, batch, PAGES_AHEAD.div_ceil(total)) {
                    Ok(Step::Send(mut page)) => {
                        if let Some(message) = &mut page.last {
                            // The pages may lack the bodies of messages that were deleted up to here.
                            message.commit = raft.committed();
                        }
                        polled.pages.push((peer, page));
                    }
                    Ok(Step::Wait) => return true,
                    Ok(Step::Done) => break SnapshotStatus::Finish,
                    Ok(Step::GiveUp) => {
                        tracing::warn!(
                            group,
                            peer,
                            "gave up a snapshot: its receiver is silent, has no room, or was restarted"
                        );
                        break SnapshotStatus::Failure;
                    }
                    Err(error) => {
                        // The page that was begun is lost, so the snapshot cannot resume.
                        polled.failure.get_or_insert(error);
                        break SnapshotStatus::Failure;
                    }
                }
            };
            polled.ended.push((peer, status));
            false
        });
        polled
    }

    /// Deletes a chunk row that the checkpoint at `index` does not need: now, or after the current snapshots.
    pub(crate) fn retire_chunk(&mut self, key: Bytes, index: u64, batch: &mut BatchBuilder) {
        if self.sending.is_empty() {
            batch.delete(Tree::State, key);
        } else {
            batch.put(Tree::Meta, key.clone(), Bytes::new());
            self.obsolete.push_back(ObsoleteChunk { key, since: index });
        }
    }

    /// Whether a chunk row was obsolete before every current snapshot began.
    pub(crate) fn has_chunks_to_delete(&self) -> bool {
        self.obsolete
            .front()
            .is_some_and(|chunk| self.sending.values().all(|sending| chunk.since < sending.id.index))
    }

    pub(crate) fn delete_chunks(&mut self, batch: &mut BatchBuilder, batch_rows: usize) {
        for _ in 0..AT_ONCE.rows {
            let may_delete = self.has_chunks_to_delete() && !batch.is_full(batch_rows);
            let Some(chunk) = self.obsolete.pop_front_if(|_| may_delete) else { return };
            batch.delete(Tree::Meta, chunk.key.clone());
            batch.delete(Tree::State, chunk.key);
        }
    }
}
