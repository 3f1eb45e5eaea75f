//! The SQS protocol: AWS JSON 1.0, which SDKs speak since late 2023, and Query, which older ones do. Both are read into the same
//! calls.

mod action;
pub(super) mod assume_role;
mod attributes;
mod batch;
mod bounded_list;
mod completion;
mod delete;
mod digest;
mod error;
mod extra;
pub(super) mod form;
#[cfg(feature = "fuzzing")]
pub(super) mod fuzzing;
pub(super) mod identity;
mod json;
pub(super) mod message;
mod move_tasks;
pub(super) mod names;
mod permissions;
pub(super) mod query;
mod query_json;
mod queues;
mod receive;
mod redrive;
pub(super) mod send;
pub(super) mod signature;
mod tags;
pub(super) mod value;
mod visibility;

use std::sync::Arc;

use bytes::Bytes;
use cmq_access::{Access, Key};
use cmq_base::answers::AnswerShare;
use cmq_cluster::types::ServiceError;
use cmq_engine::catalogue::QueueEntry;
use cmq_net::http::Response;
use cmq_service::Service;
use http_body_util::Full;
use hyper::header::{CONTENT_TYPE, HeaderMap, HeaderName, HeaderValue};
use hyper::http::request::Parts;
use serde::Serialize;
use serde_json::Value;
use uuid::Uuid;

use super::pages;
use super::rules::{CallSummary, Class, Replay, Right};
use crate::gate::Gate;
use action::Call;
use json::json;
use names::Names;

pub(crate) use action::{Action, NAMES as ACTIONS};
pub(crate) use attributes::asks_for_encryption;
pub(crate) use error::{Error, Kind, outcome_codes};
pub(super) use names::{last_in_path, of_path as queue_of_path};
pub(super) use signature::name_host;

pub(super) const TARGET: HeaderName = HeaderName::from_static("x-amz-target");
const TRACE: HeaderName = HeaderName::from_static("x-amzn-trace-id");
/// Bytes of a trace header that a message takes with it.
pub(crate) const TRACE_BYTES_MAX: usize = 1_024;

/// In which form a request and its answer are written.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Form {
    Json,
    Query,
    /// A Query request that asks for its response in JSON.
    QueryJson,
}

/// What every answer begins with.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Asked {
    pub(crate) form: Form,
    /// The number that the answer names the request by.
    pub(crate) id: u64,
}

/// A request that was read, whether it can be served or not.
#[derive(Debug)]
pub(crate) struct Request {
    asked: Asked,
    action: Option<Action>,
    client: Client,
    call: Result<Call, Error>,
}

/// What a call needs to know of the one who makes it.
#[derive(Debug)]
struct Client {
    names: Names,
    /// The key that signed the request.
    key: Option<Arc<Key>>,
    /// What the request is a part of, as its sender traces it.
    trace: Option<Box<str>>,
    /// The queue that a call without `QueueUrl` means.
    queue_in_path: Option<Box<str>>,
}

/// What serves a call.
struct Context<'a> {
    service: &'a Service,
    form: Form,
    client: Client,
    /// Memory for an answer with messages.
    share: &'a mut AnswerShare,
}

