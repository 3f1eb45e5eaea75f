//! Messages on their way to other brokers.
//!
//! Snapshots need no connection of their own: only about four pages of 1 MiB are in transit, so an entry waits behind no more.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;
use std::time::Instant;

use cmq_engine::message::BodyRef;
use cmq_replication::backup::relay::{Relay, Word};
use cmq_replication::bodies::fetch::BodyFetch;
use cmq_replication::{GroupId, NodeId, PeerBody, PeerMessage};
use parking_lot::{Mutex, MutexGuard, RwLock};
use raft::eraftpb::MessageType;
use tokio::sync::Notify;

/// Bytes that wait for one broker at most; what comes on top is dropped, and repeated by whoever needs it.
pub const OUTBOX_BYTES_MAX: usize = 32 << 20;
/// Bytes on top of that for messages without data, such as heartbeats and votes.
pub const OUTBOX_RESERVE_BYTES: usize = 1 << 20;
/// Bytes of sends, or of large messages, after which the small ones have their turn again.
const TURN_BYTES: usize = 64 << 10;
/// Bytes up to which a message goes before the larger ones: a heartbeat that waits behind entries costs an election.
const SMALL_BYTES: usize = 4 << 10;

/// What a message with data and its repetitions have in common. All senders repeat what is not answered soon, and on a slow link the
/// copies would push out all else.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Subject {
    /// Term, and the entry before those in it.
    Entries(u64, u64),
    /// Attempt and page.
    Snapshot(u64, u64),
    /// Copy and block.
    Backup(u64, u64),
    /// Term and number.
    Call(u64, u64),
    /// The first of so many bodies that are lent.
    Lent(BodyRef, usize),
    /// The range that is fetched.
    Fill(BodyRef, u64),
}

impl Subject {
    fn of(message: &PeerMessage) -> Option<(GroupId, Self)> {
        let subject = match &message.body {
            PeerBody::Raft(raft) if !raft.entries.is_empty() => Self::Entries(raft.term, raft.index),
            PeerBody::SnapshotPage(page) => Self::Snapshot(page.id.attempt, page.number),
            PeerBody::Call(call) => Self::Call(call.term, call.number),
            PeerBody::Relay(relay) => match **relay {
                Relay { id, word: Word::Block(number, _) } => Self::Backup(id, number),
                _ => return None,
            },
            PeerBody::Transfer(transfer) => match &**transfer {
                BodyFetch::Rows(rows) => Self::Lent(rows.first()?.0, rows.len()),
                BodyFetch::Page(page) => Self::Fill(page.range.from, page.range.last),
                _ => return None,
            },
            _ => return None,
        };
        Some((message.group, subject))
    }

    /// Whether it is a part of a long transfer, for which no client waits.
    fn is_page(self) -> bool {
        matches!(self, Self::Snapshot(..) | Self::Backup(..) | Self::Fill(..))
    }
}

#[derive(Debug, Default)]
struct Waiting {
    small: VecDeque<PeerMessage>,
    /// Small calls with bodies. Clients decide how many there are, so all other small messages pass them.
    sends: VecDeque<PeerMessage>,
    /// Also small appends behind large ones of their group: a follower refuses entries that come too early.
    large: VecDeque<PeerMessage>,
    bytes: usize,
    /// The clients of calls below this number have had an answer, and may have sent them again. So these calls do not leave.
    settled: u64,
    /// Those of the sends and large messages that wait, or are being written.
    subjects: BTreeSet<(GroupId, Subject)>,
    /// The ones that are being written.
    leaving: Vec<(GroupId, Subject)>,
    /// Since when.
    taken: Option<Instant>,
    /// Pages that were written, and until when they stay among the subjects: for as long again as the write took. On a slow link their end
    /// is still on its way when they are repeated.
    in_transit: Vec<((GroupId, Subject), Instant)>,
}

