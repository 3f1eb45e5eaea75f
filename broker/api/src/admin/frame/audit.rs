//! The audit records of the admin API. They leave out the query, which may quote a message.

use std::net::IpAddr;

use cmq_access::audit::{Audit, Event, Level, Record};
use cmq_cluster::recording::CallerName;
use cmq_cluster::trail::{Object, Trail};
use cmq_service::Service;
use hyper::http::request::Parts;

use super::error::shortened;
use super::guard::{Principal, REQUESTED_BY};
use super::person;
use super::route::{self, Matched, Need, Route};

/// Names in a path may have any length. The longest real one is `NAMESPACE.NAME`.
const NAME_CHARS_MAX: usize = 63 + 1 + 253;

/// A call that is being audited. Its line is written when it is dropped.
pub(super) struct Audited {
    record: Record,
    /// None: the audit log is off.
    trail: Option<Trail>,
}

impl Audited {
    /// Begins the record of a call that is not authenticated yet.
    pub(super) fn begin(audit: &Audit, routes: &'static [Route], head: &Parts, address: IpAddr) -> Self {
        let requested_by =
            head.headers.get(REQUESTED_BY).map(|by| shortened(&String::from_utf8_lossy(by.as_bytes())));
        let event = Event {
            api: "admin",
            action: "Unknown",
            address: Some(address),
            requested_by,
            ..Event::default()
        };
        let Ok(matched) = route::find(routes, &head.method, head.uri.path()) else {
            return Self { record: audit.begin(Level::All, None, event), trail: None };
        };
        let route = matched.route;
        let is_sensitive = route.needs != Need::Read || route.shows_content;
        let level = if is_sensitive { Level::Changes } else { Level::All };
        let record = audit.begin(level, None, Event { action: route.id, ..event });
        Self { record, trail: audit.is_on().then(|| trail_of_path(&matched)) }
    }

    pub(super) fn identify(&mut self, principal: &Principal) {
        if let Some(person) = principal.person() {
            self.record.set_role(person.role);
        }
        let event = self.record.event();
        let identity = match principal {
            Principal::Anonymous => "anonymous",
            Principal::Key | Principal::AdminKey => "console-key",
            Principal::Operator => "operator",
            Principal::Backup => "backup",
            Principal::Token(holder) => {
                (event.key_id, event.pod) =
                    (holder.token_id().map(|id| format!("JTI={}", shortened(id))), holder.pod.clone());
                holder.identity.as_str()
            }
            Principal::Person(acting) => &person::identity(&acting.person().name),
            Principal::Roleless { name, .. } => &person::identity(name),
        };
        event.identity = Some(identity.into());
    }

    /// The same service, whose lookups and refusals go into this record, and which knows its caller.
    pub(super) fn observe(&mut self, service: &Service) -> Service {
        let Event { identity, pod, address, .. } = self.record.event();
        let service = service.named(CallerName::new(identity.as_deref(), pod.as_deref(), *address));
        self.trail.clone().map_or_else(|| service.clone(), |trail| service.with_trail(trail))
    }

    pub(super) fn finish(mut self, error: Option<&str>) {
        self.record.set_result(error);
    }
}

impl Drop for Audited {
    fn drop(&mut self) {
        if let Some(trail) = &self.trail {
            self.record.add_trail(trail);
        }
    }
}

/// A call that is refused at once looks nothing up, so its path has to tell.
fn trail_of_path(matched: &Matched) -> Trail {
    let trail = Trail::default();
    for (parameter, _) in matched.route.path_parameters() {
        let name = matched.parameter(parameter);
        match parameter {
            "queue" => trail.add(Object::Queue(name)),
            "topic" => trail.add(Object::Topic(name)),
            "name" => {
                let topic = matched.parameter("topic");
                trail.add(format_args!("subscription/{topic:.NAME_CHARS_MAX$}/{name:.NAME_CHARS_MAX$}"));
            }
            _ => {}
        }
    }
    trail
}
