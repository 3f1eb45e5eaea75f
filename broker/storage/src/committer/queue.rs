//! What waits for the committer: bounded in bytes, and closed by the first failure.

use std::collections::VecDeque;

use parking_lot::{Condvar, Mutex};

use super::super::options::{COMMIT_QUEUE_BYTES_MAX, KEY_BYTES_MAX, VALUE_BYTES_MAX};
use super::super::{Batch, StoreError, Write};

pub(in super::super) struct Queue {
    state: Mutex<State>,
    work: Condvar,
    room: Condvar,
}

struct State {
    batches: VecDeque<Batch>,
    bytes: usize,
    /// Number of the newest batch that was taken in.
    last_number: u64,
    failure: Option<StoreError>,
    is_dead: bool,
    is_closed: bool,
}

impl Queue {
    pub(in super::super) fn new(last_number: u64) -> Self {
        let state = State {
            batches: VecDeque::new(),
            bytes: 0,
            last_number,
            failure: None,
            is_dead: false,
            is_closed: false,
        };
        Self { state: Mutex::new(state), work: Condvar::new(), room: Condvar::new() }
    }

    pub(super) fn push(&self, batch: Batch) {
        let bytes = batch.bytes();
        let longest = batch.writes.iter().map(|write| write.key().len()).max().unwrap_or(0);
        assert!(longest <= KEY_BYTES_MAX, "a key of {longest} bytes is too long");
        let largest = batch.writes.iter().map(Write::value_bytes).max().unwrap_or(0);
        assert!(largest <= VALUE_BYTES_MAX, "a value of {largest} bytes is too long");
        let mut state = self.state.lock();
        while state.bytes >= COMMIT_QUEUE_BYTES_MAX && !state.is_dead {
            self.room.wait(&mut state);
        }
        if state.is_dead {
            return;
        }
        let last_number = state.last_number;
        if batch.number != last_number + 1 {
            drop(state);
            panic!("batch {} follows batch {last_number}", batch.number);
        }
        state.last_number = batch.number;
        state.bytes += bytes;
        state.batches.push_back(batch);
        drop(state);
        self.work.notify_one();
    }

    /// Waits for work and takes as many batches as fit into `bytes_max`, at least one. False: the queue was closed, and nothing is
    /// left.
    /// # Errors
    /// What failed elsewhere.
    pub(super) fn take(&self, into: &mut Vec<Batch>, bytes_max: usize) -> Result<bool, StoreError> {
        let mut state = self.state.lock();
        loop {
            if let Some(error) = state.failure.take() {
                return Err(error);
            }
            if !state.batches.is_empty() {
                break;
            }
            if state.is_closed {
                return Ok(false);
            }
            self.work.wait(&mut state);
        }
        let mut taken = 0;
        while let Some(batch) = state.batches.pop_front() {
            let bytes = batch.bytes();
            if !into.is_empty() && taken + bytes > bytes_max {
                state.batches.push_front(batch);
                break;
            }
            taken += bytes;
            into.push(batch);
        }
        state.bytes -= taken;
        drop(state);
        self.room.notify_all();
        Ok(true)
    }

    /// Fails with what failed elsewhere.
    pub(super) fn check(&self) -> Result<(), StoreError> {
        self.state.lock().failure.take().map_or(Ok(()), Err)
    }

    /// Makes the committer report a failure that happened elsewhere, once.
    pub(in super::super) fn fail(&self, error: StoreError) {
        let mut state = self.state.lock();
        if !state.is_dead && state.failure.is_none() {
            state.failure = Some(error);
            self.work.notify_one();
        }
    }

    pub(super) fn kill(&self) {
        self.state.lock().die();
        self.room.notify_all();
    }

    pub(super) fn close(&self) {
        self.state.lock().is_closed = true;
        self.work.notify_one();
    }

    /// Whether nothing more will be committed than what waits.
    pub(in super::super) fn is_over(&self) -> bool {
        let state = self.state.lock();
        state.is_closed || state.is_dead
    }

    pub(super) fn is_dead(&self) -> bool {
        self.state.lock().is_dead
    }
}

impl State {
    fn die(&mut self) {
        self.is_dead = true;
        self.batches.clear();
        self.bytes = 0;
    }
}
