//! When a failed push is repeated.

use std::time::{Duration, UNIX_EPOCH};

use cmq_topics::{BackoffFunction, Retry, RetryPhases};

const RETRY_AFTER_MAX: Duration = Duration::from_secs(3_600);

/// The delay after so many failed attempts, from 1. None: the retries are used up.
pub(super) fn delay(policy: Retry, attempts: u32) -> Option<Duration> {
    let retry = attempts.saturating_sub(1);
    let seconds = match policy {
        Retry::ExponentialDecay => (retry < 176).then_some(1 << retry.min(9)),
        Retry::Backoff => (retry < 3).then_some(20),
        Retry::Phases(phases) => (retry < phases.retries).then(|| phase_seconds(phases, retry)),
    };
    seconds.map(|seconds| Duration::from_secs(seconds.into()))
}

/// The delay before a retry, counted from 0, in the four phases of an SNS delivery policy.
fn phase_seconds(phases: RetryPhases, retry: u32) -> u32 {
    let backoff_start = phases.no_delay_retries.saturating_add(phases.min_delay_retries);
    let backoff_end = phases.retries.saturating_sub(phases.max_delay_retries);
    if retry < phases.no_delay_retries {
        return 0;
    }
    if retry < backoff_start {
        return phases.min_delay_seconds;
    }
    if retry >= backoff_end {
        return phases.max_delay_seconds;
    }
    let progress = f64::from(retry - backoff_start) / f64::from((backoff_end - backoff_start - 1).max(1));
    let (min, max) = (f64::from(phases.min_delay_seconds), f64::from(phases.max_delay_seconds));
    let seconds = match phases.backoff {
        BackoffFunction::Linear => min + (max - min) * progress,
        BackoffFunction::Arithmetic => min + (max - min) * progress * progress,
        BackoffFunction::Geometric | BackoffFunction::Exponential => min * (max / min).powf(progress),
    };
    seconds.round() as u32
}

/// Reads a `Retry-After` header: seconds, or a date. `now` is Unix time.
pub(super) fn parse_retry_after(header: &str, now: Duration) -> Option<Duration> {
    let delay = match header.parse() {
        Ok(seconds) => Duration::from_secs(seconds),
        Err(_) => httpdate::parse_http_date(header).ok()?.duration_since(UNIX_EPOCH + now).ok()?,
    };
    Some(delay.min(RETRY_AFTER_MAX))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn schedule(policy: Retry) -> Vec<u64> {
        (1..).map_while(|attempts| delay(policy, attempts)).map(|delay| delay.as_secs()).collect()
    }

    #[test]
    fn the_strategies_of_cmq_last_a_day_and_a_minute() {
        let decay = schedule(Retry::ExponentialDecay);
        assert_eq!(decay[..11], [1, 2, 4, 8, 16, 32, 64, 128, 256, 512, 512]);
        assert_eq!((decay.len(), decay.iter().sum()), (176, 86_015u64));
        assert_eq!(schedule(Retry::Backoff), [20; 3]);
    }

    #[test]
    fn an_sns_policy_goes_through_its_phases() {
        assert_eq!(schedule(Retry::Phases(RetryPhases::default())), [20; 3]);
        for (backoff, middle) in [
            (BackoffFunction::Linear, 26),
            (BackoffFunction::Arithmetic, 14),
            (BackoffFunction::Geometric, 10),
        ] {
            let phases = RetryPhases {
                min_delay_seconds: 2,
                max_delay_seconds: 50,
                retries: 7,
                no_delay_retries: 2,
                min_delay_retries: 1,
                max_delay_retries: 1,
                backoff,
            };
            assert_eq!(schedule(Retry::Phases(phases)), [0, 0, 2, 2, middle, 50, 50]);
        }
    }

    #[test]
    fn retry_after_is_bounded() {
        let seconds =
            |header| parse_retry_after(header, Duration::from_secs(10)).map(|delay| delay.as_secs());
        assert_eq!(
            ["7", "1000000000", "Thu, 01 Jan 1970 00:01:00 GMT", "1e9", "-1"].map(seconds),
            [Some(7), Some(3_600), Some(50), None, None]
        );
    }
}