impl Context<'_> {
    /// The queue that a call names by its URL.
    ///
    /// # Errors
    /// It names none, there is none of this name, or the broker cannot take the call now.
    async fn queue(&self, url: Option<&str>) -> Result<Arc<QueueEntry>, Error> {
        let name = queue_name(url.or(self.client.queue_in_path.as_deref()))?;
        self.service.queues().find(name).await.map_err(|refusal| self.lookup_error(refusal, name))
    }

    /// As [`Context::queue`], with every change that was answered before, by whichever broker.
    async fn latest_queue(&self, url: Option<&str>) -> Result<Arc<QueueEntry>, Error> {
        let name = queue_name(url.or(self.client.queue_in_path.as_deref()))?;
        self.service.queues().find_latest(name).await.map_err(|refusal| self.lookup_error(refusal, name))
    }

    /// As [`Context::latest_queue`], for a call that needs its right only if it changes something. The change checks that right.
    async fn queue_to_repeat(&self, url: Option<&str>) -> Result<Arc<QueueEntry>, Error> {
        let name = queue_name(url.or(self.client.queue_in_path.as_deref()))?;
        let found = self.service.needing(Right::View).queues().find_latest(name).await;
        found.map_err(|refusal| self.lookup_error(refusal, name))
    }

    /// A caller that has kept the hosted name of another team's queue learns the qualified one.
    fn lookup_error(&self, refusal: ServiceError, name: &str) -> Error {
        let error = Error::from(refusal);
        if error.kind == Kind::QueueDoesNotExist
            && let Some(suggestion) = self.service.queues().suggest_queues(name)
        {
            return Error::new(error.kind, format!("{} {suggestion}", error.text));
        }
        error
    }
}

fn queue_name(url: Option<&str>) -> Result<&str, Error> {
    /// A long poll keeps its URL.
    const URL_BYTES_MAX: usize = 2_048;
    let url = url.ok_or_else(|| Error::lacking("QueueUrl"))?;
    if url.len() > URL_BYTES_MAX {
        return Err(Error::invalid_parameter(format!("QueueUrl has more than {URL_BYTES_MAX} bytes.")));
    }
    Ok(names::of_url(url))
}

/// The answer to a request, with what the metrics say of it.
#[derive(Debug)]
pub(crate) struct Answer {
    asked: Asked,
    /// None where the request named no action of the protocol.
    pub(crate) action: Option<Action>,
    /// As in [`outcome_codes`].
    pub(crate) code: u32,
    pub(crate) error: Option<Error>,
    pub(crate) body: Bytes,
}

impl Request {
    /// Reads a request: who calls, what is asked.
    pub(crate) fn read(
        asked: Asked,
        access: &Access,
        gate: &Gate,
        head: &Parts,
        is_tls: bool,
        now_s: u64,
        body: &[u8],
    ) -> Self {
        let region = signature::region(&head.headers, head.uri.query().unwrap_or_default());
        let names = Names::new(&head.headers, pages::host(head), is_tls, region);
        let trace = trace(&head.headers);
        let queue_in_path = names::last_in_path(head.uri.path()).map(Into::into);
        let client = Client { names, key: None, trace, queue_in_path };
        let asked = Asked { form: asked.form.of_request(head, body), ..asked };
        let mut request = Self { asked, action: None, client, call: Err(Error::internal()) };
        request.call = request.read_call(access, gate, head, now_s, body);
        request
    }

