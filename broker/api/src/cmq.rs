//! The CMQ protocol: form parameters in, one JSON object out, always with HTTP status 200.

mod action;
mod answer;
mod attributes;
mod call;
mod dead_letter;
mod error;
mod execute;
#[cfg(feature = "fuzzing")]
pub(super) mod fuzzing;
mod parameters;
mod signature;
mod topics;
pub(crate) mod v3;

use std::sync::Arc;

use bytes::Bytes;
use cmq_access::{Access, Key};
use cmq_base::answers::AnswerShare;

use crate::gate::Gate;
use crate::rules::{CallSummary, Class, Replay};
use answer::Ids;
use call::Call;

pub use action::Action;

pub(crate) use action::{Named, SERVED};
pub(crate) use error::{Error, outer_codes};
pub(crate) use parameters::Parameters;

/// What of a request's head the protocol looks at.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Head<'a> {
    pub(crate) method: &'a str,
    /// Host and port as the caller named them.
    pub(crate) host: &'a str,
    pub(crate) path: &'a str,
    /// When it came, in Unix seconds.
    pub(crate) now_s: u64,
}

/// A request that was read, whether it can be served or not.
#[derive(Debug)]
pub(crate) struct Request {
    ids: Ids,
    action: Option<Action>,
    /// The key that signed it.
    key: Option<Arc<Key>>,
    call: Result<Call, Error>,
}

/// The answer to a request, with what the metrics say of it.
#[derive(Debug)]
pub(crate) struct Answer {
    /// None where the request named no action that is served.
    pub(crate) action: Option<Action>,
    /// The outer code.
    pub(crate) code: u32,
    /// The JSON object.
    pub(crate) body: Bytes,
}

impl Request {
    /// Reads a request: who calls, what is asked. `id` is the number that the answer names it by.
    pub(crate) fn read(id: u64, access: &Access, head: &Head<'_>, mut parameters: Parameters<'_>) -> Self {
        let ids = Ids { request: id, client_request: 0 };
        let mut request = Self { ids, action: None, key: None, call: Err(Error::INTERNAL) };
        request.call = request.read_call(access, head, &mut parameters);
        request
    }

    fn read_call(
        &mut self,
        access: &Access,
        head: &Head<'_>,
        parameters: &mut Parameters<'_>,
    ) -> Result<Call, Error> {
        self.ids.client_request = client_request_id(parameters)?;
        for name in ["Timestamp", "Nonce"] {
            if parameters.integer(name)?.is_some_and(|number| number < 0) {
                return Err(Error::negative(name));
            }
        }
        // Metrics count a call under its action even when it is not allowed.
        let name = parameters.text("Action")?.map(str::trim);
        let named = name.map(Action::named);
        if let Some(Named::Served(action)) = named {
            self.action = Some(action);
        }
        let signed = match access.keys() {
            Some((keys, policy)) => {
                let (key, signed) = signature::verify(&keys, policy, head, parameters)?;
                self.key = Some(key.clone());
                Some(signed)
            }
            None => None,
        };
        let action = match named.ok_or(Error::ACTION_LACKING)? {
            Named::Served(action) => action,
            Named::Unknown => return Err(Error::action_unknown(name.unwrap_or_default())),
        };
        // Before the messages are taken out of the parameters.
        let may_be_new = signed.is_some() && may_be_new_send(action, parameters);
        let call = Call::read(action, parameters)?;
        if let Some(signed) = signed
            && action.rules().replay == Replay::Guarded
            && let Err(repeated) = access.first_time(&signed, head.now_s)
            && !may_be_new
        {
            return Err(Error::repeated_call(repeated));
        }
        Ok(call)
    }

    pub(crate) fn summary(&self) -> CallSummary<'_> {
        let action = self.action.map(|action| (SERVED[action as usize].1, action.rules().class));
        CallSummary { api: "cmq", request_id: self.ids.request.to_string(), action, key: self.key() }
    }

    /// The key that has signed it.
    pub(crate) fn key(&self) -> Option<&Key> {
        self.key.as_deref()
    }

    /// Whether it asks for messages.
    pub(crate) fn is_receive(&self) -> bool {
        matches!(self.call, Ok(Call::ReceiveMessage { .. } | Call::BatchReceiveMessage { .. }))
    }

    /// Whether it sends messages.
    pub(crate) fn brings_messages(&self) -> bool {
        matches!(self.call, Ok(Call::SendMessage { .. } | Call::BatchSendMessage { .. }))
            || matches!(&self.call, Ok(Call::Topic(call)) if call.is_publish())
    }

    /// Does what is asked and writes the answer. `share` has the memory for one with messages then.
    pub(crate) async fn serve(self, gate: &Gate, share: &mut AnswerShare) -> Answer {
        let Self { ids, action, key, call } = self;
        let call = call.and_then(|call| {
            let rules = action.ok_or(Error::INTERNAL)?.rules();
            let service = gate.for_key(key.as_deref(), rules.right)?;
            if rules.class != Class::Message {
                service.cluster().admit_management()?;
            }
            Ok((call, service))
        });
        let outcome = match call {
            Ok((call, service)) => execute::execute(call, &[], &service, share).await,
            Err(error) => Err(error),
        };
        match outcome {
            Ok(outcome) => {
                let code = outcome.error().map_or(0, |error| error.code);
                Answer { action, code, body: answer::outcome(ids, &outcome) }
            }
            Err(error) => Answer { action, code: error.code, body: answer::refusal(ids, &error) },
        }
    }
}

/// The answer to a request that could not be read.
pub(crate) fn refuse(id: u64, error: &Error) -> Answer {
    let body = answer::refusal(Ids { request: id, client_request: 0 }, error);
    Answer { action: None, code: error.code, body }
}

/// The number by which the caller finds its call again; 0 for none.
fn client_request_id(parameters: &Parameters<'_>) -> Result<u64, Error> {
    const NAME: &str = "clientRequestId";
    let Some(text) = parameters.text(NAME)? else { return Ok(0) };
    text.trim().parse().map_err(|_| Error::wrong_type(NAME))
}

/// Whether a signature that was seen before may be that of another send. The C++ SDK seeds its random numbers with the time in each
/// call, so it signs equal calls of one second alike. Its name is signed; values that begin with `@` may have been added by anybody.
fn may_be_new_send(action: Action, parameters: &Parameters<'_>) -> bool {
    matches!(
        action,
        Action::SendMessage | Action::BatchSendMessage | Action::PublishMessage | Action::BatchPublishMessage
    ) && matches!(parameters.text("RequestClient"), Ok(Some(client)) if client.starts_with("SDK_CPP_"))
        && !parameters.iter().any(|parameter| parameter.value.starts_with(b"@"))
}

#[cfg(test)]
mod conformance_tests;
#[cfg(test)]
mod rows_tests;
