//! The meanings that `meaning.rs` lists. Equal commands prove nothing about what is packed into them, so each case is also unpacked.

use super::catalogue::{if_owned, patch};
use super::file::cases;
use super::shard::{DELIVERY, message, put, send, update};
use super::{Cases, attributes, check, version, within};
use crate::attributes::{AttributesPatch, FORMER_MAX_DELAYED, QueueAttributes, QueueId};
use crate::catalogue::CatalogueCommand;
use crate::command::{Command, NewMessage, StaleHandle};
use crate::meaning::{Action, Origin, QueueUpdate, TrashedEpoch, split_note};
use crate::message::{DeliveryId, QueueEpoch};
use crate::tick::{Progress, Tick};
use crate::transfer::{Sequence, Transfer};

fn tick() -> Tick {
    Tick::new(0x5152_5354, 1_700_000_040_000, 70_901)
}

fn of_tick(tick: Tick) -> NewMessage {
    let mut message = message();
    message.set_tick(tick);
    assert!(matches!(message.origin(), Origin::Tick(read) if read == tick));
    message
}

fn of_transfer(kind: Transfer, sequence: Option<Sequence>) -> NewMessage {
    let mut message = message();
    let hash = if sequence.is_some() { None } else { message.deduplication };
    message.set_transfer(kind, sequence);
    assert_eq!((message.sequence(), message.deduplication_hash()), (sequence, hash));
    message
}

fn origins() -> Cases<NewMessage> {
    use Transfer::{FanOut, Move};
    let sequence = Some(Sequence::new(QueueId(0x6162_6364), 0x6566_6768, 0x7172_7374_7576_7778));
    let progress = Progress { watermark_ms: 1_600_000_020_000, ..Progress::default() };
    cases! {
        by NewMessage::origin,
        "client": Origin::Client { .. } => message(),
        "tick.ahead": Origin::Tick(_) => of_tick(tick().with_drift(902_000)),
        "tick.behind": Origin::Tick(_) => of_tick(tick().with_drift(-903_000)),
        "tick.missed": Origin::Tick(_) => of_tick(tick().missed(904, &progress)),
        "move": Origin::Transfer { kind: Move, .. } => of_transfer(Move, None),
        "move.sequence": Origin::Transfer { kind: Move, .. } => of_transfer(Move, sequence),
        "fan-out": Origin::Transfer { kind: FanOut, .. } => of_transfer(FanOut, None),
        "fan-out.sequence": Origin::Transfer { kind: FanOut, .. } => of_transfer(FanOut, sequence),
    }
}

fn segment() -> DeliveryId {
    DeliveryId::of_segment(DELIVERY.queue, DELIVERY.lane)
}

fn action(command: &Command) -> Action<'_> {
    command.meaning(&version(), |place| *place == segment())
}

fn relay() -> Command {
    let mut relay = attributes();
    relay.make_relay();
    assert!(relay.is_relay());
    update(vec![put(relay)])
}

fn trashed(returns_to: Option<QueueId>) -> Command {
    let (live, attributes) = (put(attributes()), QueueAttributes { delay_seconds: 905, ..attributes() });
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
    let unlimited = QueueAttributes { max_delayed: FORMER_MAX_DELAYED, ..attributes() };
    cases! {
        by action,
        besides A::Raise(_) | A::Send { .. } | A::Receive { .. } | A::Delete { .. } | A::Expire | A::Remove(_)
            | A::CompleteAndSend { .. } | A::ChangeVisibility { .. } | A::Redrive { .. } | A::Return(_),
        "tick": A::Tick { .. } => send(of_tick(tick())),
        "finish-move": A::FinishMove(_) => finish,
        "remove-if-ready": A::RemoveIfReady(_) => Command::Remove { message: DELIVERY.if_ready() },
        "remove-segment": A::RemoveSegment { .. } => Command::Remove { message: segment() },
        "relay": A::Catalogue { .. } => relay(),
        "former-max-delayed": A::Catalogue { .. } => update(vec![put(unlimited)]),
        "trashed-epoch": A::Catalogue { .. } => trashed(None),
        "trashed-epoch.returning": A::Catalogue { .. } => trashed(Some(QueueId(908))),
    }
}

fn noted() -> CatalogueCommand {
    let command = if_owned().with_note("note");
    let CatalogueCommand::IfOwned { owners, .. } = &command else { panic!("a note keeps the command") };
    assert_eq!(split_note(owners, &version()), (&owners[..2], Some("note")));
    command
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
        ("note", noted()),
        ("relabelling.policy", relabelling(&[("Policy", Some("{}")), ("statement", None)])),
        ("relabelling.tags", relabelling(&[("tag:team", Some("blue")), ("tag:old", None)])),
        ("relabelling.encryption", relabelling(&encryption)),
    ];
    check("catalogue-spare-values", &all, CatalogueCommand::encode, CatalogueCommand::decode);
}
