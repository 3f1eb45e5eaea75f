//! Carries the requests of `object_store`. It follows no redirect, so messages go only to the configured host.

use std::error::Error;
use std::io;
use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use bytes::Bytes;
use http_body_util::{BodyExt, Full};
use hyper::body::Incoming;
use hyper::header::{CONTENT_LENGTH, HOST, HeaderValue, PROXY_AUTHORIZATION};
use hyper::{Method, Request, Response, Uri};
use hyper_rustls::HttpsConnector;
use hyper_util::client::legacy::Client;
use hyper_util::client::legacy::connect::proxy::Tunnel;
use hyper_util::client::legacy::connect::{Connect, HttpConnector as TcpConnector};
use hyper_util::client::proxy::matcher::Intercept;
use hyper_util::rt::TokioExecutor;
use object_store::ClientOptions;
use object_store::client::{
    HttpClient, HttpConnector, HttpError, HttpErrorKind, HttpRequest, HttpResponse, HttpResponseBody,
    HttpService,
};
use rustls::ClientConfig;
use time::OffsetDateTime;
use tokio::net::lookup_host;
use url::{Position, Url};

use super::environment;
use super::failure::{Failure, check_response};
use super::page::{EMPTY_LIST, Listed, Page};
use super::raw_key::RawKey;
use crate::backup::http::{ANSWER_WITHIN, CONNECT_WITHIN, in_time, with_cause};
use crate::backup::s3::DOCUMENT_BYTES_MAX;

/// The extension of a request whose response is a backup. All other responses are read into memory.
#[derive(Clone, Copy)]
pub(super) struct Streamed;

#[derive(Clone, Debug)]
pub(super) struct Transport {
    /// An error here fails only requests with TLS.
    tls: Result<Arc<ClientConfig>, String>,
    proxy: Option<Intercept>,
    s3_region: Option<String>,
    raw_key: Option<RawKey>,
}

impl Transport {
    /// `ca_variable` is the variable that may name a file of authorities.
    pub(super) fn new(ca_variable: &str, s3_region: Option<String>) -> io::Result<Self> {
        Ok(Self {
            tls: environment::trust(ca_variable),
            proxy: environment::proxy()?,
            s3_region,
            raw_key: None,
        })
    }

    /// A transport whose requests, except lists, go to this key.
    pub(super) fn with_raw_key(&self, key: RawKey) -> Self {
        Self { raw_key: Some(key), ..self.clone() }
    }

    async fn respond(&self, url: &Url, request: HttpRequest) -> Result<HttpResponse, Failure> {
        let is_streamed = request.extensions().get::<Streamed>().is_some();
        let is_list = request.extensions().get::<Listed>().is_some();
        let mut request = in_origin_form(url, request).await?;
        if !is_list && let (Some(key), Some(region)) = (&self.raw_key, &self.s3_region) {
            key.rewrite(&mut request, region, OffsetDateTime::now_utc()).await?;
        }
        let (mut head, body) = self.send(url, request).await?.into_parts();
        if is_streamed && head.status.is_success() {
            let host = host_of(url).to_owned();
            let body = body.map_err(move |error| Failure::from(with_cause(error)).into_http_error(&host));
            return Ok(Response::from_parts(head, HttpResponseBody::new(body)));
        }
        // The lost rest of an error may have had a code that is retried.
        let mut body =
            read(body).await.map_err(|error| Failure::Transient(format!("{}: {error}", head.status)))?;
        check_response(&head, &body, self.s3_region.as_deref())?;
        if is_list {
            head.extensions.insert(Page::parse(&body)?);
            body = EMPTY_LIST.as_bytes().to_vec();
        }
        Ok(Response::from_parts(head, body.into()))
    }

    async fn send(&self, url: &Url, mut request: Request<Bytes>) -> Result<Response<Incoming>, Failure> {
        let uri = format!("{}://{}{}", url.scheme(), host_of(url), request.uri());
        *request.uri_mut() = uri.parse().map_err(io::Error::other)?;
        let tls = match url.scheme() {
            // Without TLS a proxy could read backups, and the credentials that local agents hand out.
            "http" => return Ok(exchange(tcp(request.uri()).await?, request).await?),
            "https" => self.tls.clone().map_err(Failure::Permanent)?,
            _ => return Err(Failure::Permanent("an endpoint must begin with http:// or https://".into())),
        };
        let Some(proxy) = &self.proxy else {
            return Ok(exchange(HttpsConnector::from((tcp(request.uri()).await?, tls)), request).await?);
        };
        let credentials = proxy.basic_auth().map(|value| (PROXY_AUTHORIZATION, value.clone()));
        let tunnel = Tunnel::new(proxy.uri().clone(), tcp(proxy.uri()).await.map_err(through(proxy))?);
        let tunnel = tunnel.with_headers(credentials.into_iter().collect());
        exchange(HttpsConnector::from((tunnel, tls)), request).await.map_err(through(proxy))
    }
}

