//! The access key and region for an SQS or SNS endpoint, from the environment, a token or the shared credentials file.

use std::path::PathBuf;
use std::rc::Rc;
use std::time::Duration;

use anyhow::{Context, Result, anyhow};
use clap::Args;
use cmq_base::sigv4::Signer;
use configparser::ini::Ini;

use super::Refusal;
use super::web_identity::WebIdentity;
use crate::input;
use crate::retry::{Failure, Retry};
use crate::transport::{Tls, parse_url};

const RETRY_SECONDS: u32 = 300;

pub(crate) const HELP: &str = "\
The key for SQS comes from AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY and AWS_SESSION_TOKEN, or from ~/.aws/credentials.
Without these, a token in AWS_WEB_IDENTITY_TOKEN_FILE is exchanged for a key at AWS_ENDPOINT_URL_STS.
For SSO and roles, first run: eval \"$(aws configure export-credentials --format env)\"
A server without authentication takes any key.";

#[derive(Args)]
#[group(id = "aws")]
pub(crate) struct Options {
    /// Sign for this AWS region [default: the one in its host name, AWS_REGION, or us-east-1]
    #[arg(long)]
    region: Option<String>,
    /// Use this profile of the shared credentials file, instead of the key in the environment
    #[arg(long)]
    profile: Option<String>,
    /// Retry a call for this long after throttling, a quota, a full queue or an outage [default: 300]
    #[arg(long, value_name = "SECONDS")]
    retry_for: Option<u32>,
    #[arg(skip)]
    prefix: &'static str,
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

    /// The first of these that is given: `--profile`, a key in the environment, `AWS_PROFILE`, the default profile, a token.
    pub(super) fn key(&self, host: &str, service: &'static str) -> Result<Key> {
        let region = self.region.clone().or_else(|| region_in(host).map(String::from));
        let region =
            region.or_else(|| self.variable("AWS_REGION")).or_else(|| self.variable("AWS_DEFAULT_REGION"));
        let region = region.unwrap_or_else(|| "us-east-1".into());
        let from = |lookup: &dyn Fn(&str) -> Option<String>| -> Result<Key> {
            let required = |name| lookup(name).with_context(|| format!("{name} is not set"));
            let (id, secret) = (required("AWS_ACCESS_KEY_ID")?, required("AWS_SECRET_ACCESS_KEY")?);
            let (token, region) = (lookup("AWS_SESSION_TOKEN"), region.clone());
            Ok(Key::Fixed(Rc::new(Signer { id, secret, token, region, service })))
        };
        let from_profile = |profile: &str| {
            let key = self.read_file().and_then(|file| from(&|name| entry(&file, profile, name)));
            key.with_context(|| format!("profile {profile}"))
        };
        let key = if self.profile.is_none() && self.variable("AWS_ACCESS_KEY_ID").is_some() {
            from(&|name| self.variable(name))
        } else if let Some(profile) = self.profile.clone().or_else(|| self.variable("AWS_PROFILE")) {
            from_profile(&profile)
        } else if let Some(file) = self.variable("AWS_WEB_IDENTITY_TOKEN_FILE") {
            // Beside a binding with a prefix, the default profile belongs to the handler.
            let default = self.prefix.is_empty().then(|| from_profile("default").ok()).flatten();
            default.map_or_else(|| self.web_identity(file.into(), region.clone(), service), Ok)
        } else {
            from_profile("default")
        };
        key.map_err(|error| anyhow!("no key for SQS: {error:#}\n{HELP}"))
    }

    fn web_identity(&self, token_file: PathBuf, region: String, service: &'static str) -> Result<Key> {
        // The default endpoint is Amazon's, which must not see a token for a broker.
        let endpoint = self.variable("AWS_ENDPOINT_URL_STS");
        let endpoint =
            endpoint.context("a token is exchanged only at AWS_ENDPOINT_URL_STS, which is not set")?;
        let endpoint = parse_url(&endpoint).context("invalid AWS_ENDPOINT_URL_STS")?;
        let role = self.variable("AWS_ROLE_ARN").context("AWS_ROLE_ARN is not set")?;
        Ok(Key::Renewed(Box::new(WebIdentity::new(
            endpoint,
            &self.tls(),
            token_file,
            role,
            region,
            service,
        )?)))
    }

    fn variable(&self, name: &str) -> Option<String> {
        input::variable(&format!("{}{name}", self.prefix))
    }

    fn read_file(&self) -> Result<Ini> {
        let path = self.variable("AWS_SHARED_CREDENTIALS_FILE").map(PathBuf::from);
        let path = path
            .or_else(|| Some(std::env::home_dir()?.join(".aws/credentials")))
            .context("HOME is not set")?;
        let unreadable = || format!("cannot read {}", path.display());
        let text = input::text(&path)?;
        let mut file = Ini::new_cs();
        // A secret may contain `#` and `;`.
        file.set_inline_comment_symbols(Some(&[]));
        file.read(text).map_err(anyhow::Error::msg).with_context(unreadable)?;
        Ok(file)
    }
}

/// What requests are signed with.
pub(super) enum Key {
    Fixed(Rc<Signer>),
    Renewed(Box<WebIdentity>),
}

impl Key {
    pub(super) async fn signer(&self) -> Result<Rc<Signer>, Failure> {
        match self {
            Self::Fixed(signer) => Ok(signer.clone()),
            Self::Renewed(identity) => identity.signer().await,
        }
    }

    /// Takes note that the server calls the key expired. The call may be repeated only if there will be another key.
    pub(super) async fn expire(&self, refusal: Refusal) -> Failure {
        let Self::Renewed(identity) = self else {
            let remedy = "the temporary key has expired, so start the command again with a new one";
            return Failure::Permanent(anyhow::Error::new(refusal).context(remedy));
        };
        identity.forget_key().await;
        Failure::Transient(refusal.into())
    }
}

/// Case matters in the names of profiles, but not in their keys.
fn entry(file: &Ini, profile: &str, name: &str) -> Option<String> {
    let (_, value) =
        file.get_map_ref().get(profile)?.iter().find(|(key, _)| key.eq_ignore_ascii_case(name))?;
    value.clone().filter(|value| !value.is_empty())
}

/// The region in the host name of an AWS endpoint.
fn region_in(host: &str) -> Option<&str> {
    let domains =
        [".vpce.amazonaws.com", ".queue.amazonaws.com", ".amazonaws.com", ".amazonaws.com.cn", ".api.aws"];
    let region = domains.iter().find_map(|domain| host.strip_suffix(domain))?.rsplit('.').next()?;
    region.ends_with(|last: char| last.is_ascii_digit()).then_some(region)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_region_is_read_only_from_aws_hosts() {
        for (host, region) in [
            ("sqs.eu-west-3.amazonaws.com", Some("eu-west-3")),
            ("sns.cn-north-1.amazonaws.com.cn", Some("cn-north-1")),
            ("us-west-2.queue.amazonaws.com", Some("us-west-2")),
            ("vpce-1.sqs.us-east-2.vpce.amazonaws.com", Some("us-east-2")),
            ("queue.amazonaws.com", None),
            ("sqs.rack-1.example.com", None),
        ] {
            assert_eq!(region_in(host), region, "{host}");
        }
    }
}
