//! Whether a binding gets a key or the settings for a token. Pure.
//!
//! Programs are set up for one of the two: a pod that mounts no token needs the key, and one that mounts it may need the variables that
//! come with it. So unless `bindingCredentials` says otherwise, a binding stays with what it has for as long as that works.

use cmq_admin::access::AccessKey;
use cmq_crds::queue::BindingCredentials;
use k8s_openapi::api::core::v1::Secret;
use kube::ResourceExt;

use super::content::TOKEN_FILE;
use super::offer::Offer;
use crate::pki::identity::text;
use crate::reason::Reason;
use crate::verdict::{Kind, Verdict};

/// The annotation of a Secret that has [`Credentials::StandIn`].
pub(super) const AWAITS_KEY: &str = "cmq.dev/awaits-key";

/// What a binding has for programs to authenticate with.
pub(super) enum Credentials {
    Key(AccessKey),
    Token,
    /// The token, in place of a key that was revoked. A key takes its place again, because the programs may mount no token.
    StandIn,
    Nothing,
}

impl Credentials {
    pub(super) fn of(secret: &Secret) -> Self {
        match (text(secret, "username"), text(secret, "password"), text(secret, TOKEN_FILE)) {
            (Ok(id), Ok(secret), _) => Self::Key(AccessKey { id, secret, namespaces: None }),
            (.., Ok(_)) if secret.annotations().contains_key(AWAITS_KEY) => Self::StandIn,
            (.., Ok(_)) => Self::Token,
            _ => Self::Nothing,
        }
    }
}

