//! Who has used each queue and topic, from engine version 6 on.
//!
//! Users are stored at the end of their queue's row, but are no part of its entry. So they make no revision, and no shard hears of them.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use super::{Applied, Catalogue, CatalogueRefusal, row_key};
use crate::attributes::QueueId;
use crate::codec::{DecodeError, Reader, Writer};
use crate::limits::{USER_KEPT_MS, USER_NAME_BYTES_MAX, USERS_MAX};
use crate::version::USERS_SINCE;

/// Bytes that a user takes beside its name, with its share of the table and of the allocator.
const USER_BYTES: usize = 64;

/// An identity that has used a queue or topic.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct User {
    /// Up to [`USER_NAME_BYTES_MAX`] bytes.
    pub name: Box<str>,
    /// Unix milliseconds of its last send or publish; 0: never.
    pub sent_ms: u64,
    /// The same of its last receive.
    pub received_ms: u64,
}

impl User {
    /// When it was last seen.
    pub fn latest_ms(&self) -> u64 {
        self.sent_ms.max(self.received_ms)
    }

    /// The latest times of each name that are not too old at `now_ms`: up to [`USERS_MAX`] users, the latest first.
    pub fn merged(all: impl IntoIterator<Item = Self>, now_ms: u64) -> Vec<Self> {
        let kept =
            |at_ms: u64| if now_ms.saturating_sub(at_ms) < USER_KEPT_MS { at_ms.min(now_ms) } else { 0 };
        let mut times: BTreeMap<Box<str>, (u64, u64)> = BTreeMap::new();
        for user in all {
            let known = times.entry(user.name).or_default();
            *known = (known.0.max(kept(user.sent_ms)), known.1.max(kept(user.received_ms)));
        }
        let users =
            times.into_iter().map(|(name, (sent_ms, received_ms))| Self { name, sent_ms, received_ms });
        let mut users = Vec::from_iter(users.filter(|user| user.latest_ms() > 0));
        users.sort_by_key(|user| Reverse(user.latest_ms()));
        users.truncate(USERS_MAX);
        users
    }

    pub(super) fn encode(&self, out: &mut Writer) {
        out.blob(self.name.as_bytes()).int(self.sent_ms).int(self.received_ms);
    }

    pub(super) fn decode(from: &mut Reader<'_>) -> Result<Self, DecodeError> {
        let name = from.text()?;
        if name.len() > USER_NAME_BYTES_MAX {
            return Err(from.error());
        }
        Ok(Self { name: name.into(), sent_ms: from.int()?, received_ms: from.int()? })
    }
}

/// The users of all queues and topics.
#[derive(Clone, Debug, Default)]
pub(super) struct UserTable {
    users: BTreeMap<QueueId, Box<[User]>>,
    bytes: usize,
}

impl UserTable {
    pub(super) fn set(&mut self, queue: QueueId, users: Vec<User>) {
        let bytes = |users: &[User]| users.iter().map(|user| USER_BYTES + user.name.len()).sum::<usize>();
        self.bytes += bytes(&users);
        let old =
            if users.is_empty() { self.users.remove(&queue) } else { self.users.insert(queue, users.into()) };
        self.bytes -= old.as_deref().map_or(0, bytes);
    }
}

impl Catalogue {
    /// The users of a queue or topic, the latest first. Those that have become too old since the last note are still among them.
    pub fn users(&self, queue: QueueId) -> &[User] {
        self.users.users.get(&queue).map_or(&[], |users| &users[..])
    }

    /// Bytes of memory that all users take.
    pub fn user_bytes(&self) -> usize {
        self.users.bytes
    }

    /// Skips the queues that are gone.
    pub(super) fn note_users(&mut self, uses: &[(QueueId, User)]) -> Applied {
        if self.engine.number < USERS_SINCE {
            return Err(CatalogueRefusal::Missing);
        }
        for of_queue in uses.chunk_by(|one, next| one.0 == next.0) {
            let queue = of_queue[0].0;
            if self.has(queue) {
                let all = self.users(queue).iter().chain(of_queue.iter().map(|(_, user)| user));
                let users = User::merged(all.cloned(), self.stamp_ms);
                self.users.set(queue, users);
                self.dirty.mark(row_key(queue));
            }
        }
        Ok((None, None))
    }
}
