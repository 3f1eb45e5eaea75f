//! What is stored as a value that its field otherwise never has: origins, relays, notes, and the meanings that `meaning.rs` lists.

use super::catalogue::{if_owned, patch};
use super::file::cases;
use super::shard::{DELIVERY, message, put, send, update};
use super::{Cases, attributes, check, version, within};
use crate::attributes::{AttributesPatch, FORMER_MAX_DELAYED, QueueAttributes, QueueId, QueueSettings};
use crate::catalogue::CatalogueCommand;
use crate::command::{Command, NewMessage, Origin, PulledDeadLetter, StaleHandle};
use crate::meaning::{Action, QueueUpdate, TrashedEpoch};
use crate::message::{DeliveryId, QueueEpoch};
use crate::tick::{Progress, Tick};
use crate::transfer::{Sequence, Transfer};

fn tick() -> Tick {
    Tick::new(0x5152_5354, 1_700_000_040_000, 70_901)
}

fn from(origin: Origin) -> NewMessage {
    NewMessage { origin, ..message() }
}

fn origins() -> Cases<NewMessage> {
    use Origin as O;
    use Transfer::{FanOut, Move};
    let sequence = Sequence::new(QueueId(0x6162_6364), 0x6566_6768, 0x7172_7374_7576_7778);
    let deduplication = message().deduplication();
    let progress = Progress { watermark_ms: 1_600_000_020_000, ..Progress::default() };
    let all = cases! {
        "client": O::Client { .. } => message().origin,
        "tick.ahead": O::Tick(_) => O::Tick(tick().with_drift(902_000)),
        "tick.behind": O::Tick(_) => O::Tick(tick().with_drift(-903_000)),
        "tick.missed": O::Tick(_) => O::Tick(tick().missed(904, &progress)),
        "move": O::Transfer { kind: Move, .. } => O::Transfer { kind: Move, deduplication },
        "move.sequence": O::SequencedTransfer { kind: Move, .. } => O::SequencedTransfer { kind: Move, sequence },
        "fan-out": O::Transfer { kind: FanOut, .. } => O::Transfer { kind: FanOut, deduplication },
        "fan-out.sequence": O::SequencedTransfer { kind: FanOut, .. } => O::SequencedTransfer { kind: FanOut, sequence },
        "dead-letter": O::DeadLetter(_) => O::DeadLetter(PulledDeadLetter::new(QueueId(0x4142_4344), deduplication)),
    };
    within(all, from)
}

fn segment() -> DeliveryId {
    DeliveryId::of_segment(DELIVERY.queue, DELIVERY.lane)
}

fn action(command: &Command) -> Action<'_> {
    command.meaning(&version(), |place| *place == segment())
}

fn relay() -> Command {
    update(vec![put(QueueAttributes {
        is_relay: true,
        settings: QueueSettings { groups: None, ..attributes().settings },
        ..attributes()
    })])
}

fn trashed(returns_to: Option<QueueId>) -> Command {
    let (live, attributes) = (
        put(attributes()),
        QueueAttributes {
            settings: QueueSettings { delay_seconds: 905, ..attributes().settings },
            ..attributes()
        },
    );
    let epoch = QueueEpoch { queue: live.queue(), epoch: 306 };
    let listed = TrashedEpoch { epoch, attributes: &attributes, returns_to }.change(1_700_000_000_907);
    let changes = vec![listed, live];
    let read: Vec<_> = QueueUpdate::all(&changes)
        .flat_map(|queue| queue.trashed)
        .map(|it| (it.epoch, it.attributes.clone(), it.returns_to))
        .collect();
    assert_eq!(read, [(epoch, attributes, returns_to)]);
    update(changes)
}

fn actions() -> Cases<Command> {
    use Action as A;
    let finish = Command::Delete { deliveries: vec![DELIVERY.unleased()], stale: StaleHandle::Refuse };
    let unlimited = QueueAttributes {
        settings: QueueSettings { max_delayed: FORMER_MAX_DELAYED, ..attributes().settings },
        ..attributes()
    };
    cases! {
        by action,
        besides A::Raise(_) | A::Send { .. } | A::Receive { .. } | A::Delete { .. } | A::Expire | A::Remove(_)
            | A::CompleteAndSend { .. } | A::ChangeVisibility { .. } | A::Redrive { .. } | A::Return(_)
            | A::Take { .. } | A::KeepTrash(_),
        "tick": A::Tick { .. } => send(from(Origin::Tick(tick()))),
        "finish-move": A::FinishMove(_) => finish,
        "remove-if-ready": A::RemoveIfReady(_) => Command::Remove { message: DELIVERY.if_ready() },
        "remove-segment": A::RemoveSegment { .. } => Command::Remove { message: segment() },
        "relay": A::Catalogue { .. } => relay(),
        "former-max-delayed": A::Catalogue { .. } => update(vec![put(unlimited)]),
        "trashed-epoch": A::Catalogue { .. } => trashed(None),
        "trashed-epoch.returning": A::Catalogue { .. } => trashed(Some(QueueId(908))),
    }
}

fn relabelling(labels: &[(&str, Option<&str>)]) -> CatalogueCommand {
    let labels = labels.iter().map(|&(name, text)| (name.into(), text.map(Into::into))).collect();
    let command = patch(AttributesPatch::default(), labels, None);
    assert!(command.is_relabelling(&version()));
    command
}

#[test]
fn those_of_shards_keep_their_bytes() {
    let all = [within(origins(), send), actions()];
    check("shard-spare-values", &all.concat(), Command::encode, Command::decode);
}

#[test]
fn those_of_the_catalogue_keep_their_bytes() {
    let encryption = [
        ("KmsDataKeyReusePeriodSeconds", Some("909")),
        ("KmsMasterKeyId", Some("key")),
        ("SqsManagedSseEnabled", None),
    ];
    let all = [
        ("note", if_owned(Some("note"))),
        ("relabelling.policy", relabelling(&[("Policy", Some("{}")), ("statement", None)])),
        ("relabelling.tags", relabelling(&[("tag:team", Some("blue")), ("tag:old", None)])),
        ("relabelling.encryption", relabelling(&encryption)),
    ];
    check("catalogue-spare-values", &all, CatalogueCommand::encode, CatalogueCommand::decode);
}