impl Waiting {
    fn push(&mut self, message: PeerMessage) {
        match &message.body {
            PeerBody::SnapshotPage(page) => self.drop_other_attempts(message.group, page.id.attempt),
            PeerBody::Call(call) => {
                self.settled = call.settled;
                self.drop_settled();
            }
            _ => {}
        }
        let bytes = message.body.bytes();
        let has_data = has_data(&message);
        let bytes_max = OUTBOX_BYTES_MAX + if has_data { 0 } else { OUTBOX_RESERVE_BYTES };
        let goes_behind =
            has_data && bytes > SMALL_BYTES || is_append(&message) && self.has_entries(message.group);
        let is_send = matches!(&message.body, PeerBody::Call(call) if call.work.body_bytes() > 0);
        if self.bytes + bytes > bytes_max
            || (goes_behind || is_send)
                && Subject::of(&message).is_some_and(|subject| !self.subjects.insert(subject))
        {
            return;
        }
        self.bytes += bytes;
        match (goes_behind, is_send) {
            (true, _) => self.large.push_back(message),
            (false, true) => self.sends.push_back(message),
            (false, false) => self.small.push_back(message),
        }
    }

    /// Drops the settled sends that are first in line. One behind other messages is dropped when it has its turn.
    fn drop_settled(&mut self) {
        for queue in [&mut self.sends, &mut self.large] {
            while let Some(subject @ (_, Subject::Call(_, number))) = queue.front().and_then(Subject::of)
                && let Some(send) = queue.pop_front_if(|_| number < self.settled)
            {
                self.subjects.remove(&subject);
                self.bytes -= send.body.bytes();
            }
        }
    }

    /// Drops the pages of a group's snapshots that were given up. Behind them, the new one could wait until it is given up too.
    fn drop_other_attempts(&mut self, group: GroupId, attempt: u64) {
        self.large.retain(|message| match Subject::of(message) {
            Some(subject @ (of, Subject::Snapshot(other, _))) if of == group && other != attempt => {
                self.subjects.remove(&subject);
                self.bytes -= message.body.bytes();
                false
            }
            _ => true,
        });
    }

    /// Lets pages be sent again that have had their time to arrive.
    fn forget_arrived(&mut self, now: Instant) {
        let arrived = self.in_transit.extract_if(.., |(_, until)| *until <= now);
        arrived.for_each(|(subject, _)| _ = self.subjects.remove(&subject));
    }

    fn has_entries(&self, group: GroupId) -> bool {
        let (first, last) = (Subject::Entries(0, 0), Subject::Entries(u64::MAX, u64::MAX));
        self.subjects.range((group, first)..=(group, last)).next().is_some()
    }

    /// The small messages that may pass a piece of a large one. Sends and others with data get one turn each, or it would starve.
    fn take_urgent(&mut self) -> Vec<PeerMessage> {
        let (mut urgent, mut data_bytes) = (Vec::new(), 0);
        for message in std::mem::take(&mut self.small) {
            if has_data(&message) && data_bytes >= TURN_BYTES {
                self.small.push_back(message);
                continue;
            }
            data_bytes += if has_data(&message) { message.body.bytes() } else { 0 };
            self.bytes -= message.body.bytes();
            urgent.push(message);
        }
        let sends = take_turn(&mut self.sends);
        self.note_leaving(&sends);
        urgent.extend(sends);
        urgent
    }

    /// All small messages, then a few sends and large ones. Those that were taken before have left.
    fn take(&mut self, now: Instant) -> Vec<PeerMessage> {
        let took = now - self.taken.replace(now).unwrap_or(now);
        for subject in self.leaving.drain(..) {
            if subject.1.is_page() {
                self.in_transit.push((subject, now + took));
            } else {
                self.subjects.remove(&subject);
            }
        }
        let mut next = Vec::from_iter(self.small.drain(..));
        self.bytes -= next.iter().map(|message| message.body.bytes()).sum::<usize>();
        // First, or a whole turn could be of those, and look as if nothing waits.
        self.drop_settled();
        for mut turn in [take_turn(&mut self.sends), take_turn(&mut self.large)] {
            self.note_leaving(&turn);
            turn.retain(
                |message| !matches!(&message.body, PeerBody::Call(call) if call.number < self.settled),
            );
            next.extend(turn);
        }
        next
    }

