//! The archive of a Topic and the replay of a Subscription, between the forms of the resources and of the broker. Pure.

use cmq_admin::topics::{self as admin, ReplaySpan, ReplayState};
use cmq_crds::subscription::{Replay, ReplayStatus};
use cmq_crds::topic::ArchiveStatus;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;

use super::status::{Report, printable, whole_seconds};
use crate::coarse::two_digits;

pub(super) fn span(replay: &Replay) -> ReplaySpan {
    let unix_ms = |time: &Time| u64::try_from(time.0.as_millisecond()).unwrap_or_default();
    ReplaySpan {
        from_ms: unix_ms(&replay.from),
        until_ms: replay.until.as_ref().map(unix_ms),
        ends_delivery: false,
    }
}

/// The beginning moves with the clock, and each write of a status causes another reconcile. So it is rounded up to a minute.
pub(super) fn archive_status(reported: admin::ArchiveStatus) -> ArchiveStatus {
    ArchiveStatus {
        beginning: whole_seconds(reported.beginning_ms.next_multiple_of(60_000)),
        messages: two_digits(reported.messages),
        bytes: two_digits(reported.bytes),
    }
}

pub(super) fn replay_status(reported: &admin::ReplayStatus) -> ReplayStatus {
    let state = match reported.state {
        ReplayState::Pending => "Pending",
        ReplayState::InProgress => "InProgress",
        ReplayState::Completed => "Completed",
        ReplayState::Failed => "Failed",
    };
    ReplayStatus {
        state: state.into(),
        from: whole_seconds(reported.span.from_ms),
        until: reported.span.until_ms.and_then(whole_seconds),
        reached: reported.reached_ms.and_then(whole_seconds),
        failure: reported.failure.as_deref().map(printable),
    }
}

/// Gives a running replay the progress of the last poll. With that of each declaration, each write of the status would cause the next.
pub(super) fn with_polled_progress(
    mut row: admin::SubscriptionStatus,
    polled: &Report,
) -> admin::SubscriptionStatus {
    if let Some(replay) = row.replay.as_mut().filter(|replay| replay.state == ReplayState::InProgress) {
        let earlier = if let Report::Row(polled) = polled { polled.replay.as_ref() } else { None };
        replay.reached_ms = earlier.filter(|it| it.span == replay.span).and_then(|it| it.reached_ms);
    }
    row
}

#[cfg(test)]
mod tests {
    use serde_json::{from_value, json};

    use super::*;

    #[test]
    fn a_span_has_offsets_and_fractions_and_begins_no_earlier_than_1970() {
        let replay = json!({ "from": "1960-01-01T00:00:00Z", "until": "1970-01-01T01:00:02.5+01:00" });
        let expected = ReplaySpan { from_ms: 0, until_ms: Some(2_500), ends_delivery: false };
        assert_eq!(span(&from_value(replay).unwrap()), expected);
    }
}
