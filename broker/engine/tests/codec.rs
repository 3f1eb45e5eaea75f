//! Bytes of entries and rows: what is written is read again, and no bytes whatever make a reader panic or allocate much.

use cmq_engine::attributes::{
    AttributesPatch, DeadLetterChange, DeadLetterPolicy, DeadLetterRule, DeduplicationScope, GroupLimits,
    QueueAttributes, QueueId, QueueKind, QueueSettings, RetryBackoff,
};
use cmq_engine::catalogue::{
    Catalogue, CatalogueCommand, Change, DeletionPolicy, Growth, Labels, Member, ObjectRef, Owner, PutMode,
    Realm, Redrive, Rewind,
};
use cmq_engine::chunk::{Chunk, ChunkKey, Pages};
use cmq_engine::codec::{Reader, Writer};
use cmq_engine::command::{Command, NewMessage, Origin, StaleHandle};
use cmq_engine::head::{ATTRIBUTES_MAX, Attribute, AttributeValue, MessageHead, TAGS_MAX};
use cmq_engine::limits::{ENTRY_BODIES_MAX, LOG_INDEX_MAX, PRIORITY_MAX, REWINDS_MAX, TAKE_MESSAGES_MAX};
use cmq_engine::message::{BodyRef, DeliveryId, LaneId, QueueEpoch};
use cmq_engine::row::RowKey;
use cmq_engine::shard::{RedriveProgress, Shard};
use cmq_engine::take::{Chosen, Fate};
use cmq_engine::version::EngineVersion;
use proptest::prelude::*;

fn attributes() -> impl Strategy<Value = QueueAttributes> {
    let kind = prop_oneof![
        Just(QueueKind::Standard),
        Just(QueueKind::Fifo { deduplication: DeduplicationScope::Queue }),
        Just(QueueKind::Fifo { deduplication: DeduplicationScope::MessageGroup }),
    ];
    let rule = prop_oneof![
        any::<u32>().prop_map(DeadLetterRule::MaxReceiveCount),
        any::<u32>().prop_map(DeadLetterRule::MaxTimeToLiveSeconds),
    ];
    let dead_letter = prop::option::of((any::<u32>(), rule));
    (kind, any::<[bool; 2]>(), any::<[u32; 8]>(), any::<u64>(), dead_letter).prop_map(
        |(kind, [content_based_deduplication, closed], numbers, max_messages, dead_letter)| QueueAttributes {
            kind,
            content_based_deduplication,
            dead_letter: dead_letter.map(|(queue, rule)| DeadLetterPolicy { queue: QueueId(queue), rule }),
            closed,
            is_relay: !closed && numbers[5] > numbers[6],
            is_archive: !closed && numbers[5] > numbers[6] && numbers[0] > numbers[1],
            settings: QueueSettings {
                delay_seconds: numbers[0],
                visibility_timeout_seconds: numbers[1],
                retention_seconds: numbers[2],
                rewind_seconds: numbers[3],
                polling_wait_seconds: numbers[4],
                max_message_bytes: numbers[5],
                max_in_flight: numbers[6],
                max_delayed: numbers[7],
                max_messages,
                receives_per_second: (numbers[0] > numbers[1]).then_some(numbers[7]),
                paused: numbers[3] > numbers[4],
                groups: closed
                    .then_some(numbers[2])
                    .filter(|limit| *limit < u32::MAX)
                    .map(|max_in_flight| GroupLimits { max_in_flight }),
                retry_backoff: closed
                    .then_some(RetryBackoff { min_seconds: numbers[0], max_seconds: numbers[1] }),
            },
        },
    )
}

fn text() -> impl Strategy<Value = Box<str>> {
    "\\PC{0,12}".prop_map(Into::into)
}

