//! Places, and the steps by which a client works on a selection of their messages.
//!
//! A selection may quote a message. So it comes in the body of a call, and no error repeats it.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use cmq_admin::people::Role;
use cmq_admin::places::{self, Places, SELECTED_IDS_MAX, Step, Stepped};
use cmq_admin::{MessageList, MessageState};
use cmq_cluster::reference::Cursor;
use cmq_cluster::types::{MessageId, ServiceError};
use cmq_cluster::walk::{Horizon, MessageQuery};
use cmq_engine::browse::Visited;
use cmq_engine::limits::TAKE_MESSAGES_MAX;
use cmq_topics::TopicError;
use cmq_triage::{Action, PlaceFilter, PlaceId, Selection};
use hyper::StatusCode;
use tokio::time::Instant;

use super::frame::Need::{Change, Read};
use super::frame::Values::Text;
use super::frame::{ApiError, Call, Parameter, Route, TEXT_MAX};
use super::messages::{self, UNIX_MS_MIN, read_query};

const QUEUE: Parameter = Parameter::new("queue", Text(TEXT_MAX), "Only those of this queue.");
const TOPIC: Parameter = Parameter::new("topic", Text(TEXT_MAX), "Only this topic and its archive.");
const SUBSCRIPTION: Parameter =
    Parameter::new("subscription", Text(4 * TEXT_MAX), "Only those of this `TOPIC/SUBSCRIPTION`.");
const NAMESPACE: Parameter = Parameter::new("namespace", Text(TEXT_MAX), "Only those of this namespace.");
const FORM: &str = r#"{"selection": {"id", "ids", "group", "search", "contains", "attribute", "source", "cause", "state", "sentAfterMs", "sentBeforeMs", "minReceives"}, "cursor", "horizon", "to", "rate"}, all optional; "ids" has at least one"#;

pub(super) fn routes() -> Vec<Route> {
    let step = |route: Route| route.for_teams().walks().large_body::<Step>();
    vec![
        Route::new("GET /places", "listPlaces", Read, list)
            .for_teams()
            .query(&[QUEUE, TOPIC, SUBSCRIPTION, NAMESPACE])
            .about(
                "List the places that hold messages, in the direction in which messages flow. While you \
                 walk them, a message may reach a place that was empty, so list them again afterwards. \
                 In other calls, a place that has ended is empty. The messages of an archive can only be \
                 listed, counted and erased.",
            ),
        Route::new("GET /places/{place}/messages", "listPlaceMessages", Read, list_messages)
            .shows_content()
            .for_teams()
            .walks()
            .query(messages::LIST)
            .about("List the messages of a place, as `listMessages` does for a queue."),
        step(Route::new("POST /places/{place}/count", "countMessages", Read, count)).shows_content().about(
            "Count selected messages. Each call does one step: repeat it with the response's `cursor` \
             and `horizon`, until the cursor is null. It finds what `eraseMessages` would.",
        ),
        step(Route::new("POST /places/{place}/delete", "deleteMessages", Change, delete))
            .role(Role::Operate)
            .about(
                "Move selected messages to the trash, in any state. In the rewind history or the trash \
                 this erases them, and needs the role admin. Repeat the call as for `countMessages`.",
            ),
        step(Route::new("POST /places/{place}/erase", "eraseMessages", Change, erase)).about(
            "Erase selected messages for good. Repeat the call as for `countMessages`. In an archive, and where a \
             subscription delivers, it also erases what came after the horizon and names no sender, \
             because that may be the copy of an earlier publish.",
        ),
        step(Route::new("POST /places/{place}/move", "moveMessages", Change, move_messages))
            .role(Role::Operate)
            .about(
                "Move selected messages to a queue, or back to where they came from. Those in flight or \
                 delayed stay, and so does the rest of their FIFO groups. A message gets a new id if it \
                 enters or leaves a subscription, or a FIFO queue that it has not come from. Repeat the \
                 call as for `countMessages`.",
            ),
        step(Route::new("POST /places/{place}/ready", "makeMessagesReady", Change, make_ready))
            .role(Role::Operate)
            .about(
                "End the delays and visibility timeouts of selected messages. Repeat the call as for \
                 `countMessages`.",
            ),
    ]
}

async fn list(call: Call) -> Result<Places, ApiError> {
    let filter = match [QUEUE, TOPIC, SUBSCRIPTION, NAMESPACE].map(|parameter| call.query.get(parameter.name))
    {
        [None, None, None, None] => PlaceFilter::All,
        [Some(queue), None, None, None] => PlaceFilter::Queue(queue),
        [None, Some(topic), None, None] => PlaceFilter::Topic(topic),
        [None, None, Some(subscription), None] => PlaceFilter::Subscription(subscription),
        [None, None, None, Some(namespace)] => PlaceFilter::Namespace(namespace),
        _ => {
            let error =
                ApiError::new(StatusCode::BAD_REQUEST, "invalid_parameter", "there are several filters");
            return Err(error.allowing("one of queue, topic, subscription, namespace"));
        }
    };
    call.service()?.triage().places(filter).await?.ok_or_else(|| match filter {
        PlaceFilter::Queue(queue) => ServiceError::QueueMissing(queue.into()).into(),
        PlaceFilter::Topic(topic) => TopicError::TopicMissing(topic.into()).into(),
        _ => {
            ApiError::new(StatusCode::NOT_FOUND, "subscription_not_found", "the subscription does not exist")
                .allowing("TOPIC/SUBSCRIPTION, as GET /api/v1/subscriptions lists them")
        }
    })
}

