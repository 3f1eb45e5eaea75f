//! The type of a fuzz target, and what the targets of several layers share.

pub mod engine;

pub use engine::{catalogue_commands, sends};

/// A parser under test.
#[derive(Clone, Copy, Debug)]
pub struct Target {
    /// Name of the fuzz target and of its corpus.
    pub name: &'static str,
    /// Reads the bytes; panics on a bug.
    pub run: fn(&[u8]),
    /// Right inputs, from which to start.
    pub seeds: fn() -> Vec<Vec<u8>>,
}

pub fn texts_as_seeds(texts: &[&str]) -> Vec<Vec<u8>> {
    texts.iter().map(|text| text.as_bytes().to_vec()).collect()
}

/// The lines of an input that holds several texts: all but the last end with a line feed, the last one is the rest.
pub fn texts<const N: usize>(input: &[u8]) -> [&[u8]; N] {
    let mut rest = input;
    std::array::from_fn(|at| {
        let end = rest.iter().position(|byte| *byte == b'\n').filter(|_| at + 1 < N);
        let (text, left) = end.map_or((rest, &[][..]), |end| (&rest[..end], &rest[end + 1..]));
        rest = left;
        text
    })
}
