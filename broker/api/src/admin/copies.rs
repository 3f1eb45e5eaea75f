//! Parked copies and dead letters, which are redriven or purged a step at a time.

use std::time::Duration;

use cmq_admin::MessageList;
use cmq_admin::people::Role;
use cmq_admin::topics::CopiesDone;
use cmq_cluster::types::ServiceError;
use cmq_cluster::walk::TriageError;
use cmq_engine::limits::TAKE_MESSAGES_MAX;
use cmq_triage::Selection;
use tokio::time::Instant;

use super::frame::Need::{Change, Read};
use super::frame::{ApiError, CURSOR, Call, Parameter, Route, TEXT_MAX, Values};
use super::messages::{
    self, ATTRIBUTE, CAUSE, CONTAINS, GROUP, ID, MIN_RECEIVES, SEARCH, SENT_AFTER, SENT_BEFORE, SOURCE,
    STATE, read_query,
};
use super::operations::RATE;
use super::topics::named;

const TO: Parameter =
    Parameter::new("to", Values::Text(TEXT_MAX), "A queue. Default: each goes to its source.");
const TARGET_AND_SELECTION: &[Parameter] = &[
    TO,
    ID,
    GROUP,
    CONTAINS,
    SEARCH,
    ATTRIBUTE,
    SOURCE,
    CAUSE,
    STATE,
    MIN_RECEIVES,
    SENT_AFTER,
    SENT_BEFORE,
    CURSOR,
    RATE,
];
const SELECTION: &[Parameter] = TARGET_AND_SELECTION.split_at(1).1;

pub(super) fn routes() -> Vec<Route> {
    vec![
        Route::new("POST /queues/{queue}/dead-letters/redrive", "redriveSelected", Change, redrive_selected)
            .role(Role::Operate)
            .for_teams()
            .walks()
            .query(TARGET_AND_SELECTION)
            .about(
                "Send chosen dead letters back. Repeat the call as for `redriveParked`. It moves only \
                 ready messages. Those of a FIFO group keep their order; if one is in flight, the rest of \
                 its group stays, and `kept` is above 0.",
            ),
        Route::new("GET /topics/{topic}/subscriptions/{name}/parked", "listParked", Read, list_parked)
            .shows_content()
            .for_teams()
            .walks()
            .query(messages::LIST)
            .about("List the parked copies."),
        Route::new(
            "POST /topics/{topic}/subscriptions/{name}/parked/redrive",
            "redriveParked",
            Change,
            redrive_parked,
        )
        .role(Role::Operate)
        .for_teams()
        .walks()
        .query(SELECTION)
        .about(
            "Send parked copies again, to this subscriber alone. Each call does one step: repeat it \
             with the response's `cursor`, and its `sentBeforeMs` as `sent_before`, until the cursor \
             is null.",
        ),
        Route::new(
            "POST /topics/{topic}/subscriptions/{name}/parked/purge",
            "purgeParked",
            Change,
            purge_parked,
        )
        .role(Role::Operate)
        .for_teams()
        .walks()
        .query(SELECTION)
        .about("Move parked copies to the trash. Repeat the call as for `redriveParked`."),
        Route::new(
            "POST /topics/{topic}/subscriptions/{name}/dead-letters/redrive",
            "redriveDeadLetters",
            Change,
            redrive_dead_letters,
        )
        .role(Role::Operate)
        .for_teams()
        .walks()
        .query(SELECTION)
        .about("Send a subscription's dead letters again. Repeat the call as for `redriveParked`."),
        Route::new("POST /queues/{queue}/copies/redrive", "redriveCopies", Change, redrive_queue)
            .role(Role::Operate)
            .for_teams()
            .walks()
            .query(SELECTION)
            .about("Send dead letters back to their subscriptions. Repeat the call as for `redriveParked`."),
    ]
}

async fn list_parked(call: Call) -> Result<MessageList, ApiError> {
    let (query, order) = read_query(&call.query, call.shows_bodies())?;
    let subscription = named(&call).await?;
    Ok(call.service()?.triage().parked_messages(&subscription, query, order).await?)
}

async fn redrive_parked(call: Call) -> Result<CopiesDone, ApiError> {
    let (query, subscription) = (selection(&call)?, named(&call).await?);
    Ok(paced(&call, call.service()?.triage().redrive_parked(&subscription, query)).await?)
}

async fn purge_parked(call: Call) -> Result<CopiesDone, ApiError> {
    let (query, subscription) = (selection(&call)?, named(&call).await?);
    Ok(paced(&call, call.service()?.triage().purge_parked(&subscription, query)).await?)
}

async fn redrive_dead_letters(call: Call) -> Result<CopiesDone, ApiError> {
    let (query, subscription) = (selection(&call)?, named(&call).await?);
    let Some(queue) = &subscription.settings.dead_letter_queue else { return Ok(CopiesDone::default()) };
    match paced(&call, call.service()?.triage().redrive_dead_copies(queue, Some(&subscription), query)).await
    {
        // A subscription may name a dead-letter queue that does not exist yet.
        Err(TriageError::Service(ServiceError::QueueMissing(_))) => Ok(CopiesDone::default()),
        done => Ok(done?),
    }
}

async fn redrive_queue(call: Call) -> Result<CopiesDone, ApiError> {
    Ok(paced(
        &call,
        call.service()?.triage().redrive_dead_copies(call.path("queue"), None, selection(&call)?),
    )
    .await?)
}

async fn redrive_selected(call: Call) -> Result<CopiesDone, ApiError> {
    let step = call.service()?.triage().redrive_selected(
        call.path("queue"),
        call.query.get(TO.name),
        selection(&call)?,
    );
    Ok(paced(&call, step).await?)
}

/// Holds back the response of a step, so that a caller who goes on at once keeps the rate.
async fn paced(
    call: &Call,
    step: impl Future<Output = Result<CopiesDone, TriageError>>,
) -> Result<CopiesDone, TriageError> {
    let (begun, progress) = (Instant::now(), step.await?);
    if let Some(rate) = call.query.number(RATE.name) {
        call.respond_at.get_or_init(|| begun + Duration::from_secs(progress.done) / rate as u32);
    }
    Ok(progress)
}

fn selection(call: &Call) -> Result<Selection, ApiError> {
    // Ignoring a filter in the body would purge every copy.
    if !call.body.is_empty() {
        return Err(ApiError::body("this call takes no body", "filters as parameters of the URL"));
    }
    let (mut selection, _) = read_query(&call.query, call.shows_bodies())?;
    selection.query.limit = call.query.number(RATE.name).map_or(TAKE_MESSAGES_MAX, |rate| rate as usize);
    Ok(selection)
}
