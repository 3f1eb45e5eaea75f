//! A subscribed queue: created, read, and deleted without its messages.

use cmq_harness::error::Result;
use cmq_harness::process::Ports;
use serde_json::json;

use super::brokers::{Brokers, NAMESPACE, eventually, object, require};
use super::ledger::Deliveries;

pub(super) struct Target {
    name: &'static str,
    /// Its own connections, so that targets can be read at the same time.
    brokers: Brokers,
    pub(super) deliveries: Deliveries,
}

impl Target {
    pub(super) fn new(name: &'static str, ports: &[Ports]) -> Self {
        Self { name, brokers: Brokers::new(ports), deliveries: Deliveries::new(name) }
    }

    pub(super) fn name(&self) -> &'static str {
        self.name
    }

    pub(super) fn is_fifo(&self) -> bool {
        self.name.ends_with(".fifo")
    }

    pub(super) async fn create(&mut self) -> Result<()> {
        self.deliveries.begin_queue();
        let spec = if self.is_fifo() { json!({ "fifo": {} }) } else { json!({}) };
        let request = json!({ "queues": [{ "namespace": NAMESPACE, "name": self.name, "spec": spec }] });
        eventually(async || {
            let response = self.brokers.post("declare", &request).await?;
            require(response["problems"][0].is_null(), "a target was not created", &response)
        })
        .await
    }

    /// Withdraws the queue, which closes it, and reads it until it is gone. `DeleteQueue` would take along what arrives meanwhile.
    pub(super) async fn remove(&mut self) -> Result<()> {
        let request = json!({ "withdraw": [object(self.name)] });
        eventually(async || {
            let response = self.brokers.post("declare", &request).await?;
            let is_gone = response["withdrawn"][0]["state"] == "gone";
            if !is_gone {
                self.read().await?;
            }
            require(is_gone, "a target was not deleted", &response)
        })
        .await
    }

    /// Receives and deletes until nothing is ready.
    async fn read(&mut self) -> Result<()> {
        loop {
            let receive =
                json!({ "QueueUrl": self.name, "MaxNumberOfMessages": 10, "AttributeNames": ["All"] });
            let response = self.brokers.sqs("ReceiveMessage", receive).await?;
            let mut entries = Vec::new();
            for (id, message) in response["Messages"].as_array().into_iter().flatten().enumerate() {
                let receives = message["Attributes"]["ApproximateReceiveCount"].as_str();
                let is_redelivery = receives.is_some_and(|receives| receives != "1");
                self.deliveries.record(message["Body"].as_str().unwrap_or_default(), is_redelivery);
                entries.push(json!({ "Id": id.to_string(), "ReceiptHandle": message["ReceiptHandle"] }));
            }
            if entries.is_empty() {
                return Ok(());
            }
            self.brokers
                .sqs("DeleteMessageBatch", json!({ "QueueUrl": self.name, "Entries": entries }))
                .await?;
        }
    }
}
