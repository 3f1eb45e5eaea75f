//! What is shown of a volume, as JSON and as text.

use std::fmt::Write;
use std::sync::Arc;

use cmq_base::text::escape;
use cmq_cluster::uuid::Uuids;
use cmq_cluster::view;
use cmq_cluster::walk::{BodyPart, SeenMessage};
use cmq_engine::attributes::QueueId;
use cmq_engine::browse::{MessageState, MessageView, Seen};
use cmq_engine::catalogue::{QueueEntry, Role};
use cmq_replication::offline::GroupImage;
use cmq_replication::runtime::browse::LookedUp;
use cmq_storage::offline::SideFileState;
use cmq_storage::{StoreError, Tree};
use serde_json::{Value, json};

use super::volume::{Volume, is_in_trash_lane};
use super::{commands, table};

/// Formats, guards, groups, queues, and the hidden queues of topics and subscriptions.
pub(super) fn overview(volume: &Volume) -> Value {
    let (survey, image) = (&volume.survey, &volume.image);
    let size = |tree| {
        let (rows, bytes) = image.size(tree);
        json!({"rows": rows, "tableBytes": bytes})
    };
    json!({
        "clusterId": volume.catalogue().cluster_id().map(|id| format!("{id:032x}")),
        "format": survey.format.as_ref().map(|(format, _)| format),
        "writtenBy": survey.format.as_ref().map(|(_, version)| version),
        "shards": volume.shards().len(),
        "guards": {
            "durableBatch": match survey.side_file { SideFileState::Number(number) => Some(number), _ => None },
            "newestBatch": survey.log_batch,
            "ballastBytes": survey.ballast_bytes,
        },
        "trees": {"log": size(Tree::Log), "state": size(Tree::State), "meta": size(Tree::Meta)},
        "groups": volume.groups.iter().map(group).collect::<Vec<_>>(),
        "queues": queues(volume, |entry| entry.role == Role::Queue),
        "topics": queues(volume, |entry| matches!(entry.role, Role::Topic(_)) && !entry.is_fence()),
        "subscriptions": queues(volume, |entry| entry.role.topic().is_some() && entry.parks_for().is_none()),
        "parked": queues(volume, |entry| entry.parks_for().is_some()),
        "archives": queues(volume, |entry| entry.archives_for().is_some()),
    })
}

fn group(group: &GroupImage) -> Value {
    let (term, vote, commit) = group.hard_state.unwrap_or_default();
    json!({
        "group": group.id.0,
        "term": term,
        "vote": vote,
        "commit": commit,
        "voters": group.members.voters,
        "learners": group.members.learners,
        "checkpoint": group.checkpoint.0,
        "lastEntry": group.last.0,
        "entriesBehindCheckpoint": group.last.0 - group.checkpoint.0,
        "tailBytes": group.tail_bytes,
        "stampMs": group.stamp_ms(),
        "engineVersion": group.engine_version(),
    })
}

/// As the admin API shows them, with ages at the newest stamp.
fn queues(volume: &Volume, is_listed: fn(&QueueEntry) -> bool) -> Vec<Value> {
    let now_ms = volume.shards().iter().map(GroupImage::stamp_ms).max().unwrap_or(0);
    let show = |entry: &Arc<QueueEntry>| {
        let attributes = &entry.attributes;
        let counts = volume.shards().iter().filter_map(|group| group.shard()?.counts(entry.id));
        let counts = counts.reduce(|all, counts| all.plus(&counts)).unwrap_or_default();
        let target = attributes.dead_letter.and_then(|policy| name_of(volume, policy.queue));
        json!({
            "name": &*entry.name,
            "id": entry.id.0,
            "kind": view::kind(attributes),
            "declaredBy": entry.owner.as_ref().map(|owner| view::declared_by(&owner.object)),
            "closed": attributes.closed,
            "counts": view::counts(&counts, now_ms),
            "attributes": view::attributes(attributes),
            "deadLetter": attributes.dead_letter.map(|policy| view::dead_letter(policy.rule, target)),
        })
    };
    volume.catalogue().queues().filter(|entry| is_listed(entry)).map(show).collect()
}

fn name_of(volume: &Volume, id: QueueId) -> Option<String> {
    volume.catalogue().queues().find(|entry| entry.id == id).map(|entry| entry.name.to_string())
}

