//! Which kinds the cluster has, by discovery, which everybody may ask for.

use kube::Client;

use crate::apply::is_absent;

/// The kinds that the operator waits for. Topics are not among them: queues must work on where CRDs are upgraded separately.
const OURS: [&str; 2] = ["brokers", "queues"];

/// Our kinds that the cluster does not have.
///
/// # Errors
/// When the API server fails.
pub(crate) async fn missing(client: &Client) -> kube::Result<Vec<&'static str>> {
    let known = match client.list_api_group_resources("cmq.dev/v1alpha1").await {
        Ok(list) => list.resources,
        Err(error) if is_absent(&error) => Vec::new(),
        Err(error) => return Err(error),
    };
    Ok(OURS.into_iter().filter(|plural| !known.iter().any(|resource| resource.name == *plural)).collect())
}
