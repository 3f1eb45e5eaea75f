//! The origin of a copy that was given up. It is one tag of its head: no protocol shows or sets the tags of a queue's message.

use cmq_admin::topics::CopyOrigin;
use cmq_engine::head::MessageHead;
use serde::{Deserialize, Serialize};

/// Begins the tag.
pub const MARK: char = '\0';

/// The origin, and what else a redrive needs and a queue may not keep.
#[derive(Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Stored {
    /// Which subscription gave the copy up, and why.
    pub origin: CopyOrigin,
    /// The label of the kind of the published message.
    pub kind: Box<str>,
    /// The tags of the publish, whose place in the head this one takes.
    pub tags: Vec<Box<str>>,
    /// The message group of the publish.
    pub group: Option<Box<str>>,
    /// The deduplication id of the publish.
    pub deduplication_id: Option<Box<str>>,
}

impl Stored {
    /// Reads the first tag of a head, and clears its tags. None: that tag is no origin, and the head stays as it is.
    pub fn take(head: &mut MessageHead) -> Option<Self> {
        let stored = serde_json::from_str(head.tags.first()?.strip_prefix(MARK)?).ok()?;
        head.tags.clear();
        Some(stored)
    }
}

/// Takes the origin out of the head of a parked copy or a dead letter.
pub fn take_origin(head: &mut MessageHead) -> Option<CopyOrigin> {
    Stored::take(head).map(|stored| stored.origin)
}
