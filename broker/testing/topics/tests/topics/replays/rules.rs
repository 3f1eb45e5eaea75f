//! The rules of a replay, checked against what publishers and replayers saw.
//!
//! A publish without a response may have happened or not, and at any time. One near the edge of a span may be on either side.

use std::collections::{BTreeMap, BTreeSet};

use cmq_admin::topics::ReplaySpan;
use cmq_sim::finding::{Finding, Verdict};
use cmq_sim::history::EPOCH_MS;

use super::publishers::{WANTED_TAG, tag};
use crate::history::{Event, Events, Message};
use crate::plan::Topic;

pub(super) const NO_GAP: &str = "a replayer gets each live message, and each one of a completed replay";
pub(super) const ONCE_AND_IN_ORDER: &str = "a FIFO replay joins the live messages, each once and in order";
pub(super) const ONLY_WHAT_WAS_ASKED: &str = "a replay keeps to its span and the filter";
const ERASED_STAYS_ERASED: &str = "no replay delivers an erased message";
pub(super) const STATE_IS_TRUE: &str = "a replay completes, or fails if it has lost history";

/// The messages with this number are erased from the history. The filter wants them.
pub(super) const ERASED: usize = 60;
/// More than the clock of a broker is off.
const CLOCK_ERROR_MS: u64 = 500;

/// What a replayer does or learns.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Step {
    Subscribes,
    IsSubscribed,
    Orders(ReplaySpan),
    IsCompleted,
    /// The replay was cancelled, or has failed.
    IsCutShort,
}

/// When an acknowledged publish began and ended, in Unix milliseconds.
#[derive(Clone, Copy)]
struct Publish {
    began_ms: u64,
    ended_ms: u64,
}

impl Publish {
    fn is_within(self, span: ReplaySpan) -> bool {
        self.began_ms > span.from_ms + CLOCK_ERROR_MS
            && span.until_ms.is_none_or(|until_ms| self.ended_ms + CLOCK_ERROR_MS < until_ms)
    }

    fn is_outside(self, span: ReplaySpan) -> bool {
        self.ended_ms + CLOCK_ERROR_MS < span.from_ms
            || span.until_ms.is_some_and(|until_ms| self.began_ms > until_ms + CLOCK_ERROR_MS)
    }
}

struct Order {
    span: ReplaySpan,
    at_ms: u64,
    is_completed: bool,
}

/// What one replayer did and got.
#[derive(Default)]
struct Account {
    subscribes_ms: u64,
    is_subscribed_ms: Option<u64>,
    orders: Vec<Order>,
    /// How often its messages may step back in the order of their group.
    steps_back_max: usize,
    /// In the order of arrival, without the redeliveries of its queue.
    copies: Vec<Message>,
}

type Publishes = BTreeMap<Message, Publish>;

pub(super) fn check(events: &Events) -> Verdict {
    let publishes = publishes(events);
    let replayers = BTreeSet::from_iter(events.iter().filter_map(|(_, event)| match event {
        Event::Replayer(name, topic, _) => Some((*name, *topic)),
        _ => None,
    }));
    for (name, topic) in replayers {
        let account = Account::read(events, name, topic);
        let mut publishes = publishes.clone();
        publishes.retain(|message, _| message.topic == topic);
        let found = |rule, detail: Option<String>| {
            detail
                .map_or(Ok(()), |detail| Err(Finding::new(rule, format!("{}/{name} {detail}", topic.name()))))
        };
        let erased = account.copies.iter().find(|copy| copy.number == ERASED);
        found(ERASED_STAYS_ERASED, erased.map(|copy| format!("got {copy:?}")))?;
        found(ONLY_WHAT_WAS_ASKED, account.unasked(&publishes))?;
        publishes.retain(|message, _| tag(message) == WANTED_TAG && message.number != ERASED);
        found(NO_GAP, account.gap(&publishes))?;
        found(ONCE_AND_IN_ORDER, account.disorder(&publishes).filter(|_| topic == Topic::Fifo))?;
    }
    Ok(())
}

