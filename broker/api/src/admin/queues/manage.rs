//! Creating, changing and deleting the queues that no object declares.

use cmq_admin::triage::Deleted;
use cmq_admin::{MessageCounts, QueueDetails, QueueSettings};
use cmq_cluster::types::IfInUse;
use cmq_engine::attributes::{
    AttributesPatch, DeadLetterChange, DeadLetterPolicy, DeadLetterRule, QueueAttributes, QueueId,
};
use cmq_engine::catalogue::Labels;
use cmq_manifests::Queue;
use hyper::StatusCode;
use serde_json::{Map, Value, json};

use super::describe;
use crate::admin::frame::Need::Change;
use crate::admin::frame::{ApiError, Call, Parameter, Route, Values, shortened};

/// The spec of a Queue, which its resource definition validates.
pub(in crate::admin) type Spec = Map<String, Value>;

const FORCE: &[Parameter] = &[Parameter::new("force", Values::Flag, "Also if that removes messages.")];

const SPEC_FORM: &str = "nothing, or the settings, fifo and deadLetter of a Queue's spec";
/// The settings that SDKs can change too.
const CHANGEABLE: [&str; 8] = [
    "deadLetter",
    "delaySeconds",
    "maxMessageBytes",
    "maxMessages",
    "pollingWaitSeconds",
    "retentionSeconds",
    "rewindSeconds",
    "visibilityTimeoutSeconds",
];

pub(in crate::admin) fn routes() -> Vec<Route> {
    vec![
        Route::new("PUT /queues/{queue}", "createQueue", Change, create)
            .computes()
            .optional_body::<Spec>()
            .about(
                "Create a queue, as a client would. The body has the settings, `fifo` and `deadLetter` of \
             a Queue's spec. A name that ends in `.fifo` makes a FIFO queue.",
            ),
        Route::new("PATCH /queues/{queue}", "changeQueue", Change, change)
            .computes()
            .query(FORCE)
            .body::<Spec>()
            .about(
                "Change a queue that no object declares. The body has any of `delaySeconds`, \
             `maxMessageBytes`, `maxMessages`, `pollingWaitSeconds`, `retentionSeconds`, \
             `rewindSeconds`, `visibilityTimeoutSeconds` and `deadLetter`, as in a Queue's spec. A \
             null restores the default. A retention below the age of the oldest message needs \
             `force`.",
            ),
        Route::new("DELETE /queues/{queue}", "deleteQueue", Change, delete).query(FORCE).about(
            "Delete a queue that no object declares, and that is no other queue's dead-letter queue. \
             It needs `force` if it has messages when the call begins. Those go to the trash.",
        ),
    ]
}

async fn create(call: Call) -> Result<QueueDetails, ApiError> {
    let (name, spec) = (call.path("queue").to_owned(), call.json_or_default(SPEC_FORM)?);
    let (attributes, target) = read_spec(name, spec)?;
    call.service()?
        .declarations()
        .create_queue(call.path("queue"), attributes, Labels::default(), target.as_deref())
        .await?;
    describe(&call).await
}

async fn change(call: Call) -> Result<QueueDetails, ApiError> {
    let form = CHANGEABLE.join(", ");
    let changes: Spec = call.json(&form)?;
    if let Some(field) = changes.keys().find(|field| !CHANGEABLE.contains(&field.as_str())) {
        return Err(ApiError::body(
            format!("{} is unknown, or this call cannot change it", shortened(field)),
            form,
        ));
    }
    let queue = describe(&call).await?;
    let (oldest_age_ms, is_declared) = (queue.counts.oldest_age_ms, queue.declared_by.is_some());
    let old_retention = queue.attributes.settings.retention_seconds;
    let may_hide_older = queue.may_hide_older_messages();
    let patch = read_changes(&queue, &changes)?;
    let expires = |seconds| {
        seconds < old_retention && (may_hide_older || oldest_age_ms >= Some(u64::from(seconds) * 1_000))
    };
    if patch.retention_seconds.is_some_and(expires) && !is_declared && !call.query.flag("force") {
        let has = if may_hide_older { "may have" } else { "has" };
        return Err(needs_force(&format!("the queue {has} messages that are older than this retention")));
    }
    call.service()?.queues().change_queue(call.path("queue"), patch, Vec::new()).await?;
    describe(&call).await
}

