//! Looking at messages, and changing single ones.

use cmq_admin::people::Role;
use cmq_admin::{ListedMessage, MessageDone, MessageList, RedriveRequest};
use cmq_cluster::reference::{Cursor, MessageRef};
use cmq_cluster::types::MessageId;
use cmq_cluster::walk::{BodyPart, MessageQuery, SortKey};
use cmq_engine::browse::Visited;
use cmq_triage::{MessageName, MessageOrder, Selection};

use super::frame::Need::{Change, Read};
use super::frame::Values::{Any, Flag, Number, OneOf, Text};
use super::frame::{ApiError, CURSOR, Call, LIMIT, Parameter, Query, Route, TEXT_MAX};
use super::operations::redrive_target;

const PREFIX_BYTES_DEFAULT: u64 = 256;
/// A time below this would be in 1973, so its sender means seconds.
pub(super) const UNIX_MS_MIN: u64 = 100_000_000_000;

pub(super) const ID: Parameter = Parameter::new("id", Any, "Only the message with this CMQ or SQS id.");
pub(super) const GROUP: Parameter = Parameter::new("group", Text(128), "Only this message group.");
pub(super) const CONTAINS: Parameter =
    Parameter::new("contains", Text(TEXT_MAX), "Only messages whose body contains exactly this text.");
pub(super) const SEARCH: Parameter = Parameter::new(
    "search",
    Text(TEXT_MAX),
    "Only messages with this text in body, attributes or metadata, in any letter case, also if it is encoded.",
);
pub(super) const ATTRIBUTE: Parameter = Parameter::new(
    "attribute",
    Text(4 * TEXT_MAX),
    "Only messages with this attribute: `NAME`, or `NAME=VALUE`.",
);
pub(super) const SOURCE: Parameter = Parameter::new(
    "source",
    Text(4 * TEXT_MAX),
    "Only dead letters of this queue or `TOPIC/SUBSCRIPTION`. `.` stands for no known source.",
);
pub(super) const CAUSE: Parameter =
    Parameter::new("cause", Text(TEXT_MAX), "Only dead letters with this cause.");
pub(super) const STATE: Parameter =
    Parameter::new("state", OneOf(&["any", "ready", "in_flight", "delayed"]), "Only messages in this state.");
pub(super) const SENT_AFTER: Parameter =
    Parameter::new("sent_after", Number(0, u64::MAX >> 1), "Sent at this Unix millisecond or later.");
pub(super) const MIN_RECEIVES: Parameter =
    Parameter::new("min_receives", Number(0, u32::MAX as u64), "Received at least so often.");
pub(super) const SENT_BEFORE: Parameter =
    Parameter::new("sent_before", Number(0, u64::MAX >> 1), "Sent before this Unix millisecond.");

pub(super) const LIST: &[Parameter] = &[
    STATE,
    Parameter::new("order", OneOf(&["stored", "newest"]), "By shard and position, or the newest first."),
    LIMIT,
    CURSOR,
    SENT_AFTER,
    SENT_BEFORE,
    MIN_RECEIVES,
    ID,
    GROUP,
    CONTAINS,
    SEARCH,
    ATTRIBUTE,
    SOURCE,
    CAUSE,
    Parameter::new("decode", Flag, "Adds the decoded form of what `body` shows."),
    Parameter::new(
        "body",
        OneOf(&["none", "prefix", "full"]),
        "How much to show. `full` adds the attributes.",
    ),
    Parameter::new("prefix", Number(1, 4_096), "The bytes that `body=prefix` shows. Default: 256."),
];

pub(super) fn routes() -> Vec<Route> {
    vec![
        Route::new("GET /queues/{queue}/messages", "listMessages", Read, list)
            .shows_content()
            .for_teams()
            .walks()
            .query(LIST)
            .about(
                "List messages without receiving them. Follow the cursors until one is null, also after \
                 an empty page. `search` looks through Base64, gzip, zlib and escaped JSON. \
                 `order=newest` sorts about 32,000 messages, and sets `partial` for a longer queue; only \
                 the default order reaches all.",
            ),
        Route::new("GET /queues/{queue}/messages/{ref}", "getMessage", Read, get)
            .shows_content()
            .for_teams()
            .walks()
            .about(
                "Get a whole message without receiving it. In all paths, `ref` may also be a message id, \
                 which is searched among the first 65,536 messages and groups. A `ref` is found at once, \
                 but may change when a delay or timeout ends, and may name another message after a \
                 restore.",
            ),
        Route::new("DELETE /queues/{queue}/messages/{ref}", "deleteMessage", Change, delete)
            .role(Role::Operate)
            .for_teams()
            .walks()
            .about(
                "Delete a message in any state. Its receipt handle becomes invalid. It goes to the trash, \
                 from where `moveMessages` brings it back, without its delay.",
            ),
        Route::new("POST /queues/{queue}/messages/{ref}/return", "returnMessage", Change, make_ready)
            .role(Role::Operate)
            .for_teams()
            .walks()
            .about(
                "Make a delayed or in-flight message ready. Its receive count stays. Only SQS clients of \
                 a standard queue can still use its receipt handle. Refused if the message was received \
                 again since it was listed.",
            ),
        Route::new("POST /queues/{queue}/messages/{ref}/redrive", "redriveMessage", Change, redrive)
            .role(Role::Operate)
            .for_teams()
            .walks()
            .optional_body::<RedriveRequest>()
            .about("Send one dead letter back, or move a message to the queue in `to`. It must be ready."),
    ]
}

async fn list(call: Call) -> Result<MessageList, ApiError> {
    let (query, order) = read_query(&call.query, call.shows_bodies())?;
    Ok(call.service()?.triage().list_messages(call.path("queue"), query, order).await?)
}

