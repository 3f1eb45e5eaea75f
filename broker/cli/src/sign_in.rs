//! A person's ID token, which `--token-command` prints. Neither the token nor the command, which may hold a secret, is ever shown.

use std::fs::File;
use std::io::{IsTerminal, Read, stdin};
use std::process::{Command, Stdio};

use anyhow::{Context, Result, ensure};
use cmq_admin::people::secure_origin;
use http::Uri;
use serde_json::Value;
use tokio::sync::Mutex;
use tokio::task::spawn_blocking;

/// Far more than fits into the head of a request.
const OUTPUT_BYTES_MAX: u64 = 1 << 20;

pub(crate) struct SignIn {
    command: String,
    token: Mutex<String>,
    /// Where calls act. None: the broker chooses by the person's roles.
    pub(crate) namespace: Option<String>,
}

impl SignIn {
    /// Runs the command, if a token can be sent to `url` safely.
    pub(crate) async fn start(command: &str, url: &Uri, namespace: Option<String>) -> Result<Self> {
        ensure!(
            secure_origin(&url.to_string()).is_some(),
            "a token is sent over plain HTTP only to this machine; use the https address of the sign-in"
        );
        Ok(Self { command: command.into(), token: Mutex::new(fetch(command).await?), namespace })
    }

    pub(crate) async fn token(&self) -> String {
        self.token.lock().await.clone()
    }

    /// Gets a successor of an expired token, unless a concurrent call has done so.
    pub(crate) async fn renew(&self, expired: &str) -> Result<()> {
        let mut token = self.token.lock().await;
        if *token == expired {
            *token = fetch(&self.command).await?;
        }
        Ok(())
    }
}

async fn fetch(command: &str) -> Result<String> {
    let command = command.to_owned();
    spawn_blocking(move || run(&command)).await?
}

fn run(command: &str) -> Result<String> {
    // Standard input that is no terminal has the user's messages or manifests.
    let keyboard = if stdin().is_terminal() {
        Stdio::inherit()
    } else {
        File::open("/dev/tty").map_or_else(|_| Stdio::null(), Stdio::from)
    };
    let [shell, flag] = if cfg!(windows) { ["cmd", "/C"] } else { ["sh", "-c"] };
    let child = Command::new(shell).args([flag, command]).stdin(keyboard).stdout(Stdio::piped()).spawn();
    let (mut child, mut output) = (child.context("cannot start a shell for --token-command")?, Vec::new());
    let read = child.stdout.take().expect("it is piped").take(OUTPUT_BYTES_MAX).read_to_end(&mut output);
    let status = child.wait()?;
    read.context("cannot read the output of --token-command")?;
    ensure!(status.success(), "--token-command ended with {status}; run it by itself to sign in");
    parse(&output).context(
        "--token-command must print an ID token and nothing else, or an ExecCredential with one in status.token",
    )
}

fn parse(output: &[u8]) -> Option<String> {
    let text = cmq_base::text::decode(output).ok()?;
    let credential: Value = serde_json::from_str(text.trim()).unwrap_or_default();
    let token = credential["status"]["token"].as_str().unwrap_or(text.trim());
    let is_base64 =
        |part: &str| part.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-_=".contains(&byte));
    (token.split('.').count() == 3 && token.split('.').all(is_base64)).then(|| token.to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_token_is_bare_or_in_an_exec_credential() {
        for output in [
            "a.b-_.c\r\n",
            "\u{feff}a.b-_.c",
            r#"{"kind": "ExecCredential", "status": {"token": "a.b-_.c"}}"#,
        ] {
            assert_eq!(parse(output.as_bytes()).as_deref(), Some("a.b-_.c"));
        }
        for output in [
            "",
            "opaque",
            "Signed in.\na.b.c",
            "[1]",
            r#"{"status": {}}"#,
            r#"{"status": {"token": "a.b.c\n"}}"#,
        ] {
            assert_eq!(parse(output.as_bytes()), None, "{output}");
        }
    }
}
