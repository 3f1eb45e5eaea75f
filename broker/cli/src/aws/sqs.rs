//! SQS, by its JSON protocol.

use std::collections::BTreeMap;
use std::time::Instant;

use anyhow::{Context, Result, anyhow, ensure};
use http::Uri;
use http::uri::PathAndQuery;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Deserializer};
use serde_json::{Value, json};

use super::service::Service;
use super::{Attributes, Options, Refusal};
use crate::retry::{Failure, Retry};

/// Messages in one receive or batch.
pub(crate) const BATCH_MAX: u16 = 10;
const CONTENT_TYPE: (&str, &str) = ("content-type", "application/x-amz-json-1.0");

pub(crate) struct Sqs(Service);

/// Context of the error for a delivery that has ended. Its message is delivered again, unless it is gone.
#[derive(Debug, thiserror::Error)]
#[error("a receipt handle is no longer valid")]
pub(crate) struct StaleHandle;

#[derive(Clone, Deserialize)]
#[serde(rename_all = "PascalCase")]
pub(crate) struct Message {
    pub(crate) message_id: String,
    pub(crate) body: String,
    #[serde(default, deserialize_with = "or_default")]
    pub(crate) attributes: Attributes,
    #[serde(default, deserialize_with = "or_default")]
    pub(crate) message_attributes: BTreeMap<String, MessageAttribute>,
    pub(crate) receipt_handle: String,
    #[serde(rename = "MD5OfBody")]
    pub(crate) md5_of_body: Option<String>,
    #[serde(rename = "MD5OfMessageAttributes")]
    pub(crate) md5_of_message_attributes: Option<String>,
}

#[derive(Clone, Deserialize)]
#[serde(rename_all = "PascalCase")]
pub(crate) struct MessageAttribute {
    pub(crate) data_type: String,
    string_value: Option<String>,
    binary_value: Option<String>,
}

impl Sqs {
    pub(crate) fn new(endpoint: Uri, options: &Options) -> Result<Self> {
        Service::new("sqs", endpoint, options).map(Self)
    }

    /// A client of the server that has this queue.
    pub(crate) fn of_queue(url: &Uri, options: &Options) -> Result<Self> {
        ensure!(url.path() != "/", "{url} names no queue; expected https://HOST/ACCOUNT/QUEUE");
        let mut endpoint = url.clone().into_parts();
        endpoint.path_and_query = Some(PathAndQuery::from_static("/"));
        Self::new(endpoint.try_into()?, options)
    }

    pub(crate) async fn queue_urls(&self) -> Result<Vec<String>> {
        // Without `MaxResults`, SQS stops at 1,000 queues and returns no token.
        let (mut urls, mut request) = (Vec::new(), json!({ "MaxResults": 1_000 }));
        loop {
            let page = self.call("ListQueues", &request).await?;
            urls.extend(field::<Vec<String>>(&page, "QueueUrls")?);
            match field::<String>(&page, "NextToken")? {
                token if token.is_empty() => return Ok(urls),
                token => request["NextToken"] = token.into(),
            }
        }
    }

    pub(crate) async fn attributes(&self, url: &str) -> Result<Attributes> {
        self.named_attributes(url, &["All"]).await
    }

    pub(crate) async fn named_attributes(&self, url: &str, names: &[&str]) -> Result<Attributes> {
        let request = json!({ "QueueUrl": url, "AttributeNames": names });
        field(&self.call("GetQueueAttributes", &request).await?, "Attributes")
    }

    pub(crate) async fn receive(
        &self,
        url: &str,
        max: u16,
        wait_seconds: u32,
        visibility_timeout: u32,
    ) -> Result<Vec<Message>> {
        let request = json!({
            "QueueUrl": url,
            "MaxNumberOfMessages": max,
            "VisibilityTimeout": visibility_timeout,
            "WaitTimeSeconds": wait_seconds,
            "AttributeNames": ["All"],
            "MessageSystemAttributeNames": ["All"],
            "MessageAttributeNames": ["All"],
        });
        field(&self.call("ReceiveMessage", &request).await?, "Messages")
    }

    /// One attempt of `SendMessageBatch`, with an outcome for each entry. Only one that the server lists as stored succeeds.
    pub(crate) async fn send_once(
        &self,
        url: &str,
        mut entries: Vec<Value>,
    ) -> Result<Vec<Result<(), Failure>>, Failure> {
        for (index, entry) in entries.iter_mut().enumerate() {
            entry["Id"] = json!(index.to_string());
        }
        let request = json!({ "QueueUrl": url, "Entries": entries });
        let response = self.call_once("SendMessageBatch", &request).await?;
        let successful: Vec<Value> = field(&response, "Successful")?;
        let failed: Vec<Value> = field(&response, "Failed")?;
        let outcomes = entries.iter().map(|entry| {
            if let Some(failure) = failed.iter().find(|failure| failure["Id"] == entry["Id"]) {
                let (refusal, is_transient) = entry_refusal(failure);
                Err(Failure::transient_if(is_transient, refusal))
            } else if successful.iter().any(|success| success["Id"] == entry["Id"]) {
                Ok(())
            } else {
                Err(Failure::Permanent(anyhow!("the response to SendMessageBatch does not confirm it")))
            }
        });
        Ok(outcomes.collect())
    }

