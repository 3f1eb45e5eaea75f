//! The attributes `DeliveryPolicy` and `EffectiveDeliveryPolicy`: retries, rate and content type of HTTP pushes.

use std::num::NonZeroU32;

use cmq_topics::{BackoffFunction, DeliveryPolicy, Retry, RetryPhases, SubscriptionSettings, TopicSettings};
use serde::{Deserialize, Serialize};
use serde_json::json;

use super::{Error, parameters};

const NAME: &str = "DeliveryPolicy";
const DELAY_SECONDS_MAX: u32 = 3_600;
const RETRIES_MAX: u32 = 100;
const CONTENT_TYPE_BYTES_MAX: usize = 256;
const CONTENT_TYPE_DEFAULT: &str = "text/plain; charset=UTF-8";

#[derive(Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
struct TopicDocument {
    http: Document,
}

/// The policy of a subscription or, under the aliases, the defaults of a topic.
#[derive(Default, Deserialize)]
#[serde(rename_all = "camelCase", default)]
struct Document {
    #[serde(alias = "defaultHealthyRetryPolicy")]
    healthy_retry_policy: Option<RetryPolicy>,
    #[serde(alias = "defaultThrottlePolicy")]
    throttle_policy: Option<ThrottlePolicy>,
    #[serde(alias = "defaultRequestPolicy")]
    request_policy: Option<RequestPolicy>,
    disable_subscription_overrides: bool,
}

/// SNS takes null for any of these members.
#[derive(Deserialize, Serialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
struct RetryPolicy {
    min_delay_target: Option<u32>,
    max_delay_target: Option<u32>,
    num_retries: Option<u32>,
    num_no_delay_retries: Option<u32>,
    num_min_delay_retries: Option<u32>,
    num_max_delay_retries: Option<u32>,
    backoff_function: Option<String>,
}

#[derive(Deserialize, Serialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
struct ThrottlePolicy {
    max_receives_per_second: Option<NonZeroU32>,
}

#[derive(Deserialize, Serialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
struct RequestPolicy {
    header_content_type: Option<String>,
}

/// Parses the policy of a subscription.
pub(super) fn parse(text: &str) -> Result<DeliveryPolicy, Error> {
    parameters::json::<Document>(NAME, text)?.validate()
}

pub(super) fn set_on_topic(text: &str, topic: &mut TopicSettings) -> Result<(), Error> {
    let TopicDocument { http } = parameters::json(NAME, text)?;
    topic.disables_overrides = http.disable_subscription_overrides;
    topic.delivery = http.validate()?;
    Ok(())
}

pub(super) fn effective_of_topic(topic: &TopicSettings) -> String {
    let document = Document::with_defaults(topic.delivery.clone());
    let mut http = json!({
        "defaultHealthyRetryPolicy": document.healthy_retry_policy,
        "defaultRequestPolicy": document.request_policy,
        "disableSubscriptionOverrides": topic.disables_overrides,
    });
    if let Some(throttle) = document.throttle_policy {
        http["defaultThrottlePolicy"] = json!(throttle);
    }
    json!({"http": http}).to_string()
}

pub(super) fn effective(topic: &TopicSettings, subscription: &SubscriptionSettings) -> String {
    let document = Document::with_defaults(subscription.effective_delivery(topic));
    let policy = json!({
        "healthyRetryPolicy": document.healthy_retry_policy,
        "sicklyRetryPolicy": null,
        "throttlePolicy": document.throttle_policy,
        "requestPolicy": document.request_policy,
        "guaranteed": false,
    });
    policy.to_string()
}

impl Document {
    fn validate(self) -> Result<DeliveryPolicy, Error> {
        let content_type = self.request_policy.and_then(|request| request.header_content_type);
        let is_media_type = |text: &str| {
            text.len() <= CONTENT_TYPE_BYTES_MAX
                && text.contains('/')
                && text.bytes().all(|byte| matches!(byte, b' '..=b'~'))
        };
        if !content_type.as_deref().is_none_or(is_media_type) {
            return Err(invalid("headerContentType must be a media type, such as application/json"));
        }
        Ok(DeliveryPolicy {
            retry: self.healthy_retry_policy.map(RetryPolicy::validate).transpose()?.map(Retry::Phases),
            max_per_second: self
                .throttle_policy
                .and_then(|throttle| throttle.max_receives_per_second)
                .map(NonZeroU32::get),
            content_type,
        })
    }

