//! The SNS protocol: form parameters in, XML out. Signatures and the syntax of parameters are those of SQS.

mod action;
mod arn;
mod delivery_policy;
pub(crate) mod error;
#[cfg(feature = "fuzzing")]
pub(super) mod fuzzing;
mod labels;
mod page;
mod parameters;
mod permissions;
mod publish;
mod subscriptions;
mod tags;
mod topics;
mod xml;

use std::sync::Arc;

use bytes::Bytes;
use cmq_access::{Access, Key};
use cmq_net::http::Response;
use cmq_service::Service;
use cmq_topics::Origin;
use http_body_util::Full;
use hyper::header::{CONTENT_TYPE, HeaderValue};
use hyper::http::request::Parts;
use serde_json::Value;
use uuid::Uuid;

use super::pages;
use super::rules::{CallSummary, Replay};
use super::sqs;
use super::sqs::names::Names;
use super::sqs::signature::{self, Refused};
use crate::gate::Gate;
use error::{Code, Error};
use parameters::Parameters;

pub(super) use action::{Action, NAMES as ACTIONS};
pub(super) use error::outcome_codes;

/// The service name in ARNs and in the credential scope of signatures.
pub(super) const SERVICE: &str = "sns";
/// The value of the parameter `Version`.
pub(super) const VERSION: &str = "2010-03-31";

/// A parsed and authenticated request, or the reason why it is refused.
#[derive(Debug)]
pub(super) struct Request {
    id: u64,
    /// Known even for a refused request, for the metrics.
    action: Option<Action>,
    /// The key that signed it.
    key: Option<Arc<Key>>,
    call: Result<Call, Error>,
}

#[derive(Debug)]
struct Call {
    action: Action,
    parameters: Parameters,
    names: Names,
    credential: Credential,
    trace: Option<Box<str>>,
}

/// What a request was let in with.
#[derive(Debug)]
enum Credential {
    /// The broker has no keys, and takes any signature or none.
    Unchecked { is_signed: bool },
    /// The broker has no keys, and the request is the `UnsubscribeURL` of a message, which anything may fetch by accident.
    Link,
    /// A valid signature.
    Key,
    /// The token of a link in a message, which the action must check.
    Token,
}

impl Credential {
    fn is_signature(&self) -> bool {
        matches!(self, Self::Key | Self::Unchecked { is_signed: true })
    }

    fn is_checked(&self) -> bool {
        matches!(self, Self::Key | Self::Token)
    }
}

/// What an action needs besides its parameters.
struct Context {
    /// Restricted to the scope of the caller's key.
    service: Service,
    /// How the caller addresses the broker, and hence what its ARNs look like.
    origin: Origin,
    credential: Credential,
    /// The header `X-Amzn-Trace-Id`.
    trace: Option<Box<str>>,
}

impl Request {
    pub(super) fn read(
        id: u64,
        access: &Access,
        head: &Parts,
        is_tls: bool,
        now_s: u64,
        body: &[u8],
    ) -> Self {
        let query = head.uri.query().unwrap_or_default();
        let mut parameters = match Parameters::parse(query, body) {
            Ok(parameters) => parameters,
            Err(error) => return Self { id, action: None, key: None, call: Err(error) },
        };
        let name = parameters.take("Action").unwrap_or_default();
        let action = Action::named(&name);
        let (method, path, headers) = (head.method.as_str(), head.uri.path(), &head.headers);
        let signed = signature::Head { method, path, query, headers, now_s };
        let is_link = action == Some(Action::ConfirmSubscription)
            || action == Some(Action::Unsubscribe) && parameters.has("Token");
        let authenticated = authenticate(access, action, is_link, &signed, body);
        let key = authenticated.as_ref().ok().cloned().flatten();
        let credential = match key {
            Some(_) => Credential::Key,
            None if !access.is_open() => Credential::Token,
            None if signature::service(headers, query).is_some() => Credential::Unchecked { is_signed: true },
            None if is_unsubscribe_url(query) => Credential::Link,
            None => Credential::Unchecked { is_signed: false },
        };
        let call = authenticated.map_err(Error::from).and_then(|_| {
            Ok(Call {
                action: action.ok_or_else(|| Error::unknown_action(&name))?,
                parameters,
                names: Names::new(headers, pages::host(head), is_tls, signature::region(headers, query)),
                credential,
                trace: sqs::trace(headers),
            })
        });
        Self { id, action, key, call }
    }

