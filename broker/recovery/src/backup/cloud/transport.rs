//! Carries the requests of `object_store`. It follows no redirect, so messages go only to the configured host.

use std::io;
use std::sync::Arc;

use async_trait::async_trait;
use bytes::Bytes;
use http_body_util::BodyExt;
use hyper::body::Incoming;
use hyper::header::{CONTENT_LENGTH, HOST, HeaderValue};
use hyper::{Method, Request, Response, Uri};
use hyper_util::client::proxy::matcher::Intercept;
use object_store::ClientOptions;
use object_store::client::{
    HttpClient, HttpConnector, HttpError, HttpErrorKind, HttpRequest, HttpResponse, HttpResponseBody,
    HttpService,
};
use rustls::ClientConfig;
use time::OffsetDateTime;
use url::{Position, Url};

use super::environment;
use super::failure::{Failure, check_response};
use super::page::{EMPTY_LIST, Listed, Page};
use super::raw_key::RawKey;
use crate::backup::http::{Server, in_time, with_cause};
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
        let uri = request.uri().clone();
        let mut request = in_origin_form(url, request).await?;
        if !is_list && let (Some(key), Some(region)) = (&self.raw_key, &self.s3_region) {
            key.rewrite(&mut request, region, OffsetDateTime::now_utc()).await?;
        }
        let (mut head, body) = self.send(&uri, request).await?.into_parts();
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

    async fn send(&self, uri: &Uri, request: Request<Bytes>) -> Result<Response<Incoming>, Failure> {
        let has_tls = uri.scheme_str() == Some("https");
        let tls = has_tls.then(|| self.tls.clone()).transpose().map_err(Failure::Permanent)?;
        let server = Server::at(uri, tls)
            .ok_or_else(|| Failure::Permanent("an endpoint must begin with http:// or https://".into()))?;
        // Without TLS a proxy could read backups, and the credentials that local agents hand out.
        if has_tls && let Some(proxy) = &self.proxy {
            let tunnel = server.tunnel(proxy).await;
            let tunnel =
                tunnel.map_err(|error| Failure::Transient(format!("the proxy {}: {error}", proxy.uri())))?;
            return Ok(server.send(tunnel, request).await?);
        }
        let stream = server.connect()?;
        Ok(server.send(stream, request).await?)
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
