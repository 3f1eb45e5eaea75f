//! Computations that would hold up other calls if they ran on a worker of the runtime.
//!
//! The worker's other tasks move to a new thread, and the computation stays where it is. So it may borrow from its caller, and what the
//! caller holds of a memory budget stays taken until it ends. Futures of the same task wait for it.
//!
//! Each owner runs one computation at a time, and owners take turns. So one owner never occupies all threads.

use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher, Hash};

use tokio::runtime::{Handle, RuntimeFlavor};
use tokio::sync::{Mutex, MutexGuard, Semaphore, SemaphorePermit};
use tokio::task::{block_in_place, yield_now};

/// Long computations that run at once, such as the filters of a large message. This also bounds the memory that they work with.
///
/// Beyond it: a computation waits for its turn. Small calls never do.
pub const LONG_WORK_THREADS_MAX: usize = 2;
/// Owners are hashed to so many lines, which therefore need no upkeep. Two owners in one line take turns as one.
const LINES: usize = 1_024;

static TURNS: Turns = Turns::new(LONG_WORK_THREADS_MAX);
/// Taken before a turn of [`TURNS`], whose holders therefore never wait for it.
static LARGE_TURNS: Turns = Turns::new(1);

tokio::task_local! {
    /// Set while a computation runs. It may be the poll of a future, whose own long work then runs in the turn of its next poll.
    static IN_TURN: ();
}

/// Runs `work` without blocking the runtime. `owner` says whose work it is: a team, a topic, or the address of a caller.
///
/// A runtime with a single thread runs it in place, so that a simulation stays deterministic.
pub async fn run<T>(owner: impl Hash, work: impl FnOnce() -> T) -> T {
    if has_one_thread() {
        return work();
    }
    if IN_TURN.try_with(|()| ()).is_ok() {
        yield_now().await;
        return work();
    }
    TURNS.run(line_of(owner), work).await
}

/// As [`run`], for work that takes tens of MiB. A small pod has room for only one such computation at a time.
pub async fn run_large<T>(owner: impl Hash + Copy, work: impl FnOnce() -> T) -> T {
    let _turn = if has_one_thread() { None } else { Some(LARGE_TURNS.take(line_of(owner)).await) };
    run(owner, work).await
}

/// Runs `work` without a turn, so that no tenant can hold it up. The caller must have a lock that admits one such work at a time.
pub fn run_now<T>(work: impl FnOnce() -> T) -> T {
    if has_one_thread() { work() } else { block_in_place(|| IN_TURN.sync_scope((), work)) }
}

/// As [`run`] if `is_long`. Otherwise `work` runs at once: leaving the worker costs more than a few microseconds of work.
pub async fn run_if<T>(is_long: bool, owner: impl Hash, work: impl FnOnce() -> T) -> T {
    if is_long { run(owner, work).await } else { work() }
}

fn has_one_thread() -> bool {
    Handle::current().runtime_flavor() == RuntimeFlavor::CurrentThread
}

fn line_of(owner: impl Hash) -> usize {
    BuildHasherDefault::<DefaultHasher>::new().hash_one(owner) as usize % LINES
}

struct Turns {
    lines: [Mutex<()>; LINES],
    threads: Semaphore,
}

impl Turns {
    const fn new(threads: usize) -> Self {
        Self { lines: [const { Mutex::const_new(()) }; LINES], threads: Semaphore::const_new(threads) }
    }

    async fn take(&self, line: usize) -> (SemaphorePermit<'_>, MutexGuard<'_, ()>) {
        let first_in_line = self.lines[line].lock().await;
        (self.threads.acquire().await.expect("the semaphore is never closed"), first_in_line)
    }

    async fn run<T>(&self, line: usize, work: impl FnOnce() -> T) -> T {
        let _turn = self.take(line).await;
        run_now(work)
    }
}

#[cfg(test)]
mod tests {
    use std::sync::mpsc;

    use tokio::sync::oneshot;
    use tokio::task::JoinHandle;

    use super::*;

    /// Work that has its turn once `began` yields, and goes on until `end` is dropped.
    struct Held {
        began: oneshot::Receiver<()>,
        end: mpsc::Sender<()>,
        task: JoinHandle<()>,
    }

    fn hold(turns: &'static Turns, line: usize) -> Held {
        let ((begin, began), (end, ended)) = (oneshot::channel(), mpsc::channel());
        let task = tokio::spawn(turns.run(line, move || {
            begin.send(()).unwrap();
            ended.recv().unwrap_err();
        }));
        Held { began, end, task }
    }

    #[tokio::test(flavor = "multi_thread", worker_threads = 1)]
    async fn one_owner_holds_up_neither_the_only_worker_nor_another_owner() {
        static TURNS: Turns = Turns::new(LONG_WORK_THREADS_MAX);
        let first = hold(&TURNS, 0);
        first.began.await.unwrap();
        let mut second = hold(&TURNS, 0);
        assert_eq!(tokio::spawn(TURNS.run(1, || 7)).await.unwrap(), 7);
        assert!(second.began.try_recv().is_err(), "an owner runs one at a time");
        drop((first.end, second.end));
        second.task.await.unwrap();
    }

    #[tokio::test(flavor = "multi_thread", worker_threads = 1)]
    async fn work_waits_while_all_threads_are_taken() {
        static TURNS: Turns = Turns::new(LONG_WORK_THREADS_MAX);
        let mut running = Vec::from_iter((0..LONG_WORK_THREADS_MAX).map(|line| hold(&TURNS, line)));
        for held in &mut running {
            (&mut held.began).await.unwrap();
        }
        let mut last = hold(&TURNS, LONG_WORK_THREADS_MAX);
        tokio::spawn(async {}).await.unwrap();
        assert!(last.began.try_recv().is_err());
        drop((running, last.end));
        last.task.await.unwrap();
    }

    #[tokio::test(flavor = "multi_thread", worker_threads = 1)]
    async fn large_work_waits_only_for_other_large_work() {
        let taken = LARGE_TURNS.take(line_of("shop")).await;
        let (begin, mut began) = oneshot::channel();
        let large = tokio::spawn(run_large("bank", move || begin.send(()).unwrap()));
        assert_eq!(tokio::spawn(run("bank", || 7)).await.unwrap(), 7);
        assert!(began.try_recv().is_err());
        drop(taken);
        large.await.unwrap();
    }
}
