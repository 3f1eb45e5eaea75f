//! Which queues and topics a call has looked up, for the audit log.
//!
//! Parameters would not tell: a request can name a queue that its action ignores.

use std::fmt;
use std::sync::{Arc, Mutex, PoisonError};

use crate::Service;
use crate::types::NAME_BYTES_MAX;

/// A queue or topic by its name on the wire. Displayed as `queue/orders`.
#[derive(Clone, Copy, Debug)]
pub enum Object<'a> {
    /// A queue.
    Queue(&'a str),
    /// A topic.
    Topic(&'a str),
}

impl fmt::Display for Object<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        // The name comes from a request, and may have any length.
        match self {
            Self::Queue(name) => write!(f, "queue/{name:.NAME_BYTES_MAX$}"),
            Self::Topic(name) => write!(f, "topic/{name:.NAME_BYTES_MAX$}"),
        }
    }
}

/// The objects of one call, in the order of their first lookup. Clones share them.
#[derive(Clone, Debug, Default)]
pub struct Trail(Arc<Mutex<Vec<String>>>);

impl Trail {
    /// Removes and returns the objects.
    pub fn take(&self) -> Vec<String> {
        std::mem::take(&mut self.0.lock().unwrap_or_else(PoisonError::into_inner))
    }
}

impl Service {
    /// The same service, which adds its lookups to `trail`.
    #[must_use]
    pub fn with_trail(&self, trail: Trail) -> Self {
        Self { trail: Some(trail), ..self.clone() }
    }

    pub(crate) fn add_to_trail(&self, object: Object<'_>) {
        let Some(trail) = &self.trail else { return };
        let (mut objects, object) =
            (trail.0.lock().unwrap_or_else(PoisonError::into_inner), object.to_string());
        if !objects.contains(&object) {
            objects.push(object);
        }
    }
}
