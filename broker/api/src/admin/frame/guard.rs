//! Who may make which call.
//!
//! A page of another site can make a browser send requests anywhere. So a call must have no foreign origin, a change needs a header
//! that such a page cannot set, and a call without the key must name a host that no stranger can point here.

use cmq_access::Access;
use cmq_access::exchange::Holder;
use cmq_access::people::SignIn;
use cmq_admin::access::Identity;
use cmq_admin::people::{Person, Role};
use cmq_net::tls::{BACKUP_NAME, OPERATOR_NAME, PeerCertificates, Tls};
use hyper::http::request::Parts;
use hyper::{Method, StatusCode};

use super::error::ApiError;
use super::key::bearer_token;
use super::person::{self, Acting};
use super::route::{Need, Route};
use super::{ConsoleKey, team};
use crate::pages::{self, Foreign, LOCAL_HOSTS};

/// The header that calls must have which change something; its value says who asks.
pub(super) const REQUESTED_BY: &str = "x-requested-by";

/// What a caller has proved.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum Principal {
    /// Nothing, on a listener that asks for nothing.
    Anonymous,
    /// It has the console key, where that is for the people on call.
    Key,
    /// It has the console key, on an admin port that knows no higher credential.
    AdminKey,
    /// It has the operator's certificate.
    Operator,
    /// It has a certificate for backups.
    Backup,
    /// It has the token of a ServiceAccount.
    Token(Holder),
    /// It has the ID token of a person with a role.
    Person(Acting),
    /// It has the ID token of a person without a role, so every call is refused. The name is for the audit log.
    Roleless { name: String, refusal: ApiError },
}

impl Principal {
    pub(super) fn identity(&self) -> Option<&Identity> {
        if let Self::Token(holder) = self { Some(&holder.identity) } else { None }
    }

    pub(crate) fn person(&self) -> Option<&Person> {
        if let Self::Person(acting) = self { Some(acting.person()) } else { None }
    }

    /// The namespace to which it is confined.
    pub(super) fn namespace(&self) -> Option<&str> {
        match self {
            Self::Token(holder) => Some(holder.identity.parts().0),
            Self::Person(acting) => acting.namespace(),
            _ => None,
        }
    }
}

/// The credentials that one listener accepts.
#[derive(Clone)]
pub(crate) struct Guard {
    tls: Option<Tls>,
    key: Option<ConsoleKey>,
    /// Whether the key makes a [`Principal::AdminKey`].
    is_admin_key: bool,
    /// With it, nothing but the ID token of a person counts.
    sign_in: Option<SignIn>,
    is_read_only: bool,
}

impl Guard {
    /// Without TLS, the key is the only way to change the members or to make a complete backup. The viewers of a read-only console get neither.
    pub(super) fn of_admin_port(tls: Option<Tls>, key: Option<ConsoleKey>, is_read_only: bool) -> Self {
        Self { is_admin_key: tls.is_none() && !is_read_only, tls, key, sign_in: None, is_read_only }
    }

    pub(crate) fn of_console(key: ConsoleKey, is_read_only: bool) -> Self {
        Self { tls: None, key: Some(key), is_admin_key: false, sign_in: None, is_read_only }
    }

    pub(crate) fn of_people(sign_in: SignIn, is_read_only: bool) -> Self {
        Self { tls: None, key: None, is_admin_key: false, sign_in: Some(sign_in), is_read_only }
    }

    pub(super) fn sign_in(&self) -> Option<&SignIn> {
        self.sign_in.as_ref()
    }

    /// Finds out who makes a call, by its head.
    pub(super) async fn authenticate(
        &self,
        head: &Parts,
        needs: Need,
        access: &Access,
    ) -> Result<Principal, ApiError> {
        let certified = self.tls.as_ref().map(|tls| check_certificate(tls, head, needs));
        let principal = match (certified, &self.key) {
            _ if let Some(sign_in) = &self.sign_in => person::authenticate(sign_in, head).await?,
            (Some(Ok(principal)), _) => principal,
            (_, Some(key)) => match (key.check(head).await, bearer_token(head)) {
                (Ok(()), _) if self.is_admin_key => Principal::AdminKey,
                (Ok(()), _) => Principal::Key,
                (Err(_), Some(token)) if team::is_token(token) => {
                    Principal::Token(team::authenticate(access, token)?)
                }
                (Err(refusal), _) => return Err(refusal),
            },
            (Some(Err(refusal)), None) => return Err(refusal),
            (None, None) => Principal::Anonymous,
        };
        check_browser(head, &principal).map(|()| principal)
    }

    pub(super) fn authorize(&self, principal: &Principal, route: &Route) -> Result<(), ApiError> {
        match principal {
            Principal::Token(holder) => team::authorize(&holder.identity, route)?,
            Principal::Person(acting) => acting.authorize(route)?,
            _ => {}
        }
        self.check_need(principal, route.needs)
    }

