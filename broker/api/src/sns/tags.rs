//! The tags of a topic.

use cmq_admin::access::GRANTS_TAG;
use cmq_engine::catalogue::Labels;
use serde_json::{Value, json};

use super::labels::TAGS;
use super::{Code, Context, Error, Parameters};

const TAGS_MAX: usize = 50;
const KEY_CHARS_MAX: usize = 128;
const VALUE_CHARS_MAX: usize = 256;

pub(super) async fn add(context: &Context, mut parameters: Parameters) -> Result<Value, Error> {
    let (topic, tags) = (parameters.topic("ResourceArn")?, read(&mut parameters)?);
    let update = context.service.topics().update_topic(&topic, |_, labels| {
        TAGS.iter(&tags).for_each(|(key, value)| TAGS.set(labels, key, Some(value)));
        check_count(labels)
    });
    update.await.map_err(of_resource)?;
    Ok(json!({}))
}

pub(super) async fn remove(context: &Context, mut parameters: Parameters) -> Result<Value, Error> {
    let (topic, keys) = (parameters.topic("ResourceArn")?, parameters.strings("TagKeys"));
    let update = context.service.topics().update_topic(&topic, |_, labels| {
        keys.iter().for_each(|key| TAGS.set(labels, key, None));
        Ok(())
    });
    update.await.map_err(of_resource)?;
    Ok(json!({}))
}

pub(super) async fn list(context: &Context, mut parameters: Parameters) -> Result<Value, Error> {
    let topic = context.service.topics().topic(&parameters.topic("ResourceArn")?).await;
    let topic = topic.map_err(|error| of_resource(error.into()))?;
    let tags: Value =
        TAGS.iter(&topic.labels).map(|(key, value)| json!({"Key": key, "Value": value})).collect();
    Ok(json!({"Tags": tags}))
}

/// Reads the parameter `Tags`.
pub(super) fn read(parameters: &mut Parameters) -> Result<Labels, Error> {
    let mut labels = Labels::default();
    for mut tag in parameters.list("Tags") {
        let (key, value) = (tag.required("Key")?, tag.take("Value").unwrap_or_default());
        if key == GRANTS_TAG {
            crate::tags::check_grants(&value)
                .map_err(|problem| Error::invalid(format_args!("Tags Reason: {problem}")))?;
        } else if key.chars().count() > KEY_CHARS_MAX || value.chars().count() > VALUE_CHARS_MAX {
            return Err(Error::invalid(format_args!(
                "Tags Reason: a key can have {KEY_CHARS_MAX} characters, and a value {VALUE_CHARS_MAX}"
            )));
        }
        if TAGS.get(&labels, &key).is_some() {
            return Err(Error::invalid("Duplicated keys are not allowed."));
        }
        TAGS.set(&mut labels, &key, Some(&value));
        check_count(&labels)?;
    }
    Ok(labels)
}

fn check_count(labels: &Labels) -> Result<(), Error> {
    if TAGS.iter(labels).count() > TAGS_MAX {
        return Err(Error::new(
            Code::TagLimitExceeded,
            "Could not complete request: tag quota of per resource exceeded",
        ));
    }
    Ok(())
}

/// The tagging actions have their own code for a missing topic.
fn of_resource(error: Error) -> Error {
    match error.code {
        Code::NotFound => Error::new(Code::ResourceNotFound, "Resource does not exist"),
        _ => error,
    }
}
