//! What a route is, and how a request finds its own.

use std::pin::Pin;

use cmq_admin::people::Role;
use hyper::{Method, StatusCode};
use percent_encoding::percent_decode_str;
use schemars::SchemaGenerator;
use serde_json::Value;

use super::call::{Call, Reply, Respond};
use super::error::ApiError;
use super::query::Parameter;
use super::routes::ROUTES;
use super::{BODY_BYTES_MAX, declare};

/// What all paths begin with.
pub(super) const PREFIX: &str = "/api/v1";

/// The right that a call needs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Need {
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
pub(super) struct Route {
    pub(super) method: &'static str,
    /// Below [`PREFIX`]. A segment in braces is a parameter.
    pub(super) path: &'static str,
    /// The `operationId`.
    pub(super) id: &'static str,
    pub(super) needs: Need,
    /// The lowest role with which a person may call it: unless the table says otherwise, `view` to read and `admin` to change.
    pub(super) role: Role,
    /// Whether it reads, and its response may have bodies, attributes or what is derived from them. Such a call is audited like a change.
    pub(super) shows_content: bool,
    /// Whether a team may call it for its namespace. Its handler then has to show and change nothing but what `Call::service` sees.
    pub(super) is_for_teams: bool,
    /// Whether it may walk over the messages of a queue. A team makes one such call at a time.
    pub(super) is_walk: bool,
    /// Its first sentence is the summary.
    pub(super) description: &'static str,
    pub(super) parameters: &'static [Parameter],
    pub(super) request: Option<Content>,
    pub(super) is_body_required: bool,
    pub(super) body_bytes_max: usize,
    pub(super) response: Content,
    handler: Box<dyn Fn(Call) -> Serving + Send + Sync>,
}

impl Route {
    /// `line` is a method and a path, such as `GET /queues/{queue}`.
    pub(super) fn new<R, F>(line: &'static str, id: &'static str, needs: Need, handler: fn(Call) -> F) -> Self
    where
        R: Respond + 'static,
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
            description: "",
            parameters: &[],
            request: None,
            is_body_required: false,
            body_bytes_max: BODY_BYTES_MAX,
            response: R::content,
            handler: Box::new(move |call| Box::pin(async move { handler(call).await.map(R::into_reply) })),
        }
    }

    pub(super) fn about(self, description: &'static str) -> Self {
        Self { description, ..self }
    }

    pub(super) fn for_teams(self) -> Self {
        Self { is_for_teams: true, ..self }
    }

    pub(super) fn role(self, role: Role) -> Self {
        Self { role, ..self }
    }

    pub(super) fn shows_content(self) -> Self {
        Self { shows_content: true, role: Role::Read, ..self }
    }

    pub(super) fn walks(self) -> Self {
        Self { is_walk: true, ..self }
    }

    pub(super) fn query(self, parameters: &'static [Parameter]) -> Self {
        Self { parameters, ..self }
    }

    pub(super) fn optional_body<T: Respond>(self) -> Self {
        Self { request: Some(T::content), ..self }
    }

    pub(super) fn body<T: Respond>(self) -> Self {
        Self { is_body_required: true, ..self.optional_body::<T>() }
    }

    pub(super) fn large_body<T: Respond>(self) -> Self {
        Self { body_bytes_max: declare::BODY_BYTES_MAX, ..self.body::<T>() }
    }

    pub(super) fn serve(&self, call: Call) -> Serving {
        (self.handler)(call)
    }

    /// The parameters in the path, each with the index of its segment.
    pub(super) fn path_parameters(&self) -> impl Iterator<Item = (&'static str, usize)> {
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
pub(super) struct Matched {
    pub(super) route: &'static Route,
    segments: Vec<String>,
}

impl Matched {
    pub(super) fn parameter(&self, name: &str) -> &str {
        let found = self.route.path_parameters().find(|(known, _)| *known == name);
        &self.segments[found.expect("a handler reads only the parameters of its route").1]
    }
}

pub(super) fn find(method: &Method, path: &str) -> Result<Matched, ApiError> {
    let decode = |segment: &str| percent_decode_str(segment).decode_utf8().ok().map(String::from);
    let segments = path.strip_prefix(PREFIX).and_then(|path| path.split('/').map(decode).collect());
    let segments: Vec<String> = segments.unwrap_or_default();
    let method = if method == Method::HEAD { "GET" } else { method.as_str() };
    let mut allowed = Vec::new();
    for route in ROUTES.iter() {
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_route_hides_another() {
        for route in ROUTES.iter() {
            let found = find(&route.method.parse().unwrap(), &format!("{PREFIX}{}", route.path)).unwrap();
            assert_eq!(found.route.id, route.id);
            assert_eq!(ROUTES.iter().filter(|other| other.id == route.id).count(), 1, "{}", route.id);
            // The tester only reads, but a message does not fit into a URL.
            assert_eq!(
                route.method == "GET" || route.id == "testFilters",
                route.needs == Need::Read,
                "{}",
                route.id
            );
            assert!(route.description.ends_with('.'), "{}", route.id);
        }
    }

    #[test]
    fn a_route_that_selects_messages_walks() {
        for route in ROUTES.iter().filter(|route| !route.is_walk) {
            let selects = route.path.contains("{ref}") || route.parameters.iter().any(|it| it.name == "id");
            assert!(!selects, "{}", route.id);
        }
    }

    #[test]
    fn paths_are_decoded_by_segment() {
        assert_eq!(find(&Method::HEAD, "/api/v1/queues/a%20%2Fb").unwrap().parameter("queue"), "a /b");
        assert_eq!(find(&Method::POST, "/api/v1/%64eclare").unwrap().route.needs, Need::Operate);
        for path in [
            "/api/v1",
            "/api/v1/",
            "/api/v1/queues/",
            "/api/v1/queues/%ff",
            "/api/v2/queues",
            "/api/v11/queues",
        ] {
            assert_eq!(find(&Method::GET, path).err().unwrap().code, "unknown_call", "{path}");
        }
        let refused = find(&Method::PUT, "/api/v1/queues/q/redrive").err().unwrap();
        assert_eq!(refused.allowed.unwrap(), "GET, HEAD, POST, DELETE");
    }
}
