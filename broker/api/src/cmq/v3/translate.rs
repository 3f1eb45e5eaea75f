//! Changes and sends, as calls of version 2.

use cmq_base::answers::AnswerShare;
use cmq_engine::attributes::{DeadLetterRule, QueueAttributes, RETENTION_SECONDS, REWIND_SECONDS};
use cmq_engine::catalogue::{LabelChange, Labels};
use cmq_service::Service;
use cmq_topics::FilterType;
use serde_json::{Value, json};

use super::{Code, Error, Parameters, fields};
use crate::cmq::Action;
use crate::cmq::answer::Outcome;
use crate::cmq::answer::fields::QueueCreated;
use crate::cmq::call::Call;
use crate::cmq::dead_letter::{BY_AGE, BY_RECEIVES};
use crate::cmq::execute::execute;
use crate::rules::Right;
use crate::tags::{self, TAGS_MAX};

const MESSAGE_BYTES_DEFAULT: &str = "1048576";
/// The hosted service allows less than the engine.
const RETENTION_SECONDS_MIN: i64 = 30;
/// A smaller time is in seconds. This is 1973 in milliseconds, and the year 5138 in seconds.
const MILLISECONDS_FROM: i64 = 100_000_000_000;

/// What the meaning of some fields depends on. The default is that of a new queue.
#[derive(Debug, Default)]
pub(super) struct Present {
    attributes: QueueAttributes,
    dead_letter_queue: Option<String>,
    routes_by_key: bool,
}

impl Present {
    async fn look_up(action: Action, fields: &Parameters<'_>, service: &Service) -> Result<Self, Error> {
        let (service, mut present) = (service.needing(Right::View), Self::default());
        match action {
            Action::SetQueueAttributes => {
                let queue = service.queues().describe_queue(fields.required_text("queueName")?).await?;
                present.attributes = queue.attributes;
                present.dead_letter_queue =
                    queue.dead_letter_queue.map(|name| service.queues().local_queue_name(&name).into());
            }
            Action::PublishMessage => {
                let topic = service.topics().topic(fields.required_text("topicName")?).await?;
                present.routes_by_key = topic.settings.filter_type == FilterType::RoutingKey;
            }
            _ => {}
        }
        Ok(present)
    }
}

pub(super) async fn serve(
    action: Action,
    fields: Parameters<'_>,
    service: &Service,
    share: &mut AnswerShare,
) -> Result<Value, Error> {
    let present = Present::look_up(action, &fields, service).await?;
    warn_of_ignored_retention(action, &fields);
    let (call, labels) = read(action, fields, &present)?;
    Ok(match execute(call, &labels, service, share).await? {
        Outcome::QueueCreated(id) => fields::capitalized(json!(QueueCreated::from(id))),
        Outcome::Fields(object) => fields::capitalized(object),
        Outcome::Sent(id) => json!({"Result": true, "MsgId": id.0.to_string()}),
        _ => json!({}),
    })
}

/// The call of version 2, and the labels that go with it.
pub(super) fn read(
    action: Action,
    mut fields: Parameters<'_>,
    present: &Present,
) -> Result<(Call, Vec<LabelChange>), Error> {
    match action {
        Action::CreateQueue | Action::SetQueueAttributes => {
            refuse_transactions(&fields)?;
            raise_retention(&mut fields, &present.attributes)?;
            join_dead_letter_policy(&mut fields, present)?;
            if action == Action::CreateQueue && fields.text("maxMsgSize")?.is_none() {
                fields.replace("maxMsgSize", MESSAGE_BYTES_DEFAULT);
            }
        }
        Action::RewindQueue => {
            if let Some(start_ms @ MILLISECONDS_FROM..) = fields.integer("startConsumeTime")? {
                fields.replace("startConsumeTime", start_ms / 1_000);
            }
        }
        Action::PublishMessage if present.routes_by_key => use_tag_as_key(&mut fields)?,
        _ => {}
    }
    let mut labels = match action {
        Action::CreateQueue | Action::CreateTopic => tag_labels(&fields)?,
        _ => Vec::new(),
    };
    labels.extend(trace(&fields)?);
    Ok((Call::read(action, &mut fields)?, labels))
}

fn warn_of_ignored_retention(action: Action, fields: &Parameters<'_>) {
    let (field, warning) = match action {
        Action::CreateQueue | Action::SetQueueAttributes => {
            ("RetentionSizeInMB", "a client sets RetentionSizeInMB, which has no effect: use RewindSeconds")
        }
        Action::CreateTopic | Action::SetTopicAttributes => (
            "msgRetentionSeconds",
            "a client sets the retention of a topic, which has no effect: see docs/cmq.md#differences-from-the-hosted-service",
        ),
        _ => return,
    };
    if matches!(fields.integer(field), Ok(Some(1..))) {
        crate::rules::warn_once(warning);
    }
}

