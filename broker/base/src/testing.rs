//! Waits and fakes for the tests of every layer.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};
use std::time::Duration;

use tokio::time::{sleep, timeout};

use crate::answers::{ANSWERS_BYTES_MIN, AnswerMemory, AnswerShare, WaitList};

/// Far longer than anything here takes.
pub const SOON: Duration = Duration::from_secs(120);

/// Waits until something is true.
pub async fn until(what: &str, is_true: impl Fn() -> bool) {
    let wait = async {
        while !is_true() {
            sleep(Duration::from_millis(20)).await;
        }
    };
    timeout(SOON, wait).await.unwrap_or_else(|_| panic!("{what} was not seen"));
}

/// Memory for answers, in bytes.
#[derive(Debug)]
pub struct Memory(AtomicUsize, WaitList);

impl Memory {
    pub fn new(bytes: usize) -> Arc<Self> {
        Arc::new(Self(AtomicUsize::new(bytes), WaitList::default()))
    }
}

impl AnswerMemory for Memory {
    fn take(&self, bytes: usize) -> bool {
        self.0.try_update(Relaxed, Relaxed, |free| free.checked_sub(bytes)).is_ok()
    }

    fn take_from_others(&self, bytes: usize) -> bool {
        self.take(bytes)
    }

    fn give_back(&self, bytes: usize) {
        self.0.fetch_add(bytes, Relaxed);
    }

    fn wait_list(&self) -> &WaitList {
        &self.1
    }
}

/// Room for the answer to one receive.
pub fn share() -> AnswerShare {
    AnswerShare::new(Memory::new(ANSWERS_BYTES_MIN))
}
