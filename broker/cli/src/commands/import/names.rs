//! Kubernetes names for SQS and SNS resources, whose own names may have capitals and underscores.

use std::collections::HashSet;

/// Leaves room for a number and `.fifo` within a DNS label's 63 characters.
const STEM_LENGTH_MAX: usize = 52;

/// The names that objects of one kind have taken.
#[derive(Default)]
pub(super) struct Names(HashSet<String>);

impl Names {
    /// A valid, unused name that resembles `wanted`.
    pub(super) fn take(&mut self, wanted: &str) -> String {
        let (stem, suffix) = wanted.strip_suffix(".fifo").map_or((wanted, ""), |stem| (stem, ".fifo"));
        let words =
            stem.split(|character: char| !character.is_ascii_alphanumeric()).filter(|word| !word.is_empty());
        let mut stem = Vec::from_iter(words).join("-").to_ascii_lowercase();
        stem.truncate(STEM_LENGTH_MAX);
        let stem = if stem.is_empty() { "unnamed" } else { stem.trim_end_matches('-') };
        let (mut name, mut number) = (format!("{stem}{suffix}"), 1);
        while !self.0.insert(name.clone()) {
            number += 1;
            name = format!("{stem}-{number}{suffix}");
        }
        name
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_are_valid_and_distinct() {
        let mut names = Names::default();
        let taken = ["a-b", "A_b", "a-b-2", "_A__b_.fifo", "__"].map(|name| names.take(name));
        assert_eq!(taken, ["a-b", "a-b-2", "a-b-2-2", "a-b.fifo", "unnamed"]);
        assert_eq!(names.take(&"abc_".repeat(20)), ["abc"; 13].join("-"));
    }
}
