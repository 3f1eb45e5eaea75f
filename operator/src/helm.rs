//! Keeps a Helm release upgradable after its uninstall was refused.
//!
//! Helm stores the status `uninstalling` before it runs the hook, and leaves it there when the hook fails. `helm upgrade` then looks for
//! a revision whose Secret has the label `status=deployed`. Restoring that label is enough, so Helm's record itself is never changed.

use k8s_openapi::api::core::v1::Secret;
use kube::{Api, Client, ResourceExt};
use serde_json::json;

use crate::apply;

/// Revisions that Helm keeps by default.
const HISTORY: u32 = 10;

/// Returns whether `helm upgrade` now finds a deployed revision, or there is no release, as under Argo CD. `rendered` is the revision that the hook was rendered for.
///
/// # Errors
/// If the API server fails, or denies access to the Secrets of the release.
pub async fn unblock_upgrades(
    client: &Client,
    namespace: &str,
    release: &str,
    rendered: u32,
) -> kube::Result<bool> {
    let secrets = Api::<Secret>::namespaced(client.clone(), namespace);
    let (mut refused, mut has_release) = (None, false);
    // The operator may not list Secrets. A rollback copies the hook to a later revision; a failed upgrade leaves an earlier one deployed.
    for revision in rendered.saturating_sub(HISTORY)..=rendered.saturating_add(HISTORY) {
        let name = format!("sh.helm.release.v1.{release}.v{revision}");
        let Some(secret) = secrets.get_metadata_opt(&name).await? else { continue };
        has_release = true;
        match secret.labels().get("status").map(String::as_str) {
            Some("deployed") => return Ok(true),
            status => refused = (status == Some("uninstalling")).then(|| (name, secret.resource_version())),
        }
    }
    let Some((name, version)) = refused else { return Ok(!has_release) };
    let patch = json!({ "metadata": { "resourceVersion": version, "labels": { "status": "deployed" } } });
    apply::merge(&secrets, &name, patch).await?;
    Ok(true)
}
