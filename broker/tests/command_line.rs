//! What the program prints for people: `check`, `inspect`, `backup`, `restore` and the text log.

use std::io::{BufRead, BufReader, Write};
use std::path::Path;
use std::process::{Child, Command, Stdio};

use cmq_harness::blocking::Broker;
use cmq_harness::process::Program;
use rustix::process::{Pid, Signal, kill_process};

const PROGRAM: &str = env!("CARGO_BIN_EXE_cmq-broker");

fn spawn(dir: &Path, arguments: &str) -> Child {
    let mut command = Command::new(PROGRAM);
    command.current_dir(dir).args(arguments.split(' ')).env("CMQ_PUSH_LOOPBACK_ONLY", "true");
    command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap()
}

/// Standard output and standard error of a command that must succeed.
fn output(child: Child) -> String {
    let output = child.wait_with_output().unwrap();
    assert!(output.status.success(), "{output:?}");
    String::from_utf8([output.stdout, output.stderr].concat()).unwrap()
}

#[test]
fn check_reads_standard_input() {
    let mut check = spawn(Path::new("."), "check -");
    check.stdin.take().unwrap().write_all(include_bytes!("../../examples/quickstart.yaml")).unwrap();
    assert_eq!(output(check), "-: 2 queues, 0 brokers, all right\n");
}

#[test]
fn tools_count_and_escape_what_a_volume_holds() {
    let dir = tempfile::tempdir().unwrap();
    let run = |arguments: &str| output(spawn(dir.path(), arguments));
    let broker = Broker::start(&Program::new(PROGRAM), &dir.path().join("old"));
    for action in ["CreateQueue", "SendMessage&msgBody=a%0D%0A%1B[31m", "SendMessage&msgBody=b"] {
        assert_eq!(broker.call(&format!("Action={action}&queueName=orders"))["code"], 0);
    }
    let log = std::fs::read_to_string(dir.path().join("old.log")).unwrap();
    let serves = log.lines().find(|line| line.contains("cmq-broker serves")).unwrap();
    let serves: serde_json::Value = serde_json::from_str(serves).unwrap();
    let backup = run(&format!("backup --from http://{} --to backup", serves["admin"].as_str().unwrap()));
    for report in [backup, run("restore --from backup")] {
        assert!(report.contains("1 queues and 2 stored messages"), "{report}");
    }
    let overview = run("inspect");
    let row = overview.lines().find(|line| line.starts_with("  orders")).unwrap();
    assert_eq!(Vec::from_iter(row.split_whitespace())[2..], ["standard", "2", "0", "0", "0", "false", "-"]);
    assert!(overview.contains("not checked: message bodies"), "{overview}");
    let messages = run("inspect --queue orders --bodies");
    assert!(messages.contains(r"a\r\n\u{1b}[31m"), "{messages}");
}

#[test]
fn the_text_log_is_escaped_and_sighup_does_not_stop_the_broker() {
    let dir = tempfile::tempdir().unwrap();
    let mut broker = spawn(dir.path(), "--client-addr 127.0.0.1:0 --admin-addr 127.0.0.1:0 --data-dir a\nb");
    let mut log = BufReader::new(broker.stderr.take().unwrap()).lines().map(Result::unwrap);
    let mut wait_for = |words| log.find(|line| line.contains(words)).unwrap();
    let serves = wait_for("cmq-broker serves");
    kill_process(Pid::from_child(&broker), Signal::HUP).unwrap();
    wait_for("SIGHUP");
    kill_process(Pid::from_child(&broker), Signal::TERM).unwrap();
    assert!(broker.wait().unwrap().success());
    assert!(serves.contains(r"data_dir=a\nb"), "{serves}");
}

#[test]
fn health_succeeds_only_while_the_broker_is_ready() {
    let dir = tempfile::tempdir().unwrap();
    let mut broker =
        spawn(dir.path(), "--client-addr 127.0.0.1:0 --admin-addr 127.0.0.1:0 --log-format json");
    let mut log = BufReader::new(broker.stderr.take().unwrap()).lines().map(Result::unwrap);
    let serves = log.find(|line| line.contains("cmq-broker serves")).unwrap();
    let serves: serde_json::Value = serde_json::from_str(&serves).unwrap();
    let health = |port: &str| {
        let arguments = format!("health --admin-addr {}", serves[port].as_str().unwrap());
        spawn(dir.path(), &arguments).wait_with_output().unwrap()
    };
    let becomes_ready = (0..1_000).any(|_| health("admin").status.success());
    let wrong_port = health("client");
    broker.kill().unwrap();
    broker.wait().unwrap();
    let stopped = health("admin");
    assert!(becomes_ready);
    assert_eq!([wrong_port.status.code(), stopped.status.code()], [Some(1); 2]);
    assert!(stopped.stdout.starts_with(b"not ready: no response from 127.0.0.1:"), "{stopped:?}");
}
