//! The actions on topics.

mod archive_policy;
pub(super) mod attributes;

use cmq_admin::DeduplicationScope;
use cmq_engine::catalogue::Labels;
use cmq_topics::{IfSubscribed, Topic, TopicError, TopicSettings};
use serde_json::{Value, json};

use super::labels::{ATTRIBUTES, TAGS};
use super::parameters::{Attributes, boolean};
use super::{Code, Context, Error, Parameters, page, tags};
use crate::rules::{Right, check_claims};
use crate::sqs::value::is_word;

const NAME_CHARS_MAX: usize = 256;

pub(super) async fn create(context: &Context, mut parameters: Parameters) -> Result<Value, Error> {
    if parameters.optional("DataProtectionPolicy").is_some() {
        return Err(Error::invalid("DataProtectionPolicy is not supported; leave it out"));
    }
    let (name, mut given) = (parameters.take("Name").unwrap_or_default(), parameters.attributes()?);
    let is_fifo = given.remove("FifoTopic").map_or(Ok(false), |value| boolean("FifoTopic", &value))?;
    let stem = name.strip_suffix(if is_fifo { ".fifo" } else { "" });
    if name.len() > NAME_CHARS_MAX || !stem.is_some_and(|stem| is_word(stem, NAME_CHARS_MAX)) {
        return Err(Error::invalid("Topic Name"));
    }
    let tags = tags::read(&mut parameters)?;
    let mut settings =
        TopicSettings { fifo: is_fifo.then_some(DeduplicationScope::Queue), ..TopicSettings::default() };
    let mut labels = tags.clone();
    attributes::set_all(&given, &mut settings, &mut labels)?;
    check_new_claims(context, &name, &given).await?;
    match context.service.topics().create_topic(&name, settings, labels).await {
        Ok(_) => {}
        Err(TopicError::TopicExists(_)) => {
            let (topic, mut rest) = (context.service.topics().topic(&name).await?, given.clone());
            // No declaration can state this attribute. Version 1 is the default, and asks for nothing.
            let is_fixed = !context.service.topics().may_change_topic(&topic);
            let version = is_fixed.then(|| rest.remove_entry("SignatureVersion")).flatten();
            check_same(context, &topic, &rest, &tags)?;
            if let Some((key, value)) = version.filter(|(_, value)| value == "2") {
                context
                    .service
                    .topics()
                    .update_topic(&name, |settings, labels| attributes::set(&key, &value, settings, labels))
                    .await?;
            }
        }
        Err(error) => return Err(error.into()),
    }
    given.iter().for_each(|(name, value)| attributes::warn_if_ignored(context, name, value));
    Ok(json!({"TopicArn": context.origin.topic_arn(&name)}))
}

/// Programs repeat `CreateTopic` at each start, so what their topic has already is no new claim.
async fn check_new_claims(context: &Context, name: &str, given: &Attributes) -> Result<(), Error> {
    let service = &context.service;
    let Err(claim) = check_claims(service, given, |_| None) else { return Ok(()) };
    match service.needing(Right::View).topics().topic(name).await {
        Ok(topic) => Ok(check_claims(service, given, |name| ATTRIBUTES.get(&topic.labels, name))?),
        Err(TopicError::TopicMissing(_)) => Err(claim.into()),
        Err(error) => Err(error.into()),
    }
}

/// `CreateTopic` is idempotent. A declaration has no tags, and the frameworks that always send some must still start.
fn check_same(context: &Context, topic: &Topic, given: &Attributes, tags: &Labels) -> Result<(), Error> {
    if !attributes::are_in_force(context, topic, given) {
        return Err(Error::invalid("Attributes Reason: Topic already exists with different attributes"));
    }
    if TAGS.iter(tags).any(|(key, value)| TAGS.get(&topic.labels, key) != Some(value)) {
        if context.service.topics().may_change_topic(topic) {
            return Err(Error::invalid("Tags Reason: Topic already exists with different tags"));
        }
        crate::rules::warn_once("CreateTopic stores no tags on a declared Topic: use TagResource");
    }
    Ok(())
}

pub(super) async fn delete(context: &Context, mut parameters: Parameters) -> Result<Value, Error> {
    match context
        .service
        .topics()
        .delete_topic(&parameters.topic("TopicArn")?, IfSubscribed::Unsubscribe)
        .await
    {
        Ok(()) | Err(TopicError::TopicMissing(_)) => Ok(Value::Null),
        Err(error) => Err(error.into()),
    }
}

pub(super) async fn list(context: &Context, mut parameters: Parameters) -> Result<Value, Error> {
    let topics = context.service.topics().all().await?;
    let (page, next_token) = page::select(&topics, |topic| vec![topic.name.clone()], &mut parameters)?;
    let page: Value = page.iter().map(|topic| json!({"TopicArn": context.topic_arn(&topic.name)})).collect();
    Ok(json!({"Topics": page, "NextToken": next_token}))
}

pub(super) async fn get_attributes(context: &Context, mut parameters: Parameters) -> Result<Value, Error> {
    let name = parameters.topic("TopicArn")?;
    let (topic, subscriptions) = tokio::try_join!(
        context.service.topics().topic(&name),
        context.service.topics().subscriptions(Some(&name))
    )?;
    Ok(json!({"Attributes": attributes::show(context, &topic, &subscriptions)}))
}

pub(super) async fn set_attribute(context: &Context, mut parameters: Parameters) -> Result<Value, Error> {
    let (topic, name) = (parameters.topic("TopicArn")?, parameters.required("AttributeName")?);
    let value = parameters.attribute_value("AttributeValue")?;
    let given = Attributes::from([(name.clone(), value.clone())]);
    let set = |settings: &mut _, labels: &mut Labels| {
        check_claims(&context.service, &given, |name| ATTRIBUTES.get(labels, name))?;
        attributes::set(&name, &value, settings, labels)
    };
    match context.service.topics().update_topic(&topic, set).await {
        // Frameworks set these at every start, and must not need `manage` for that.
        Err(error) if error.code == Code::AuthorizationError && attributes::has_no_effect(&name) => {}
        outcome => outcome?,
    }
    attributes::warn_if_ignored(context, &name, &value);
    Ok(Value::Null)
}

/// No topic has such a policy, since none can be set.
pub(super) async fn get_data_protection_policy(
    context: &Context,
    mut parameters: Parameters,
) -> Result<Value, Error> {
    context.service.topics().topic(&parameters.topic("ResourceArn")?).await?;
    Ok(json!({}))
}
