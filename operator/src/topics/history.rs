//! The archive of a Topic and the replay of a Subscription, between the forms of the resources and of the broker. Pure.

use cmq_admin::topics::{self as admin, Archive, ReplaySpan, ReplayState, TopicRow, shortens_archive};
use cmq_crds::subscription::{Replay, ReplayStatus};
use cmq_crds::topic::{ArchiveStatus, Topic};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;

use super::status::{Report, printable, whole_seconds};
use crate::coarse::two_digits;
use crate::consent::{self, ARCHIVE, InForce};

pub(super) fn span(replay: &Replay) -> ReplaySpan {
    let unix_ms = |time: &Time| u64::try_from(time.0.as_millisecond()).unwrap_or_default();
    ReplaySpan {
        from_ms: unix_ms(&replay.from),
        until_ms: replay.until.as_ref().map(unix_ms),
        ends_delivery: false,
    }
}

/// The beginning moves with the clock, and each write of a status causes another reconcile. So it is rounded up to a minute.
pub(super) fn archive_status(row: &TopicRow) -> Option<ArchiveStatus> {
    let (archive, reported) = row.archive.zip(row.archived)?;
    Some(ArchiveStatus {
        beginning: whole_seconds(reported.beginning_ms.next_multiple_of(60_000)),
        messages: two_digits(reported.messages),
        bytes: two_digits(reported.bytes),
        retention_seconds: archive.retention_seconds,
        max_bytes: archive.max_bytes,
    })
}

/// Whether the broker may let the archive keep less. Only it knows what the topic has from a client, a former object or a backup.
///
/// The review uses a consent up at once. So one that it has used on the spec holds until the broker has accepted that spec.
pub(super) fn may_shorten_archive(topic: &InForce<Topic>) -> bool {
    let accepted = topic.status.as_ref().and_then(|status| status.archive.as_ref());
    let accepted =
        accepted.map(|it| Archive { max_bytes: it.max_bytes, ..Archive::keeping(it.retention_seconds) });
    let is_under_way = consent::is_named(&**topic, ARCHIVE) && shortens_archive(accepted, topic.spec.archive);
    topic.consents_to(ARCHIVE) || is_under_way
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
    use cmq_crds::annotation::ALLOW_REMOVAL;
    use serde_json::{Value, from_value, json};

    use super::*;

    fn topic(seconds: u32, annotation: &str) -> Value {
        json!({
            "apiVersion": "cmq.dev/v1alpha1",
            "kind": "Topic",
            "metadata": { "name": "a", "annotations": { ALLOW_REMOVAL: annotation } },
            "spec": { "brokerRef": { "name": "bus" }, "archive": { "retentionSeconds": seconds } },
            "status": {},
        })
    }

    /// Whether a reconcile sends the consent. It leaves its record in the status.
    fn sends_consent(object: &mut Value) -> bool {
        let review = consent::review("Topic", object, &Value::Null);
        let topic: InForce<Topic> = InForce::new(from_value(object.clone()).unwrap(), review);
        object["status"]["accepted"] = json!(topic.accepted());
        may_shorten_archive(&topic)
    }

    fn broker_accepts(object: &mut Value) {
        object["status"]["arn"] = "arn".into();
        object["status"]["archive"] = object["spec"]["archive"].clone();
        object["status"]["conditions"] = json!([]);
    }

    #[test]
    fn a_consent_reaches_the_broker_until_that_has_accepted_the_shorter_archive() {
        let mut old = topic(600, "");
        assert!(!sends_consent(&mut old));
        broker_accepts(&mut old);
        let mut new = topic(60, ARCHIVE);
        new["status"] = old["status"].take();
        assert_eq!([sends_consent(&mut new), sends_consent(&mut new)], [true, true]);
        broker_accepts(&mut new);
        assert!(!sends_consent(&mut new));
    }

    #[test]
    fn a_consent_to_take_a_longer_archive_over_counts_once() {
        let mut object = topic(60, ARCHIVE);
        assert_eq!([sends_consent(&mut object), sends_consent(&mut object)], [true, true]);
        broker_accepts(&mut object);
        assert!(!sends_consent(&mut object));

        // A restore brings a longer archive back, and the annotation is set anew.
        object["status"]["conditions"] = json!([{
            "type": "Stalled", "status": "True", "reason": "ConsentRequired", "message": "",
            "lastTransitionTime": "1970-01-01T00:00:00Z",
        }]);
        for annotation in ["", ARCHIVE] {
            object["metadata"]["annotations"][ALLOW_REMOVAL] = annotation.into();
            assert_eq!(sends_consent(&mut object), annotation == ARCHIVE);
        }
        broker_accepts(&mut object);
        assert!(!sends_consent(&mut object));
    }

    #[test]
    fn a_span_has_offsets_and_fractions_and_begins_no_earlier_than_1970() {
        let replay = json!({ "from": "1960-01-01T00:00:00Z", "until": "1970-01-01T01:00:02.5+01:00" });
        let expected = ReplaySpan { from_ms: 0, until_ms: Some(2_500), ends_delivery: false };
        assert_eq!(span(&from_value(replay).unwrap()), expected);
    }
}
