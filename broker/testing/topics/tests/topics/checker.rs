//! The rules of delivery, checked against what publishers and subscribers saw.

use std::collections::BTreeMap;
use std::time::Duration;

use cmq_sim::finding::{Finding, Verdict};

use crate::history::{Event, Events, Message, Phase};
use crate::plan::{Kind, Plan, RECEIVES_MAX, Subscriber, Topic};

pub(crate) const NOTHING_IS_LOST: &str = "every acknowledged message reaches every subscriber";
pub(crate) const TROUBLE_IS_ISOLATED: &str = "a subscriber's trouble is its own";
pub(crate) const ONCE_AND_IN_ORDER: &str = "a FIFO target gets each message once, in order";
const CHAINS_KEEP_LIMITS: &str = "each queue of a chain gives a message up at its limit";

/// The time in which a healthy subscriber gets a message from healthy brokers.
pub(crate) const PROMPTLY: Duration = Duration::from_secs(4);

pub(crate) fn check(plan: &Plan, events: &Events) -> Verdict {
    let checker = Checker {
        events,
        published: first_times(
            events,
            |event| if let Event::Published(it) = event { Some(*it) } else { None },
        ),
        acknowledged: first_times(
            events,
            |event| if let Event::Acknowledged(it) = event { Some(*it) } else { None },
        ),
    };
    for rule in [
        Checker::nothing_is_lost,
        Checker::trouble_is_isolated,
        Checker::once_and_in_order,
        Checker::chains_keep_limits,
    ] {
        plan.subscribers.iter().try_for_each(|subscriber| rule(&checker, subscriber))?;
    }
    Ok(())
}

type Times = BTreeMap<Message, u64>;

fn first_times(events: &Events, select: impl Fn(&Event) -> Option<Message>) -> Times {
    let mut times = Times::new();
    for (at_ms, event) in events {
        if let Some(message) = select(event) {
            times.entry(message).or_insert(*at_ms);
        }
    }
    times
}

struct Checker<'a> {
    events: &'a Events,
    published: Times,
    acknowledged: Times,
}

impl Checker<'_> {
    /// These runs reach no bound, so a drop is a loss even if it is counted.
    fn nothing_is_lost(&self, subscriber: &Subscriber) -> Verdict {
        let broken = |detail| Err(Finding::new(NOTHING_IS_LOST, format!("{} {detail}", subscriber.name)));
        let accepted = self.accepted(subscriber);
        if let Some((message, _)) = self.owed(subscriber).find(|(message, _)| !accepted.contains_key(message))
        {
            return broken(format!("never got {message:?}"));
        }
        self.events.iter().try_for_each(|(_, event)| match event {
            Event::Dropped(of, count @ 1..) if *of == subscriber.name => {
                broken(format!("counts {count} drops"))
            }
            _ => Ok(()),
        })
    }

    fn trouble_is_isolated(&self, subscriber: &Subscriber) -> Verdict {
        if !subscriber.is_healthy {
            return Ok(());
        }
        let broken = |detail| Err(Finding::new(TROUBLE_IS_ISOLATED, detail));
        let calm_ms = self.time_of(&Event::Began(Phase::Calm));
        let mut in_calm = self
            .published
            .iter()
            .filter(|(message, at_ms)| message.topic == subscriber.topic && **at_ms >= calm_ms)
            .peekable();
        if in_calm.peek().is_none() {
            return broken(format!("the publishers of {} hang", subscriber.topic.name()));
        }
        if let Some((message, _)) = in_calm.find(|(message, _)| !self.acknowledged.contains_key(message)) {
            return broken(format!("{message:?} was not acknowledged"));
        }
        let accepted = self.accepted(subscriber);
        for (message, _) in self.owed(subscriber) {
            let due_ms = calm_ms.max(self.published[message]) + PROMPTLY.as_millis() as u64;
            if accepted.get(message).is_none_or(|at_ms| *at_ms > due_ms) {
                return broken(format!("{} did not have {message:?} at {due_ms} ms", subscriber.name));
            }
        }
        Ok(())
    }

    /// A message that comes again under its id is a redelivery by the target. Under another id it is a second copy.
    fn once_and_in_order(&self, subscriber: &Subscriber) -> Verdict {
        if subscriber.topic != Topic::Fifo {
            return Ok(());
        }
        let broken = |detail| Err(Finding::new(ONCE_AND_IN_ORDER, format!("{} {detail}", subscriber.name)));
        let (mut ids, mut newest) = (BTreeMap::new(), BTreeMap::new());
        for (_, event) in self.events {
            match event {
                // Redriven copies come behind newer ones, and so do those that the deleted queue had taken unnoticed.
                Event::Began(Phase::Redrive) => newest.clear(),
                Event::Recreated(of) if *of == subscriber.name => (ids, newest) = Default::default(),
                Event::Received { by, depth: 0, message, id } if *by == subscriber.name => {
                    match ids.insert(message, id) {
                        Some(first) if first != id => {
                            return broken(format!("got {message:?} twice"));
                        }
                        // A publish without an answer may take effect after later ones.
                        None if self.acknowledged.contains_key(message)
                            && newest.insert(message.group, message) > Some(message) =>
                        {
                            return broken(format!("got {message:?} after a later one"));
                        }
                        _ => {}
                    }
                }
                _ => {}
            }
        }
        Ok(())
    }

    fn chains_keep_limits(&self, subscriber: &Subscriber) -> Verdict {
        let mut receives = BTreeMap::new();
        for (_, event) in self.events.iter().filter(|_| subscriber.kind == Kind::Chain) {
            if let Event::Received { by, depth, message, id } = event
                && *by == subscriber.name
                && depth + 1 < subscriber.queues()
            {
                let count = receives.entry((depth, id)).or_insert(0);
                *count += 1;
                if *count > RECEIVES_MAX {
                    let detail = format!("{} delivered {message:?} {count} times", subscriber.queue(*depth));
                    return Err(Finding::new(CHAINS_KEEP_LIMITS, detail));
                }
            }
        }
        Ok(())
    }

    fn owed(&self, subscriber: &Subscriber) -> impl Iterator<Item = (&Message, &u64)> {
        self.acknowledged.iter().filter(|(message, _)| message.topic == subscriber.topic)
    }

    fn accepted(&self, subscriber: &Subscriber) -> Times {
        first_times(self.events, |event| match event {
            Event::Accepted(by, message) if *by == subscriber.name => Some(*message),
            _ => None,
        })
    }

    fn time_of(&self, wanted: &Event) -> u64 {
        self.events.iter().find(|(_, event)| event == wanted).map_or(u64::MAX, |(at_ms, _)| *at_ms)
    }
}