fn message() -> impl Strategy<Value = NewMessage> {
    let numbers = any::<(u32, Option<u64>, Option<u128>, bool)>();
    (numbers, prop::option::of(text()), 0..=PRIORITY_MAX).prop_map(
        |((bytes, delay_ms, deduplication, has_head), group, priority)| NewMessage {
            bytes,
            delay_ms,
            group,
            has_head,
            origin: Origin::Client { priority, deduplication },
        },
    )
}

fn delivery() -> impl Strategy<Value = DeliveryId> {
    any::<(u32, u32, u64, u64, u32)>().prop_map(|(queue, epoch, lane, sequence, generation)| DeliveryId {
        queue: QueueEpoch { queue: QueueId(queue), epoch },
        lane: LaneId(lane),
        sequence,
        generation,
    })
}

fn stale_handle() -> impl Strategy<Value = StaleHandle> {
    prop_oneof![Just(StaleHandle::Refuse), Just(StaleHandle::Accept)]
}

fn take() -> impl Strategy<Value = Command> {
    let plain = vec![Fate::Discard, Fate::Erase, Fate::Finish, Fate::FinishIfReady, Fate::MakeReady];
    let fate = prop_oneof![
        prop::sample::select(plain),
        any::<Option<u32>>().prop_map(|to| Fate::Move(to.map(QueueId)))
    ];
    let chosen = (delivery(), 0..=LOG_INDEX_MAX, 0..ENTRY_BODIES_MAX as u16, prop::option::of(text()))
        .prop_map(|(DeliveryId { lane, sequence, generation, .. }, index, position, group)| Chosen {
            lane,
            sequence,
            generation,
            body: BodyRef { index, position },
            group,
        });
    (delivery(), fate, prop::collection::vec(chosen, 0..20))
        .prop_map(|(DeliveryId { queue, .. }, fate, messages)| Command::Take { queue, fate, messages })
}

fn command() -> impl Strategy<Value = Command> {
    let rewind = any::<(u64, u64)>().prop_map(|(number, start_ms)| Rewind { number, start_ms });
    let redrive = prop::option::of(any::<(u64, Option<u32>, [bool; 2], u64, Option<u16>, u16)>().prop_map(
        |(number, target, [is_by_owner, is_stopped], started_ms, rate, shards)| Redrive {
            number: number.max(1),
            target: target.map(QueueId),
            is_by_owner,
            is_stopped,
            started_ms,
            rate,
            shards,
        },
    ));
    let change = prop_oneof![
        (any::<(u32, u32)>(), prop::collection::vec(rewind, 0..=REWINDS_MAX), redrive, attributes())
            .prop_map(|((queue, epoch), rewinds, redrive, attributes)| {
                Change::Put { queue: QueueId(queue), epoch, rewinds, redrive, attributes }
            }),
        any::<u32>().prop_map(|queue| Change::Remove { queue: QueueId(queue) }),
    ];
    prop_oneof![
        (any::<u64>(), any::<bool>(), prop::collection::vec(change, 0..5)).prop_map(
            |(revision, is_complete, changes)| Command::Catalogue { revision, is_complete, changes }
        ),
        (any::<u32>(), prop::collection::vec(message(), 0..20))
            .prop_map(|(queue, messages)| Command::Send { queue: QueueId(queue), messages }),
        any::<(u32, u16, u32, Option<u64>, Option<u128>)>().prop_map(
            |(queue, max, max_bytes, visibility_ms, attempt)| {
                Command::Receive { queue: QueueId(queue), max, max_bytes, visibility_ms, attempt }
            }
        ),
        (prop::collection::vec(delivery(), 0..20), stale_handle())
            .prop_map(|(deliveries, stale)| Command::Delete { deliveries, stale }),
        (prop::collection::vec((delivery(), any::<u64>()), 0..20), stale_handle())
            .prop_map(|(deliveries, stale)| Command::ChangeVisibility { deliveries, stale }),
        (delivery(), stale_handle(), any::<u32>(), message(), any::<u64>()).prop_map(
            |(finished, stale, queue, message, content)| {
                Command::CompleteAndSend { finished, stale, queue: QueueId(queue), message, content }
            }
        ),
        Just(Command::Expire),
        take(),
        any::<u32>().prop_map(|seconds| Command::KeepTrash { seconds }),
        engine_version().prop_map(Command::Raise),
        delivery().prop_map(|message| Command::Remove { message }),
        delivery().prop_map(|message| Command::Return { message }),
        (delivery(), any::<Option<u32>>())
            .prop_map(|(message, target)| Command::Redrive { message, target: target.map(QueueId) }),
    ]
}

