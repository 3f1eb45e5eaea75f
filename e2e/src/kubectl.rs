//! kubectl, in one namespace or in none.

use base64::prelude::{BASE64_STANDARD, Engine};
use serde_json::{Value, json};

use crate::command;
use crate::failure::{Failure, Result};

/// kubectl with a namespace.
#[derive(Clone, Debug)]
pub(crate) struct Kubectl {
    namespace: String,
}

impl Kubectl {
    pub(crate) fn new(namespace: impl Into<String>) -> Self {
        Self { namespace: namespace.into() }
    }

    pub(crate) fn namespace(&self) -> &str {
        &self.namespace
    }

    /// What kubectl prints.
    pub(crate) fn run(&self, arguments: &[&str]) -> Result<String> {
        command::output("kubectl", &[&["--namespace", &self.namespace], arguments].concat())
    }

    /// What `kubectl … -o json` prints.
    pub(crate) fn json(&self, arguments: &[&str]) -> Result<Value> {
        Ok(serde_json::from_str(&self.run(&[arguments, &["-o", "json"]].concat())?)?)
    }

    pub(crate) fn apply(&self, manifest: &str) -> Result<()> {
        let arguments = ["--namespace", &self.namespace, "apply", "--filename", "-"];
        command::output_with_input("kubectl", &arguments, manifest).map(drop)
    }

    pub(crate) fn apply_server_side(&self, object: &Value) -> Result<()> {
        let arguments = ["--namespace", &self.namespace, "apply", "--server-side", "--filename", "-"];
        command::output_with_input("kubectl", &arguments, &object.to_string()).map(drop)
    }

    /// Applies a Queue or a Broker.
    pub(crate) fn declare(&self, kind: &str, name: &str, spec: Value) -> Result<()> {
        self.apply(&manifest(kind, name, spec).to_string())
    }

    /// The object, if it exists.
    pub(crate) fn find(&self, kind: &str, name: &str) -> Result<Option<Value>> {
        let text = self.run(&["get", kind, name, "--ignore-not-found", "-o", "json"])?;
        Ok(if text.trim().is_empty() { None } else { Some(serde_json::from_str(&text)?) })
    }

    /// The object, which must exist.
    pub(crate) fn get(&self, kind: &str, name: &str) -> Result<Value> {
        self.find(kind, name)?.ok_or_else(|| Failure::new(format!("there is no {kind} {name}")))
    }

    /// The text of an entry of a Secret, which must exist.
    pub(crate) fn secret_entry(&self, secret: &str, entry: &str) -> Result<String> {
        let data = self.get("secret", secret)?["data"].take();
        let bytes = data[entry].as_str().and_then(|encoded| BASE64_STANDARD.decode(encoded).ok());
        let text = bytes.and_then(|bytes| String::from_utf8(bytes).ok());
        text.ok_or_else(|| Failure::new(format!("Secret {secret} has no {entry}")))
    }

    /// Those that the selector selects.
    pub(crate) fn list(&self, kind: &str, selector: &str) -> Result<Vec<Value>> {
        let mut list = self.json(&["get", kind, "--selector", selector])?;
        Ok(list["items"].as_array_mut().map(std::mem::take).unwrap_or_default())
    }

    /// A merge patch.
    pub(crate) fn patch(&self, kind: &str, name: &str, patch: &Value) -> Result<()> {
        self.run(&["patch", kind, name, "--type=merge", "--patch", &patch.to_string()]).map(drop)
    }

    pub(crate) fn annotate(&self, kind: &str, name: &str, annotation: &str) -> Result<()> {
        self.run(&["annotate", "--overwrite", kind, name, annotation]).map(drop)
    }
}

/// A Queue or a Broker.
pub(crate) fn manifest(kind: &str, name: &str, spec: Value) -> Value {
    json!({ "apiVersion": "cmq.dev/v1alpha1", "kind": kind, "metadata": { "name": name }, "spec": spec })
}

/// The text at a JSON pointer, empty if there is none.
pub(crate) fn text<'a>(object: &'a Value, pointer: &str) -> &'a str {
    object.pointer(pointer).and_then(Value::as_str).unwrap_or_default()
}

/// A condition of the object's status.
pub(crate) fn condition<'a>(object: &'a Value, kind: &str) -> Option<&'a Value> {
    object.pointer("/status/conditions")?.as_array()?.iter().find(|condition| condition["type"] == kind)
}

/// Whether the object says that it is Ready.
pub(crate) fn is_ready(object: &Value) -> bool {
    condition(object, "Ready").is_some_and(|condition| condition["status"] == "True")
}

/// Ready for its newest generation, with nothing under way.
pub(crate) fn settled(object: &Value) -> bool {
    is_ready(object)
        && object.pointer("/status/observedGeneration") == object.pointer("/metadata/generation")
        && condition(object, "Reconciling").is_none_or(|condition| condition["status"] != "True")
}
