//! Reads and writes the JSON form.

mod reader;

use serde::Serialize;

use super::action::{Action, Call};
use super::error::Error;
use crate::escape;

/// Enough for the response to a send.
const FIRST_CAPACITY: usize = 256;

/// Reads what an action is asked with.
///
/// # Errors
/// It is no object, or a member is of another type.
pub(super) fn call(action: Action, json: &[u8]) -> Result<Call, Error> {
    quick_call(action, json)
        .map_or_else(|| Call::read(action, &mut serde_json::Deserializer::from_slice(json)), Ok)
}

/// None: serde_json must read it.
pub(super) fn quick_call(action: Action, json: &[u8]) -> Option<Call> {
    match action {
        Action::SendMessage => reader::read(json).map(Call::SendMessage),
        Action::SendMessageBatch => reader::read(json).map(Call::SendMessageBatch),
        Action::ReceiveMessage => reader::read(json).map(Call::ReceiveMessage),
        Action::DeleteMessage => reader::read(json).map(Call::DeleteMessage),
        Action::DeleteMessageBatch => reader::read(json).map(Call::DeleteMessageBatch),
        _ => None,
    }
}

pub(super) fn json(value: &impl Serialize) -> Vec<u8> {
    let mut out = Writer::with_capacity(FIRST_CAPACITY);
    out.value(value);
    out.into_bytes()
}

/// Writes JSON piece by piece, for a response in which serde_json would look for escapes in dozens of strings that have none.
pub(super) struct Writer(Vec<u8>);

impl Writer {
    pub(super) fn with_capacity(bytes: usize) -> Self {
        Self(Vec::with_capacity(bytes))
    }

    /// Appends text as it is.
    #[inline]
    pub(super) fn raw(&mut self, json: &str) -> &mut Self {
        self.0.extend_from_slice(json.as_bytes());
        self
    }

    pub(super) fn value(&mut self, value: &(impl Serialize + ?Sized)) -> &mut Self {
        serde_json::to_writer(&mut self.0, value).expect("memory takes every write, and every key is text");
        self
    }

    /// Appends a long string. That is faster than [`Self::value`] where quotes are frequent.
    pub(super) fn long_text(&mut self, text: &str) -> &mut Self {
        escape::json(text.as_bytes(), &mut self.raw("\"").0);
        self.raw("\"")
    }

    /// Appends each item, with commas between them.
    pub(super) fn each<T>(&mut self, items: &[T], write: impl Fn(&mut Self, &T)) -> &mut Self {
        for (at, item) in items.iter().enumerate() {
            if at > 0 {
                self.raw(",");
            }
            write(self, item);
        }
        self
    }

    pub(super) fn into_bytes(self) -> Vec<u8> {
        self.0
    }
}
