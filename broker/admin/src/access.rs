//! Who may do what: identities and their grants, the files that configure them, and the calls that explain them.

mod issuer;
mod keys;
pub mod scaler_token;
mod token_policy;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

pub use cmq_model::grant::{GRANTS_MAX, GRANTS_TAG, Grant, Right};
pub use cmq_model::identity::{Identity, Subject};
pub use issuer::{
    CREATORS_FILE, ISSUER_FILE, ISSUER_KEYS_MAX, Issuer, Jwk, SIGNING_KEY_BYTES, SIGNING_KEY_FILE,
};
pub use keys::{ACCESS_KEYS_MAX, AccessKey, KeyEntry};
pub use token_policy::{CONSOLE_ACCOUNT, FORMER_ISSUERS_MAX, FormerIssuer, TOKEN_POLICY_FILE, TokenPolicy};

/// The response of `GET /api/v1/can-i`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Decision {
    /// Whether the identity has the right.
    pub allowed: bool,
    /// Why, and what to change if it has not.
    pub reason: String,
}

/// What one broker has loaded.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct AccessInfo {
    /// Whether everybody may call. Grants are not enforced then.
    #[serde(default)]
    pub open: bool,
    /// The number of static access keys.
    #[serde(default)]
    pub static_keys: usize,
    /// The issuer whose tokens are exchanged, if any.
    #[serde(default)]
    pub issuer: Option<String>,
    /// The audience that those tokens must have.
    #[serde(default)]
    pub audience: Option<String>,
    /// The ids of the issuer's usable public keys.
    #[serde(default)]
    pub issuer_keys: Vec<String>,
    /// Identities that are refused whatever their grants.
    #[serde(default)]
    pub deny: Vec<String>,
    /// The ids of the issuer's public keys whose tokens cannot be verified.
    pub unusable_issuer_keys: Vec<String>,
    /// Earlier names of the issuer.
    pub former_issuers: Vec<FormerIssuer>,
    /// Whether teams may use the console with a token.
    pub self_service: bool,
    /// The ServiceAccounts that may create queues and topics with a token.
    pub may_create: Vec<String>,
}
