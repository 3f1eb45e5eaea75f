//! Bodies within their bounds, and what is said of those that are not.

use std::collections::VecDeque;
use std::convert::Infallible;
use std::pin::Pin;
use std::task::Context;
use std::time::Duration;

use hyper::body::{Frame, SizeHint};
use hyper_util::rt::{TokioExecutor, TokioIo};
use prometheus::IntCounter;
use tokio::io::AsyncWriteExt;

use super::super::callers::{Callers, Entered, Resource};
use super::super::limits::BODY_BYTES_MAX;
use super::*;

/// A body that comes in the given pieces; None is a client that stops sending.
struct Pieces {
    pieces: VecDeque<Option<Bytes>>,
    announced: Option<u64>,
}

impl Pieces {
    fn new<const N: usize>(announced: Option<u64>, pieces: [Option<Bytes>; N]) -> Self {
        Self { pieces: pieces.into(), announced }
    }
}

impl Body for Pieces {
    type Data = Bytes;
    type Error = Infallible;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        _: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, Infallible>>> {
        if self.pieces.front() == Some(&None) {
            return Poll::Pending;
        }
        Poll::Ready(self.pieces.pop_front().flatten().map(|piece| Ok(Frame::data(piece))))
    }

    fn size_hint(&self) -> SizeHint {
        self.announced.map_or_else(SizeHint::new, SizeHint::with_exact)
    }
}

/// Reads the body of a client that has asked whether it may send one.
async fn read(body: &mut Pieces, caller: &Caller) -> Result<(Bytes, Taken), Error> {
    let mut head = head();
    head.headers.insert(EXPECT, "100-continue".try_into().unwrap());
    super::read(&head, body, BODY_BYTES_MAX, soon(), caller).await
}

fn piece(text: &str) -> Option<Bytes> {
    Some(Bytes::copy_from_slice(text.as_bytes()))
}

/// Somebody who calls a port with memory for so many bytes of requests.
fn entered(bytes: usize) -> Entered {
    let closed = IntCounter::new("closed", "help").unwrap();
    Callers::new([1, 1, bytes, 0, 0], closed).enter([127, 0, 0, 1].into()).unwrap()
}

fn soon() -> Instant {
    Instant::now() + BODY_WITHIN
}

fn head() -> Parts {
    hyper::Request::new(()).into_parts().0
}

/// Whether exactly so many bytes are free.
fn is_free(caller: &Caller, bytes: usize) -> bool {
    let has = |bytes| caller.take(Resource::RequestBytes, bytes).is_ok();
    has(bytes) && !has(bytes + 1)
}

#[tokio::test]
async fn joins_pieces_and_keeps_a_single_one_as_it_is() {
    let entered = entered(100);
    let caller = entered.caller();
    let (whole, _) =
        read(&mut Pieces::new(Some(6), [piece("ab"), piece("cd"), piece("ef")]), caller).await.unwrap();
    assert_eq!(whole, "abcdef");
    let (chunked, _) =
        read(&mut Pieces::new(None, [piece("ab"), piece(""), piece("cd")]), caller).await.unwrap();
    assert_eq!(chunked, "abcd");
    let (empty, _) = read(&mut Pieces::new(Some(0), []), caller).await.unwrap();
    assert!(empty.is_empty());

    let sent = Bytes::from_static(b"alone");
    let (alone, _) = read(&mut Pieces::new(Some(5), [Some(sent.clone())]), caller).await.unwrap();
    assert_eq!(alone.as_ptr(), sent.as_ptr());
}

#[tokio::test]
async fn memory_is_given_back() {
    let entered = entered(10);
    let caller = entered.caller();
    let (_, announced) = read(&mut Pieces::new(Some(4), [piece("abcd")]), caller).await.unwrap();
    let (_, chunked) = read(&mut Pieces::new(None, [piece("ab"), piece("cde")]), caller).await.unwrap();
    assert!(is_free(caller, 1));
    let too_much = read(&mut Pieces::new(Some(2), [piece("ab")]), caller).await;
    assert_eq!(too_much.unwrap_err(), Error::Busy);
    let too_much = read(&mut Pieces::new(None, [piece("a"), piece("b")]), caller).await;
    assert_eq!(too_much.unwrap_err(), Error::Busy);
    assert!(is_free(caller, 1));
    drop((announced, chunked));
    assert!(is_free(caller, 10));
}

#[tokio::test]
async fn too_large_is_refused_before_it_is_read() {
    let entered = entered(1 << 30);
    let caller = entered.caller();
    let limit = BODY_BYTES_MAX as u64;
    let mut announced = Pieces::new(Some(limit + 1), [piece("never read")]);
    assert_eq!(read(&mut announced, caller).await.unwrap_err(), Error::TooLarge(BODY_BYTES_MAX));
    assert_eq!(announced.pieces.len(), 1);

    let half = || Some(Bytes::from(vec![b'a'; BODY_BYTES_MAX / 2]));
    let mut chunked = Pieces::new(None, [half(), half(), piece("x")]);
    assert_eq!(read(&mut chunked, caller).await.unwrap_err(), Error::TooLarge(BODY_BYTES_MAX));
    let mut largest = Pieces::new(Some(limit), [half(), half()]);
    assert_eq!(read(&mut largest, caller).await.unwrap().0.len(), BODY_BYTES_MAX);
}

#[tokio::test]
async fn what_is_only_announced_takes_no_memory() {
    let entered = entered(10);
    let caller = entered.caller();
    let slow = &mut Pieces::new(Some(10), [piece("ab"), None]);
    let mut slow = pin!(read(slow, caller));
    assert!(poll_fn(|cx| Poll::Ready(slow.as_mut().poll(cx).is_pending())).await);
    assert!(is_free(caller, 8));
    read(&mut Pieces::new(Some(8), [piece("12345678")]), caller).await.unwrap();
}

