//! `ReceiveMessage`.

mod response;

use std::ops::RangeInclusive;
use std::time::Duration;

use cmq_cluster::types::ReceivedMessage;
use cmq_engine::attributes::{QueueKind, VISIBILITY_TIMEOUT_SECONDS};
use cmq_service::Service;
use serde::Deserialize;

use super::bounded_list::BoundedList;
use super::error::Error;
use super::send::{checked_id, sequence_number};
use super::value::Integer;
use super::{Context, Form, digest, names, query};
use response::{Message, Received, SystemAttribute};

const MESSAGES: RangeInclusive<i64> = 1..=10;
/// Names in one list at most: a long poll keeps them.
const NAMES_MAX: usize = 100;
/// Their bytes together.
const NAMES_BYTES_MAX: usize = 4 << 10;
const ATTEMPT_ID: &str = "ReceiveRequestAttemptId";
const WAIT_SECONDS: RangeInclusive<i64> = 0..=20;

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(super) struct ReceiveMessage {
    queue_url: Option<String>,
    max_number_of_messages: Option<Integer>,
    wait_time_seconds: Option<Integer>,
    visibility_timeout: Option<Integer>,
    receive_request_attempt_id: Option<String>,
    /// What the next one was called before.
    attribute_names: Option<Names>,
    message_system_attribute_names: Option<Names>,
    message_attribute_names: Option<Names>,
}

/// Names of attributes that a receiver wants to see.
type Names = BoundedList<String, NAMES_MAX>;

impl ReceiveMessage {
    pub(super) async fn serve(self, context: &mut Context<'_>) -> Result<Received, Error> {
        // Before anything is waited for: the memory of a receive is not counted.
        let attempt_id = self.receive_request_attempt_id.map(|id| checked_id(ATTEMPT_ID, id)).transpose()?;
        let shown = Shown {
            system_names: [
                read_names(self.attribute_names)?,
                read_names(self.message_system_attribute_names)?,
            ]
            .concat(),
            names: read_names(self.message_attribute_names)?,
        };
        let queue = context.queue(self.queue_url.as_deref()).await?;
        let within = |name, number: Option<Integer>, allowed: &RangeInclusive<i64>, reason: &str| match number
        {
            Some(Integer(number)) if !allowed.contains(&number) => Err(Error::invalid(number, name, reason)),
            number => Ok(number.map(|Integer(number)| number.unsigned_abs())),
        };
        let max = within(
            "MaxNumberOfMessages",
            self.max_number_of_messages,
            &MESSAGES,
            "Must be between 1 and 10, if provided.",
        )?;
        let wait = within(
            "WaitTimeSeconds",
            self.wait_time_seconds,
            &WAIT_SECONDS,
            "Must be >= 0 and <= 20, if provided.",
        )?;
        let hidden =
            i64::from(*VISIBILITY_TIMEOUT_SECONDS.start())..=i64::from(*VISIBILITY_TIMEOUT_SECONDS.end());
        let visibility = within(
            "VisibilityTimeout",
            self.visibility_timeout,
            &hidden,
            "Must be >= 0 and <= 43200, if provided.",
        )?;
        let is_fifo = queue.attributes.kind != QueueKind::Standard;
        let received = context.service.queues().receive_attempt(
            &queue.name,
            max.unwrap_or(1) as usize,
            wait.map(Duration::from_secs),
            visibility.map(Duration::from_secs),
            attempt_id.as_deref(),
            context.share,
        );
        let mut received = received.await?;
        let uuids = context.service.cluster().uuids()?;
        if context.form == Form::Query {
            // The digest must be that of the text which the receiver reads.
            for message in &mut received {
                if let Some(mended) = simdutf8::basic::from_utf8(&message.body).ok().and_then(query::mended) {
                    message.body = mended.into();
                }
            }
        }
        let digests = digest::of_bodies(received.iter().map(|message| &message.body[..]));
        let message = |(mut received, md5_of_body): (ReceivedMessage, String)| {
            if is_fifo && received.dead_letter_source.is_some() {
                // A consumer that sends a dead letter back with this id must not lose it as a duplicate of the original.
                received.head.deduplication_id = Some(uuids.of(received.id).into());
            }
            let attributes =
                shown.system_attributes(&received, is_fifo, context.service, &context.client.names);
            let mut own = received.head.attributes;
            own.retain(|attribute| shown.names.iter().any(|wanted| is_meant(wanted, &attribute.name)));
            own.sort_unstable_by(|one, other| one.name.cmp(&other.name));
            Message {
                message_id: uuids.of(received.id),
                receipt_handle: received.receipt_handle,
                md5_of_body,
                body: received.body,
                attributes,
                md5_of_message_attributes: digest::of_attributes(&own),
                message_attributes: own,
            }
        };
        Ok(Received(received.into_iter().zip(digests).map(message).collect()))
    }
}

