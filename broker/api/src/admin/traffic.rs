//! Send, receive, acknowledge and publish.

pub(super) mod content;

use std::ops::RangeInclusive;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use cmq_admin::people::Role;
use cmq_admin::{
    AcknowledgeRequest, AcknowledgeResponse, PublishRequest, PublishResponse, ReceiveRequest,
    ReceiveResponse, ReceivedMessage, SendRequest, SendResponse, SendResult, Sent, VisibilityRequest,
};
use cmq_cluster::types::{BATCH_MESSAGES_MAX, MessageId, Outgoing, ServiceError};
use cmq_cluster::view;
use cmq_cluster::walk::BodyPart;
use cmq_engine::attributes::VISIBILITY_TIMEOUT_SECONDS;
use cmq_engine::command::StaleHandle;
use hyper::StatusCode;
use schemars::SchemaGenerator;
use serde_json::Value;

use super::frame::Need::Change;
use super::frame::{ApiError, Call, Charge, Reply, Respond, Route, encode, json};

const BATCH: RangeInclusive<usize> = 1..=BATCH_MESSAGES_MAX;
const WAIT_SECONDS: RangeInclusive<u32> = 0..=20;
/// Bytes of the messages that are stored in one step. The log is sized for the batches of SQS, which have no more.
const STEP_BYTES_MAX: usize = 1 << 20;

const SEND_FORM: &str = r#"{"messages": [{"body": {"text": …}, "attributes", "group", "deduplicationId", "delaySeconds", "priority", "tags"}]}"#;
const PUBLISH_FORM: &str =
    r#"{"body": {"text": …}, "subject", "attributes", "group", "deduplicationId", "tags", "routingKey"}"#;

pub(super) fn routes() -> Vec<Route> {
    vec![
        Route::new("POST /queues/{queue}/messages", "sendMessages", Change, send)
            .role(Role::Operate)
            .for_teams()
            .large_body::<SendRequest>()
            .about("Send messages."),
        Route::new("POST /queues/{queue}/receive", "receiveMessages", Change, receive)
            .role(Role::Operate)
            .for_teams()
            .optional_body::<ReceiveRequest>()
            .about("Receive messages."),
        Route::new("POST /queues/{queue}/acknowledge", "acknowledgeMessages", Change, acknowledge)
            .role(Role::Operate)
            .for_teams()
            .body::<AcknowledgeRequest>()
            .about("Delete received messages."),
        Route::new("POST /queues/{queue}/visibility", "changeVisibility", Change, change_visibility)
            .role(Role::Operate)
            .for_teams()
            .body::<VisibilityRequest>()
            .about("Extend or end the visibility timeout of received messages."),
        Route::new("POST /topics/{topic}/messages", "publishMessage", Change, publish)
            .role(Role::Operate)
            .for_teams()
            .large_body::<PublishRequest>()
            .about("Publish a message."),
    ]
}

async fn send(call: Call) -> Result<SendResponse, ApiError> {
    let (service, SendRequest { messages }) = (call.service()?, call.json(SEND_FORM)?);
    let count = within("the number of messages", messages.len(), BATCH)?;
    let (queue, uuids) = (service.queues().find(call.path("queue")).await?, service.cluster().uuids()?);
    let mut valid = Vec::with_capacity(count);
    for (index, message) in messages.into_iter().enumerate() {
        valid.push(
            content::outgoing(message, &queue).map_err(|why| invalid(format!("messages[{index}]: {why}")))?,
        );
    }

    let mut stored: Vec<Result<MessageId, ServiceError>> = Vec::with_capacity(count);
    for step in steps(valid) {
        match service.queues().send_each(&queue.name, step).await {
            Ok(outcomes) => stored.extend(outcomes),
            Err(error) => stored.push(Err(error)),
        }
        // The later messages of a FIFO group must not overtake one that failed.
        if let Some(failure) = stored.iter().find(|outcome| outcome.is_err()).cloned() {
            stored.resize(count, failure);
            break;
        }
    }
    if stored.iter().any(Result::is_err) {
        service.note_refusal();
    }
    let results = stored.into_iter().map(|outcome| match outcome {
        Ok(id) => SendResult::Sent(Sent { id: id.0.to_string(), sqs_id: uuids.of(id) }),
        Err(error) => SendResult::Error(ApiError::from(error).detail()),
    });
    Ok(SendResponse { results: results.collect() })
}

fn steps(messages: Vec<Outgoing>) -> Vec<Vec<Outgoing>> {
    let mut steps: Vec<Vec<Outgoing>> = Vec::new();
    for message in messages {
        match steps.last_mut() {
            Some(step)
                if step.iter().map(Outgoing::size).sum::<usize>() + message.size() <= STEP_BYTES_MAX =>
            {
                step.push(message)
            }
            _ => steps.push(vec![message]),
        }
    }
    steps
}

/// An encoded [`ReceiveResponse`]. Its memory was reserved before its messages were leased, so the port cannot refuse it.
pub(super) struct Received(Bytes);

