//! The names of callers. Errors never repeat their input, which may come from a file of secrets.

use std::fmt;
use std::str::FromStr;

use serde::{Deserialize, Serialize};

use crate::names::is_namespace;

const NAME_CHARS_MAX: usize = 253;

/// One ServiceAccount, as `NAMESPACE/NAME`.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Identity(String);

impl Identity {
    /// `NAMESPACE/NAME`.
    pub fn as_str(&self) -> &str {
        &self.0
    }

    /// The namespace and the name.
    pub fn parts(&self) -> (&str, &str) {
        self.0.split_once('/').expect("an identity is validated when it is parsed")
    }

    /// Whether the text of a [`Subject`] covers this identity.
    pub fn matches(&self, subject: &str) -> bool {
        subject == self.0 || subject.strip_suffix("/*").is_some_and(|namespace| namespace == self.parts().0)
    }
}

impl FromStr for Identity {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let is_name = |name: &str| {
            (1..=NAME_CHARS_MAX).contains(&name.len())
                && name.bytes().all(|byte| matches!(byte, b'a'..=b'z' | b'0'..=b'9' | b'-' | b'.'))
        };
        match text.split_once('/') {
            Some((namespace, name)) if is_namespace(namespace) && is_name(name) => Ok(Self(text.into())),
            _ => Err("a ServiceAccount is written NAMESPACE/NAME in lower case, such as shop/web"),
        }
    }
}

impl fmt::Display for Identity {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

/// Who a grant or a denial is about: `NAMESPACE/NAME`, or `NAMESPACE/*` for all ServiceAccounts of a namespace.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(try_from = "String")]
pub struct Subject(String);

impl Subject {
    /// The subject as it is written.
    pub fn as_str(&self) -> &str {
        &self.0
    }
}

impl TryFrom<String> for Subject {
    type Error = &'static str;

    fn try_from(text: String) -> Result<Self, Self::Error> {
        if text.strip_suffix("/*").is_some_and(is_namespace) || text.parse::<Identity>().is_ok() {
            return Ok(Self(text));
        }
        Err("ServiceAccounts are written NAMESPACE/NAME or NAMESPACE/* in lower case, such as shop/web")
    }
}

impl FromStr for Subject {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        text.to_owned().try_into()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_wildcard_covers_exactly_one_namespace() {
        let web: Identity = "shop/web".parse().unwrap();
        assert!(web.matches("shop/web") && web.matches("shop/*"));
        for other in ["shop/we", "shop/web2", "sho/*", "shop2/*", "shop/w*", "*/*", "*", ""] {
            assert!(!web.matches(other), "{other}");
        }
    }

    #[test]
    fn malformed_names_are_refused() {
        for text in
            ["", "web", "/web", "shop/", "Shop/web", "a/b/c", "*/web", "*/*", "a/b*", "a/b c", "a/b\n"]
        {
            assert!(text.parse::<Identity>().is_err() && text.parse::<Subject>().is_err(), "{text:?}");
        }
        assert!("shop/*".parse::<Identity>().is_err() && "shop/*".parse::<Subject>().is_ok());
    }
}
