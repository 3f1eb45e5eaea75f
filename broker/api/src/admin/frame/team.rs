//! Self-service: a token of the ServiceAccount `cmq-console` opens the console for what its namespace declares.
//!
//! Such a call gets a service with the scope of that namespace, as the key of a team does on the client port. Grants would add no
//! protection: whoever may request the token may also edit them.

use std::sync::Arc;

use cmq_access::Access;
use cmq_access::exchange::Holder;
use cmq_admin::access::{CONSOLE_ACCOUNT, Identity, TokenPolicy};
use cmq_base::wall_clock;
use cmq_cluster::Scope;
use cmq_service::Service;
use hyper::StatusCode;

use super::error::ApiError;
use super::route::Route;

/// Whether a bearer token is a JWT, and so was not meant as the console key.
pub(super) fn is_token(bearer: &str) -> bool {
    bearer.starts_with("eyJ") && bearer.split('.').count() == 3
}

fn policy_says(access: &Access, test: impl FnOnce(&TokenPolicy) -> bool) -> bool {
    access.keys().is_some_and(|(keys, _)| keys.exchange().is_some_and(|it| test(it.policy())))
}

pub(super) fn has_self_service(access: &Access) -> bool {
    policy_says(access, |policy| policy.self_service)
}

/// Kubernetes checks the right to a port forward only when it opens, so the broker checks the namespace at each call.
pub(super) fn check_admitted(access: &Access, namespace: &str) -> Result<(), ApiError> {
    if policy_says(access, |it| it.self_service_namespaces.as_ref().is_none_or(|all| all.contains(namespace)))
    {
        return Ok(());
    }
    let message = format!(
        "namespace {namespace} has no self-service here; it begins about two minutes after the namespace is in \
         spec.allowedNamespaces, is not denied, and has an object on the Broker (selfServiceNamespaces in tokens.yaml)"
    );
    Err(ApiError::new(StatusCode::FORBIDDEN, "access_denied", message))
}

pub(super) fn authenticate(access: &Access, token: &str) -> Result<Holder, ApiError> {
    let refused = |message: String| ApiError::new(StatusCode::UNAUTHORIZED, "token_refused", message);
    let keys = access.keys();
    let exchange = keys.as_ref().and_then(|(keys, _)| keys.exchange()).filter(|it| it.policy().self_service);
    let exchange = exchange.ok_or_else(|| {
        refused("this console takes no tokens; set spec.selfService of the Broker, or selfService in tokens.yaml of --identity".into())
    })?;
    exchange.verify(token, wall_clock::now().as_secs()).map_err(|error| refused(error.to_string()))
}

pub(super) fn authorize(identity: &Identity, route: &Route) -> Result<(), ApiError> {
    let (namespace, name) = identity.parts();
    if name != CONSOLE_ACCOUNT {
        let message =
            format!("{identity} may not use the console; use a token of {namespace}/{CONSOLE_ACCOUNT}");
        return Err(ApiError::new(StatusCode::FORBIDDEN, "access_denied", message));
    }
    if route.is_for_teams { Ok(()) } else { Err(not_for_teams()) }
}

pub(crate) fn not_for_teams() -> ApiError {
    let message = "this call reaches beyond one namespace; declare objects with kubectl, or ask the owner of the Broker";
    ApiError::new(StatusCode::FORBIDDEN, "not_for_teams", message)
}

/// The same service, with only what the namespace of `identity` may see.
pub(super) fn confine(service: &Service, identity: &Identity) -> Result<Service, ApiError> {
    service.queues().check_not_denied(identity)?;
    Ok(service.within(Arc::new(Scope::of_console(identity.parts().0))))
}
