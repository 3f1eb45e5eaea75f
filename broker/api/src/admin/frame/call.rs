//! What a handler gets.

use std::io::{Cursor, Write};
use std::sync::{Arc, OnceLock};

use bytes::Bytes;
use cmq_admin::people::Role;
use cmq_net::http::callers::{Caller, Taken};
use cmq_service::Service;
use serde::de::{DeserializeOwned, Error};
use serde::{Deserialize, Deserializer};
use tokio::time::Instant;

use super::Console;
use super::budget::Charge;
use super::error::{ApiError, shortened_to};
use super::guard::Principal;
use super::query::Query;
use super::route::{Matched, Route};

/// Characters of a JSON error that are repeated to the caller.
const ERROR_CHARS_MAX: usize = 400;

/// A request that is authorized, and whose parameters are within their bounds.
pub(crate) struct Call {
    pub(crate) console: Arc<Console>,
    pub(crate) caller: Caller,
    pub(crate) principal: Principal,
    /// Within the scope of the principal. An error until the broker is open.
    pub(crate) service: Result<Service, ApiError>,
    /// All routes of the listener.
    pub(crate) routes: &'static [Route],
    pub(crate) matched: Matched,
    pub(crate) query: Query,
    pub(crate) body: Bytes,
    /// Counts the body against the memory of the port.
    pub(crate) _memory: Taken,
    /// Covers the body, what is read from it, and the response. A handler that builds more has to cover that.
    pub(crate) charge: Arc<Charge>,
    pub(crate) may_change: bool,
    pub(crate) is_ready: bool,
    /// Holds back the response. A handler that slept instead would keep its team's turn to walk.
    pub(crate) respond_at: Arc<OnceLock<Instant>>,
}

impl Call {
    pub(crate) fn service(&self) -> Result<&Service, ApiError> {
        self.service.as_ref().map_err(ApiError::clone)
    }

    /// The namespace to which the caller is confined.
    pub(crate) fn namespace(&self) -> Option<&str> {
        self.principal.namespace()
    }

    /// Whether the caller may know what is private to a namespace, or with None to the owner of the broker.
    pub(crate) fn acts_for(&self, namespace: Option<&str>) -> bool {
        self.namespace().is_none_or(|own| Some(own) == namespace)
    }

    /// The part of the path that the route calls `{name}`.
    pub(crate) fn path(&self, name: &str) -> &str {
        self.matched.parameter(name)
    }

    /// The body. `form` shows it to a caller who sent something else.
    pub(crate) fn json<T: DeserializeOwned>(&self, form: &str) -> Result<T, ApiError> {
        object_of(&self.body, form)
    }

    /// As [`Call::json`], for a body that may be empty.
    pub(crate) fn json_or_default<T: DeserializeOwned + Default>(&self, form: &str) -> Result<T, ApiError> {
        if self.body.is_empty() { Ok(T::default()) } else { self.json(form) }
    }

    pub(crate) fn shows_bodies(&self) -> bool {
        !self.console.settings().hides_bodies && self.has_role(Role::Read)
    }

    /// Whether the caller has this role or a higher one. Only people are limited by roles.
    pub(crate) fn has_role(&self, role: Role) -> bool {
        self.principal.person().is_none_or(|person| person.role >= role)
    }
}

/// What has to be an object: a list of its fields without names would do too otherwise.
pub(crate) struct Object<T>(pub(crate) T);

impl<'de, T: DeserializeOwned> Deserialize<'de> for Object<T> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let object = serde_json::Map::deserialize(deserializer)?;
        T::deserialize(serde_json::Value::Object(object)).map(Self).map_err(D::Error::custom)
    }
}

/// Reads a body, which has to be a JSON object.
pub(crate) fn object_of<'a, T: Deserialize<'a>>(body: &'a [u8], form: &str) -> Result<T, ApiError> {
    // serde would take a list for the fields in their order.
    if body.trim_ascii_start().first() != Some(&b'{') {
        return Err(ApiError::body("the body is not a JSON object", form));
    }
    serde_json::from_slice(body).map_err(|error| {
        // The error may quote megabytes, which are not worth a copy.
        let mut start = Cursor::new([0; 4 * (ERROR_CHARS_MAX + 1)]);
        let _ = write!(start, "{error}");
        let start = String::from_utf8_lossy(&start.get_ref()[..start.position() as usize]);
        ApiError::body(shortened_to(&start, ERROR_CHARS_MAX), form)
    })
}
