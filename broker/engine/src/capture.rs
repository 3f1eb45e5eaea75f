//! The rows of a state machine at one moment, for somebody who reads them bit by bit while the machine goes on.

use std::fmt;

use crate::row::RowKey;

/// Gives rows in the order of their keys.
///
/// Whoever captures them holds up the machine. Lanes, records and deduplication ids may be millions, so they are only shared then, and
/// become rows when they are read.
pub struct Capture(Box<dyn Iterator<Item = (RowKey, Vec<u8>)> + Send + Sync>);

impl Capture {
    pub(crate) fn new(rows: impl Iterator<Item = (RowKey, Vec<u8>)> + Send + Sync + 'static) -> Self {
        Self(Box::new(rows))
    }
}

impl From<Vec<(RowKey, Vec<u8>)>> for Capture {
    fn from(rows: Vec<(RowKey, Vec<u8>)>) -> Self {
        Self::new(rows.into_iter())
    }
}

impl Iterator for Capture {
    type Item = (RowKey, Vec<u8>);

    fn next(&mut self) -> Option<Self::Item> {
        self.0.next()
    }
}

impl fmt::Debug for Capture {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.debug_struct("Capture").finish_non_exhaustive()
    }
}
