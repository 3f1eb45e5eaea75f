//! Log entries and what the log keeps of itself.

use bytes::Bytes;
use cmq_base::checksum;
use cmq_base::fuzzing::Target;
use cmq_engine::head::MessageHead;
use cmq_storage::{StoreError, Tree};
use raft::eraftpb::{self, ConfState, HardState};

use crate::GroupId;
use crate::backup::format::{Beginning, Block};
use crate::bodies::body::{self, Message};
use crate::log::entry::{self, Commands};
use crate::log::id::LogId;
use crate::log::{self, Progress};
use crate::requests::forwarder::CallId;

pub const TARGETS: &[Target] = &[
    Target { name: "log_entry", run: log_entry, seeds: log_entries },
    Target {
        name: "message_body",
        run: message_body,
        seeds: || vec![plain(b"hello"), plain(b""), plain(&[0xff; 300]), with_head()],
    },
    Target { name: "log_progress", run: log_progress, seeds: progresses },
    Target { name: "backup_block", run: backup_block, seeds: backup_blocks },
];

fn backup_blocks() -> Vec<Vec<u8>> {
    let written_by = "0.1.0".into();
    let beginning = Beginning { written_by, made_ms: 1 << 40, cluster_id: 7, shards: 3, clock_ms: None };
    let row = |tree| (tree, Bytes::from_static(b"key"), Bytes::from_static(b"value"));
    let blocks = [
        Block::Beginning(beginning),
        Block::Group { id: GroupId(1), applied: (1 << 40, 3) },
        Block::Rows(vec![row(Tree::State), row(Tree::Log)]),
        Block::End { rows: 2 },
    ];
    blocks.iter().map(Block::encode).collect()
}

/// Behind the checksum, which would keep all that is bent away.
fn backup_block(input: &[u8]) {
    if let Ok(block) = Block::decode(&Bytes::copy_from_slice(input)) {
        assert_eq!(Block::decode(&block.encode().into()).ok(), Some(block));
    }
}

fn plain(text: &[u8]) -> Vec<u8> {
    let mut row = Vec::new();
    body::put(&mut row, false, text);
    row
}

fn with_head() -> Vec<u8> {
    let head = MessageHead { group: Some("group".into()), ..MessageHead::default() };
    let mut row = Vec::new();
    body::put(&mut row, true, &Message::with_head(&head, b"hello"));
    row
}

/// The first byte says whether it is an entry of a shard or of the catalogue.
fn log_entries() -> Vec<Vec<u8>> {
    let bodies: Vec<Bytes> = (0..3).map(|at| Bytes::from(vec![at; 40])).collect();
    let shard = Commands::Shard(cmq_base::fuzzing::sends(3));
    let catalogue = Commands::Catalogue(cmq_base::fuzzing::catalogue_commands());
    let restore = cmq_engine::catalogue::TrashCommand::Restore { id: 7, name: "orders".into() };
    let calls = [(0, CallId { node: 2, number: 1 << 40 })];
    vec![
        [vec![0], entry::encode(1_700_000_000_000, 1, &shard, &calls, &bodies)].concat(),
        [vec![1], entry::encode(1, 1, &catalogue, &[], &[])].concat(),
        [vec![1], entry::encode_operations(1, 4, &[(calls[0].1, restore.into())])].concat(),
    ]
}

fn log_entry(input: &[u8]) {
    let Some((first, data)) = input.split_first() else { return };
    let group = if first % 2 == 1 { GroupId::CATALOGUE } else { GroupId(1) };
    let data = Bytes::copy_from_slice(data);
    check_entry(&data, group);
    // The checksum would keep all that is bent away from what is behind it.
    if data.len() >= 9 {
        let mut mended = data.to_vec();
        let length = u32::from_be_bytes([data[1], data[2], data[3], data[4]]) as usize % (data.len() - 8);
        mended[1..5].copy_from_slice(&(length as u32).to_be_bytes());
        let crc = checksum::of(&mended[9..9 + length]);
        mended[5..9].copy_from_slice(&crc.to_be_bytes());
        check_entry(&mended.into(), group);
    }
}

