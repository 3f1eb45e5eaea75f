//! What is done to a shard at random: operations whose numbers are read against the state of the moment.

use cmq_engine::attributes::{
    DeadLetterPolicy, DeadLetterRule, DeduplicationScope, GroupLimits, QueueAttributes, QueueId, QueueKind,
    QueueSettings, RetryBackoff,
};
use cmq_engine::browse::Visited;
use cmq_engine::command::{NewMessage, Origin, StaleHandle};
use cmq_engine::take::Fate;
use proptest::prelude::*;

use crate::model::take::{DELETED, DISCARDED, EXPIRED};

/// Places of queues; each holds a queue of its kind, or none.
pub(crate) const SLOTS: usize = 8;

/// Whether messages of a place wait before they are tried again.
pub(crate) fn retry_backoff(slot: usize) -> Option<RetryBackoff> {
    (slot >= 6).then_some(RetryBackoff { min_seconds: 3, max_seconds: 20 })
}

/// The place of the dead-letter queue of a place.
pub(crate) fn dead_letter_slot(slot: usize) -> Option<usize> {
    [None, Some(2), None, Some(4), None, Some(2), Some(2), Some(4)][slot]
}

/// As [`dead_letter_slot`], with the chains 6, 5, 2 and 7, 3, 4.
pub(crate) fn chained_slot(slot: usize) -> Option<usize> {
    [None, Some(2), None, Some(4), None, Some(2), Some(5), Some(3)][slot]
}

pub(crate) fn is_fifo(slot: usize) -> bool {
    matches!(slot, 3 | 4 | 7)
}

/// Which of the messages that a walk finds are taken.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Choice {
    pub(crate) visited: Visited,
    pub(crate) nth: usize,
    pub(crate) count: usize,
    pub(crate) stride: usize,
    pub(crate) addresses: Addresses,
}

#[derive(Clone, Copy, Debug)]
pub(crate) enum Addresses {
    Fresh,
    /// Those of the walk before.
    Earlier,
    /// Each place with the body of the next.
    Shifted,
}

