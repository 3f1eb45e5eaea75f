//! Messages on their way to other brokers.

use std::collections::{BTreeMap, VecDeque};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, RwLock};

use raft::eraftpb::MessageType;
use tokio::sync::Notify;

use crate::replication::{NodeId, PeerBody, PeerMessage};

/// Bytes that wait for one broker at most; what comes on top is dropped, and repeated by whoever needs it.
pub const OUTBOX_BYTES_MAX: usize = 32 << 20;
/// Bytes on top of that for messages without data, such as heartbeats and votes.
pub const OUTBOX_RESERVE_BYTES: usize = 1 << 20;
/// Bytes of large messages after which the small ones have their turn again.
const TURN_BYTES: usize = 64 << 10;
/// Bytes up to which a message goes before the larger ones: a heartbeat that waits behind entries costs an election.
const SMALL_BYTES: usize = 4 << 10;

#[derive(Debug, Default)]
struct Waiting {
    small: VecDeque<PeerMessage>,
    /// Also small appends behind large ones of their group: a follower refuses entries that come too early.
    large: VecDeque<PeerMessage>,
    bytes: usize,
}

impl Waiting {
    fn push(&mut self, message: PeerMessage) {
        let bytes = message.body.bytes();
        let has_data = is_append(&message)
            || matches!(
                message.body,
                PeerBody::SnapshotPage(_) | PeerBody::Call(_) | PeerBody::Transfer(_) | PeerBody::Relay(_)
            );
        let bytes_max = OUTBOX_BYTES_MAX + if has_data { 0 } else { OUTBOX_RESERVE_BYTES };
        if self.bytes + bytes > bytes_max || self.has_page_of(&message) {
            return;
        }
        self.bytes += bytes;
        let is_before = |other: &PeerMessage| other.group == message.group && is_append(other);
        let goes_behind =
            has_data && bytes > SMALL_BYTES || is_append(&message) && self.large.iter().rev().any(is_before);
        let queue = if goes_behind { &mut self.large } else { &mut self.small };
        queue.push_back(message);
    }

    /// Whether this is a page of a snapshot or a backup that still waits here. Its sender repeats it, and on a slow link the copies
    /// would push out all else.
    fn has_page_of(&self, message: &PeerMessage) -> bool {
        let mut waiting =
            self.large.iter().filter(|other| other.group == message.group).map(|other| &other.body);
        match &message.body {
            PeerBody::SnapshotPage(page) => waiting.any(
                |other| matches!(other, PeerBody::SnapshotPage(other) if (other.id, other.number) == (page.id, page.number)),
            ),
            PeerBody::Relay(relay) => waiting.any(|other| matches!(other, PeerBody::Relay(other) if other == relay)),
            _ => false,
        }
    }
}

#[derive(Debug, Default)]
struct Line {
    waiting: Mutex<Waiting>,
    arrived: Notify,
}

impl Line {
    fn lock(&self) -> MutexGuard<'_, Waiting> {
        self.waiting.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// What waits for each of the other brokers; cheap to clone.
#[derive(Clone, Debug, Default)]
pub struct Outbox {
    lines: Arc<RwLock<BTreeMap<NodeId, Arc<Line>>>>,
}

impl Outbox {
    /// Takes messages, if there is a connection and room. Without a connection they would be old when they arrive.
    pub fn send(&self, mut messages: Vec<(NodeId, PeerMessage)>) {
        if messages.is_empty() {
            return;
        }
        for (node, line) in self.lines.read().unwrap_or_else(PoisonError::into_inner).iter() {
            // All at once, so that they leave in one write.
            let mut own = messages.extract_if(.., |(to, _)| to == node).peekable();
            if own.peek().is_some() {
                let mut waiting = line.lock();
                own.for_each(|(_, message)| waiting.push(message));
                drop(waiting);
                line.arrived.notify_one();
            }
        }
    }

