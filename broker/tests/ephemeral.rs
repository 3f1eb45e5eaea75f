//! `--ephemeral`: what the broker tells its parent, and that it leaves nothing behind.

use std::io::{BufRead, BufReader, Read, Write};
use std::net::TcpStream;
use std::path::PathBuf;
use std::process::{Child, ChildStdout, Command, Stdio};

use rustix::process::{Pid, Signal, kill_process};
use serde_json::{Value, json};
use tempfile::TempDir;

const MANIFESTS: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../examples/quickstart.yaml");

/// A broker whose `TMPDIR` and working directory are one empty directory.
struct Ephemeral {
    child: Child,
    output: BufReader<ChildStdout>,
    place: TempDir,
}

impl Ephemeral {
    fn spawn(arguments: &[&str]) -> Self {
        let place = tempfile::tempdir().unwrap();
        let mut command = Command::new(env!("CARGO_BIN_EXE_cmq-broker"));
        command.arg("--ephemeral").args(arguments).env("TMPDIR", place.path()).current_dir(&place);
        let mut child =
            command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::null()).spawn().unwrap();
        Self { output: BufReader::new(child.stdout.take().unwrap()), child, place }
    }

    fn announcement(&mut self) -> Value {
        let mut line = String::new();
        self.output.read_line(&mut line).unwrap();
        serde_json::from_str(&line).unwrap()
    }

    fn files(&self) -> Vec<PathBuf> {
        Vec::from_iter(self.place.path().read_dir().unwrap().map(|entry| entry.unwrap().path()))
    }

    /// Waits for the end without closing the standard input. Returns the exit code and the rest of the standard output.
    fn end(mut self) -> (Option<i32>, String) {
        let mut rest = String::new();
        self.output.read_to_string(&mut rest).unwrap();
        let code = self.child.wait().unwrap().code();
        assert_eq!(self.files(), Vec::<PathBuf>::new());
        (code, rest)
    }
}

fn begin(url: &Value, request: &str) -> TcpStream {
    let mut stream = TcpStream::connect(url.as_str().unwrap().strip_prefix("http://").unwrap()).unwrap();
    let headers = "Host: localhost\r\nX-Requested-By: test\r\nConnection: close\r\nContent-Length: 0";
    write!(stream, "{request} HTTP/1.1\r\n{headers}\r\n\r\n").unwrap();
    stream
}

fn call(url: &Value, request: &str) -> String {
    std::io::read_to_string(begin(url, request)).unwrap()
}

#[test]
fn it_serves_its_manifests_once_it_has_printed_its_only_line() {
    let flags = ["--manifests", MANIFESTS, "--clock=manual", "--region=eu-west-1", "--audit=all"];
    let mut broker = Ephemeral::spawn(&flags);
    let said = broker.announcement();
    let (url, admin) = (&said["url"], &said["adminUrl"]);
    assert!(call(admin, "GET /readyz").starts_with("HTTP/1.1 200"));
    assert!(call(url, "GET /?Action=ListQueues&Version=2012-11-05").contains("/000000000000/orders<"));
    assert!(call(admin, "POST /api/v1/clock?advance=1h").starts_with("HTTP/1.1 200"));
    let env = json!({
        "AWS_ENDPOINT_URL_SQS": url, "AWS_ENDPOINT_URL_SNS": url, "AWS_ENDPOINT_URL_STS": url,
        "AWS_REGION": "eu-west-1", "AWS_DEFAULT_REGION": "eu-west-1",
        "AWS_ACCESS_KEY_ID": "test", "AWS_SECRET_ACCESS_KEY": "test", "CMQ_URL": admin,
    });
    assert_eq!(said["env"], env);
    let [data] = &broker.files()[..] else { panic!("{:?}", broker.files()) };
    assert!(data.join("db").exists() && !data.join("ballast").exists());
    drop(broker.child.stdin.take());
    assert_eq!(broker.end(), (Some(0), String::new()));
}

#[test]
fn a_signal_ends_it_while_a_long_poll_waits() {
    for signal in [Signal::TERM, Signal::INT] {
        let mut broker = Ephemeral::spawn(&["--manifests", MANIFESTS]);
        let url = &broker.announcement()["url"];
        let _poll = begin(
            url,
            "GET /000000000000/orders?Action=ReceiveMessage&Version=2012-11-05&WaitTimeSeconds=20",
        );
        kill_process(Pid::from_child(&broker.child), signal).unwrap();
        assert_eq!(broker.end().0, Some(0));
    }
}

#[test]
fn a_start_that_is_cut_short_or_fails_leaves_nothing() {
    let mut broker = Ephemeral::spawn(&[]);
    drop(broker.child.stdin.take());
    assert_eq!(broker.end().0, Some(0));
    for (flag, code) in [("--manifests=missing.yaml", 1), ("--data-dir=kept", 2), ("--join", 2)] {
        assert_eq!(Ephemeral::spawn(&[flag]).end(), (Some(code), String::new()), "{flag}");
    }
}
