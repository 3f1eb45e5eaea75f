//! A plain POST is a message, for programs that can call a webhook but cannot sign for SQS.

pub(crate) mod error;
mod message;

use std::net::IpAddr;
use std::sync::Arc;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use bytes::Bytes;
use cmq_access::audit::{Event, Level};
use cmq_access::{Access, Key};
use cmq_cluster::trail::Trail;
use cmq_cluster::types::{NAME_BYTES_MAX, ServiceError};
use cmq_engine::attributes::QueueKind;
use cmq_metrics::{CallMetrics, Metrics};
use cmq_net::http::callers::Caller;
use cmq_net::http::limits::{BODY_BYTES_MAX, BODY_WITHIN};
use cmq_net::http::{Response, body};
use cmq_topics::TopicError;
use hyper::body::Incoming;
use hyper::header::AUTHORIZATION;
use hyper::http::request::Parts;
use hyper::{Method, StatusCode};
use serde_json::json;
use tokio::time::Instant;

use crate::gate::Gate;
use crate::pages::{self, Foreign};
use crate::rules::Right;
use crate::sqs::value::is_word;
use error::{Error, Kind};
use message::Message;

const API: &str = "inbox";
/// The actions in metrics and audit records, in the order of [`Target`].
const ACTIONS: [&str; 2] = ["SendMessage", "Publish"];

/// What the path of a request names.
#[derive(Clone, Copy)]
pub(super) enum Target {
    Queue,
    Topic,
}

/// The target of a request and its name, if the request is for the inbox.
pub(super) fn target(head: &Parts) -> Option<(Target, &str)> {
    match head.uri.path().strip_prefix("/inbox/")?.split_once('/')? {
        ("queues", name) => Some((Target::Queue, name)),
        ("topics", name) => Some((Target::Topic, name)),
        _ => None,
    }
}

/// Serves the POSTs of one port.
pub(super) struct Inbox {
    access: Access,
    gate: Gate,
    is_tls: bool,
    calls: CallMetrics,
}

impl Inbox {
    pub(super) fn new(access: Access, gate: Gate, is_tls: bool, metrics: &Metrics) -> Self {
        Self {
            access,
            gate,
            is_tls,
            calls: CallMetrics::new(metrics.registry(), API, ACTIONS, Kind::outcome_codes()),
        }
    }

    /// Serves, counts and audits a request.
    pub(super) async fn serve(
        &self,
        (target, name): (Target, &str),
        head: &Parts,
        body: &mut Incoming,
        caller: &Caller,
    ) -> Response {
        let (started, address) = (Instant::now(), caller.peer());
        let event =
            Event { api: API, action: ACTIONS[target as usize], address: Some(address), ..Event::default() };
        let (mut record, trail) = (self.access.audit().begin(Level::All, None, event), Trail::default());
        let outcome = match self.admit(head, address) {
            Ok(key) => {
                let (event, key) = (record.event(), key.as_deref());
                event.key_id = key.map(|key| key.id().into());
                event.identity = key.and_then(Key::identity).map(ToString::to_string);
                let gate = self.gate.with_trail(trail.clone()).named(crate::caller::identify(
                    key,
                    address,
                    &head.headers,
                ));
                match body::read(head, body, BODY_BYTES_MAX, started + BODY_WITHIN, caller).await {
                    Ok((bytes, _in_use)) => store(&gate, key, (target, name), head, bytes).await,
                    Err(error) => Err(error.into()),
                }
            }
            Err(refusal) => {
                body::drain(head, body, started + BODY_WITHIN, caller).await;
                Err(refusal)
            }
        };
        let refusal = outcome.as_ref().err().map(Error::kind);
        record.set_result(refusal.map(Kind::name));
        record.add_trail(&trail);
        self.calls.record(Some(target as usize), refusal.map_or(0, Kind::code), started.elapsed());
        outcome.map_or_else(Error::response, |id| {
            super::json(StatusCode::OK, json!({"messageId": id}).to_string().into())
        })
    }