    /// There is a connection now, which takes what waits.
    pub(super) fn open(&self, to: NodeId) -> Open {
        let line = Arc::new(Line::default());
        self.lines.write().unwrap_or_else(PoisonError::into_inner).insert(to, line.clone());
        Open { outbox: self.clone(), to, line }
    }
}

fn is_append(message: &PeerMessage) -> bool {
    matches!(&message.body, PeerBody::Raft(raft) if raft.get_msg_type() == MessageType::MsgAppend)
}

/// The messages for one broker, as long as there is a connection.
pub(super) struct Open {
    outbox: Outbox,
    to: NodeId,
    line: Arc<Line>,
}

impl Open {
    /// Waits for messages; gives all small ones, and a few large ones behind them.
    pub(super) async fn next(&self) -> Vec<PeerMessage> {
        loop {
            {
                let mut waiting = self.line.lock();
                let mut next: Vec<PeerMessage> = waiting.small.drain(..).collect();
                let mut bytes = 0;
                while let Some(message) = waiting.large.pop_front_if(|_| bytes < TURN_BYTES) {
                    bytes += message.body.bytes();
                    next.push(message);
                }
                waiting.bytes -= next.iter().map(|message| message.body.bytes()).sum::<usize>();
                if !next.is_empty() {
                    return next;
                }
            }
            self.line.arrived.notified().await;
        }
    }
}

impl Drop for Open {
    fn drop(&mut self) {
        let mut lines = self.outbox.lines.write().unwrap_or_else(PoisonError::into_inner);
        // Another connection may have taken its place.
        if lines.get(&self.to).is_some_and(|line| Arc::ptr_eq(line, &self.line)) {
            lines.remove(&self.to);
        }
    }
}

#[cfg(test)]
mod tests {
    use raft::eraftpb::MessageType::{MsgAppend, MsgHeartbeat};
    use raft::eraftpb::{Entry, Message};

    use super::*;
    use crate::replication::copy::relay::{Relay, Word};
    use crate::replication::{GroupId, SnapshotId, SnapshotPage};
    use crate::storage::Tree;

    /// The places of messages, each of a group, a type and so many bytes, in the order in which they leave.
    async fn order(messages: &[(u16, MessageType, usize)]) -> Vec<u64> {
        let outbox = Outbox::default();
        let open = outbox.open(2);
        for (index, &(group, msg_type, bytes)) in (0..).zip(messages) {
            let entries = vec![Entry { data: vec![0; bytes].into(), ..Entry::default() }].into();
            let body = PeerBody::Raft(Box::new(Message { msg_type, index, entries, ..Message::default() }));
            outbox.send(vec![(2, PeerMessage { group: GroupId(group), body })]);
        }
        let mut order = Vec::new();
        while open.line.lock().bytes > 0 {
            for message in open.next().await {
                let PeerBody::Raft(raft) = message.body else { panic!() };
                order.push(raft.index);
            }
        }
        order
    }

    #[tokio::test]
    async fn appends_of_a_group_keep_their_order_and_others_pass_them() {
        let sent = [(1, MsgAppend, 1 << 20), (1, MsgAppend, 1), (2, MsgAppend, 1), (1, MsgHeartbeat, 0)];
        assert_eq!(order(&sent).await, [2, 3, 0, 1]);
    }

    #[test]
    fn a_page_waits_once_however_often_it_is_repeated() {
        let mut waiting = Waiting::default();
        for (group, attempt, number) in [(1, 0, 0), (1, 0, 0), (1, 0, 1), (1, 1, 0), (2, 0, 0), (1, 0, 1)] {
            let id = SnapshotId { index: 5, term: 1, attempt };
            let rows = vec![(Tree::Log, "key".into(), vec![0; 1 << 20].into())];
            let page = SnapshotPage { id, number, is_for_witness: false, rows, last: None };
            waiting.push(PeerMessage { group: GroupId(group), body: PeerBody::SnapshotPage(Box::new(page)) });
        }
        assert_eq!(waiting.large.len(), 4);
        for (id, number) in [(1, 0), (1, 0), (1, 1), (2, 0)] {
            let block = Relay { id, word: Word::Block(number, vec![0; 1 << 20].into()) };
            waiting.push(PeerMessage { group: GroupId(1), body: PeerBody::Relay(Box::new(block)) });
        }
        assert_eq!(waiting.large.len(), 4 + 3, "and so does a block of a backup");
    }

    #[tokio::test]
    async fn a_full_outbox_takes_heartbeats() {
        let sent = [(1, MsgAppend, OUTBOX_BYTES_MAX - 200), (1, MsgAppend, 0), (1, MsgHeartbeat, 0)];
        assert_eq!(order(&sent).await, [2, 0]);
    }
}
