//! Field names of the JSON output from before 0.1.0, which scripts may still read.

use serde_json::{Value, json};

/// The object or array that has the field, the deprecated name, and where the value is now. Places are JSON pointers.
const ALIASES: &[(&str, &str, &str)] = &[
    ("", "cluster_id", "/clusterId"),
    ("", "written_by", "/writtenBy"),
    ("", "messages_in_all", "/messagesInAll"),
    ("/guards", "durable_batch", "/durableBatch"),
    ("/guards", "newest_batch", "/newestBatch"),
    ("/guards", "ballast_bytes", "/ballastBytes"),
    ("/trees/log", "table_bytes", "/tableBytes"),
    ("/trees/state", "table_bytes", "/tableBytes"),
    ("/trees/meta", "table_bytes", "/tableBytes"),
    ("/groups", "last_entry", "/lastEntry"),
    ("/groups", "entries_behind_checkpoint", "/entriesBehindCheckpoint"),
    ("/groups", "tail_bytes", "/tailBytes"),
    ("/groups", "stamp_ms", "/stampMs"),
    ("/queues", "active", "/counts/ready"),
    ("/queues", "in_flight", "/counts/inFlight"),
    ("/queues", "delayed", "/counts/delayed"),
    ("/queues", "oldest_sent_ms", "/counts/oldestSentMs"),
    ("/messages", "sent_ms", "/sentMs"),
    ("/messages", "received", "/receiveCount"),
    ("/entries", "stamp_ms", "/stampMs"),
    ("/entries", "engine_version", "/engineVersion"),
];

pub(super) fn with_old_names(mut report: Value) -> Value {
    for (place, name, source) in ALIASES {
        for object in objects(&mut report, place) {
            if let Some(value) = object.pointer(source).cloned() {
                object[*name] = value;
            }
        }
    }
    for queue in objects(&mut report, "/queues") {
        queue["oldest_age_seconds"] = json!(queue["counts"]["oldestAgeMs"].as_u64().map(|ms| ms / 1_000));
        queue["declared_by"] = json!(owner_text(&queue["declaredBy"]));
    }
    for message in objects(&mut report, "/messages") {
        message["until_ms"] = json!(message["visibleAgainMs"].as_u64().or(message["dueMs"].as_u64()));
    }
    report
}

fn objects<'a>(report: &'a mut Value, place: &str) -> &'a mut [Value] {
    match report.pointer_mut(place) {
        Some(Value::Array(items)) => items,
        Some(object) => std::slice::from_mut(object),
        None => &mut [],
    }
}

fn owner_text(owner: &Value) -> Option<String> {
    let [namespace, name, realm] = ["namespace", "name", "realm"].map(|field| owner[field].as_str());
    Some(format!("Queue {}/{} ({})", namespace?, name?, realm?))
}
