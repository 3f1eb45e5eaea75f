//! Who may do what: identities and their grants, the files that configure them, and the calls that explain them.

mod compat;
mod grant;
mod identity;
mod issuer;
pub mod scaler_token;
mod static_key;
mod token_policy;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

#[allow(deprecated)]
pub use compat::{StaticKey, check_static_keys};
pub use grant::{GRANTS_MAX, GRANTS_TAG, Grant, Right};
pub use identity::{Identity, Subject};
pub use issuer::{
    CREATORS_FILE, ISSUER_FILE, ISSUER_KEYS_MAX, Issuer, Jwk, SIGNING_KEY_BYTES, SIGNING_KEY_FILE,
};
pub use static_key::KeyEntry;
pub use token_policy::{CONSOLE_ACCOUNT, FORMER_ISSUERS_MAX, FormerIssuer, TOKEN_POLICY_FILE, TokenPolicy};

/// The response of `GET /api/v1/can-i`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Decision {
    /// Whether the identity has the right.
    pub allowed: bool,
    /// Why, and what to change if it has not.
    pub reason: String,
}

/// The response of `GET /api/v1/access`: what one broker has loaded.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", default)]
pub struct AccessInfo {
    /// Whether everybody may call. Grants are not enforced then.
    pub open: bool,
    /// The number of static access keys.
    pub static_keys: usize,
    /// The issuer whose tokens are exchanged, if any.
    pub issuer: Option<String>,
    /// The audience that those tokens must have.
    pub audience: Option<String>,
    /// The ids of the issuer's usable public keys.
    pub issuer_keys: Vec<String>,
    /// Identities that are refused whatever their grants.
    pub deny: Vec<String>,
}
