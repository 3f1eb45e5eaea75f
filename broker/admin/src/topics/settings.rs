//! Settings of topics and subscriptions. Brokers also store them in this JSON form, so a field is never renamed.

use std::fmt;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// What CMQ subscriptions of a topic filter by.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub enum FilterType {
    /// The tags of a message.
    #[default]
    Tags,
    /// The routing key of a message.
    RoutingKey,
}

/// Where a subscription delivers.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub enum Target {
    /// The queue with this name on the wire. It need not exist yet.
    Queue(String),
    /// An HTTP or HTTPS endpoint.
    Http(HttpTarget),
}

impl Target {
    /// The queue's name, or the URL.
    pub fn endpoint(&self) -> &str {
        match self {
            Self::Queue(name) => name,
            Self::Http(http) => &http.url,
        }
    }
}

/// An endpoint that gets a POST for each message.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, rename_all = "camelCase")]
pub struct HttpTarget {
    /// Begins with `http://` or `https://`.
    pub url: String,
    /// Concurrent requests of all brokers together; None: 32.
    pub max_concurrency: Option<u32>,
    /// PEM certificates to trust; None: those of the system.
    pub ca: Option<String>,
    /// Value of the `Authorization` header.
    pub authorization: Option<Secret>,
    /// Key for Standard Webhooks signatures.
    pub signing_secret: Option<Secret>,
}

impl HttpTarget {
    /// Stands for each credential that a backup omits. No URL may have a space, so no release pushes to such a target.
    const OMITTED: &str = "omitted from the backup";

    /// The target without its secrets and the query of its URL. None: it has no credentials.
    pub fn without_credentials(&self) -> Option<Self> {
        let address = self.url.split_once(['?', '#']).map(|(address, _)| address);
        let omit = |secret: &Option<Secret>| secret.as_ref().map(|_| Secret(Self::OMITTED.into()));
        (address.is_some() || self.authorization.is_some() || self.signing_secret.is_some()).then(|| Self {
            url: format!("{}?{}", address.unwrap_or(&self.url), Self::OMITTED),
            max_concurrency: self.max_concurrency,
            ca: self.ca.clone(),
            authorization: omit(&self.authorization),
            signing_secret: omit(&self.signing_secret),
        })
    }

    /// Whether it comes from [`Self::without_credentials`].
    pub fn lacks_credentials(&self) -> bool {
        self.url.split_once('?').is_some_and(|(_, query)| query == Self::OMITTED)
    }
}

/// A credential, which `Debug` does not show.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Secret(pub String);

impl fmt::Debug for Secret {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Secret(..)")
    }
}

/// What a subscriber gets as the body.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub enum Format {
    /// The message as it was published.
    #[default]
    Raw,
    /// The JSON envelope of SNS.
    Sns,
    /// The JSON notification of CMQ.
    Cmq,
}

/// Which messages a subscription gets.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub enum MessageFilter {
    /// Every message.
    #[default]
    All,
    /// Those with one of these tags.
    Tags(Vec<String>),
    /// Those whose routing key matches one of these patterns.
    BindingKeys(Vec<String>),
    /// Those whose attributes match this SNS filter policy.
    AttributePolicy(String),
    /// Those whose JSON body matches this SNS filter policy.
    BodyPolicy(String),
}

/// When a failed push is repeated.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub enum Retry {
    /// CMQ's `EXPONENTIAL_DECAY_RETRY`: after 1, 2, 4 … 512 seconds, 176 times.
    ExponentialDecay,
    /// CMQ's `BACKOFF_RETRY`: three times, after about 20 seconds each.
    Backoff,
    /// The `healthyRetryPolicy` of SNS.
    Phases(RetryPhases),
}

/// Retries in four phases: no delay, the least delay, back-off, the largest delay.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, rename_all = "camelCase", default)]
pub struct RetryPhases {
    /// The least delay.
    pub min_delay_seconds: u32,
    /// The largest delay.
    pub max_delay_seconds: u32,
    /// Retries of all phases together. The back-off phase has what the others leave.
    pub retries: u32,
    /// Retries of the first phase.
    pub no_delay_retries: u32,
    /// Retries of the second phase.
    pub min_delay_retries: u32,
    /// Retries of the last phase.
    pub max_delay_retries: u32,
    /// How the delay grows in the back-off phase.
    pub backoff: BackoffFunction,
}

impl Default for RetryPhases {
    /// The default of SNS.
    fn default() -> Self {
        Self {
            min_delay_seconds: 20,
            max_delay_seconds: 20,
            retries: 3,
            no_delay_retries: 0,
            min_delay_retries: 0,
            max_delay_retries: 0,
            backoff: BackoffFunction::Linear,
        }
    }
}

/// The curve from the least to the largest delay.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub enum BackoffFunction {
    /// Equal steps.
    Linear,
    /// Quadratic.
    Arithmetic,
    /// Equal factors.
    Geometric,
    /// The same as `Geometric`.
    Exponential,
}