    fn with_defaults(policy: DeliveryPolicy) -> Self {
        let phases = match policy.retry {
            Some(Retry::Phases(phases)) => Some(phases),
            None | Some(Retry::Backoff) => Some(RetryPhases::default()),
            // This CMQ strategy has more retries than an SNS policy can state.
            Some(Retry::ExponentialDecay) => None,
        };
        let content_type = policy.content_type.unwrap_or_else(|| CONTENT_TYPE_DEFAULT.to_owned());
        Self {
            healthy_retry_policy: phases.map(RetryPolicy::from),
            throttle_policy: policy
                .max_per_second
                .map(|rate| ThrottlePolicy { max_receives_per_second: NonZeroU32::new(rate) }),
            request_policy: Some(RequestPolicy { header_content_type: Some(content_type) }),
            ..Self::default()
        }
    }
}

const BACKOFF_FUNCTIONS: [(&str, BackoffFunction); 4] = [
    ("linear", BackoffFunction::Linear),
    ("arithmetic", BackoffFunction::Arithmetic),
    ("geometric", BackoffFunction::Geometric),
    ("exponential", BackoffFunction::Exponential),
];

impl RetryPolicy {
    fn validate(self) -> Result<RetryPhases, Error> {
        let function = self.backoff_function.as_deref().unwrap_or("linear");
        let Some(&(_, backoff)) =
            BACKOFF_FUNCTIONS.iter().find(|(name, _)| name.eq_ignore_ascii_case(function))
        else {
            return Err(invalid("backoffFunction must be linear, arithmetic, geometric or exponential"));
        };
        let default = RetryPhases::default();
        let phases = RetryPhases {
            min_delay_seconds: self.min_delay_target.unwrap_or(default.min_delay_seconds),
            max_delay_seconds: self.max_delay_target.unwrap_or(default.max_delay_seconds),
            retries: self.num_retries.unwrap_or(default.retries),
            no_delay_retries: self.num_no_delay_retries.unwrap_or(0),
            min_delay_retries: self.num_min_delay_retries.unwrap_or(0),
            max_delay_retries: self.num_max_delay_retries.unwrap_or(0),
            backoff,
        };
        if ![1, phases.min_delay_seconds, phases.max_delay_seconds, DELAY_SECONDS_MAX].is_sorted() {
            return Err(invalid(&format!(
                "expected 1 <= minDelayTarget <= maxDelayTarget <= {DELAY_SECONDS_MAX}"
            )));
        }
        let fixed = phases
            .no_delay_retries
            .saturating_add(phases.min_delay_retries)
            .saturating_add(phases.max_delay_retries);
        if !(fixed..=RETRIES_MAX).contains(&phases.retries) {
            return Err(invalid(&format!(
                "expected numNoDelayRetries + numMinDelayRetries + numMaxDelayRetries <= numRetries <= {RETRIES_MAX}"
            )));
        }
        Ok(phases)
    }
}

impl From<RetryPhases> for RetryPolicy {
    fn from(phases: RetryPhases) -> Self {
        let function = BACKOFF_FUNCTIONS.iter().find(|(_, function)| *function == phases.backoff);
        Self {
            min_delay_target: Some(phases.min_delay_seconds),
            max_delay_target: Some(phases.max_delay_seconds),
            num_retries: Some(phases.retries),
            num_no_delay_retries: Some(phases.no_delay_retries),
            num_min_delay_retries: Some(phases.min_delay_retries),
            num_max_delay_retries: Some(phases.max_delay_retries),
            backoff_function: function.map(|&(name, _)| name.to_owned()),
        }
    }
}

fn invalid(reason: &str) -> Error {
    Error::invalid(format_args!("{NAME}: {reason}"))
}
