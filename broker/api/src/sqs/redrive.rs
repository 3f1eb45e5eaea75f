//! Where messages go that nobody could work on: the policies of both queues.

use cmq_engine::attributes::MAX_RECEIVE_COUNT;
use serde::Deserialize;
use serde_json::{Value, json};

use super::error::{Error, Kind};
use super::names;

/// When messages go to which dead-letter queue.
#[derive(Debug)]
pub(super) struct RedrivePolicy {
    pub(super) queue: String,
    /// As the caller wrote it.
    pub(super) arn: String,
    pub(super) max_receive_count: u32,
}

impl RedrivePolicy {
    /// Reads the attribute `RedrivePolicy`.
    ///
    /// # Errors
    /// It is no JSON object, a part is lacking, or the number is outside its range.
    pub(super) fn read(text: &str) -> Result<Self, Error> {
        const NAME: &str = "RedrivePolicy";
        let policy: Value = serde_json::from_str(text).unwrap_or_default();
        let arn = policy["deadLetterTargetArn"].as_str().unwrap_or_default();
        let queue = names::of_arn(arn)
            .ok_or_else(|| Error::invalid(text, NAME, "deadLetterTargetArn must be the ARN of a queue."))?;
        let count = match &policy["maxReceiveCount"] {
            Value::Null => {
                return Err(Error::invalid(
                    text,
                    NAME,
                    "Redrive policy does not contain mandatory attribute: maxReceiveCount.",
                ));
            }
            Value::String(number) => number.trim().parse().ok(),
            // Some languages have only one type of number, and write 5.0.
            number => number.as_f64().filter(|number| number.fract() == 0.0).map(|number| number as u32),
        };
        match count.filter(|count| MAX_RECEIVE_COUNT.contains(count)) {
            Some(max_receive_count) => {
                Ok(Self { queue: queue.to_owned(), arn: arn.to_owned(), max_receive_count })
            }
            None => {
                let given = &policy["maxReceiveCount"];
                let reason = format!(
                    "Invalid value for maxReceiveCount: {given}, valid values are from 1 to 1000 both inclusive."
                );
                Err(Error::invalid(text, NAME, reason))
            }
        }
    }

    /// The attribute as callers read it.
    pub(super) fn write(arn: &str, max_receive_count: u32) -> String {
        json!({ "deadLetterTargetArn": arn, "maxReceiveCount": max_receive_count }).to_string()
    }
}

/// Which queues may use a queue as their dead-letter queue.
#[derive(Debug, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct AllowPolicy {
    redrive_permission: Permission,
    source_queue_arns: Option<Vec<String>>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "camelCase")]
enum Permission {
    AllowAll,
    DenyAll,
    ByQueue,
}

/// Queues in a policy at most.
const SOURCES_MAX: usize = 10;

impl AllowPolicy {
    /// Reads the attribute `RedriveAllowPolicy`.
    ///
    /// # Errors
    /// It is no such object, or names queues where it must not, none where it must, or too many.
    pub(super) fn read(text: &str) -> Result<Self, Error> {
        let invalid = |reason: &str| {
            let text = format!("Invalid value for the parameter RedriveAllowPolicy. Reason: {reason}");
            Error::new(Kind::InvalidAttributeValue, text)
        };
        let policy: Self = serde_json::from_str(text).map_err(|error| invalid(&error.to_string()))?;
        let sources = policy.source_queue_arns.as_ref().map_or(0, Vec::len);
        let has_sources = (1..=SOURCES_MAX).contains(&sources);
        let is_by_queue = policy.redrive_permission == Permission::ByQueue;
        if is_by_queue && !has_sources || !is_by_queue && sources > 0 {
            return Err(invalid(
                "sourceQueueArns holds 1 to 10 ARNs with redrivePermission byQueue, and none without.",
            ));
        }
        Ok(policy)
    }

    /// Whether a queue may send its dead letters here. `is_source` tells whether a listed name means that queue.
    pub(super) fn allows(&self, is_source: impl Fn(&str) -> bool) -> bool {
        match self.redrive_permission {
            Permission::AllowAll => true,
            Permission::DenyAll => false,
            Permission::ByQueue => {
                self.source_queue_arns.iter().flatten().filter_map(|arn| names::of_arn(arn)).any(is_source)
            }
        }
    }
}
