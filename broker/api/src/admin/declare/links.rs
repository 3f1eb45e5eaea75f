//! Checks that the source and the drain key of a declared queue are what its spec asks for.

use cmq_admin::DeclaredQueue;
use cmq_admin::moving::{Source, is_drain_secret};
use cmq_cluster::moving::Links;
use cmq_model::QueueDefinition;
use cmq_model::moving::QueueSource;

/// # Errors
/// What is wrong, and what is allowed. Neither repeats a value, which may be a secret.
pub(super) fn read<S>(
    item: &DeclaredQueue<S>,
    spec: &QueueDefinition,
) -> Result<Links, (&'static str, &'static str)> {
    if let Some(source) = &item.source
        && !spec.source.as_ref().is_some_and(|wanted| resolves(source, wanted))
    {
        let allowed = "the URL of spec.source.url without agreedNamespace, or for spec.source.queueRef an HTTP URL without \
                       a user and a query";
        return Err(("source is not what spec.source names", allowed));
    }
    if let Some(secret) = &item.drain_secret {
        if spec.drain_to.is_none() {
            return Err(("the spec agrees to no drainSecret", "drainSecret only with spec.drainTo"));
        }
        if !is_drain_secret(secret) {
            return Err(("drainSecret is malformed", "32 to 128 visible ASCII characters"));
        }
    }
    Ok(Links { source: item.source.clone(), drain_secret: item.drain_secret.clone() })
}

/// A URL that a team has written is never an agreed one.
fn resolves(source: &Source, wanted: &QueueSource) -> bool {
    match &wanted.url {
        Some(url) => source.url == *url && source.agreed_namespace.is_none(),
        None => {
            ["http://", "https://"].iter().any(|scheme| source.url.starts_with(scheme))
                && !source.url.contains(['@', '?', '#'])
        }
    }
}
