//! `AssumeRoleWithWebIdentity` of AWS STS, by which SDKs exchange a ServiceAccount token for a temporary key.
//!
//! The token alone decides the identity, so `RoleArn` and `RoleSessionName` are ignored.

use std::borrow::Cow;
use std::collections::HashMap;
use std::net::IpAddr;

use cmq_access::Access;
use cmq_access::audit::{Event, Level};
use cmq_access::exchange::{KEY_SECONDS, TokenError};
use cmq_base::wall_clock;
use parking_lot::Mutex;
use serde_json::{Value, json};
use time::OffsetDateTime;
use time::format_description::well_known::Rfc3339;

use super::{Answer, Asked, Error, Form, Kind, identity, number_as_uuid, query, refuse};
use crate::gate::Gate;

pub(crate) const ACTION: &str = "AssumeRoleWithWebIdentity";
/// Exchanges per second from one address. Anybody may ask, and each costs a signature check.
const EXCHANGES_PER_SECOND_MAX: u32 = 200;

/// Serves the exchanges of one port.
pub(crate) struct TokenService {
    access: Access,
    gate: Gate,
    throttle: Mutex<Throttle>,
}

impl TokenService {
    pub(crate) fn new(access: Access, gate: Gate) -> Self {
        Self { access, gate, throttle: Mutex::default() }
    }

    /// Serves and audits a request. A token in the URL is not read, since proxies log URLs.
    pub(crate) fn serve(&self, id: u64, address: IpAddr, body: &[u8]) -> Answer {
        let (asked, request_id) = (Asked { form: Form::Query, id }, number_as_uuid(id));
        let event =
            Event { api: identity::SERVICE, action: ACTION, address: Some(address), ..Event::default() };
        let mut record = self.access.audit().begin(Level::Changes, Some(request_id.clone()), event);
        let answer = match self.exchange(address, body, record.event()) {
            Ok(result) => {
                let body = query::answer_in(identity::NAMESPACE, ACTION, &request_id, &result).into();
                Answer { asked, action: None, code: 0, error: None, body }
            }
            Err(error) => refuse(asked, error),
        };
        record.set_result(answer.error_code());
        answer
    }

    fn exchange(&self, address: IpAddr, body: &[u8], event: &mut Event) -> Result<Value, Error> {
        let (keys, now_s) = (self.access.keys(), wall_clock::now().as_secs());
        let Some(exchange) = keys.as_ref().and_then(|(keys, _)| keys.exchange()) else {
            let text = "this broker exchanges no tokens; set spec.access.serviceAccounts of the Broker, or --identity";
            return Err(Error::new(Kind::AccessDenied, text));
        };
        if !self.throttle.lock().admit(address, now_s) {
            let text = format!(
                "more than {EXCHANGES_PER_SECOND_MAX} exchanges a second from this address; reuse SDK clients"
            );
            return Err(Error::new(Kind::Throttling, text));
        }
        let (token, seconds) = parse(body)?;
        let holder = exchange.verify(&token, now_s)?;
        let caller = holder.identity.clone();
        (event.identity, event.pod) = (Some(caller.to_string()), holder.pod.clone());
        self.gate.check_not_denied(&caller)?;

        let (mut random, expires_s) = ([0; 12], now_s + seconds);
        getrandom::fill(&mut random).map_err(|error| Error::retry(&error))?;
        let key = exchange.issue(holder, expires_s, random);
        event.key_id = Some(key.id.clone());
        let expiration = OffsetDateTime::from_unix_timestamp(expires_s as i64)
            .ok()
            .and_then(|at| at.format(&Rfc3339).ok());
        let (namespace, name) = caller.parts();
        Ok(json!({
            "Credentials": {
                "AccessKeyId": key.id,
                "SecretAccessKey": key.secret,
                "SessionToken": key.session_token,
                "Expiration": expiration.ok_or_else(Error::internal)?,
            },
            "AssumedRoleUser": { "Arn": identity::assumed_role(self.gate.account(), &caller), "AssumedRoleId": caller.as_str() },
            "SubjectFromWebIdentityToken": format!("system:serviceaccount:{namespace}:{name}"),
            "Provider": exchange.issuer(),
            "Audience": exchange.audience(),
        }))
    }
}

/// The token, and for how many seconds the key is valid.
fn parse(body: &[u8]) -> Result<(Cow<'_, str>, u64), Error> {
    let invalid = |text: &str| Error::new(Kind::Validation, text.to_owned());
    let (shortest, longest) = KEY_SECONDS.into_inner();
    let (mut token, mut seconds) = (None, longest);
    for (name, value) in form_urlencoded::parse(body) {
        match &*name {
            "WebIdentityToken" => token = Some(value),
            "DurationSeconds" => {
                let wanted = value.parse::<u64>().ok().filter(|wanted| *wanted >= shortest);
                seconds =
                    wanted.ok_or_else(|| invalid(&format!("DurationSeconds must be at least {shortest}")))?;
            }
            // Ignoring a policy would give more rights than the caller asked for. Some SDKs send an empty `PolicyArns`.
            name if name.starts_with("Policy") && !value.is_empty() => {
                return Err(invalid(
                    "session policies are not supported; leave out Policy and PolicyArns, and use grants",
                ));
            }
            _ => {}
        }
    }
    let token = token.ok_or_else(|| invalid("WebIdentityToken is missing; send it in the body of a POST"))?;
    Ok((token, seconds.min(longest)))
}

impl From<TokenError> for Error {
    fn from(error: TokenError) -> Self {
        let kind = match error {
            // SDKs retry this one. The broker may get the key soon.
            TokenError::UnknownKey => Kind::IdpCommunication,
            TokenError::Expired { .. } => Kind::ExpiredIdentityToken,
            _ => Kind::InvalidIdentityToken,
        };
        Self::new(kind, error.to_string())
    }
}

/// The tokens that each address has had verified in the current second.
#[derive(Default)]
pub(crate) struct Throttle {
    second: u64,
    counts: HashMap<IpAddr, u32>,
}

impl Throttle {
    pub(crate) fn admit(&mut self, address: IpAddr, now_s: u64) -> bool {
        if self.second != now_s {
            *self = Self { second: now_s, ..Self::default() };
        }
        let count = self.counts.entry(address).or_default();
        *count += 1;
        *count <= EXCHANGES_PER_SECOND_MAX
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_address_is_throttled_alone_and_for_one_second() {
        let (mut throttle, [noisy, quiet]) =
            (Throttle::default(), [1, 2].map(|last| IpAddr::from([127, 0, 0, last])));
        assert_eq!((0..300).filter(|_| throttle.admit(noisy, 1)).count(), 200);
        assert!(throttle.admit(quiet, 1) && throttle.admit(noisy, 2));
    }
}