    pub(super) fn summary(&self) -> CallSummary<'_> {
        let action = self.action.map(|action| (action.name(), action.rules().class));
        CallSummary {
            api: SERVICE,
            request_id: Uuid::from_u128(self.id.into()).to_string(),
            action,
            key: self.key(),
        }
    }

    /// The key that has signed it.
    pub(super) fn key(&self) -> Option<&Key> {
        self.key.as_deref()
    }

    pub(super) fn brings_messages(&self) -> bool {
        self.call.as_ref().is_ok_and(|call| call.action.is_publish())
    }

    pub(super) async fn serve(self, gate: &Gate) -> Answer {
        let result = async { self.call?.serve(gate, self.key.as_deref()).await }.await;
        Answer::new(self.id, self.action, result)
    }
}

/// SDKs put the action into the body. Those that put it into the URL add a signature of version 2.
fn is_unsubscribe_url(query: &str) -> bool {
    let mut parameters = query.split('&');
    parameters.clone().any(|it| it == "Action=Unsubscribe")
        && !parameters.any(|it| it.starts_with("Signature="))
}

/// Checks the signature, where the broker has access keys, and returns its key.
fn authenticate(
    access: &Access,
    action: Option<Action>,
    is_link: bool,
    head: &signature::Head<'_>,
    body: &[u8],
) -> Result<Option<Arc<Key>>, sqs::Error> {
    let Some((keys, policy)) = access.keys() else { return Ok(None) };
    let (key, signer) = match signature::verify_for(SERVICE, &keys, policy, head, body) {
        // An endpoint has no key. The token in its `SubscribeURL` or `UnsubscribeURL` is its credential.
        Err(Refused::MissingAuthenticationToken) if is_link => {
            return Ok(None);
        }
        verified => verified?,
    };
    if let Some(signed) = &signer.signed
        && action.is_some_and(|action| action.rules().replay == Replay::Guarded)
    {
        access.first_time(signed, head.now_s).map_err(sqs::Error::repeated_call)?;
    }
    Ok(Some(key))
}

impl Call {
    async fn serve(self, gate: &Gate, key: Option<&Key>) -> Result<Value, Error> {
        let service = gate.for_key(key, self.action.rules().right)?.into_owned();
        // A token is unchecked so far, and must not use up the rate of those who have a key.
        if self.action.is_management() && !matches!(self.credential, Credential::Token) {
            service.cluster().admit_management()?;
        }
        let origin = self.names.at(gate).into_origin();
        let context = Context { service, origin, credential: self.credential, trace: self.trace };
        self.action.serve(&context, self.parameters).await.map_err(|error| context.with_suggestion(error))
    }
}

impl Context {
    /// A caller that has kept the hosted ARN of another team's topic learns the qualified name. A token is no right to learn any.
    fn with_suggestion(&self, error: Error) -> Error {
        let topics = self.service.topics();
        if let Some(stored) = &error.missing_topic
            && !matches!(self.credential, Credential::Token)
            && let Some(suggestion) = topics.suggest_topics(&topics.local_topic_name(stored))
        {
            return Error::new(error.code, format_args!("{}. {suggestion}", error.text));
        }
        error
    }
}

/// A response, with its labels for the metrics.
#[derive(Debug)]
pub(super) struct Answer {
    request_id: String,
    error: Option<Code>,
    pub(super) action: Option<Action>,
    pub(super) body: Bytes,
}

impl Answer {
    fn new(id: u64, action: Option<Action>, result: Result<Value, Error>) -> Self {
        let request_id = Uuid::from_u128(id.into()).to_string();
        let body = match &result {
            Ok(result) => xml::response(action.map_or("", Action::name), &request_id, result),
            Err(error) => xml::error_response(&request_id, error),
        };
        Self { request_id, error: result.err().map(|error| error.code), action, body: body.into() }
    }

    /// The response to a request that was not read, for a reason that all AWS protocols share.
    pub(super) fn refusal(id: u64, error: sqs::Error) -> Self {
        Self::new(id, None, Err(error.into()))
    }

    /// The number of the outcome in [`outcome_codes`].
    pub(super) fn code(&self) -> u32 {
        self.error.map_or(0, Code::number)
    }

    pub(super) fn error_code(&self) -> Option<&'static str> {
        self.error.map(Code::name)
    }

    pub(super) fn response(self) -> Response {
        let mut response = Response::new(Full::new(self.body));
        *response.status_mut() = self.error.map(Code::status).unwrap_or_default();
        let headers = response.headers_mut();
        headers.insert(CONTENT_TYPE, HeaderValue::from_static("text/xml"));
        headers.insert("x-amzn-requestid", self.request_id.try_into().expect("a UUID is ASCII"));
        response
    }
}

#[cfg(test)]
mod tests;
