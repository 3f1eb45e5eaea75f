//! The entries of a binding Secret. Pure.

use std::collections::BTreeMap;

use cmq_admin::AccessKey;
use cmq_crds::broker::Broker;
use cmq_crds::queue::Queue;

use crate::names;
use crate::queue::neighbours::broker_of;
use crate::queue::status::address;

/// Any region will do for a broker, but SDKs do not start without one.
const REGION: &str = "us-east-1";
/// The account in the URLs of queues, unless the Broker has `spec.accountId`.
const DEFAULT_ACCOUNT: &str = "000000000000";
/// Where pods mount their token and the CA certificates.
const MOUNT_PATH: &str = "/var/run/secrets/cmq.dev";

/// What the Secret holds: variables that SDKs read, and the entries of servicebinding.io. Each name can be that of a variable, or
/// `envFrom` would leave it out. Pure.
pub fn entries(
    queue: &Queue,
    broker: &Broker,
    key: Option<&AccessKey>,
    authorities: Option<String>,
) -> BTreeMap<String, String> {
    let (address, at) = (address(broker, queue), broker_of(queue));
    let account = account(broker);
    let external = broker.spec.tls.external_host().map(str::to_owned);
    let url = format!("{address}/{account}/{}", queue.wire_name());
    let mut entries = vec![
        ("AWS_ENDPOINT_URL_SQS", address),
        ("AWS_REGION", REGION.into()),
        ("AWS_DEFAULT_REGION", REGION.into()),
        ("QUEUE_NAME", queue.wire_name().into()),
        ("QUEUE_URL", url.clone()),
        ("type", "sqs".into()),
        ("provider", "cmq".into()),
        ("uri", url),
        ("host", external.unwrap_or_else(|| names::client_host(&at.name, &at.namespace))),
        ("port", names::CLIENT_PORT.to_string()),
    ];
    if let Some(AccessKey { id, secret, .. }) = key {
        entries.extend([("AWS_ACCESS_KEY_ID", id.clone()), ("AWS_SECRET_ACCESS_KEY", secret.clone())]);
        entries.extend([("username", id.clone()), ("password", secret.clone())]);
    }
    entries.extend(authorities.map(|text| ("ca.crt", text)));
    entries.into_iter().map(|(name, text)| (name.to_owned(), text)).collect()
}

/// The entries for programs that authenticate with their ServiceAccount token. There is no placeholder key: SDKs would prefer it.
pub fn token_entries(
    queue: &Queue,
    broker: &Broker,
    authorities: Option<String>,
) -> BTreeMap<String, String> {
    let address = address(broker, queue);
    let mut variables = vec![
        ("AWS_ENDPOINT_URL_STS", address.clone()),
        ("AWS_ENDPOINT_URL_SNS", address),
        ("AWS_WEB_IDENTITY_TOKEN_FILE", format!("{MOUNT_PATH}/token")),
        // SDKs require a role, and the broker ignores it.
        ("AWS_ROLE_ARN", format!("arn:aws:iam::{}:role/cmq", account(broker))),
    ];
    if authorities.is_some() {
        variables.extend(
            ["AWS_CA_BUNDLE", "NODE_EXTRA_CA_CERTS"].map(|name| (name, format!("{MOUNT_PATH}/ca.crt"))),
        );
    }
    let mut entries = entries(queue, broker, None, authorities);
    entries.extend(variables.into_iter().map(|(name, value)| (name.to_owned(), value)));
    entries
}

fn account(broker: &Broker) -> &str {
    broker.spec.account_id.as_deref().unwrap_or(DEFAULT_ACCOUNT)
}