    fn note_leaving(&mut self, messages: &[PeerMessage]) {
        self.bytes -= messages.iter().map(|message| message.body.bytes()).sum::<usize>();
        self.leaving.extend(messages.iter().filter_map(Subject::of));
    }
}

/// The first messages of a queue, until they have [`TURN_BYTES`].
fn take_turn(queue: &mut VecDeque<PeerMessage>) -> Vec<PeerMessage> {
    let (mut turn, mut bytes) = (Vec::new(), 0);
    while let Some(message) = queue.pop_front_if(|_| bytes < TURN_BYTES) {
        bytes += message.body.bytes();
        turn.push(message);
    }
    turn
}

#[derive(Debug, Default)]
struct Line {
    waiting: Mutex<Waiting>,
    arrived: Notify,
}

impl Line {
    fn lock(&self) -> MutexGuard<'_, Waiting> {
        self.waiting.lock()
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
        for (node, line) in self.lines.read().iter() {
            // All at once, so that they leave in one write.
            let mut own = messages.extract_if(.., |(to, _)| to == node).peekable();
            if own.peek().is_some() {
                let mut waiting = line.lock();
                waiting.forget_arrived(Instant::now());
                own.for_each(|(_, message)| waiting.push(message));
                drop(waiting);
                line.arrived.notify_one();
            }
        }
    }

    /// There is a connection now, which takes what waits.
    pub(super) fn open(&self, to: NodeId) -> Open {
        let line = Arc::new(Line::default());
        self.lines.write().insert(to, line.clone());
        Open { outbox: self.clone(), to, line }
    }
}

fn has_data(message: &PeerMessage) -> bool {
    use PeerBody::{Call, Relay, SnapshotPage, Transfer};
    is_append(message) || matches!(message.body, SnapshotPage(_) | Call(_) | Transfer(_) | Relay(_))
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
    /// Waits for messages; gives all small ones, then a few sends and large ones. To be called when those before are written.
    pub(super) async fn next(&self) -> Vec<PeerMessage> {
        loop {
            let next = self.line.lock().take(Instant::now());
            if !next.is_empty() {
                return next;
            }
            self.line.arrived.notified().await;
        }
    }

    /// The messages that may pass one that is being written.
    pub(super) fn urgent(&self) -> Vec<PeerMessage> {
        self.line.lock().take_urgent()
    }
}

impl Drop for Open {
    fn drop(&mut self) {
        let mut lines = self.outbox.lines.write();
        // Another connection may have taken its place.
        if lines.get(&self.to).is_some_and(|line| Arc::ptr_eq(line, &self.line)) {
            lines.remove(&self.to);
        }
    }
}

#[cfg(test)]
mod tests {
    use std::collections::HashSet;
    use std::time::Duration;

    use cmq_replication::{SnapshotId, SnapshotPage, Work};
    use cmq_storage::Tree;
    use raft::eraftpb::MessageType::{MsgAppend, MsgHeartbeat};
    use raft::eraftpb::{Entry, Message};

    use super::*;
    use crate::fuzzing::messages;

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

    fn page(group: u16, attempt: u64, number: u64) -> PeerMessage {
        let id = SnapshotId { index: 5, term: 1, attempt };
        let rows = vec![(Tree::Log, "key".into(), vec![0; 1 << 20].into())];
        let page = SnapshotPage { id, number, bodies: 1, rows, last: None };
        PeerMessage { group: GroupId(group), body: PeerBody::SnapshotPage(Box::new(page)) }
    }

