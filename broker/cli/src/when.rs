//! Times as users write them: an age, a time, or a length.

use anyhow::{Context, Result};
use jiff::{Span, SpanRelativeTo, Timestamp};

#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) enum When {
    UnixMs(u64),
    SecondsAgo(u64),
}

impl When {
    pub(crate) fn parse(text: &str) -> Result<Self> {
        let time = || text.parse::<Timestamp>().ok()?.as_millisecond().try_into().ok().map(Self::UnixMs);
        time()
            .or_else(|| seconds_of_span(text).map(Self::SecondsAgo))
            .context("expected an age such as 10m, or a time with an offset such as 2030-01-31T03:00:00Z")
    }

    /// An age counts from `now_ms`, which is the broker's time.
    pub(crate) fn unix_ms(self, now_ms: u64) -> u64 {
        match self {
            Self::UnixMs(time) => time,
            Self::SecondsAgo(age) => now_ms.saturating_sub(age.saturating_mul(1_000)),
        }
    }
}

/// The seconds of a length such as `7d`.
pub(crate) fn parse_length(text: &str) -> Result<u32> {
    let seconds = seconds_of_span(text).and_then(|seconds| seconds.try_into().ok());
    seconds.context("expected a length such as 12h or 7d")
}

fn seconds_of_span(text: &str) -> Option<u64> {
    // `14:00:00` parses as a span, but the user means a time of day.
    let span = text.parse::<Span>().ok().filter(|_| !text.contains(':'))?;
    Some(span.to_duration(SpanRelativeTo::days_are_24_hours()).ok()?.as_secs().unsigned_abs())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_unambiguous_times_are_accepted() {
        assert_eq!(When::parse("1h30m").unwrap(), When::SecondsAgo(5_400));
        assert_eq!(When::parse("2d").unwrap(), When::SecondsAgo(172_800));
        assert_eq!(When::parse("1970-01-01T03:00:00+02:00").unwrap(), When::UnixMs(3_600_000));
        for text in ["", "600", "14:00:00", "1 month", "2030-01-31T03:00:00", "1969-01-01T00:00:00Z"] {
            assert!(When::parse(text).is_err(), "{text}");
        }
    }
}
