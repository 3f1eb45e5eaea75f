//! Bodies that can be made again from their number, so that the ledger need not keep them.

/// Makes the bodies of one queue. Every body is unique, and one of another queue or run is told apart.
#[derive(Clone, Debug)]
pub(super) struct Bodies {
    seed: u64,
}

/// What a body that was received is.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Body {
    /// As it was sent, by the number of its message.
    Whole(u64),
    /// Not as it was sent.
    Corrupt(u64),
    /// None of this queue.
    Foreign,
}

/// What forms and JSON must escape, text of two, three and four bytes a character, and plain letters.
const FILLING: &[&str] = &[
    "a", "b", "Z", "7", " ", "&", "=", "+", "%", "%41", "\"", "\\", "\n", "\t", "<", "é", "你", "🦀", "@",
    "\u{1}",
];

impl Bodies {
    pub(super) fn new(seed: u64) -> Bodies {
        Bodies { seed }
    }

    /// The body of a message: the queue's seed, the message's number, the size asked for, and a filling up to it.
    pub(super) fn body(&self, number: u64, bytes: usize) -> String {
        let mut body = format!("{:016x}:{number}:{bytes}:", self.seed);
        let mut random = fastrand::Rng::with_seed(self.seed.rotate_left(32) ^ number);
        while body.len() < bytes {
            body.push_str(FILLING[random.usize(0..FILLING.len())]);
        }
        body
    }

    pub(super) fn read(&self, body: &str) -> Body {
        let mut head = body.splitn(4, ':');
        if head.next() != Some(&format!("{:016x}", self.seed)) {
            return Body::Foreign;
        }
        let Some(number) = head.next().and_then(|number| number.parse().ok()) else { return Body::Foreign };
        let bytes = head.next().and_then(|bytes| bytes.parse::<usize>().ok());
        // A size that was bent must not fill the memory.
        let is_whole = bytes.is_some_and(|bytes| bytes <= body.len() && self.body(number, bytes) == body);
        if is_whole { Body::Whole(number) } else { Body::Corrupt(number) }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn bodies_are_made_again_and_told_apart() {
        let bodies = Bodies::new(3);
        for number in 0..200 {
            let body = bodies.body(number, 2000);
            assert!((2000..2010).contains(&body.len()));
            assert_eq!(bodies.read(&body), Body::Whole(number));
            assert_eq!(bodies.read(&body.chars().take(100).collect::<String>()), Body::Corrupt(number));
            assert_eq!(bodies.read(&format!("{body}x")), Body::Corrupt(number));
            assert_eq!(Bodies::new(4).read(&body), Body::Foreign);
        }
        assert_eq!(bodies.body(7, 0), bodies.body(7, 0));
        assert_eq!(bodies.read(&bodies.body(7, 0)), Body::Whole(7));
        assert_eq!(bodies.read("hello"), Body::Foreign);
    }
}
