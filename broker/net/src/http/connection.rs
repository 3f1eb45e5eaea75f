//! One connection, from its first byte to its last.

use std::convert::Infallible;
use std::future::Future;
use std::io;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::task::{Context, Poll, ready};
use std::time::Duration;

use hyper::body::Incoming;
use hyper::server::conn::{http1, http2};
use hyper::service::service_fn;
use hyper::{Request, Response, StatusCode, Uri, Version};
use hyper_util::rt::{TokioExecutor, TokioIo, TokioTimer};
use hyper_util::server::graceful::GracefulConnection;
use pin_project_lite::pin_project;
use prometheus::IntCounter;
use rustix::net::{RecvFlags, recv};
use rustls::ServerConfig;
use tokio::io::{AsyncRead, AsyncWrite, Interest};
use tokio::net::TcpStream;
use tokio::sync::watch;
use tokio::time::{sleep, timeout};
use tokio_rustls::TlsAcceptor;
use tokio_rustls::server::TlsStream;

use super::callers::{Caller, Entered, Resource, Taken, UsedUp};
use super::limits::{
    BUFFER_BYTES_MAX, CONNECTION_WINDOW_BYTES, FIRST_BYTES_WITHIN, HANDSHAKE_WITHIN, HEADER_LIST_BYTES_MAX,
    NEXT_REQUEST_WITHIN, PING_EVERY, READ_BUFFER_BYTES, RESETS_MAX, STREAM_SEND_BYTES_MAX,
    STREAM_WINDOW_BYTES, STREAMS_MAX,
};
use super::stream::{Guarded, Heads};
use super::unread::Unread;
use super::{Handler, last_words};
use crate::metrics::PortMetrics;
use crate::tls::PeerCertificates;

/// What every connection of HTTP/2 begins with, up to where no method of HTTP/1 is the same.
const HTTP2_BEGINS: &[u8] = b"PRI";
/// How long a stop waits for a client of HTTP/2 that has made no call: its first one may be on the way.
const UNUSED_ENDS_WITHIN: Duration = Duration::from_secs(1);

/// How connections are served.
#[derive(Clone, Debug)]
pub(super) struct Protocols {
    http1: http1::Builder,
    http2: http2::Builder<TokioExecutor>,
    write_timeout: Duration,
}

impl Protocols {
    pub(super) fn new(write_timeout: Duration) -> Self {
        let mut http1 = http1::Builder::new();
        http1
            .timer(TokioTimer::new())
            .header_read_timeout(NEXT_REQUEST_WITHIN)
            .max_buf_size(BUFFER_BYTES_MAX)
            // An answer is written from where it is: a copy would stay with the connection, as large as its largest answer.
            .writev(true);
        let mut http2 = http2::Builder::new(TokioExecutor::new());
        http2
            .timer(TokioTimer::new())
            .max_concurrent_streams(STREAMS_MAX)
            .max_header_list_size(HEADER_LIST_BYTES_MAX)
            .max_pending_accept_reset_streams(RESETS_MAX)
            .max_local_error_reset_streams(RESETS_MAX)
            .initial_stream_window_size(STREAM_WINDOW_BYTES)
            .initial_connection_window_size(CONNECTION_WINDOW_BYTES)
            .max_send_buf_size(STREAM_SEND_BYTES_MAX)
            .keep_alive_interval(PING_EVERY)
            .keep_alive_timeout(PING_EVERY);
        Self { http1, http2, write_timeout }
    }
}

/// What one connection is served with.
pub(super) struct Connection<H> {
    pub(super) protocols: Arc<Protocols>,
    pub(super) handler: H,
    pub(super) metrics: Arc<PortMetrics>,
    pub(super) stop: watch::Receiver<bool>,
}

impl<H: Handler> Connection<H> {
    /// Serves a connection until the peer or the stop ends it. After the stop the call in flight is still answered.
    ///
    /// A broker has thousands of these that wait: what they hold is kept small.
    pub(super) async fn serve(self, stream: TcpStream, tls: Option<Arc<ServerConfig>>, entered: Entered) {
        let _open = self.metrics.open();
        match tls {
            None => self.serve_plain(stream, entered.caller()).await,
            // Apart, so that plain connections do not hold what TLS needs.
            Some(tls) => Box::pin(self.serve_tls(stream, tls, entered.caller())).await,
        }
    }

    async fn serve_plain(mut self, stream: TcpStream, caller: &Caller) {
        let begun = tokio::select! {
            _ = self.stop.wait_for(|stop| *stop) => return,
            begun = timeout(FIRST_BYTES_WITHIN, begins_http2(&stream)) => begun,
        };
        let Ok(Ok(is_http2)) = begun else { return };
        let heads = if is_http2 { Heads::None } else { Heads::Plain };
        let io = Guarded::new(stream, self.metrics.clone(), caller.clone(), heads)
            .with_write_timeout(self.protocols.write_timeout);
        self.serve_http(io, is_http2, caller, None).await;
    }

