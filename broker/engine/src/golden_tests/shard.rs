//! The commands of a shard, and its dispositions.

use super::file::cases;
use super::{Cases, attributes, check, version, within};
use crate::attributes::{DeduplicationScope, QueueAttributes, QueueId, QueueKind, QueueSettings};
use crate::catalogue::{Change, Redrive, Rewind};
use crate::command::{Command, NewMessage, Origin, StaleHandle};
use crate::disposition::{Disposition, Fate};
use crate::message::{BodyRef, DeliveryId, LaneId, QueueEpoch};
use crate::take::{self, Chosen};

const HASH: u128 = 0x1011_1213_1415_1617_1819_1a1b_1c1d_1e1f;

pub(super) const DELIVERY: DeliveryId = DeliveryId {
    queue: QueueEpoch { queue: QueueId(301), epoch: 302 },
    lane: LaneId(303),
    sequence: 5_000_000_304,
    generation: 305,
};

pub(super) fn message() -> NewMessage {
    NewMessage {
        bytes: 401,
        delay_ms: Some(402),
        group: Some("group".into()),
        has_head: true,
        origin: Origin::Client { priority: 7, deduplication: Some(HASH) },
    }
}

pub(super) fn send(message: NewMessage) -> Command {
    Command::Send { queue: QueueId(403), messages: vec![message] }
}

pub(super) fn put(attributes: QueueAttributes) -> Change {
    Change::Put { queue: QueueId(501), epoch: 502, rewinds: Vec::new(), redrive: None, attributes }
}

pub(super) fn update(changes: Vec<Change>) -> Command {
    Command::Catalogue { revision: 503, is_complete: false, changes }
}

fn commands() -> Cases<Command> {
    use Command as C;
    use StaleHandle::{Accept, Refuse};
    let (queue, other) = (QueueId(601), DeliveryId { sequence: 306, ..DELIVERY });
    let receive =
        |visibility_ms, attempt| C::Receive { queue, max: 602, max_bytes: 603, visibility_ms, attempt };
    let delete = |stale| C::Delete { deliveries: vec![DELIVERY, other], stale };
    let hide = |stale| C::ChangeVisibility { deliveries: vec![(DELIVERY, 604), (other, 605)], stale };
    let follow =
        |stale| C::CompleteAndSend { finished: DELIVERY, stale, queue, message: message(), content: 606 };
    let changes = vec![put(attributes()), Change::Remove { queue }];
    let messages = vec![message(), NewMessage { bytes: 607, ..message() }];
    cases! {
        "catalogue": C::Catalogue { .. } => C::Catalogue { revision: 608, is_complete: true, changes },
        "send": C::Send { .. } => C::Send { queue, messages },
        "receive": C::Receive { .. } => receive(None, None),
        "receive.visibility": C::Receive { .. } => receive(Some(609), None),
        "receive.attempt": C::Receive { .. } => receive(Some(609), Some(HASH)),
        "delete.refuse-stale": C::Delete { stale: Refuse, .. } => delete(Refuse),
        "delete.accept-stale": C::Delete { stale: Accept, .. } => delete(Accept),
        "complete-and-send.refuse-stale": C::CompleteAndSend { stale: Refuse, .. } => follow(Refuse),
        "complete-and-send.accept-stale": C::CompleteAndSend { stale: Accept, .. } => follow(Accept),
        "change-visibility.refuse-stale": C::ChangeVisibility { stale: Refuse, .. } => hide(Refuse),
        "change-visibility.accept-stale": C::ChangeVisibility { stale: Accept, .. } => hide(Accept),
        "expire": C::Expire => C::Expire,
        "remove": C::Remove { .. } => C::Remove { message: DELIVERY },
        "redrive": C::Redrive { .. } => C::Redrive { message: DELIVERY, target: None },
        "redrive.target": C::Redrive { .. } => C::Redrive { message: DELIVERY, target: Some(queue) },
        "return": C::Return { .. } => C::Return { message: DELIVERY },
        "raise": C::Raise(_) => C::Raise(version()),
        "take": C::Take { .. } => take_chosen(take::Fate::Discard, Vec::new()),
        "keep-trash": C::KeepTrash { .. } => C::KeepTrash { seconds: 86_610 },
    }
}

fn take_chosen(fate: take::Fate, messages: Vec<Chosen>) -> Command {
    Command::Take { queue: DELIVERY.queue, fate, messages }
}

