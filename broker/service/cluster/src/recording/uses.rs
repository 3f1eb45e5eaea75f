//! The sends and receives that this broker has seen lately, until the catalogue has them.
//!
//! A call of a known identity takes a shared lock, and sets one number.

use std::collections::BTreeMap;
use std::sync::atomic::AtomicU64;
use std::sync::atomic::Ordering::Relaxed;

use cmq_engine::attributes::QueueId;
use cmq_engine::catalogue::User;
use cmq_engine::limits::{USER_NAME_BYTES_MAX, USERS_MAX};
use parking_lot::RwLock;

/// Milliseconds for which a broker does not store the time of a send or receive again. So a busy identity costs one change an hour.
pub const USE_STORED_EVERY_MS: u64 = 3_600_000;

/// What an identity does with a queue or topic.
#[derive(Clone, Copy, Debug)]
pub enum Use {
    /// A send or a publish.
    Send,
    /// A receive, also an empty one.
    Receive,
}

/// Which of the uses that the catalogue lacks are meant.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Unstored {
    /// First uses, and those whose stored time is [`USE_STORED_EVERY_MS`] old.
    Due,
    /// Every one.
    All,
}

#[derive(Debug, Default)]
struct Time {
    noted_ms: AtomicU64,
    /// What this broker has stored of it.
    stored_ms: AtomicU64,
}

impl Time {
    fn is(&self, wanted: Unstored, now_ms: u64) -> bool {
        let stored_ms = self.stored_ms.load(Relaxed);
        let is_due = stored_ms == 0 || stored_ms + USE_STORED_EVERY_MS <= now_ms;
        self.noted_ms.load(Relaxed) > stored_ms && (is_due || wanted == Unstored::All)
    }
}

#[derive(Debug)]
struct Row {
    name: Box<str>,
    sent: Time,
    received: Time,
}

impl Row {
    fn note(&self, kind: Use, now_ms: u64) {
        let time = match kind {
            Use::Send => &self.sent,
            Use::Receive => &self.received,
        };
        time.noted_ms.fetch_max(now_ms, Relaxed);
    }

    fn latest_ms(&self) -> u64 {
        self.sent.noted_ms.load(Relaxed).max(self.received.noted_ms.load(Relaxed))
    }

    fn is(&self, wanted: Unstored, now_ms: u64) -> bool {
        self.sent.is(wanted, now_ms) || self.received.is(wanted, now_ms)
    }

    fn user(&self) -> User {
        let (sent_ms, received_ms) = (self.sent.noted_ms.load(Relaxed), self.received.noted_ms.load(Relaxed));
        User { name: self.name.clone(), sent_ms, received_ms }
    }
}

/// Up to [`USERS_MAX`] identities for each queue and topic.
#[derive(Debug, Default)]
pub struct Uses(RwLock<BTreeMap<QueueId, Vec<Row>>>);

impl Uses {
    pub(crate) fn note(&self, queue: QueueId, name: &str, kind: Use, now_ms: u64) {
        let name = &name[..name.floor_char_boundary(USER_NAME_BYTES_MAX)];
        let note_in = |rows: &[Row]| find(rows, name).map(|row| row.note(kind, now_ms)).is_some();
        if self.0.read().get(&queue).is_some_and(|rows| note_in(rows)) {
            return;
        }
        let mut queues = self.0.write();
        let rows = queues.entry(queue).or_default();
        if note_in(rows) {
            return;
        }
        if rows.len() >= USERS_MAX
            && let Some(oldest) = (0..rows.len()).min_by_key(|at| rows[*at].latest_ms())
        {
            rows.swap_remove(oldest);
        }
        let row = Row { name: name.into(), sent: Time::default(), received: Time::default() };
        row.note(kind, now_ms);
        rows.reserve_exact(1);
        rows.push(row);
    }

    /// Those of a queue or topic, stored or not.
    pub fn of(&self, queue: QueueId) -> Vec<User> {
        self.0.read().get(&queue).into_iter().flatten().map(Row::user).collect()
    }

    /// What the catalogue lacks, in the order of the queues.
    pub fn unstored(&self, wanted: Unstored, now_ms: u64) -> Vec<(QueueId, User)> {
        let mut uses = Vec::new();
        for (queue, rows) in self.0.read().iter() {
            uses.extend(rows.iter().filter(|row| row.is(wanted, now_ms)).map(|row| (*queue, row.user())));
        }
        uses
    }