    async fn serve_tls(self, stream: TcpStream, tls: Arc<ServerConfig>, caller: &Caller) {
        let mut stop = self.stop.clone();
        let agreed = tokio::select! {
            _ = stop.wait_for(|stop| *stop) => return,
            agreed = timeout(HANDSHAKE_WITHIN, self.agree(stream, tls, caller)) => agreed,
        };
        let agreed = agreed.unwrap_or_else(|_| Err(io::Error::from(io::ErrorKind::TimedOut)));
        let mut io = match agreed {
            Ok(Some(io)) => io,
            Ok(None) => return,
            Err(error) => {
                self.metrics.handshake_errors.inc();
                tracing::debug!(%error, "no TLS agreed on");
                return;
            }
        };
        let (guarded, session) = io.get_mut();
        let is_http2 = session.alpn_protocol() == Some(b"h2");
        if is_http2 {
            guarded.without_heads();
        }
        let peer = session.peer_certificates().map(|chain| PeerCertificates(chain.into()));
        self.serve_http(io, is_http2, caller, peer).await;
    }

    /// The handshake. None: the peer left without a word.
    async fn agree(
        &self,
        stream: TcpStream,
        tls: Arc<ServerConfig>,
        caller: &Caller,
    ) -> io::Result<Option<TlsStream<Guarded<TcpStream>>>> {
        let mut first = [0];
        if stream.peek(&mut first).await? == 0 {
            return Ok(None);
        }
        if first[0].is_ascii_uppercase() {
            // What is left unread when a socket closes takes the answer with it; a few kilobytes are most requests.
            let _ = stream.try_read(&mut [0; 4096]);
            // As much of it as the socket takes.
            let _ =
                stream.try_write(&last_words(StatusCode::BAD_REQUEST, "this port speaks TLS: use https\n"));
            return Err(io::Error::other("the peer speaks HTTP without TLS"));
        }
        // What is read for the handshake is bounded like a head.
        let guarded = Guarded::new(stream, self.metrics.clone(), caller.clone(), Heads::Encrypted)
            .with_write_timeout(self.protocols.write_timeout);
        TlsAcceptor::from(tls).accept(guarded).await.map(Some)
    }

    async fn serve_http<I>(self, io: I, is_http2: bool, caller: &Caller, peer: Option<PeerCertificates>)
    where
        I: AsyncRead + AsyncWrite + Unpin + Send + 'static,
    {
        let Self { protocols, handler, metrics, stop } = self;
        let (panics, caller) = (metrics.panics.clone(), caller.clone());
        let is_used = Arc::new(AtomicBool::new(false));
        let got_call = is_used.clone();
        let service = service_fn(move |mut request: Request<Incoming>| {
            got_call.store(true, Ordering::Relaxed);
            caller.head_ended();
            if is_http2 && let Some(uri) = copied(request.uri()) {
                *request.uri_mut() = uri;
            }
            if let Some(peer) = &peer {
                request.extensions_mut().insert(peer.clone());
            }
            let place = match handler.is_probe(&request) {
                true => Ok(None),
                false => {
                    count_head(&mut request, &caller).and_then(|()| caller.take(Resource::Calls, 1)).map(Some)
                }
            };
            Caught {
                form: handler.form(&request),
                call: place.is_ok().then(|| handler.clone().handle(caller.clone(), request)),
                _place: place.ok().flatten(),
                http2_caller: is_http2.then(|| caller.clone()),
                handler: handler.clone(),
                panics: panics.clone(),
            }
        });
        let io = TokioIo::new(io);
        if is_http2 {
            let unused = Box::pin(stays_unused(is_used, stop.clone()));
            tokio::select! {
                biased;
                () = drive(Box::pin(protocols.http2.serve_connection(io, service)), stop) => {}
                () = unused => {}
            }
        } else {
            drive(Box::pin(protocols.http1.serve_connection(io, service)), stop).await;
        }
    }
}

/// The same URI in memory of its own. On HTTP/2 its parts keep the whole buffer that they came in, with a `#fragment` that
/// [`count_head`] cannot see. Headers are copies already.
fn copied(uri: &Uri) -> Option<Uri> {
    let mut parts = uri.clone().into_parts();
    if let Some(host) = &mut parts.authority {
        *host = host.as_str().parse().ok()?;
    }
    if let Some(path) = &mut parts.path_and_query {
        *path = path.as_str().parse().ok()?;
    }
    Uri::from_parts(parts).ok()
}

