//! The audit records of the admin API. They leave out the query, which may quote a message.

use std::net::IpAddr;

use cmq_access::audit::{Audit, Event, Level, Record};
use cmq_service::trail::Object;
use hyper::http::request::Parts;

use super::error::shortened;
use super::guard::{Principal, REQUESTED_BY};
use super::route::{self, Need};

/// Names in a path may have any length. The longest real one is `NAMESPACE.NAME`.
const NAME_CHARS_MAX: usize = 63 + 1 + 253;

/// Begins the record of a call that is not authenticated yet.
pub(super) fn begin(audit: &Audit, head: &Parts, address: IpAddr) -> Record {
    let requested_by =
        head.headers.get(REQUESTED_BY).map(|by| shortened(&String::from_utf8_lossy(by.as_bytes())));
    let event =
        Event { api: "admin", action: "Unknown", address: Some(address), requested_by, ..Event::default() };
    let Ok(matched) = route::find(&head.method, head.uri.path()) else {
        return audit.begin(Level::All, None, event);
    };
    let route = matched.route;
    let objects = route.path_parameters().filter_map(|(name, _)| match name {
        "queue" => Some(Object::Queue(matched.parameter(name)).to_string()),
        "topic" => Some(Object::Topic(matched.parameter(name)).to_string()),
        "name" => {
            let (topic, name) = (matched.parameter("topic"), matched.parameter(name));
            Some(format!("subscription/{topic:.NAME_CHARS_MAX$}/{name:.NAME_CHARS_MAX$}"))
        }
        _ => None,
    });
    let event = Event { action: route.id, objects: objects.collect(), ..event };
    let is_sensitive =
        route.needs != Need::Read || route.path.contains("/messages") || route.path.ends_with("/parked");
    audit.begin(if is_sensitive { Level::Changes } else { Level::All }, None, event)
}

pub(super) fn identity(principal: Principal) -> &'static str {
    match principal {
        Principal::Anonymous => "anonymous",
        Principal::Key => "console-key",
        Principal::Operator => "operator",
        Principal::Backup => "backup",
    }
}