async fn delete(call: Call) -> Result<Deleted, ApiError> {
    let QueueDetails { counts: MessageCounts { ready, in_flight, delayed, .. }, declared_by, name, .. } =
        describe(&call).await?;
    let messages = ready + in_flight + delayed;
    // The service refuses a declared queue, and `force` would not help there.
    if messages > 0 && declared_by.is_none() && !call.query.flag("force") {
        return Err(needs_force(&format!("the queue has messages ({messages})")));
    }
    call.service()?.queues().delete_queue(call.path("queue"), IfInUse::Refuse).await?;
    Ok(Deleted { deleted: name })
}

fn needs_force(reason: &str) -> ApiError {
    ApiError::new(StatusCode::CONFLICT, "refused", format!("{reason}; force=true removes them"))
}

/// Validates the changes together with the settings that stay. The patch has only the changes, so it undoes no concurrent one.
fn read_changes(queue: &QueueDetails, changes: &Spec) -> Result<AttributesPatch, ApiError> {
    let present = json!(queue.attributes.settings);
    let value =
        |field: &str| changes.get(field).or(present.get(field)).filter(|value| !value.is_null()).cloned();
    let spec = CHANGEABLE.into_iter().filter_map(|field| Some((field.to_owned(), value(field)?)));
    // The catalogue checks what depends on the kind of the queue.
    let (new, target) = read_spec("queue".into(), spec.collect())?;
    let has = |field| changes.contains_key(field);
    Ok(AttributesPatch {
        delay_seconds: has("delaySeconds").then_some(new.settings.delay_seconds),
        max_message_bytes: has("maxMessageBytes").then_some(new.settings.max_message_bytes),
        max_messages: has("maxMessages").then_some(new.settings.max_messages),
        polling_wait_seconds: has("pollingWaitSeconds").then_some(new.settings.polling_wait_seconds),
        retention_seconds: has("retentionSeconds").then_some(new.settings.retention_seconds),
        rewind_seconds: has("rewindSeconds").then_some(new.settings.rewind_seconds),
        visibility_timeout_seconds: has("visibilityTimeoutSeconds")
            .then_some(new.settings.visibility_timeout_seconds),
        dead_letter: match target.zip(new.dead_letter) {
            Some((queue, policy)) => DeadLetterChange::Bind { queue: queue.into(), rule: policy.rule },
            None if has("deadLetter") => DeadLetterChange::Unbind,
            None => DeadLetterChange::Keep,
        },
        ..AttributesPatch::default()
    })
}

/// The attributes of a new queue, and the name of its dead-letter queue.
pub(in crate::admin) fn read_spec(
    name: String,
    mut spec: Spec,
) -> Result<(QueueAttributes, Option<String>), ApiError> {
    let settings = json!(QueueSettings::default());
    let applies = |field: &str| matches!(field, "fifo" | "deadLetter") || settings.get(field).is_some();
    if let Some(field) = spec.keys().find(|field| !applies(field)) {
        return Err(ApiError::body(
            format!("{} is unknown, or only for declared queues", shortened(field)),
            SPEC_FORM,
        ));
    }
    if name.ends_with(".fifo") {
        spec.entry("fifo").or_insert(json!({}));
    }
    spec.insert("queueName".into(), name.into());
    // Here the reference is a name on the wire, which the definition might refuse as the name of an object.
    let target = match spec.get_mut("deadLetter").and_then(|policy| policy.pointer_mut("/queueRef/name")) {
        Some(Value::String(name)) => Some(std::mem::replace(name, "target".into())),
        _ => None,
    };
    let queue = Queue::read_spec("default", "queue", spec.into()).map_err(|errors| {
        let first = &errors[0];
        ApiError::body(format!("{}: {}", first.path, first.problem), &first.allowed)
    })?;
    let rule = queue.definition().dead_letter.as_ref().map(DeadLetterRule::of);
    // The catalogue fills in the id that belongs to the name.
    let dead_letter = rule.map(|rule| DeadLetterPolicy { queue: QueueId(0), rule });
    Ok((QueueAttributes { dead_letter, ..queue.definition().into() }, target))
}
