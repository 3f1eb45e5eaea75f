//! Tells a changed file of access keys from one that is only half written.
//!
//! A list in YAML is valid wherever it is cut, and a key without its last lines is a plain one. So a change is judged by the keys that the
//! broker has had.

use std::collections::HashMap;
use std::sync::Arc;

use cmq_admin::access::ACCESS_KEYS_MAX;

use crate::limited_keys::{LimitedKeys, Limits};
use crate::{Key, Keys};

/// Keys at most that a reload is compared with, also removed ones.
///
/// Beyond it: the broker forgets the removed keys.
const KNOWN_KEYS_MAX: usize = 2 * ACCESS_KEYS_MAX;

/// The keys that were in force, by id. Removed ones stay, because a slow writer may stop before a key, and then within it.
#[derive(Debug, Default)]
pub(crate) struct KnownKeys(HashMap<String, Arc<Key>>);

impl KnownKeys {
    /// Takes note of the keys that are in force now.
    pub(crate) fn remember(&mut self, keys: &Keys) {
        if self.0.len() + keys.all().filter(|key| !self.0.contains_key(key.id())).count() > KNOWN_KEYS_MAX {
            self.0.clear();
        }
        for new in keys.all() {
            // A part of a key must not take the place of the whole, with which the next part is compared.
            if !self.0.get(new.id()).is_some_and(|old| is_part_of(old, new)) {
                self.0.insert(new.id().to_owned(), new.clone());
            }
        }
    }

    pub(crate) fn limited(&self) -> LimitedKeys {
        LimitedKeys::among(self.0.values().map(Arc::as_ref))
    }

    /// Checks the `keys` that were read from `text`.
    ///
    /// # Errors
    /// Why the text may be half written, and what to do if it is not. It shows no secret.
    pub(crate) fn check(&self, keys: &Keys, text: &str) -> Result<(), String> {
        let text = text.trim_end_matches(' ');
        for new in keys.all() {
            let old = self.0.get(new.id());
            old.map_or(Ok(()), |old| Limits::of(old).check(new))?;
            let is_cut = match old {
                Some(old) => ends_within_value(text, old, new),
                None => text.ends_with(new.id()) && self.0.values().any(|old| has_longer_id(old, new)),
            };
            if is_cut {
                return Err(
                    "the last value is only the beginning of its old one, as in a half-written file; if you mean that, end the \
                     file with a line break"
                        .into(),
                );
            }
        }
        Ok(())
    }
}

/// The beginning of a secret is easy to guess, and that of a name may be another team's.
fn ends_within_value(text: &str, old: &Key, new: &Key) -> bool {
    values(new)
        .filter(|new| text.ends_with(new))
        .any(|new| values(old).any(|old| old.starts_with(new)) && values(old).all(|old| old != new))
}

fn is_part_of(old: &Key, new: &Key) -> bool {
    Limits::of(new).check(old).is_ok() && values(new).all(|new| values(old).any(|old| old == new))
}

fn has_longer_id(old: &Key, new: &Key) -> bool {
    old.id().starts_with(new.id()) && old.secret.text() == new.secret.text()
}

fn values(key: &Key) -> impl Iterator<Item = &str> {
    let namespaces = key.scope.iter().flat_map(|scope| scope.namespaces()).map(String::as_str);
    namespaces.chain(key.identity().map(|identity| identity.as_str())).chain([key.secret.text()])
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{file, keys_in};

    const FILE: &str = "\
- id: admin
  secret: the first secret
- id: shop
  secret: second
  namespaces:
    - shop-test
    - bank-test
- secret: third
  id: web
  serviceAccount: shop/web-reader
- id: hook
  secret: fourth
  namespaces: [shop]
  inbox: true
- {id: ci, secret: fifth, namespaces: [shop], mayCreate: true}
";

    fn knowing(text: &str) -> KnownKeys {
        let mut known = KnownKeys::default();
        known.remember(&keys_in(text));
        known
    }

    fn check(known: &KnownKeys, text: &str) -> Result<(), String> {
        known.check(&keys_in(text), text)
    }

    #[test]
    fn no_part_of_a_file_allows_more_than_the_whole() {
        let (whole, mut known, mut taken) = (keys_in(FILE), knowing(FILE), 0);
        for text in (0..=FILE.len()).map(|end| &FILE[..end]) {
            let Ok(keys) = file::parse("keys.yaml".as_ref(), text) else { continue };
            if known.check(&keys, text).is_err() {
                continue;
            }
            for key in keys.all() {
                let meant = whole.all().find(|meant| meant.id() == key.id()).expect(text);
                assert!(values(key).all(|value| values(meant).any(|meant| meant == value)), "{text}");
                assert_eq!(key.scope.is_some(), meant.scope.is_some(), "{text}");
                assert_eq!(key.is_for_inbox(), meant.is_for_inbox(), "{text}");
            }
            known.remember(&keys);
            taken = keys.count();
        }
        assert_eq!(taken, whole.count());
    }

    #[test]
    fn a_refusal_names_the_key_and_the_remedy() {
        let known = knowing(FILE);
        for (text, reason) in [
            ("- {id: shop, secret: hidden}", "the key shop has lost its namespaces"),
            ("- {id: web, secret: hidden}", "the key web has lost its serviceAccount"),
            ("- {id: hook, secret: hidden, namespaces: [shop]}", "the key hook has lost its inbox"),
            ("- id: admin\n  secret: the first", "end the file with a line break"),
        ] {
            let refusal = check(&known, text).unwrap_err();
            assert!(refusal.contains(reason), "{refusal}");
            assert!(!refusal.contains("hidden") && !refusal.contains("first"), "{refusal}");
        }
    }

    #[test]
    fn keys_come_go_and_change_their_rights() {
        let known = knowing(FILE);
        for text in [
            "[]",
            FILE.trim_end(),
            &format!("{FILE}- id: admin-2\n  secret: sixth"),
            "- id: admin\n  secret: another",
            "- {id: admin, secret: s, namespaces: [shop]}",
            "- {id: shop, secret: second, namespaces: [shop-test, bank-test, depot]}",
            "- id: shop\n  secret: second\n  namespaces:\n    - shop-test",
            "- id: shop\n  secret: second\n  namespaces:\n    - shop\n",
            "- {id: shop, secret: second, serviceAccount: shop/web}",
            "- {id: ci, secret: fifth, namespaces: [shop]}",
        ] {
            assert_eq!(check(&known, text), Ok(()), "{text}");
        }
    }

    #[test]
    fn only_removed_keys_are_forgotten() {
        let mut known = KnownKeys::default();
        for round in 0..3 {
            let keys = (0..ACCESS_KEYS_MAX).map(|nth| Key::new(&format!("{round}-{nth}"), "s", None));
            known.remember(&Keys::new(keys, 0));
            assert!(known.0.len() <= KNOWN_KEYS_MAX && known.0.contains_key(&format!("{round}-0")));
        }
    }
}
