//! The message attribute `cmq.completes`: the handle of a message that is finished by the send of the next one.

use cmq_cluster::types::ServiceError;
use cmq_engine::head::{Attribute, AttributeValue};
use cmq_queues::completion::CompletionError;

use super::error::{Error, Kind};
use super::extra;

/// Name of the attribute.
const NAME: &str = "cmq.completes";

/// Takes the handle out of the attributes: it is for the broker, and not for who receives the message.
///
/// # Errors
/// The attribute is not a text.
pub(super) fn take_handle(attributes: &mut Vec<Attribute>) -> Result<Option<Box<str>>, Error> {
    match extra::take(attributes, NAME).map(|attribute| attribute.value) {
        None => Ok(None),
        Some(AttributeValue::Text(handle)) => Ok(Some(handle)),
        Some(AttributeValue::Binary(_)) => {
            Err(Error::invalid_parameter(format!("{NAME} must be a receipt handle, as a String.")))
        }
    }
}

/// Refuses the attribute in a batch, whose messages are not sent in one step.
pub(super) fn refuse_in_batch(handle: Option<&str>) -> Result<(), Error> {
    match handle {
        None => Ok(()),
        Some(_) => {
            Err(Error::invalid_parameter(format!("{NAME} is for SendMessage: send this message alone.")))
        }
    }
}

impl From<CompletionError> for Error {
    fn from(error: CompletionError) -> Self {
        let why = match error {
            CompletionError::Send(error) => return error.into(),
            CompletionError::OtherShard { is_fifo, .. } => {
                let always = if is_fifo {
                    "within one message group of a queue, into a standard queue without groups.maxInFlight, and with one shard"
                } else {
                    "where both queues have groups.maxInFlight and were created with the same number of shards, and both messages have \
                     the same MessageGroupId; and with one shard"
                };
                let text = format!(
                    "{NAME}: {error}. For this message, send without {NAME}, then delete it. In one call it works {always}."
                );
                return Self::new(Kind::UnsupportedOperation, text);
            }
            CompletionError::Handle(ServiceError::HandleStale) => {
                "its visibility timeout has ended, and the message is received again, or may be"
            }
            CompletionError::Handle(ServiceError::MessageGone) => "its message is deleted already",
            CompletionError::Handle(_) => "it is not one that this broker gave out, or its queue is deleted",
        };
        let text = format!(
            "The receipt handle in {NAME} is not valid: {why}. Nothing was sent. Drop this work, and go on with the next \
             message that you receive."
        );
        Self::new(Kind::ReceiptHandleIsInvalid, text)
    }
}
