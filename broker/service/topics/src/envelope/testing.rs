//! Signing keys for tests.

#![allow(clippy::unwrap_used, reason = "in a test a failure may panic")]

use std::path::Path;
use std::process::Command;

use crate::envelope::key::KeyFiles;

pub fn generate(dir: &Path, name: &str, algorithm: &str) -> KeyFiles {
    openssl(
        dir,
        &format!("req -x509 -newkey {algorithm} -nodes -subj /CN=sns -keyout {name}.key -out {name}.crt"),
    );
    KeyFiles { key: dir.join(format!("{name}.key")), certificates: dir.join(format!("{name}.crt")) }
}

pub(super) fn openssl(dir: &Path, arguments: &str) {
    let output =
        Command::new("openssl").args(arguments.split(' ')).current_dir(dir).output().expect("openssl runs");
    assert!(output.status.success(), "{output:?}");
}
