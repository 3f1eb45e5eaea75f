//! The copies that subscriptions gave up: parked ones, and their dead letters.

use cmq_admin::topics::{CopiesDone, MessageList};
use cmq_service::operator::{MessageQuery, OperatorError, PAGE_MESSAGES_MAX};
use cmq_service::types::ServiceError;

use super::call::Call;
use super::error::ApiError;
use super::messages::{CONTAINS, GROUP, ID, SENT_BEFORE, read_query};
use super::query::{CURSOR, Parameter};
use super::topics::named;

pub(super) const SELECTION: &[Parameter] = &[ID, GROUP, CONTAINS, SENT_BEFORE, CURSOR];

pub(super) async fn list_parked(call: Call) -> Result<MessageList, ApiError> {
    let (query, order) = read_query(&call.query, call.shows_bodies())?;
    let subscription = named(&call).await?;
    Ok(call.service()?.parked_messages(&subscription, query, order).await?)
}

pub(super) async fn redrive_parked(call: Call) -> Result<CopiesDone, ApiError> {
    let (query, subscription) = (selection(&call)?, named(&call).await?);
    Ok(call.service()?.redrive_parked(&subscription, query).await?)
}

pub(super) async fn purge_parked(call: Call) -> Result<CopiesDone, ApiError> {
    let (query, subscription) = (selection(&call)?, named(&call).await?);
    Ok(call.service()?.purge_parked(&subscription, query).await?)
}

pub(super) async fn redrive_dead_letters(call: Call) -> Result<CopiesDone, ApiError> {
    let (query, subscription) = (selection(&call)?, named(&call).await?);
    let Some(queue) = &subscription.settings.dead_letter_queue else { return Ok(CopiesDone::default()) };
    match call.service()?.redrive_dead_copies(queue, Some(&subscription), query).await {
        // A subscription may name a dead-letter queue that does not exist yet.
        Err(OperatorError::Service(ServiceError::QueueMissing(_))) => Ok(CopiesDone::default()),
        done => Ok(done?),
    }
}

pub(super) async fn redrive_queue(call: Call) -> Result<CopiesDone, ApiError> {
    Ok(call.service()?.redrive_dead_copies(call.path("queue"), None, selection(&call)?).await?)
}

fn selection(call: &Call) -> Result<MessageQuery, ApiError> {
    // Ignoring a filter in the body would purge every copy.
    if !call.body.is_empty() {
        return Err(ApiError::body("this call takes no body", "filters as parameters of the URL"));
    }
    Ok(MessageQuery { limit: PAGE_MESSAGES_MAX, ..read_query(&call.query, call.shows_bodies())?.0 })
}