impl Respond for Received {
    async fn into_reply(self, _: Arc<Charge>) -> Result<Reply, ApiError> {
        Ok(Reply::Metered(json(StatusCode::OK, self.0).map(Into::into)))
    }

    fn content(schemas: &mut SchemaGenerator) -> Value {
        ReceiveResponse::content(schemas)
    }
}

async fn receive(call: Call) -> Result<Received, ApiError> {
    if !call.shows_bodies() {
        return Err(ApiError::bodies_off());
    }
    let request: ReceiveRequest =
        call.json_or_default(r#"nothing, or {"max", "waitSeconds", "visibilitySeconds"}"#)?;
    let max = within("max", request.max.map_or(1, usize::from), BATCH)?;
    let wait = within("waitSeconds", request.wait_seconds.unwrap_or(0), WAIT_SECONDS)?;
    within("visibilitySeconds", request.visibility_seconds.unwrap_or(0), VISIBILITY_TIMEOUT_SECONDS)?;
    let [wait, visibility] =
        [Some(wait), request.visibility_seconds].map(|seconds| Some(Duration::from_secs(seconds?.into())));

    let service = call.service()?;
    let (uuids, mut memory) = (service.cluster().uuids()?, call.caller.answer_share());
    let received = service.queues().receive(call.path("queue"), max, wait, visibility, &mut memory).await?;
    let messages = received.into_iter().map(|message| ReceivedMessage {
        id: message.id.0.to_string(),
        sqs_id: uuids.of(message.id),
        receipt_handle: message.receipt_handle,
        body: view::body(&message.body, BodyPart::Whole),
        group: message.head.group.as_deref().map(Into::into),
        sent_ms: message.sent_ms,
        receive_count: message.receive_count,
        visible_again_ms: message.visible_again_ms,
        metadata: view::metadata(message.head),
    });
    let response = encode(&ReceiveResponse { messages: messages.collect() });
    // Only a response without messages has no reservation.
    Ok(Received(call.caller.hold_answer(memory, response.clone()).unwrap_or(response)))
}

async fn acknowledge(call: Call) -> Result<AcknowledgeResponse, ApiError> {
    let AcknowledgeRequest { receipt_handles } = call.json(r#"{"receiptHandles": […]}"#)?;
    within("the number of receipt handles", receipt_handles.len(), BATCH)?;
    let handles = Vec::from_iter(receipt_handles.iter().map(String::as_str));
    let outcomes = call.service()?.queues().delete(call.path("queue"), &handles, StaleHandle::Accept).await?;
    per_handle(&call, outcomes)
}

async fn change_visibility(call: Call) -> Result<AcknowledgeResponse, ApiError> {
    let request: VisibilityRequest = call.json(r#"{"receiptHandles": […], "visibilitySeconds": …}"#)?;
    within("the number of receipt handles", request.receipt_handles.len(), BATCH)?;
    let seconds = within("visibilitySeconds", request.visibility_seconds, VISIBILITY_TIMEOUT_SECONDS)?;
    let hidden = Duration::from_secs(seconds.into());
    let handles = Vec::from_iter(request.receipt_handles.iter().map(|handle| (handle.as_str(), hidden)));
    let service = call.service()?;
    let outcomes =
        service.queues().change_visibility(call.path("queue"), &handles, StaleHandle::Accept).await?;
    per_handle(&call, outcomes)
}

fn per_handle(call: &Call, outcomes: Vec<Result<(), ServiceError>>) -> Result<AcknowledgeResponse, ApiError> {
    let errors = outcomes.into_iter().map(|outcome| match outcome {
        // A deleted message needs nothing more, so a repeated acknowledgement succeeds.
        Ok(()) | Err(ServiceError::MessageGone) => None,
        Err(error) => Some(ApiError::from(error).detail()),
    });
    let errors = Vec::from_iter(errors);
    if errors.iter().any(Option::is_some) {
        call.service()?.note_refusal();
    }
    Ok(AcknowledgeResponse { errors })
}

async fn publish(call: Call) -> Result<PublishResponse, ApiError> {
    let request = call.json(PUBLISH_FORM)?;
    let publisher = call.service()?.topics().publisher(call.path("topic")).await?;
    let message = content::publication(request, &publisher.topic().settings).map_err(invalid)?;
    let published = publisher.publish(vec![message]).await?.remove(0)?;
    Ok(PublishResponse { id: published.id.to_string(), matched: published.matched })
}

pub(super) fn invalid(message: String) -> ApiError {
    ApiError::new(StatusCode::BAD_REQUEST, "invalid_body", message)
}

fn within<T: PartialOrd + std::fmt::Display>(
    name: &str,
    value: T,
    range: RangeInclusive<T>,
) -> Result<T, ApiError> {
    if range.contains(&value) {
        return Ok(value);
    }
    Err(ApiError::body(format!("{name} is {value}"), format!("{} to {}", range.start(), range.end())))
}
