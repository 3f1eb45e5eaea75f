//! The optional file in the directory of `--identity`. It is apart from the issuer's, in which brokers of 0.2.0 refuse new fields.

use std::collections::BTreeSet;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// The file that holds a [`TokenPolicy`].
pub const TOKEN_POLICY_FILE: &str = "tokens.yaml";
/// The ServiceAccount that acts for its whole namespace in the admin API.
pub const CONSOLE_ACCOUNT: &str = "cmq-console";
/// The most former names that an issuer may have.
pub const FORMER_ISSUERS_MAX: usize = 8;
/// The longest token, and a temporary key from its last moment.
const FORMER_ISSUER_SECONDS: u64 = 25 * 3_600;

/// What a broker accepts tokens for, beyond exchanging those of the current issuer.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, rename_all = "camelCase", default)]
pub struct TokenPolicy {
    /// Earlier names of the issuer. Their tokens still need one of its current keys.
    pub former_issuers: Vec<FormerIssuer>,
    /// Whether the console accepts tokens of [`CONSOLE_ACCOUNT`].
    pub self_service: bool,
    /// The namespaces that have self-service; all if absent. Calls on the client port do not depend on it.
    pub self_service_namespaces: Option<BTreeSet<String>>,
}

/// A name that the issuer had.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct FormerIssuer {
    /// The claim `iss` of its tokens.
    pub issuer: String,
    /// The Unix second from which its tokens and their temporary keys are refused.
    pub until: u64,
}

impl TokenPolicy {
    /// Keeps the `previous` name of the issuer for as long as its tokens can be in use, and drops names whose time is over.
    pub fn follow_issuer(&mut self, previous: &str, current: &str, now_s: u64) {
        let former = &mut self.former_issuers;
        former.retain(|it| now_s < it.until && it.issuer != previous && it.issuer != current);
        if previous != current {
            former.insert(0, FormerIssuer { issuer: previous.into(), until: now_s + FORMER_ISSUER_SECONDS });
        }
        former.truncate(FORMER_ISSUERS_MAX);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_former_name_outlasts_its_tokens_and_no_more() {
        let mut policy = TokenPolicy::default();
        for (previous, current, now_s, former) in [
            ("a", "b", 0, "a"),
            ("b", "a", 1, "b"),
            ("a", "c", 2, "ab"),
            ("c", "c", 90_001, "a"),
            ("c", "c", 90_002, ""),
        ] {
            policy.follow_issuer(previous, current, now_s);
            assert_eq!(String::from_iter(policy.former_issuers.iter().map(|it| &*it.issuer)), former);
        }
    }
}
