//! Kubernetes names for SQS and SNS resources. A name depends only on what the object stands for, so every import gives the same one.
//!
//! A name that is valid and unambiguous stays as it is. Any other gets `--` and a hash; no plain name has `--`.

use std::collections::{HashMap, HashSet};

use http::Uri;
use sha2::{Digest, Sha256};

/// The longest name that release 0.2 left unchanged.
const PLAIN_LENGTH_MAX: usize = 52;
/// Leaves room for the hash within a DNS label's 63 characters.
const STEM_LENGTH_MAX: usize = 49;
const HASH_BYTES: usize = 6;

/// What an object stands for, by the names that clients use.
#[derive(Clone, PartialEq, Eq, Hash)]
pub(super) enum Identity {
    Queue(String),
    Topic(String),
    /// `target` is the name of a queue, or a URL. `arn` is empty unless the topic has the same target twice, which SNS does not allow.
    Subscription {
        topic: String,
        target: String,
        arn: String,
    },
}

impl Identity {
    pub(super) fn kind(&self) -> &'static str {
        match self {
            Self::Queue(_) => "Queue",
            Self::Topic(_) => "Topic",
            Self::Subscription { .. } => "Subscription",
        }
    }

    fn plain_name(&self) -> Option<String> {
        let is_plain = |name: &str| slug(name, PLAIN_LENGTH_MAX) == name;
        match self {
            Self::Queue(name) | Self::Topic(name) => {
                is_plain(name.strip_suffix(".fifo").unwrap_or(name)).then(|| name.clone())
            }
            Self::Subscription { topic, target, arn } => {
                let name = format!("{topic}-to-{target}");
                let is_unambiguous =
                    arn.is_empty() && name.split('-').filter(|word| *word == "to").count() == 1;
                (is_unambiguous && is_plain(&name)).then_some(name)
            }
        }
    }

    fn hashed_name(&self) -> String {
        let (stem, key) = match self {
            Self::Queue(name) | Self::Topic(name) => (name.clone(), name.clone()),
            Self::Subscription { topic, target, arn } => {
                (format!("{topic}-to-{}", short_target(target)), format!("{topic}\n{target}\n{arn}"))
            }
        };
        format!(
            "{}--{}",
            slug(&stem, STEM_LENGTH_MAX),
            base16ct::lower::encode_string(&Sha256::digest(key)[..HASH_BYTES])
        )
    }
}

/// The name of a queue, or the host of a URL, whose other parts may be secret.
pub(super) fn short_target(target: &str) -> String {
    target.parse::<Uri>().ok().and_then(|url| url.host().map(String::from)).unwrap_or_default()
}

fn slug(text: &str, length_max: usize) -> String {
    let words =
        text.split(|character: char| !character.is_ascii_alphanumeric()).filter(|word| !word.is_empty());
    let mut slug = Vec::from_iter(words).join("-").to_ascii_lowercase();
    slug.truncate(length_max);
    if slug.is_empty() { "unnamed" } else { slug.trim_end_matches('-') }.into()
}

/// Names objects, with regard to those that already have a name.
#[derive(Default)]
pub(super) struct Names {
    kept: HashMap<Identity, String>,
    /// Kind and name of each existing object.
    taken: HashSet<(&'static str, String)>,
}

impl Names {
    /// Gives `name` to this identity, and to no other, even if it is gone at the source.
    pub(super) fn keep(&mut self, identity: Identity, name: &str) {
        if self.taken.insert((identity.kind(), name.into())) {
            self.kept.entry(identity).or_insert_with(|| name.into());
        }
    }

    pub(super) fn of(&self, identity: &Identity) -> String {
        let plain =
            || identity.plain_name().filter(|name| !self.taken.contains(&(identity.kind(), name.clone())));
        self.kept.get(identity).cloned().or_else(plain).unwrap_or_else(|| identity.hashed_name())
    }
}