#[derive(Clone, Debug)]
pub(crate) enum Op {
    Send {
        slot: usize,
        messages: Vec<NewMessage>,
    },
    Receive {
        slot: usize,
        max: u16,
        max_bytes: u32,
        visibility_ms: Option<u64>,
    },
    /// Receives with an attempt id.
    Attempt {
        slot: usize,
        max: u16,
        max_bytes: u32,
        visibility_ms: Option<u64>,
        id: u128,
    },
    Delete {
        back: usize,
        count: usize,
        stride: usize,
        stale: StaleHandle,
    },
    /// Finishes a message and sends the next one.
    Follow {
        slot: usize,
        back: usize,
        message: NewMessage,
        /// Another one makes another call of it.
        content: u64,
        stale: StaleHandle,
        /// Whether the call is made twice.
        twice: bool,
    },
    /// Changes for how long messages stay hidden.
    ChangeVisibility {
        back: usize,
        count: usize,
        visibility_ms: u64,
        stale: StaleHandle,
    },
    DeleteForged {
        back: usize,
        sequence: u64,
        generation: u32,
    },
    /// Removes a message that a walk over the queue finds, whatever its state.
    RemoveOne {
        slot: usize,
        nth: usize,
    },
    /// Makes a message ready that a walk over the queue finds.
    ReturnOne {
        slot: usize,
        nth: usize,
        /// Added to the generation.
        off: u32,
    },
    /// Means places that need not exist.
    OperateForged {
        slot: usize,
        lane: u64,
        sequence: u64,
    },
    /// Gives messages any fate but a move.
    Take {
        slot: usize,
        choice: Choice,
        fate: Fate,
    },
    /// Takes messages to a queue, or each to its source.
    Move {
        slot: usize,
        choice: Choice,
        to: Option<usize>,
    },
    KeepTrash {
        seconds: u32,
    },
    /// Drops the oldest segment of the trash.
    DropTrash {
        slot: usize,
    },
    Expire,
    /// Expires until nothing is due.
    Quiesce,
    Wait {
        ms: u64,
    },
    /// Waits until the next thing is due, and a little more.
    WaitForDue {
        more_ms: u64,
    },
    Put {
        slot: usize,
        attributes: QueueAttributes,
    },
    Remove {
        slot: usize,
    },
    /// Brings back what was deleted and was sent at most so long ago.
    Rewind {
        slot: usize,
        back_ms: u64,
    },
    Purge {
        slot: usize,
    },
    /// Sends dead letters back, or all to one queue.
    Redrive {
        slot: usize,
        to: Option<usize>,
        rate: Option<u16>,
    },
    StopRedrive {
        slot: usize,
    },
    /// Sends a message back that a walk over the queue finds.
    RedriveOne {
        slot: usize,
        nth: usize,
    },
    /// Tells the shard all queues at once, and leaves one out.
    Complete {
        without: usize,
    },
    /// Goes on with engine version 2.
    Raise,
    /// Goes on with engine version 3, which packs returned FIFO messages. The model knows no difference.
    RaiseToPacking,
    /// Goes on with engine version 4, which has ledgers and retention floors.
    RaiseToLedgers,
    /// Goes on with engine version 5, whose floors end.
    RaiseToBoundedFloors,
    /// Goes on with engine version 6, which has takes and trash lanes, and sees old messages behind newer ones.
    RaiseToTakes,
    /// Deletes a message without a lease, as the broker does at the end of a move.
    DeleteUnleased {
        slot: usize,
        nth: usize,
    },
    /// Drops the oldest segment of the rewind history.
    DropHistory {
        slot: usize,
    },
    /// Restores a backup that is so old, with its expired messages.
    Restore {
        age_ms: u64,
    },
    CleanUp,
    Checkpoint,
    Crash,
}

/// Operations on small numbers of messages, or also on so many that chunks close.
pub(crate) fn ops() -> impl Strategy<Value = Vec<Op>> {
    let first =
        (0..SLOTS).map(|slot| attributes(slot).prop_map(move |attributes| Op::Put { slot, attributes }));
    let small = prop::collection::vec(op(false), 1..150);
    let large = prop::collection::vec(op(true), 1..100);
    (
        prop::option::weighted(
            0.7,
            prop_oneof![1 => Just(Op::Raise), 1 => Just(Op::RaiseToPacking), 1 => Just(Op::RaiseToLedgers), 1 => Just(Op::RaiseToBoundedFloors), 5 => Just(Op::RaiseToTakes)],
        ),
        first.collect::<Vec<_>>(),
        prop_oneof![small, large],
    )
        .prop_map(|(raise, first, rest)| raise.into_iter().chain(first).chain(rest).collect())
}

fn slot() -> impl Strategy<Value = usize> {
    // The places in which most can happen come more often.
    prop_oneof![
        Just(0_usize),
        Just(0),
        Just(1),
        Just(1),
        Just(2),
        Just(3),
        Just(3),
        Just(3),
        Just(4),
        Just(5),
        Just(6),
        Just(6),
        Just(7)
    ]
}

/// Places of dead-letter queues.
fn dead_letters() -> impl Strategy<Value = usize> {
    prop_oneof![Just(2_usize), Just(2), Just(4)]
}

