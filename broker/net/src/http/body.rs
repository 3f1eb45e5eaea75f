//! Reading of request bodies within bounds of size, time and memory.

use std::future::{Future, poll_fn};
use std::pin::pin;
use std::task::Poll;

use bytes::Bytes;
use http_body_util::BodyExt;
use hyper::Version;
use hyper::body::Body;
use hyper::header::EXPECT;
use hyper::http::request::Parts;
use tokio::time::{Instant, timeout_at};

use super::callers::{Caller, Taken, Turn, UsedUp};
use super::limits::{BODY_WITHIN, DRAINED_BYTES_MAX, LARGE_BODY_BYTES};

/// Why a body was not read.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Error {
    /// Larger than any call needs.
    #[error("the body is larger than {0} bytes")]
    TooLarge(usize),
    /// Too much is on its way already.
    #[error("the broker is busy: too many requests are on their way in; retry")]
    Busy,
    /// The client was too slow.
    #[error("the body did not come within {} s", BODY_WITHIN.as_secs())]
    Slow,
    /// The client went away, or sent something that is not HTTP.
    #[error("the body broke off")]
    Broken,
}

impl From<UsedUp> for Error {
    fn from(_: UsedUp) -> Self {
        Self::Busy
    }
}

/// Reads a body of up to `max` bytes that is there before `by`. One that came with the head is a slice of the connection's buffer, a longer
/// one has memory of its own. The announced length is checked before anything is read. A body that is refused is [drained](drain).
pub async fn read<B>(
    head: &Parts,
    body: &mut B,
    max: usize,
    by: Instant,
    caller: &Caller,
) -> Result<(Bytes, Taken), Error>
where
    B: Body<Data = Bytes> + Unpin,
{
    let announced = body.size_hint().upper().map(|bytes| usize::try_from(bytes).unwrap_or(usize::MAX));
    if announced.is_some_and(|bytes| bytes > max) {
        drain(head, body, by, caller).await;
        return Err(Error::TooLarge(max));
    }
    let result = {
        let mut collected = pin!(collect(body, head.version, max, announced, caller));
        // Most bodies are there already; those need no timer.
        match poll_fn(|cx| Poll::Ready(collected.as_mut().poll(cx))).await {
            Poll::Ready(result) => result,
            Poll::Pending => timeout_at(by, collected).await.unwrap_or(Err(Error::Slow)),
        }
    };
    if result.is_err() {
        // A client that waited for a word has got it by now.
        discard(body, by, caller).await;
    }
    result
}

async fn collect<B>(
    body: &mut B,
    version: Version,
    max: usize,
    announced: Option<usize>,
    caller: &Caller,
) -> Result<(Bytes, Taken), Error>
where
    B: Body<Data = Bytes> + Unpin,
{
    // Memory is taken as bytes come: what a client only announces keeps nothing from others.
    let mut taken = caller.begin_body();
    let mut joined = Vec::new();
    let mut turn = Turn::default();
    let bytes = loop {
        let is_large = !joined.is_empty() && announced.unwrap_or(joined.len()) >= LARGE_BODY_BYTES;
        // Boxed, so that the timers do not enlarge every request.
        let frame =
            if is_large { Box::pin(turn.read(caller, body.frame())).await } else { body.frame().await };
        let Some(frame) = frame else {
            // hyper reports a stream that was reset with NO_ERROR like one that has ended.
            if version == Version::HTTP_2 && !body.is_end_stream() {
                return Err(Error::Broken);
            }
            break joined.into();
        };
        let Ok(data) = frame.map_err(|_| Error::Broken)?.into_data() else { continue };
        let so_far = joined.len() + data.len();
        if so_far > max {
            return Err(Error::TooLarge(max));
        }
        taken.grow(data.len())?;
        let is_whole = announced == Some(so_far);
        if is_whole && joined.is_empty() {
            break data;
        }
        if joined.capacity() < so_far {
            // Never much more than what is counted.
            joined.reserve_exact(announced.unwrap_or(max).clamp(so_far, 2 * so_far) - joined.len());
        }
        joined.extend_from_slice(&data);
        if is_whole {
            break joined.into();
        }
    };
    taken.received();
    Ok((bytes, taken))
}

/// Reads a refused body and forgets it: many clients look for an answer only after they have sent all, and would see a broken
/// connection instead. Stops at `by`, and where that would be no small favour any more.
pub async fn drain<B>(head: &Parts, body: &mut B, by: Instant, caller: &Caller)
where
    B: Body<Data = Bytes> + Unpin,
{
    // A client that waits for a word before it sends its body just gets the answer instead. On HTTP/2 no such word is sent, and the
    // body comes anyway.
    let waits = head.headers.contains_key(EXPECT) && head.version != Version::HTTP_2;
    if !body.is_end_stream() && !waits {
        discard(body, by, caller).await;
    }
}

async fn discard<B>(body: &mut B, by: Instant, caller: &Caller)
where
    B: Body<Data = Bytes> + Unpin,
{
    let _receiving = caller.begin_body();
    let drained = async {
        let mut left = DRAINED_BYTES_MAX;
        while let Some(Ok(frame)) = body.frame().await {
            let bytes = frame.data_ref().map_or(0, Bytes::len);
            let Some(rest) = left.checked_sub(bytes) else { return };
            left = rest;
        }
    };
    // Too slow is one more reason to stop.
    let _ = timeout_at(by, drained).await;
}

#[cfg(test)]
mod tests;
