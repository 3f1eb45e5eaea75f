//! The errors of the CMQ protocol: outer code, module code and text, and what each refusal of the service becomes.
//!
//! Texts keep the hosted service's own wording and spelling, since callers compare them. What is said beyond them, such as
//! the range that is allowed, follows after a colon.

mod rows;

use std::borrow::Cow;
use std::fmt::Display;
use std::ops::RangeInclusive;

use cmq_access::Repeated;
use cmq_cluster::types::{BATCH_MESSAGES_MAX, Class, QuotaExceeded, ServiceError};
use cmq_engine::attributes::{DELAY_SECONDS, MAX_TIME_TO_LIVE_SECONDS};
use cmq_topics::TopicError;
use cmq_topics::filter::{FilterError, KEY_BYTES_MAX, TAG_CHARS_MAX};

use super::v3::Code;
use crate::pages::Foreign;

#[cfg(test)]
pub(crate) use rows::ROWS;
pub(crate) use rows::outer_codes;

/// Characters of a caller's own text that an error repeats at most.
const ECHO_CHARS_MAX: usize = 64;

/// Why a call was not done, as the protocol says it: a row of its table.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{code} ({module}){text}")]
pub(crate) struct Error {
    /// The `code` of the answer.
    pub(crate) code: u32,
    /// The number in the prefix of the answer's `message`.
    pub(crate) module: u32,
    /// What `message` says after the prefix.
    pub(crate) text: Cow<'static, str>,
    /// What API 3.0 calls it. Some rows have causes that it tells apart.
    pub(crate) api3: Code,
}

impl Error {
    /// A row that speaks of something of the caller's.
    fn about(self, name: &str) -> Self {
        Self { text: Cow::Owned(self.text.replace("%s", &echo(name))), ..self }
    }

    /// The same with another code in API 3.0.
    pub(super) fn in_api3(self, api3: Code) -> Self {
        Self { api3, ..self }
    }

    /// For a missing queue or topic: the qualified name, if the caller has kept the hosted one of another team's.
    pub(super) fn of_lookup(refusal: impl Into<Self>, suggest: impl FnOnce() -> Option<String>) -> Self {
        let error: Self = refusal.into();
        if (error == Self::QUEUE_MISSING || error == Self::TOPIC_MISSING)
            && let Some(suggestion) = suggest()
        {
            return error.because(&suggestion);
        }
        error
    }

    /// Says more than the row does.
    pub(crate) fn because(self, reason: &dyn Display) -> Self {
        Self { text: Cow::Owned(format!("{}: {reason}", self.text)), ..self }
    }

    /// A parameter's name has no number where the protocol wants one.
    pub(crate) fn key_format(name: &str) -> Self {
        Self::KEY_FORMAT.about(name)
    }

    /// A parameter that may stand once stands twice, or with a number.
    pub(crate) fn repeated(name: &str) -> Self {
        Self::REPEATED.about(name)
    }

    /// The name breaks the rule for names.
    pub(crate) fn queue_name(chars: usize) -> Self {
        Self::QUEUE_NAME.with_name_rule(chars)
    }

    /// Adds the rule for names.
    pub(crate) fn with_name_rule(self, chars: usize) -> Self {
        let allowed = "a letter, then letters, digits, '-' and '_'";
        self.because(&format_args!("{allowed} are allowed, {chars} characters in all"))
    }

    /// The TCP protocol is not served.
    pub(crate) fn no_route() -> Self {
        Self::REFUSED.because(&"this broker does not serve the TCP protocol; call it over HTTP")
    }

    /// A value outside its range.
    pub(crate) fn out_of_range(name: &str, allowed: &RangeInclusive<impl Display>) -> Self {
        Self::OUT_OF_RANGE.about(name).because(&format_args!(
            "{} to {} is allowed",
            allowed.start(),
            allowed.end()
        ))
    }

    /// A text that is too long.
    pub(crate) fn too_long(name: &str, chars: usize) -> Self {
        Self::OUT_OF_RANGE.about(name).because(&format_args!("{chars} characters are allowed"))
    }

    /// A negative number where none can be.
    pub(crate) fn negative(name: &str) -> Self {
        Self::OUT_OF_RANGE.about(name).because(&"0 and more is allowed")
    }

    /// Messages would go to a dead-letter queue when they are too young, too old or expired.
    pub(crate) fn time_to_live() -> Self {
        let (least, most) = MAX_TIME_TO_LIVE_SECONDS.into_inner();
        let allowed = format_args!("{least} to {most}, and less than msgRetentionSeconds, is allowed");
        Self::OUT_OF_RANGE.about("maxTimeToLive").because(&allowed)
    }

