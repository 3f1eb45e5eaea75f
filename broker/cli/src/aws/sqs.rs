//! The calls of SQS, with retries.

use std::collections::BTreeMap;
use std::time::Instant;

use anyhow::{Context, Result};
use cmq_aws::Call;
use cmq_aws::sqs::{self, Outcomes, Receive};
pub(crate) use cmq_aws::sqs::{BATCH_MAX, Counts, Message, MessageAttribute};
use http::Uri;
use serde_json::Value;

use super::service::Service;
use super::{Attributes, Options, Refusal};
use crate::retry::{Failure, Retry};

pub(crate) struct Sqs(Service);

/// Context of the error for a delivery that has ended. Its message is delivered again, unless it is gone.
#[derive(Debug, thiserror::Error)]
#[error("a receipt handle is no longer valid")]
pub(crate) struct StaleHandle;

impl Sqs {
    pub(crate) fn new(endpoint: Uri, options: &Options) -> Result<Self> {
        Service::new("sqs", endpoint, options).map(Self)
    }

    /// A client of the server that has this queue.
    pub(crate) fn of_queue(url: &Uri, options: &Options) -> Result<Self> {
        let endpoint = sqs::server_of(url)
            .with_context(|| format!("{url} names no queue; expected https://HOST/ACCOUNT/QUEUE"))?;
        Self::new(endpoint, options)
    }

    pub(crate) async fn queue_urls(&self) -> Result<Vec<String>> {
        let (mut urls, mut token) = (Vec::new(), None::<String>);
        loop {
            let (page, next) = self.0.call(&sqs::queue_urls(token.as_deref())).await?;
            urls.extend(page);
            if next.is_none() {
                return Ok(urls);
            }
            token = next;
        }
    }

    pub(crate) async fn attributes(&self, url: &str) -> Result<Attributes> {
        self.named_attributes(url, &["All"]).await
    }

    pub(crate) async fn named_attributes(&self, url: &str, names: &[&str]) -> Result<Attributes> {
        self.0.call(&sqs::attributes(url, names)).await
    }

    pub(crate) async fn tags(&self, url: &str) -> Result<BTreeMap<String, String>> {
        self.0.call(&sqs::tags(url)).await
    }

    pub(crate) async fn receive(
        &self,
        url: &str,
        max: u16,
        wait_seconds: u32,
        visibility_timeout: u32,
    ) -> Result<Vec<Message>> {
        let receive = Receive { max, wait_seconds, visibility_timeout, attempt_id: None };
        self.0.call(&sqs::receive(url, receive)).await
    }

    /// One attempt of `SendMessageBatch`, with an outcome for each entry. Only one that the server lists as stored succeeds.
    pub(crate) async fn send_once(
        &self,
        url: &str,
        entries: Vec<Value>,
    ) -> Result<Vec<Result<(), Failure>>, Failure> {
        let outcomes = self.0.attempt(&sqs::send(url, entries), Instant::now()).await?;
        Ok(outcomes.into_iter().map(|outcome| outcome.map_err(entry_failure)).collect())
    }

    /// Whether the queue accepts this receipt handle, in one attempt. If so, its message is hidden for `seconds` from now.
    pub(crate) async fn accepts_handle(
        &self,
        url: &str,
        handle: &str,
        seconds: u32,
    ) -> Result<bool, Failure> {
        let call = sqs::change_visibility_of_one(url, handle, seconds);
        match self.0.attempt(&call, Instant::now()).await {
            Ok(()) => Ok(true),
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
        self.call_batch(messages, |handles| sqs::delete(url, handles)).await
    }

    /// Hides messages for so many seconds from now; 0 releases them.
    pub(crate) async fn change_visibility(
        &self,
        url: &str,
        messages: &[&Message],
        seconds: u32,
    ) -> Result<()> {
        self.call_batch(messages, |handles| sqs::change_visibility(url, handles, seconds)).await
    }

    pub(crate) fn retry(&self) -> &Retry {
        self.0.retry()
    }

    /// Makes a call with the receipt handles of the messages, and repeats it with those that fail through no fault of the caller.
    async fn call_batch(
        &self,
        messages: &[&Message],
        call: impl Fn(&[&str]) -> Call<Outcomes>,
    ) -> Result<()> {
        let mut handles = Vec::from_iter(messages.iter().map(|message| message.receipt_handle.as_str()));
        let attempt = async || {
            let outcomes = self.0.call(&call(handles.as_slice())).await?;
            let mut has_failed = outcomes.iter().map(Result::is_err);
            handles.retain(|_| has_failed.next() == Some(true));
            match outcomes.into_iter().find_map(Result::err) {
                None => Ok(()),
                Some(refusal) if refusal.is_stale_handle() => {
                    Err(Failure::Permanent(anyhow::Error::new(refusal).context(StaleHandle)))
                }
                Some(refusal) => Err(entry_failure(refusal)),
            }
        };
        if messages.is_empty() { Ok(()) } else { self.retry().run(attempt).await }
    }
}

fn entry_failure(refusal: Refusal) -> Failure {
    Failure::transient_if(refusal.is_transient(), refusal)
}
