//! What a route is, and how a request finds its own.

use std::pin::Pin;

use cmq_admin::people::Role;
use hyper::{Method, StatusCode};
use percent_encoding::percent_decode_str;
use schemars::SchemaGenerator;
use serde_json::Value;

use super::call::Call;
use super::error::ApiError;
use super::query::Parameter;
use super::reply::{Reply, Respond};

/// What all paths begin with.
pub(crate) const PREFIX: &str = "/api/v1";
/// Bytes of a request's body at most, unless the call carries messages or manifests.
///
/// Beyond it: the caller gets status 413.
pub(crate) const BODY_BYTES_MAX: usize = 4 << 10;
/// Bytes of the body of a call that carries messages, manifests or declarations.
///
/// Beyond it: the caller gets status 413.
pub(crate) const LARGE_BODY_BYTES_MAX: usize = 16 << 20;

/// The right that a call needs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Need {
    Read,
    /// To read everything at once, which the certificate of a backup job allows too.
    Backup,
    Change,
    /// To do the operator's work, which the console key allows only on an admin port without TLS.
    Operate,
}

/// Describes a body for OpenAPI.
type Content = fn(&mut SchemaGenerator) -> Value;
type Serving = Pin<Box<dyn Future<Output = Result<Reply, ApiError>> + Send>>;

/// One call of the API.
pub(crate) struct Route {
    pub(crate) method: &'static str,
    /// Below [`PREFIX`]. A segment in braces is a parameter.
    pub(crate) path: &'static str,
    /// The `operationId`.
    pub(crate) id: &'static str,
    pub(crate) needs: Need,
    /// The lowest role with which a person may call it: unless the route says otherwise, `view` to read and `admin` to change.
    pub(crate) role: Role,
    /// Whether it reads, and its response may have bodies, attributes or what is derived from them. Such a call is audited like a change.
    pub(crate) shows_content: bool,
    /// Whether a team may call it for its namespace. Its handler then has to show and change nothing but what `Call::service` sees.
    pub(crate) is_for_teams: bool,
    /// Whether it may walk over the messages of a queue. A team makes one such call at a time.
    pub(crate) is_walk: bool,
    /// Whether it may compute for milliseconds even with a small body. It then runs as long work, like every call with a large one.
    pub(crate) is_long: bool,
    /// Its first sentence is the summary.
    pub(crate) description: &'static str,
    pub(crate) parameters: &'static [Parameter],
    pub(crate) request: Option<Content>,
    pub(crate) is_body_required: bool,
    pub(crate) body_bytes_max: usize,
    pub(crate) response: Content,
    handler: Box<dyn Fn(Call) -> Serving + Send + Sync>,
}

impl Route {
    /// `line` is a method and a path, such as `GET /queues/{queue}`.
    pub(crate) fn new<R, F>(line: &'static str, id: &'static str, needs: Need, handler: fn(Call) -> F) -> Self
    where
        R: Respond + Send + 'static,
        F: Future<Output = Result<R, ApiError>> + Send + 'static,
    {
        let (method, path) = line.split_once(' ').expect("a route has a method and a path");
        Self {
            method,
            path,
            id,
            needs,
            role: if needs == Need::Read { Role::View } else { Role::Admin },
            shows_content: false,
            is_for_teams: false,
            is_walk: false,
            is_long: false,
            description: "",
            parameters: &[],
            request: None,
            is_body_required: false,
            body_bytes_max: BODY_BYTES_MAX,
            response: R::content,
            handler: Box::new(move |call| {
                Box::pin(async move {
                    let charge = call.charge.clone();
                    let response = handler(call).await?;
                    if matches!(needs, Need::Change | Need::Operate) {
                        charge.allow_overdraft();
                    }
                    response.into_reply(charge).await
                })
            }),
        }
    }

    pub(crate) fn about(self, description: &'static str) -> Self {
        Self { description, ..self }
    }

    pub(crate) fn for_teams(self) -> Self {
        Self { is_for_teams: true, ..self }
    }

    pub(crate) fn role(self, role: Role) -> Self {
        Self { role, ..self }
    }

    pub(crate) fn shows_content(self) -> Self {
        Self { shows_content: true, role: Role::Read, ..self }
    }

    pub(crate) fn walks(self) -> Self {
        Self { is_walk: true, ..self }
    }

    pub(crate) fn computes(self) -> Self {
        Self { is_long: true, ..self }
    }

    pub(crate) fn query(self, parameters: &'static [Parameter]) -> Self {
        Self { parameters, ..self }
    }

    pub(crate) fn optional_body<T: Respond>(self) -> Self {
        Self { request: Some(T::content), ..self }
    }

    pub(crate) fn body<T: Respond>(self) -> Self {
        Self { is_body_required: true, ..self.optional_body::<T>() }
    }

    pub(crate) fn large_body<T: Respond>(self) -> Self {
        Self { body_bytes_max: LARGE_BODY_BYTES_MAX, ..self.body::<T>() }
    }

    pub(crate) fn serve(&self, call: Call) -> Serving {
        (self.handler)(call)
    }

    /// The parameters in the path, each with the index of its segment.
    pub(crate) fn path_parameters(&self) -> impl Iterator<Item = (&'static str, usize)> {
        self.path
            .split('/')
            .zip(0..)
            .filter_map(|(segment, index)| Some((segment.strip_prefix('{')?.strip_suffix('}')?, index)))
    }

    fn has_path(&self, segments: &[String]) -> bool {
        let matches = |(pattern, segment): (&str, &String)| {
            pattern == segment || pattern.starts_with('{') && !segment.is_empty()
        };
        self.path.split('/').zip(segments).all(matches) && self.path.split('/').count() == segments.len()
    }
}

/// The route of a request, with the decoded segments of its path.
pub(crate) struct Matched {
    pub(crate) route: &'static Route,
    segments: Vec<String>,
}

impl Matched {
    pub(crate) fn parameter(&self, name: &str) -> &str {
        let found = self.route.path_parameters().find(|(known, _)| *known == name);
        &self.segments[found.expect("a handler reads only the parameters of its route").1]
    }
}

pub(crate) fn find(routes: &'static [Route], method: &Method, path: &str) -> Result<Matched, ApiError> {
    let decode = |segment: &str| percent_decode_str(segment).decode_utf8().ok().map(String::from);
    let segments = path.strip_prefix(PREFIX).and_then(|path| path.split('/').map(decode).collect());
    let segments: Vec<String> = segments.unwrap_or_default();
    let method = if method == Method::HEAD { "GET" } else { method.as_str() };
    let mut allowed = Vec::new();
    for route in routes {
        match route.method {
            _ if !route.has_path(&segments) => {}
            same if same == method => return Ok(Matched { route, segments }),
            "GET" => allowed.push("GET, HEAD"),
            other => allowed.push(other),
        }
    }
    Err(if allowed.is_empty() {
        ApiError::new(StatusCode::NOT_FOUND, "unknown_call", "no such call")
            .allowing("the calls that GET /api/v1/openapi.json lists")
    } else {
        ApiError::new(StatusCode::METHOD_NOT_ALLOWED, "method_not_allowed", "this call has another method")
            .allowing(allowed.join(", "))
    })
}
