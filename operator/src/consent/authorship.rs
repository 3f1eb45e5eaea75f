//! Tells a value that somebody wrote from a default that the API server filled in.

use serde_json::Value;

/// The manifest of the last client-side apply.
const LAST_APPLIED: &str = "kubectl.kubernetes.io/last-applied-configuration";
/// Parts of the names of field managers that send whole objects as updates. The API server also makes them the owners of the
/// defaults that result.
const MANIFEST_WRITERS: [&str; 8] =
    ["client-side-apply", "kubectl-edit", "replace", "helm", "argocd", "fleet", "pulumi", "terraform"];

/// Where a value that equals its default came from.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Origin {
    /// The manifest lacks the field, as far as anything shows.
    Defaulted,
    /// A patch, which may have set the field or removed the block around it.
    Patched,
    /// A manifest or `kubectl scale` names the value.
    Written,
}

/// What an object says about the writers of its spec. By default, nobody wrote any field.
#[derive(Default)]
pub(super) struct Authorship<'a> {
    managers: &'a [Value],
    last_applied: &'a str,
}

impl<'a> Authorship<'a> {
    pub(super) fn new(metadata: &'a Value, managed_fields: &'a Value) -> Self {
        Self {
            managers: managed_fields.as_array().map(Vec::as_slice).unwrap_or_default(),
            last_applied: metadata["annotations"][LAST_APPLIED].as_str().unwrap_or_default(),
        }
    }

    /// `path` is a JSON pointer into the spec.
    pub(super) fn origin(&self, path: &str, value: &Value) -> Origin {
        let last_applied: Value = serde_json::from_str(self.last_applied).unwrap_or_default();
        let is_in_manifest = last_applied["spec"].pointer(path) == Some(value);
        let field = format!("/fieldsV1/f:spec{}", path.replace('/', "/f:"));
        let origins = self.managers.iter().filter(|entry| entry.pointer(&field).is_some()).map(|entry| {
            let manager = entry["manager"].as_str().unwrap_or_default().to_lowercase();
            if entry["operation"] == "Apply" || entry["subresource"] == "scale" {
                Origin::Written
            } else if MANIFEST_WRITERS.iter().any(|writer| manager.contains(writer)) {
                if is_in_manifest { Origin::Written } else { Origin::Defaulted }
            } else {
                Origin::Patched
            }
        });
        origins.max().unwrap_or(Origin::Defaulted)
    }
}