async fn get(call: Call) -> Result<ListedMessage, ApiError> {
    let body = if call.shows_bodies() { BodyPart::Whole } else { BodyPart::None };
    Ok(call.service()?.triage().listed_message(call.path("queue"), named(&call)?, body).await?)
}

async fn delete(call: Call) -> Result<MessageDone, ApiError> {
    Ok(done(call.service()?.triage().remove_message(call.path("queue"), named(&call)?).await?, "deleted"))
}

async fn make_ready(call: Call) -> Result<MessageDone, ApiError> {
    Ok(done(call.service()?.triage().return_message(call.path("queue"), named(&call)?).await?, "returned"))
}

async fn redrive(call: Call) -> Result<MessageDone, ApiError> {
    let (message, to) = (named(&call)?, redrive_target(&call)?);
    Ok(done(
        call.service()?.triage().redrive_message(call.path("queue"), message, to.as_deref()).await?,
        "redriven",
    ))
}

fn done(message: MessageRef, done: &str) -> MessageDone {
    MessageDone { reference: message.encode(), done: done.into() }
}

/// The message in the path: its `ref`, or its id.
pub(super) fn named(call: &Call) -> Result<MessageName, ApiError> {
    let text = call.path("ref");
    let name = MessageRef::decode(text)
        .map(MessageName::Reference)
        .or_else(|| MessageId::parse(text).map(MessageName::Id));
    name.ok_or_else(|| ApiError::parameter("message", text, "the ref of a listed message, or a message id"))
}

pub(super) fn read_query(query: &Query, shows_bodies: bool) -> Result<(Selection, MessageOrder), ApiError> {
    let body = match query.get("body") {
        Some("prefix") => BodyPart::Prefix(query.number("prefix").unwrap_or(PREFIX_BYTES_DEFAULT) as usize),
        Some("full") => BodyPart::Whole,
        _ => BodyPart::None,
    };
    let text = |name| query.get(name).map(str::to_owned);
    let id = query.decoded("id", "a message id, as CMQ or SQS tells it", MessageId::parse)?;
    let (order, cursor) = match query.get("order") {
        // One message has no order, and only the stored order is sure to reach it.
        Some("newest") if id.is_none() => (MessageOrder::Newest(query.cursor(SortKey::decode)?), None),
        _ => (MessageOrder::Stored, query.cursor(Cursor::decode)?),
    };
    let visits = |state: &str| query.get("state").is_none_or(|given| given == "any" || given == state);
    let unix_ms = |text: &str| text.parse::<u64>().ok().filter(|time| !(1..UNIX_MS_MIN).contains(time));
    let time = |name| query.decoded(name, "Unix time in milliseconds, as sentMs of a message", unix_ms);
    let messages = MessageQuery {
        visited: Visited {
            ready: visits("ready"),
            in_flight: visits("in_flight"),
            delayed: visits("delayed"),
            ..Visited::NONE
        },
        cursor,
        sent_after_ms: time("sent_after")?,
        sent_before_ms: time("sent_before")?,
        min_receives: query.number("min_receives").unwrap_or(0) as u32,
        id,
        group: text("group"),
        body,
        ..MessageQuery::all(query.limit())
    };
    let mut selection = Selection::from(messages);
    [selection.contains, selection.search, selection.attribute, selection.source, selection.cause] =
        ["contains", "search", "attribute", "source", "cause"].map(text);
    selection.decodes = query.flag("decode");
    if !shows_bodies && (body != BodyPart::None || selection.filters_by_content()) {
        return Err(ApiError::bodies_off().allowing("body=none, no contains, search or attribute"));
    }
    Ok((selection, order))
}

#[cfg(test)]
mod tests {
    use hyper::StatusCode;

    use super::*;

    fn messages(query: &str, shows_bodies: bool) -> Result<Selection, ApiError> {
        Ok(read_query(&Query::parse(query, LIST)?, shows_bodies)?.0)
    }

    #[test]
    fn each_parameter_has_its_bounds() {
        let refused = |query: &str| {
            let error = messages(query, true).unwrap_err();
            assert_eq!((error.status, error.code), (StatusCode::BAD_REQUEST, "invalid_parameter"), "{query}");
            (error.message, error.allowed.unwrap())
        };
        assert_eq!(
            refused("state=gone"),
            ("state=gone is not allowed".into(), "any, ready, in_flight, delayed".into())
        );
        assert_eq!(refused("limit=0").1, "a whole number from 1 to 100");
        for query in [
            "limit=101",
            "limit=",
            "limit=+5",
            "limit=5&limit=6",
            "cursor=x",
            "sent_after=1700000000",
            "sent_before=x",
            "min_receives=-1",
            "id=9223372036854775808",
            "group=",
            "contains=",
            "body=all",
            "prefix=0",
            "prefix=4097",
            "offset=1",
            "order=newest&cursor=1",
        ] {
            refused(query);
        }
        assert!(refused(&format!("contains={}", "x".repeat(257))).0.ends_with("… is not allowed"));
        let Selection { query, contains, .. } =
            messages("state=in_flight&limit=7&min_receives=3&body=prefix&contains=a%20b+c", true).unwrap();
        assert_eq!(query.visited, Visited { ready: false, delayed: false, ..Visited::STORED });
        assert_eq!((query.limit, query.min_receives, query.body), (7, 3, BodyPart::Prefix(256)));
        assert_eq!(contains.as_deref(), Some("a b c"));
        assert_eq!(messages("", true).unwrap().query.limit, 20);
    }

    #[test]
    fn bodies_can_be_off() {
        assert!(messages("body=none", false).is_ok());
        for query in ["body=full", "body=prefix", "contains=x", "search=x", "attribute=x"] {
            assert_eq!(messages(query, false).unwrap_err().code, "bodies_off");
        }
    }
}
