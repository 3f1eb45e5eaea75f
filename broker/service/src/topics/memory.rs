//! Bounds the bytes of the messages that dispatchers hold, and shares them so that a slow subscription leaves room for the others.

use std::sync::Arc;
use std::sync::atomic::AtomicUsize;
use std::sync::atomic::Ordering::Relaxed;

use cmq_base::answers::{AnswerMemory, WaitList};

/// Bytes of one pool: leased messages, and what receives on their way have reserved. Pushes and deliveries to queues have one each.
pub const DISPATCH_BYTES_MAX: usize = 32 << 20;

/// Bytes that are taken of [`DISPATCH_BYTES_MAX`]; clones are the same pool.
#[derive(Clone, Debug, Default)]
pub(super) struct Pool(Arc<AtomicUsize>);

/// One dispatcher's part of a pool. It may take as much as it leaves free.
#[derive(Debug)]
pub(super) struct Account {
    pool: Pool,
    own: AtomicUsize,
    waiting: WaitList,
}

/// Bytes that count against an account until this is dropped.
#[derive(Debug)]
pub(super) struct Charge {
    account: Arc<Account>,
    bytes: usize,
}

impl Account {
    pub(super) fn new(pool: &Pool) -> Arc<Self> {
        Arc::new(Self { pool: pool.clone(), own: AtomicUsize::new(0), waiting: WaitList::default() })
    }

    /// Counts messages that were received. Their receive had reserved more, so this needs no check.
    pub(super) fn charge(self: &Arc<Self>, bytes: usize) -> Charge {
        self.pool.0.fetch_add(bytes, Relaxed);
        self.own.fetch_add(bytes, Relaxed);
        Charge { account: self.clone(), bytes }
    }
}

impl AnswerMemory for Account {
    fn take(&self, bytes: usize) -> bool {
        let own = self.own.load(Relaxed);
        let add = |taken: usize| Some(taken + bytes).filter(|taken| taken + own <= DISPATCH_BYTES_MAX);
        let is_taken = self.pool.0.fetch_update(Relaxed, Relaxed, add).is_ok();
        if is_taken {
            self.own.fetch_add(bytes, Relaxed);
        }
        is_taken
    }

    fn take_from_others(&self, bytes: usize) -> bool {
        self.take(bytes)
    }

    fn give_back(&self, bytes: usize) {
        self.pool.0.fetch_sub(bytes, Relaxed);
        self.own.fetch_sub(bytes, Relaxed);
    }

    fn wait_list(&self) -> &WaitList {
        &self.waiting
    }
}

impl Drop for Charge {
    fn drop(&mut self) {
        self.account.give_back(self.bytes);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_dispatcher_takes_as_much_as_it_leaves_free() {
        let pool = Pool::default();
        drop(Account::new(&pool).charge(DISPATCH_BYTES_MAX));
        let mebibytes = |account: Arc<Account>| (0..).take_while(|_| account.take(1 << 20)).count();
        assert_eq!([(); 3].map(|()| mebibytes(Account::new(&pool))), [16, 8, 4]);
    }
}
