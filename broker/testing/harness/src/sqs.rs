//! SQS calls by [`Client`], in AWS JSON 1.0 and without signatures.

use serde_json::Value;

use crate::cmq::Client;
use crate::error::{Error, Result};

/// Most messages in one batch call, and in one receive.
pub const BATCH_MESSAGES_MAX: usize = 10;

/// What the broker says when it does not do a call.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Refusal {
    /// HTTP status: from 500 on, the call may have happened.
    pub status: u16,
    /// The code and the text of the error.
    pub answer: String,
}

/// A whole request for an action with these parameters, an object in JSON.
#[must_use]
pub fn request(action: &str, parameters: &str) -> Vec<u8> {
    format!(
        "POST / HTTP/1.1\r\nHost: localhost\r\nX-Amz-Target: AmazonSQS.{action}\r\n\
         Content-Type: application/x-amz-json-1.0\r\nContent-Length: {}\r\n\r\n{parameters}",
        parameters.len()
    )
    .into_bytes()
}

/// Calls an action with these parameters, an object; gives the object of the answer.
///
/// # Errors
/// There is no answer in time: the call may have happened. A refusal is an answer.
pub async fn call(
    client: &mut Client,
    action: &str,
    parameters: &Value,
) -> Result<std::result::Result<Value, Refusal>> {
    let request = request(action, &parameters.to_string());
    client
        .exchange(action, &request, |answer| match answer.status {
            // Some actions have nothing to say.
            200 if answer.body.is_empty() => Ok(Ok(Value::Null)),
            200 => {
                serde_json::from_slice(answer.body).map(Ok).map_err(|error| Error::Http(error.to_string()))
            }
            status => Ok(Err(Refusal { status, answer: String::from_utf8_lossy(answer.body).into_owned() })),
        })
        .await
}
