//! Memory for answers with messages: set aside before a message is leased.
//!
//! An answer that finds no memory after its messages were leased would count as a receive that nobody saw, and a few of those
//! make a dead letter.
//!
//! Receives that find too little take it as soon as there is enough. That alone would let small ones keep a large one waiting for ever,
//! and a strict order would make all wait behind the large ones. So they also stand on a [`WaitList`], whose first one gets precedence
//! for a short time.

use std::fmt::Debug;
use std::mem;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::time::Duration;

use tokio::sync::{Mutex, MutexGuard};
use tokio::time::{Instant, sleep, sleep_until, timeout};

/// What a byte of a message takes at most: itself, and six in JSON where it is a control character.
const BYTES_PER_BYTE: usize = 7;
/// What an answer of 16 messages has besides their bodies, with room to spare.
const FIELDS_BYTES: usize = 8 << 10;
/// The most that one receive hands out: 1 MiB of bodies, and a head with its lengths.
// The number follows from the engine's limits, which `cmq-queues` asserts. A dependency would rebuild this crate with each edit of the engine.
pub const RECEIVED_BYTES_MAX: usize = (1 << 20) + (8 << 10);
/// The least memory for answers with which every message can be received.
pub const ANSWERS_BYTES_MIN: usize = answer_bytes(RECEIVED_BYTES_MAX);
/// Pause before a receive without memory looks for some again.
const PAUSE: Duration = Duration::from_millis(10);
/// The same while it has precedence, for which the others wait.
const PAUSE_WITH_PRECEDENCE: Duration = Duration::from_millis(1);
/// The longest time for which a receive has precedence: no other one gets memory meanwhile.
///
/// Beyond it: the receive goes to the end of the line.
pub const PRECEDENCE_MAX: Duration = Duration::from_millis(250);
/// The time until the next one gets precedence, in times of what the last one took. So a receive that never gets enough costs the others little.
const REST_PER_PRECEDENCE: u32 = 4;

/// Bytes that an answer takes at most whose messages have `body_bytes` together.
const fn answer_bytes(body_bytes: usize) -> usize {
    FIELDS_BYTES + BYTES_PER_BYTE * body_bytes
}

/// Memory for the answers of a caller.
pub trait AnswerMemory: Debug + Send + Sync {
    /// Takes so many bytes, or none. The driver's thread asks: it must not wait for anything.
    fn take(&self, bytes: usize) -> bool;

    /// As [`AnswerMemory::take`], but may first take away what others hold for no good reason.
    fn take_from_others(&self, bytes: usize) -> bool;

    /// Gives back some of what was taken.
    fn give_back(&self, bytes: usize);

    /// Those who wait for this memory.
    fn wait_list(&self) -> &WaitList;

    /// What a receive of messages with `body_bytes` together must set aside.
    fn needed_for(&self, body_bytes: usize) -> usize {
        // A topic's copy is larger than a message only by escapes, which `BYTES_PER_BYTE` has counted already.
        answer_bytes(body_bytes).min(ANSWERS_BYTES_MIN)
    }
}

/// The receives that wait for memory, in the order of their arrival.
#[derive(Debug, Default)]
pub struct WaitList {
    /// When the next one may get precedence. Who holds the lock is the first.
    next_at: Mutex<Option<Instant>>,
    has_precedence: AtomicBool,
}

impl WaitList {
    async fn precedence(&self) -> Precedence<'_> {
        let next_at = self.next_at.lock().await;
        if let Some(next_at) = *next_at {
            sleep_until(next_at).await;
        }
        self.has_precedence.store(true, Relaxed);
        Precedence { wait_list: self, next_at, began: Instant::now() }
    }
}

/// As long as it lives, memory that comes back is kept from all other receives.
struct Precedence<'a> {
    wait_list: &'a WaitList,
    next_at: MutexGuard<'a, Option<Instant>>,
    began: Instant,
}

impl Drop for Precedence<'_> {
    fn drop(&mut self) {
        self.wait_list.has_precedence.store(false, Relaxed);
        // Long enough for each of the others to look once.
        let rest = REST_PER_PRECEDENCE * self.began.elapsed().clamp(PAUSE / 2, PRECEDENCE_MAX);
        *self.next_at = Some(Instant::now() + rest);
    }
}

