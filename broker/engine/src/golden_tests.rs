//! The stored bytes of every command and spare value, compared with the files in `tests/golden`.
//!
//! When a type changes, a case is written anew and keeps its name and its bytes. So cases use literals, and no default or limit that may
//! change. The fields of a case differ from each other, so that a swap shows.

mod catalogue;
mod file;
mod shard;
mod spare_values;

use std::fmt::Debug;

use crate::attributes::{
    DeadLetterPolicy, DeadLetterRule, GroupLimits, QueueAttributes, QueueId, QueueKind, QueueSettings,
    RetryBackoff,
};
use crate::codec::{DecodeError, Reader, Writer};
use crate::version::EngineVersion;

type Cases<T> = Vec<(&'static str, T)>;

fn check<T: Debug + PartialEq>(
    name: &str,
    cases: &[(&str, T)],
    encode: impl Fn(&T, &mut Writer),
    decode: impl Fn(&mut Reader<'_>) -> Result<T, DecodeError>,
) {
    let write = |value: &T| {
        let mut out = Writer::default();
        encode(value, &mut out);
        out.bytes
    };
    let read = |bytes: &[u8]| {
        let mut from = Reader::new(bytes, "a golden line");
        decode(&mut from).and_then(|value| from.end().map(|()| value))
    };
    file::check(name, cases, write, read);
}

/// Puts each case into the command that carries it.
fn within<Part, Whole>(cases: Cases<Part>, wrap: impl Fn(Part) -> Whole) -> Cases<Whole> {
    cases.into_iter().map(|(name, part)| (name, wrap(part))).collect()
}

fn version() -> EngineVersion {
    EngineVersion { number: 5, program: "0.5.0".into() }
}

fn attributes() -> QueueAttributes {
    QueueAttributes {
        kind: QueueKind::Standard,
        content_based_deduplication: false,
        dead_letter: Some(DeadLetterPolicy {
            queue: QueueId(213),
            rule: DeadLetterRule::MaxReceiveCount(214),
        }),
        closed: false,
        is_relay: false,
        is_archive: false,
        settings: QueueSettings {
            delay_seconds: 201,
            visibility_timeout_seconds: 202,
            retry_backoff: Some(RetryBackoff { min_seconds: 203, max_seconds: 204 }),
            retention_seconds: 20_005,
            rewind_seconds: 206,
            polling_wait_seconds: 27,
            max_message_bytes: 2_008,
            max_messages: 2_000_009,
            max_in_flight: 210,
            receives_per_second: None,
            groups: Some(GroupLimits { max_in_flight: 211 }),
            max_delayed: 212,
            paused: false,
        },
    }
}
