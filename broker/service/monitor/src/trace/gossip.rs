//! What brokers tell each other outside the log: notes, consumers, the counts of filters, and the throughput of topics.
//!
//! Nothing is repeated. Each message counts the batches of notes before it, so a loss becomes a gap of the trace.
//! A reader ignores what follows the parts that it knows.

use std::collections::BTreeMap;
use std::sync::Arc;

use bytes::Bytes;
use cmq_cluster::recording::record::records;
use cmq_cluster::recording::store::Cause;
use cmq_engine::codec::{DecodeError, Reader, Writer};
use cmq_replication::NodeId;
use tokio::sync::mpsc;

use crate::MonitorCore;

/// Ticks between two heartbeats, which carry the counts of filters.
const HEARTBEAT_TICKS: u64 = 20;
/// Ticks between two reports of throughput. They must be frequent next to the five seconds over which the console takes a rate.
const THROUGHPUT_TICKS: u64 = 4;
/// A broker that is silent for so long may have taken its last notes with it.
const SILENCE_MS: u64 = 15_000;
/// Notes that are stored under one lock.
const NOTES_AT_ONCE: usize = 256;

/// This broker's end of the gossip, with what it has heard from each peer.
pub struct Gossip {
    core: Arc<MonitorCore>,
    heard: mpsc::Receiver<(NodeId, Bytes)>,
    ticks: u64,
    /// Batches of notes that this process has sent, or had no room for.
    batches: u64,
    peers: BTreeMap<NodeId, Peer>,
}

struct Peer {
    /// What its next message must count.
    batches: u64,
    heard_ms: u64,
}

impl Gossip {
    /// Starts to listen to the peers.
    pub fn new(core: Arc<MonitorCore>) -> Self {
        Self { heard: core.cluster.recorder.listen(), core, ticks: 0, batches: 0, peers: BTreeMap::new() }
    }

    /// Takes in one message. It is cancel safe.
    pub(super) async fn listen(&mut self) {
        let Some((peer, message)) = self.heard.recv().await else { return std::future::pending().await };
        if let Err(error) = self.take(peer, &message) {
            tracing::debug!(peer, %error, "gossip is left out");
        }
    }

    pub(super) async fn tick(&mut self) {
        let node = self.core.cluster.node.clone();
        let others = self.core.cluster.directory.wanted_beside(node.id());
        if let Some(message) = self.next_message(&others).await.filter(|_| !others.is_empty()) {
            node.gossip(others, message.into()).await;
        }
    }

    /// None: there is nothing to say.
    pub async fn next_message(&mut self, others: &[NodeId]) -> Option<Vec<u8>> {
        self.ticks += 1;
        let is_heartbeat = self.ticks.is_multiple_of(HEARTBEAT_TICKS);
        if is_heartbeat {
            self.expire(others);
        }
        let recorder = &self.core.cluster.recorder;
        let notes = recorder.take_for_peers();
        let rows = recorder.consumers().take_unsent();
        let matches = if is_heartbeat && !others.is_empty() {
            self.core.topics.match_report().await
        } else {
            Vec::new()
        };
        let is_due = self.ticks.is_multiple_of(THROUGHPUT_TICKS) && !others.is_empty();
        let throughput = if is_due { self.core.topics.throughput_report().await } else { Vec::new() };
        self.batches += u64::from(notes.lost > 0);
        let (mut out, parts) = (Writer::default(), [notes.chunk.bytes(), &rows, &matches, &throughput]);
        out.int(self.batches).blob(parts[0]).blob(parts[1]).blob(parts[2]).blob(parts[3]);
        self.batches += u64::from(!parts[0].is_empty());
        (is_heartbeat && self.batches > 0 || parts.iter().any(|part| !part.is_empty())).then_some(out.bytes)
    }

    /// Stores one message of a peer, and notes a gap if an earlier one was lost.
    pub fn take(&mut self, peer: NodeId, message: &[u8]) -> Result<(), DecodeError> {
        let (recorder, now_ms) = (&self.core.cluster.recorder, self.core.cluster.clock().0);
        let mut from = Reader::new(message, "the gossip of another broker");
        let (batches, notes, rows, matches) = (from.int()?, from.blob()?, from.blob()?, from.blob()?);
        let next = Peer { batches: batches.wrapping_add(u64::from(!notes.is_empty())), heard_ms: now_ms };
        let before =
            self.peers.insert(peer, next).unwrap_or(Peer { batches: 0, heard_ms: recorder.started_ms() });
        if before.batches != batches {
            recorder.store().add_gap(Cause::Peer, before.heard_ms, now_ms);
        }
        let mut notes = records(notes).peekable();
        while notes.peek().is_some() {
            let batch = Vec::from_iter(notes.by_ref().take(NOTES_AT_ONCE));
            let mut store = recorder.store();
            for note in batch {
                // This broker's catalogue may lack the subscription as yet.
                if !store.add(&note) {
                    store.add_gap(Cause::Peer, note.at_ms.min(now_ms), now_ms);
                }
            }
        }
        if !matches.is_empty() {
            self.core.topics.take_match_report(peer, matches);
        }
        // The message of an older broker ends before this part.
        if !from.is_empty() {
            self.core.topics.take_throughput_report(from.blob()?)?;
        }
        recorder.consumers().merge(peer, rows)
    }

    fn expire(&mut self, others: &[NodeId]) {
        let (recorder, now_ms) = (&self.core.cluster.recorder, self.core.cluster.clock().0);
        recorder.consumers().expire(now_ms);
        let mut store = recorder.store();
        store.expire(now_ms);
        self.peers.retain(|id, peer| {
            let is_silent = peer.heard_ms + SILENCE_MS < now_ms;
            if is_silent && peer.batches > 0 {
                store.add_gap(Cause::Peer, peer.heard_ms, now_ms);
            }
            !is_silent || others.contains(id)
        });
    }
}