fn publishes(events: &Events) -> Publishes {
    let (mut began, mut publishes) = (BTreeMap::new(), Publishes::new());
    for (at_ms, event) in events {
        match event {
            Event::Published(message) => _ = began.insert(message, EPOCH_MS + at_ms),
            Event::Acknowledged(message) => {
                publishes.insert(*message, Publish { began_ms: began[message], ended_ms: EPOCH_MS + at_ms });
            }
            _ => {}
        }
    }
    publishes
}

impl Account {
    fn read(events: &Events, name: &str, topic: Topic) -> Self {
        let (mut account, mut ids) = (Self::default(), BTreeSet::new());
        for (at_ms, event) in events {
            match *event {
                Event::Replayer(by, of, step) if by == name && of == topic => {
                    account.take(step, EPOCH_MS + at_ms)
                }
                Event::Received { by, message, id, .. } if by == name && message.topic == topic => {
                    account.copies.extend(ids.insert(id).then_some(message));
                }
                // A consumer accepts what it has received. An endpoint only accepts.
                Event::Accepted(by, message) if by == name && message.topic == topic && ids.is_empty() => {
                    account.copies.push(message);
                }
                _ => {}
            }
        }
        account
    }

    /// A replay steps back behind the live messages, if there were any. One that is cut short may deliver its last batch late.
    fn take(&mut self, step: Step, at_ms: u64) {
        match step {
            Step::Subscribes => self.subscribes_ms = at_ms,
            Step::IsSubscribed => self.is_subscribed_ms = Some(at_ms),
            Step::Orders(span) => {
                let replaces = self.orders.last().is_some_and(|order| !order.is_completed);
                self.steps_back_max += usize::from(self.is_subscribed_ms.is_some()) + usize::from(replaces);
                self.orders.push(Order { span, at_ms, is_completed: false });
            }
            Step::IsCompleted => self.orders.last_mut().unwrap().is_completed = true,
            Step::IsCutShort => self.steps_back_max += 1,
        }
    }

    fn unasked(&self, publishes: &Publishes) -> Option<String> {
        let is_too_old = |publish: &Publish| {
            publish.ended_ms < self.subscribes_ms
                && self.orders.iter().all(|order| publish.is_outside(order.span))
        };
        let unasked =
            |copy: &&Message| tag(copy) != WANTED_TAG || publishes.get(*copy).is_some_and(is_too_old);
        self.copies.iter().find(unasked).map(|copy| format!("got {copy:?}"))
    }

    fn gap(&self, wanted: &Publishes) -> Option<String> {
        wanted.iter().find_map(|(message, publish)| {
            let (got, owed) =
                (self.copies.iter().filter(|copy| *copy == message).count(), self.owed(*publish));
            (got < owed).then(|| format!("got {message:?} {got} times instead of {owed}"))
        })
    }

    /// A publish that meets an order comes by one way or the other.
    fn owed(&self, publish: Publish) -> usize {
        let is_live = self.is_subscribed_ms.is_some_and(|at_ms| publish.began_ms > at_ms);
        let mut replays = self.orders.iter().filter(|it| it.is_completed && publish.is_within(it.span));
        let later = replays.clone().filter(|order| publish.ended_ms < order.at_ms).count();
        (usize::from(is_live) + later).max(replays.next().is_some().into())
    }

    /// The copies of a group form ascending runs, and the last run has all of the last replay.
    fn disorder(&self, wanted: &Publishes) -> Option<String> {
        let last_span = self.orders.last().filter(|order| order.is_completed).map(|order| order.span);
        BTreeSet::from_iter(wanted.keys().map(|message| message.group)).into_iter().find_map(|group| {
            let copies = self.copies.iter().filter(|copy| copy.group == group && wanted.contains_key(*copy));
            let numbers = Vec::from_iter(copies.map(|copy| copy.number));
            let runs = Vec::from_iter(numbers.chunk_by(|one, next| one < next));
            let last_run = runs.last().copied().unwrap_or_default();
            let is_whole = wanted
                .iter()
                .filter(|(message, it)| {
                    message.group == group && last_span.is_some_and(|span| it.is_within(span))
                })
                .all(|(message, _)| last_run.contains(&message.number));
            let is_in_order = runs.len() <= self.steps_back_max + 1 && is_whole;
            (!is_in_order).then(|| format!("got {runs:?} of group {group}"))
        })
    }
}
