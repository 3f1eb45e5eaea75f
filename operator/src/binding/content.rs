//! The entries of a binding Secret. Pure.

use std::collections::BTreeMap;

use cmq_admin::access::{AccessKey, scaler_token};
use cmq_crds::broker::Broker;

use crate::names;
use crate::wakes::Key;

/// For a Broker without `spec.region`: SDKs do not start without a region.
const DEFAULT_REGION: &str = "us-east-1";
/// The account in the URLs of queues, unless the Broker has `spec.accountId`.
const DEFAULT_ACCOUNT: &str = "000000000000";
/// The entry with an AWS config file. Its profile serves one client, whereas variables hold for all in the process.
const CONFIG_FILE: &str = "aws.config";
/// The entry that only a binding for tokens has.
pub(super) const TOKEN_FILE: &str = "AWS_WEB_IDENTITY_TOKEN_FILE";
/// Where pods mount their token and the CA certificates.
const MOUNT_PATH: &str = "/var/run/secrets/cmq.dev";

/// What a binding leads to.
pub(crate) struct Target<'a> {
    pub(crate) broker: &'a Broker,
    /// Namespace and name of the Broker.
    pub(crate) at: Key,
    pub(crate) destination: Destination<'a>,
}

/// A queue or topic, as its broker names it.
#[derive(Clone, Copy)]
pub(crate) enum Destination<'a> {
    Queue { name: &'a str },
    Topic { name: &'a str, arn: &'a str },
}

impl Target<'_> {
    /// Type of the Secret, as servicebinding.io wants it: the entry `type` is its end. Cannot be changed.
    pub(super) fn secret_type(&self) -> &'static str {
        match self.destination {
            Destination::Queue { .. } => "servicebinding.io/sqs",
            Destination::Topic { .. } => "servicebinding.io/sns",
        }
    }

    /// What the Secret holds: variables that SDKs read, and the entries of servicebinding.io. Each name can be that of a variable, or
    /// `envFrom` would leave it out.
    pub(crate) fn entries(
        &self,
        key: Option<&AccessKey>,
        authorities: Option<String>,
    ) -> BTreeMap<String, String> {
        let Self { broker, at, destination } = self;
        let address = address(broker, at);
        let external = broker.spec.tls.external_host().map(str::to_owned);
        let region = region(broker).to_owned();
        let mut entries = vec![
            ("AWS_REGION", region.clone()),
            ("AWS_DEFAULT_REGION", region),
            ("provider", "cmq".into()),
            ("host", external.unwrap_or_else(|| names::client_host(&at.name, &at.namespace))),
            ("port", names::CLIENT_PORT.to_string()),
        ];
        entries.extend(match *destination {
            Destination::Queue { name } => {
                let url = queue_url(broker, at, name);
                [
                    ("AWS_ENDPOINT_URL_SQS", address),
                    ("QUEUE_NAME", name.into()),
                    ("QUEUE_URL", url.clone()),
                    ("type", "sqs".into()),
                    ("uri", url),
                ]
            }
            Destination::Topic { name, arn } => [
                ("AWS_ENDPOINT_URL_SNS", address.clone()),
                ("TOPIC_NAME", name.into()),
                ("TOPIC_ARN", arn.into()),
                ("type", "sns".into()),
                ("uri", address),
            ],
        });
        if let Some(key @ AccessKey { id, secret, .. }) = key {
            entries.extend([("AWS_ACCESS_KEY_ID", id.clone()), ("AWS_SECRET_ACCESS_KEY", secret.clone())]);
            entries.extend([("username", id.clone()), ("password", secret.clone())]);
            entries.push(("scalerToken", scaler_token::of(key)));
            // SDKs disagree on spaces in a value, and a line break would begin another setting.
            if !secret.contains(|it: char| it.is_whitespace() || it.is_control()) {
                let credentials = [("aws_access_key_id", &**id), ("aws_secret_access_key", secret)];
                entries.push((CONFIG_FILE, self.profile(credentials, authorities.is_some())));
            }
        }
        entries.extend(authorities.map(|text| ("ca.crt", text)));
        entries.into_iter().map(|(name, text)| (name.to_owned(), text)).collect()
    }

    /// The entries for programs that authenticate with their ServiceAccount token. There is no key: SDKs would prefer it.
    pub(crate) fn token_entries(&self, authorities: Option<String>) -> BTreeMap<String, String> {
        let address = address(self.broker, &self.at);
        // SDKs require a role, and the broker ignores it.
        let (token, role) =
            (format!("{MOUNT_PATH}/token"), format!("arn:aws:iam::{}:role/cmq", account(self.broker)));
        let mut variables = vec![
            (
                CONFIG_FILE,
                self.profile(
                    [("web_identity_token_file", &token), ("role_arn", &role)],
                    authorities.is_some(),
                ),
            ),
            ("AWS_ENDPOINT_URL_SQS", address.clone()),
            ("AWS_ENDPOINT_URL_STS", address.clone()),
            ("AWS_ENDPOINT_URL_SNS", address),
            (TOKEN_FILE, token),
            ("AWS_ROLE_ARN", role),
        ];
        if authorities.is_some() {
            variables.extend(
                ["AWS_CA_BUNDLE", "NODE_EXTRA_CA_CERTS"].map(|name| (name, format!("{MOUNT_PATH}/ca.crt"))),
            );
        }
        let mut entries = self.entries(None, authorities);
        entries.extend(variables.into_iter().map(|(name, value)| (name.to_owned(), value)));
        entries
    }

    /// The text of [`CONFIG_FILE`]. Its endpoint is for every service, so that no call with these credentials goes to Amazon.
    fn profile(&self, credentials: [(&str, &str); 2], has_authorities: bool) -> String {
        let (address, authorities) = (address(self.broker, &self.at), format!("{MOUNT_PATH}/ca.crt"));
        let settings = [("region", region(self.broker)), ("endpoint_url", &address)].into_iter();
        let settings =
            settings.chain(has_authorities.then_some(("ca_bundle", &*authorities))).chain(credentials);
        let settings = String::from_iter(settings.map(|(name, value)| format!("{name} = {value}\n")));
        // The SDK for Go makes its STS client before it reads the profile's own endpoint.
        format!(
            "[profile cmq]\n{settings}services = cmq\n\n[services cmq]\nsts =\n  endpoint_url = {address}\n"
        )
    }
}

/// Where clients in the cluster connect: as the pods say, or as they will, before there are any.
pub(crate) fn address(broker: &Broker, at: &Key) -> String {
    let said = broker.status.as_ref().and_then(|status| status.address.clone());
    said.unwrap_or_else(|| names::client_address(&at.name, &at.namespace, broker.spec.tls.client.is_some()))
}

/// The URL of the queue that a Broker has under this name.
pub(crate) fn queue_url(broker: &Broker, at: &Key, name: &str) -> String {
    format!("{}/{}/{name}", address(broker, at), account(broker))
}

fn account(broker: &Broker) -> &str {
    broker.spec.account_id.as_deref().unwrap_or(DEFAULT_ACCOUNT)
}

fn region(broker: &Broker) -> &str {
    broker.spec.sharing.region.as_deref().unwrap_or(DEFAULT_REGION)
}