    /// A delay that no message can have.
    pub(crate) fn delay() -> Self {
        let (least, most) = DELAY_SECONDS.into_inner();
        Self::DELAY.because(&format_args!("{least} to {most} is allowed"))
    }

    /// A value that is not a number, or not UTF-8.
    pub(crate) fn wrong_type(name: &str) -> Self {
        Self::WRONG_TYPE.about(name)
    }

    /// More elements than a batch may have.
    pub(crate) fn batch_size(name: &str) -> Self {
        Self::BATCH_SIZE.about(name).because(&format_args!("1 to {BATCH_MESSAGES_MAX} is allowed"))
    }

    /// A gap in the numbers of an array parameter.
    pub(crate) fn gap(name: &str) -> Self {
        Self::GAP.about(name)
    }

    /// A required parameter is not there.
    pub(crate) fn lacking(name: &str) -> Self {
        Self::LACKING.about(name)
    }

    /// The broker has access keys, and the call names none.
    pub(crate) fn unsigned() -> Self {
        Self::lacking("SecretId")
            .because(&"this broker takes only signed calls; give an access key to the SDK")
    }

    /// Neither GET nor POST.
    pub(crate) fn method(method: &str) -> Self {
        Self::METHOD.about(method)
    }

    /// The request is larger than the broker takes, or broke off. `part` is what could not be read.
    pub(crate) fn unreadable(part: &str) -> Self {
        Self::UNREADABLE.about(part)
    }

    /// An action that the protocol does not have.
    pub(crate) fn action_unknown(name: &str) -> Self {
        Self::ACTION_UNKNOWN.about(name)
    }

    /// A signed call from another time. All in Unix seconds.
    pub(crate) fn clock(timestamp_s: u64, now_s: u64, allowed_s: u64) -> Self {
        let side = if timestamp_s < now_s { "behind" } else { "ahead of" };
        Self::AUTHENTICATION_FAILED.because(&format_args!(
            "Timestamp {timestamp_s} is {} seconds {side} the broker's clock, which says {now_s}; at most {allowed_s} \
             are allowed",
            timestamp_s.abs_diff(now_s)
        ))
    }

    /// A signed call that could be another one under the same signature.
    pub(crate) fn ambiguous(name: &str) -> Self {
        let name = echo(name);
        Self::AUTHENTICATION_FAILED
            .because(&format_args!("parameter {name} of a signed call holds an &, which only messages may"))
    }

    /// A signed send with an unknown parameter that could be cut from its messages.
    pub(crate) fn stray(name: &str) -> Self {
        let name = echo(name);
        Self::AUTHENTICATION_FAILED.because(&format_args!(
            "parameter {name} of a signed call could be a part of its messages; leave it out"
        ))
    }

    /// A signed call that does not count, since it may be a repetition.
    pub(crate) fn repeated_call(repeated: Repeated) -> Self {
        match repeated {
            // The Python SDK sends the same bytes again when an answer is lost. Its key is right, and its outcome unknown.
            Repeated::Known => Self::retry(&repeated),
            Repeated::Forgotten { .. } => Self::AUTHENTICATION_FAILED.because(&repeated),
        }
    }

    /// A call without a signature that may have been sent by a page of another site.
    pub(crate) fn foreign_page(foreign: &Foreign) -> Self {
        Self::AUTHENTICATION_FAILED.because(&foreign.with_advice())
    }

    /// A bound of the broker is reached.
    pub(crate) fn retry(reason: &dyn Display) -> Self {
        Self::INTERNAL.because(reason).in_api3(Code::RequestLimitExceeded)
    }

    /// An error of the service that has no row of its own.
    fn of_class(class: Class, reason: &dyn Display) -> Self {
        match class {
            Class::Missing => Self::REFUSED.because(reason).in_api3(Code::ResourceNotFound),
            Class::Exists | Class::Invalid | Class::Conflict | Class::OverLimit => {
                Self::REFUSED.because(reason).in_api3(Code::FailedOperation)
            }
            Class::Denied => Self::AUTHENTICATION_FAILED.because(reason),
            Class::Throttled => Self::QUEUE_RATE.because(reason),
            Class::Unavailable => Self::retry(reason),
            Class::Unknown => Self::INTERNAL.because(reason),
            Class::Internal => Self::INTERNAL,
        }
    }
}