#[tokio::test]
async fn a_body_takes_little_more_than_has_come() {
    let entered = entered(10);
    let mut broken_off = Pieces::new(Some(1 << 20), [piece("a"), piece("b")]);
    let (bytes, _) = read(&mut broken_off, entered.caller()).await.unwrap();
    assert!(bytes.try_into_mut().unwrap().capacity() <= 16);

    let mut growing = Pieces::new(Some(9), [piece("abcd"), piece("efgh"), piece("i")]);
    let (bytes, _) = read(&mut growing, self::entered(9).caller()).await.unwrap();
    assert_eq!(bytes.try_into_mut().unwrap().capacity(), 9, "nor more than was announced");

    let buffer = Bytes::from(vec![0; 16 << 10]);
    let slow = &mut Pieces::new(Some(10), [Some(buffer.slice(..1)), None]);
    let mut slow = pin!(read(slow, entered.caller()));
    assert!(poll_fn(|cx| Poll::Ready(slow.as_mut().poll(cx).is_pending())).await);
    assert!(buffer.is_unique(), "a byte keeps the buffer that it came in");
}

#[tokio::test(start_paused = true)]
async fn a_slow_client_is_given_up() {
    let entered = entered(100);
    let caller = entered.caller();
    let started = Instant::now();
    let slow = read(&mut Pieces::new(Some(6), [piece("ab"), None]), caller).await;
    assert_eq!(slow.unwrap_err(), Error::Slow);
    assert_eq!(started.elapsed(), BODY_WITHIN);
    assert!(is_free(caller, 100));
}

#[tokio::test(start_paused = true)]
async fn draining_ends() {
    let started = Instant::now();
    let entered = entered(0);
    let drain = async |body: &mut Pieces| drain(&head(), body, soon(), entered.caller()).await;
    drain(&mut Pieces::new(None, [piece("ab"), piece("cd")])).await;
    assert_eq!(started.elapsed(), Duration::ZERO);

    let mut stuck = Pieces::new(None, [piece("ab"), None]);
    drain(&mut stuck).await;
    assert_eq!(started.elapsed(), BODY_WITHIN);

    let large = Bytes::from(vec![b'a'; DRAINED_BYTES_MAX]);
    let mut endless = Pieces::new(None, [Some(large), piece("x"), piece("y")]);
    drain(&mut endless).await;
    assert_eq!(endless.pieces.len(), 1);
}

/// What is read of a body that comes in these frames of HTTP/2, each its type, flags and payload.
async fn read_http2(frames: &[(u8, u8, &[u8])]) -> Result<Bytes, Error> {
    let encode = |stream: u8, &(kind, flags, payload): &(u8, u8, &[u8])| {
        [&[0, 0, payload.len() as u8, kind, flags, 0, 0, 0, stream], payload].concat()
    };
    let (mut client, server) = tokio::io::duplex(4_096);
    let (pass_on, mut requests) = tokio::sync::mpsc::unbounded_channel();
    let service = hyper::service::service_fn(move |request| {
        pass_on.send(request).unwrap();
        std::future::pending::<Result<hyper::Response<String>, Infallible>>()
    });
    let builder = hyper::server::conn::http2::Builder::new(TokioExecutor::new());
    tokio::spawn(builder.serve_connection(TokioIo::new(server), service));
    // Empty settings, and the head `POST http /`.
    let start = [
        b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n".into(),
        encode(0, &(4, 0, b"")),
        encode(1, &(1, 4, b"\x83\x86\x84")),
    ];
    client.write_all(&start.concat()).await.unwrap();
    let (head, mut body) = requests.recv().await.unwrap().into_parts();
    for frame in frames {
        client.write_all(&encode(1, frame)).await.unwrap();
    }
    super::read(&head, &mut body, 100, soon(), entered(100).caller()).await.map(|(bytes, _)| bytes)
}

#[tokio::test]
async fn a_stream_that_is_reset_without_an_error_has_no_whole_body() {
    let (data, last) = ((0, 0, &b"ab"[..]), (0, 1, &b"cd"[..]));
    let (trailers, reset) = ((1, 5, &b"\0\x01a\x01b"[..]), (3, 0, &[0; 4][..]));
    assert_eq!(read_http2(&[data, last]).await, Ok("abcd".into()));
    assert_eq!(read_http2(&[data, trailers]).await, Ok("ab".into()));
    assert_eq!(read_http2(&[data, reset]).await, Err(Error::Broken));
}

#[tokio::test(start_paused = true)]
async fn large_bodies_wait_for_memory_and_small_ones_pass_them() {
    static PIECE: [u8; 8 << 10] = [0; 8 << 10];
    let entered = entered(16 << 20);
    let mut senders = tokio::task::JoinSet::new();
    for sender in 0..80 {
        let caller = entered.caller().clone();
        senders.spawn(async move {
            let mut body = Pieces::new(Some(1 << 20), [const { Some(Bytes::from_static(&PIECE)) }; 128]);
            if sender == 40 {
                body.pieces[5] = None;
            }
            let in_progress = read(&mut body, &caller).await;
            tokio::time::sleep(Duration::from_millis(100)).await;
            in_progress.err()
        });
    }
    tokio::time::sleep(Duration::from_millis(50)).await;
    let start = Instant::now();
    read(&mut Pieces::new(Some(2), [piece("a"), piece("b")]), entered.caller()).await.unwrap();
    assert_eq!(start.elapsed(), Duration::ZERO);
    assert_eq!(Vec::from_iter(senders.join_all().await.into_iter().flatten()), [Error::Slow]);
    assert!(is_free(entered.caller(), 16 << 20));
}
