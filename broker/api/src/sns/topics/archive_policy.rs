//! The attribute `ArchivePolicy`, which is the retention of a topic's archive in days.

use cmq_admin::topics::{ARCHIVE_RETENTION_SECONDS, Archive};
use cmq_engine::catalogue::Labels;
use cmq_topics::{Topic, TopicSettings};
use serde::Deserialize;
use serde_json::{Value, json};

use crate::sns::labels::ATTRIBUTES;
use crate::sns::{Error, parameters};

pub(super) const NAME: &str = "ArchivePolicy";
const DAY_SECONDS: u32 = 86_400;
const DAYS_MAX: u32 = *ARCHIVE_RETENTION_SECONDS.end() / DAY_SECONDS;

/// Creates, changes or deletes the archive. What SNS has no word for, such as the size limit, stays as it is.
pub(super) fn set(policy: &str, settings: &mut TopicSettings, labels: &mut Labels) -> Result<(), Error> {
    // Terraform sends this when the argument is removed, and its plan does not show that messages would be lost.
    if policy.is_empty() && settings.archive.is_some() {
        return Err(Error::invalid(format_args!(
            "{NAME}: the value is empty; set {{}} to delete the archive and its messages"
        )));
    }
    settings.archive = retention_seconds(policy)?.map(|retention_seconds| Archive {
        retention_seconds,
        ..settings.archive.unwrap_or(Archive::keeping(retention_seconds))
    });
    ATTRIBUTES.set(labels, NAME, settings.archive.map(|_| policy));
    Ok(())
}

/// The policy as it was set, because Terraform tells `30` from `"30"`. A retention that was set in another way is rounded up to days.
pub(super) fn show(topic: &Topic) -> Option<String> {
    let seconds = topic.settings.archive?.retention_seconds;
    Some(match ATTRIBUTES.get(&topic.labels, NAME) {
        Some(given) if retention_seconds(given) == Ok(Some(seconds)) => given.to_owned(),
        _ => json!({"MessageRetentionPeriod": seconds.div_ceil(DAY_SECONDS).to_string()}).to_string(),
    })
}

/// None: the policy turns the archive off.
fn retention_seconds(policy: &str) -> Result<Option<u32>, Error> {
    let Some(ArchivePolicy { message_retention_period: period }) = parameters::policy(NAME, policy)? else {
        return Ok(None);
    };
    // Amazon's guide has a string, and Terraform modules often have a number.
    let period = period.as_str().map_or_else(|| period.to_string(), str::to_owned);
    let days = period.parse().ok().filter(|days| (1..=DAYS_MAX).contains(days)).ok_or_else(|| {
        Error::invalid_value(NAME, &period, &format!("MessageRetentionPeriod must be 1 to {DAYS_MAX} days."))
    });
    days.map(|days: u32| Some(days * DAY_SECONDS))
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase", deny_unknown_fields)]
struct ArchivePolicy {
    message_retention_period: Value,
}