/// The messages of one queue, as the admin API shows them. Expired and discarded ones are only counted.
pub(super) fn messages(
    volume: &Volume,
    name: &str,
    with_bodies: bool,
    limit: usize,
) -> Result<Value, StoreError> {
    let Some(entry) = volume.catalogue().queues().find(|entry| &*entry.name == name) else {
        return Err(StoreError::Io(
            "list messages",
            format!("there is no queue {name}; leave out --queue to see all"),
        ));
    };
    let uuids =
        volume.catalogue().machine.catalogue().map(|catalogue| Uuids::with_key(catalogue.handle_key()));
    let (mut shown, mut all, mut unknown) = (Vec::new(), 0_u64, 0_u64);
    let mut trashed = 0;
    for group in volume.shards() {
        let Some(shard) = group.shard() else { continue };
        let lanes = shard.epoch(entry.id).map(|epoch| shard.trash_lanes(epoch)).unwrap_or_default();
        trashed += lanes.expired + lanes.discarded;
        shard.survey(
            |key| group.chunk(&volume.image, key),
            |seen| match seen {
                Seen::Message(MessageView { state: MessageState::Trashed { .. }, .. }) => {}
                Seen::Message(message) if message.id.queue.queue == entry.id => {
                    all += 1;
                    if shown.len() >= limit {
                        return;
                    }
                    let body = with_bodies.then(|| match group.body(&volume.image, message.slot.body) {
                        Ok(body) => LookedUp::Found(body),
                        Err(_) if !group.is_held_by(volume.node) => LookedUp::Gone,
                        Err(error) => LookedUp::Damaged(error.to_string()),
                    });
                    let is_elsewhere = body == Some(LookedUp::Gone);
                    let seen = SeenMessage::new(group.id, message, body);
                    let sqs_id = uuids.as_ref().map(|uuids| uuids.of(seen.id));
                    let mut line = json!(view::message(seen, BodyPart::Whole, |id| name_of(volume, id)));
                    line["sqsId"] = json!(sqs_id);
                    if is_elsewhere {
                        line["body"] = json!({"elsewhere": "other brokers store it"});
                    }
                    shown.push(line);
                }
                Seen::Unknown { chunk, sequences }
                    if chunk.queue.queue == entry.id && !is_in_trash_lane(group, &chunk) =>
                {
                    unknown += sequences.len() as u64;
                }
                Seen::Message(_) | Seen::Unknown { .. } => {}
            },
        );
    }
    Ok(
        json!({"queue": name, "messagesInAll": all, "unreadable": unknown, "inTrash": trashed, "messages": shown}),
    )
}

/// Entries of a group's log that are still there.
pub(super) fn entries(volume: &Volume, group: u16, from: u64, limit: usize) -> Result<Value, StoreError> {
    let Some(image) = volume.groups.get(usize::from(group)) else {
        let newest = volume.groups.len() - 1;
        return Err(StoreError::Io(
            "show the log",
            format!("there is no group {group}; the newest is {newest}"),
        ));
    };
    let entries: Vec<Value> = image
        .entries(&volume.image, from, limit)
        .into_iter()
        .map(|(index, entry)| match entry {
            Ok((term, Some(entry))) => json!({
                "index": index, "term": term, "stampMs": entry.stamp_ms, "engineVersion": entry.engine_version,
                "commands": commands::shown(&entry.commands, &image.operations(&volume.image, index)),
            }),
            Ok((term, None)) => json!({"index": index, "term": term, "commands": []}),
            Err(error) => json!({"index": index, "damaged": error.to_string()}),
        })
        .collect();
    Ok(json!({"group": group, "checkpoint": image.checkpoint.0, "entries": entries}))
}

/// The same for people: a line a value, and lists as tables.
pub(super) fn text(value: &Value, depth: usize) -> String {
    let mut out = String::new();
    let indent = "  ".repeat(depth);
    let Value::Object(fields) = value else { return format!("{indent}{}\n", plain(value)) };
    for (name, value) in fields {
        let name = words(name);
        match value {
            Value::Object(_) => _ = write!(out, "{indent}{name}:\n{}", text(value, depth + 1)),
            Value::Array(items) if items.is_empty() => _ = writeln!(out, "{indent}{name}: none"),
            Value::Array(items) => {
                _ = writeln!(out, "{indent}{name}:");
                for line in table::lines(&name, items, plain) {
                    _ = writeln!(out, "{indent}  {line}");
                }
            }
            value => _ = writeln!(out, "{indent}{name}: {}", plain(value)),
        }
    }
    out
}

/// A name of two words or more, as people write them.
fn words(name: &str) -> String {
    let letter = |letter: char| {
        let space = letter.is_ascii_uppercase().then_some(' ');
        space.into_iter().chain([letter.to_ascii_lowercase()])
    };
    name.chars().flat_map(letter).collect()
}

fn plain(value: &Value) -> String {
    match value {
        Value::Null => "-".to_owned(),
        Value::String(text) => escape(text),
        Value::Object(fields) => {
            let field = |(name, value): (&String, &Value)| {
                let (name, text) = (words(name), plain(value));
                if value.is_object() { format!("{name}: ({text})") } else { format!("{name}: {text}") }
            };
            fields.iter().map(field).collect::<Vec<_>>().join(", ")
        }
        Value::Array(items) => items.iter().map(plain).collect::<Vec<_>>().join("; "),
        value => value.to_string(),
    }
}