    #[test]
    fn a_snapshot_that_begins_anew_drops_its_old_pages_also_from_a_full_outbox() {
        let mut waiting = Waiting::default();
        waiting.push(page(2, 7, 0));
        (0..40).for_each(|number| waiting.push(page(1, 7, number)));
        waiting.push(page(1, 3, 0));
        let left = Vec::from_iter(waiting.large.iter().filter_map(Subject::of));
        assert_eq!(left, [(GroupId(2), Subject::Snapshot(7, 0)), (GroupId(1), Subject::Snapshot(3, 0))]);
        assert_eq!((waiting.subjects.len(), waiting.bytes), (2, 2 * page(1, 3, 0).body.bytes()));
    }

    #[test]
    fn a_page_waits_once_however_often_it_is_repeated() {
        let mut waiting = Waiting::default();
        for (group, number) in [(1, 0), (1, 0), (1, 1), (1, 2), (2, 0), (1, 1)] {
            waiting.push(page(group, 0, number));
        }
        assert_eq!(waiting.large.len(), 4);
        for (id, number) in [(1, 0), (1, 0), (1, 1), (2, 0)] {
            let block = Relay { id, word: Word::Block(number, vec![0; 1 << 20].into()) };
            waiting.push(PeerMessage { group: GroupId(1), body: PeerBody::Relay(Box::new(block)) });
        }
        assert_eq!(waiting.large.len(), 4 + 3, "and so does a block of a backup");
    }

    #[test]
    fn a_page_that_took_long_to_write_is_not_repeated_for_as_long_again() {
        let (mut waiting, began) = (Waiting::default(), Instant::now());
        let at = |seconds| began + Duration::from_secs(seconds);
        let block = Relay { id: 1, word: Word::Block(0, vec![0; 1 << 20].into()) };
        let page = PeerMessage { group: GroupId(1), body: PeerBody::Relay(Box::new(block)) };
        waiting.push(page.clone());
        assert_eq!((waiting.take(at(1)).len(), waiting.take(at(5)).len()), (1, 0));
        for (second, repeated) in [(8, 0), (9, 1)] {
            waiting.forget_arrived(at(second));
            waiting.push(page.clone());
            assert_eq!(waiting.take(at(second)).len(), repeated);
        }
    }

    fn append(index: u64, bytes: usize) -> PeerMessage {
        let entries = vec![Entry { data: vec![0; bytes].into(), ..Entry::default() }].into();
        let raft = Message { msg_type: MsgAppend, index, entries, ..Message::default() };
        PeerMessage { group: GroupId(1), body: PeerBody::Raft(Box::new(raft)) }
    }

    #[test]
    fn only_some_small_appends_pass_a_piece_and_all_that_have_no_data() {
        let mut waiting = Waiting::default();
        (0..30).for_each(|index| waiting.push(append(index, 3_000)));
        waiting.push(PeerMessage { group: GroupId(1), body: PeerBody::Hash { index: 1, hash: 1 } });
        assert!(!has_data(waiting.take_urgent().last().unwrap()));
        assert!((1..15).contains(&waiting.take_urgent().len()) && waiting.bytes == 0);
    }

    #[test]
    fn what_is_being_written_is_neither_repeated_nor_passed_by_later_entries() {
        let mut waiting = Waiting::default();
        waiting.push(append(1, 1 << 20));
        assert_eq!(waiting.take(Instant::now()).len(), 1);
        [append(1, 1 << 20), append(2, 1)].into_iter().for_each(|message| waiting.push(message));
        assert!(waiting.take_urgent().is_empty());
        assert_eq!(waiting.take(Instant::now()).len(), 1);
        waiting.push(append(1, 1 << 20));
        assert_eq!(waiting.take(Instant::now()).len(), 1, "it may have been refused");
        assert!(waiting.take(Instant::now()).is_empty() && waiting.subjects.is_empty() && waiting.bytes == 0);
    }

    #[test]
    fn every_kind_of_message_that_carries_bodies_has_a_subject() {
        let subjects =
            messages().into_iter().filter_map(|body| Subject::of(&PeerMessage { group: GroupId(1), body }));
        let kinds: HashSet<_> = subjects.map(|(_, subject)| std::mem::discriminant(&subject)).collect();
        assert_eq!(kinds.len(), 6);
    }

