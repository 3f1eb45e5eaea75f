//! The queues of a run: one for each visibility timeout.

use std::net::SocketAddr;
use std::rc::Rc;
use std::time::Duration;

use cmq_harness::cmq::{self, Client};
use cmq_harness::error::{Error, Result};
use cmq_harness::history::Call;
use cmq_harness::ledger::{Ledger, Rules};
use cmq_harness::session::{Book, Queue};

/// Empty ledgers of queues with these visibility timeouts in seconds. `late` is how long after it was given up a call may
/// still happen.
pub(crate) fn book(visibility_s: &[u64], late: Duration, seed: u64) -> Rc<Book> {
    let queue = |(number, visibility_s): (usize, &u64)| {
        let rules = Rules { visibility: Duration::from_secs(*visibility_s), late, ..Rules::default() };
        Queue::new(format!("crash-{visibility_s}"), Ledger::new(seed.wrapping_add(number as u64), rules))
    };
    Rc::new(Book::new(visibility_s.iter().enumerate().map(queue).collect()))
}

/// Makes the queues of a book at the broker.
///
/// # Errors
/// There is no answer, or it refuses.
pub(crate) async fn create(book: &Book, visibility_s: &[u64], address: SocketAddr) -> Result<()> {
    let mut client = Client::new(address);
    for (queue, visibility_s) in book.queues.iter().zip(visibility_s) {
        let parameters = [("visibilityTimeout", visibility_s.to_string())];
        let reply = client.call("CreateQueue", &queue.name, parameters).await?;
        if reply.code != cmq::OK {
            let answer = format!("{} {}", reply.code, reply.message);
            return Err(Error::Refused { call: "CreateQueue", answer });
        }
        book.record(&queue.name, Duration::ZERO, || Call::Create { visibility_s: *visibility_s });
    }
    Ok(())
}