fn engine_version() -> impl Strategy<Value = EngineVersion> {
    (any::<u32>(), text()).prop_map(|(number, program)| EngineVersion { number, program })
}

fn object() -> impl Strategy<Value = ObjectRef> {
    let realm = prop_oneof![Just(Realm::Manifests), Just(Realm::Cluster)];
    (realm, text(), text()).prop_map(|(realm, namespace, name)| ObjectRef { realm, namespace, name })
}

fn owner() -> impl Strategy<Value = Owner> {
    let deletion = prop_oneof![
        Just(DeletionPolicy::Retain),
        Just(DeletionPolicy::Delete),
        Just(DeletionPolicy::DeleteIfEmpty)
    ];
    (object(), deletion).prop_map(|(object, deletion)| Owner { object, deletion })
}

fn catalogue_command() -> impl Strategy<Value = CatalogueCommand> {
    let mode = prop_oneof![Just(PutMode::Create), Just(PutMode::Update), Just(PutMode::Declare)];
    let member = || {
        (any::<(u8, u128)>(), text(), text()).prop_map(|((slot, volume), address, zone)| Member {
            slot,
            volume,
            address,
            zone,
        })
    };
    let members = || prop::collection::vec(member(), 0..4);
    let labels = prop::collection::vec((text(), text()), 0..4).prop_map(Labels::from_iter);
    let changes = prop::collection::vec((text(), prop::option::of(text())), 0..4);
    let put = (
        text(),
        mode,
        attributes(),
        labels,
        prop::option::of(text()),
        prop::option::of(owner()),
        any::<u64>(),
    );
    prop_oneof![
        engine_version().prop_map(CatalogueCommand::Raise),
        (any::<(u128, [u8; 32])>(), members()).prop_map(|((cluster_id, handle_key), members)| {
            CatalogueCommand::Found { cluster_id, handle_key, members }
        }),
        members().prop_map(|members| CatalogueCommand::SetMembers { members }),
        any::<u8>().prop_map(CatalogueCommand::SetReplicationFactor),
        (1..512_u16, any::<Vec<u64>>(), any::<Vec<u64>>()).prop_map(|(shards, voters, learners)| {
            CatalogueCommand::Grow(Growth { shards, voters, learners })
        }),
        (any::<u64>(), any::<u128>())
            .prop_map(|(node, volume)| CatalogueCommand::ReplaceVolume { node, volume }),
        put.prop_map(|(name, mode, attributes, labels, dead_letter_queue, owner, recreate_wait_ms)| {
            CatalogueCommand::Put {
                name,
                mode,
                attributes,
                labels,
                dead_letter_queue,
                sources_max: 300,
                owner,
                recreate_wait_ms,
            }
        }),
        (text(), patch(), changes).prop_map(|(name, patch, labels)| CatalogueCommand::Patch {
            sources_max: 300,
            revision: labels.len().checked_sub(1).map(|some| some as u64),
            name,
            patch,
            labels
        }),
        (text(), any::<bool>()).prop_map(|(name, unbinds)| CatalogueCommand::Delete { name, unbinds }),
        (text(), any::<u64>()).prop_map(|(name, wait_ms)| CatalogueCommand::Purge { name, wait_ms }),
        (text(), any::<u64>()).prop_map(|(name, start_ms)| CatalogueCommand::Rewind { name, start_ms }),
        (text(), prop::option::of(text()), any::<(Option<u16>, u16)>(), prop::option::of(any::<u64>()))
            .prop_map(|(name, target, (rate, shards), ended)| CatalogueCommand::Redrive {
                name,
                target,
                rate,
                shards,
                ended: ended.map(|moved| RedriveProgress { moved, ..RedriveProgress::default() }),
            }),
        (text(), any::<u64>()).prop_map(|(name, number)| CatalogueCommand::StopRedrive { name, number }),
        (text(), owner(), any::<u64>()).prop_map(|(name, owner, revision)| CatalogueCommand::Withdraw {
            name,
            owner,
            revision
        }),
        (text(), any::<u64>()).prop_map(|(name, revision)| CatalogueCommand::DeleteClosed { name, revision }),
    ]
}

