//! People on the listener of `--people-addr`: who calls, in which scope, and whether their role there allows a route.
//!
//! A call acts in one scope, the whole broker or one namespace. So a name means one queue, and one role decides.

use std::sync::Arc;

use cmq_access::people::{SignIn, SignInError, SignedIn};
use cmq_admin::people::{NAMESPACE_HEADER, Person, Role, RoleScope};
use cmq_cluster::Scope;
use cmq_net::http::Response;
use cmq_service::Service;
use hyper::StatusCode;
use hyper::http::request::Parts;
use serde_json::json;

use super::error::{ApiError, encode, json, shortened};
use super::guard::Principal;
use super::key::bearer_token;
use super::route::{Need, Route};
use super::team;

/// Where the console learns how to sign in.
pub(super) const SIGN_IN_PATH: &str = "/sign-in.json";

/// A person who has a role in the scope of their call.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Acting {
    person: Person,
    /// None: the whole broker.
    namespace: Option<String>,
}

pub(super) async fn authenticate(sign_in: &SignIn, head: &Parts) -> Result<Principal, ApiError> {
    let token = bearer_token(head).ok_or_else(|| {
        ApiError::new(StatusCode::UNAUTHORIZED, "token_missing", "this address is for people who sign in")
            .allowing("Authorization: Bearer ID_TOKEN, as from `cmq --token-command`")
    })?;
    let SignedIn { name, scopes, .. } = sign_in.verify(token).await?;
    let chosen = head.headers.get(NAMESPACE_HEADER).filter(|value| !value.is_empty());
    let chosen = chosen.map(|value| String::from_utf8_lossy(value.as_bytes()).into_owned());
    Ok(match scopes.and_then(|scopes| Acting::choose(&name, scopes, chosen)) {
        Ok(acting) => Principal::Person(acting),
        Err(why) => {
            let refusal =
                ApiError::new(StatusCode::FORBIDDEN, "no_role", format!("{name} has no role here: {why}"));
            Principal::Roleless { name, refusal }
        }
    })
}

impl Acting {
    /// Without a chosen namespace, the call acts in the person's first scope.
    fn choose(name: &str, scopes: Vec<RoleScope>, chosen: Option<String>) -> Result<Self, String> {
        let namespace = chosen.or_else(|| scopes.first()?.namespace.clone());
        let covering =
            scopes.iter().filter(|scope| scope.namespace.is_none() || scope.namespace == namespace);
        let Some(role) = covering.map(|scope| scope.role).max() else {
            let own = Vec::from_iter(scopes.iter().filter_map(|scope| scope.namespace.as_deref()));
            let asked = shortened(&namespace.unwrap_or_default());
            return Err(format!("none is for namespace {asked}; choose one of {}", own.join(", ")));
        };
        Ok(Self { person: Person { name: name.into(), role, scopes }, namespace })
    }

    pub(super) fn person(&self) -> &Person {
        &self.person
    }

    pub(super) fn namespace(&self) -> Option<&str> {
        self.namespace.as_deref()
    }

    pub(super) fn authorize(&self, route: &Route) -> Result<(), ApiError> {
        // No role would help, so the refusal must not name one.
        if matches!(route.needs, Need::Backup | Need::Operate) {
            return Err(not_for_people());
        }
        if self.namespace.is_some() && !route.is_for_teams {
            return Err(team::not_for_teams());
        }
        self.require(route.role, route.is_for_teams)
    }

    /// With `is_for_teams`, a refusal also names a namespace in which the person has the role.
    pub(super) fn require(&self, needed: Role, is_for_teams: bool) -> Result<(), ApiError> {
        let Person { name, role, scopes } = &self.person;
        if *role >= needed {
            return Ok(());
        }
        let mut message = format!("this call needs the role {needed}, and {name} has {role}");
        let sufficient = scopes.iter().find(|scope| is_for_teams && scope.role >= needed);
        if let Some(namespace) = sufficient.and_then(|scope| scope.namespace.as_ref()) {
            message += &format!(
                "; for namespace {namespace}, choose it in the console, or add --namespace {namespace}"
            );
        }
        Err(ApiError::new(StatusCode::FORBIDDEN, "role_needed", message))
    }

    /// The same service, with only what the scope of the call may see.
    pub(super) fn confine(&self, service: Service) -> Service {
        match &self.namespace {
            Some(namespace) => service.within(Arc::new(Scope::of_person(namespace))),
            None => service,
        }
    }
}

/// How the audit log and the trace name a person. The prefix keeps a name from passing for a ServiceAccount or the operator.
pub(super) fn identity(name: &str) -> String {
    format!("person:{name}")
}

pub(super) fn not_for_people() -> ApiError {
    let message = "no role makes backups, changes members or declares objects: use the admin port";
    ApiError::new(StatusCode::FORBIDDEN, "operator_only", message)
}

pub(super) fn sign_in_document(sign_in: &SignIn) -> Response {
    let settings = sign_in.settings();
    let people = settings.people();
    let document = json!({"issuer": people.issuer, "clientId": people.client_id, "scopes": people.scopes});
    json(StatusCode::OK, encode(&document))
}

impl From<SignInError> for ApiError {
    fn from(error: SignInError) -> Self {
        let (status, code) = match error {
            SignInError::IssuerUnavailable(_) => (StatusCode::SERVICE_UNAVAILABLE, "issuer_unavailable"),
            _ => (StatusCode::UNAUTHORIZED, "token_refused"),
        };
        Self::new(status, code, error.to_string())
    }
}
