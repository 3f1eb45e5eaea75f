//! Tells an autoscaler how many workers a queue needs, in the form of a Prometheus instant query.
//!
//! KEDA's `prometheus` trigger takes both a bearer token and a private CA from a `TriggerAuthentication`. Its `metrics-api`
//! trigger ignores the CA unless it has a client certificate, and `aws-sqs-queue` takes neither.

use std::borrow::Cow;
use std::net::IpAddr;
use std::num::NonZeroU64;
use std::sync::Arc;

use cmq_access::audit::{Event, Level};
use cmq_access::exchange::Holder;
use cmq_access::{Access, Key};
use cmq_admin::access::scaler_token;
use cmq_base::wall_clock;
use cmq_cluster::trail::Trail;
use cmq_cluster::types::{Class, NAME_BYTES_MAX, ServiceError};
use cmq_monitor::autoscaling::ScalingPolicy;
use cmq_net::http::{Response, text};
use hyper::header::{HeaderValue, WWW_AUTHENTICATE};
use hyper::http::request::Parts;
use hyper::{Method, StatusCode};
use parking_lot::Mutex;
use serde_json::json;

use crate::admin::bearer_token;
use crate::gate::Gate;
use crate::pages;
use crate::rules::Right;
use crate::sqs::assume_role::Throttle;

const PATH: &str = "/scaler/api/v1/query";

pub(super) fn is_query(head: &Parts) -> bool {
    head.method == Method::GET && head.uri.path() == PATH
}

/// Who asks.
enum Caller {
    /// The broker is open.
    Anybody,
    /// By the `scalerToken` of this key.
    Key(Arc<Key>),
    ServiceAccount(Holder),
}

/// Serves the queries of one port.
pub(super) struct Scaler {
    access: Access,
    gate: Gate,
    throttle: Mutex<Throttle>,
}

impl Scaler {
    pub(super) fn new(access: Access, gate: Gate) -> Self {
        Self { access, gate, throttle: Mutex::default() }
    }

    /// Serves and audits a request.
    pub(super) async fn serve(&self, head: &Parts, address: IpAddr) -> Response {
        let event = Event { api: "scaler", action: "Query", address: Some(address), ..Event::default() };
        let (mut record, trail) = (self.access.audit().begin(Level::All, None, event), Trail::default());
        let outcome = self.workers(head, address, &trail, record.event()).await;
        record.set_result(outcome.as_ref().err().map(|error| error.status.as_str()));
        record.add_trail(&trail);
        outcome.map_or_else(Error::response, instant_vector)
    }

    async fn workers(
        &self,
        head: &Parts,
        address: IpAddr,
        trail: &Trail,
        event: &mut Event,
    ) -> Result<u64, Error> {
        let gate = self.gate.with_trail(trail.clone());
        let service = match self.authenticate(head, address)? {
            Caller::Anybody => gate.for_key(None, Right::View)?,
            Caller::Key(key) => {
                event.key_id = Some(key.id().into());
                event.identity = key.identity().map(ToString::to_string);
                gate.for_key(Some(&key), Right::View)?
            }
            Caller::ServiceAccount(holder) => {
                (event.identity, event.pod) = (Some(holder.identity.to_string()), holder.pod);
                Cow::Owned(gate.for_identity(holder.identity, Right::View)?)
            }
        };
        let (queue, policy) = parse(head.uri.query().unwrap_or_default())?;
        Ok(service.monitor().desired_workers(&queue, &policy).await?)
    }