fn op(is_large: bool) -> impl Strategy<Value = Op> {
    prop_oneof![
        24 => (slot(), messages(is_large)).prop_map(|(slot, messages)| Op::Send { slot, messages }),
        30 => (slot(), max(is_large), max_bytes(), visibility())
            .prop_map(|(slot, max, max_bytes, visibility_ms)| Op::Receive { slot, max, max_bytes, visibility_ms }),
        12 => (prop_oneof![5 => Just(3_usize), 2 => Just(7), 1 => slot()], max(is_large), max_bytes(), visibility(), 0_u128..4)
            .prop_map(|(slot, max, max_bytes, visibility_ms, id)| {
                Op::Attempt { slot, max, max_bytes, visibility_ms, id }
            }),
        16 => (0_usize..40, prop_oneof![1_usize..8, 100_usize..700], 1_usize..4, stale_handle())
            .prop_map(|(back, count, stride, stale)| Op::Delete { back, count, stride, stale }),
        8 => (slot(), 0_usize..20, messages(false), 0_u64..2, stale_handle(), any::<bool>())
            .prop_map(|(slot, back, mut messages, content, stale, twice)| {
                Op::Follow { slot, back, message: messages.swap_remove(0), content, stale, twice }
            }),
        6 => (0_usize..20, 1_usize..6, prop_oneof![Just(0_u64), 1_u64..90_000, Just(43_200_001)], stale_handle())
            .prop_map(|(back, count, visibility_ms, stale)| Op::ChangeVisibility { back, count, visibility_ms, stale }),
        2 => (0_usize..40, 0_u64..2_000, 0_u32..4)
            .prop_map(|(back, sequence, generation)| Op::DeleteForged { back, sequence, generation }),
        6 => (slot(), nth()).prop_map(|(slot, nth)| Op::RemoveOne { slot, nth }),
        4 => (slot(), nth(), prop_oneof![5 => Just(0_u32), 1 => Just(1)])
            .prop_map(|(slot, nth, off)| Op::ReturnOne { slot, nth, off }),
        1 => (slot(), 0_u64..5, 0_u64..2_000)
            .prop_map(|(slot, lane, sequence)| Op::OperateForged { slot, lane, sequence }),
        20 => take(),
        3 => Just(Op::Expire),
        6 => Just(Op::Quiesce),
        10 => prop_oneof![0_u64..50, 0_u64..5_000, 0_u64..100_000, 200_000_u64..400_000].prop_map(|ms| Op::Wait { ms }),
        6 => (0_u64..500).prop_map(|more_ms| Op::WaitForDue { more_ms }),
        3 => slot().prop_flat_map(|slot| attributes(slot).prop_map(move |attributes| Op::Put { slot, attributes })),
        2 => slot().prop_map(|slot| Op::Remove { slot }),
        5 => (slot(), prop_oneof![0_u64..2_000, 0_u64..70_000])
            .prop_map(|(slot, back_ms)| Op::Rewind { slot, back_ms }),
        2 => slot().prop_map(|slot| Op::Purge { slot }),
        2 => (dead_letters(), prop_oneof![3 => Just(None), 1 => Just(Some(0))], prop::option::of(1_u16..=500))
            .prop_map(|(slot, to, rate)| Op::Redrive { slot, to, rate }),
        1 => dead_letters().prop_map(|slot| Op::StopRedrive { slot }),
        2 => (dead_letters(), nth()).prop_map(|(slot, nth)| Op::RedriveOne { slot, nth }),
        1 => (0..SLOTS).prop_map(|without| Op::Complete { without }),
        1 => prop_oneof![Just(Op::Raise), Just(Op::RaiseToPacking), Just(Op::RaiseToLedgers), Just(Op::RaiseToBoundedFloors), Just(Op::RaiseToTakes)],
        2 => prop_oneof![
            4 => (0..SLOTS, 0..2_000_usize).prop_map(|(slot, nth)| Op::DeleteUnleased { slot, nth }),
            2 => (0..SLOTS).prop_map(|slot| Op::DropHistory { slot }),
            1 => (0..200_000_u64).prop_map(|age_ms| Op::Restore { age_ms }),
        ],
        4 => Just(Op::CleanUp),
        6 => Just(Op::Checkpoint),
        5 => Just(Op::Crash),
    ]
}