    #[tokio::test]
    async fn a_full_outbox_takes_heartbeats() {
        let sent = [(1, MsgAppend, OUTBOX_BYTES_MAX - 200), (1, MsgAppend, 0), (1, MsgHeartbeat, 0)];
        assert_eq!(order(&sent).await, [2, 0]);
    }

    fn small_send(number: u64, settled: u64) -> PeerMessage {
        send(1_500, number, settled)
    }

    fn send(body_bytes: usize, number: u64, settled: u64) -> PeerMessage {
        let send = messages().into_iter().find_map(|body| {
            let PeerBody::Call(mut call) = body else { return None };
            let Work::Shard(_, bodies) = &mut call.work else { return None };
            *bodies = vec![vec![0; body_bytes].into(); 2];
            (call.number, call.settled) = (number, settled);
            Some(PeerBody::Call(call))
        });
        PeerMessage { group: GroupId(1), body: send.unwrap() }
    }

    #[test]
    fn a_heartbeat_does_not_wait_for_many_small_sends() {
        let mut waiting = Waiting::default();
        (0..1_000).for_each(|number| waiting.push(small_send(number, 0)));
        let heartbeat = Message { msg_type: MsgHeartbeat, ..Message::default() };
        waiting.push(PeerMessage { group: GroupId(2), body: PeerBody::Raft(Box::new(heartbeat)) });
        let taken = waiting.take(Instant::now());
        assert!(taken.iter().any(|message| !has_data(message)));
        // Nothing passes between small frames.
        let bytes: usize = taken.iter().map(|message| message.body.bytes()).sum();
        assert!(bytes <= 3 * TURN_BYTES, "{bytes}");
    }

    #[test]
    fn a_small_send_waits_once_however_often_it_is_repeated() {
        let mut waiting = Waiting::default();
        (0..3).for_each(|_| waiting.push(small_send(7, 0)));
        assert_eq!(waiting.bytes, small_send(7, 0).body.bytes());
    }

    #[test]
    fn small_sends_pass_a_page_unless_their_clients_have_had_an_answer() {
        let mut waiting = Waiting::default();
        waiting.push(page(1, 0, 0));
        waiting.take(Instant::now());
        [small_send(1, 1), small_send(2, 1), small_send(3, 2)]
            .into_iter()
            .for_each(|send| waiting.push(send));
        let passing = Vec::from_iter(waiting.take_urgent().iter().filter_map(Subject::of));
        assert!(matches!(passing[..], [(_, Subject::Call(_, 2)), (_, Subject::Call(_, 3))]), "{passing:?}");
        assert_eq!((waiting.take(Instant::now()).len(), waiting.bytes, waiting.subjects.len()), (0, 0, 1));
    }

    #[test]
    fn large_sends_whose_clients_have_had_an_answer_do_not_leave() {
        let mut waiting = Waiting::default();
        [send(SMALL_BYTES, 1, 1), send(SMALL_BYTES, 2, 2)].into_iter().for_each(|send| waiting.push(send));
        let leaving = Vec::from_iter(waiting.take(Instant::now()).iter().filter_map(Subject::of));
        assert!(matches!(leaving[..], [(_, Subject::Call(_, 2))]), "{leaving:?}");
        assert_eq!((waiting.bytes, waiting.subjects.len()), (0, 1));
    }

    #[test]
    fn also_behind_entries_such_a_send_does_not_leave() {
        let mut waiting = Waiting::default();
        let messages = [append(1, 2 * SMALL_BYTES), send(SMALL_BYTES, 1, 1), send(SMALL_BYTES, 2, 2)];
        messages.into_iter().for_each(|message| waiting.push(message));
        let leaving = Vec::from_iter(waiting.take(Instant::now()).iter().filter_map(Subject::of));
        assert!(matches!(leaving[..], [(_, Subject::Entries(..)), (_, Subject::Call(_, 2))]), "{leaving:?}");
        assert_eq!((waiting.take(Instant::now()).len(), waiting.bytes, waiting.subjects.len()), (0, 0, 0));
    }
}