/// A connector that gives each address [`CONNECT_WITHIN`], and all half the time of a request. hyper-util divides its timeout among the addresses.
async fn tcp(uri: &Uri) -> io::Result<TcpConnector> {
    let host = uri.host().unwrap_or_default().trim_matches(['[', ']']);
    let mut tcp = TcpConnector::new();
    let of_all: Duration = lookup_host((host, 0)).await?.map(|_| CONNECT_WITHIN).sum();
    tcp.set_connect_timeout(Some(of_all.min(ANSWER_WITHIN / 2)));
    tcp.set_nodelay(true);
    tcp.enforce_http(false);
    Ok(tcp)
}

/// Uses a new connection. A bucket's runtime stands still between calls, so a pool would miss that the server has closed one.
async fn exchange(
    connector: impl Connect + Clone + Send + Sync + 'static,
    request: Request<Bytes>,
) -> io::Result<Response<Incoming>> {
    let client = Client::builder(TokioExecutor::new()).pool_max_idle_per_host(0).build(connector);
    let response = in_time(client.request(request.map(Full::new))).await?;
    // The client's own text names only the stage that failed.
    response.map_err(|error| with_cause(error.source().unwrap_or(&error)))
}

/// Names the proxy in an error, and explains its refusals. hyper-util exports no type for them, and drops their status.
fn through(proxy: &Intercept) -> impl Fn(io::Error) -> Failure {
    |error| {
        let text = error.to_string();
        let why = match text.as_str() {
            "tunnel error: proxy authorization required" => "407 Proxy Authentication Required",
            "tunnel error: unsuccessful" => "it forbids this host or cannot reach it; its log may say why",
            why => why,
        };
        Failure::Transient(format!("through the proxy {}: {why}", proxy.uri()))
    }
}

impl HttpConnector for Transport {
    fn connect(&self, _options: &ClientOptions) -> object_store::Result<HttpClient> {
        Ok(HttpClient::new(self.clone()))
    }
}

#[async_trait]
impl HttpService for Transport {
    async fn call(&self, request: HttpRequest) -> Result<HttpResponse, HttpError> {
        // Signatures cover the URL as `Url` normalizes it: in lower case, and without a default port.
        let url = Url::parse(&request.uri().to_string());
        let url = url.map_err(|error| HttpError::new(HttpErrorKind::InvalidRequest, error))?;
        self.respond(&url, request).await.map_err(|failure| failure.into_http_error(host_of(&url)))
    }
}

fn host_of(url: &Url) -> &str {
    &url[Position::BeforeHost..Position::AfterPort]
}

async fn in_origin_form(url: &Url, request: HttpRequest) -> io::Result<Request<Bytes>> {
    let (mut head, body) = request.into_parts();
    let body = body.collect().await.map_err(io::Error::other)?.to_bytes();
    head.uri = url[Position::BeforePath..Position::AfterQuery].parse::<Uri>().map_err(io::Error::other)?;
    head.headers.insert(HOST, HeaderValue::from_str(host_of(url)).map_err(io::Error::other)?);
    if [Method::PUT, Method::POST].contains(&head.method) {
        head.headers.insert(CONTENT_LENGTH, body.len().into());
    }
    Ok(Request::from_parts(head, body))
}

async fn read(mut body: Incoming) -> io::Result<Vec<u8>> {
    let mut bytes = Vec::new();
    while let Some(frame) = in_time(body.frame()).await? {
        bytes.extend_from_slice(&frame.map_err(with_cause)?.into_data().unwrap_or_default());
        if bytes.len() as u64 > DOCUMENT_BYTES_MAX {
            return Err(io::Error::other(format!("the response has more than {DOCUMENT_BYTES_MAX} bytes")));
        }
    }
    Ok(bytes)
}

#[cfg(test)]
mod tests {
    use object_store::client::HttpRequestBody;

    use super::*;

    #[tokio::test]
    async fn a_request_has_the_host_and_path_that_were_signed() {
        let url = Url::parse("https://Bucket.Example:443?uploads=").unwrap();
        let request = Request::post(url.as_str()).body(HttpRequestBody::empty()).unwrap();
        let request = in_origin_form(&url, request).await.unwrap();
        assert_eq!(request.uri().to_string(), "/?uploads=");
        assert_eq!(request.headers()[HOST], "bucket.example");
        assert_eq!(request.headers()[CONTENT_LENGTH], "0");
    }
}
