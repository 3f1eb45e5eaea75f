//! Traces of messages, and the consumers of a queue.

use cmq_admin::trace::{Consumers, Trace, TraceSwitch};
use cmq_service::trace::{AnyId, EVENTS_MAX, Tracer};
use cmq_service::trail::Object;
use hyper::StatusCode;

use super::call::Call;
use super::error::ApiError;
use super::query::Values::{Any, Number, Text};
use super::query::{Parameter, TEXT_MAX};

const EVENTS_DEFAULT: u64 = 100;

pub(super) const QUERY: &[Parameter] = &[
    Parameter::new("id", Any, "The CMQ or SQS id of a message, or the id of a publish."),
    Parameter::new(
        "queue",
        Text(TEXT_MAX),
        "Without `id`: the queue whose events are shown. With it: where to search.",
    ),
    Parameter::new("topic", Text(TEXT_MAX), "As `queue`, for a topic."),
    Parameter::new(
        "limit",
        Number(1, EVENTS_MAX as u64),
        "The events that are shown without `id`. Default: 100.",
    ),
];

pub(super) async fn get(call: Call) -> Result<Trace, ApiError> {
    let (tracer, query) = (tracer(&call)?, &call.query);
    let refused = |message| ApiError::new(StatusCode::BAD_REQUEST, "invalid_parameter", message);
    let id = query.decoded("id", "the id that a send, receive or publish has returned", AnyId::parse)?;
    let place = match (query.get("queue").map(Object::Queue), query.get("topic").map(Object::Topic)) {
        (Some(_), Some(_)) => return Err(refused("name a queue or a topic, not both")),
        (Some(object), None) | (None, Some(object)) => Some(tracer.id_of(object).await?),
        (None, None) => None,
    };
    match (id, place) {
        (Some(id), _) => Ok(tracer.message(id, place).await?),
        (None, Some(place)) => {
            Ok(tracer.latest(place, query.number("limit").unwrap_or(EVENTS_DEFAULT) as usize).await?)
        }
        (None, None) => Err(refused("name an id, a queue or a topic")),
    }
}

pub(super) async fn consumers(call: Call) -> Result<Consumers, ApiError> {
    Ok(tracer(&call)?.consumers(call.path("queue")).await?)
}

pub(super) async fn get_switch(call: Call) -> Result<TraceSwitch, ApiError> {
    Ok(TraceSwitch { trace: tracer(&call)?.is_on(object(&call)).await? })
}

pub(super) async fn set_switch(call: Call) -> Result<TraceSwitch, ApiError> {
    let switch: TraceSwitch = call.json(r#"{"trace": true} or {"trace": false}"#)?;
    tracer(&call)?.switch(object(&call), switch.trace).await?;
    Ok(switch)
}

fn tracer(call: &Call) -> Result<Tracer<'_>, ApiError> {
    Ok(Tracer::new(call.service()?, call.shows_bodies()))
}

fn object(call: &Call) -> Object<'_> {
    if call.matched.route.path.starts_with("/queues") {
        Object::Queue(call.path("queue"))
    } else {
        Object::Topic(call.path("topic"))
    }
}
