//! Finds text in a message, through the encodings that wrap it. No I/O, so it serves a running broker and a backup alike.

mod decode;
mod matcher;

pub use decode::{DECODED_BYTES_MAX, DECODED_DEPTH_MAX, Decoder};
pub use matcher::{Matcher, Verdict};