    pub(super) fn check_need(&self, principal: &Principal, needs: Need) -> Result<(), ApiError> {
        let refuse = |code, message: &str| Err(ApiError::new(StatusCode::FORBIDDEN, code, message));
        match (principal, needs) {
            (Principal::Roleless { refusal, .. }, _) => Err(refusal.clone()),
            (Principal::Person(_), Need::Backup | Need::Operate) => Err(person::not_for_people()),
            (Principal::Token(_), Need::Backup | Need::Operate) => Err(team::not_for_teams()),
            (Principal::Operator | Principal::AdminKey, _)
            | (_, Need::Backup)
            | (
                Principal::Anonymous | Principal::Key | Principal::Token(_) | Principal::Person(_),
                Need::Read,
            ) => Ok(()),
            _ if self.is_read_only => {
                refuse("changes_off", "this console is read-only (--console-changes off)")
            }
            (Principal::Backup, _) | (Principal::Key, Need::Operate) => refuse(
                "operator_only",
                "the console key does not allow this call here: use the admin port, with the operator's certificate if it has --admin-tls",
            ),
            (Principal::Person(acting), Need::Change) => acting.require(Role::Operate, false),
            (Principal::Anonymous, _) | (Principal::Key | Principal::Token(_), Need::Change) => Ok(()),
        }
    }
}

fn check_certificate(tls: &Tls, head: &Parts, needs: Need) -> Result<Principal, ApiError> {
    let nobody = PeerCertificates::default();
    let peer = head.extensions.get().unwrap_or(&nobody);
    let checked = match tls.check_operator(peer) {
        Err(_) if needs == Need::Backup => tls.check_backup(peer).map(|()| Principal::Backup),
        checked => checked.map(|()| Principal::Operator),
    };
    checked.map_err(|refusal| {
        let mut allowed =
            format!("a client certificate of the authority in ca.crt with the DNS name {OPERATOR_NAME}");
        if needs == Need::Backup {
            allowed += &format!(" or {BACKUP_NAME}, or with all DNS names of this broker");
        }
        ApiError::new(StatusCode::FORBIDDEN, "certificate_not_allowed", refusal.to_string()).allowing(allowed)
    })
}

/// Refuses what a page of another site may have sent.
fn check_browser(head: &Parts, principal: &Principal) -> Result<(), ApiError> {
    // DNS rebinding gives a page no key or token, so a console with one may stand behind a proxy with a public name.
    if matches!(principal, Principal::Anonymous | Principal::Operator | Principal::Backup) {
        pages::check_host(head)?;
    }
    // A proxy may rewrite the host, so that the origin no longer matches it. No page can forge this header.
    let is_own_page = head.headers.get("sec-fetch-site").is_some_and(|site| site == "same-origin");
    if !(is_own_page && matches!(principal, Principal::Person(_) | Principal::Roleless { .. })) {
        pages::check_page(head)?;
    }
    let changes = head.method != Method::GET && head.method != Method::HEAD;
    let by = head.headers.get(REQUESTED_BY).map_or(&[][..], |by| by.as_bytes());
    if changes && by.trim_ascii().is_empty() {
        let message = "a call that changes something needs the header X-Requested-By";
        return Err(ApiError::new(StatusCode::FORBIDDEN, "header_missing", message)
            .allowing("X-Requested-By: any text that says who asks"));
    }
    Ok(())
}

impl From<Foreign> for ApiError {
    fn from(foreign: Foreign) -> Self {
        let message = foreign.to_string();
        match foreign {
            Foreign::Host(_) => {
                Self::new(StatusCode::FORBIDDEN, "host_not_allowed", message).allowing(LOCAL_HOSTS)
            }
            Foreign::Page(_) | Foreign::Push => {
                Self::new(StatusCode::FORBIDDEN, "origin_not_allowed", message)
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use hyper::Request;

    use super::*;

    #[test]
    fn what_pages_send_is_refused() {
        let code = |method: &str, headers: &[(&str, &str)]| {
            let mut request = Request::builder().method(method).uri("/api/v1/queues");
            for (name, value) in headers {
                request = request.header(*name, *value);
            }
            check_browser(&request.body(()).unwrap().into_parts().0, &Principal::Anonymous)
                .err()
                .map(|error| error.code)
        };
        let host = ("host", "127.0.0.1:9326");
        let by = ("x-requested-by", "me");
        assert_eq!(code("GET", &[host]), None);
        assert_eq!(code("GET", &[("host", "evil.example")]), Some("host_not_allowed"));
        assert_eq!(code("GET", &[]), None);
        assert_eq!(code("GET", &[host, ("origin", "http://evil.example")]), Some("origin_not_allowed"));
        assert_eq!(code("DELETE", &[host]), Some("header_missing"));
        assert_eq!(code("DELETE", &[host, ("x-requested-by", " ")]), Some("header_missing"));
        assert_eq!(code("DELETE", &[host, by]), None);
        assert_eq!(code("POST", &[host, by, ("origin", "null")]), Some("origin_not_allowed"));
        assert_eq!(code("POST", &[host, by, ("origin", "http://127.0.0.1:9326")]), None);
    }
}
