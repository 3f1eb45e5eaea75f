//! Calls that compute for long between their waits.

use std::future::poll_fn;
use std::hash::Hash;
use std::mem;
use std::pin::pin;
use std::task::{Context, Poll};

use cmq_base::long_work;

/// Runs each poll of `future` as [`long_work`]. It has no turn while it waits.
pub(super) async fn drive<T>(owner: impl Hash + Copy, future: impl Future<Output = T>) -> T {
    let mut future = pin!(future);
    let waker = poll_fn(|cx| Poll::Ready(cx.waker().clone())).await;
    loop {
        let step = || future.as_mut().poll(&mut Context::from_waker(&waker));
        if let Poll::Ready(output) = long_work::run(owner, step).await {
            return output;
        }
        // The future has the waker of this task.
        let mut has_slept = false;
        poll_fn(|_| if mem::replace(&mut has_slept, true) { Poll::Ready(()) } else { Poll::Pending }).await;
    }
}

#[cfg(test)]
mod tests {
    use std::sync::mpsc;
    use std::time::Instant;

    use cmq_base::testing::SOON;
    use tokio::time::timeout;

    use super::*;

    #[tokio::test(flavor = "multi_thread", worker_threads = 1)]
    async fn the_only_worker_stays_free_after_a_wait_and_in_nested_work() {
        let call = tokio::spawn(drive("shop", async {
            tokio::task::yield_now().await;
            let (sender, receiver) = mpsc::channel();
            tokio::spawn(async move { sender.send(7) });
            long_work::run("shop", move || receiver.recv_timeout(SOON)).await
        }));
        assert_eq!(timeout(SOON, call).await.unwrap().unwrap(), Ok(7));
    }

    #[tokio::test(flavor = "multi_thread", worker_threads = 1)]
    async fn nested_work_gives_up_the_turn() {
        let call = tokio::spawn(drive("bank", async {
            let (other, by) = (tokio::spawn(long_work::run("bank", || ())), Instant::now() + SOON);
            while !long_work::run("bank", || other.is_finished()).await {
                assert!(Instant::now() < by, "the next in line never had its turn");
            }
        }));
        call.await.unwrap();
    }
}
