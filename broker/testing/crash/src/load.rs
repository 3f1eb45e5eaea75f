//! Producers and consumers that keep the broker busy until it is killed under them.

use std::cell::{Cell, RefCell};
use std::rc::Rc;
use std::time::Duration;

use cmq_harness::cmq::{BATCH_MESSAGES_MAX, Client};
use cmq_harness::error::Result;
use cmq_harness::ledger::{Held, Place};
use cmq_harness::session::{Book, Session};
use tokio::task::JoinSet;

/// Messages that a queue holds before producers pause.
const BACKLOG_MAX: usize = 3_000;
/// A pause of a producer at a full backlog, or of a consumer that found nothing.
const PAUSE: Duration = Duration::from_millis(3);
/// Before a call follows one that had no answer from a living broker.
const RECONNECT: Duration = Duration::from_millis(20);
/// Largest of the usual bodies, and of the few large ones.
const BODY_BYTES_MAX: usize = 2_000;
const LARGE_BODY_BYTES_MAX: usize = 60_000;
/// Longest delay of a send.
const DELAY_S_MAX: u64 = 8;
/// Longest time that a handle is kept, and how many are kept at most.
const SHELVED_MS_MAX: u64 = 12_000;
const SHELF_MAX: usize = 2_000;

/// What all connections of a run share.
#[derive(Debug)]
pub(crate) struct Load {
    pub(crate) book: Rc<Book>,
    /// Handles that are kept for later, also over a kill: when they are due, and of which queue.
    shelf: RefCell<Vec<(Duration, usize, Held)>>,
    is_closing: Cell<bool>,
}

#[derive(Clone, Copy, Debug)]
enum Role {
    Producer,
    Consumer,
}

impl Load {
    pub(crate) fn new(book: Rc<Book>) -> Load {
        Load { book, shelf: RefCell::default(), is_closing: Cell::new(false) }
    }

    /// Starts a connection for each client, three in five of them producers. They end when the load is closing. Must run
    /// in a `LocalSet`.
    pub(crate) fn start(
        self: &Rc<Self>,
        clients: impl IntoIterator<Item = Client>,
        random: &mut fastrand::Rng,
    ) -> JoinSet<()> {
        self.is_closing.set(false);
        let mut tasks = JoinSet::new();
        for (index, client) in clients.into_iter().enumerate() {
            let (load, mut random) = (self.clone(), fastrand::Rng::with_seed(random.u64(..)));
            let role = if index % 5 < 3 { Role::Producer } else { Role::Consumer };
            tasks.spawn_local(async move {
                let mut session = Session::by(&load.book, client);
                while !load.is_closing.get() {
                    let queue = random.usize(0..load.book.queues.len());
                    let done = match (session.connect().await, role) {
                        (Err(error), _) => Err(error),
                        (Ok(()), Role::Producer) => load.produce(&mut session, queue, &mut random).await,
                        (Ok(()), Role::Consumer) => load.consume(&mut session, queue, &mut random).await,
                    };
                    if done.is_err() {
                        tokio::time::sleep(RECONNECT).await;
                    }
                }
            });
        }
        tasks
    }

    /// Tells the connections that the broker is about to go.
    pub(crate) fn close(&self) {
        self.is_closing.set(true);
    }

    async fn produce(&self, session: &mut Session, queue: usize, random: &mut fastrand::Rng) -> Result<()> {
        if self.book.queues[queue].ledger().open() > BACKLOG_MAX {
            tokio::time::sleep(PAUSE).await;
            return Ok(());
        }
        let delay_s = if random.u8(0..100) < 6 { random.u64(1..=DELAY_S_MAX) } else { 0 };
        let messages = match random.u8(0..100) {
            0 => return session.send(queue, Duration::ZERO, &[random.usize(..LARGE_BODY_BYTES_MAX)]).await,
            1..70 => 1,
            _ => random.usize(2..=BATCH_MESSAGES_MAX),
        };
        let sizes: Vec<usize> = (0..messages).map(|_| random.usize(1..BODY_BYTES_MAX)).collect();
        session.send(queue, Duration::from_secs(delay_s), &sizes).await
    }

    /// Receives; most messages are deleted at once, some later (also after a kill), and some are left until their lease
    /// ends.
    async fn consume(&self, session: &mut Session, queue: usize, random: &mut fastrand::Rng) -> Result<()> {
        if let Some((queue, held)) = self.take_due() {
            session.delete((queue, Place::Queue), &[held]).await?;
        }
        let messages_max = if random.bool() { 1 } else { random.usize(2..=BATCH_MESSAGES_MAX) };
        let wait_s = u32::from(random.u8(0..100) == 0);
        let received = session.receive((queue, Place::Queue), messages_max, wait_s).await?;
        if received.is_empty() {
            tokio::time::sleep(PAUSE).await;
            return Ok(());
        }
        let mut now = Vec::new();
        for held in received {
            match random.u8(0..100) {
                0..6 => {}
                6..12 => self.shelve(queue, held, Duration::from_millis(random.u64(1..SHELVED_MS_MAX))),
                _ => now.push(held),
            }
        }
        let deleted_at_once = if random.bool() { BATCH_MESSAGES_MAX } else { 1 };
        for held in now.chunks(deleted_at_once) {
            session.delete((queue, Place::Queue), held).await?;
        }
        Ok(())
    }

    fn shelve(&self, queue: usize, held: Held, time: Duration) {
        let mut shelf = self.shelf.borrow_mut();
        if shelf.len() < SHELF_MAX {
            shelf.push((self.book.now() + time, queue, held));
        }
    }

    /// A kept handle that is due.
    fn take_due(&self) -> Option<(usize, Held)> {
        let (now, mut shelf) = (self.book.now(), self.shelf.borrow_mut());
        let position = shelf.iter().position(|(due, _, _)| *due <= now)?;
        let (_, queue, held) = shelf.swap_remove(position);
        Some((queue, held))
    }
}
