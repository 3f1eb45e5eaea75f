//! The attributes `ReplayPolicy`, which orders a replay of the topic's archive, and `ReplayStatus`.

use cmq_admin::access::Right;
use cmq_engine::catalogue::Labels;
use cmq_topics::envelope::timestamp;
use cmq_topics::{ReplaySpan, ReplayState, Subscription, SubscriptionKey, with_replay};
use serde::Deserialize;
use serde_json::json;
use time::OffsetDateTime;
use time::format_description::well_known::Rfc3339;

use crate::sns::labels::ATTRIBUTES;
use crate::sns::{Context, Error, parameters};

pub(super) const NAME: &str = "ReplayPolicy";

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase", deny_unknown_fields)]
struct ReplayPolicy {
    point_type: String,
    starting_point: String,
    ending_point: Option<String>,
}

/// Puts the policy and its order into the labels of a subscription, so that one write stores both.
pub(super) fn set(policy: &str, labels: &mut Labels) -> Result<(), Error> {
    let span = parse(policy)?;
    ATTRIBUTES.set(labels, NAME, span.map(|_| policy));
    if let Some(span) = span {
        *labels = with_replay(labels, span);
    }
    Ok(())
}

/// Does what [`set`] cannot: it stops a replay, or orders one for a declared subscription, whose labels no client changes.
pub(super) async fn enforce(
    context: &Context,
    topic: &str,
    key: SubscriptionKey<'_>,
    policy: &str,
) -> Result<(), Error> {
    // A call that changes nothing needs no further right.
    let subscription = context.service.needing(Right::View).topics().subscription(topic, key).await?;
    let topics = context.service.topics();
    match parse(policy)? {
        // Its manifest says that it gets new messages, and no declaration would undo this.
        Some(span) if subscription.owner.is_some() && span.ends_delivery => {
            return Err(Error::invalid(format_args!(
                "{NAME}: an EndingPoint would end delivery to a declared subscription; use replay.until in its manifest"
            )));
        }
        Some(span) if subscription.owner.is_some() => _ = topics.replay(topic, key, span).await?,
        None if subscription.replay_span().is_some() => topics.cancel_replay(topic, key).await?,
        _ => {}
    }
    Ok(())
}

pub(super) fn is_in_force(subscription: &Subscription, policy: &str) -> bool {
    parse(policy) == parse(&show(subscription).unwrap_or_default())
}

/// None: the policy stops the replay.
fn parse(policy: &str) -> Result<Option<ReplaySpan>, Error> {
    let Some(policy) = parameters::policy::<ReplayPolicy>(NAME, policy)? else { return Ok(None) };
    if policy.point_type != "Timestamp" {
        return Err(Error::invalid_value(NAME, &policy.point_type, "PointType must be Timestamp."));
    }
    let from_ms = unix_ms(&policy.starting_point)?;
    let until_ms = policy.ending_point.as_deref().map(unix_ms).transpose()?;
    Ok(Some(ReplaySpan { from_ms, until_ms, ends_delivery: until_ms.is_some() }))
}

fn unix_ms(point: &str) -> Result<u64, Error> {
    let time = OffsetDateTime::parse(point, &Rfc3339).ok();
    time.and_then(|time| (time.unix_timestamp_nanos() / 1_000_000).try_into().ok()).ok_or_else(|| {
        Error::invalid_value(NAME, point, "Must be a time with its zone, such as 2026-01-31T10:00:00Z.")
    })
}

/// The policy as a client last set it. A person's replay does not change it, or Terraform would order its own replay again.
pub(super) fn show(subscription: &Subscription) -> Option<String> {
    if subscription.owner.is_none() {
        return ATTRIBUTES.get(&subscription.labels, NAME).map(str::to_owned);
    }
    // A declared subscription stores no texts of clients.
    let span = subscription.replay_span()?;
    let mut policy = json!({"PointType": "Timestamp", "StartingPoint": timestamp(span.from_ms)});
    if let Some(until_ms) = span.until_ms {
        policy["EndingPoint"] = timestamp(until_ms).into();
    }
    Some(policy.to_string())
}

pub(super) fn status(subscription: &Subscription) -> Option<&'static str> {
    Some(match subscription.replay_status()?.state {
        ReplayState::Pending => "Pending",
        ReplayState::InProgress => "In progress",
        ReplayState::Completed => "Completed",
        ReplayState::Failed => "Failed",
    })
}