fn patch() -> impl Strategy<Value = AttributesPatch> {
    let rule = prop_oneof![
        any::<u32>().prop_map(DeadLetterRule::MaxReceiveCount),
        any::<u32>().prop_map(DeadLetterRule::MaxTimeToLiveSeconds),
    ];
    let dead_letter = prop_oneof![
        Just(DeadLetterChange::Keep),
        Just(DeadLetterChange::Unbind),
        (text(), rule).prop_map(|(queue, rule)| DeadLetterChange::Bind { queue, rule }),
    ];
    (any::<[Option<u32>; 6]>(), any::<(Option<u64>, Option<bool>, Option<bool>)>(), dead_letter).prop_map(
        |(values, (max_messages, content_based_deduplication, is_by_group), dead_letter)| {
            let scopes = [DeduplicationScope::Queue, DeduplicationScope::MessageGroup];
            let [delay, hidden, retention, rewind, wait, bytes] = values;
            AttributesPatch {
                deduplication_scope: is_by_group.map(|is_by_group| scopes[usize::from(is_by_group)]),
                content_based_deduplication,
                delay_seconds: delay,
                visibility_timeout_seconds: hidden,
                retention_seconds: retention,
                rewind_seconds: rewind,
                polling_wait_seconds: wait,
                max_message_bytes: bytes,
                max_messages,
                dead_letter,
            }
        },
    )
}

fn head() -> impl Strategy<Value = MessageHead> {
    let value = prop_oneof![
        text().prop_map(AttributeValue::Text),
        prop::collection::vec(any::<u8>(), 0..20).prop_map(|bytes| AttributeValue::Binary(bytes.into())),
    ];
    let attribute =
        (text(), text(), value).prop_map(|(name, data_type, value)| Attribute { name, data_type, value });
    let attributes = prop::collection::vec(attribute, 0..=ATTRIBUTES_MAX);
    let tags = prop::collection::vec(text(), 0..=TAGS_MAX);
    let option = || prop::option::of(text());
    (attributes, option(), option(), option(), tags, option(), any::<Option<u64>>()).prop_map(
        |(attributes, group, deduplication_id, sender, tags, trace, first_sent_ms)| MessageHead {
            attributes,
            group,
            deduplication_id,
            sender,
            tags,
            trace,
            first_sent_ms,
        },
    )
}

fn row_key() -> impl Strategy<Value = RowKey> {
    any::<(u8, u32, u32, u64, u64)>().prop_map(|(kind, queue, epoch, lane, number)| {
        let (queue, lane) = (QueueEpoch { queue: QueueId(queue), epoch }, LaneId(lane));
        match kind % 6 {
            0 => RowKey::Machine,
            1 => RowKey::Queue(queue),
            2 => RowKey::Lane(queue, lane),
            3 => RowKey::Records(queue, lane, number),
            4 if number % 2 == 0 => RowKey::DeduplicationBlock(queue, lane.0),
            4 => RowKey::Deduplication(queue, u128::from(lane.0) << 64 | u128::from(number)),
            _ => RowKey::Chunk(ChunkKey { queue, lane, number }),
        }
    })
}

