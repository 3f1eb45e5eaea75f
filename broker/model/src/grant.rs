//! Grants, as Queues, Topics and tags state them.

use std::fmt;
use std::str::FromStr;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::identity::Subject;

/// The most grants that one Queue or Topic may have.
pub const GRANTS_MAX: usize = 64;
/// The tag by which a program grants rights on a queue or topic that it has created for its namespace.
pub const GRANTS_TAG: &str = "cmq.dev/grants";

/// The rights of a ServiceAccount.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize, JsonSchema)]
#[schemars(!deny_unknown_fields)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Grant {
    /// Name of the ServiceAccount, or `*` for all in the namespace.
    #[schemars(length(min = 1, max = 253), pattern(r"^(\*|[a-z0-9]([-.a-z0-9]*[a-z0-9])?)$"))]
    pub service_account: String,
    /// Namespace of the ServiceAccount. Default: that of this object.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 63), pattern(r"^[a-z0-9]([-a-z0-9]*[a-z0-9])?$"))]
    pub namespace: Option<String>,
    /// What it may do: `view`, `send`, `receive`, `manage`. Each right includes `view`, and no other.
    #[schemars(length(max = 4))]
    pub rights: Vec<Right>,
}

impl Grant {
    /// Parses the value of [`GRANTS_TAG`], such as `web:send billing/worker:receive+manage`.
    ///
    /// # Errors
    /// A grant is malformed, or there are too many.
    pub fn parse_tag(text: &str) -> Result<Vec<Self>, String> {
        let parse = |word: &str| {
            let (subject, rights) =
                word.split_once(':').ok_or("write NAME:RIGHT or NAMESPACE/NAME:RIGHT+RIGHT")?;
            let (namespace, name) =
                subject.split_once('/').map_or((None, subject), |(at, name)| (Some(at), name));
            let rights = rights.split(['+', ',']).map(str::parse).collect::<Result<_, _>>()?;
            let grant = Self { service_account: name.into(), namespace: namespace.map(Into::into), rights };
            grant.subject("own").map(|_| grant)
        };
        if text.split_whitespace().count() > GRANTS_MAX {
            return Err(format!("the tag {GRANTS_TAG} may have {GRANTS_MAX} grants"));
        }
        let invalid =
            |word: &str, rule: &str| format!("the tag {GRANTS_TAG} has the invalid grant {word:.80}: {rule}");
        text.split_whitespace().map(|word| parse(word).map_err(|rule| invalid(word, rule))).collect()
    }

    /// Who gets the rights, if the grant stands in an object of `own_namespace`.
    ///
    /// # Errors
    /// A name is not valid.
    pub fn subject(&self, own_namespace: &str) -> Result<Subject, &'static str> {
        format!("{}/{}", self.namespace.as_deref().unwrap_or(own_namespace), self.service_account).parse()
    }

    /// Whether this grant of a Topic lets another namespace declare Subscriptions.
    pub fn admits_subscriptions_of(&self, namespace: &str) -> bool {
        self.service_account == "*"
            && self.namespace.as_deref() == Some(namespace)
            && self.rights.contains(&Right::Receive)
    }
}

/// What a grant allows.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub enum Right {
    /// List, and read attributes and tags.
    View,
    /// Send to a queue, or publish to a topic.
    Send,
    /// Receive, delete, and change visibility. On a topic, granted to `*`: declare Subscriptions.
    Receive,
    /// Purge, rewind and move messages. On a topic: subscribe and unsubscribe by calls.
    Manage,
}

impl Right {
    /// Every right.
    pub const ALL: [Self; 4] = [Self::View, Self::Send, Self::Receive, Self::Manage];

    /// The name in a grant.
    pub fn name(self) -> &'static str {
        match self {
            Self::View => "view",
            Self::Send => "send",
            Self::Receive => "receive",
            Self::Manage => "manage",
        }
    }
}

impl fmt::Display for Right {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}

impl FromStr for Right {
    type Err = &'static str;

    fn from_str(name: &str) -> Result<Self, Self::Err> {
        Self::ALL
            .into_iter()
            .find(|right| right.name() == name)
            .ok_or("a right is view, send, receive or manage")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_tag_is_read_whole_or_refused() {
        let grants = Grant::parse_tag(" web:send  billing/*:receive+manage").unwrap();
        let read = grants.iter().map(|it| (it.subject("shop").unwrap(), &it.rights[..]));
        let expected = [("shop/web", &[Right::Send][..]), ("billing/*", &[Right::Receive, Right::Manage])];
        assert!(read.eq(expected.map(|(subject, rights)| (subject.parse().unwrap(), rights))), "{grants:?}");
        assert_eq!(Grant::parse_tag(""), Ok(Vec::new()));
        for text in
            ["web", "web:", "web:all", ":send", "Web:send", "*/web:send", "a/b/c:send", "a:send,b:send"]
        {
            assert!(
                Grant::parse_tag(&format!("web:send {text}")).is_err_and(|it| it.contains(text)),
                "{text}"
            );
        }
        assert!(Grant::parse_tag(&"web:send ".repeat(GRANTS_MAX + 1)).is_err());
    }
}