/// The one table from refusals of the service to codes and texts of the protocol.
impl From<ServiceError> for Error {
    fn from(refusal: ServiceError) -> Self {
        use ServiceError as R;
        match refusal {
            R::QueueMissing(_) => Self::QUEUE_MISSING,
            R::QueueExists(_) => Self::QUEUE_EXISTS,
            R::TooManyQueues(_) => Self::QUEUES,
            R::QueueMemoryFull(shortfall) => Self::QUEUES.because(&shortfall),
            R::RecreatedTooSoon(_) => Self::TOO_SOON,
            R::InUseAsDeadLetterQueue(_) => Self::DEAD_LETTER_IN_USE,
            R::DeadLetterQueueMissing(_) => Self::DEAD_LETTER_QUEUE_MISSING,
            R::DeadLetterNesting(_) => Self::DEAD_LETTER_NESTING,
            R::DeadLetterTooManySources(_) => Self::DEAD_LETTER_SOURCES,
            R::RewindAboveRetention(_) => Self::REWIND_ABOVE_RETENTION,
            R::TimeToLiveNotBelowRetention(_) => Self::time_to_live(),
            R::RewindOff(_) => Self::REWIND_OFF.because(&"its rewindSeconds is 0"),
            R::RewindTime { .. } => Self::REWIND_TIME.because(&refusal),
            R::PurgedTooSoon(..) => Self::retry(&refusal),
            R::MessageTooLarge { limit, .. } => {
                Self::MESSAGE_TOO_LARGE.because(&format_args!("the queue allows {limit} bytes"))
            }
            R::DelayTooLong(_) => Self::DELAY.because(&refusal),
            R::HeapFull => Self::HEAP_FULL.because(&"raise maxMsgHeapNum"),
            R::TooManyInFlightOrDelayed => {
                Self::IN_FLIGHT_OR_DELAYED.because(&"raise maxInFlight or maxDelayed")
            }
            R::QueueRate => Self::QUEUE_RATE,
            R::Quota(QuotaExceeded::Queues(..)) => Self::QUEUES.because(&refusal),
            R::Quota(QuotaExceeded::Backlog(..)) => Self::HEAP_FULL.because(&refusal),
            R::ManageRate => Self::MANAGE_RATE,
            R::HandleInvalid | R::HandleStale | R::MessageGone | R::HiddenTooLong => Self::HANDLE,
            _ => Self::of_class(refusal.class(), &refusal),
        }
    }
}

impl From<TopicError> for Error {
    fn from(error: TopicError) -> Self {
        use TopicError as T;
        match error {
            T::Service(error) => error.into(),
            T::Filter(error) => error.into(),
            T::TopicMissing(_) => Self::TOPIC_MISSING,
            T::TopicExists(_) => Self::TOPIC_EXISTS,
            T::TopicInUse(_) => Self::TOPIC_IN_USE,
            T::TooManyTopics => Self::TOPICS,
            T::NoMemoryForTopic(_) => Self::TOPICS.because(&error),
            T::TooManySubscriptions | T::NoMemoryForSubscription(_) => Self::SUBSCRIPTIONS.because(&error),
            T::OnlyDeclared => Self::AUTHENTICATION_FAILED.because(&error).in_api3(Code::FailedOperation),
            T::Endpoint(_) => Self::ENDPOINT_FORMAT.because(&error),
            T::MessageTooLarge { .. } => Self::MESSAGE_TOO_LARGE.because(&error),
            T::Immutable(_) => Self::REFUSED.because(&error),
            _ => match error.class() {
                Class::Invalid => Self::REFUSED.because(&error),
                class => Self::of_class(class, &error),
            },
        }
    }
}

impl From<FilterError> for Error {
    fn from(error: FilterError) -> Self {
        use FilterError as F;
        match error {
            F::TooManyTags => Self::FILTER_TAGS.because(&error),
            F::TagLength => Self::too_long("filterTag", TAG_CHARS_MAX),
            F::NoBindingKey => Self::BINDING_KEY_LACKING,
            F::TooManyBindingKeys => Self::BINDING_KEYS.because(&error),
            F::KeyLength => Self::too_long("bindingKey", KEY_BYTES_MAX),
            F::TooManyWords => Self::KEY_WORDS.because(&error),
            F::NestedPolicy | F::Policy(_) => Self::REFUSED.because(&error),
        }
    }
}

/// What the caller sent, cut to a length that is safe to send back.
fn echo(text: &str) -> Cow<'_, str> {
    match text.char_indices().nth(ECHO_CHARS_MAX) {
        None => Cow::Borrowed(text),
        Some((end, _)) => Cow::Owned(format!("{}…", &text[..end])),
    }
}

#[cfg(test)]
mod tests;
