//! Counting, ordering and stopping the replay of an archive. Its progress is a part of the subscription's status.

use cmq_admin::people::Role;
use cmq_admin::topics::{ReplaySpan, SubscriptionStatus};
use cmq_admin::triage::{ReplayCount, ReplayCountStep};
use cmq_topics::SubscriptionKey;

use crate::admin::frame::Need::{Change, Read};
use crate::admin::frame::{ApiError, Call, Route};
use crate::admin::messages::UNIX_MS_MIN;

const SPAN_FORM: &str = r#"{"fromMs": Unix time in milliseconds, "untilMs"}"#;

pub(in crate::admin) fn routes() -> Vec<Route> {
    vec![
        Route::new("POST /topics/{topic}/subscriptions/{name}/replay/count", "countReplay", Read, count)
            .shows_content()
            .for_teams()
            .walks()
            .body::<ReplayCountStep>()
            .about(
                "Count the messages that a replay would deliver. Each call does one step: repeat it with \
                 the response's `cursor`, until that is null.",
            ),
        Route::new("POST /topics/{topic}/subscriptions/{name}/replay", "startReplay", Change, start)
            .role(Role::Operate)
            .for_teams()
            .body::<ReplaySpan>()
            .about(
                "Deliver the archived messages of a span again, in the background. They pass the \
                 subscription's filter. It replaces a running replay. A start before the oldest message \
                 that the subscription may get moves there. `getSubscription` shows the span in force and \
                 the progress, in `replay`.",
            ),
        Route::new("DELETE /topics/{topic}/subscriptions/{name}/replay", "stopReplay", Change, stop)
            .role(Role::Operate)
            .for_teams()
            .about(
                "Stop a replay, or dismiss one that has ended. A subscription whose replay had the \
                 `EndingPoint` of SNS gets new messages again.",
            ),
    ]
}

async fn count(call: Call) -> Result<ReplayCount, ApiError> {
    let ReplayCountStep { span, cursor } = call.json(&format!(r#"{{"span": {SPAN_FORM}, "cursor"}}"#))?;
    let topics = call.service()?.topics();
    let step = topics.count_replay(call.path("topic"), key(&call), checked(span)?, cursor.as_deref()).await?;
    Ok(ReplayCount { span: step.span, found: step.matched, searched: step.looked_at, cursor: step.cursor })
}

async fn start(call: Call) -> Result<SubscriptionStatus, ApiError> {
    let span = checked(call.json(SPAN_FORM)?)?;
    call.service()?.topics().replay(call.path("topic"), key(&call), span).await?;
    super::subscription(call).await
}

async fn stop(call: Call) -> Result<SubscriptionStatus, ApiError> {
    call.service()?.topics().cancel_replay(call.path("topic"), key(&call)).await?;
    super::subscription(call).await
}

fn key(call: &Call) -> SubscriptionKey<'_> {
    SubscriptionKey::Name(call.path("name"))
}

/// Refuses what the service would take, but the caller hardly means.
pub(super) fn checked(span: ReplaySpan) -> Result<ReplaySpan, ApiError> {
    // A start in seconds would replay the whole archive.
    if span.until_ms.into_iter().chain([span.from_ms]).any(|time| (1..UNIX_MS_MIN).contains(&time)) {
        let allowed = "Unix time in milliseconds, or a fromMs of 0 for the whole archive";
        return Err(ApiError::body("a time of the replay is too small", allowed));
    }
    if span.ends_delivery {
        return Err(ApiError::body("only SNS clients can set endsDelivery", SPAN_FORM));
    }
    Ok(span)
}
