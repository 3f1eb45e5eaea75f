//! Binding keys, matched by a bit-parallel automaton: backtracking would take exponential time on keys like `#.a.#.a.#`.

use super::{FilterError, check_key};

/// A set of automaton states. Bit `i` means that the first `i` words of the binding key are consumed.
type States = u32;

#[derive(Clone, Debug)]
pub(super) struct BindingKey {
    words: Vec<Box<str>>,
    /// The states whose next word is `#`.
    hashes: States,
}

impl BindingKey {
    pub(super) fn parse(key: &str) -> Result<Self, FilterError> {
        check_key(key)?;
        let mut words: Vec<Box<str>> = key.split('.').map(Into::into).collect();
        // `#.#` equals `#`. Without such runs, `skip_hashes` needs only one step.
        words.dedup_by(|next, previous| &**next == "#" && &**previous == "#");
        let hashes = states_before(&words, |word| word == "#");
        Ok(Self { words, hashes })
    }

    pub(super) fn text(&self) -> String {
        self.words.join(".")
    }

    pub(super) fn matches(&self, routing_key: &str) -> bool {
        let states = routing_key.split('.').fold(self.skip_hashes(1), |states, word| {
            let advancing = states_before(&self.words, |own| own == word || (own == "*" && !word.is_empty()));
            self.skip_hashes(((states & advancing) << 1) | (states & self.hashes))
        });
        states & (1 << self.words.len()) != 0
    }

    /// Adds the states that are reached when a `#` matches no further word.
    fn skip_hashes(&self, states: States) -> States {
        states | ((states & self.hashes) << 1)
    }
}

fn states_before(words: &[Box<str>], is_wanted: impl Fn(&str) -> bool) -> States {
    words.iter().enumerate().filter(|(_, word)| is_wanted(word)).map(|(index, _)| 1 << index).sum()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_star_is_one_word_and_a_hash_any_number() {
        for (key, matching, others) in [
            ("1.*.0", "1.x.0", "1.0 1..0 1.2.3.0"),
            ("1.#.0", "1.0 1.2.3.0", "1 10"),
            ("*.#", "a a.b", ".a"),
            ("#.a.#.b", "a.b x.a.a.b", "b.a a.b.c"),
            ("a#", "a#", "ab"),
        ] {
            let compiled = BindingKey::parse(key).unwrap();
            assert!(matching.split(' ').all(|routing_key| compiled.matches(routing_key)), "{key}");
            assert!(!others.split(' ').any(|routing_key| compiled.matches(routing_key)), "{key}");
        }
        assert!(BindingKey::parse("#").unwrap().matches(""));
        assert!(!BindingKey::parse("*").unwrap().matches(""));
    }

    fn backtrack(key: &[&str], words: &[&str]) -> bool {
        match (key, words) {
            (["#", key @ ..], _) => (0..=words.len()).any(|skipped| backtrack(key, &words[skipped..])),
            (["*", key @ ..], [word, words @ ..]) => !word.is_empty() && backtrack(key, words),
            ([own, key @ ..], [word, words @ ..]) => own == word && backtrack(key, words),
            _ => key.is_empty() && words.is_empty(),
        }
    }

    #[test]
    fn the_automaton_agrees_with_backtracking() {
        let mut random = fastrand::Rng::with_seed(1);
        let mut draw = |words: [&'static str; 4]| -> Vec<&str> {
            (0..random.usize(1..7)).map(|_| words[random.usize(..4)]).collect()
        };
        for _ in 0..10_000 {
            let (key, words) = (draw(["a", "b", "*", "#"]), draw(["a", "b", "", "#"]));
            let matches = BindingKey::parse(&key.join(".")).unwrap().matches(&words.join("."));
            assert_eq!(matches, backtrack(&key, &words), "{key:?} {words:?}");
        }
    }
}
