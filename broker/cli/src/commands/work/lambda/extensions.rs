//! The internal extensions of one runtime, by Lambda's Extensions API `2020-01-01`. Most register only to get SIGTERM.

use std::sync::Arc;

use parking_lot::Mutex;
use serde::Deserialize;
use serde_json::{Value, json};
use tokio::sync::mpsc;

use super::runtime_api::Invocation;
use crate::commands::work::handler::new_id;

/// Lambda's limit for one function.
const EXTENSIONS_MAX: usize = 10;
/// An extension that is further behind misses events, because invocations do not wait for it.
const EVENTS_MAX: usize = 64;

#[derive(Default)]
pub(super) struct Extensions(Mutex<Vec<Arc<Extension>>>);

pub(super) struct Extension {
    id: String,
    wants_invocations: bool,
    sender: mpsc::Sender<Value>,
    events: tokio::sync::Mutex<mpsc::Receiver<Value>>,
}

#[derive(Deserialize)]
struct Registration {
    events: Option<Vec<String>>,
}

impl Extensions {
    /// Returns the new extension's identifier, or the type and the message of a refusal.
    pub(super) fn register(&self, body: &[u8]) -> Result<String, (&'static str, &'static str)> {
        let registration: Registration = serde_json::from_slice(body)
            .map_err(|_| ("InvalidRequestFormat", "Send an object with a list of events."))?;
        let events = registration.events.unwrap_or_default();
        if events.iter().any(|event| event != "INVOKE") {
            return Err((
                "Extension.InvalidEventType",
                "An internal extension can register only for INVOKE.",
            ));
        }
        let mut extensions = self.0.lock();
        if extensions.len() == EXTENSIONS_MAX {
            return Err(("Extension.TooManyExtensions", "A runtime can have ten extensions."));
        }
        let (id, (sender, receiver)) = (new_id(), mpsc::channel(EVENTS_MAX));
        let wants_invocations = !events.is_empty();
        extensions.push(Arc::new(Extension {
            id: id.clone(),
            wants_invocations,
            sender,
            events: receiver.into(),
        }));
        Ok(id)
    }

    pub(super) fn find(&self, id: &str) -> Option<Arc<Extension>> {
        self.0.lock().iter().find(|extension| extension.id == id).cloned()
    }

    pub(super) fn announce(&self, invocation: &Invocation) {
        for extension in self.0.lock().iter().filter(|extension| extension.wants_invocations) {
            _ = extension.sender.try_send(json!({
                "eventType": "INVOKE",
                "requestId": invocation.id,
                "deadlineMs": invocation.deadline.as_millisecond(),
                "invokedFunctionArn": invocation.function_arn,
                "tracing": { "type": "X-Amzn-Trace-Id", "value": invocation.trace_header },
            }));
        }
    }
}

impl Extension {
    /// Never returns for an extension without events.
    pub(super) async fn next_event(&self) -> Value {
        self.events.lock().await.recv().await.expect("the extension holds the sender")
    }
}
