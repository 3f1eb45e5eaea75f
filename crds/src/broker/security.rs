//! Certificates, authentication and the audit log.

use kube::core::Rule;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::bounds::{
    DENIED_MAX, IDENTITY_LENGTH_MAX, IDENTITY_PATTERN, OBJECT_NAME_LENGTH_MAX, OBJECT_NAME_PATTERN,
};
use crate::reference::{IssuerRef, SecretKeyRef, SecretRef};
use crate::rule::rule;

/// The certificates of a Broker's ports.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
#[serde(rename_all = "camelCase", default)]
pub struct Tls {
    /// Certificate of the client port. Default: the port uses plain HTTP. `{}` uses a certificate that the operator
    /// makes.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub client: Option<ClientCertificate>,
    /// Issuer of cert-manager for the certificates between pods and operator. Brokers may share it, but anyone who can
    /// have it sign this Broker's DNS names can read and change all messages. Default: the operator makes them.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub internal_issuer_ref: Option<IssuerRef>,
}

impl Tls {
    /// The host that clients must call because the certificate does not cover the Service's names.
    pub fn external_host(&self) -> Option<&str> {
        let client = self.client.as_ref().filter(|client| client.omit_service_names)?;
        client.dns_names.first().map(String::as_str)
    }
}

/// Where the certificate of the client port comes from; `{}`: from the Broker's own authority.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
#[schemars(extend("x-kubernetes-validations" = [one_source(), names_of_made(), some_name_remains()]))]
#[serde(rename_all = "camelCase", default)]
pub struct ClientCertificate {
    /// A Secret of type `kubernetes.io/tls`. Renewed certificates need no restart. Set at most one of this and
    /// `issuerRef`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub secret_ref: Option<SecretRef>,
    /// An issuer of cert-manager. Set at most one of this and `secretRef`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub issuer_ref: Option<IssuerRef>,
    /// Further DNS names by which clients reach the Broker, such as `queues.example.com`. Not with `secretRef`, whose
    /// certificate has its names already.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    #[schemars(
        inner(length(min = 1, max = OBJECT_NAME_LENGTH_MAX), regex(pattern = OBJECT_NAME_PATTERN)),
        extend("x-kubernetes-list-type" = "set")
    )]
    pub dns_names: Vec<String>,
    /// Leaves the cluster-internal names of the Service out of the certificate, as ACME issuers require. `status.address` and
    /// binding Secrets then use the first of `dnsNames`.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub omit_service_names: bool,
}

/// Who may call.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
#[schemars(extend("x-kubernetes-validations" = [some_credentials(), anonymous_stands_alone(), creators_have_tokens()]))]
#[serde(rename_all = "camelCase", default)]
pub struct Access {
    /// `true`: whoever reaches the client port may read and change all messages, and no other field of `access` is allowed.
    /// `false`: calls need a key or token. A change restarts the pods. Default: as `false`, but pods that are open stay so, and
    /// report `ConsentRequired`, until the spec has `access`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub anonymous: Option<bool>,
    /// The access keys: a key of a Secret with a YAML list of `{id, secret}`. One that also has a list `namespaces` reaches
    /// only the queues and topics of these namespaces. One with `serviceAccount` has the grants of that identity.
    /// Default: the generated keys in `keys.yaml` of the Secret `BROKER-cmq-keys`, or none beside `serviceAccounts`.
    /// CMQ: `SecretId` and `SecretKey`. SQS: access key id and secret access key.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub keys_secret_ref: Option<SecretKeyRef>,
    /// Lets pods exchange their ServiceAccount token for a temporary key. They have the rights that Queues and Topics list in
    /// `grants`. `{}` turns it on, and needs `tls.client`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub service_accounts: Option<ServiceAccounts>,
    /// ServiceAccounts that are refused whatever their grants. A change takes effect in about a minute. Without `serviceAccounts`:
    /// adding the first entry or removing the last restarts the pods. Keys without `serviceAccount` are not affected.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    #[schemars(
        length(max = DENIED_MAX),
        inner(length(min = 1, max = IDENTITY_LENGTH_MAX), regex(pattern = IDENTITY_PATTERN)),
        extend("x-kubernetes-list-type" = "set")
    )]
    pub deny: Vec<String>,
    /// ServiceAccounts whose tokens may create queues, topics and subscriptions for their namespace, such as `shop/terraform` or
    /// `billing/*`. A change takes effect in about a minute. `apiQueues: Deny` still refuses them. Images before 0.5.0 ignore it.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    #[schemars(
        length(max = DENIED_MAX),
        inner(length(min = 1, max = IDENTITY_LENGTH_MAX), regex(pattern = IDENTITY_PATTERN)),
        extend("x-kubernetes-list-type" = "set")
    )]
    pub may_create: Vec<String>,
}

/// Settings of the token exchange.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
#[serde(rename_all = "camelCase", default)]
pub struct ServiceAccounts {
    /// Allows the exchange without `tls.client`. Tokens and keys are secrets: set this only if a service mesh encrypts the traffic.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub allow_plain_http: bool,
}

/// Which calls the audit log records.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Copy, Debug, PartialEq, Eq)]
pub enum Audit {
    /// No call.
    None,
    /// Token exchanges, refusals and management calls.
    Changes,
    /// Also sends, receives and deletes.
    All,
}

/// An empty block is what a truncated file looks like.
fn some_credentials() -> Rule {
    rule(
        "has(self.keysSecretRef) || has(self.serviceAccounts) || has(self.anonymous)",
        "access has keysSecretRef, serviceAccounts or anonymous; write 'anonymous: false' for generated keys",
    )
}

fn anonymous_stands_alone() -> Rule {
    rule(
        "!has(self.anonymous) || !self.anonymous || \
         !(has(self.keysSecretRef) || has(self.serviceAccounts) || has(self.deny))",
        "anonymous: true lets everybody call, so it excludes keysSecretRef, serviceAccounts and deny",
    )
    .field_path(".anonymous")
}

fn creators_have_tokens() -> Rule {
    rule(
        "!has(self.mayCreate) || has(self.serviceAccounts)",
        "mayCreate needs serviceAccounts; an access key gets mayCreate: true in its entry",
    )
    .field_path(".mayCreate")
}

pub(super) fn tokens_are_encrypted() -> Rule {
    rule(
        "!has(self.access) || !has(self.access.serviceAccounts) || has(self.tls.client) || \
         (has(self.access.serviceAccounts.allowPlainHttp) && self.access.serviceAccounts.allowPlainHttp)",
        "access.serviceAccounts needs tls.client, or allowPlainHttp if a service mesh encrypts the traffic",
    )
    .field_path(".access.serviceAccounts")
}

fn one_source() -> Rule {
    rule("!(has(self.secretRef) && has(self.issuerRef))", "at most one of secretRef and issuerRef")
}

fn names_of_made() -> Rule {
    rule("!(has(self.secretRef) && has(self.dnsNames))", "dnsNames is not for the certificate of secretRef")
}

fn some_name_remains() -> Rule {
    rule(
        "!has(self.omitServiceNames) || !self.omitServiceNames || (has(self.dnsNames) && self.dnsNames.size() > 0)",
        "omitServiceNames needs dnsNames",
    )
}
