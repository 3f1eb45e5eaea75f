//! The labels that link a declared queue to the two ends of a move, from engine version 6 on: its source, and the key that drains it.

use super::Labels;
use super::keys::{DRAIN_KEY, SOURCE, SOURCE_KEY};

impl Labels {
    /// Whether the brokers drain another queue into this one.
    pub fn has_source(&self) -> bool {
        self.source().is_some()
    }

    /// The source without its key, in the service's encoding.
    pub fn source(&self) -> Option<&str> {
        self.get(SOURCE)
    }

    /// The key for the source, in the service's encoding.
    pub fn source_key(&self) -> Option<&str> {
        self.get(SOURCE_KEY)
    }

    /// These labels with another source, or without one.
    #[must_use]
    pub fn with_source(&self, source: Option<&str>, key: Option<&str>) -> Self {
        self.with(&[(SOURCE.into(), source.map(Into::into)), (SOURCE_KEY.into(), key.map(Into::into))])
    }

    /// The key that drains the queue, in the service's encoding.
    pub fn drain_key(&self) -> Option<&str> {
        self.get(DRAIN_KEY)
    }

    /// These labels with another drain key, or without one.
    #[must_use]
    pub fn with_drain_key(&self, key: Option<&str>) -> Self {
        self.with(&[(DRAIN_KEY.into(), key.map(Into::into))])
    }

    /// These labels with the source and the drain key of others.
    #[must_use]
    pub fn with_links_of(&self, other: &Self) -> Self {
        self.with_source(other.source(), other.source_key()).with_drain_key(other.drain_key())
    }

    pub(super) fn without_links(&self) -> Self {
        self.with_links_of(&Self::default())
    }
}
