//! Kubernetes Secrets in manifests, from which Subscriptions and sources get their credentials when there is no cluster.

use std::collections::HashMap;

use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use cmq_admin::topics::Secret;

use crate::OBJECT_VALUES_MAX;
use crate::document::Node;
use crate::object::DEFAULT_NAMESPACE;

/// The text values of Secrets, by namespace and name, and then by key.
#[derive(Debug, Default)]
pub(crate) struct Secrets(HashMap<[String; 2], HashMap<String, Secret>>);

impl Secrets {
    /// Moves the Secrets out of the documents of a file. They are not validated, because most are meant for other programs.
    pub(crate) fn extract(&mut self, documents: &mut Vec<Node>) {
        let is_secret = |node: &mut Node| {
            (node.text("apiVersion"), node.text("kind")) == (Some("v1"), Some("Secret"))
                && node.size() <= OBJECT_VALUES_MAX
        };
        for secret in documents.extract_if(.., is_secret).map(|node| node.value()) {
            let namespace = secret["metadata"]["namespace"].as_str().unwrap_or(DEFAULT_NAMESPACE);
            let name = secret["metadata"]["name"].as_str().unwrap_or_default();
            let entries = |field: &str| secret[field].as_object().into_iter().flatten();
            let encoded = entries("data").filter_map(|(key, value)| Some((key, decode(value.as_str()?)?)));
            let plain =
                entries("stringData").filter_map(|(key, value)| Some((key, value.as_str()?.to_owned())));
            let values =
                encoded.chain(plain).map(|(key, text)| (key.clone(), Secret(text.trim().to_owned())));
            self.0.entry([namespace, name].map(str::to_owned)).or_default().extend(values);
        }
    }

    pub(crate) fn get(&self, namespace: &str, name: &str, key: &str) -> Option<Secret> {
        self.0
            .get(&[namespace, name].map(str::to_owned))?
            .get(key)
            .filter(|Secret(text)| !text.is_empty())
            .cloned()
    }
}

/// Like the API server, this ignores line breaks in Base64.
fn decode(encoded: &str) -> Option<String> {
    String::from_utf8(BASE64_STANDARD.decode(encoded.replace(['\r', '\n'], "")).ok()?).ok()
}