fn encoded(key: &RowKey) -> Vec<u8> {
    let mut bytes = Vec::new();
    key.encode(&mut bytes);
    bytes
}

/// The rows of a shard in which every kind of row and record occurs.
fn busy_shard() -> Vec<(RowKey, Vec<u8>)> {
    let mut shard = Shard::default();
    let fifo = QueueKind::Fifo { deduplication: DeduplicationScope::Queue };
    let put = |queue, kind, delay_seconds| Change::Put {
        queue: QueueId(queue),
        epoch: 0,
        rewinds: Vec::new(),
        redrive: None,
        attributes: QueueAttributes {
            kind,
            settings: QueueSettings { delay_seconds, ..QueueSettings::default() },
            ..QueueAttributes::default()
        },
    };
    // What goes back to it moves behind younger ones in the first.
    let rule = DeadLetterRule::MaxReceiveCount(1);
    let source = Change::Put {
        queue: QueueId(4),
        epoch: 0,
        rewinds: Vec::new(),
        redrive: None,
        attributes: QueueAttributes {
            dead_letter: Some(DeadLetterPolicy { queue: QueueId(1), rule }),
            ..QueueAttributes::default()
        },
    };
    let changes =
        vec![put(1, QueueKind::Standard, 0), put(2, fifo, 2), put(3, QueueKind::Standard, 0), source];
    let message = |at: u32| NewMessage {
        bytes: at,
        delay_ms: at.is_multiple_of(3).then_some(u64::from(at % 2) * 1_000),
        group: (at % 5 > 1).then(|| format!("group {}", at % 4).into()),
        has_head: at.is_multiple_of(11),
        origin: Origin::Client {
            priority: (at % 10) as u8,
            deduplication: at.is_multiple_of(7).then_some(u128::from(at)),
        },
    };
    let send = |queue| Command::Send { queue: QueueId(queue), messages: (0..900).map(message).collect() };
    let receive = |queue| Command::Receive {
        queue: QueueId(queue),
        max: 16,
        max_bytes: u32::MAX,
        visibility_ms: Some(5_000),
        attempt: None,
    };
    let removal = Command::Catalogue {
        revision: 2,
        is_complete: false,
        changes: vec![Change::Remove { queue: QueueId(3) }],
    };
    // Every second message of the last send, which leaves holes and fills a trash lane.
    let chosen = |at: u16| Chosen {
        lane: LaneId(0),
        sequence: at.into(),
        generation: 0,
        body: BodyRef { index: 15, position: at },
        group: None,
    };
    let (queue, messages) =
        (QueueEpoch { queue: QueueId(5), epoch: 0 }, (1..700).step_by(2).map(chosen).collect());
    let plain = NewMessage { delay_ms: None, ..message(10) };
    let later =
        Command::Catalogue { revision: 3, is_complete: false, changes: vec![put(5, QueueKind::Standard, 0)] };
    let steps = [
        (0, Command::Catalogue { revision: 1, is_complete: true, changes }),
        (5, send(4)),
        (6, receive(4)),
        (10, send(1)),
        (20, send(2)),
        (30, send(3)),
        (40, receive(1)),
        (1_500, receive(2)),
        (2_100, receive(2)),
        (8_000, receive(4)),
        (9_000, receive(1)),
        (9_010, removal),
        (9_020, Command::Raise(EngineVersion { number: 6, program: "test".into() })),
        (9_030, later),
        (9_040, Command::Send { queue: queue.queue, messages: vec![plain; 700] }),
        (9_050, Command::KeepTrash { seconds: 60 }),
        (9_060, Command::Take { queue, fate: Fate::Discard, messages }),
    ];
    let mut chunks = Vec::new();
    for (index, (stamp_ms, command)) in (1..).zip(&steps) {
        let mut pages = Pages::default();
        for key in shard.prefetch(command, *stamp_ms) {
            let found = chunks.iter().find(|(closed, _)| *closed == key);
            let (_, row): &(ChunkKey, Vec<u8>) = found.expect("a chunk that was closed");
            pages.insert(key, Chunk::decode(row).expect("a chunk row that was just made").into());
        }
        let (_, effects) = shard.apply(command, BodyRef { index, position: 0 }, &pages);
        chunks.extend(effects.closed_chunks);
    }
    assert_eq!(shard.trash_lanes(queue).discarded, 350);
    shard.export()
}