fn read_names(names: Option<Names>) -> Result<Vec<String>, Error> {
    let names = names.map_or(Ok(Vec::new()), BoundedList::all).map_err(|given| {
        Error::invalid_parameter(format!("The request has a list of {given} names; {NAMES_MAX} are allowed."))
    })?;
    if names.iter().map(String::len).sum::<usize>() > NAMES_BYTES_MAX {
        let text = format!("The names in a list of the request have more than {NAMES_BYTES_MAX} bytes.");
        return Err(Error::invalid_parameter(text));
    }
    Ok(names)
}

/// What a receiver wants to see beside bodies.
struct Shown {
    system_names: Vec<String>,
    names: Vec<String>,
}

impl Shown {
    fn system_attributes(
        &self,
        received: &ReceivedMessage,
        is_fifo: bool,
        service: &Service,
        names: &names::Names,
    ) -> Vec<SystemAttribute> {
        if self.system_names.is_empty() {
            return Vec::new();
        }
        let head = &received.head;
        let text = |text: &Option<Box<str>>| text.as_deref().map(str::to_owned);
        let source = received.dead_letter_source.and_then(|source| service.queues().name_of(source));
        [
            ("AWSTraceHeader", text(&head.trace)),
            ("ApproximateFirstReceiveTimestamp", Some(received.first_received_ms.to_string())),
            ("ApproximateReceiveCount", Some(received.receive_count.to_string())),
            (
                "DeadLetterQueueSourceArn",
                source.map(|source| names.arn(&service.queues().local_queue_name(&source))),
            ),
            ("MessageDeduplicationId", text(&head.deduplication_id)),
            ("MessageGroupId", text(&head.group)),
            ("SenderId", Some(text(&head.sender).unwrap_or_else(|| service.cluster().account().to_string()))),
            ("SentTimestamp", Some(received.sent_ms.to_string())),
            ("SequenceNumber", is_fifo.then(|| sequence_number(received.id))),
        ]
        .into_iter()
        .filter_map(|(name, value)| Some((name, value?)))
        .filter(|(name, _)| self.system_names.iter().any(|wanted| wanted == "All" || wanted == name))
        .collect()
    }
}

/// Whether a receiver that asks for `wanted` means an attribute of this name.
fn is_meant(wanted: &str, name: &str) -> bool {
    match wanted {
        "All" | ".*" | "*" => true,
        _ => match wanted.strip_suffix(".*") {
            Some(prefix) => name.starts_with(prefix),
            None => wanted == name,
        },
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_and_prefixes() {
        for (wanted, name, is_it) in [
            ("All", "a", true),
            (".*", "a", true),
            ("*", "a", true),
            ("a", "a", true),
            ("a", "ab", false),
            ("a.*", "a.b", true),
            ("a.*", "ab", true),
            ("a.*", "b", false),
            ("a*", "ab", false),
        ] {
            assert_eq!(is_meant(wanted, name), is_it, "{wanted} {name}");
        }
    }
}
