//! The names in the manifests of an earlier import. Release 0.2 numbered similar names by position, so only its output can tell them.

use std::collections::HashMap;

use anyhow::{Context, Result, ensure};
use cmq_base::text::yaml;
use cmq_crds::GROUP;
use serde_json::Value;

use super::names::{Identity, Names};

/// Reads what `cmq import` or `kubectl get` printed, as YAML or JSON. Objects of other namespaces than `namespace` do not count.
pub(super) fn names(text: &str, namespace: Option<&str>) -> Result<Names> {
    let documents = parse(text)?;
    let objects = documents.iter().flat_map(|document| {
        document["items"].as_array().map_or(std::slice::from_ref(document), Vec::as_slice)
    });
    let objects = Vec::from_iter(objects.filter(|object| {
        let is_ours = object["apiVersion"].as_str().is_some_and(|version| version.starts_with(GROUP));
        is_ours
            && namespace
                .zip(object["metadata"]["namespace"].as_str())
                .is_none_or(|(wanted, found)| wanted == found)
    }));
    ensure!(
        !objects.is_empty(),
        "it has no manifests of this namespace; note that `>` empties a file before it is read"
    );
    let of_kind = |kind: &'static str| {
        let objects = objects.iter().filter(move |object| object["kind"] == kind);
        objects.filter_map(|object| Some((object["metadata"]["name"].as_str()?, &object["spec"])))
    };
    let mut names = Names::default();
    let mut keep_all = |kind, field: &str, identity: fn(String) -> Identity| {
        let mut wire_names = HashMap::new();
        for (name, spec) in of_kind(kind) {
            let wire_name = spec[field].as_str().unwrap_or(name);
            names.keep(identity(wire_name.into()), name);
            wire_names.insert(name, wire_name);
        }
        wire_names
    };
    let queues = keep_all("Queue", "queueName", Identity::Queue);
    let topics = keep_all("Topic", "topicName", Identity::Topic);
    for (name, spec) in of_kind("Subscription") {
        let resolve = |field: &str, wire_names: &HashMap<&str, &str>| {
            let object = spec[field]["name"].as_str().unwrap_or_default();
            wire_names.get(object).copied().unwrap_or(object).to_owned()
        };
        let target = spec["http"]["url"].as_str().map_or_else(|| resolve("queueRef", &queues), String::from);
        names.keep(
            Identity::Subscription { topic: resolve("topicRef", &topics), target, arn: String::new() },
            name,
        );
    }
    Ok(names)
}

fn parse(text: &str) -> Result<Vec<Value>> {
    if let Ok(documents) = serde_json::Deserializer::from_str(text).into_iter().collect() {
        return Ok(documents);
    }
    let options = serde_saphyr::options! { budget: yaml::budget(text), with_snippet: false };
    serde_saphyr::from_multiple_with_options(text, options).context("it is neither YAML nor JSON")
}