/// Has a long head take memory for as long as it is kept: its body may never come.
fn count_head(request: &mut Request<Incoming>, caller: &Caller) -> Result<(), UsedUp> {
    /// What a header takes beside its name and value, about. HTTP/2 sends one in a single byte.
    const HEADER_BYTES: usize = 64;
    let headers =
        request.headers().iter().map(|(name, value)| HEADER_BYTES + name.as_str().len() + value.len());
    let host = request.uri().authority().map_or(0, |host| host.as_str().len());
    let path = request.uri().path_and_query().map_or(0, |path| path.as_str().len());
    let bytes = request.method().as_str().len() + host + path + headers.sum::<usize>();
    if bytes > READ_BUFFER_BYTES {
        let taken = match request.version() {
            Version::HTTP_2 => caller.take_for_compressed_head(bytes)?,
            _ => caller.take(Resource::RequestBytes, bytes)?,
        };
        request.extensions_mut().insert(Arc::new(taken));
    }
    Ok(())
}

/// Looks at the first bytes and leaves them where they are, so that hyper reads a request in one go into a buffer of the
/// size it begins with.
async fn begins_http2(stream: &TcpStream) -> io::Result<bool> {
    let mut seen_before = 0;
    // Called again when more has come: as long as it cannot tell, it says that there is nothing to read.
    let look = || {
        let mut bytes = [0; HTTP2_BEGINS.len()];
        let (_, seen) = recv(stream, &mut bytes, RecvFlags::PEEK)?;
        let has_more = std::mem::replace(&mut seen_before, seen) < seen;
        match seen < bytes.len() && HTTP2_BEGINS.starts_with(&bytes[..seen]) && has_more {
            true => Err(io::ErrorKind::WouldBlock.into()),
            false => Ok(bytes == HTTP2_BEGINS),
        }
    };
    stream.async_io(Interest::READABLE, look).await
}

/// Returns when a connection of HTTP/2 has had its time for a first call. Before its preface is complete, hyper has no timer for it,
/// and waits through a stop.
async fn stays_unused(is_used: Arc<AtomicBool>, mut stop: watch::Receiver<bool>) {
    let stopped = async {
        drop(stop.wait_for(|stop| *stop).await);
        sleep(UNUSED_ENDS_WITHIN).await;
    };
    let _ = timeout(NEXT_REQUEST_WITHIN, stopped).await;
    if is_used.load(Ordering::Relaxed) {
        std::future::pending::<()>().await;
    }
}

async fn drive<C>(mut connection: Pin<Box<C>>, mut stop: watch::Receiver<bool>)
where
    C: GracefulConnection<Error = hyper::Error>,
{
    let early = tokio::select! {
        biased;
        ended = connection.as_mut() => Some(ended),
        _ = stop.wait_for(|stop| *stop) => None,
    };
    let ended = match early {
        Some(ended) => ended,
        None => {
            // On HTTP/2 this waits for the answer to a ping, also without a call. Only that shows that the client has all answers.
            connection.as_mut().graceful_shutdown();
            connection.await
        }
    };
    if let Err(error) = ended {
        tracing::debug!(%error, "connection ended early");
    }
}

pin_project! {
    /// A call whose panic is a bug of ours: its caller gets an error, everybody else goes on.
    struct Caught<H: Handler, F> {
        form: H::Form,
        // None: there was no place for it.
        #[pin]
        call: Option<F>,
        _place: Option<Taken>,
        // None on HTTP/1, where the bound of connections bounds the number of unread answers.
        http2_caller: Option<Caller>,
        handler: H,
        panics: IntCounter,
    }
}

impl<H: Handler, F: Future<Output = Response<H::Body>>> Future for Caught<H, F> {
    type Output = Result<Response<Unread<H::Body>>, Infallible>;

    fn poll(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Self::Output> {
        let this = self.project();
        // What a panic leaves half done is dropped with the call.
        let polled = this.call.as_pin_mut().map(|call| catch_unwind(AssertUnwindSafe(|| call.poll(cx))));
        let response: Response<H::Body> = match polled {
            None => this.handler.busy(*this.form).map(Into::into),
            Some(Ok(poll)) => ready!(poll),
            Some(Err(_)) => {
                this.panics.inc();
                tracing::error!("a request made the broker panic; the caller got an internal error");
                this.handler.panicked(*this.form).map(Into::into)
            }
        };
        Poll::Ready(Ok(response.map(|body| Unread::new(body, this.http2_caller.as_ref()))))
    }
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;

    use super::*;

    #[test]
    fn a_copied_uri_does_not_keep_its_buffer() {
        for text in ["http://h/path?a=b#fragment", "http://h/#fragment", "/path#fragment", "h:80", "*"] {
            let buffer = Bytes::copy_from_slice(text.as_bytes());
            let uri = Uri::from_maybe_shared(buffer.clone()).unwrap();
            let copy = copied(&uri).unwrap();
            assert_eq!(copy, uri);
            drop(uri);
            assert!(buffer.is_unique(), "{text}");
        }
    }
}
