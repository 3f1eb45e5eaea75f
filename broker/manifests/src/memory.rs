//! The memory that manifests take while they are read and planned, for a caller who has a budget.

use std::collections::HashMap;

use cmq_admin::topics::{DeclaredSubscription, HttpTarget, Target};
use cmq_base::text::yaml;
use serde_saphyr::granit_parser::{Event, Parser};

use super::{DEPTH_MAX, Manifests, Texts};

/// Memory for a key or value: its node, and its part of the object, the declaration and the plan.
const PER_NODE: usize = 256;
/// Copies of a text: in its node, in the declaration, and in the plan.
const TEXT_COPIES: usize = 3;

impl Texts {
    /// The memory that [`parse`](crate::parse) and a plan need, with all aliases expanded. It builds nothing, and stops counting
    /// beyond `bytes_max`.
    pub fn memory_bytes(&self, bytes_max: usize) -> usize {
        self.files().iter().fold(0, |bytes, (_, text)| add_file(bytes, text, bytes_max))
    }
}

impl Manifests {
    /// The memory that [`Texts::memory_bytes`] cannot foresee: each Subscription and source has its own copy of the Secrets that it names.
    pub fn credentials_memory_bytes(&self) -> usize {
        let of = |subscription: &DeclaredSubscription| match &subscription.target {
            Target::Http(http) => credentials_bytes(http),
            Target::Queue(_) => 0,
        };
        let of_subscriptions: usize = self.topic_objects.subscriptions.iter().map(of).sum();
        TEXT_COPIES * (of_subscriptions + self.sources.credentials_bytes)
    }
}

pub(super) fn credentials_bytes(http: &HttpTarget) -> usize {
    let secrets = [&http.authorization, &http.signing_secret].into_iter().flatten().map(|secret| &secret.0);
    secrets.chain(&http.ca).map(String::len).sum()
}

/// Counts up to the first error, where the parser stops too.
fn add_file(mut bytes: usize, text: &str, bytes_max: usize) -> usize {
    let text = yaml::join_json_stream(text);
    // The open lists and objects, each with its anchor and the count before it. The anchor 0 stands for none.
    let (mut open, mut anchored) = (Vec::new(), HashMap::new());
    for (event, _) in Parser::new_from_str(text.trim_start_matches('\u{feff}')).map_while(Result::ok) {
        if bytes > bytes_max || open.len() > DEPTH_MAX {
            break;
        }
        match event {
            Event::Scalar(value, _, anchor, _) => {
                let size = PER_NODE + TEXT_COPIES * value.len();
                anchored.insert(anchor, size);
                bytes += size;
            }
            Event::SequenceStart(_, anchor, _) | Event::MappingStart(_, anchor, _) => {
                open.push((anchor, bytes));
                bytes += PER_NODE;
            }
            Event::SequenceEnd | Event::MappingEnd => {
                anchored.extend(open.pop().map(|(anchor, before)| (anchor, bytes - before)));
            }
            Event::Alias(anchor) => bytes += anchored.get(&anchor).copied().unwrap_or(PER_NODE),
            _ => {}
        }
    }
    bytes
}

#[cfg(test)]
mod tests {
    use super::*;

    fn bytes(text: &str) -> usize {
        Texts::of("a.yaml".as_ref(), text.into()).memory_bytes(1 << 20)
    }

    #[test]
    fn an_alias_costs_what_it_stands_for() {
        assert_eq!(bytes("- &a [x, &b yz]\n- *a\n- *b"), bytes("- [x, yz]\n- [x, yz]\n- yz"));
        assert_eq!(bytes("[x, yz]"), 3 * PER_NODE + 3 * TEXT_COPIES);
    }

    #[test]
    fn every_object_of_a_json_stream_counts() {
        assert_eq!(bytes("{}\n{}\n{}"), 4 * PER_NODE);
    }

    #[test]
    fn the_count_ends_soon_after_its_limit() {
        let double = |level: usize| format!("- &a{} [*a{level}, *a{level}]\n", level + 1);
        let laughs = format!("- &a0 x\n{}", String::from_iter((0..100).map(double)));
        assert!((1 << 20..2 << 20).contains(&bytes(&laughs)));
    }
}
