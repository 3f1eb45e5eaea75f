//! A connection's bytes: counted, closed when the peer does not take its answer, and bounded before a request is complete.

use std::io::{self, IoSlice};
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, ready};
use std::time::Duration;

use hyper::StatusCode;
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::time::{Sleep, sleep};

use super::callers::Caller;
use super::last_words;
use super::limits::{READ_BUFFER_BYTES, READS_ANSWER_WITHIN};
use crate::metrics::PortMetrics;

/// A stream that counts what passes and fails a write that makes no progress for its write timeout.
#[derive(Debug)]
pub(super) struct Guarded<S> {
    stream: S,
    metrics: Arc<PortMetrics>,
    /// Runs while a write waits for the peer.
    stalled: Option<Pin<Box<Sleep>>>,
    write_timeout: Duration,
    caller: Caller,
    heads: Heads,
    /// Bytes of TLS for which there was no memory. TLS reads ahead, so they may be of a body whose head nobody has seen yet. They are
    /// counted with the next read.
    owed: usize,
    /// Whether that read first lets hyper look at what has come.
    yields: bool,
}

/// What comes as heads of HTTP/1.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Heads {
    /// What is not a body, and its sender can read an answer.
    Plain,
    /// The same inside of TLS, and what comes before it is agreed on.
    Encrypted,
    /// Nothing: HTTP/2 bounds what each of its many calls may send.
    None,
}

impl<S> Guarded<S> {
    pub(super) fn new(stream: S, metrics: Arc<PortMetrics>, caller: Caller, heads: Heads) -> Self {
        Self {
            stream,
            metrics,
            stalled: None,
            write_timeout: READS_ANSWER_WITHIN,
            caller,
            heads,
            owed: 0,
            yields: false,
        }
    }

    pub(super) fn with_write_timeout(self, write_timeout: Duration) -> Self {
        Self { write_timeout, ..self }
    }

    /// What comes from here on is not a head of HTTP/1.
    pub(super) fn without_heads(&mut self) {
        self.heads = Heads::None;
        self.caller.head_ended();
    }

    fn written(&mut self, cx: &mut Context<'_>, wrote: Poll<io::Result<usize>>) -> Poll<io::Result<usize>> {
        if let Poll::Ready(result) = wrote {
            self.stalled = None;
            let bytes = *result.as_ref().unwrap_or(&0);
            self.caller.sent(bytes);
            self.metrics.bytes_out.inc_by(bytes as u64);
            return Poll::Ready(result);
        }
        let timer = self.stalled.get_or_insert_with(|| Box::pin(sleep(self.write_timeout)));
        ready!(timer.as_mut().poll(cx));
        Poll::Ready(Err(io::Error::new(io::ErrorKind::TimedOut, "the client does not read its answer")))
    }
}

impl<S: AsyncRead + AsyncWrite + Unpin> AsyncRead for Guarded<S> {
    fn poll_read(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        if std::mem::take(&mut self.yields) {
            cx.waker().wake_by_ref();
            return Poll::Pending;
        }
        let before = buffer.filled().len();
        let result = ready!(Pin::new(&mut self.stream).poll_read(cx, buffer));
        let read = &buffer.filled()[before..];
        self.metrics.bytes_in.inc_by(read.len() as u64);
        let bytes = if self.heads == Heads::Plain { without_body(read) } else { read.len() };
        let owed = std::mem::take(&mut self.owed);
        if self.heads != Heads::None && self.caller.received(owed + bytes).is_err() {
            if self.heads == Heads::Encrypted && owed == 0 {
                (self.owed, self.yields) = (bytes, true);
                return Poll::Ready(result);
            }
            self.metrics.count_refusal();
            if self.heads == Heads::Plain {
                // As much of it as the socket takes: whoever sends half a head may not read.
                let answer = last_words(
                    StatusCode::SERVICE_UNAVAILABLE,
                    "too many requests are on their way in; retry\n",
                );
                let _ = Pin::new(&mut self.stream).poll_write(cx, &answer);
            }
            return Poll::Ready(Err(io::Error::other("no memory for a long head")));
        }
        Poll::Ready(result)
    }
}

