//! No port is open unless somebody says so, and the console key then serves all that an administrator does.

use std::fs;
use std::io::{self, Write};
use std::net::{SocketAddr, TcpStream};
use std::path::Path;
use std::process::Command;

use cmq_base::testing::until;
use cmq_harness::process::{Program, Server};
use tempfile::TempDir;

const BROKER: &str = env!("CARGO_BIN_EXE_cmq-broker");

/// A directory with a file of access keys.
fn place() -> TempDir {
    let place = tempfile::tempdir().unwrap();
    fs::write(place.path().join("keys.yaml"), "- {id: AKIDtest, secret: not-a-secret}").unwrap();
    place
}

/// A broker with access keys, and without the leave that other tests give.
fn command(place: &Path, flags: &[&str]) -> Command {
    let mut command =
        Program::new(BROKER).with(&["--access-keys=keys.yaml"]).with(flags).command("data".as_ref());
    command.current_dir(place).env_remove("CMQ_ALLOW_ANONYMOUS");
    command
}

/// Returns the broker, and the line of its log that has the link to the console, from the address on.
async fn start(place: &Path, flags: &[&str]) -> (Server, String) {
    let log = place.join("log");
    let mut server = Server::spawn("broker", &mut command(place, flags), &log).unwrap();
    server.ready().await.unwrap();
    let log = fs::read_to_string(log).unwrap();
    (server, log.split_once("console: http://").unwrap().1.lines().next().unwrap().into())
}

fn console_address(link: &str) -> SocketAddr {
    link.split_once('/').unwrap().0.parse().unwrap()
}

fn status(address: SocketAddr, path: &str, key: Option<&str>) -> u16 {
    let mut stream = TcpStream::connect(address).unwrap();
    let header = key.map(|key| format!("Authorization: Bearer {key}\r\n")).unwrap_or_default();
    write!(stream, "GET {path} HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n{header}\r\n").unwrap();
    io::read_to_string(stream).unwrap()[9..12].parse().unwrap()
}

#[test]
fn a_broker_with_keys_and_an_open_admin_port_ends_before_it_has_data() {
    let place = place();
    let output = command(place.path(), &[]).env("CMQ_ALLOW_ANONYMOUS", "").output().unwrap();
    let said = String::from_utf8(output.stderr).unwrap();
    assert_eq!(output.status.code(), Some(1), "{said}");
    assert!(said.contains("--console-key") && said.contains("--allow-anonymous=admin"), "{said}");
    assert!(!place.path().join("data").exists());
}

#[tokio::test]
async fn the_key_of_the_console_guards_the_admin_port_unless_that_is_opened() {
    let place = place();
    let (broker, _) = start(place.path(), &["--console-addr=127.0.0.1:0"]).await;
    let admin = broker.admin.unwrap();
    assert_eq!(
        ["/api/v1/queues", "/readyz", "/metrics"].map(|path| status(admin, path, None)),
        [401, 200, 200]
    );

    let back_up = |flags: &[&str]| {
        let mut command = Command::new(BROKER);
        command.current_dir(&place).env_clear().args([
            "backup",
            "--to=backup",
            &format!("--from=http://{admin}"),
        ]);
        let output = command.args(flags).output().unwrap();
        (output.status.success(), String::from_utf8(output.stderr).unwrap())
    };
    for flags in [&[][..], &["--key-file=missing"], &["--key-file=keys.yaml"], &["--key-file=log"]] {
        let (is_made, said) = back_up(flags);
        assert!(!is_made && said.contains("--key-file"), "{flags:?}: {said}");
    }
    let (is_made, said) = back_up(&["--key-file=data/console.key"]);
    assert!(is_made, "{said}");
    drop(broker);

    let (broker, link) =
        start(place.path(), &["--console-addr=127.0.0.1:0", "--allow-anonymous=admin"]).await;
    let ports = [broker.admin.unwrap(), console_address(&link)];
    assert_eq!(ports.map(|port| status(port, "/api/v1/queues", None)), [200, 401]);
}

#[tokio::test]
async fn the_link_in_the_log_opens_only_the_console_and_only_until_a_restart() {
    let place = place();
    let (broker, link) = start(place.path(), &["--console-addr=127.0.0.1:0"]).await;
    let logged = link.split_once("#key=").unwrap().1.split(' ').next();
    let lasting = fs::read_to_string(place.path().join("data/console.key")).unwrap();
    assert!(!fs::read_to_string(place.path().join("log")).unwrap().contains(lasting.trim()));
    let ports = [console_address(&link), broker.admin.unwrap()];
    assert_eq!(ports.map(|port| status(port, "/api/v1/queues", logged)), [200, 401]);
    drop(broker);

    let (_broker, later) = start(place.path(), &["--console-addr=127.0.0.1:0"]).await;
    let keys = [logged, Some(lasting.trim())];
    assert_eq!(keys.map(|key| status(console_address(&later), "/api/v1/queues", key)), [401, 200]);
}

#[tokio::test]
async fn a_broker_that_waits_for_its_cluster_has_its_key_already() {
    let (place, flags) = (place(), ["--join", "--console-addr=127.0.0.1:0"]);
    let log = place.path().join("log");
    let _broker = Server::spawn("broker", &mut command(place.path(), &flags), &log).unwrap();
    let link = || Some(fs::read_to_string(&log).unwrap().split_once("console: http://")?.1.to_owned());
    until("the link", || link().is_some_and(|rest| rest.contains('\n'))).await;
    let key = fs::read_to_string(place.path().join("data/console.key")).unwrap();
    assert_eq!(status(console_address(&link().unwrap()), "/api/v1/members", Some(key.trim())), 200);
}