    /// Notes that the catalogue has taken these.
    pub fn mark_stored(&self, uses: &[(QueueId, User)]) {
        let queues = self.0.read();
        for (queue, user) in uses {
            if let Some(row) = queues.get(queue).and_then(|rows| find(rows, &user.name)) {
                row.sent.stored_ms.fetch_max(user.sent_ms, Relaxed);
                row.received.stored_ms.fetch_max(user.received_ms, Relaxed);
            }
        }
    }

    /// Forgets the queues that are gone, and the identities that are stored and idle. Calls wait only while something is removed.
    pub fn expire(&self, exists: impl Fn(QueueId) -> bool, now_ms: u64) {
        let is_over =
            |row: &Row| row.latest_ms() + USE_STORED_EVERY_MS <= now_ms && !row.is(Unstored::All, now_ms);
        let all =
            Vec::from_iter(self.0.read().iter().map(|(queue, rows)| (*queue, rows.iter().any(is_over))));
        for (queue, has_idle) in all {
            let is_gone = !exists(queue);
            if !is_gone && !has_idle {
                continue;
            }
            let mut queues = self.0.write();
            let rows = queues.entry(queue).or_default();
            rows.retain(|row| !is_gone && !is_over(row));
            if rows.is_empty() {
                queues.remove(&queue);
            }
        }
    }
}

fn find<'a>(rows: &'a [Row], name: &str) -> Option<&'a Row> {
    rows.iter().find(|row| *row.name == *name)
}

#[cfg(test)]
mod tests {
    use super::*;

    const QUEUE: QueueId = QueueId(3);
    const HOUR_MS: u64 = USE_STORED_EVERY_MS;

    fn store(uses: &Uses, wanted: Unstored, now_ms: u64) -> Vec<(u64, u64)> {
        let unstored = uses.unstored(wanted, now_ms);
        uses.mark_stored(&unstored);
        unstored.iter().map(|(_, user)| (user.sent_ms, user.received_ms)).collect()
    }

    #[test]
    fn a_first_use_is_due_at_once_and_the_last_one_an_hour_later() {
        let uses = Uses::default();
        uses.note(QUEUE, "web", Use::Send, 1);
        assert_eq!(store(&uses, Unstored::Due, 2), [(1, 0)]);
        uses.note(QUEUE, "web", Use::Receive, 3);
        assert_eq!(store(&uses, Unstored::Due, 4), [(1, 3)]);
        uses.note(QUEUE, "web", Use::Send, 5);
        assert!(store(&uses, Unstored::Due, HOUR_MS).is_empty());
        assert_eq!(uses.unstored(Unstored::All, 6).len(), 1);
        assert_eq!(store(&uses, Unstored::Due, HOUR_MS + 1), [(5, 3)]);
        assert!(store(&uses, Unstored::All, 9 * HOUR_MS).is_empty());
    }

    #[test]
    fn a_row_stays_until_it_is_stored_and_idle_or_its_queue_is_gone() {
        let uses = Uses::default();
        uses.note(QUEUE, "web", Use::Send, 1);
        uses.expire(|_| true, 9 * HOUR_MS);
        assert_eq!(store(&uses, Unstored::Due, 9 * HOUR_MS), [(1, 0)]);
        uses.expire(|_| true, 9 * HOUR_MS);
        assert!(uses.of(QUEUE).is_empty());
        uses.note(QUEUE, "web", Use::Send, 1);
        uses.expire(|_| false, 2);
        assert!(uses.0.read().is_empty());
    }

    #[test]
    fn the_identity_that_was_seen_least_lately_makes_room() {
        let uses = Uses::default();
        for number in 1..=USERS_MAX as u64 + 1 {
            uses.note(QUEUE, &format!("{number}{}", "é".repeat(200)), Use::Receive, number);
        }
        let users = uses.of(QUEUE);
        assert_eq!((users.len(), users.iter().map(User::latest_ms).min()), (USERS_MAX, Some(2)));
        assert!(users.iter().all(|user| user.name.len() <= USER_NAME_BYTES_MAX));
    }
}