/// What is set aside for the answer to one call; given back when dropped.
#[derive(Debug)]
pub struct AnswerShare {
    memory: Arc<dyn AnswerMemory>,
    bytes: usize,
}

impl AnswerShare {
    /// Nothing yet.
    pub fn new(memory: Arc<dyn AnswerMemory>) -> Self {
        Self { memory, bytes: 0 }
    }

    /// Hands over what was set aside, in bytes: whoever asks has to give it back.
    pub fn hand_over(mut self) -> usize {
        mem::take(&mut self.bytes)
    }

    /// Takes it out, and leaves one with nothing set aside.
    pub fn take(&mut self) -> Self {
        Self { memory: self.memory.clone(), bytes: mem::take(&mut self.bytes) }
    }

    /// Gives everything back.
    pub fn release(&mut self) {
        if self.bytes > 0 {
            self.memory.give_back(mem::take(&mut self.bytes));
        }
    }

    /// Sets memory aside for messages of `body_bytes` together, instead of what was set aside before. False: there is too
    /// little now.
    pub fn set_aside(&mut self, body_bytes: usize) -> bool {
        let may_take = !self.memory.wait_list().has_precedence.load(Relaxed);
        self.replace(self.memory.needed_for(body_bytes), |memory, bytes| may_take && memory.take(bytes))
    }

    /// As [`AnswerShare::set_aside`], but waits until there is enough.
    pub async fn wait_for(&mut self, body_bytes: usize) {
        let (bytes, memory) = (self.memory.needed_for(body_bytes), self.memory.clone());
        let wait_list = memory.wait_list();
        loop {
            let _precedence = tokio::select! {
                biased;
                () = self.look_for(bytes, PAUSE, || !wait_list.has_precedence.load(Relaxed)) => return,
                precedence = wait_list.precedence() => precedence,
            };
            if timeout(PRECEDENCE_MAX, self.look_for(bytes, PAUSE_WITH_PRECEDENCE, || true)).await.is_ok() {
                return;
            }
        }
    }

    async fn look_for(&mut self, bytes: usize, pause: Duration, may_take: impl Fn() -> bool) {
        while !self.replace(bytes, |memory, bytes| may_take() && memory.take_from_others(bytes)) {
            sleep(pause).await;
        }
    }

    fn replace(&mut self, bytes: usize, take: impl FnOnce(&dyn AnswerMemory, usize) -> bool) -> bool {
        if self.bytes < bytes {
            self.release();
            if take(&*self.memory, bytes) {
                self.bytes = bytes;
            }
        }
        self.bytes >= bytes
    }
}

impl Drop for AnswerShare {
    fn drop(&mut self) {
        self.release();
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::Memory;

    #[tokio::test(start_paused = true)]
    async fn small_receives_that_overlap_do_not_keep_a_large_one_waiting() {
        let memory = Memory::new(ANSWERS_BYTES_MIN);
        let share = || AnswerShare::new(memory.clone());
        let small_receives = async {
            let mut _unread;
            loop {
                let mut next = share();
                next.set_aside(64 << 10);
                _unread = next;
                sleep(PAUSE / 2).await;
            }
        };
        let mut large = share();
        tokio::select! {
            biased;
            () = small_receives => {}
            served = timeout(PRECEDENCE_MAX, large.wait_for(1 << 20)) => served.unwrap(),
        }
    }

    #[tokio::test(start_paused = true)]
    async fn large_receives_that_never_get_enough_cost_small_ones_a_fifth_of_the_time() {
        let memory = Memory::new(ANSWERS_BYTES_MIN);
        let share = || AnswerShare::new(memory.clone());
        assert!(memory.take(ANSWERS_BYTES_MIN / 2), "an answer that is not read");
        let mut large = tokio::task::JoinSet::new();
        for mut share in std::iter::repeat_with(share).take(20) {
            large.spawn(async move { share.wait_for(1 << 20).await });
        }
        let mut refused = 0;
        for _ in 0..1_000 {
            sleep(PAUSE).await;
            refused += usize::from(!share().set_aside(4_096));
        }
        assert!((150..250).contains(&refused), "{refused}");
        while share().set_aside(4_096) {
            sleep(PAUSE).await;
        }
        large.shutdown().await;
        assert!(share().set_aside(4_096), "who leaves gives up its precedence");
    }
}
