//! The answer that is as long as the data of the broker: a backup.

mod credentials;

use std::io;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, ready};
use std::time::Instant;

use bytes::Bytes;
use cmq_admin::LastBackup;
use cmq_base::wall_clock;
use cmq_net::http::callers::{Resource, Taken};
use cmq_service::backup::BackupError;
use http_body_util::Full;
use hyper::Response;
use hyper::body::{Frame, SizeHint};
use hyper::header::{CONTENT_TYPE, HeaderValue};
use schemars::SchemaGenerator;
use serde_json::{Value, json};
use tokio::sync::mpsc::{self, Receiver};
use tokio::sync::{Mutex, watch};
use tokio::task::JoinHandle;

use super::call::{Call, Reply, Respond};
use super::error::ApiError;
use super::guard::Principal;
use super::query::{Parameter, Values};

pub(super) const COMPLETE: Parameter =
    Parameter::new("complete", Values::Flag, "Refuse the call if the backup would omit credentials.");

/// Blocks of about 1 MiB that wait for the caller.
const BLOCKS_MAX: usize = 1;

/// An answer of the admin port.
#[derive(Debug)]
pub(super) enum Body {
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
        let mut response = Response::new(self);
        response.headers_mut().insert(CONTENT_TYPE, HeaderValue::from_static("application/octet-stream"));
        Reply::Metered(response)
    }

    fn content(_: &mut SchemaGenerator) -> Value {
        json!({ "application/octet-stream": {} })
    }
}

/// The backups of this process.
#[derive(Default)]
pub(super) struct Backups {
    running: Arc<Mutex<()>>,
    last: watch::Sender<Option<LastBackup>>,
}

impl Backups {
    /// The last one that was completed.
    pub(super) fn last(&self) -> Option<LastBackup> {
        *self.last.borrow()
    }
}

/// Makes a backup while its caller reads it.
pub(super) async fn stream(call: Call) -> Result<Body, ApiError> {
    if !call.shows_bodies() {
        return Err(ApiError::bodies_off());
    }
    let Backups { running, last } = call.console.backups();
    let alone = running
        .clone()
        .try_lock_owned()
        .map_err(|_| ApiError::busy("another backup is being made; retry"))?;
    let slot =
        call.caller.take(Resource::Calls, 1).map_err(|_| ApiError::busy("too many calls at once; retry"))?;
    // Twice, because a subscription may come or go while the backup begins.
    credentials::are_omitted(&call).await?;
    let (backup, last) = (call.service()?.begin_backup().await?, last.clone());
    if credentials::are_omitted(&call).await? {
        tracing::warn!("this backup omits the credentials of webhooks, which the console key may not read");
    }
    let is_redacted = call.principal == Principal::Key;
    let (sender, blocks) = mpsc::channel(BLOCKS_MAX);
    let making = tokio::spawn(async move {
        let (_alone, started) = (alone, Instant::now());
        let made = if is_redacted {
            backup.make_edited(&sender, credentials::omit).await
        } else {
            backup.make(&sender).await
        };
        let seconds = started.elapsed().as_secs_f64();
        match &made {
            Ok(bytes) => {
                last.send_replace(Some(LastBackup { completed_ms: wall_clock::now_ms(), bytes: *bytes }));
                tracing::info!(bytes, seconds, "made a backup");
            }
            Err(error) => tracing::warn!(%error, seconds, "a backup was not made to its end"),
        }
        made
    });
    Ok(Body::Backup { blocks, making, _call: slot })
}
