//! One signed request to a server, with a bounded response.

use std::time::Duration;

use bytes::Bytes;
use cmq_base::sigv4::Signer;
use http::{Request, StatusCode, Uri};
use http_body::Body;
use http_body_util::{BodyExt, Full};
use hyper_util::client::legacy::Client;
use hyper_util::client::legacy::connect::Connect;
use time::OffsetDateTime;
use tokio::time::timeout;

use crate::Refusal;

type BoxError = Box<dyn std::error::Error + Send + Sync>;
type Decoder<T> = Box<dyn Fn(&str) -> Result<T, Error> + Send + Sync>;

/// Why an attempt failed. Only a refusal repeats text of the response.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// Nothing was sent.
    #[error("the key or region has invalid characters")]
    Unsignable,
    /// No connection was made, or it broke. The connector's error is among the sources of this one.
    #[error("{}", root_cause(.0))]
    Transport(BoxError),
    /// The response was not complete within [`Limits::time`].
    #[error("timed out after {0:?}")]
    TimedOut(Duration),
    /// The response is beyond [`Limits::response_bytes`].
    #[error("the response exceeds {0} bytes")]
    TooLarge(usize),
    /// The status is not 2xx.
    #[error(transparent)]
    Refused(Refusal),
    /// The status is 2xx, but the body is not what the protocol says.
    #[error("unexpected response: {0}")]
    Unexpected(String),
}

/// The layers above it tell a user nothing.
fn root_cause(error: &BoxError) -> String {
    let mut cause: &dyn std::error::Error = &**error;
    while let Some(source) = cause.source() {
        cause = source;
    }
    cause.to_string()
}

/// What a server may cost its caller in one attempt.
#[derive(Clone, Copy)]
pub struct Limits {
    /// Bytes of a response's body.
    pub response_bytes: usize,
    /// From connecting to the last byte, so it must be above the longest poll.
    pub time: Duration,
}

/// A request, and how to read its response. It can be sent again.
pub struct Call<T> {
    action: &'static str,
    headers: Vec<(&'static str, String)>,
    body: Bytes,
    decode: Decoder<T>,
}

impl<T> Call<T> {
    pub(crate) fn new(
        action: &'static str,
        headers: Vec<(&'static str, String)>,
        body: String,
        decode: impl Fn(&str) -> Result<T, Error> + Send + Sync + 'static,
    ) -> Self {
        Self { action, headers, body: body.into(), decode: Box::new(decode) }
    }

    /// The name of the action, such as `ReceiveMessage`.
    pub fn action(&self) -> &'static str {
        self.action
    }
}

impl Call<String> {
    /// A call in the Query protocol, which SNS has. `form` includes the action, and the result is XML.
    pub fn query(action: &'static str, form: String) -> Self {
        let headers = vec![("content-type", "application/x-www-form-urlencoded".to_owned())];
        Self::new(action, headers, form, |text| Ok(text.to_owned()))
    }
}

/// A server, and the caller's connections to it. Redirects are not followed.
#[derive(Clone)]
pub struct Endpoint<C> {
    http: Client<C, Full<Bytes>>,
    url: Uri,
    limits: Limits,
}

impl<C: Connect + Clone + Send + Sync + 'static> Endpoint<C> {
    /// Makes no call.
    pub fn new(http: Client<C, Full<Bytes>>, url: Uri, limits: Limits) -> Self {
        Self { http, url, limits }
    }

    /// Where calls are posted.
    pub fn url(&self) -> &Uri {
        &self.url
    }

    /// Makes one attempt. Unless it is refused, a failed one may have taken effect.
    pub async fn call<T>(&self, signer: &Signer, call: &Call<T>) -> Result<T, Error> {
        let (response, ()) = self.call_admitted(signer, call, |_| std::future::ready(())).await?;
        Ok(response)
    }

    /// As [`Self::call`], but awaits `admit` before it reads the body, so that the caller can reserve memory. `admit` gets the most bytes
    /// that will be read, and its wait counts towards [`Limits::time`].
    pub async fn call_admitted<T, F: Future>(
        &self,
        signer: &Signer,
        call: &Call<T>,
        admit: impl FnOnce(usize) -> F,
    ) -> Result<(T, F::Output), Error> {
        let request = self.request(signer, call).map_err(|_| Error::Unsignable)?;
        let limit = self.limits.time;
        let response = timeout(limit, self.send(request, admit)).await;
        let (status, body, admission) = response.map_err(|_| Error::TimedOut(limit))??;
        let text = std::str::from_utf8(&body);
        if !status.is_success() {
            return Err(Error::Refused(Refusal::of_response(status, text.unwrap_or_default())));
        }
        let text = text.map_err(|_| Error::Unexpected("it is not UTF-8".into()))?;
        Ok(((call.decode)(text)?, admission))
    }

