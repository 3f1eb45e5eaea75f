//! Calls by HTTP for a program that does one thing at a time. Each has a connection of its own, and none waits for ever.

use std::error::Error;
use std::io::{self, Read};
use std::net::{TcpStream, ToSocketAddrs};
use std::sync::Arc;
use std::time::Duration;

use bytes::{Buf, Bytes};
use http_body_util::{BodyExt, Full};
use hyper::body::Incoming;
use hyper::client::conn::http1;
use hyper::header::{HOST, PROXY_AUTHORIZATION};
use hyper::http::uri::Authority;
use hyper::upgrade::{self, Upgraded};
use hyper::{Request, Response, Uri};
use hyper_util::client::proxy::matcher::Intercept;
use hyper_util::rt::TokioIo;
use rustls::ClientConfig;
use rustls::pki_types::ServerName;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::runtime::{Builder, Runtime};
use tokio::time::timeout;
use tokio_rustls::TlsConnector;

/// Time to connect to one address.
pub const CONNECT_WITHIN: Duration = Duration::from_secs(5);
/// Time to send a request and get the head of its answer, and then for each next bytes.
pub const ANSWER_WITHIN: Duration = Duration::from_secs(40);

/// Who is called.
pub(super) struct Server {
    authority: Authority,
    tls: Option<Arc<ClientConfig>>,
}

impl Server {
    /// None unless the address is of `http` without TLS, or of `https` with it.
    pub(super) fn at(address: &Uri, tls: Option<Arc<ClientConfig>>) -> Option<Self> {
        let scheme = if tls.is_some() { "https" } else { "http" };
        let authority = address.authority()?.clone();
        (address.scheme_str() == Some(scheme)).then_some(Self { authority, tls })
    }

    /// What the header `host` says.
    pub(super) fn authority(&self) -> &str {
        self.authority.as_str()
    }

    fn host(&self) -> &str {
        self.authority.host().trim_matches(['[', ']'])
    }

    fn port(&self) -> u16 {
        self.authority.port_u16().unwrap_or(if self.tls.is_some() { 443 } else { 80 })
    }

    /// Connects to one address after the other until `work` succeeds. What a server said counts more than that another is down.
    pub(super) fn at_any_address<T>(&self, work: impl Fn(TcpStream) -> io::Result<T>) -> io::Result<T> {
        let mut failure = None;
        for address in (self.host(), self.port()).to_socket_addrs()? {
            match TcpStream::connect_timeout(&address, CONNECT_WITHIN).map(&work) {
                Ok(Ok(done)) => return Ok(done),
                Ok(Err(error)) => failure = Some(error),
                Err(error) => failure = failure.or(Some(error)),
            }
        }
        Err(failure.unwrap_or_else(|| io::Error::other("the name has no address")))
    }

    /// Sends a request on a new connection to this server.
    pub(super) fn call(&self, stream: TcpStream, request: Request<Bytes>) -> io::Result<Response<Body>> {
        let runtime = Builder::new_current_thread().enable_all().build()?;
        let answer = runtime.block_on(async { self.send(nonblocking(stream)?, request).await })?;
        Ok(answer.map(|frames| Body { frames, rest: Bytes::new(), runtime }))
    }

    /// Connects within a runtime, and blocks it meanwhile.
    pub(super) fn connect(&self) -> io::Result<tokio::net::TcpStream> {
        self.at_any_address(nonblocking)
    }

    /// Connects through an HTTP proxy, which also resolves the name.
    pub(super) async fn tunnel(&self, proxy: &Intercept) -> io::Result<TokioIo<Upgraded>> {
        let target = format!("{}:{}", self.authority.host(), self.port());
        let request = Request::connect(target.as_str()).header(HOST, target.as_str()).body(Bytes::new());
        let mut request = request.map_err(io::Error::other)?;
        if let Some(credentials) = proxy.basic_auth() {
            request.headers_mut().insert(PROXY_AUTHORIZATION, credentials.clone());
        }
        let proxy = Self::at(proxy.uri(), None).ok_or_else(|| io::Error::other("it is not an HTTP proxy"))?;
        let response = proxy.send(proxy.connect()?, request).await?;
        if !response.status().is_success() {
            return Err(io::Error::other(response.status().to_string()));
        }
        Ok(TokioIo::new(in_time(upgrade::on(response)).await?.map_err(with_cause)?))
    }

    /// As [`Server::call`], within a runtime.
    pub(super) async fn send(
        &self,
        stream: impl AsyncRead + AsyncWrite + Unpin + Send + 'static,
        request: Request<Bytes>,
    ) -> io::Result<Response<Incoming>> {
        in_time(async {
            let Some(tls) = self.tls.clone() else { return exchange(stream, request).await };
            let name = ServerName::try_from(self.host().to_owned()).map_err(io::Error::other)?;
            exchange(TlsConnector::from(tls).connect(name, stream).await?, request).await
        })
        .await?
    }
}

fn nonblocking(stream: TcpStream) -> io::Result<tokio::net::TcpStream> {
    stream.set_nonblocking(true)?;
    stream.set_nodelay(true)?;
    tokio::net::TcpStream::from_std(stream)
}

async fn exchange(
    stream: impl AsyncRead + AsyncWrite + Unpin + Send + 'static,
    request: Request<Bytes>,
) -> io::Result<Response<Incoming>> {
    let (mut sender, connection) = http1::handshake(TokioIo::new(stream)).await.map_err(with_cause)?;
    tokio::spawn(connection.with_upgrades());
    sender.send_request(request.map(Full::new)).await.map_err(with_cause)
}

pub(super) fn with_cause(error: hyper::Error) -> io::Error {
    io::Error::other(error.source().map_or_else(|| error.to_string(), |cause| format!("{error}: {cause}")))
}

pub(super) async fn in_time<T>(work: impl Future<Output = T>) -> io::Result<T> {
    let done = timeout(ANSWER_WITHIN, work).await;
    done.map_err(|_| io::Error::other(format!("no answer for {} seconds", ANSWER_WITHIN.as_secs())))
}

/// The body of an answer. To read one that is cut off is an error.
pub(super) struct Body {
    frames: Incoming,
    rest: Bytes,
    runtime: Runtime,
}

impl Read for Body {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        while self.rest.is_empty() {
            let Some(frame) = self.runtime.block_on(in_time(self.frames.frame()))? else { return Ok(0) };
            self.rest = frame.map_err(with_cause)?.into_data().unwrap_or_default();
        }
        (&mut self.rest).reader().read(buffer)
    }
}
