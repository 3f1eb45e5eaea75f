//! boto3 with the credentials of a pod.

use std::io::{BufRead, BufReader, Write};
use std::process::{Child, ChildStdout, Command, Stdio};

use serde::Deserialize;
use serde_json::{Value, json};

use crate::check;
use crate::failure::{Failure, Result};
use crate::flags::Flags;
use crate::kubectl::Kubectl;

const SCRIPT: &str = include_str!("../clients/python/pod_sdk.py");
/// Where a pod has its projected token and CA.
pub(crate) const MOUNT_PATH: &str = "/var/run/secrets/cmq.dev";

/// One process, which keeps its temporary key between calls.
pub(crate) struct Sdk {
    process: Child,
    output: BufReader<ChildStdout>,
}

/// The outcome of a call, after the SDK's own retries.
#[derive(Debug, Deserialize)]
pub(crate) struct Outcome {
    /// `Ok`, or the code of the error.
    pub(crate) code: String,
    pub(crate) response: Value,
    pub(crate) seconds: f64,
    /// The id of the key that signed the SDK's latest request.
    pub(crate) key: Option<String>,
}

impl Outcome {
    pub(crate) fn is(self, code: &str) -> Result<Self> {
        check::that(self.code.contains(code), format!("expected {code}, found {self:?}")).map(|()| self)
    }
}

impl Sdk {
    /// Runs in a pod whose image has Python.
    pub(crate) fn in_pod(kubectl: &Kubectl, pod: &str) -> Result<Self> {
        let exec = ["--namespace", kubectl.namespace(), "exec", "--stdin", pod, "--", "python"];
        Self::start("kubectl", &exec, &Value::Null)
    }

    /// Runs beside the load program, where it can outlast an outage of the API server.
    pub(crate) fn of_pod(flags: &Flags, kubectl: &Kubectl, pod: &str) -> Result<Self> {
        let read = |file| kubectl.run(&["exec", pod, "--", "cat", &format!("{MOUNT_PATH}/{file}")]);
        let files = json!({ "token": read("token")?, "ca.crt": read("ca.crt")? });
        let environment = kubectl.run(&["exec", pod, "--", "env"])?;
        let words = Vec::from_iter(flags.client.split_whitespace());
        let [program, python @ .., _load_program] = &words[..] else {
            return Err(Failure::new("--client says how Python is run"));
        };
        Self::start(
            program,
            python,
            &json!({ "environment": environment, "files": files, "mountPath": MOUNT_PATH }),
        )
    }

    fn start(program: &str, python: &[&str], pod: &Value) -> Result<Self> {
        let mut process = Command::new(program)
            .args(python)
            .args(["-c", SCRIPT])
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .spawn()?;
        let output = BufReader::new(process.stdout.take().expect("it is piped"));
        let mut sdk = Self { process, output };
        sdk.write(pod)?;
        Ok(sdk)
    }

    /// Calls a method of boto3. Calls go to the queue or topic of the binding unless they name another.
    pub(crate) fn call(&mut self, service: &str, method: &str, parameters: Value) -> Result<Outcome> {
        self.write(&json!([service, method, parameters]))?;
        let mut line = String::new();
        check::that(self.output.read_line(&mut line)? > 0, "the SDK's process has ended")?;
        Ok(serde_json::from_str(&line)?)
    }

    pub(crate) fn send(&mut self, body: &str) -> Result<Outcome> {
        self.call("sqs", "send_message", json!({ "MessageBody": body }))
    }

    pub(crate) fn receive(&mut self, wait_seconds: u32) -> Result<Outcome> {
        self.call(
            "sqs",
            "receive_message",
            json!({ "WaitTimeSeconds": wait_seconds, "VisibilityTimeout": 3600 }),
        )
    }

    /// Sets how far ahead the clock is by which the SDK decides to renew its key. Signatures keep the real time.
    pub(crate) fn set_renewal_clock(&mut self, minutes_ahead: u32) -> Result<()> {
        self.write(&json!({ "minutesAhead": minutes_ahead }))
    }

    fn write(&mut self, line: &Value) -> Result<()> {
        Ok(writeln!(self.process.stdin.as_mut().expect("it is piped"), "{line}")?)
    }
}

impl Drop for Sdk {
    fn drop(&mut self) {
        // `wait` closes the standard input, at which the script ends.
        _ = self.process.wait();
    }
}