    /// Whether the queue accepts this receipt handle, in one attempt. If so, its message is hidden for `seconds` from now.
    pub(crate) async fn accepts_handle(
        &self,
        url: &str,
        handle: &str,
        seconds: u32,
    ) -> Result<bool, Failure> {
        let request = json!({ "QueueUrl": url, "ReceiptHandle": handle, "VisibilityTimeout": seconds });
        match self.call_once("ChangeMessageVisibility", &request).await {
            Ok(_) => Ok(true),
            Err(Failure::Permanent(error)) => match error.downcast_ref::<Refusal>() {
                Some(refusal) if refusal.is_stale_handle() => Ok(false),
                Some(refusal) if refusal.is_denial() => {
                    let remedy = "allow sqs:ChangeMessageVisibility, or on a broker the right receive";
                    Err(Failure::Permanent(error.context(remedy)))
                }
                _ => Err(Failure::Permanent(error)),
            },
            Err(transient) => Err(transient),
        }
    }

    pub(crate) async fn delete(&self, url: &str, messages: &[&Message]) -> Result<()> {
        self.call_batch("DeleteMessageBatch", url, messages, json!({})).await
    }

    /// Hides messages for so many seconds from now; 0 releases them.
    pub(crate) async fn change_visibility(
        &self,
        url: &str,
        messages: &[&Message],
        seconds: u32,
    ) -> Result<()> {
        self.call_batch(
            "ChangeMessageVisibilityBatch",
            url,
            messages,
            json!({ "VisibilityTimeout": seconds }),
        )
        .await
    }

    pub(crate) fn retry(&self) -> &Retry {
        self.0.retry()
    }

    /// Sends an entry with `fields` for each message, and repeats those that fail through no fault of the caller.
    async fn call_batch(&self, action: &str, url: &str, messages: &[&Message], fields: Value) -> Result<()> {
        let mut entries = Vec::from_iter(messages.iter().enumerate().map(|(index, message)| {
            let mut entry = fields.clone();
            entry["Id"] = json!(index.to_string());
            entry["ReceiptHandle"] = json!(message.receipt_handle);
            entry
        }));
        let attempt = async || {
            let response = self.call(action, &json!({ "QueueUrl": url, "Entries": entries })).await?;
            let failed: Vec<Value> = field(&response, "Failed")?;
            entries.retain(|entry| failed.iter().any(|failure| failure["Id"] == entry["Id"]));
            let Some(first) = failed.first() else { return Ok(()) };
            let (refusal, is_transient) = entry_refusal(first);
            if refusal.is_stale_handle() {
                return Err(Failure::Permanent(anyhow::Error::new(refusal).context(StaleHandle)));
            }
            Err(Failure::transient_if(is_transient, refusal))
        };
        if messages.is_empty() { Ok(()) } else { self.retry().run(attempt).await }
    }

    async fn call(&self, action: &str, request: &Value) -> Result<Value> {
        let target = format!("AmazonSQS.{action}");
        let headers = [CONTENT_TYPE, ("x-amz-target", target.as_str())];
        self.0
            .call(action, &headers, request.to_string().into(), |text| Ok(serde_json::from_str(text)?))
            .await
    }

    async fn call_once(&self, action: &str, request: &Value) -> Result<Value, Failure> {
        let target = format!("AmazonSQS.{action}");
        let headers = [CONTENT_TYPE, ("x-amz-target", target.as_str())];
        let text = self.0.attempt(&headers, request.to_string().into(), Instant::now()).await?;
        // An action without a result may have no body.
        if text.is_empty() {
            return Ok(Value::Null);
        }
        Ok(serde_json::from_str::<Value>(&text).context("unexpected response")?)
    }
}

impl Message {
    /// How often the message was received, including this time.
    pub(crate) fn receive_count(&self) -> u64 {
        self.attributes.number("ApproximateReceiveCount").ok().flatten().unwrap_or(1)
    }

    /// Length of the body and the attribute values.
    pub(crate) fn bytes(&self) -> usize {
        self.body.len()
            + self.message_attributes.values().map(|attribute| attribute.value().len()).sum::<usize>()
    }
}

impl MessageAttribute {
    pub(crate) fn is_binary(&self) -> bool {
        self.data_type.starts_with("Binary")
    }

    /// The text, or base64 for a binary type.
    pub(crate) fn value(&self) -> &str {
        let value = if self.is_binary() { &self.binary_value } else { &self.string_value };
        value.as_deref().unwrap_or_default()
    }
}

/// Reads an item of `Failed`, and says whether its entry may succeed later.
fn entry_refusal(failure: &Value) -> (Refusal, bool) {
    let [code, message] = ["Code", "Message"].map(|name| failure[name].as_str().unwrap_or_default());
    let refusal = Refusal::new(code, message);
    let is_transient = failure["SenderFault"] == false || refusal.is_throttling();
    (refusal, is_transient)
}

fn field<T: DeserializeOwned + Default>(response: &Value, name: &str) -> Result<T> {
    Ok(or_default(&response[name])?)
}

/// Servers leave an empty collection out, or send null.
fn or_default<'de, T: Deserialize<'de> + Default, D: Deserializer<'de>>(value: D) -> Result<T, D::Error> {
    Option::deserialize(value).map(Option::unwrap_or_default)
}
