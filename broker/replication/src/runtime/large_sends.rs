//! Lets large sends wait for room. A few of them fill the buffers on the way to the log, which refuse what does not fit.

use std::time::Duration;

use bytes::Bytes;
use cmq_engine::attributes::QueueId;
use cmq_engine::command::NewMessage;
use tokio::sync::Semaphore;
use tokio::time::{Instant, sleep, timeout_at};

use super::NodeHandle;
use crate::requests::pending::WAITING_BYTES_MAX;
use crate::{GroupId, Reply, Request};

/// The longest time for which a large send waits for room.
///
/// Beyond it: the caller gets a retryable error, and nothing is stored.
pub const LARGE_SEND_WAIT: Duration = Duration::from_secs(10);
/// Bytes from which a send is large.
const LARGE_BYTES: usize = 32 << 10;
/// Bytes of a queue's large sends that are under way at once. Less than its share of a shard's buffer, so that small sends still fit.
const WINDOW_BYTES: usize = WAITING_BYTES_MAX / 2 - (1 << 20);
/// Queues share so many windows, by their numbers.
const WINDOWS: usize = 256;
/// The pause of a send that found a buffer filled by other queues or brokers.
const RETRY_PAUSE: Duration = Duration::from_millis(20);

/// Fair semaphores, with a permit for each byte.
pub(super) struct Windows(Box<[Semaphore]>);

impl Windows {
    pub(super) fn new() -> Self {
        Self((0..WINDOWS).map(|_| Semaphore::new(WINDOW_BYTES)).collect())
    }
}

impl NodeHandle {
    /// Makes a [`Request::Send`]. A large one waits for room, up to [`LARGE_SEND_WAIT`].
    pub async fn send(
        &self,
        queue: QueueId,
        messages: Vec<NewMessage>,
        bodies: Vec<Bytes>,
        home: Option<GroupId>,
    ) -> Reply {
        let bytes: usize = bodies.iter().map(Bytes::len).sum();
        if bytes < LARGE_BYTES {
            return self.request(Request::Send { queue, messages, bodies, home }).await;
        }
        let request =
            move || Request::Send { queue, messages: messages.clone(), bodies: bodies.clone(), home };
        // Boxed, so that the timers do not enlarge every send.
        Box::pin(self.send_large(queue, bytes, request)).await
    }

    async fn send_large(&self, queue: QueueId, bytes: usize, request: impl Fn() -> Request) -> Reply {
        let deadline = Instant::now() + LARGE_SEND_WAIT;
        let window = &self.inbox.windows.0[queue.0 as usize % WINDOWS];
        // After the deadline it gets one attempt without a permit.
        let _permit = timeout_at(deadline, window.acquire_many(bytes.min(WINDOW_BYTES) as u32)).await;
        loop {
            let reply = self.request(request()).await;
            if !reply.is_buffer_full() || Instant::now() >= deadline {
                return reply;
            }
            sleep(RETRY_PAUSE).await;
        }
    }
}
