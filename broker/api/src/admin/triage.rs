//! Blocked groups, dead letters by cause, and the repair of one message.

use cmq_admin::people::Role;
use cmq_admin::triage::{BlockedGroups, DeadLetterGroups, Replaced, Replacement};

use super::frame::Need::{Change, Read};
use super::frame::{ApiError, Call, LIMIT, Route};
use super::messages::named;
use super::traffic::{content, invalid};

pub(super) fn routes() -> Vec<Route> {
    vec![
        Route::new("GET /queues/{queue}/blocked-groups", "listBlockedGroups", Read, blocked_groups)
            .for_teams()
            .query(&[LIMIT])
            .about(
                "List the groups of a FIFO queue that wait for one message. A group is `stuck` if that \
                 message was received at least twice, or a consumer has had it for more than a minute. \
                 `blockedMessages` counts only ready messages.",
            ),
        Route::new("GET /queues/{queue}/dead-letters", "groupDeadLetters", Read, dead_letter_groups)
            .shows_content()
            .for_teams()
            .walks()
            .about("Count dead letters by source and cause."),
        Route::new("POST /queues/{queue}/messages/{ref}/replace", "replaceMessage", Change, replace)
            .role(Role::Operate)
            .for_teams()
            .walks()
            .large_body::<Replacement>()
            .about(
                "Replace a ready message by an edited one. A failure may leave both, but never neither. \
                 The edit gets a new id, and goes to the queue in `to`, to the source of a dead letter, \
                 or else to the end of its own queue. If a consumer receives the original meanwhile, it \
                 keeps it, and the response has a `warning`.",
            ),
    ]
}

async fn blocked_groups(call: Call) -> Result<BlockedGroups, ApiError> {
    Ok(call.service()?.triage().blocked_groups(call.path("queue"), call.query.limit()).await?)
}

async fn dead_letter_groups(call: Call) -> Result<DeadLetterGroups, ApiError> {
    let mut report = call.service()?.triage().dead_letter_groups(call.path("queue")).await?;
    if !call.shows_bodies() {
        // Lists show the origin of a copy only with its body.
        report.groups.iter_mut().for_each(|group| group.last_error = None);
    }
    Ok(report)
}

async fn replace(call: Call) -> Result<Replaced, ApiError> {
    if !call.shows_bodies() {
        return Err(ApiError::bodies_off());
    }
    let Replacement { body, attributes, to } = call.json(r#"{"body": {"text": …}, "attributes", "to"}"#)?;
    let body = content::body(body).map_err(invalid)?;
    let attributes = attributes.map(content::attributes).transpose().map_err(invalid)?;
    Ok(call
        .service()?
        .triage()
        .replace_message(call.path("queue"), named(&call)?, body, attributes, to.as_deref())
        .await?)
}
