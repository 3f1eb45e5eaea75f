//! The messages of one queue on one shard, as its trace tells of them.

use std::collections::BTreeMap;

use cmq_engine::attributes::QueueAttributes;
use cmq_engine::message::BodyRef;
use cmq_engine::trace::{Event, Step};

use crate::finding::{Finding, Verdict};
use crate::history::SentMessage;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum State {
    /// No event tells when the shard notices the end of a delay.
    MaybeDelayed,
    Ready,
    Leased,
}

#[derive(Debug)]
struct Message<'a> {
    state: State,
    /// The earliest stamp from which its wait may count. A lease does not renew it.
    due_ms: u64,
    /// The earliest end of its backoff, which renews it unless its last receiver hides it again.
    retry_ms: Option<u64>,
    /// None: no client has heard of it.
    sent: Option<&'a SentMessage>,
}

/// The messages that are stored.
#[derive(Debug)]
pub(super) struct Model<'a> {
    messages: BTreeMap<BodyRef, Message<'a>>,
    group_limit: u32,
    backoff_ms_min: Option<u64>,
}

impl<'a> Model<'a> {
    pub(super) fn new(attributes: &QueueAttributes) -> Self {
        Self {
            messages: BTreeMap::new(),
            group_limit: attributes.group_limit().unwrap_or(u32::MAX),
            backoff_ms_min: attributes.settings.retry_backoff.map(|backoff| backoff.after(1)),
        }
    }

    pub(super) fn apply(&mut self, body: BodyRef, event: &Event, sent: Option<&'a SentMessage>) {
        let at_ms = event.at_ms;
        match event.step {
            Step::Sent(delay_ms) => {
                let state = if delay_ms == 0 { State::Ready } else { State::MaybeDelayed };
                self.messages.insert(body, Message { state, due_ms: at_ms + delay_ms, retry_ms: None, sent });
            }
            Step::Deleted(_) | Step::Removed | Step::Expired => _ = self.messages.remove(&body),
            step => {
                let Some(message) = self.messages.get_mut(&body) else { return };
                let Message { due_ms, retry_ms, .. } = *message;
                (message.state, message.due_ms, message.retry_ms) = match step {
                    Step::Received(..) => (State::Leased, retry_ms.unwrap_or(due_ms), None),
                    Step::Hidden(_, 1..) => (State::Leased, due_ms, None),
                    Step::TimedOut => {
                        (State::Ready, due_ms, self.backoff_ms_min.map(|wait_ms| at_ms + wait_ms))
                    }
                    Step::Hidden(_, 0) | Step::Released(_, true) | Step::MadeReady => {
                        (State::Ready, due_ms.min(at_ms), retry_ms.map(|retry_ms| retry_ms.min(at_ms)))
                    }
                    _ => return,
                };
            }
        }
    }

    /// Checks what a replica reported after the entry `index`.
    pub(super) fn check_wait(&self, index: u64, since_ms: u64) -> Verdict {
        let due_ms = self.messages.values().map(|message| message.retry_ms.unwrap_or(message.due_ms)).min();
        if due_ms.is_some_and(|due_ms| due_ms <= since_ms) {
            return Ok(());
        }
        let detail =
            format!("entry {index} reports a wait since {since_ms}, and the first was due at {due_ms:?}");
        Err(Finding::new("no age exceeds the time for which a message was due", detail))
    }

    /// Checks a delivery in the entry `index`, before it is applied. Groups have no priority, so only that rank has several of them.
    pub(super) fn check_turn(&self, index: u64, body: BodyRef) -> Verdict {
        let served = self.messages.get(&body).and_then(|message| message.sent);
        let Some(served) = served.filter(|served| served.priority == 0) else { return Ok(()) };
        // For each group its leases, and whether it has a message of that rank ready.
        let mut groups: BTreeMap<Option<&str>, (u32, bool)> = BTreeMap::new();
        for Message { state, sent, .. } in self.messages.values() {
            match sent {
                Some(sent) => {
                    let (leases, is_ready) = groups.entry(sent.group.as_deref()).or_default();
                    *leases += u32::from(*state == State::Leased);
                    *is_ready |= *state == State::Ready && sent.priority == 0;
                }
                // The lease may count against any group.
                None if *state == State::Leased => return Ok(()),
                None => {}
            }
        }
        let (own, _) = groups[&served.group.as_deref()];
        let passed = groups.iter().find(|(group, (leases, is_ready))| {
            *is_ready && *leases < own && (group.is_none() || *leases < self.group_limit)
        });
        passed.map_or(Ok(()), |(group, (leases, _))| {
            let detail = format!(
                "entry {index} serves {:?} with {own} leases, not {group:?} with {leases}",
                served.group
            );
            Err(Finding::new("the group with the fewest leases goes first", detail))
        })
    }
}