    fn read_call(
        &mut self,
        access: &Access,
        gate: &Gate,
        head: &Parts,
        now_s: u64,
        body: &[u8],
    ) -> Result<Call, Error> {
        let mut parameters = match self.asked.form {
            Form::Json => None,
            Form::Query | Form::QueryJson => Some(query::read(head.uri.query().unwrap_or_default(), body)?),
        };
        let action = parameters.as_mut().and_then(|parameters| parameters.remove("Action"));
        let name = action.as_ref().and_then(Value::as_str).unwrap_or_else(|| form::action_in_head(head));
        // Metrics count a call under its action even when it is not allowed.
        self.action = Action::named(name);
        let scope = || signature::service(&head.headers, head.uri.query().unwrap_or_default());
        if self.action.is_none() && name != identity::ACTION && scope() == Some(identity::SERVICE) {
            let served = [identity::ACTION, assume_role::ACTION].join(" and ");
            return Err(Error::not_served(format!("Of STS, this broker serves only {served}.")));
        }
        let key_id = signature::key_id(&head.headers, head.uri.query().unwrap_or_default());
        if let Some((keys, policy)) = access.keys_or_drain_key(key_id, |id| gate.drain_secret(id)) {
            let signed = signature::Head {
                method: head.method.as_str(),
                path: head.uri.path(),
                query: head.uri.query().unwrap_or_default(),
                headers: &head.headers,
                now_s,
            };
            let (key, signer) = match name {
                identity::ACTION => signature::verify_for(identity::SERVICE, &keys, policy, &signed, body),
                _ => signature::verify(&keys, policy, &signed, body),
            }?;
            let is_drain_key = key.scope.as_ref().is_some_and(|scope| scope.is_drain());
            self.client.key = Some(key);
            if is_drain_key && !self.action.is_some_and(Action::drains) {
                let text = "A drain key may only receive, delete, change visibility and read attributes.";
                return Err(Error::new(Kind::AccessDenied, text));
            }
            if let Some(signed) = &signer.signed
                && self.action.is_some_and(|action| action.rules().replay == Replay::Guarded)
            {
                access.first_time(signed, now_s).map_err(Error::repeated_call)?;
            }
        }
        if name == identity::ACTION {
            return Ok(Call::GetCallerIdentity);
        }
        let is_at_queue = names::of_path(head.uri.path()).is_some();
        if name.is_empty() {
            let error = Error::lacking("Action");
            return Err(if is_at_queue { Error { kind: Kind::UnknownOperation, ..error } } else { error });
        }
        let action = self.action.ok_or_else(|| Error::unknown_action(name))?;
        let Some(parameters) = parameters else {
            // Some clients send no body where there is nothing to say.
            let body = if body.is_empty() { b"{}" } else { body };
            return json::call(action, body);
        };
        if is_at_queue && matches!(action, Action::CreateQueue | Action::ListQueues) {
            return Err(Error::unknown_action(name));
        }
        Call::read(action, Value::Object(parameters))
    }

    pub(crate) fn summary(&self) -> CallSummary<'_> {
        let (api, action) = match self.call {
            Ok(Call::GetCallerIdentity) => (identity::SERVICE, Some((identity::ACTION, Class::Read))),
            _ => ("sqs", self.action.map(|action| (action.name(), action.rules().class))),
        };
        CallSummary { api, request_id: number_as_uuid(self.asked.id), action, key: self.key() }
    }

    /// The key that has signed it.
    pub(crate) fn key(&self) -> Option<&Key> {
        self.client.key.as_deref()
    }

    /// Whether it names an action of SQS.
    pub(crate) fn has_action(&self) -> bool {
        self.action.is_some()
    }

    /// Whether it asks for messages.
    pub(crate) fn is_receive(&self) -> bool {
        matches!(self.call, Ok(Call::ReceiveMessage(_)))
    }

    /// Whether it sends messages.
    pub(crate) fn brings_messages(&self) -> bool {
        matches!(self.call, Ok(Call::SendMessage(_) | Call::SendMessageBatch(_)))
    }

    /// Does what is asked and writes the answer. `share` has the memory for one with messages then.
    pub(crate) async fn serve(self, gate: &Gate, share: &mut AnswerShare) -> Answer {
        let Self { asked, action, client, call } = self;
        let client = Client { names: client.names.at(gate), ..client };
        // What may not be done costs others nothing.
        let call = call.and_then(|call| {
            let right = action.map_or(Right::View, |action| action.rules().right);
            let service = gate.for_key(client.key.as_deref(), right)?;
            if action.is_some_and(|action| action.rules().class != Class::Message) {
                service.cluster().admit_management()?;
            }
            Ok((call, service))
        });
        let outcome = match call {
            Ok((call, service)) => {
                call.serve(asked, &mut Context { service: &service, form: asked.form, client, share }).await
            }
            Err(error) => Err(error),
        };
        match outcome {
            Ok(body) => Answer { asked, action, code: 0, error: None, body },
            Err(error) => Answer { action, ..refuse(asked, error) },
        }
    }
}

/// The answer to a request that is not done.
pub(crate) fn refuse(asked: Asked, error: Error) -> Answer {
    let body = match asked.form {
        Form::Query => query::refusal(&number_as_uuid(asked.id), &error),
        Form::QueryJson => json(&query_json::refusal(&number_as_uuid(asked.id), &error)),
        Form::Json => {
            #[derive(Serialize)]
            struct Refusal<'a> {
                #[serde(rename = "__type")]
                shape: String,
                message: &'a str,
            }
            let shape = format!("com.amazonaws.sqs#{}", error.row().shape);
            json(&Refusal { shape, message: &error.text })
        }
    };
    Answer { asked, action: None, code: error.code(), error: Some(error), body: body.into() }
}

