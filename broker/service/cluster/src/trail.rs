//! Which queues and topics a call has looked up, for the audit log.
//!
//! Parameters would not tell: a request can name a queue that its action ignores.

use std::fmt;
use std::sync::Arc;

use cmq_admin::topics::Target;
use cmq_engine::attributes::QueueId;
use parking_lot::{Mutex, MutexGuard};

use crate::Caller;
use crate::types::NAME_BYTES_MAX;

/// Objects that one line of the audit log names. Only declarations have more.
///
/// Beyond it: the list of objects in a line of the audit log ends with `…`.
const OBJECTS_MAX: usize = 256;
/// A scheme, a host name and a port.
const ORIGIN_CHARS_MAX: usize = 8 + 253 + 6;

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
pub struct Trail(Arc<Mutex<Notes>>);

/// What the clones of a [`Trail`] share.
#[derive(Debug, Default)]
struct Notes {
    objects: Vec<String>,
    has_refusal: bool,
}

impl Trail {
    /// Adds an object, such as `queue/orders`, unless it is there. `…` stands for all beyond the first 256.
    pub fn add(&self, object: impl fmt::Display) {
        let (object, objects) = (object.to_string(), &mut self.lock().objects);
        if objects.len() <= OBJECTS_MAX && !objects.contains(&object) {
            objects.push(if objects.len() < OBJECTS_MAX { object } else { "…".into() });
        }
    }

    /// Removes and returns the objects.
    pub fn take(&self) -> Vec<String> {
        std::mem::take(&mut self.lock().objects)
    }

    /// Whether [`Caller::note_refusal`] was called.
    pub fn has_refusal(&self) -> bool {
        self.lock().has_refusal
    }

    fn lock(&self) -> MutexGuard<'_, Notes> {
        self.0.lock()
    }
}

impl Caller {
    /// Notes that some or all of the call was refused, although its response has the status of a success.
    pub fn note_refusal(&self) {
        if let Some(trail) = &self.trail {
            trail.lock().has_refusal = true;
        }
    }

    /// Adds the queues to which a redrive without a destination sends dead letters.
    pub fn add_sources_to_trail(&self, dead_letter_queue: QueueId) {
        let Some(trail) = &self.trail else { return };
        for source in
            self.directory.page_after(None, OBJECTS_MAX, |queue| queue.is_source_of(dead_letter_queue)).0
        {
            trail.add(Object::Queue(&source.name));
        }
    }

    /// As [`Trail::add`]. It does nothing for a call without a trail.
    pub fn add_to_trail(&self, object: impl fmt::Display) {
        if let Some(trail) = &self.trail {
            trail.add(object);
        }
    }

    /// Adds where a subscription sends its copies. No lookup would, since its queues need not exist yet.
    pub fn add_destinations_to_trail(&self, target: &Target, dead_letter_queue: Option<&str>) {
        match target {
            Target::Queue(name) => self.add_to_trail(Object::Queue(name)),
            Target::Http(http) => {
                self.add_to_trail(format_args!("endpoint/{:.ORIGIN_CHARS_MAX$}", origin(&http.url)))
            }
        }
        if let Some(name) = dead_letter_queue {
            self.add_to_trail(Object::Queue(name));
        }
    }
}

/// A URL without user, path and query, each of which may hold a credential.
fn origin(url: &str) -> String {
    let (scheme, rest) =
        url.split_once("://").filter(|(scheme, _)| matches!(*scheme, "http" | "https")).unwrap_or_default();
    let authority = rest.split(['/', '?', '#']).next().unwrap_or_default();
    format!("{scheme}://{}", authority.rsplit('@').next().unwrap_or_default())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_origin_has_no_credential() {
        for rest in ["a.test:81/secret", "a.test:81?secret@b", "me:secret@a.test:81", "a.test:81#secret"] {
            assert_eq!(origin(&format!("https://{rest}")), "https://a.test:81");
        }
    }
}
