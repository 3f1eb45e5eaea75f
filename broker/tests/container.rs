//! The broker as the container image runs it. `e2e/containers` tests the image itself.

use std::fs;
use std::os::unix::fs::{MetadataExt, symlink};
use std::path::Path;
use std::process::Command;

use cmq_harness::cmq::Client;
use cmq_harness::process::{Program, Server};
use tempfile::TempDir;

const BROKER: &str = env!("CARGO_BIN_EXE_cmq-broker");

/// A directory of the root file system, which in a container is no volume.
fn off_volume() -> TempDir {
    let device = |dir: &Path| fs::metadata(dir).unwrap().dev();
    let dirs = ["/var/tmp", "/tmp", env!("CARGO_TARGET_TMPDIR")].map(tempfile::tempdir_in);
    let mut dirs = dirs.into_iter().flatten();
    dirs.find(|dir| device(dir.path()) == device("/".as_ref())).expect("a temporary directory below no mount")
}

fn in_image(dir: &Path, flags: &[&str]) -> Command {
    let mut command = Program::new(BROKER).with(flags).command(dir);
    command.env("CMQ_IN_CONTAINER", "true");
    command
}

/// Starts a broker, and returns it with its log.
async fn start(mut command: Command, place: &TempDir) -> (Server, String) {
    let log = place.path().join("log");
    let mut broker = Server::spawn("broker", &mut command, &log).unwrap();
    broker.ready().await.unwrap();
    (broker, fs::read_to_string(log).unwrap())
}

#[test]
fn it_begins_no_data_without_a_volume() {
    let place = off_volume();
    for (dir, flags) in [("new/data", &[][..]), (".", &[]), ("member", &["--join"])] {
        let output = in_image(dir.as_ref(), flags).current_dir(&place).output().unwrap();
        let said = String::from_utf8(output.stderr).unwrap();
        assert_eq!(output.status.code(), Some(1), "{said}");
        assert!(said.contains("mount a volume at /data") && said.contains("--ephemeral"), "{said}");
        assert_eq!(fs::read_dir(&place).unwrap().count(), 0, "a restart must find no data");
    }
}

#[tokio::test]
async fn it_begins_on_a_volume_also_behind_a_link() {
    let (place, volume) = (off_volume(), tempfile::tempdir_in("/dev/shm").unwrap());
    symlink(&volume, place.path().join("link")).unwrap();
    let (_broker, log) = start(in_image(&place.path().join("link/new/data"), &[]), &place).await;
    assert!(volume.path().join("new/data/db").exists() && !log.contains("not on a volume"), "{log}");
}

#[tokio::test]
async fn data_that_exists_opens_without_a_volume() {
    let place = off_volume();
    let dir = place.path().join("data");
    let broker = Program::new(BROKER).start(&dir, &dir.with_extension("log")).await.unwrap();
    let mut client = Client::new(broker.client);
    assert_eq!(client.call("CreateQueue", "orders", [("visibilityTimeout", "60")]).await.unwrap().code, 0);
    assert_eq!(client.call("SendMessage", "orders", [("msgBody", "tea")]).await.unwrap().code, 0);
    broker.stop().await.unwrap();

    let (broker, log) = start(in_image(&dir, &[]), &place).await;
    assert!(log.contains("not on a volume"), "{log}");
    let mut client = Client::new(broker.client);
    let received = client.call("ReceiveMessage", "orders", [("pollingWaitSeconds", "5")]).await.unwrap();
    assert_eq!(received.messages()[0].msg_body, "tea");
}