/// The result of an action.
trait Outcome {
    /// The body of the response.
    fn write(&self, asked: Asked, action: &str) -> Bytes;
}

/// An action without any result serializes as null.
impl<T: Serialize> Outcome for T {
    fn write(&self, asked: Asked, action: &str) -> Bytes {
        let tree = || serde_json::to_value(self).expect("every key is text");
        let body = match asked.form {
            Form::Json => json(self),
            Form::Query => query::answer(action, &number_as_uuid(asked.id), &tree()),
            Form::QueryJson => json(&query_json::response(action, &number_as_uuid(asked.id), tree())),
        };
        if body == b"null" { Bytes::new() } else { body.into() }
    }
}

impl Answer {
    pub(crate) fn form(&self) -> Form {
        self.asked.form
    }

    /// Whether it blames the caller for a request that names no action of the protocol.
    pub(crate) fn is_refusal_of_no_action(&self) -> bool {
        self.action.is_none() && self.error.as_ref().is_some_and(Error::is_callers)
    }

    pub(crate) fn error_code(&self) -> Option<&'static str> {
        self.error.as_ref().map(|error| error.row().code)
    }

    /// The answer as HTTP has it.
    pub(crate) fn response(self) -> Response {
        const REQUEST_ID: HeaderName = HeaderName::from_static("x-amzn-requestid");
        const QUERY_ERROR: HeaderName = HeaderName::from_static("x-amzn-query-error");
        let Self { asked, error, body, .. } = self;
        let mut response = Response::new(Full::new(body));
        let headers = response.headers_mut();
        headers.insert(
            CONTENT_TYPE,
            HeaderValue::from_static(match asked.form {
                Form::Json => "application/x-amz-json-1.0",
                Form::Query => "text/xml",
                Form::QueryJson => "application/json",
            }),
        );
        let header = |text: &str| HeaderValue::from_str(text).expect("ids and codes are plain ASCII");
        headers.insert(
            REQUEST_ID,
            header(Uuid::from_u128(asked.id.into()).hyphenated().encode_lower(&mut Uuid::encode_buffer())),
        );
        if let Some(error) = &error {
            // Clients match on this code; some fail to read an error without it.
            let fault = if error.is_callers() { "Sender" } else { "Receiver" };
            headers.insert(QUERY_ERROR, header(&format!("{};{fault}", error.row().code)));
            *response.status_mut() = error.row().status;
        }
        response
    }
}

/// A number in the form of a UUID, as clients expect it.
fn number_as_uuid(id: u64) -> String {
    Uuid::from_u128(id.into()).to_string()
}

/// The trace header that messages of this request carry along.
pub(super) fn trace(headers: &HeaderMap) -> Option<Box<str>> {
    text(headers, &TRACE).filter(|trace| trace.len() <= TRACE_BYTES_MAX).map(Into::into)
}

fn text<'a>(headers: &'a HeaderMap, name: &HeaderName) -> Option<&'a str> {
    headers.get(name).and_then(as_text)
}

/// As [`HeaderValue::to_str`], which takes a branch for each byte.
fn as_text(value: &HeaderValue) -> Option<&str> {
    let is_visible = |byte: u8| matches!(byte, b' '..=b'~') | (byte == b'\t');
    // Without a way out before the end, compilers make this a few vector instructions.
    let is_text = value.as_bytes().iter().fold(true, |all, byte| all & is_visible(*byte));
    simdutf8::basic::from_utf8(value.as_bytes()).ok().filter(|_| is_text)
}

#[cfg(test)]
mod conformance_tests;

#[cfg(test)]
mod delay_tests;

#[cfg(test)]
mod completion_tests;