/// The credentials for a binding in `namespace`, and what it lacks. `held` are those of its Secret, if that exists.
///
/// # Errors
/// With why the Secret is not to be written.
pub(super) fn choose(
    offer: &Offer,
    namespace: &str,
    asked: Option<BindingCredentials>,
    held: Option<Credentials>,
) -> Result<(Credentials, Option<Verdict>), Verdict> {
    use Credentials::{Key, Nothing, StandIn, Token};
    let may_use_token = asked.is_none() && offer.takes_tokens;
    if asked == Some(BindingCredentials::ServiceAccount) {
        let detail = format!("Broker {} does not accept ServiceAccount tokens", offer.broker);
        let refusal = Verdict::user_error(Reason::ServiceAccountsOff, detail);
        return if offer.takes_tokens { Ok((Token, None)) } else { Err(refusal) };
    }
    if may_use_token && matches!(held, Some(Token)) {
        return Ok((Token, None));
    }
    let key = if may_use_token && !offer.takes_keys { Ok(None) } else { offer.key_for(namespace) };
    Ok(match (key, held) {
        (Ok(Some(AccessKey { id, secret, .. })), _) => {
            (Key(AccessKey { id: id.clone(), secret: secret.clone(), namespaces: None }), None)
        }
        (Ok(None), Some(Key(_) | StandIn)) if may_use_token => (StandIn, None),
        (Ok(None), _) if may_use_token => (Token, None),
        (Ok(None), _) => {
            let detail = format!(
                "the binding has no access key, because Broker {} has none with namespaces: [{namespace}]",
                offer.broker
            );
            let lack = Verdict { kind: Kind::Settled, ..Verdict::waiting(Reason::BindingWithoutKey, detail) };
            (Nothing, Some(lack))
        }
        // The pods keep their keys too. Their authority may change meanwhile.
        (Err(unknown), Some(held)) => (held, Some(unknown)),
        // A pod waits for a Secret, but would start with one that lacks the key.
        (Err(unknown), None) => return Err(unknown),
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::wakes::Key;

    const HOOK: &str = "{id: hook, secret: s, namespaces: [shop], inbox: true}";
    const TEAM: &str = "{id: team, secret: s, namespaces: [shop]}";

    /// Of a Broker in `platform`.
    fn offer(keys: &str, takes_tokens: bool) -> Offer {
        Offer {
            broker: Key::new("platform", "bus"),
            takes_tokens,
            takes_keys: true,
            keys: Ok(serde_saphyr::from_str(&format!("[{keys}]")).unwrap()),
            adds_keys: false,
            authorities: Ok(None),
        }
    }

    /// Credentials go by the id of their key, or by the name of their variant.
    fn chosen(offer: &Offer, namespace: &str, asked: Option<BindingCredentials>, held: &str) -> String {
        let held = match held {
            "" => None,
            "Token" => Some(Credentials::Token),
            "StandIn" => Some(Credentials::StandIn),
            "Nothing" => Some(Credentials::Nothing),
            id => Some(Credentials::Key(AccessKey { id: id.into(), secret: "s".into(), namespaces: None })),
        };
        let (credentials, lack) = match choose(offer, namespace, asked, held) {
            Ok((Credentials::Key(key), lack)) => (key.id, lack),
            Ok((Credentials::Token, lack)) => ("Token".into(), lack),
            Ok((Credentials::StandIn, lack)) => ("StandIn".into(), lack),
            Ok((Credentials::Nothing, lack)) => ("Nothing".into(), lack),
            Err(verdict) => ("no write".into(), Some(verdict)),
        };
        lack.map_or(credentials.clone(), |lack| format!("{credentials}, {}", lack.reason))
    }

    #[test]
    fn a_binding_stays_with_what_works() {
        for (keys, takes_tokens, held, expected) in [
            (HOOK, true, "Token", "Token"),
            (TEAM, true, "Token", "Token"),
            (TEAM, false, "Token", "team"),
            (TEAM, true, "", "team"),
            (TEAM, true, "old", "team"),
            (HOOK, true, "", "Token"),
            (HOOK, true, "Nothing", "Token"),
            (HOOK, true, "team", "StandIn"),
            (HOOK, true, "StandIn", "StandIn"),
            (TEAM, true, "StandIn", "team"),
            (HOOK, false, "team", "Nothing, BindingWithoutKey"),
        ] {
            assert_eq!(chosen(&offer(keys, takes_tokens), "shop", None, held), expected, "{keys} {held}");
        }
    }

    #[test]
    fn a_binding_awaits_its_key_while_the_broker_takes_only_tokens() {
        let offer = Offer { takes_keys: false, ..offer("", true) };
        for (held, expected) in
            [("team", "StandIn"), ("StandIn", "StandIn"), ("Token", "Token"), ("", "Token")]
        {
            assert_eq!(chosen(&offer, "shop", None, held), expected, "{held}");
        }
    }

    #[test]
    fn the_spec_overrules_what_a_binding_has() {
        use BindingCredentials::{AccessKey, ServiceAccount};
        for (keys, takes_tokens, asked, held, expected) in [
            (TEAM, true, AccessKey, "Token", "team"),
            (HOOK, true, AccessKey, "Token", "Nothing, BindingWithoutKey"),
            (TEAM, true, ServiceAccount, "team", "Token"),
            (TEAM, false, ServiceAccount, "team", "no write, ServiceAccountsOff"),
        ] {
            assert_eq!(chosen(&offer(keys, takes_tokens), "shop", Some(asked), held), expected);
        }
    }

    #[test]
    fn a_binding_waits_for_a_generated_key() {
        let offer = Offer { adds_keys: true, ..offer("{id: all, secret: s}", false) };
        assert_eq!(chosen(&offer, "shop", None, ""), "no write, BindingPending");
        assert_eq!(chosen(&offer, "shop", None, "old"), "old, BindingPending");
    }

    #[test]
    fn no_key_goes_to_a_namespace_that_it_reaches_beyond() {
        let wide = "{id: web, secret: s, serviceAccount: shop/web}, {id: both, secret: s, namespaces: [shop, bank]}, \
                    {id: none, secret: s, namespaces: []}, {id: all, secret: s}";
        let offer = offer(&format!("{HOOK}, {wide}"), false);
        assert_eq!(chosen(&offer, "shop", None, "both"), "Nothing, BindingWithoutKey");
        assert_eq!(chosen(&offer, "platform", None, ""), "all");
    }
}