fn take() -> impl Strategy<Value = Op> {
    use Fate::{Discard, Erase, Finish, FinishIfReady, MakeReady};
    let fate =
        prop::sample::select(&[Discard, Discard, Discard, Erase, Erase, Finish, FinishIfReady, MakeReady]);
    let removed = || prop::sample::select(&[DELETED, EXPIRED, DISCARDED]);
    let any_place = || prop_oneof![3 => Just(Visited::STORED), 2 => removed()];
    let source = prop_oneof![slot(), dead_letters()];
    prop_oneof![
        12 => (slot(), choice(any_place()), fate).prop_map(|(slot, choice, fate)| Op::Take { slot, choice, fate }),
        4 => (source, choice(any_place()), prop::option::of(slot()))
            .prop_map(|(slot, choice, to)| Op::Move { slot, choice, to }),
        5 => (slot(), choice(removed())).prop_map(|(slot, choice)| Op::Move { slot, choice, to: Some(slot) }),
        1 => prop::sample::select(&[0, 1, 30, 500, 86_400]).prop_map(|seconds| Op::KeepTrash { seconds }),
        1 => slot().prop_map(|slot| Op::DropTrash { slot }),
    ]
}

fn choice(visited: impl Strategy<Value = Visited>) -> impl Strategy<Value = Choice> {
    let addresses = prop_oneof![6 => Just(Addresses::Fresh), 2 => Just(Addresses::Earlier), 1 => Just(Addresses::Shifted)];
    (visited, nth(), prop_oneof![1_usize..6, 1_usize..1_200], 1_usize..4, addresses).prop_map(
        |(visited, nth, count, stride, addresses)| Choice { visited, nth, count, stride, addresses },
    )
}

fn stale_handle() -> impl Strategy<Value = StaleHandle> {
    prop_oneof![Just(StaleHandle::Refuse), Just(StaleHandle::Accept)]
}

/// The head, somewhere near it, or anywhere.
fn nth() -> impl Strategy<Value = usize> {
    prop_oneof![Just(0_usize), 1_usize..5, 0_usize..2_000]
}

fn max(is_large: bool) -> impl Strategy<Value = u16> {
    let large = if is_large { 200_u16..700 } else { 1..17 };
    prop_oneof![2 => 1_u16..17, 1 => large]
}

fn max_bytes() -> impl Strategy<Value = u32> {
    prop_oneof![4 => Just(u32::MAX), 1 => 0_u32..1_000]
}

fn visibility() -> impl Strategy<Value = Option<u64>> {
    prop_oneof![Just(None), Just(Some(0)), (1_u64..2_000).prop_map(Some), (1_000_u64..90_000).prop_map(Some)]
}

/// A batch: a handful, or so many that chunks close.
fn messages(is_large: bool) -> impl Strategy<Value = Vec<NewMessage>> {
    let small = 1_usize..6;
    let count = if is_large {
        prop_oneof![4 => small, 3 => 200_usize..700, 1 => 510_usize..515, 1 => 1_100_usize..1_700].boxed()
    } else {
        small.boxed()
    };
    let groups = prop_oneof![Just(0_usize), Just(1), Just(3), Just(40)];
    let delay = prop_oneof![
        6 => Just(None),
        2 => Just(Some(0)),
        3 => (1_u64..3_000).prop_map(Some),
        1 => (50_000_u64..200_000).prop_map(Some),
    ];
    // Every how many messages is delayed, or is not; in a FIFO queue it holds up those behind it.
    let delay_every = prop_oneof![Just(1_usize), 2_usize..9, 100_usize..2_000];
    let ids = prop_oneof![3 => Just(None), 1 => (1_u128..400).prop_map(Some), 1 => (1_000_u128..90_000).prop_map(Some)];
    (count, groups, delay, (delay_every, any::<[bool; 3]>()), ids, 0_usize..1_000).prop_map(
        |(count, groups, delay_ms, (delay_every, [is_rare, is_urgent, is_scattered]), ids, salt)| {
            let message = |at: usize| NewMessage {
                bytes: (at as u32 * 37) % 1_000,
                delay_ms: delay_ms
                    .filter(|_| at.is_multiple_of(delay_every) == is_rare)
                    .map(|ms| if is_scattered { ms / (1 + (at * 5 + salt) as u64 % 23) } else { ms }),
                group: (groups > 0).then(|| format!("group {}", (at * 7 + salt) % groups).into()),
                has_head: false,
                origin: Origin::Client {
                    priority: if is_urgent { (at * 7 + salt) as u8 % 4 } else { 0 },
                    deduplication: ids.map(|ids| (at as u128 * 31 + salt as u128) % ids),
                },
            };
            (0..count).map(message).collect()
        },
    )
}

