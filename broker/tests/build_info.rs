//! A build with test features says so, and no other does.

use std::process::Command;

use cmq_harness::process::Program;

const BROKER: &str = env!("CARGO_BIN_EXE_cmq-broker");

#[tokio::test]
async fn a_test_build_says_so_in_its_version_and_its_log() {
    let is_test_build = cfg!(any(feature = "test-faults", feature = "fuzzing"));
    let version = String::from_utf8(Command::new(BROKER).arg("--version").output().unwrap().stdout).unwrap();
    assert!(version.starts_with(concat!("cmq-broker ", env!("CARGO_PKG_VERSION"))), "{version}");
    assert_eq!(version.contains("test build"), is_test_build);

    let dir = tempfile::tempdir().unwrap();
    let log = dir.path().join("log");
    Program::new(BROKER).start(&dir.path().join("data"), &log).await.unwrap().kill();
    assert_eq!(std::fs::read_to_string(log).unwrap().contains("test build"), is_test_build);
}
