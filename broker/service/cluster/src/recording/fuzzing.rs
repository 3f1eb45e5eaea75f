//! Fuzz targets for the notes and the consumers in the gossip of another broker.

use cmq_base::fuzzing::Target;
use cmq_engine::attributes::QueueId;

use super::caller::{self, CallerName};
use super::consumers::{Consumers, QUEUE_ROWS_MAX};
use super::record::{Chunk, Kind, Record, records};

/// Reads the notes of another broker, and checks that they survive being stored.
pub const NOTES: Target = Target { name: "gossip_notes", run: notes, seeds: note_seeds };
/// Merges the rows of another broker, and checks that their limit holds.
pub const CONSUMERS: Target = Target { name: "gossip_consumers", run: consumers, seeds: consumer_seeds };

const QUEUE: QueueId = QueueId(5);

fn notes(input: &[u8]) {
    let (read, mut chunk) = (Vec::from_iter(records(input)), Chunk::default());
    read.iter().for_each(|note| chunk.push(note));
    assert_eq!(records(chunk.bytes()).count(), read.len());
    for (stored, note) in records(chunk.bytes()).zip(read) {
        assert!(note.text.starts_with(stored.text), "a long text is cut");
        assert_eq!(Record { text: note.text, ..stored }, note);
        _ = caller::shown(note.caller);
    }
}

fn note_seeds() -> Vec<Vec<u8>> {
    let (worker, mut chunk) = (worker(), Chunk::default());
    let note = Record { caller: worker.bytes(), ..Record::new(Kind::ReceiveCall, QUEUE, 1) };
    chunk.push(&Record { delivery: 7, ..note });
    chunk.push(&Record { kind: Kind::PushFailed, text: "timeout", ..note });
    vec![chunk.bytes().to_vec()]
}

fn consumers(input: &[u8]) {
    let consumers = Consumers::default();
    _ = consumers.merge(2, input);
    let rows = consumers.rows(QUEUE);
    assert!(rows.len() <= QUEUE_ROWS_MAX + 1, "further callers share a row");
    for (caller, _) in rows {
        _ = (caller::shown(caller.bytes()), caller.program(), caller.traced_bytes());
    }
    consumers.expire(u64::MAX);
}

fn consumer_seeds() -> Vec<Vec<u8>> {
    let consumers = Consumers::default();
    consumers.update(QUEUE, worker(), 1, |row| row.receive(7, 30));
    vec![consumers.take_unsent()]
}

fn worker() -> CallerName {
    CallerName::new(Some("shop/web"), Some("web-1"), Some([127, 0, 0, 1].into()))
}
