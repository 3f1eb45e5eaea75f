//! Bounds the bytes of the messages that dispatchers hold, and shares them so that no subscription, topic or namespace can take all.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use cmq_base::answers::{AnswerMemory, WaitList};
use cmq_engine::attributes::QueueId;
use parking_lot::Mutex;
use tokio::time::Instant;
use xxhash_rust::xxh3::xxh3_64;

/// Bytes of one pool: leased messages, and what receives on their way have reserved. Pushes and deliveries to queues have one each.
///
/// Beyond it: copies wait on disk. A subscription takes as much as it leaves free.
pub const DISPATCH_BYTES_MAX: usize = 32 << 20;
/// What a push counts at least. The pool thereby shares out the 4,096 concurrent requests of a broker too.
pub(crate) const PUSH_BYTES_MIN: usize = 8 << 10;
/// A dispatcher that held its last message for longer is *stalled*. All such together get half of the pool.
const STALLED_AFTER: Duration = Duration::from_secs(5);

/// Clones are the same pool.
#[derive(Clone, Debug, Default)]
pub(crate) struct Pool(Arc<Mutex<Taken>>);

#[derive(Debug, Default)]
struct Taken {
    total: usize,
    by_stalled: usize,
    by_tenant: HashMap<Tenant, usize>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
enum Tenant {
    Topic(QueueId),
    /// By the hash of its name.
    Namespace(u64),
}

/// One dispatcher's part of a pool.
#[derive(Debug)]
pub(crate) struct Account {
    pool: Pool,
    /// Each with the eighths that it may take of what the others leave.
    tenants: [(Tenant, usize); 2],
    message_bytes_min: usize,
    own: Mutex<Own>,
    waiting: WaitList,
}

#[derive(Debug, Default)]
struct Own {
    bytes: usize,
    is_stalled: bool,
}

/// Bytes that count against an account until this is dropped.
#[derive(Debug)]
pub(crate) struct Charge {
    account: Arc<Account>,
    bytes: usize,
    since: Instant,
}

impl Account {
    pub(crate) fn new(
        pool: &Pool,
        namespace: Option<&str>,
        topic: QueueId,
        message_bytes_min: usize,
    ) -> Arc<Self> {
        let namespace = Tenant::Namespace(xxh3_64(namespace.unwrap_or_default().as_bytes()));
        let tenants = [(Tenant::Topic(topic), 6), (namespace, 7)];
        Arc::new(Self {
            pool: pool.clone(),
            tenants,
            message_bytes_min,
            own: Mutex::default(),
            waiting: WaitList::default(),
        })
    }

    /// Counts a message that was received. Its receive had reserved about as much, so this needs no check.
    pub(crate) fn charge(self: &Arc<Self>, bytes: usize) -> Charge {
        let bytes = bytes.max(self.message_bytes_min);
        self.update(|own, _| own.bytes += bytes);
        Charge { account: self.clone(), bytes, since: Instant::now() }
    }

    /// Changes the account, and the sums of the pool with it.
    fn update<R>(&self, change: impl FnOnce(&mut Own, &Taken) -> R) -> R {
        let (mut taken, mut own) = (self.pool.0.lock(), self.own.lock());
        let stalled_bytes = |own: &Own| if own.is_stalled { own.bytes } else { 0 };
        let (before, stalled_before) = (own.bytes, stalled_bytes(&own));
        let result = change(&mut own, &taken);
        taken.total = taken.total + own.bytes - before;
        taken.by_stalled = taken.by_stalled + stalled_bytes(&own) - stalled_before;
        for (tenant, _) in self.tenants {
            let bytes = taken.by_tenant.entry(tenant).or_default();
            *bytes = *bytes + own.bytes - before;
            if *bytes == 0 {
                taken.by_tenant.remove(&tenant);
            }
        }
        result
    }
}

impl AnswerMemory for Account {
    fn take(&self, bytes: usize) -> bool {
        self.update(|own, taken| {
            let has_room = |held: usize, eighths: usize| {
                held + bytes <= DISPATCH_BYTES_MAX.saturating_sub(taken.total - held) / 8 * eighths
            };
            let held_by = |tenant: &Tenant| taken.by_tenant.get(tenant).copied().unwrap_or(0);
            let fits = has_room(own.bytes, 4)
                && self.tenants.iter().all(|(tenant, eighths)| has_room(held_by(tenant), *eighths))
                && (!own.is_stalled || has_room(taken.by_stalled, 4));
            own.bytes += if fits { bytes } else { 0 };
            fits
        })
    }

    fn take_from_others(&self, bytes: usize) -> bool {
        self.take(bytes)
    }

    fn give_back(&self, bytes: usize) {
        self.update(|own, _| own.bytes -= bytes);
    }

    fn wait_list(&self) -> &WaitList {
        &self.waiting
    }

    /// A dispatcher renders no JSON response, so it needs little more than the bodies.
    fn needed_for(&self, body_bytes: usize) -> usize {
        body_bytes + 4 * self.message_bytes_min
    }
}

impl Drop for Charge {
    fn drop(&mut self) {
        let is_stalled = self.since.elapsed() > STALLED_AFTER;
        self.account.update(|own, _| *own = Own { bytes: own.bytes - self.bytes, is_stalled });
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn mebibytes(account: Arc<Account>) -> usize {
        (0..).take_while(|_| account.take(1 << 20)).count()
    }

    #[test]
    fn a_dispatcher_a_topic_and_a_namespace_leave_room() {
        let pool = Pool::default();
        let take = |namespace, topic| mebibytes(Account::new(&pool, Some(namespace), QueueId(topic), 0));
        drop(Account::new(&pool, None, QueueId(0), 0).charge(DISPATCH_BYTES_MAX));
        assert_eq!([1, 1, 1, 2, 3].map(|topic| take("a", topic)), [16, 8, 0, 4, 0]);
        assert_eq!(take("b", 4), 2);
    }

    #[tokio::test(start_paused = true)]
    async fn stalled_dispatchers_get_half_together() {
        let pool = Pool::default();
        let accounts = [1, 2, 3].map(|topic| Account::new(&pool, None, QueueId(topic), 0));
        let charges = [accounts[0].charge(1), accounts[1].charge(1)];
        tokio::time::advance(2 * STALLED_AFTER).await;
        drop(charges);
        assert_eq!(accounts.map(mebibytes), [16, 0, 8]);
    }
}
