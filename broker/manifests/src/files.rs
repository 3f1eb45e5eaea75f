//! Which files a path stands for, and their text.

use std::fs::File;
use std::io::{self, ErrorKind, Read};
use std::path::{Path, PathBuf};

use cmq_base::text;
use xxhash_rust::xxh3::Xxh3;

use super::{FILE_BYTES_MAX, FILES_MAX, ManifestError, Warning, document};

const EXTENSIONS: [&str; 3] = ["yaml", "yml", "json"];

/// What the files said when they were read.
#[derive(Clone, Debug, Default)]
pub struct Texts {
    files: Vec<(PathBuf, String)>,
    skipped: Vec<Warning>,
}

impl Texts {
    /// Reads one file or pipe, which errors call `name`.
    pub fn from_reader(name: &Path, reader: impl Read) -> Result<Self, ManifestError> {
        let path = name.to_owned();
        match text::read(reader, FILE_BYTES_MAX) {
            Ok(text) => Ok(Self::of(name, text)),
            Err(error) if error.kind() == ErrorKind::FileTooLarge => {
                let bytes = path.metadata().map_or(0, |metadata| metadata.len()).max(FILE_BYTES_MAX + 1);
                Err(ManifestError::FileTooLarge { path, bytes })
            }
            Err(source) => Err(ManifestError::Read { path, source }),
        }
    }

    pub(super) fn of(name: &Path, text: String) -> Self {
        Self { files: vec![(name.to_owned(), text)], skipped: Vec::new() }
    }

    pub(super) fn files(&self) -> &[(PathBuf, String)] {
        &self.files
    }

    /// The entries of a directory that were not read, each with the reason.
    pub(super) fn skipped(&self) -> &[Warning] {
        &self.skipped
    }

    /// The paths that were read or skipped.
    pub fn paths(&self) -> impl Iterator<Item = &Path> {
        self.files.iter().map(|(file, _)| file.as_path()).chain(self.skipped.iter().map(Warning::file))
    }

    /// An error if a file is empty, or the directory `path` has no file. It counts only if queues would be removed.
    pub fn empty_error(&self, path: &Path) -> Option<ManifestError> {
        // A program that finds nothing may write `null`, `---` or an empty List. Only a person writes a comment.
        let is_blank =
            |text: &str| !text.contains('#') && document::parse(text).is_ok_and(|all| all.is_empty());
        let blank = self.files.iter().find(|(_, text)| is_blank(text));
        let blank = blank.map(|(file, _)| ManifestError::Blank { path: file.clone() });
        blank.or_else(|| self.files.is_empty().then(|| ManifestError::NoFiles { path: path.to_owned() }))
    }

    /// Tells one state of the files from another.
    pub fn fingerprint(&self) -> u128 {
        let mut hash = Xxh3::new();
        let paths = self.paths().map(|path| path.as_os_str().as_encoded_bytes());
        for part in paths.chain(self.files.iter().map(|(_, text)| text.as_bytes())) {
            hash.update(&part.len().to_le_bytes());
            hash.update(part);
        }
        hash.digest128()
    }
}

impl FromIterator<Self> for Texts {
    fn from_iter<I: IntoIterator<Item = Self>>(parts: I) -> Self {
        let mut all = Self::default();
        for part in parts {
            all.files.extend(part.files);
            all.skipped.extend(part.skipped);
        }
        all
    }
}

/// Reads the files, whatever they say.
///
/// # Errors
/// A file cannot be read or is too large, or there are too many.
pub fn read(path: &Path) -> Result<Texts, ManifestError> {
    let (files, skipped) = list(path)?;
    let read = |path: PathBuf| match File::open(&path) {
        Ok(file) => Texts::from_reader(&path, file),
        Err(source) => Err(ManifestError::Read { path, source }),
    };
    Ok(Texts { skipped, ..files.into_iter().map(read).collect::<Result<_, _>>()? })
}

/// The files to read.
///
/// # Errors
/// The path cannot be looked at, one of them is no regular file, or there are too many.
pub fn files(path: &Path) -> Result<Vec<PathBuf>, ManifestError> {
    list(path).map(|(files, _)| files)
}

fn list(path: &Path) -> Result<(Vec<PathBuf>, Vec<Warning>), ManifestError> {
    let failed = |source| ManifestError::Read { path: path.to_owned(), source };
    if !path.metadata().map_err(failed)?.is_dir() {
        return Ok((vec![path.to_owned()], Vec::new()));
    }
    let (mut files, mut skipped) = (Vec::new(), Vec::new());
    for entry in path.read_dir().map_err(failed)? {
        let file = entry.map_err(failed)?.path();
        let is_hidden = file.file_name().is_none_or(|name| name.as_encoded_bytes().starts_with(b"."));
        let extension = file.extension().unwrap_or_default();
        let has_extension = EXTENSIONS.iter().any(|known| extension.eq_ignore_ascii_case(known));
        let mut skip = |why| skipped.push(Warning::new(&file, format!("{}: skipped: {why}", file.display())));
        match (is_hidden, has_extension) {
            // Such as .git, and ..data of a mounted ConfigMap.
            (true, false) => {}
            (true, true) => skip("hidden files are not read"),
            (false, false) if file.is_dir() => skip("subdirectories are not read"),
            (false, false) => skip("only *.yaml, *.yml and *.json files are read"),
            _ if file.file_stem().is_some_and(|stem| stem == "kustomization") => {
                skip("it is not applied; use the output of `kustomize build` for that");
            }
            // Its queues must not count as removed: a mount may have failed.
            _ if file.metadata().is_ok_and(|metadata| !metadata.is_file()) => {
                let source = io::Error::other("it has the name of a manifest, but is not a regular file");
                return Err(ManifestError::Read { path: file, source });
            }
            _ => files.push(file),
        }
        if files.len() > FILES_MAX {
            return Err(ManifestError::TooManyFiles { path: path.to_owned() });
        }
    }
    files.sort();
    skipped.sort();
    Ok((files, skipped))
}
