//! Reading of request bodies within bounds of size, time and memory.

use std::future::{Future, poll_fn};
use std::pin::pin;
use std::task::Poll;

use bytes::{Bytes, BytesMut};
use http_body_util::BodyExt;
use hyper::body::Body;
use hyper::header::EXPECT;
use hyper::http::request::Parts;
use tokio::time::{Instant, timeout_at};

use super::callers::{Caller, Taken, UsedUp};
use super::limits::{BODY_WITHIN, DRAINED_BYTES_MAX};

/// Bytes that are set aside at first for a body that comes in pieces; what needs more grows by doubling.
const JOINED_BYTES_FIRST: usize = 256 << 10;

/// Why a body was not read.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum Error {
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
/// one has memory of its own. The announced length is checked before anything is read.
pub(crate) async fn read<B>(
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
        return Err(Error::TooLarge(max));
    }
    // Memory is taken as bytes come: what a client only announces keeps nothing from others.
    let mut taken = caller.begin_body();
    let bytes = {
        let mut collected = pin!(collect(body, max, announced, &mut taken));
        // Most bodies are there already; those need no timer.
        let first = poll_fn(|cx| Poll::Ready(collected.as_mut().poll(cx))).await;
        match first {
            Poll::Ready(result) => result?,
            Poll::Pending => timeout_at(by, collected).await.map_err(|_| Error::Slow)??,
        }
    };
    taken.received();
    Ok((bytes, taken))
}

async fn collect<B>(
    body: &mut B,
    max: usize,
    announced: Option<usize>,
    taken: &mut Taken,
) -> Result<Bytes, Error>
where
    B: Body<Data = Bytes> + Unpin,
{
    let mut first = Bytes::new();
    let mut joined = BytesMut::new();
    while let Some(frame) = body.frame().await {
        let Ok(data) = frame.map_err(|_| Error::Broken)?.into_data() else { continue };
        let so_far = first.len() + joined.len() + data.len();
        if so_far > max {
            return Err(Error::TooLarge(max));
        }
        taken.grow(data.len())?;
        if so_far == data.len() {
            first = data;
        } else {
            if joined.is_empty() {
                joined.reserve(announced.unwrap_or(so_far).clamp(so_far, JOINED_BYTES_FIRST.max(so_far)));
                joined.extend_from_slice(&first);
                first = Bytes::new();
            }
            joined.extend_from_slice(&data);
        }
        if announced == Some(so_far) {
            break;
        }
    }
    Ok(if joined.is_empty() { first } else { joined.freeze() })
}

/// Reads what is left of a refused body and forgets it: many clients look for an answer only after they have sent all,
/// and would see a broken connection instead. Stops at `by`, and where that would be no small favour any more.
pub(crate) async fn drain<B>(head: &Parts, body: &mut B, by: Instant, caller: &Caller)
where
    B: Body<Data = Bytes> + Unpin,
{
    // A client that waits for a word before it sends its body just gets the answer instead.
    if head.headers.contains_key(EXPECT) {
        return;
    }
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
