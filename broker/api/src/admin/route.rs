//! Which call a method and a path mean.

use std::borrow::Cow;

use hyper::{Method, StatusCode};
use percent_encoding::percent_decode_str;

use super::error::ApiError;
use super::topics::TopicCall;

/// A call of the admin API; names and ids are as in the path, decoded.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Call {
    Backup,
    Broker,
    Clock,
    AdvanceClock,
    Declare,
    FinishUpgrade,
    Members,
    SetMembers,
    Queues,
    Queue(String),
    Messages(String),
    DeleteMessage(String, String),
    ReturnMessage(String, String),
    Purge(String),
    Rewind(String),
    Redrive(String),
    RedriveProgress(String),
    StopRedrive(String),
    RedriveMessage(String, String),
    Topics(TopicCall),
}

/// What all calls begin with.
pub(super) const PREFIX: &str = "/api/v1/";
/// The calls, for who asks for another.
const CALLS: &str = "POST /api/v1/backup, GET /api/v1/broker, GET or POST /api/v1/clock, POST /api/v1/declare, \
    GET or PUT /api/v1/members, POST /api/v1/upgrade/finish, \
    GET /api/v1/queues, GET /api/v1/queues/{name}, GET /api/v1/queues/{name}/messages, \
    DELETE /api/v1/queues/{name}/messages/{ref}, POST /api/v1/queues/{name}/messages/{ref}/return, \
    POST /api/v1/queues/{name}/messages/{ref}/redrive, POST /api/v1/queues/{name}/purge, POST /api/v1/queues/{name}/rewind, \
    GET, POST or DELETE /api/v1/queues/{name}/redrive, \
    POST /api/v1/declare/topics, GET /api/v1/topics, GET /api/v1/topics/{name}, GET /api/v1/subscriptions, \
    GET /api/v1/topics/{name}/subscriptions, GET /api/v1/topics/{name}/subscriptions/{name}, \
    GET /api/v1/topics/{name}/subscriptions/{name}/messages";

/// Whether a call asks for a backup, whose answer is unlike all others.
pub(super) fn is_backup(method: &Method, path: &str) -> bool {
    call(method, path) == Ok(Call::Backup)
}

/// The call of a method and a path.
pub(super) fn call(method: &Method, path: &str) -> Result<Call, ApiError> {
    let rest = path.strip_prefix(PREFIX).unwrap_or_default();
    let parts: Vec<Cow<'_, str>> = rest.split('/').map(decoded).collect::<Option<_>>().unwrap_or_default();
    let parts: Vec<&str> = parts.iter().map(AsRef::as_ref).collect();
    let (allowed, found) = match parts[..] {
        ["backup"] => ("POST", Call::Backup),
        ["broker"] => ("GET, HEAD", Call::Broker),
        ["clock"] => match *method {
            Method::POST => ("GET, HEAD, POST", Call::AdvanceClock),
            _ => ("GET, HEAD, POST", Call::Clock),
        },
        ["declare"] => ("POST", Call::Declare),
        ["upgrade", "finish"] => ("POST", Call::FinishUpgrade),
        ["members"] => match *method {
            Method::PUT => ("GET, HEAD, PUT", Call::SetMembers),
            _ => ("GET, HEAD, PUT", Call::Members),
        },
        ["queues"] => ("GET, HEAD", Call::Queues),
        ["queues", name] if !name.is_empty() => ("GET, HEAD", Call::Queue(name.into())),
        ["queues", name, "messages"] => ("GET, HEAD", Call::Messages(name.into())),
        ["queues", name, "purge"] => ("POST", Call::Purge(name.into())),
        ["queues", name, "rewind"] => ("POST", Call::Rewind(name.into())),
        ["queues", name, "redrive"] => {
            let name = name.into();
            let call = match *method {
                Method::POST => Call::Redrive(name),
                Method::DELETE => Call::StopRedrive(name),
                _ => Call::RedriveProgress(name),
            };
            ("GET, HEAD, POST, DELETE", call)
        }
        ["queues", name, "messages", id, "redrive"] => ("POST", Call::RedriveMessage(name.into(), id.into())),
        ["queues", name, "messages", id] if !id.is_empty() => {
            ("DELETE", Call::DeleteMessage(name.into(), id.into()))
        }
        ["queues", name, "messages", id, "return"] => ("POST", Call::ReturnMessage(name.into(), id.into())),
        _ => {
            let unknown =
                || ApiError::new(StatusCode::NOT_FOUND, "unknown_call", "no such call").allowing(CALLS);
            let (allowed, call) = TopicCall::of(&parts).ok_or_else(unknown)?;
            (allowed, Call::Topics(call))
        }
    };
    if allowed.split(", ").any(|name| name == method.as_str()) {
        Ok(found)
    } else {
        let message = "this call has another method";
        Err(ApiError::new(StatusCode::METHOD_NOT_ALLOWED, "method_not_allowed", message).allowing(allowed))
    }
}

fn decoded(part: &str) -> Option<Cow<'_, str>> {
    percent_decode_str(part).decode_utf8().ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn paths() {
        let get = |path: &str| call(&Method::GET, path).map_err(|error| error.code);
        assert_eq!(get("/api/v1/queues"), Ok(Call::Queues));
        assert_eq!(get("/api/v1/broker"), Ok(Call::Broker));
        assert_eq!(get("/api/v1/declare"), Err("method_not_allowed"));
        assert!(is_backup(&Method::POST, "/api/v1/%62ackup") && !is_backup(&Method::GET, "/api/v1/backup"));
        assert_eq!(call(&Method::POST, "/api/v1/declare"), Ok(Call::Declare));
        assert_eq!(get("/api/v1/queues/a%20b"), Ok(Call::Queue("a b".into())));
        assert_eq!(get("/api/v1/queues/orders/messages"), Ok(Call::Messages("orders".into())));
        for path in ["/api/v1/", "/api/v1/queues/", "/api/v1/topics/", "/api/v1/queues/%ff", "/api/v2/queues"]
        {
            assert_eq!(get(path), Err("unknown_call"), "{path}");
        }
        assert_eq!(get("/api/v1/queues/q/messages/7"), Err("method_not_allowed"));
        let path = "/api/v1/queues/q/messages/7";
        assert_eq!(call(&Method::DELETE, path), Ok(Call::DeleteMessage("q".into(), "7".into())));
        let path = "/api/v1/queues/q/messages/7/return";
        assert_eq!(call(&Method::POST, path), Ok(Call::ReturnMessage("q".into(), "7".into())));
        let path = "/api/v1/queues/q/messages/7/redrive";
        assert_eq!(call(&Method::POST, path), Ok(Call::RedriveMessage("q".into(), "7".into())));
        let path = "/api/v1/queues/q/redrive";
        assert_eq!(get(path), Ok(Call::RedriveProgress("q".into())));
        assert_eq!(call(&Method::POST, path), Ok(Call::Redrive("q".into())));
        assert_eq!(call(&Method::DELETE, path), Ok(Call::StopRedrive("q".into())));
        assert_eq!(call(&Method::PUT, path).map_err(|error| error.code), Err("method_not_allowed"));
    }
}
