//! Checks while no load runs: the counts after a restart, and the drain at the end.

use std::net::SocketAddr;
use std::rc::Rc;
use std::time::Duration;

use cmq_harness::cmq::BATCH_MESSAGES_MAX;
use cmq_harness::error::{Error, Result};
use cmq_harness::ledger::{Counts, Finding, Place, Span};
use cmq_harness::session::{Book, Session};
use tokio::task::JoinSet;

/// Counts may trail by this much: sums over shards are announced now and then, and an ended lease is seen
/// when its end is applied.
const COUNTS_WITHIN: Duration = Duration::from_secs(3);
/// A broker that has only server errors for so long does not serve.
const REFUSED_MAX: Duration = Duration::from_secs(30);
const COUNTS_POLL: Duration = Duration::from_millis(50);
/// Empty answers in a row, after all leases and delays have ended, that show that a queue is empty.
const EMPTY_ANSWERS: u32 = 3;
const DRAIN_PAUSE: Duration = Duration::from_millis(20);
/// Time to drain, counted from when the last lease and delay end.
const DRAIN_WITHIN: Duration = Duration::from_secs(120);

/// Compares the counts of all queues with the ledgers.
///
/// # Errors
/// The broker gives no answer, or only server errors.
pub(crate) async fn check_counts(book: &Rc<Book>, address: SocketAddr) -> Result<()> {
    let mut session = Session::new(book, address);
    for (number, queue) in book.queues.iter().enumerate() {
        let mut deadline = None;
        while let Some((span, counts)) = ask_counts(book, &mut session, number).await? {
            let Some((finding, text)) = queue.ledger().check_counts(span, counts) else { break };
            // The time of server errors before the first counts is not part of it.
            if book.now() > *deadline.get_or_insert(span.start + COUNTS_WITHIN) {
                queue.ledger().findings.add(finding, format!("{}: {text}", queue.name));
                break;
            }
            tokio::time::sleep(COUNTS_POLL).await;
        }
    }
    Ok(())
}

/// As [`Session::counts`], and asks again after a server error.
async fn ask_counts(book: &Book, session: &mut Session, queue: usize) -> Result<Option<(Span, Counts)>> {
    let deadline = book.now() + REFUSED_MAX;
    loop {
        match session.counts(queue).await {
            Err(Error::Refused { .. }) if book.now() < deadline => tokio::time::sleep(COUNTS_POLL).await,
            answer => return answer,
        }
    }
}

/// Receives and deletes everything, waiting until the last lease and delay have ended; then closes the ledgers and
/// compares the counts once more. Must run in a `LocalSet`.
///
/// # Errors
/// The broker gives no answer.
pub(crate) async fn drain(book: &Rc<Book>, address: SocketAddr) -> Result<()> {
    let mut drains = JoinSet::new();
    for queue in 0..book.queues.len() {
        drains.spawn_local(drain_queue(book.clone(), address, queue));
    }
    drains.join_all().await.into_iter().collect::<Result<()>>()?;
    book.queues.iter().for_each(|queue| queue.ledger().close());
    check_counts(book, address).await
}

async fn drain_queue(book: Rc<Book>, address: SocketAddr, number: usize) -> Result<()> {
    let (mut session, queue) = (Session::new(&book, address), &book.queues[number]);
    let deadline = book.now().max(queue.ledger().settled_at()) + DRAIN_WITHIN;
    let mut empty_answers = 0;
    while empty_answers < EMPTY_ANSWERS {
        let is_settled = book.now() > queue.ledger().settled_at();
        let received = session.receive((number, Place::Queue), BATCH_MESSAGES_MAX, 0).await?;
        if queue.ledger().findings.counts.get(Finding::QueueLost) > 0 {
            // It would never answer that it is empty.
            break;
        }
        if received.is_empty() {
            empty_answers = if is_settled { empty_answers + 1 } else { 0 };
            tokio::time::sleep(DRAIN_PAUSE).await;
        } else {
            empty_answers = 0;
            session.delete((number, Place::Queue), &received).await?;
        }
        if book.now() > deadline {
            let mut ledger = queue.ledger();
            let text = format!("{} is not empty in time; {} messages are open", queue.name, ledger.open());
            ledger.findings.add(Finding::NotServing, text);
            break;
        }
    }
    Ok(())
}
