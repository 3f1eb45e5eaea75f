//! `Publish` and `PublishBatch`.

mod attributes;
pub(super) mod message;

use cmq_cluster::types::ServiceError;
use cmq_topics::Published;
use serde_json::{Value, json};

use super::parameters::missing;
use super::{Code, Context, Error, Parameters, arn};
use crate::sqs::value::is_word;
use message::Message;

const BATCH_ENTRIES_MAX: usize = 10;
const ID_CHARS_MAX: usize = 80;

pub(super) async fn single(context: &Context, mut parameters: Parameters) -> Result<Value, Error> {
    if parameters.optional("PhoneNumber").is_some() {
        return Err(Error::unsupported_target("PhoneNumber"));
    }
    let target =
        ["TopicArn", "TargetArn"].into_iter().find_map(|name| Some((name, parameters.optional(name)?)));
    let (parameter, target) = target.ok_or_else(|| missing("TopicArn or TargetArn"))?;
    let topic = arn::resource(parameter, &target)?;
    if topic.starts_with("endpoint/") {
        return Err(Error::unsupported_target(format_args!("{parameter} Reason: mobile push")));
    }
    let message = Message::read(&mut parameters, "")?;
    let mut outcomes =
        publish(context, topic, arn::region(&target), vec![message], || Error::invalid("Message too long"))
            .await?;
    outcomes.pop().expect("every message has an outcome")
}

/// Unlike in SQS, one invalid entry fails the whole batch. `Failed` lists only entries that could not be stored.
pub(super) async fn batch(context: &Context, mut parameters: Parameters) -> Result<Value, Error> {
    let target = parameters.required("TopicArn")?;
    let (topic, mut entries) =
        (arn::resource("TopicArn", &target)?, parameters.list("PublishBatchRequestEntries"));
    let ids: Vec<String> = entries.iter_mut().map(|entry| entry.take("Id").unwrap_or_default()).collect();
    check_ids(&ids)?;
    let mut messages = Vec::with_capacity(entries.len());
    for (number, entry) in (1..).zip(&mut entries) {
        messages.push(Message::read(entry, &format!("publishBatchRequestEntries.{number}.member."))?);
    }
    let too_long = || {
        Error::new(
            Code::BatchRequestTooLong,
            "The length of all the messages put together is more than the limit.",
        )
    };
    let outcomes = publish(context, topic, arn::region(&target), messages, too_long).await?;
    if outcomes.iter().any(Result::is_err) {
        context.service.note_refusal();
    }
    batch_result(ids, outcomes)
}

fn batch_result(ids: Vec<String>, outcomes: Vec<Result<Value, Error>>) -> Result<Value, Error> {
    // SDKs retry a failed call, but leave failed entries to the application.
    if let [Err(error), others @ ..] = &outcomes[..]
        && others.iter().all(Result::is_err)
    {
        return Err(error.clone());
    }
    let (mut successful, mut failed) = (Vec::new(), Vec::new());
    for (id, outcome) in ids.into_iter().zip(outcomes) {
        match outcome {
            Ok(mut receipt) => {
                receipt["Id"] = id.into();
                successful.push(receipt);
            }
            Err(Error { code, text, .. }) => {
                failed.push(json!({"Id": id, "Code": code.name(), "Message": text, "SenderFault": false}));
            }
        }
    }
    Ok(json!({"Successful": successful, "Failed": failed}))
}

fn check_ids(ids: &[String]) -> Result<(), Error> {
    if ids.is_empty() {
        return Err(Error::new(Code::EmptyBatchRequest, "The batch request contains no entries."));
    }
    if ids.len() > BATCH_ENTRIES_MAX {
        return Err(Error::new(
            Code::TooManyEntriesInBatchRequest,
            "The batch request contains more entries than permissible.",
        ));
    }
    for (index, id) in ids.iter().enumerate() {
        if !is_word(id, ID_CHARS_MAX) {
            let fault =
                if id.len() > ID_CHARS_MAX { "is too long" } else { "contains an impermissible character" };
            let text = format!("The Id of a batch entry in the batch request {fault}: {id}");
            return Err(Error::new(Code::InvalidBatchEntryId, text));
        }
        if ids[..index].contains(id) {
            let text = "Two or more batch entries in the request have the same Id.";
            return Err(Error::new(Code::BatchEntryIdsNotDistinct, text));
        }
    }
    Ok(())
}

/// Publishes messages whose total size must fit the limit of the topic, and returns the outcome of each.
async fn publish(
    context: &Context,
    topic: &str,
    region: Option<&str>,
    messages: Vec<Message>,
    too_long: fn() -> Error,
) -> Result<Vec<Result<Value, Error>>, Error> {
    let region = region.unwrap_or(&context.origin.region);
    let publisher = context.service.topics().publisher(topic).await?.in_region(region);
    let settings = &publisher.topic().settings;
    if messages.iter().map(Message::size).sum::<usize>() > settings.max_message_bytes as usize {
        return Err(too_long());
    }
    let publications: Result<Vec<_>, _> = messages
        .into_iter()
        .map(|message| message.into_publication(settings, context.trace.clone()))
        .collect();
    Ok(publisher.publish(publications?).await?.into_iter().map(receipt).collect())
}

fn receipt(outcome: Result<Published, ServiceError>) -> Result<Value, Error> {
    match outcome {
        Ok(published) => {
            Ok(json!({"MessageId": published.id.to_string(), "SequenceNumber": published.sequence_number}))
        }
        Err(error @ ServiceError::Internal(_)) => Err(error.into()),
        // Whatever kept a copy from being stored, even a full queue, the publisher has to retry.
        Err(error) => Err(Error::new(Code::ServiceUnavailable, error)),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_message_without_room_is_never_reported_as_published() {
        let (ids, full) = (vec!["a".to_owned(), "b".to_owned()], || receipt(Err(ServiceError::HeapFull)));
        assert_eq!(batch_result(ids.clone(), vec![full(), full()]).unwrap_err().code.status(), 503);
        let partial = batch_result(ids, vec![full(), Ok(json!({}))]).unwrap();
        assert_eq!(partial["Successful"], json!([{"Id": "b"}]));
        assert_eq!(partial["Failed"][0]["Id"], "a");
    }
}