/// Restores what it can, and looks at all of it.
fn restore_and_look<'a>(rows: impl Iterator<Item = (&'a RowKey, &'a [u8])>) {
    let mut shard = Shard::default();
    for (key, row) in rows {
        _ = shard.restore(key, row);
    }
    shard.finish_restore();
    for queue in Vec::from_iter(shard.queues()) {
        assert!(shard.counts(queue).is_some());
    }
    assert!(!shard.export().is_empty());
}

proptest! {
    #![proptest_config(ProptestConfig { failure_persistence: None, ..ProptestConfig::with_cases(300) })]

    #[test]
    fn commands_come_back(command in command()) {
        let mut out = Writer::default();
        command.encode(&mut out);
        let mut from = Reader::new(&out.bytes, "a command");
        prop_assert_eq!(Command::decode(&mut from).unwrap(), command);
        prop_assert!(from.is_empty());
        // No beginning of it is taken for the whole.
        for end in 0..out.bytes.len() {
            prop_assert!(Command::decode(&mut Reader::new(&out.bytes[..end], "a command")).is_err());
        }
    }

    #[test]
    fn catalogue_commands_come_back(command in catalogue_command()) {
        let mut out = Writer::default();
        command.encode(&mut out);
        let mut from = Reader::new(&out.bytes, "a command");
        prop_assert_eq!(CatalogueCommand::decode(&mut from).unwrap(), command);
        prop_assert!(from.is_empty());
        for end in 0..out.bytes.len() {
            prop_assert!(CatalogueCommand::decode(&mut Reader::new(&out.bytes[..end], "a command")).is_err());
        }
    }

    #[test]
    fn heads_come_back(head in head()) {
        let bytes = head.encode();
        prop_assert_eq!(MessageHead::decode(&bytes).unwrap(), head);
        for end in 0..bytes.len() {
            prop_assert!(MessageHead::decode(&bytes[..end]).is_err());
        }
    }

    #[test]
    fn row_keys_come_back_in_their_order(one in row_key(), other in row_key()) {
        prop_assert_eq!(RowKey::decode(&encoded(&one)).unwrap(), one);
        prop_assert_eq!(encoded(&one).cmp(&encoded(&other)), one.cmp(&other));
        prop_assert!(RowKey::decode(&encoded(&one)[1..]).is_err());
        prop_assert!(RowKey::decode(&[encoded(&one), vec![0]].concat()).is_err());
    }

    #[test]
    fn body_numbers_keep_the_order(one in (0..=LOG_INDEX_MAX, 0..ENTRY_BODIES_MAX as u16), other in (0..=LOG_INDEX_MAX, 0..ENTRY_BODIES_MAX as u16)) {
        let [one, other] = [one, other].map(|(index, position)| BodyRef { index, position });
        prop_assert_eq!(BodyRef::unpacked(one.packed()), one);
        prop_assert_eq!(one.packed().cmp(&other.packed()), one.cmp(&other));
        prop_assert!(one.packed() < 1 << 54);
    }

    #[test]
    fn integers_come_back(value: u64, base: u64, number: Option<u64>) {
        let mut out = Writer::default();
        out.int(value).delta(value, base).int_option(number);
        let mut from = Reader::new(&out.bytes, "integers");
        prop_assert_eq!(from.int().unwrap(), value);
        prop_assert_eq!(from.delta(base).unwrap(), value);
        prop_assert_eq!(from.int_option().unwrap(), number);
        prop_assert!(from.end().is_ok());
    }

    #[test]
    fn any_bytes_are_refused_or_read(bytes in prop::collection::vec(any::<u8>(), 0..200), key in row_key()) {
        _ = Command::decode(&mut Reader::new(&bytes, "a command"));
        _ = CatalogueCommand::decode(&mut Reader::new(&bytes, "a command"));
        _ = RowKey::decode(&bytes);
        // Behind the format byte that all rows have in common, so that more than that byte is read.
        let row = [&[1], bytes.as_slice()].concat();
        _ = Chunk::decode(&row);
        _ = Catalogue::default().restore(&key, &row);
        restore_and_look([(&RowKey::Machine, row.as_slice()), (&key, row.as_slice())].into_iter());
    }
}