    fn request<T>(&self, signer: &Signer, call: &Call<T>) -> http::Result<Request<Bytes>> {
        let host = self.url.authority().map_or("", |authority| authority.as_str());
        let mut request = Request::post(&self.url).header("host", host);
        for (name, value) in &call.headers {
            request = request.header(*name, value.as_str());
        }
        let mut request = request.body(call.body.clone())?;
        signer.sign(&mut request, OffsetDateTime::now_utc())?;
        Ok(request)
    }

    async fn send<F: Future>(
        &self,
        request: Request<Bytes>,
        admit: impl FnOnce(usize) -> F,
    ) -> Result<(StatusCode, Vec<u8>, F::Output), Error> {
        let response = self.http.request(request.map(Full::new)).await;
        let (head, mut body) = response.map_err(|error| Error::Transport(error.into()))?.into_parts();
        let length = body.size_hint().upper().and_then(|length| usize::try_from(length).ok());
        let admission = admit(length.unwrap_or(usize::MAX).min(self.limits.response_bytes)).await;
        let mut bytes = Vec::new();
        while let Some(frame) = body.frame().await {
            let frame = frame.map_err(|error| Error::Transport(error.into()))?;
            let Ok(chunk) = frame.into_data() else { continue };
            if bytes.len() + chunk.len() > self.limits.response_bytes {
                return Err(Error::TooLarge(self.limits.response_bytes));
            }
            bytes.extend_from_slice(&chunk);
        }
        Ok((head.status, bytes, admission))
    }
}

#[cfg(test)]
pub(crate) mod tests {
    use hyper_util::rt::TokioExecutor;
    use tokio::io::{AsyncReadExt, AsyncWriteExt};
    use tokio::net::TcpListener;

    use super::*;

    const PATIENT: Limits = Limits { response_bytes: 8, time: Duration::from_secs(120) };

    /// The body of a call, and what it makes of a response.
    pub(crate) fn exchange<T>(call: &Call<T>, response: &str) -> (serde_json::Value, Result<T, Error>) {
        (serde_json::from_slice(&call.body).unwrap(), (call.decode)(response))
    }

    /// Calls a server that sends these bytes, and then stays silent.
    async fn call(response: &'static str, limits: Limits) -> Result<(String, usize), Error> {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let url: Uri = format!("http://{}/", listener.local_addr().unwrap()).parse().unwrap();
        tokio::spawn(async move {
            let (mut stream, _) = listener.accept().await.unwrap();
            stream.read_u8().await.unwrap();
            stream.write_all(response.as_bytes()).await.unwrap();
            std::future::pending::<()>().await;
        });
        let signer = Signer {
            id: "id".into(),
            secret: "secret".into(),
            token: None,
            region: "us-east-1".into(),
            service: "sqs",
        };
        let endpoint = Endpoint::new(Client::builder(TokioExecutor::new()).build_http(), url, limits);
        endpoint.call_admitted(&signer, &Call::query("Test", String::new()), std::future::ready).await
    }

    #[tokio::test]
    async fn a_response_has_a_limit_in_bytes() {
        let fitting = call("HTTP/1.1 200 OK\r\ncontent-length: 8\r\n\r\n12345678", PATIENT).await;
        assert_eq!(fitting.unwrap().0, "12345678");
        let endless = call("HTTP/1.1 200 OK\r\n\r\n123456789", PATIENT).await;
        assert!(matches!(endless, Err(Error::TooLarge(8))));
    }

    #[tokio::test]
    async fn a_response_is_admitted_with_its_length_or_the_limit() {
        let known = call("HTTP/1.1 200 OK\r\ncontent-length: 2\r\n\r\n12", PATIENT).await;
        let chunked = "HTTP/1.1 200 OK\r\ntransfer-encoding: chunked\r\n\r\n2\r\n12\r\n0\r\n\r\n";
        assert_eq!((known.unwrap().1, call(chunked, PATIENT).await.unwrap().1), (2, 8));
    }

    #[tokio::test]
    async fn a_response_has_a_limit_in_time() {
        let limits = Limits { time: Duration::from_millis(200), ..PATIENT };
        assert!(matches!(call("HTTP/1.1 200 OK\r\n\r\n1", limits).await, Err(Error::TimedOut(_))));
    }

    #[tokio::test]
    async fn a_redirect_is_a_refusal() {
        let response = "HTTP/1.1 307 Temporary Redirect\r\nlocation: /other\r\ncontent-length: 0\r\n\r\n";
        assert_eq!(call(response, PATIENT).await.unwrap_err().to_string(), "HTTP: 307 Temporary Redirect");
    }
}
