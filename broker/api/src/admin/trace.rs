//! Traces of messages, and the consumers of a queue.

use cmq_admin::trace::{Consumers, Trace, TraceSwitch};
use cmq_cluster::trail::Object;
use cmq_monitor::trace::{AnyId, EVENTS_MAX, Tracer};
use hyper::StatusCode;

use super::frame::Need::{Change, Read};
use super::frame::Values::{Any, Number, Text};
use super::frame::{ApiError, Call, Parameter, Route, TEXT_MAX};

const EVENTS_DEFAULT: u64 = 100;

const QUERY: &[Parameter] = &[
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

pub(super) fn routes() -> Vec<Route> {
    vec![
        Route::new("GET /trace", "getTrace", Read, get)
            .shows_content()
            .for_teams()
            .walks()
            .query(QUERY)
            .about("Find a message, and show what happened to it. Without `id`, show the latest events."),
        Route::new("GET /queues/{queue}/consumers", "listConsumers", Read, consumers)
            .for_teams()
            .about("List who has received from a queue in the last five minutes, or holds a message."),
        Route::new("GET /queues/{queue}/trace", "getQueueTrace", Read, get_switch)
            .for_teams()
            .about("Get whether a queue asks for a trace."),
        Route::new("PUT /queues/{queue}/trace", "setQueueTrace", Change, set_switch)
            .body::<TraceSwitch>()
            .about("Switch the trace of a queue that no object declares."),
        Route::new("GET /topics/{topic}/trace", "getTopicTrace", Read, get_switch)
            .for_teams()
            .about("Get whether a topic asks for a trace."),
        Route::new("PUT /topics/{topic}/trace", "setTopicTrace", Change, set_switch)
            .body::<TraceSwitch>()
            .about("Switch the trace of a topic that no object declares."),
    ]
}

async fn get(call: Call) -> Result<Trace, ApiError> {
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

async fn consumers(call: Call) -> Result<Consumers, ApiError> {
    Ok(tracer(&call)?.consumers(call.path("queue")).await?)
}

async fn get_switch(call: Call) -> Result<TraceSwitch, ApiError> {
    Ok(TraceSwitch { trace: tracer(&call)?.is_on(object(&call)).await? })
}

async fn set_switch(call: Call) -> Result<TraceSwitch, ApiError> {
    let switch: TraceSwitch = call.json(r#"{"trace": true} or {"trace": false}"#)?;
    tracer(&call)?.switch(object(&call), switch.trace).await?;
    Ok(switch)
}

fn tracer(call: &Call) -> Result<Tracer<'_>, ApiError> {
    Ok(Tracer::new(call.service()?.monitor(), call.shows_bodies()))
}

fn object(call: &Call) -> Object<'_> {
    if call.matched.route.path.starts_with("/queues") {
        Object::Queue(call.path("queue"))
    } else {
        Object::Topic(call.path("topic"))
    }
}