#[test]
fn damaged_rows_are_refused_or_read() {
    let rows = busy_shard();
    let kinds: std::collections::BTreeSet<u8> = rows.iter().map(|(key, _)| encoded(key)[0]).collect();
    assert_eq!(Vec::from_iter(kinds), [1, 2, 3, 4, 5], "every kind of row that a restore reads");
    let mut random = 1_u64;
    for _ in 0..1_000 {
        random = random.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
        let mut damaged = rows.clone();
        let at = (random >> 33) as usize % damaged.len();
        let row = &mut damaged[at].1;
        let byte = (random >> 20) as usize % row.len();
        match random >> 62 {
            0 => row.truncate(byte),
            1 => row[byte] = 0xff,
            2 => row[byte] ^= 1 << (random >> 50 & 7),
            _ => row.insert(byte, (random >> 40) as u8),
        }
        restore_and_look(damaged.iter().map(|(key, row)| (key, row.as_slice())));
    }
}

#[test]
fn a_take_costs_a_few_bytes_a_message_and_has_a_limit() {
    let chosen = |at: u64| Chosen {
        lane: LaneId(70_000),
        sequence: 5_000_000_000 + 3 * at,
        generation: 0,
        body: BodyRef { index: 9_000_000_000 + at, position: 0 },
        group: None,
    };
    for (count, is_taken) in [(TAKE_MESSAGES_MAX, true), (TAKE_MESSAGES_MAX + 1, false)] {
        let (queue, mut out) = (QueueEpoch { queue: QueueId(1), epoch: 0 }, Writer::default());
        Command::Take { queue, fate: Fate::Erase, messages: (0..count as u64).map(chosen).collect() }
            .encode(&mut out);
        assert!(out.bytes.len() <= 12 * count, "{} bytes", out.bytes.len());
        assert_eq!(Command::decode(&mut Reader::new(&out.bytes, "a command")).is_ok(), is_taken);
    }
}

#[test]
fn counts_are_not_trusted_with_memory() {
    // A send, a delete, a catalogue command and a take that claim 2^60 items.
    for head in [&[2, 1][..], &[4, 0], &[1, 1, 1], &[13, 1, 0, 0]] {
        let mut out = Writer::default();
        out.bytes.extend_from_slice(head);
        out.int(1 << 60);
        assert!(Command::decode(&mut Reader::new(&out.bytes, "a command")).is_err());
    }
    let mut out = Writer::with_format(1);
    out.int(0).int(1 << 60);
    assert!(Chunk::decode(&out.bytes).is_err());
    let message = NewMessage {
        bytes: 0,
        delay_ms: None,
        group: None,
        has_head: false,
        origin: Origin::Client { priority: 0, deduplication: None },
    };
    for (count, is_taken) in [(ENTRY_BODIES_MAX, true), (ENTRY_BODIES_MAX + 1, false)] {
        let mut out = Writer::default();
        Command::Send { queue: QueueId(1), messages: vec![message.clone(); count] }.encode(&mut out);
        assert_eq!(Command::decode(&mut Reader::new(&out.bytes, "a command")).is_ok(), is_taken);
    }
}