fn refuse_transactions(fields: &Parameters<'_>) -> Result<(), Error> {
    match fields.integer("Transaction")? {
        None | Some(0) => Ok(()),
        Some(_) => Err(Code::UnsupportedOperation
            .error("transactions need the TCP protocol, which is not served; leave Transaction out, and use an outbox table")),
    }
}

/// The hosted service lets a rewind reach beyond the retention, and the engine does not.
fn raise_retention(fields: &mut Parameters<'_>, present: &QueueAttributes) -> Result<(), Error> {
    let (least, most) = RETENTION_SECONDS.into_inner();
    let asked = fields.integer_in("msgRetentionSeconds", &(RETENTION_SECONDS_MIN..=most.into()))?;
    let rewind = fields.integer_in("rewindSeconds", &(0..=i64::from(*REWIND_SECONDS.end())))?;
    let needed = rewind.unwrap_or(present.settings.rewind_seconds.into()).max(least.into());
    if asked.unwrap_or(present.settings.retention_seconds.into()) < needed {
        fields.replace("msgRetentionSeconds", needed);
    }
    Ok(())
}

fn join_dead_letter_policy(fields: &mut Parameters<'_>, present: &Present) -> Result<(), Error> {
    const QUEUE: &str = "DeadLetterQueueName";
    let (queue, rule) = (fields.text(QUEUE)?, present.attributes.dead_letter.map(|policy| policy.rule));
    let policy = fields.integer_in("Policy", &(BY_RECEIVES.into()..=BY_AGE.into()))?;
    let (count, age) = (fields.integer("maxReceiveCount")?, fields.integer("maxTimeToLive")?);
    // The vendor's Terraform provider sends the numbers also for a queue that has no dead-letter queue.
    if queue.is_none() && (rule.is_none() || policy.or(count).or(age).is_none()) {
        return Ok(());
    }
    let queue = queue.or(present.dead_letter_queue.as_deref()).ok_or_else(|| Error::lacking(QUEUE))?;
    let (was_by_age, count, age) = match rule {
        Some(DeadLetterRule::MaxReceiveCount(old)) => (false, count.or(Some(old.into())), age),
        Some(DeadLetterRule::MaxTimeToLiveSeconds(old)) => (true, count, age.or(Some(old.into()))),
        None => (count.is_none() && age.is_some(), count, age),
    };
    let (policy, name, number) = match policy.map_or(was_by_age, |policy| policy == i64::from(BY_AGE)) {
        true => (BY_AGE, "maxTimeToLive", age),
        false => (BY_RECEIVES, "maxReceiveCount", count),
    };
    let number = number.ok_or_else(|| Error::lacking(name))?;
    let joined = json!({"deadLetterQueue": queue, "policy": policy, name: number});
    fields.replace("deadLetterPolicy", joined);
    Ok(())
}

fn use_tag_as_key(fields: &mut Parameters<'_>) -> Result<(), Error> {
    let key = match fields::texts(fields, "msgTag")?[..] {
        [] => return Err(Error::lacking("MsgTag").because(&"it is the routing key")),
        [key] => key.to_owned(),
        _ => {
            return Err(Code::InvalidParameterValue
                .error("MsgTag must have one element, the routing key, where FilterType is 2"));
        }
    };
    fields.remove("msgTag");
    fields.replace("routingKey", key);
    Ok(())
}

fn tag_labels(fields: &Parameters<'_>) -> Result<Vec<LabelChange>, Error> {
    let elements = fields::elements(fields, "Tags");
    if elements.len() > TAGS_MAX {
        return Err(Code::LimitExceeded.error(format!("Tags may have {TAGS_MAX} elements")));
    }
    let label = |tag: &String| {
        let key = fields.required_text(&format!("{tag}.TagKey"))?;
        let value = fields.text(&format!("{tag}.TagValue"))?.unwrap_or_default();
        tags::label(key, value).map_err(|rule| Code::InvalidParameterValue.error(rule))
    };
    elements.iter().map(label).collect()
}

fn trace(fields: &Parameters<'_>) -> Result<Option<LabelChange>, Error> {
    // Python writes `True` in a query.
    let is_on = fields.text("Trace")?.map(|text| text.to_ascii_lowercase().parse::<bool>()).transpose();
    Ok(is_on.map_err(|_| Error::wrong_type("Trace"))?.map(Labels::trace_change))
}
