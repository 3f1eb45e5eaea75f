//! The flags and variables for an SQS or SNS endpoint.

use std::time::Duration;

use clap::Args;

use crate::input;
use crate::retry::Retry;
use crate::transport::Tls;

const RETRY_SECONDS: u32 = 300;

pub(crate) const HELP: &str = "\
The key for SQS comes from AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or from a profile in ~/.aws, also with SSO or a role.
Without these, a token in AWS_WEB_IDENTITY_TOKEN_FILE is exchanged for a key, or the role of the container or instance is used.
For a server other than Amazon's, only a profile that you name may ask AWS, and a token needs AWS_ENDPOINT_URL_STS.
A server without authentication takes any key.";

#[derive(Args, Clone)]
#[group(id = "aws")]
pub(crate) struct Options {
    /// Sign for this AWS region [default: the one in its host name, AWS_REGION, or us-east-1]
    #[arg(long)]
    region: Option<String>,
    /// Use this profile of the AWS CLI, instead of the key in the environment
    #[arg(long)]
    pub(super) profile: Option<String>,
    /// Retry a call for this long after throttling, a quota, a full queue or an outage [default: 300]
    #[arg(long, value_name = "SECONDS")]
    retry_for: Option<u32>,
    #[arg(skip)]
    pub(super) prefix: &'static str,
    /// Whether an outage before the first response is retried as long as any other.
    #[arg(skip)]
    pub(crate) awaits_server: bool,
}

impl Options {
    pub(crate) fn retry(&self) -> Retry {
        Retry::new(Duration::from_secs(self.retry_for.unwrap_or(RETRY_SECONDS).into()))
    }

    /// Replaces the default of `--retry-for`.
    pub(crate) fn retry_by_default_for(&mut self, seconds: u32) {
        self.retry_for = self.retry_for.or(Some(seconds));
    }

    /// Reads only variables with this prefix, so that the keys of two clouds never mix.
    pub(crate) fn read_variables_with(&mut self, prefix: &'static str) {
        self.prefix = prefix;
    }

    pub(super) fn tls(&self) -> Tls {
        self.variable("AWS_CA_BUNDLE").map_or(Tls::System, |file| Tls::CaFile(file.into()))
    }

    pub(super) fn region(&self, host: &str) -> String {
        let region = self.region.clone().or_else(|| cmq_aws::region_in(host).map(String::from));
        let region =
            region.or_else(|| self.variable("AWS_REGION")).or_else(|| self.variable("AWS_DEFAULT_REGION"));
        region.unwrap_or_else(|| "us-east-1".into())
    }

    pub(super) fn variable(&self, name: &str) -> Option<String> {
        input::variable(&format!("{}{name}", self.prefix))
    }
}
