//! How many bytes the header rows of a log take on disk, in a few numbers. Bodies do not count: they go when their message is
//! finished, whoever is behind.

use cmq_engine::codec::{DecodeError, Reader, Writer};

/// Spans in a log that is as long as it may be.
const SPANS: u64 = 32;

/// A run of entries that ends at the index `last`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Span {
    last: u64,
    bytes: u64,
}

/// The spans of a log, oldest first. One that is cut off in part counts as a whole.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Spans(Vec<Span>);

impl Spans {
    /// The entries behind `after`, up to `last`, have added so many bytes to a log that should have `bytes_max` at most.
    pub(super) fn add(&mut self, after: u64, last: u64, bytes: u64, bytes_max: u64) {
        let full = bytes_max.max(self.bytes_after(0)) / SPANS;
        // A backup holds up checkpoints. As one span, all entries of that time would have to go together, also the newest. Their sizes
        // are taken to be equal.
        let parts = (bytes / full.max(1)).min(last - after).max(1);
        let mut added = 0;
        for part in parts.saturating_sub(SPANS).max(1)..=parts {
            let share = |whole: u64| (u128::from(whole) * u128::from(part) / u128::from(parts)) as u64;
            let open = self.0.pop_if(|span| span.bytes < full).map_or(0, |span| span.bytes);
            self.0.push(Span { last: after + share(last - after), bytes: open + share(bytes) - added });
            added = share(bytes);
        }
    }

    /// The entries up to this one are gone.
    pub(super) fn truncate(&mut self, index: u64) {
        self.0.retain(|span| span.last > index);
    }

    pub(crate) fn bytes_after(&self, index: u64) -> u64 {
        self.0.iter().filter(|span| span.last > index).map(|span| span.bytes).sum()
    }

    /// The entry up to which all have to go, so that at most so many bytes stay.
    pub(crate) fn floor(&self, bytes_max: u64) -> u64 {
        let mut sum = 0;
        let too_many = self.0.iter().rfind(|span| {
            sum += span.bytes;
            sum > bytes_max
        });
        too_many.map_or(0, |span| span.last)
    }

    pub(super) fn encode(&self, out: &mut Writer) {
        out.int(self.0.len() as u64);
        self.0.iter().for_each(|Span { last, bytes }| _ = out.int(*last).int(*bytes));
    }

    pub(super) fn decode(from: &mut Reader<'_>, count_max: usize) -> Result<Self, DecodeError> {
        from.list(count_max, |from| Ok(Span { last: from.int()?, bytes: from.int()? })).map(Self)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_newest_entries_stay_however_long_a_backup_took() {
        let mut spans = Spans::default();
        spans.add(0, 100_000, 33 << 20, 1 << 20);
        assert_eq!((spans.floor(1 << 20), spans.bytes_after(0)), (96_969, 33 << 20));
    }
}