fn check_entry(data: &Bytes, group: GroupId) {
    let raft = eraftpb::Entry { term: 3, index: 9, data: data.clone(), ..Default::default() };
    let rows = entry::rows(&raft, group);
    let Ok((read, bodies)) = entry::decode(data, group, 9) else { return };
    let (header, kept) = rows.expect("an entry that can be read has rows");
    assert_eq!(kept, bodies);
    if read.commands.bodies() != bodies.len() {
        let mut stripped = raft.clone();
        entry::strip(&mut stripped, group);
        assert_eq!(stripped.data, raft.data, "only an entry for a witness lacks bodies");
        return;
    }
    let again = entry::from_rows(&header, group, 9, |at| Ok(kept.get(usize::from(at)).cloned()));
    let again = again.expect("rows that were just made");
    assert_eq!((again.term, again.index), (3, 9));
    assert_eq!(entry::decode(&again.data, group, 9).ok(), Some((read.clone(), bodies.clone())));
    let messages: Result<Vec<Bytes>, _> = bodies.iter().map(whole_body).collect();
    // The command says of each body whether it has a head. A bent one may lie.
    let is_true = bodies.iter().map(body::has_head).eq(read.commands.heads());
    if let Ok(messages) = messages
        && is_true
    {
        let again = entry::encode(read.stamp_ms, read.engine_version, &read.commands, &read.calls, &messages);
        let (same, again) = entry::decode(&again.into(), group, 9).expect("what was written");
        assert_eq!((same.stamp_ms, same.commands, again), (read.stamp_ms, read.commands, bodies));
    }
}

/// What the sender gave, where a row is whole and of the format that its command says.
fn whole_body(row: &Bytes) -> Result<Bytes, StoreError> {
    body::read(row.clone(), &|| "a body".into()).map(|_| row.slice(body::PREFIX..))
}

fn message_body(input: &[u8]) {
    let row = Bytes::copy_from_slice(input);
    if let Ok(message) = body::read(row.clone(), &|| "a body".into()) {
        assert!(message.head.len() + message.text.len() < row.len());
    }
    // The checksum would keep all that is bent away from the head.
    for head in [input, input.get(body::PREFIX + 4..).unwrap_or_default()] {
        if let Ok(read) = MessageHead::decode(head) {
            assert_eq!(MessageHead::decode(&read.encode()), Ok(read));
        }
    }
}

/// The first byte says which of the two rows it is.
fn progresses() -> Vec<Vec<u8>> {
    let progress = Progress {
        incarnation: 2,
        clean_from: 1,
        applied: LogId { index: 1 << 40, term: 7 },
        truncated: LogId { index: 5, term: 6 },
        spans: Default::default(),
        roles: crate::membership::roles::Roles::decode(&mut cmq_engine::codec::Reader::new(
            &[2, 3, 1, 9, 4, 2, 11],
            "",
        ))
        .expect("they are right"),
        chore: Some(log::Chore::Fetch(cmq_engine::message::BodyRef { index: 7, position: 3 })),
        members: ConfState {
            voters: vec![1, 2, u64::MAX],
            learners: vec![3],
            voters_outgoing: vec![1],
            learners_next: vec![2],
            auto_leave: true,
            ..ConfState::default()
        },
    };
    let state = HardState { term: 9, vote: 2, commit: 1 << 33, ..HardState::default() };
    vec![[&[0], &progress.encode()[..]].concat(), [&[1], &log::encode_hard_state(&state)[..]].concat()]
}

fn log_progress(input: &[u8]) {
    let Some((kind, row)) = input.split_first() else { return };
    _ = crate::integrity::tails::Tails::decode(row);
    if kind % 2 == 0 {
        if let Ok(progress) = Progress::decode(row) {
            assert!(progress.members.voters.len() <= row.len());
            assert_eq!(Progress::decode(&progress.encode()), Ok(progress));
        }
    } else if let Ok(state) = log::decode_hard_state(row) {
        assert_eq!(log::decode_hard_state(&log::encode_hard_state(&state)), Ok(state));
    }
}