/// The second message is before the first in each field, so that the differences have both signs.
fn takes() -> Cases<Command> {
    use take::Fate as F;
    let chosen = |base: u16, group: Option<&str>| Chosen {
        lane: LaneId(u64::from(base) + 1),
        sequence: 5_000_000_002 + u64::from(base),
        generation: u32::from(base) + 3,
        body: BodyRef { index: 6_000_000_004 + u64::from(base), position: base + 5 },
        group: group.map(Into::into),
    };
    let fates = cases! {
        "take.discard": F::Discard => F::Discard,
        "take.erase": F::Erase => F::Erase,
        "take.move": F::Move(None) => F::Move(None),
        "take.move.target": F::Move(Some(_)) => F::Move(Some(QueueId(811))),
        "take.finish": F::Finish => F::Finish,
        "take.finish-if-ready": F::FinishIfReady => F::FinishIfReady,
        "take.make-ready": F::MakeReady => F::MakeReady,
    };
    within(fates, |fate| take_chosen(fate, vec![chosen(830, Some("group")), chosen(820, None)]))
}

/// Each optional field alone, so that its flag shows.
fn messages() -> Cases<NewMessage> {
    let NewMessage { bytes, delay_ms, group, has_head, .. } = message();
    let bare = || NewMessage {
        bytes,
        delay_ms: None,
        group: None,
        has_head: false,
        origin: Origin::Client { priority: 0, deduplication: None },
    };
    vec![
        ("send.bare", bare()),
        ("send.delay", NewMessage { delay_ms, ..bare() }),
        ("send.group", NewMessage { group, ..bare() }),
        (
            "send.deduplication",
            NewMessage { origin: Origin::Client { priority: 0, deduplication: Some(HASH) }, ..bare() },
        ),
        ("send.head", NewMessage { has_head, ..bare() }),
        (
            "send.priority",
            NewMessage { origin: Origin::Client { priority: 7, deduplication: None }, ..bare() },
        ),
    ]
}

fn changes() -> Cases<Change> {
    let order = Redrive {
        number: 701,
        target: Some(QueueId(702)),
        is_by_owner: true,
        is_stopped: false,
        started_ms: 1_700_000_000_703,
        rate: Some(704),
        shards: 305,
    };
    let stopped = Redrive { target: None, is_by_owner: false, is_stopped: true, rate: None, ..order };
    let ordered = |order| Change::Put {
        queue: QueueId(706),
        epoch: 707,
        rewinds: vec![Rewind { number: 708, start_ms: 709 }, Rewind { number: 710, start_ms: 711 }],
        redrive: Some(order),
        attributes: attributes(),
    };
    cases! {
        "catalogue.put.redrive": Change::Put { .. } => ordered(order),
        "catalogue.put.stopped-redrive": Change::Put { .. } => ordered(stopped),
        "catalogue.remove": Change::Remove { .. } => Change::Remove { queue: QueueId(712) },
    }
}

fn kinds() -> Cases<QueueKind> {
    use DeduplicationScope::{MessageGroup, Queue};
    use QueueKind::{Fifo, Standard};
    cases! {
        "attributes.standard": Standard => Standard,
        "attributes.fifo": Fifo { deduplication: Queue } => Fifo { deduplication: Queue },
        "attributes.fifo-by-group": Fifo { deduplication: MessageGroup } =>
            Fifo { deduplication: MessageGroup },
    }
}

/// Each flag alone, and no optional field.
fn settings() -> Cases<QueueAttributes> {
    let bare = QueueAttributes {
        dead_letter: None,
        settings: QueueSettings { retry_backoff: None, groups: None, ..attributes().settings },
        ..attributes()
    };
    vec![
        ("attributes.bare", bare),
        ("attributes.content-based", QueueAttributes { content_based_deduplication: true, ..attributes() }),
        (
            "attributes.paused",
            QueueAttributes {
                settings: QueueSettings { paused: true, ..attributes().settings },
                ..attributes()
            },
        ),
        (
            "attributes.rate",
            QueueAttributes {
                settings: QueueSettings { receives_per_second: Some(215), ..attributes().settings },
                ..attributes()
            },
        ),
        ("attributes.archive", QueueAttributes { is_archive: true, ..attributes() }),
        ("attributes.closed", QueueAttributes { closed: true, ..attributes() }),
    ]
}

#[test]
fn commands_keep_their_bytes() {
    let all = [
        commands(),
        takes(),
        within(messages(), send),
        within(changes(), |change| update(vec![change])),
        within(kinds(), |kind| update(vec![put(QueueAttributes { kind, ..attributes() })])),
        within(settings(), |attributes| update(vec![put(attributes)])),
    ];
    check("shard-commands", &all.concat(), Command::encode, Command::decode);
}

#[test]
fn dispositions_keep_their_bytes() {
    let fates = cases! {
        "released": Fate::Released { .. } => Fate::Released { until_ms: 1_700_000_000_801 },
        "confirmed": Fate::Confirmed => Fate::Confirmed,
    };
    let all = within(fates, |fate| Disposition { delivery: DELIVERY, fate });
    check("dispositions", &all, Disposition::encode, Disposition::decode);
}