    fn authenticate(&self, head: &Parts, address: IpAddr) -> Result<Caller, Error> {
        let Some((keys, _)) = self.access.keys() else {
            pages::check_call(head, address)
                .map_err(|foreign| Error::new(StatusCode::FORBIDDEN, foreign.with_advice()))?;
            return Ok(Caller::Anybody);
        };
        let refused = |message: &str| Error::new(StatusCode::UNAUTHORIZED, message);
        let token = bearer_token(head).ok_or_else(|| {
            refused(
                "send the scalerToken of the queue's binding Secret, or a ServiceAccount token, as bearer token; \
                 in KEDA, set authModes: bearer",
            )
        })?;
        let now_s = wall_clock::now().as_secs();
        if !self.throttle.lock().admit(address, now_s) {
            let message = "too many queries from this address; poll less often";
            return Err(Error::new(StatusCode::TOO_MANY_REQUESTS, message));
        }
        if let Some(id) = scaler_token::key_id(token) {
            let key = keys.shared(id).filter(|key| scaler_token::is_valid(token, key.secret.hmac_sha256()));
            return key.cloned().map(Caller::Key).ok_or_else(|| {
                refused(
                    "the scalerToken belongs to no access key of this broker; take the current one from the queue's \
                     binding Secret",
                )
            });
        }
        let exchange = keys.exchange().ok_or_else(|| {
            refused("this broker takes no ServiceAccount tokens; send the scalerToken of the queue's binding Secret")
        })?;
        exchange.verify(token, now_s).map(Caller::ServiceAccount).map_err(|error| refused(&error.to_string()))
    }
}

/// The queue and the policy of a query string.
fn parse(query: &str) -> Result<(String, ScalingPolicy), Error> {
    let invalid = |message: &str| Error::new(StatusCode::BAD_REQUEST, message);
    let (mut queue, mut policy) = (String::new(), ScalingPolicy::default());
    for (name, value) in form_urlencoded::parse(query.as_bytes()) {
        let number = || {
            value
                .parse::<NonZeroU64>()
                .map_err(|_| invalid(&format!("{name} must be a whole number above 0")))
        };
        match &*name {
            "query" => queue = value.to_string(),
            "messagesPerWorker" => policy.messages_per_worker = number()?,
            "targetAgeSeconds" => policy.target_age_seconds = Some(number()?),
            "concurrency" => policy.concurrency = number()?,
            // KEDA always sends the present time.
            "time" => {}
            _ => {
                return Err(invalid(
                    "unknown parameter; allowed are query, messagesPerWorker, targetAgeSeconds and concurrency",
                ));
            }
        }
    }
    let is_of_name = |byte: u8| byte.is_ascii_alphanumeric() || b"-_.".contains(&byte);
    if queue.is_empty() || queue.len() > NAME_BYTES_MAX || !queue.bytes().all(is_of_name) {
        return Err(invalid("query must be the name of a queue, not its URL or PromQL"));
    }
    Ok((queue, policy))
}

fn instant_vector(workers: u64) -> Response {
    let sample = json!({"metric": {}, "value": [wall_clock::now().as_secs(), workers.to_string()]});
    let body = json!({"status": "success", "data": {"resultType": "vector", "result": [sample]}});
    super::json(StatusCode::OK, body.to_string().into())
}

/// A refused query. KEDA shows only the status, and would read an empty result as zero workers.
pub(crate) struct Error {
    pub(crate) status: StatusCode,
    message: String,
}

impl Error {
    fn new(status: StatusCode, message: impl Into<String>) -> Self {
        Self { status, message: message.into() }
    }

    fn response(self) -> Response {
        let mut response = text(self.status, self.message + "\n");
        if self.status == StatusCode::UNAUTHORIZED {
            response.headers_mut().insert(WWW_AUTHENTICATE, HeaderValue::from_static("Bearer"));
        }
        response
    }
}

impl From<ServiceError> for Error {
    fn from(error: ServiceError) -> Self {
        match error.class() {
            Class::Missing => {
                Self::new(StatusCode::NOT_FOUND, format!("{error}, or has no grant for the caller"))
            }
            Class::Denied => Self::new(StatusCode::FORBIDDEN, error.to_string()),
            Class::Exists
            | Class::Invalid
            | Class::Conflict
            | Class::OverLimit
            | Class::Throttled
            | Class::Unavailable
            | Class::Unknown
            | Class::Internal => Self::new(StatusCode::SERVICE_UNAVAILABLE, error.to_string()),
        }
    }
}