/// Bytes of a large read up to the end of a short head in it, or else all. The body behind it is counted by its call, which can refuse it
/// in the form of its protocol.
fn without_body(read: &[u8]) -> usize {
    // Empty lines before a head do not end it.
    let start = read.get(..READ_BUFFER_BYTES).map(<[u8]>::trim_ascii_start);
    start.and_then(|start| memchr::memmem::find(start, b"\r\n\r\n")).unwrap_or(read.len())
}

impl<S: AsyncWrite + Unpin> AsyncWrite for Guarded<S> {
    fn poll_write(mut self: Pin<&mut Self>, cx: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        let wrote = Pin::new(&mut self.stream).poll_write(cx, bytes);
        self.written(cx, wrote)
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        slices: &[IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        let wrote = Pin::new(&mut self.stream).poll_write_vectored(cx, slices);
        self.written(cx, wrote)
    }

    fn is_write_vectored(&self) -> bool {
        self.stream.is_write_vectored()
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_flush(cx)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_shutdown(cx)
    }
}

#[cfg(test)]
mod tests {
    use tokio::io::{AsyncReadExt, AsyncWriteExt, DuplexStream, duplex};

    use super::super::callers::Callers;
    use super::*;

    fn guarded(stream: DuplexStream, metrics: &PortMetrics) -> Guarded<DuplexStream> {
        let entered = Callers::new([1; 5], metrics.closed.clone()).enter([127, 0, 0, 1].into()).unwrap();
        Guarded::new(stream, Arc::new(metrics.clone()), entered.caller().clone(), Heads::Plain)
    }

    #[tokio::test(start_paused = true)]
    async fn counts_and_gives_up_on_a_peer_that_does_not_read() {
        let metrics = PortMetrics::detached();
        let (server, mut client) = duplex(16);
        let mut server = guarded(server, &metrics);

        client.write_all(b"question").await.unwrap();
        let mut question = [0; 8];
        server.read_exact(&mut question).await.unwrap();
        server.write_all(&[1; 16]).await.unwrap();
        assert_eq!((metrics.bytes_in.get(), metrics.bytes_out.get()), (8, 16));

        let started = tokio::time::Instant::now();
        let error = server.write_all(&[2; 16]).await.unwrap_err();
        assert_eq!(error.kind(), io::ErrorKind::TimedOut);
        assert_eq!(started.elapsed().as_secs(), READS_ANSWER_WITHIN.as_secs());
        assert_eq!(metrics.bytes_out.get(), 16);
    }

    #[tokio::test(start_paused = true)]
    async fn a_port_can_wait_longer_for_its_readers() {
        let (server, _client) = duplex(16);
        let mut server =
            guarded(server, &PortMetrics::detached()).with_write_timeout(8 * READS_ANSWER_WITHIN);
        let started = tokio::time::Instant::now();
        server.write_all(&[1; 17]).await.unwrap_err();
        assert_eq!(started.elapsed().as_secs(), 8 * READS_ANSWER_WITHIN.as_secs());
    }

    #[tokio::test]
    async fn who_sends_too_long_a_head_is_told() {
        let (server, mut client) = duplex(64 << 10);
        let mut server = guarded(server, &PortMetrics::detached());
        client.write_all(b"\r\n\r\n").await.unwrap();
        client.write_all(&[b'x'; 32 << 10]).await.unwrap();
        server.read_exact(&mut [0; 32 << 10]).await.unwrap_err();
        drop(server);
        let mut answer = String::new();
        client.read_to_string(&mut answer).await.unwrap();
        let (head, body) = answer.split_once("\r\n\r\n").unwrap();
        assert!(head.starts_with("HTTP/1.1 503 "), "{answer}");
        assert!(head.lines().any(|line| line == format!("content-length: {}", body.len())), "{answer}");
    }

    #[tokio::test(start_paused = true)]
    async fn a_slow_reader_is_served_as_long_as_it_reads() {
        let (server, mut client) = duplex(16);
        let mut server = guarded(server, &PortMetrics::detached());
        let writer = tokio::spawn(async move { server.write_all(&[3; 160]).await });
        let mut read = [0; 16];
        for _ in 0..10 {
            tokio::time::sleep(READS_ANSWER_WITHIN / 2).await;
            client.read_exact(&mut read).await.unwrap();
        }
        writer.await.unwrap().unwrap();
    }
}
