//! Which names and settings topics and subscriptions may have.

use cmq_admin::topics::{ARCHIVE_BYTES_MAX, ARCHIVE_BYTES_MIN, ARCHIVE_RETENTION_SECONDS};
use cmq_engine::attributes::MAX_MESSAGE_BYTES;

use crate::filter::{Filter, FilterError, PolicyScope};
use crate::{
    Archive, FilterType, MessageFilter, Retry, SubscriptionSettings, Target, TopicError, TopicSettings,
};

const NAME_CHARS_MAX: usize = 256;
const FIFO_SUFFIX: &str = ".fifo";
const RETRY_DELAY_SECONDS_MAX: u32 = 3_600;

/// Whether a name ends in `.fifo`.
pub fn is_fifo_name(name: &str) -> bool {
    name.ends_with(FIFO_SUFFIX)
}

pub(crate) fn require(holds: bool, rule: impl Into<String>) -> Result<(), TopicError> {
    if holds { Ok(()) } else { Err(TopicError::Invalid(rule.into())) }
}

/// Checks a name on the wire; `kind` says what it names.
pub(crate) fn name(kind: &str, name: &str) -> Result<(), TopicError> {
    let stem = name.strip_suffix(FIFO_SUFFIX).unwrap_or(name);
    let is_plain = stem.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"_-".contains(&byte));
    require(
        is_plain && !stem.is_empty() && name.len() <= NAME_CHARS_MAX,
        format!("the name of a {kind} must have 1 to {NAME_CHARS_MAX} letters, digits, _ and -"),
    )
}

pub(crate) fn topic(topic_name: &str, settings: &TopicSettings) -> Result<(), TopicError> {
    name("topic", topic_name)?;
    let is_fifo = settings.fifo.is_some();
    require(
        is_fifo == is_fifo_name(topic_name),
        "the name of a FIFO topic must end in .fifo, and no other may",
    )?;
    require(
        is_fifo || !settings.content_based_deduplication,
        "content-based deduplication needs a FIFO topic",
    )?;
    let (least, most) = MAX_MESSAGE_BYTES.into_inner();
    require(
        MAX_MESSAGE_BYTES.contains(&settings.max_message_bytes),
        format!("the message size limit must be {least} to {most} bytes"),
    )?;
    settings.archive.map_or(Ok(()), archive)?;
    retry(settings.delivery.retry)
}

fn archive(archive: Archive) -> Result<(), TopicError> {
    let (least, most) = ARCHIVE_RETENTION_SECONDS.into_inner();
    require(
        ARCHIVE_RETENTION_SECONDS.contains(&archive.retention_seconds),
        format!("the retention of an archive must be {least} to {most} seconds, which is 365 days"),
    )?;
    require(
        archive.max_bytes.is_none_or(|bytes| (ARCHIVE_BYTES_MIN..=ARCHIVE_BYTES_MAX).contains(&bytes)),
        format!(
            "the size limit of an archive must be {ARCHIVE_BYTES_MIN} to {ARCHIVE_BYTES_MAX} bytes, or left out"
        ),
    )
}

pub(crate) fn subscription(topic: &TopicSettings, settings: &SubscriptionSettings) -> Result<(), TopicError> {
    compile(&settings.filter)?;
    match (&settings.filter, topic.filter_type) {
        (MessageFilter::Tags(tags), FilterType::RoutingKey) => {
            require(tags.is_empty(), "the topic filters by routing key: use binding keys instead of tags")?;
        }
        (MessageFilter::BindingKeys(keys), FilterType::Tags) => {
            require(keys.is_empty(), "the topic filters by tags: use tags instead of binding keys")?;
        }
        _ => {}
    }
    let queue = |queue: &str| {
        name("queue", queue)?;
        require(
            topic.fifo.is_some() || !is_fifo_name(queue),
            format!("FIFO queue {queue} needs a FIFO topic"),
        )
    };
    match &settings.target {
        Target::Queue(target) => queue(target)?,
        Target::Http(http) => {
            require(topic.fifo.is_none(), "a FIFO topic delivers only to queues")?;
            require(http.max_concurrency != Some(0), "the concurrency must be 1 or more")?;
            if !["http://", "https://"].iter().any(|scheme| http.url.starts_with(scheme)) {
                return Err(TopicError::Endpoint("the URL must begin with http:// or https://".into()));
            }
        }
    }
    settings.dead_letter_queue.as_deref().map_or(Ok(()), queue)?;
    retry(settings.delivery.retry)
}

/// A declared subscription has a declared queue, whose spec can pause it.
pub(crate) fn declared_pause(settings: &SubscriptionSettings) -> Result<(), TopicError> {
    require(!settings.pauses_queue(), "only HTTP subscriptions can be paused; pause the queue instead")
}

fn retry(retry: Option<Retry>) -> Result<(), TopicError> {
    let Some(Retry::Phases(phases)) = retry else { return Ok(()) };
    require(
        [1, phases.min_delay_seconds, phases.max_delay_seconds, RETRY_DELAY_SECONDS_MAX].is_sorted(),
        format!(
            "retry delays must be 1 to {RETRY_DELAY_SECONDS_MAX} seconds, the least not above the largest"
        ),
    )?;
    let fixed = [phases.no_delay_retries, phases.min_delay_retries, phases.max_delay_retries];
    require(
        fixed.into_iter().map(u64::from).sum::<u64>() <= u64::from(phases.retries),
        "the phases of a retry policy must not have more retries than its total",
    )
}

pub(crate) fn compile(filter: &MessageFilter) -> Result<Filter, FilterError> {
    match filter {
        MessageFilter::All => Ok(Filter::default()),
        MessageFilter::Tags(tags) => Filter::tags(tags),
        MessageFilter::BindingKeys(keys) => Filter::binding_keys(keys),
        MessageFilter::AttributePolicy(policy) => Filter::policy(policy, PolicyScope::Attributes),
        MessageFilter::BodyPolicy(policy) => Filter::policy(policy, PolicyScope::Body),
    }
}
