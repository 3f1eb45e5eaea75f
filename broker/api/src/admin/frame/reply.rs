//! What a handler may return.

use std::io;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, ready};

use bytes::Bytes;
use cmq_base::long_work;
use cmq_net::http::Response;
use cmq_net::http::callers::Taken;
use cmq_service::backup::BackupError;
use http_body_util::Full;
use hyper::StatusCode;
use hyper::body::{Frame, SizeHint};
use hyper::header::{CONTENT_TYPE, HeaderValue};
use schemars::{JsonSchema, SchemaGenerator};
use serde::Serialize;
use serde_json::Value;
use tokio::sync::mpsc::Receiver;
use tokio::task::JoinHandle;

use super::budget::Charge;
use super::error::{ApiError, json};

/// A longer response is encoded as long work.
const LONG_RESPONSE_BYTES: usize = 1 << 20;

/// A successful response.
pub(crate) enum Reply {
    /// One that the port has yet to count against its memory.
    Whole(Response),
    /// One that bounds its memory itself.
    Metered(hyper::Response<Body>),
}

/// The return type of a handler. The OpenAPI document takes the schema from it, so the two cannot differ.
pub(crate) trait Respond {
    fn into_reply(self, charge: Arc<Charge>) -> impl Future<Output = Result<Reply, ApiError>> + Send;

    /// The `content` of the response in OpenAPI.
    fn content(schemas: &mut SchemaGenerator) -> Value;
}

impl<T: Serialize + JsonSchema + Send> Respond for T {
    async fn into_reply(self, charge: Arc<Charge>) -> Result<Reply, ApiError> {
        let mut length = Length(0);
        serde_json::to_writer(&mut length, &self).map_err(ApiError::internal)?;
        let Length(length) = length;
        charge.cover(length)?;
        let encode = move || {
            let mut body = Vec::with_capacity(length);
            serde_json::to_writer(&mut body, &self).map(|()| Bytes::from(body))
        };
        let body = long_work::run_if(length > LONG_RESPONSE_BYTES, charge.tenant(), encode).await;
        let body = body.map_err(ApiError::internal)?;
        Ok(match charge.tenant() {
            // In the port's memory, what a team does not read would crowd out the responses of others.
            Some(_) => Reply::Metered(json(StatusCode::OK, charge.hold(body)?).map(Into::into)),
            None => Reply::Whole(json(StatusCode::OK, body)),
        })
    }

    fn content(schemas: &mut SchemaGenerator) -> Value {
        serde_json::json!({ "application/json": { "schema": schemas.subschema_for::<T>() } })
    }
}

/// Counts what is written, and keeps none of it.
struct Length(usize);

impl io::Write for Length {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.0 += bytes.len();
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

/// An answer of the admin port.
#[derive(Debug)]
pub(crate) enum Body {
    /// As a whole.
    Page(Full<Bytes>),
    /// Block by block, as the caller takes them.
    Backup {
        blocks: Receiver<Bytes>,
        making: JoinHandle<Result<u64, BackupError>>,
        /// Other calls end with the head of their answer. Without this, the connection would count as idle.
        _call: Taken,
    },
}

impl From<Full<Bytes>> for Body {
    fn from(page: Full<Bytes>) -> Self {
        Self::Page(page)
    }
}

impl hyper::body::Body for Body {
    type Data = Bytes;
    type Error = io::Error;

    fn poll_frame(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, io::Error>>> {
        match self.get_mut() {
            Self::Page(page) => {
                let frame = ready!(Pin::new(page).poll_frame(cx));
                Poll::Ready(frame.map(|frame| frame.map_err(|never| match never {})))
            }
            Self::Backup { blocks, making, .. } => {
                if let Some(block) = ready!(blocks.poll_recv(cx)) {
                    return Poll::Ready(Some(Ok(Frame::data(block))));
                }
                // An error cuts the answer off, so that the caller sees that it is not whole.
                Poll::Ready(match ready!(Pin::new(making).poll(cx)) {
                    Ok(Ok(_)) => None,
                    Ok(Err(error)) => Some(Err(io::Error::other(error))),
                    Err(panic) => Some(Err(io::Error::other(panic))),
                })
            }
        }
    }

    fn is_end_stream(&self) -> bool {
        match self {
            Self::Page(page) => page.is_end_stream(),
            Self::Backup { .. } => false,
        }
    }

    fn size_hint(&self) -> SizeHint {
        match self {
            Self::Page(page) => page.size_hint(),
            Self::Backup { .. } => SizeHint::default(),
        }
    }
}

impl Respond for Body {
    async fn into_reply(self, _: Arc<Charge>) -> Result<Reply, ApiError> {
        let mut response = hyper::Response::new(self);
        response.headers_mut().insert(CONTENT_TYPE, HeaderValue::from_static("application/octet-stream"));
        Ok(Reply::Metered(response))
    }

    fn content(_: &mut SchemaGenerator) -> Value {
        serde_json::json!({ "application/octet-stream": {} })
    }
}