async fn list_messages(call: Call) -> Result<MessageList, ApiError> {
    let (mut selection, order) = read_query(&call.query, call.shows_bodies())?;
    if selection.query.visited == Visited::STORED {
        selection.query.visited = Visited::ALL;
    }
    Ok(call.service()?.triage().list_place(place(&call)?, selection, order).await?)
}

async fn count(call: Call) -> Result<Stepped, ApiError> {
    step(call, Action::Count).await
}

async fn delete(call: Call) -> Result<Stepped, ApiError> {
    step(call, Action::Delete).await
}

async fn erase(call: Call) -> Result<Stepped, ApiError> {
    if call.shows_bodies() { step(call, Action::Erase).await } else { Err(ApiError::bodies_off()) }
}

async fn move_messages(call: Call) -> Result<Stepped, ApiError> {
    step(call, Action::Move(None)).await
}

async fn make_ready(call: Call) -> Result<Stepped, ApiError> {
    step(call, Action::MakeReady).await
}

async fn step(call: Call, action: Action) -> Result<Stepped, ApiError> {
    // The other errors of serde quote the value.
    let without_values = |error: ApiError| match error.message.starts_with("unknown field") {
        true => error,
        false => ApiError::body("the body is not a step", FORM),
    };
    let Step { selection, cursor, horizon, to, rate } = call.json(FORM).map_err(without_values)?;
    if action == Action::Delete && place(&call)?.is_removed() && !call.has_role(Role::Admin) {
        let message = "this would erase the messages for good, which needs the role admin";
        return Err(ApiError::new(StatusCode::FORBIDDEN, "role_needed", message));
    }
    let action = match (action, to) {
        (Action::Move(_), to) => Action::Move(to),
        (action, None) => action,
        (_, Some(_)) => return Err(invalid("to", "a target only for a move")),
    };
    let mut selection = read_selection(selection)?;
    if selection.filters_by_content() && !call.shows_bodies() {
        return Err(ApiError::bodies_off().allowing("no contains, search or attribute"));
    }
    let query = &mut selection.query;
    query.cursor = decoded("cursor", cursor, "the cursor of the step before", |it| Cursor::decode(&it))?;
    query.horizon =
        decoded("horizon", horizon, "the horizon of an earlier response", |it| Horizon::decode(&it))?;
    let rate = decoded("rate", rate, "at least 1", |rate| (rate > 0).then_some(rate))?;
    query.limit = rate.map_or(query.limit, |rate| query.limit.min(rate as usize));

    let begun = Instant::now();
    let progress = call.service()?.triage().step(place(&call)?, action, selection).await?;
    if let Some(rate) = rate {
        call.respond_at.get_or_init(|| begun + Duration::from_secs(progress.done) / rate);
    }
    Ok(progress)
}

fn place(call: &Call) -> Result<PlaceId, ApiError> {
    let text = call.path("place");
    PlaceId::parse(text)
        .ok_or_else(|| ApiError::parameter("place", text, "the id of a place in GET /api/v1/places"))
}

fn read_selection(given: places::Selection) -> Result<Selection, ApiError> {
    let text = |name, text: Option<String>, max: usize| {
        let fits = |text: &String| (1..=max).contains(&text.chars().count());
        decoded(name, text, &format!("1 to {max} characters"), |text| Some(text).filter(fits))
    };
    let time = |name, time: Option<u64>| {
        let in_ms = |time| Some(time).filter(|time| !(1..UNIX_MS_MIN).contains(time));
        decoded(name, time, "Unix time in milliseconds, as sentMs of a message", in_ms)
    };
    let ids =
        given.id.iter().chain(&given.ids).map(|id| MessageId::parse(id)).collect::<Option<BTreeSet<_>>>();
    let ids = ids.filter(|ids| ids.len() <= SELECTED_IDS_MAX).ok_or_else(|| {
        invalid("ids", &format!("up to {SELECTED_IDS_MAX} message ids, as CMQ or SQS tells them"))
    })?;
    let visits = |state| given.state.is_none_or(|wanted| wanted == state);
    let query = MessageQuery {
        visited: Visited {
            ready: visits(MessageState::Ready),
            in_flight: visits(MessageState::InFlight),
            delayed: visits(MessageState::Delayed),
            deleted: visits(MessageState::Deleted),
            expired: visits(MessageState::Expired),
            discarded: visits(MessageState::Discarded),
        },
        sent_after_ms: time("sentAfterMs", given.sent_after_ms)?,
        sent_before_ms: time("sentBeforeMs", given.sent_before_ms)?,
        min_receives: given.min_receives.unwrap_or(0),
        // The walk for a single id ends as soon as it is found, or known to be gone.
        id: ids.first().copied().filter(|_| ids.len() == 1),
        ids: (ids.len() > 1).then(|| Arc::new(ids)),
        group: text("group", given.group, 128)?,
        ..MessageQuery::all(TAKE_MESSAGES_MAX)
    };
    Ok(Selection {
        contains: text("contains", given.contains, TEXT_MAX)?,
        search: text("search", given.search, TEXT_MAX)?,
        attribute: text("attribute", given.attribute, 4 * TEXT_MAX)?,
        source: text("source", given.source, 4 * TEXT_MAX)?,
        cause: text("cause", given.cause, TEXT_MAX)?,
        ..query.into()
    })
}

/// An optional field that `decode` must accept.
fn decoded<T, U>(
    name: &str,
    value: Option<T>,
    allowed: &str,
    decode: impl FnOnce(T) -> Option<U>,
) -> Result<Option<U>, ApiError> {
    value.map(|value| decode(value).ok_or_else(|| invalid(name, allowed))).transpose()
}

fn invalid(field: &str, allowed: &str) -> ApiError {
    ApiError::body(format!("the value of {field} is not allowed"), allowed)
}
