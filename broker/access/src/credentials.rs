//! Tells the service whether the key or token with which a redrive was started would still be accepted.

use cmq_cluster::credentials::Credentials;

use crate::Access;

impl Credentials for Access {
    fn key_reaches(&self, id: &str, namespace: &str, identity: Option<&str>) -> bool {
        let Some((keys, _)) = self.keys() else { return true };
        let Some(key) = keys.find(id) else { return false };
        key.scope.as_ref().is_none_or(|scope| match scope.identity() {
            Some(own) => Some(own.as_str()) == identity,
            None => scope.namespaces().iter().any(|own| own == namespace),
        })
    }

    fn has_self_service(&self, namespace: &str) -> bool {
        let Some((keys, _)) = self.keys() else { return false };
        keys.exchange().map(|exchange| exchange.policy()).is_some_and(|policy| {
            policy.self_service
                && policy.self_service_namespaces.as_ref().is_none_or(|all| all.contains(namespace))
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{LENIENT, keys_in};

    #[test]
    fn a_key_reaches_what_the_file_gives_it_now() {
        let keys =
            "[{id: team, secret: s, namespaces: [shop]}, {id: web, secret: s, serviceAccount: shop/web}]";
        let access = Access::signed(keys_in(keys), LENIENT);
        assert!(
            access.key_reaches("team", "shop", None) && access.key_reaches("web", "bank", Some("shop/web"))
        );
        assert!(
            !access.key_reaches("team", "bank", None) && !access.key_reaches("web", "shop", Some("shop/old"))
        );
        assert!(!access.key_reaches("gone", "shop", None));
    }
}
