//! What can be wrong with manifests.

use std::fmt;
use std::path::{Path, PathBuf};

use cmq_base::text::escape;

use super::{FILE_BYTES_MAX, FILES_MAX, PROBLEMS_MAX};

/// Problems that the text of an error lists; the rest is counted.
const LISTED_MAX: usize = 50;

/// Why manifests were not taken.
#[derive(Debug, thiserror::Error)]
pub enum ManifestError {
    /// A file or directory cannot be read.
    #[error("{}: {source}", escape(path.display()))]
    Read {
        /// The file or directory.
        path: PathBuf,
        /// What the system said.
        source: std::io::Error,
    },
    /// A file is larger than any sensible manifest.
    #[error("{}: is too large; allowed: at most {FILE_BYTES_MAX} bytes", escape(path.display()))]
    FileTooLarge {
        /// The file.
        path: PathBuf,
        /// Its size; of a pipe, as much as was read.
        bytes: u64,
    },
    /// A directory holds more files than any sensible set of manifests.
    #[error("{}: has too many files; allowed: at most {FILES_MAX}", escape(path.display()))]
    TooManyFiles {
        /// The directory.
        path: PathBuf,
    },
    /// A directory without a manifest, though queues of it exist: it may be a volume that is not mounted.
    #[error(
        "{}: holds no *.yaml, *.yml or *.json file, and queues were declared here before; allowed: a file with only a \
         comment, to declare none", escape(path.display())
    )]
    NoFiles {
        /// The directory.
        path: PathBuf,
    },
    /// A file without a document or a comment, while queues would go: a program that writes it may have failed.
    #[error("{}: is empty, and queues would be removed; allowed: a file with only a comment, to declare none", escape(path.display()))]
    Blank {
        /// The file.
        path: PathBuf,
    },
    /// Everything that is wrong in the files, in their order.
    #[error("{}", list(.0))]
    Invalid(Vec<Problem>),
}

/// One thing that is wrong in a file.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Problem {
    /// The file.
    pub file: PathBuf,
    /// The line, from 1.
    pub line: u64,
    /// The field, as `spec.deadLetter.queueRef.name`.
    pub field: String,
    /// What is wrong.
    pub problem: String,
    /// What is allowed instead.
    pub allowed: String,
}

impl fmt::Display for Problem {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { file, line, field, problem, allowed } = self;
        f.write_str(&escape(format_args!(
            "{}:{line}: {field}: {problem}; allowed: {allowed}",
            file.display()
        )))
    }
}

/// Something in the files that is no error, but may not do what its author expects.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Warning {
    file: PathBuf,
    text: String,
}

impl Warning {
    pub(super) fn new(file: &Path, text: String) -> Self {
        Self { file: file.to_owned(), text }
    }

    /// The file or directory that it is about.
    pub fn file(&self) -> &Path {
        &self.file
    }
}

impl fmt::Display for Warning {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&escape(&self.text))
    }
}

/// One problem a line.
fn list(problems: &[Problem]) -> String {
    let mut lines: Vec<String> = problems.iter().take(LISTED_MAX).map(Problem::to_string).collect();
    if problems.len() > LISTED_MAX {
        let bound = if problems.len() >= PROBLEMS_MAX { "at least " } else { "" };
        lines.push(format!("and {bound}{} more", problems.len() - LISTED_MAX));
    }
    lines.join("\n")
}
