//! What other brokers say.

use cmq_base::checksum;
use cmq_base::fuzzing::Target;
use cmq_engine::attributes::QueueId;
use cmq_engine::command::{Command, NewMessage, Origin};
use cmq_engine::message::BodyRef;
use cmq_replication::backup::relay::{Relay, Word};
use cmq_replication::bodies::fetch::{BodyFetch, Page, Range};
use cmq_replication::integrity::tails::Report;
use cmq_replication::leadership::pulse::{DiskState, Pulse, Slots};
use cmq_replication::{
    GroupId, PeerBody, PeerCall, PeerMessage, Receipt, Rejection, SnapshotAck, SnapshotId, SnapshotPage, Work,
};
use cmq_storage::Tree;
use raft::eraftpb::{Entry, Message, MessageType};

use super::hello::{Answer, Card, Hello};
use super::wire::{self, HEAD_BYTES};

pub const TARGETS: &[Target] = &[
    Target {
        name: "peer_message",
        run: peer_message,
        seeds: || messages().into_iter().map(|body| frame(body)[HEAD_BYTES..].to_vec()).collect(),
    },
    Target { name: "peer_greeting", run: peer_greeting, seeds: greetings },
];

fn raft(sizes: &[usize]) -> Message {
    let entry = |bytes: &usize| Entry { index: 7, term: 3, data: vec![1; *bytes].into(), ..Entry::default() };
    let mut message = Message { from: 1, to: 2, term: 3, commit: 6, ..Message::default() };
    message.set_msg_type(MessageType::MsgAppend);
    message.set_entries(sizes.iter().map(entry).collect::<Vec<_>>().into());
    message
}

/// One of each kind.
pub(super) fn messages() -> Vec<PeerBody> {
    let new = NewMessage {
        bytes: 2,
        delay_ms: None,
        group: None,
        has_head: false,
        origin: Origin::Client { priority: 0, deduplication: Some(5) },
    };
    let send = Command::Send { queue: QueueId(4), messages: vec![new; 2] };
    let call = |work| {
        PeerBody::Call(Box::new(PeerCall {
            term: 1,
            first: 2,
            settled: 3,
            number: 1 << 60,
            revision: 5,
            work,
        }))
    };
    let page = SnapshotPage {
        id: SnapshotId { index: 9, term: 2, attempt: u64::MAX },
        number: 4,
        bodies: 1,
        rows: vec![
            (Tree::State, b"key".to_vec().into(), b"row".to_vec().into()),
            (Tree::Log, b"k".to_vec().into(), vec![3; 9_000].into()),
        ],
        last: Some(raft(&[])),
    };
    let ack = |receipt| {
        PeerBody::SnapshotAck(SnapshotAck { id: SnapshotId { index: 1, term: 2, attempt: 3 }, receipt })
    };
    let (from, next) = (BodyRef { index: 7, position: 0 }, BodyRef { index: 1 << 40, position: 4_095 });
    let (range, rows) =
        (Range { from, last: 9 }, vec![(from, b"row".to_vec().into()), (next, Default::default())]);
    let fetch = |fetch| PeerBody::Transfer(Box::new(fetch));
    let relay = |word| PeerBody::Relay(Box::new(Relay { id: u64::MAX, word }));
    vec![
        PeerBody::Raft(Box::new(raft(&[]))),
        PeerBody::Raft(Box::new(raft(&[0, 1, 100_000, 5]))),
        PeerBody::SnapshotPage(Box::new(page)),
        ack(Receipt::Page(3)),
        ack(Receipt::Enough),
        ack(Receipt::Nothing),
        PeerBody::Hash { index: 64, hash: u64::MAX },
        PeerBody::Pulse(Pulse {
            engine: 1,
            upgraded_ms: 0,
            state_bytes: 0,
            space: None,
            wall_ms: 0,
            disk: DiskState::Full,
            sync_ms: 0,
            stall_ms: 0,
            is_clock_off: true,
            hears: Slots(0),
            lags: true,
            may_end: false,
            is_damaged: false,
        }),
        PeerBody::Pulse(Pulse {
            engine: 2,
            upgraded_ms: 86_400_000,
            state_bytes: 256 << 20,
            space: None,
            wall_ms: 1 << 40,
            disk: DiskState::Stuck,
            sync_ms: 900,
            stall_ms: 1_700,
            is_clock_off: false,
            hears: Slots(0b11_1111_1110),
            lags: false,
            may_end: true,
            is_damaged: true,
        }),
        call(Work::Shard(send, vec![b"ab".to_vec().into(), b"cd".to_vec().into()])),
        call(Work::Catalogue(cmq_base::fuzzing::catalogue_commands().remove(0))),
        PeerBody::Rejected { term: 4, number: 7, rejection: Rejection::DiskFull },
        PeerBody::Report(Box::new(Report {
            lineage: u64::MAX,
            members_changed_ms: 1 << 40,
            sole_voter: 1,
            own: vec![(9, 2), (1 << 40, 3)],
            yours: vec![(7, 1)],
            floors: vec![0, 5],
            asks: true,
            accepts_loss: false,
        })),
        fetch(BodyFetch::Ask(vec![from, next])),
        fetch(BodyFetch::Rows(rows.clone())),
        fetch(BodyFetch::AskPage(range)),
        fetch(BodyFetch::Page(Page { range, rows, next: Some(next), deleted_to: 8 })),
        fetch(BodyFetch::Filled(9)),
        relay(Word::Begin(5)),
        relay(Word::Next(1)),
        relay(Word::Wait),
        relay(Word::End),
        relay(Word::Block(1, b"block".to_vec().into())),
        relay(Word::Failed("no".into())),
    ]
}

/// A message as it goes onto a connection.
pub(super) fn frame(body: PeerBody) -> Vec<u8> {
    wire::encode(PeerMessage { group: GroupId(3), body }).concat()
}

fn peer_message(input: &[u8]) {
    let frame = bytes::Bytes::copy_from_slice(input);
    // The checksum would keep all that is bent away from what is behind it.
    if let Ok(message) = wire::decode(&frame, checksum::of(&frame)) {
        let again = wire::encode(message.clone()).concat();
        let (_, crc) = wire::head(&again[..HEAD_BYTES]);
        let same = wire::decode(&again[HEAD_BYTES..].to_vec().into(), crc).expect("what was just written");
        assert_eq!(format!("{same:?}"), format!("{message:?}"));
    }
}

fn greetings() -> Vec<Vec<u8>> {
    let card = Card { volume: 7 << 100, founders: vec![(1, 7 << 100), (2, 5)] };
    let hello = Hello {
        from: 1,
        to: 2 | 1 << 8,
        volume: 5,
        address: "a:1".into(),
        peers: "a:1,b:2".into(),
        card: card.clone(),
    };
    let answers =
        [Answer::Welcome(card.clone()), Answer::Later(card), Answer::Refused("no".into()), Answer::Lost(6)];
    std::iter::once(hello.encode()).chain(answers.iter().map(Answer::encode)).collect()
}

fn peer_greeting(input: &[u8]) {
    if let Ok(hello) = Hello::decode(input) {
        assert_eq!(Hello::decode(&hello.encode()), Ok(hello));
    }
    if let Ok(answer) = Answer::decode(input) {
        assert_eq!(Answer::decode(&answer.encode()), Ok(answer));
    }
}
