//! The bearer token by which an autoscaler asks for the queues of an access key: `ID:MAC`.
//!
//! It travels with each query, maybe without TLS. So it is derived from the secret, and can sign no call.

use hmac::{Hmac, KeyInit, Mac};
use sha2::Sha256;

use super::AccessKey;

/// Begins the text of the MAC. CMQ's signatures are MACs under the same key, but their text begins with the HTTP method.
const PURPOSE: &str = "scaler:";

/// The token of a key.
pub fn of(key: &AccessKey) -> String {
    let keyed = Hmac::new_from_slice(key.secret.as_bytes()).expect("HMAC takes keys of any length");
    format!("{}:{}", key.id, base16ct::lower::encode_string(&mac(keyed, &key.id).finalize().into_bytes()))
}

/// The id of the key that a token claims to be of. None for a ServiceAccount's token, which has no colon.
pub fn key_id(token: &str) -> Option<&str> {
    Some(token.rsplit_once(':')?.0)
}

/// Whether a token is right. `keyed` is a fresh HMAC under the secret of its [`key_id`]. Takes the same time wherever the MACs differ.
pub fn is_valid(token: &str, keyed: Hmac<Sha256>) -> bool {
    let Some((id, hex)) = token.rsplit_once(':') else { return false };
    base16ct::mixed::decode_vec(hex).is_ok_and(|given| mac(keyed, id).verify_slice(&given).is_ok())
}

/// With the id, because two keys may have the same secret.
fn mac(keyed: Hmac<Sha256>, id: &str) -> Hmac<Sha256> {
    keyed.chain_update(PURPOSE).chain_update(id)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// From `printf scaler:team:a | openssl dgst -sha256 -hmac secret`. Bindings store tokens, so the derivation must stay.
    const TOKEN: &str = "team:a:dc6c72d32b1e5afbc07ff8cdd6e9e528bcd08d276d345339eb1e1f6ddda42469";

    #[test]
    fn only_the_whole_token_of_a_key_is_valid() {
        let keyed = |secret: &str| Hmac::new_from_slice(secret.as_bytes()).unwrap();
        assert_eq!(of(&AccessKey { id: "team:a".into(), secret: "secret".into(), namespaces: None }), TOKEN);
        assert_eq!((key_id(TOKEN), key_id("a.b.c")), (Some("team:a"), None));
        assert!(is_valid(TOKEN, keyed("secret")) && !is_valid(TOKEN, keyed("other")));
        let cut = (0..TOKEN.len()).map(|end| TOKEN[..end].to_owned());
        let changed = [format!("{TOKEN}0"), format!("{TOKEN}00"), format!("{TOKEN}é"), format!("x{TOKEN}")];
        for wrong in cut.chain(changed) {
            assert!(!is_valid(&wrong, keyed("secret")), "{wrong}");
        }
    }
}
