//! The differences between two sets of settings, for people.

use std::collections::{BTreeMap, BTreeSet};

use cmq_admin::FieldChange;
use cmq_admin::moving::Source;
use serde::Serialize;
use serde_json::{Value, json};

/// The fields whose JSON differs, in the order of their paths.
pub(super) fn changes<T: Serialize>(old: &T, new: &T) -> Vec<FieldChange> {
    let [old, new] = [old, new].map(|settings| {
        let mut leaves = BTreeMap::new();
        flatten(String::new(), json!(settings), &mut leaves);
        leaves
    });
    let fields = BTreeSet::from_iter(old.keys().chain(new.keys()));
    let change = |field: &String| {
        let (from, to) = (old.get(field), new.get(field));
        (from != to).then(|| FieldChange {
            field: field.clone(),
            from: show(field, from),
            to: show(field, to),
        })
    };
    fields.into_iter().filter_map(change).collect()
}

/// As [`changes`], with the key as one field.
pub(super) fn source_changes(old: Option<&Source>, new: Option<&Source>) -> Vec<FieldChange> {
    let fields = |source: &Source| {
        let key = source.key.as_ref().map(|key| json!(key).to_string());
        json!({"source": {"url": source.url, "region": source.region, "ca": source.ca, "key": key}})
    };
    changes(&old.map(fields), &new.map(fields))
}

fn flatten(path: String, value: Value, leaves: &mut BTreeMap<String, Value>) {
    match value {
        Value::Null => {}
        Value::Object(fields) => {
            for (name, value) in fields {
                flatten(if path.is_empty() { name } else { format!("{path}.{name}") }, value, leaves);
            }
        }
        leaf => _ = leaves.insert(path, leaf),
    }
}

/// Every text of an HTTP target counts as a credential, except its URL up to the query. The body of a schedule is a message.
fn show(field: &str, value: Option<&Value>) -> String {
    match (value, field.strip_prefix("target.http.")) {
        (None, _) => "none".into(),
        _ if field.starts_with("schedules.") && field.ends_with(".body") => "(hidden)".into(),
        _ if matches!(field, "source.ca" | "source.key") => "(hidden)".into(),
        (Some(Value::String(text)), None) => text.clone(),
        (Some(Value::String(url)), Some("url")) => {
            url.split_once('?').map_or_else(|| url.clone(), |(path, _)| format!("{path}?(hidden)"))
        }
        (Some(Value::String(_)), Some(_)) => "(hidden)".into(),
        (Some(other), _) => other.to_string(),
    }
}
