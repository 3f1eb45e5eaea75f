//! What a handler may return.

use std::io;
use std::pin::Pin;
use std::task::{Context, Poll, ready};

use bytes::Bytes;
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

use super::error::{encode, json};

/// A successful response.
pub(crate) enum Reply {
    /// One that the port has yet to count against its memory.
    Whole(Response),
    /// One that bounds its memory itself.
    Metered(hyper::Response<Body>),
}

/// The return type of a handler. The OpenAPI document takes the schema from it, so the two cannot differ.
pub(crate) trait Respond {
    fn into_reply(self) -> Reply;

    /// The `content` of the response in OpenAPI.
    fn content(schemas: &mut SchemaGenerator) -> Value;
}

impl<T: Serialize + JsonSchema> Respond for T {
    fn into_reply(self) -> Reply {
        Reply::Whole(json(StatusCode::OK, encode(&self)))
    }

    fn content(schemas: &mut SchemaGenerator) -> Value {
        serde_json::json!({ "application/json": { "schema": schemas.subschema_for::<T>() } })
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
    fn into_reply(self) -> Reply {
        let mut response = hyper::Response::new(self);
        response.headers_mut().insert(CONTENT_TYPE, HeaderValue::from_static("application/octet-stream"));
        Reply::Metered(response)
    }

    fn content(_: &mut SchemaGenerator) -> Value {
        serde_json::json!({ "application/octet-stream": {} })
    }
}
