//! What users give to a command: files, standard input and variables.

mod lines;
mod pieces;

use std::fs::File;
use std::io::{Read, stdin};
use std::path::Path;

use anyhow::{Context, Result, ensure};
use cmq_base::text;

pub(crate) use lines::Lines;
pub(crate) use pieces::Pieces;

/// The limit of the request that carries manifests. No other file is larger.
const FILE_BYTES_MAX: u64 = 16 << 20;
const NOT_TEXT: &str = "a body must be text; save the file as UTF-8, or pipe binary data through `base64`";

/// The text of a file, or of standard input for `-`. An error names the file.
pub(crate) fn text(path: &Path) -> Result<String> {
    let text = if path == "-" {
        text::read(stdin(), FILE_BYTES_MAX)
    } else {
        File::open(path).and_then(|file| text::read(file, FILE_BYTES_MAX))
    };
    text.with_context(|| format!("cannot read {}", name(path)))
}

/// What messages call the file.
pub(crate) fn name(path: &Path) -> String {
    if path == "-" { "standard input".into() } else { path.display().to_string() }
}

/// The body of one message. UTF-8 stays byte for byte. UTF-16, which no consumer could receive, is converted if it has a byte order mark.
pub(crate) fn body(from: impl Read, bytes_max: usize) -> Result<String> {
    // More than so many bytes of text take in UTF-16, with a byte order mark.
    let (mut bytes, mut reader) = (Vec::new(), from.take(2 * (bytes_max as u64 + 4)));
    reader.read_to_end(&mut bytes).context("cannot read standard input")?;
    ensure!(reader.limit() > 0, "a message has at most {bytes_max} bytes");
    String::from_utf8(bytes).or_else(|error| text::decode(error.as_bytes())).ok().context(NOT_TEXT)
}

/// An environment variable that is not empty. One that was set from a Windows file ends in a carriage return.
pub(crate) fn variable(name: &str) -> Option<String> {
    let value = std::env::var(name).ok()?;
    Some(value.trim().to_owned()).filter(|value| !value.is_empty())
}
