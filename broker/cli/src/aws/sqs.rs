//! SQS, by its JSON protocol.

use std::collections::BTreeMap;

use anyhow::{Result, ensure};
use http::Uri;
use http::uri::PathAndQuery;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Deserializer};
use serde_json::{Value, json};

use super::service::Service;
use super::{Attributes, Options, Refusal};
use crate::retry::{Failure, Retry};

pub(crate) struct Sqs(Service);

#[derive(Clone, Deserialize)]
#[serde(rename_all = "PascalCase")]
pub(crate) struct Message {
    pub(crate) message_id: String,
    pub(crate) body: String,
    #[serde(default, deserialize_with = "or_default")]
    pub(crate) attributes: Attributes,
    #[serde(default, deserialize_with = "or_default")]
    pub(crate) message_attributes: BTreeMap<String, MessageAttribute>,
    receipt_handle: String,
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
        let request = json!({ "QueueUrl": url, "AttributeNames": ["All"] });
        field(&self.call("GetQueueAttributes", &request).await?, "Attributes")
    }

    pub(crate) async fn receive(&self, url: &str, visibility_timeout: u32) -> Result<Vec<Message>> {
        let request = json!({
            "QueueUrl": url,
            "MaxNumberOfMessages": 10,
            "VisibilityTimeout": visibility_timeout,
            // Only a long poll asks all servers of SQS.
            "WaitTimeSeconds": 1,
            "AttributeNames": ["All"],
            "MessageSystemAttributeNames": ["All"],
            "MessageAttributeNames": ["All"],
        });
        field(&self.call("ReceiveMessage", &request).await?, "Messages")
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
            let refusal = Refusal::new(&field::<String>(first, "Code")?, &field::<String>(first, "Message")?);
            Err(Failure::transient_if(first["SenderFault"] == false || refusal.is_throttling(), refusal))
        };
        if messages.is_empty() { Ok(()) } else { self.retry().run(attempt).await }
    }

    async fn call(&self, action: &str, request: &Value) -> Result<Value> {
        let target = format!("AmazonSQS.{action}");
        let headers = [("content-type", "application/x-amz-json-1.0"), ("x-amz-target", &target)];
        self.0
            .call(action, &headers, request.to_string().into(), |text| Ok(serde_json::from_str(text)?))
            .await
    }
}

impl Message {
    /// Length of the body and the attribute values.
    pub(crate) fn bytes(&self) -> usize {
        self.body.len()
            + self.message_attributes.values().map(|attribute| attribute.value().len()).sum::<usize>()
    }
}

impl MessageAttribute {
    /// The text, or base64 for a binary type.
    pub(crate) fn value(&self) -> &str {
        let value =
            if self.data_type.starts_with("Binary") { &self.binary_value } else { &self.string_value };
        value.as_deref().unwrap_or_default()
    }
}

fn field<T: DeserializeOwned + Default>(response: &Value, name: &str) -> Result<T> {
    Ok(or_default(&response[name])?)
}

/// Servers leave an empty collection out, or send null.
fn or_default<'de, T: Deserialize<'de> + Default, D: Deserializer<'de>>(value: D) -> Result<T, D::Error> {
    Option::deserialize(value).map(Option::unwrap_or_default)
}
