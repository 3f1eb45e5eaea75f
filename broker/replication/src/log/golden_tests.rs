//! The stored bytes of whole entries and of each extension, compared with the files in `tests/golden`. The engine has those of each command.

#[path = "../../../engine/src/golden_tests/file.rs"]
mod file;

use bytes::Bytes;
use cmq_engine::attributes::QueueId;
use cmq_engine::catalogue::{CatalogueCommand, TrashCommand};
use cmq_engine::command::{Command, NewMessage, Origin};
use cmq_engine::disposition::Disposition;
use cmq_engine::head::{Attribute, AttributeValue, MessageHead};
use cmq_engine::message::{BodyRef, DeliveryId, LaneId, QueueEpoch};
use cmq_engine::outcome::Delivery;
use cmq_storage::StoreError;

use super::entry::{self, Commands, Entry};
use crate::GroupId;
use crate::bodies::body::{self, Message};
use crate::requests::forwarder::CallId;
use file::cases;

const CALLS: [CallId; 2] = [CallId { node: 201, number: 5_000_000_202 }, CallId { node: 203, number: 204 }];

/// All that an entry holds.
#[derive(Debug, PartialEq)]
struct Whole {
    entry: Entry,
    bodies: Vec<Bytes>,
}

impl Whole {
    fn of(commands: Commands) -> Self {
        let calls = (0..).zip(CALLS).take(commands.len()).collect();
        let entry = Entry {
            stamp_ms: 1_700_000_000_205,
            engine_version: 4,
            commands,
            calls,
            dispositions: Vec::new(),
            operations: Vec::new(),
        };
        Self { entry, bodies: Vec::new() }
    }

    fn commands(&self) -> &Commands {
        &self.entry.commands
    }

    fn encode(&self) -> Vec<u8> {
        // A new field does not compile here. Give it a case.
        let Entry { stamp_ms, engine_version, commands, calls, dispositions, operations } = &self.entry;
        if !dispositions.is_empty() {
            entry::encode_dispositions(*stamp_ms, *engine_version, dispositions)
        } else if !operations.is_empty() {
            entry::encode_operations(*stamp_ms, *engine_version, operations)
        } else {
            entry::encode(*stamp_ms, *engine_version, commands, calls, &self.bodies)
        }
    }

    fn decode(bytes: &[u8], group: GroupId) -> Result<Self, StoreError> {
        let (entry, rows) = entry::decode(&Bytes::copy_from_slice(bytes), group, 1)?;
        rows.iter().try_for_each(|row| body::check(row, &String::new))?;
        let bodies = rows.iter().map(|row| row.slice(body::PREFIX..)).collect();
        Ok(Self { entry, bodies })
    }
}

fn sends() -> Whole {
    let attribute = |name: &str, data_type: &str, value| Attribute {
        name: name.into(),
        data_type: data_type.into(),
        value,
    };
    let head = MessageHead {
        attributes: vec![
            attribute("colour", "String", AttributeValue::Text("blue".into())),
            attribute("key", "Binary", AttributeValue::Binary(vec![0xfe_u8, 0xff].into())),
        ],
        group: Some("group".into()),
        deduplication_id: Some("id".into()),
        sender: Some("sender".into()),
        tags: vec!["tag".into()],
        trace: Some("trace".into()),
        first_sent_ms: None,
    };
    let message = |bytes, has_head| NewMessage {
        bytes,
        delay_ms: None,
        group: None,
        has_head,
        origin: Origin::Client { priority: 0, deduplication: None },
    };
    let send = Command::Send { queue: QueueId(301), messages: vec![message(5, false), message(6, true)] };
    let bodies = vec![Bytes::from_static(b"plain"), Message::with_head(&head, b"headed")];
    Whole { bodies, ..Whole::of(Commands::Shard(vec![Command::Expire, send])) }
}

fn dispositions() -> Whole {
    let queue = QueueEpoch { queue: QueueId(401), epoch: 402 };
    let release = |sequence| {
        Disposition::release(&Delivery {
            id: DeliveryId { queue, lane: LaneId(403), sequence, generation: 404 },
            body: BodyRef { index: 405, position: 406 },
            bytes: 407,
            sent_ms: 408,
            first_received_ms: 409,
            visible_again_ms: 410,
            receive_count: 411,
            dead_letter: None,
        })
    };
    let mut whole = Whole::of(Commands::Shard(Vec::new()));
    whole.entry.dispositions = vec![release(412), release(413)];
    whole
}

fn changes() -> Whole {
    let purge = CatalogueCommand::Purge { name: "orders".into(), wait_ms: 501 };
    Whole::of(Commands::Catalogue(vec![purge, CatalogueCommand::SetReplicationFactor(3)]))
}

fn operations() -> Whole {
    let mut whole = Whole::of(Commands::Catalogue(Vec::new()));
    whole.entry.operations = vec![
        (CALLS[0], CatalogueCommand::Trash(TrashCommand::Erase { id: 601 })),
        (CALLS[1], CatalogueCommand::KeepDeadCopies(QueueId(602))),
    ];
    whole
}

#[test]
fn entries_keep_their_bytes() {
    let all = cases! {
        by Whole::commands,
        "commands": Commands::Shard(_) => sends(),
        "dispositions": Commands::Shard(_) => dispositions(),
        "commands": Commands::Catalogue(_) => changes(),
        "operations": Commands::Catalogue(_) => operations(),
    };
    // The bytes do not say of which group they are.
    let (shard, catalogue): (Vec<_>, Vec<_>) =
        all.into_iter().partition(|(_, whole)| matches!(whole.commands(), Commands::Shard(_)));
    file::check("shard-entries", &shard, Whole::encode, |bytes| Whole::decode(bytes, GroupId(2)));
    file::check("catalogue-entries", &catalogue, Whole::encode, |bytes| {
        Whole::decode(bytes, GroupId::CATALOGUE)
    });
}
