//! What users give to a command, in the encodings that their tools write: UTF-8 or UTF-16, with a byte order mark or without.

use std::fs::File;
use std::io::stdin;
use std::path::Path;

use anyhow::{Context, Result};
use cmq_base::text;

/// The limit of the request that carries manifests. No other file is larger.
const FILE_BYTES_MAX: u64 = 16 << 20;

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
