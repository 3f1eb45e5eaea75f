//! Sends the requests of `aws-config` by our own transport, so that they trust the same CAs and need no second TLS library.

use std::time::Duration;

use anyhow::{Result, anyhow};
use aws_smithy_runtime_api::client::http::{
    HttpConnector, HttpConnectorFuture, SharedHttpClient, SharedHttpConnector, http_client_fn,
};
use aws_smithy_runtime_api::client::orchestrator::{HttpRequest, HttpResponse};
use aws_smithy_runtime_api::client::result::ConnectorError;
use aws_smithy_types::body::SdkBody;
use bytes::Bytes;
use http::Response;
use tokio::time::timeout;

use crate::transport::{Tls, Transport, read_to_end};

/// For a request to which the library gives no limit.
const TIMEOUT: Duration = Duration::from_secs(30);

#[derive(Clone, Debug)]
struct Connector {
    transport: Transport,
    /// A second for the metadata service, so that a machine without one fails soon.
    limit: Duration,
}

pub(super) fn client(tls: &Tls) -> Result<SharedHttpClient> {
    let transport = Transport::for_any_url(tls)?;
    Ok(http_client_fn(move |settings, _| {
        let limit = settings.read_timeout().unwrap_or(TIMEOUT);
        SharedHttpConnector::new(Connector { transport: transport.clone(), limit })
    }))
}

impl HttpConnector for Connector {
    fn call(&self, request: HttpRequest) -> HttpConnectorFuture {
        let Self { transport, limit } = self.clone();
        HttpConnectorFuture::new(async move {
            match timeout(limit, send(transport, request)).await {
                Ok(response) => response.map_err(|error| ConnectorError::io(error.into())),
                Err(_) => Err(ConnectorError::timeout(anyhow!("timed out after {limit:?}").into())),
            }
        })
    }
}

async fn send(transport: Transport, request: HttpRequest) -> Result<HttpResponse> {
    // No request for a key has a streamed body.
    let request =
        request.try_into_http1x()?.map(|body| Bytes::copy_from_slice(body.bytes().unwrap_or_default()));
    let (head, body) = transport.send(request).await?.into_parts();
    let body = SdkBody::from(read_to_end(body).await?);
    Ok(HttpResponse::try_from(Response::from_parts(head, body))?)
}