    /// The key of a request that may be read. None: the broker is open to anybody.
    fn admit(&self, head: &Parts, address: IpAddr) -> Result<Option<Arc<Key>>, Error> {
        if head.method != Method::POST {
            return Err(Error::new(Kind::Method, "the inbox takes only POST"));
        }
        let Some((keys, _)) = self.access.keys() else {
            pages::check_call(head, address)
                .map_err(|foreign| Error::new(Kind::Denied, foreign.with_advice()))?;
            return Ok(None);
        };
        // A browser adds a password that it has cached to the requests of any page.
        if let Err(foreign @ Foreign::Page(_)) = pages::check_page(head) {
            return Err(Error::new(Kind::Denied, foreign));
        }
        if !self.is_tls && !pages::is_from_here(address) {
            return Err(Error::new(
                Kind::Denied,
                "a password needs TLS; set spec.tls.client of the Broker, or --client-tls",
            ));
        }
        let password = password(head).unwrap_or_default();
        let key = password.split_once(':').and_then(|(id, secret)| keys.of_password(id, secret));
        let advice = "send Authorization: Bearer ID:SECRET, or Basic, of an access key with inbox: true";
        key.cloned().map(Some).ok_or_else(|| Error::new(Kind::Unauthenticated, advice))
    }
}

/// `ID:SECRET` of either scheme.
fn password(head: &Parts) -> Option<String> {
    let (scheme, value) =
        str::from_utf8(head.headers.get(AUTHORIZATION)?.as_bytes()).ok()?.split_once(' ')?;
    if scheme.eq_ignore_ascii_case("basic") {
        return String::from_utf8(STANDARD.decode(value.trim()).ok()?).ok();
    }
    scheme.eq_ignore_ascii_case("bearer").then(|| value.trim().to_owned())
}

/// Sends or publishes the message, and returns the id that SQS and SNS clients see.
async fn store(
    gate: &Gate,
    key: Option<&Key>,
    (target, name): (Target, &str),
    head: &Parts,
    body: Bytes,
) -> Result<String, Error> {
    let (service, message) = (&*gate.for_key(key, Right::Send)?, Message::read(head, body)?);
    if !is_word(name.strip_suffix(".fifo").unwrap_or(name), NAME_BYTES_MAX) {
        return Err(Error::new(Kind::Missing, "the path must end in the name of a queue or topic"));
    }
    match target {
        Target::Queue => {
            let (queue, uuids) = (service.queues().find(name).await?, service.cluster().uuids()?);
            let is_fifo = queue.attributes.kind != QueueKind::Standard;
            match queue.attributes.kind {
                QueueKind::Standard => message.check_standard()?,
                QueueKind::Fifo { .. } => message.check_fifo(queue.attributes.content_based_deduplication)?,
            }
            let sent = service
                .queues()
                .send(name, vec![message.into_outgoing(is_fifo, key.map(Key::sender))])
                .await?;
            Ok(uuids.of(*sent.first().ok_or(ServiceError::Unknown)?))
        }
        Target::Topic => {
            let publisher = service.topics().publisher(name).await.map_err(|error| match error {
                // The topic is draining, which like a closed queue ends when it is declared again.
                TopicError::Invalid(_) => Error::new(Kind::OverLimit, error),
                error => error.into(),
            })?;
            let settings = &publisher.topic().settings;
            match settings.fifo {
                None => message.check_standard()?,
                Some(_) => message.check_fifo(settings.content_based_deduplication)?,
            }
            let published = publisher.publish(vec![message.into_publication()]).await?.pop();
            // A refusal here is of a subscriber's queue, and none of the sender's fault.
            let published = published.unwrap_or(Err(ServiceError::Unknown));
            Ok(published.map_err(|error| Error::new(Kind::Unavailable, error))?.id.to_string())
        }
    }
}
