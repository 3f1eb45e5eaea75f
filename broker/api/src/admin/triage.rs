//! Blocked groups, dead letters by cause, and the repair of one message.

use cmq_admin::triage::{BlockedGroups, DeadLetterGroups, Replaced, Replacement};

use super::call::Call;
use super::error::ApiError;
use super::messages::named;
use super::traffic::{content, invalid};

pub(super) async fn blocked_groups(call: Call) -> Result<BlockedGroups, ApiError> {
    Ok(call.service()?.blocked_groups(call.path("queue"), call.query.limit()).await?)
}

pub(super) async fn dead_letter_groups(call: Call) -> Result<DeadLetterGroups, ApiError> {
    let mut report = call.service()?.dead_letter_groups(call.path("queue")).await?;
    if !call.shows_bodies() {
        // Lists show the origin of a copy only with its body.
        report.groups.iter_mut().for_each(|group| group.last_error = None);
    }
    Ok(report)
}

pub(super) async fn replace(call: Call) -> Result<Replaced, ApiError> {
    if !call.shows_bodies() {
        return Err(ApiError::bodies_off());
    }
    let Replacement { body, attributes, to } = call.json(r#"{"body": {"text": …}, "attributes", "to"}"#)?;
    let body = content::body(body).map_err(invalid)?;
    let attributes = attributes.map(content::attributes).transpose().map_err(invalid)?;
    Ok(call
        .service()?
        .replace_message(call.path("queue"), named(&call)?, body, attributes, to.as_deref())
        .await?)
}