/// Attributes with small limits, so that they are met. The dead-letter queue is filled in later.
fn attributes(slot: usize) -> impl Strategy<Value = QueueAttributes> {
    let delay_seconds = prop_oneof![5 => Just(0_u32), 1 => 1_u32..4];
    let retention_seconds = prop_oneof![60_u32..90, Just(400_u32), Just(4_000), Just(4_000)];
    let max_messages = prop_oneof![1 => 300_u64..1_000, 3 => Just(4_000)];
    let max_in_flight = prop_oneof![1_u32..20, Just(120_000_u32), Just(120_000)];
    let max_delayed = prop_oneof![1_u32..20, Just(20_000_u32), Just(20_000)];
    let group_max_in_flight = prop_oneof![1 => Just(None), 1 => (1_u32..4).prop_map(Some)];
    let rate = prop::option::weighted(0.1, prop_oneof![Just(1_u32), Just(25), Just(400)]);
    let by_count = (1_u32..4).prop_map(DeadLetterRule::MaxReceiveCount);
    let by_age = (30_u32..500).prop_map(DeadLetterRule::MaxTimeToLiveSeconds);
    let rewind_seconds = prop_oneof![2 => Just(0_u32), 1 => Just(20), 3 => Just(60)];
    let rule = if slot == 5 { by_age.boxed() } else { prop_oneof![3 => by_count, 1 => by_age].boxed() };
    let rule = prop_oneof![1 => Just(None), 9 => rule.prop_map(Some)];
    let shorter = retry_backoff(slot).map(|_| RetryBackoff { min_seconds: 1, max_seconds: 4 });
    let backoff = prop_oneof![4 => Just(retry_backoff(slot)), 1 => Just(shorter), 1 => Just(None)];
    (
        (delay_seconds, rewind_seconds),
        1_u32..60,
        retention_seconds,
        max_messages,
        (max_in_flight, group_max_in_flight, rate),
        max_delayed,
        (rule, backoff),
    )
        .prop_map(
            move |(
                (delay_seconds, rewind_seconds),
                visibility,
                retention_seconds,
                max_messages,
                (max_in_flight, group_max_in_flight, receives_per_second),
                max_delayed,
                (rule, retry_backoff),
            )| {
                let fifo = QueueKind::Fifo { deduplication: DeduplicationScope::Queue };
                QueueAttributes {
                    kind: if is_fifo(slot) { fifo } else { QueueKind::Standard },
                    dead_letter: rule.map(|rule| DeadLetterPolicy { queue: QueueId(u32::MAX), rule }),
                    settings: QueueSettings {
                        delay_seconds,
                        visibility_timeout_seconds: visibility,
                        retention_seconds,
                        rewind_seconds: if is_fifo(slot) { 0 } else { rewind_seconds },
                        max_messages,
                        max_in_flight,
                        receives_per_second,
                        groups: group_max_in_flight
                            .filter(|_| !is_fifo(slot))
                            .map(|max_in_flight| GroupLimits { max_in_flight }),
                        max_delayed,
                        retry_backoff,
                        ..QueueSettings::default()
                    },
                    ..QueueAttributes::default()
                }
            },
        )
}
