//! Tencent Cloud API 3.0: JSON in and out, always with HTTP status 200.
//!
//! Changes and sends are translated to the calls of version 2 (`translate.rs`). Reads have objects of their own (`describe.rs`).

mod action;
mod code;
mod describe;
mod fields;
#[cfg(feature = "fuzzing")]
pub(crate) mod fuzzing;
mod selection;
mod signature;
#[cfg(test)]
mod tests;
mod translate;

use std::sync::Arc;

use bytes::Bytes;
use cmq_access::{Access, Key};
use cmq_base::answers::AnswerShare;
use hyper::Method;
use hyper::http::request::Parts;
use serde_json::{Value, json};

use super::error::Error;
use super::parameters::Parameters;
use crate::gate::Gate;
use crate::rules::{CallSummary, Class, Right};
use action::Action;

pub(crate) use action::ACTIONS;
pub(crate) use code::{Code, outcome_codes};

/// What audit lines and metrics call the protocol.
pub(crate) const API: &str = "api3";
/// The header that every call has.
pub(crate) const ACTION: &str = "x-tc-action";

/// How a request has reached the broker.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Arrival {
    /// Unix seconds.
    pub(crate) now_s: u64,
    /// Whether it came by TLS or from this machine, so that nobody on the network has read it.
    pub(crate) is_private: bool,
}

/// A request that was read, whether it can be served or not.
#[derive(Debug)]
pub(crate) struct Request {
    id: u64,
    action: Option<&'static Action>,
    key: Option<Arc<Key>>,
    fields: Result<Parameters<'static>, Error>,
}

impl Request {
    /// `id` is the number that the answer names it by.
    pub(crate) fn read(id: u64, access: &Access, head: &Parts, arrival: Arrival, body: &[u8]) -> Self {
        let mut request = Self { id, action: None, key: None, fields: Err(Error::INTERNAL) };
        request.fields = request.read_fields(access, head, arrival, body);
        request
    }

    fn read_fields(
        &mut self,
        access: &Access,
        head: &Parts,
        arrival: Arrival,
        body: &[u8],
    ) -> Result<Parameters<'static>, Error> {
        if !head.headers.contains_key(ACTION) {
            return Err(Code::UnsupportedOperation.error(
                "the action must be in X-TC-Action; set the SDK's signature method to TC3-HMAC-SHA256",
            ));
        }
        let action = Action::named(header(head, "x-tc-version"), header(head, ACTION));
        self.action = action.as_ref().ok().copied();
        if let Some((keys, policy)) = access.keys() {
            self.key = Some(signature::verify(&keys, policy, head, arrival.now_s, body)?);
            // A signature covers neither the action nor a nonce, so the replay guard could not tell a recorded call from a new one.
            if !arrival.is_private && !access.allows_plain_api3() {
                return Err(Code::Unauthorized.error(
                    "a signed call of API 3.0 can be replayed, so it needs TLS: give the broker --client-tls (in Kubernetes, \
                     spec.tls.client), or behind a service mesh --api3-allow-plain-http (CMQ_API3_ALLOW_PLAIN_HTTP)",
                ));
            }
        }
        action?;
        match head.method {
            Method::GET => fields::of_query(head.uri.query().unwrap_or_default()),
            _ => fields::of_json(body),
        }
    }

    pub(crate) fn summary(&self) -> CallSummary<'_> {
        let action = self.action.map(|action| (action.name, action.rules().class));
        CallSummary { api: API, request_id: self.id.to_string(), action, key: self.key() }
    }

    /// The key that has signed it.
    pub(crate) fn key(&self) -> Option<&Key> {
        self.key.as_deref()
    }

    /// Whether it sends a message.
    pub(crate) fn brings_messages(&self) -> bool {
        self.action.is_some_and(|action| action.rules().right == Right::Send)
    }

    /// Does what is asked and writes the answer.
    pub(crate) async fn serve(self, gate: &Gate, share: &mut AnswerShare) -> Answer {
        Answer::new(self.id, self.action, self.execute(gate, share).await)
    }

    async fn execute(self, gate: &Gate, share: &mut AnswerShare) -> Result<Value, Error> {
        let (fields, action) = (self.fields?, self.action.ok_or(Error::INTERNAL)?);
        let rules = action.rules();
        let service = &*gate.for_key(self.key.as_deref(), rules.right)?;
        if rules.class != Class::Message {
            service.cluster().admit_management()?;
        }
        match rules.class {
            Class::Read => describe::serve(action, &fields, service).await,
            Class::Change | Class::Message => translate::serve(action.base, fields, service, share).await,
        }
    }
}

/// The answer to a request, with what the metrics and the audit log say of it.
#[derive(Debug)]
pub(crate) struct Answer {
    /// The position in [`ACTIONS`].
    pub(crate) action: Option<usize>,
    pub(crate) error: Option<Code>,
    /// One of [`outcome_codes`].
    pub(crate) outcome: u32,
    pub(crate) body: Bytes,
}

impl Answer {
    /// The answer to a request that could not be read.
    pub(crate) fn refusal(id: u64, error: Error) -> Self {
        Self::new(id, None, Err(error))
    }

    fn new(id: u64, action: Option<&Action>, result: Result<Value, Error>) -> Self {
        let (mut response, error, outcome) = match result {
            Ok(response) => (response, None, 0),
            Err(error) => {
                let message = fields::respell(&error.text, action.map(|action| action.base));
                let response = json!({"Error": {"Code": error.api3.name(), "Message": message}});
                (response, Some(error.api3), code::outcome(&error))
            }
        };
        response["RequestId"] = id.to_string().into();
        let action = ACTIONS.iter().position(|known| Some(known) == action);
        Self { action, error, outcome, body: format!(r#"{{"Response":{response}}}"#).into() }
    }
}

/// Whether a form is a call of an SDK that is set to `HmacSHA1` or `HmacSHA256`.
pub(crate) fn is_form_call(parameters: &Parameters<'_>) -> bool {
    match (parameters.text("Version"), parameters.text("Action")) {
        (Ok(Some(version)), Ok(Some(action))) => Action::find(version, action).is_some(),
        _ => false,
    }
}

/// Empty where the header is missing or no text.
fn header<'a>(head: &'a Parts, name: &str) -> &'a str {
    head.headers.get(name).and_then(|value| value.to_str().ok()).unwrap_or_default()
}
