//! `--lambda`: runs a Lambda runtime as a child process, and invokes it as an SQS trigger does.

mod event;
mod process;
mod runtime_api;

use std::ffi::OsString;
use std::process::Command;
use std::time::Duration;

use anyhow::{Context, Result, anyhow};
use jiff::Timestamp;
use tokio::sync::oneshot;

use super::handler::{Handler, Verdict};
use crate::aws::resource_name;
use crate::aws::sqs::Message;
use crate::retry::Failure;
use crate::terminal::note;
use process::Child;
pub(super) use process::Reaper;
use runtime_api::{Call, Invocation, RuntimeApi};

/// The memory that a runtime is told of where no container limits it.
const MEMORY_MIB_DEFAULT: u64 = 3_008;

/// One runtime at a time. It is started again whenever it ends.
pub(super) struct Lambda<'a> {
    command: &'a [OsString],
    queue_arn: &'a str,
    reaper: &'a Reaper,
    runtime: Option<Runtime>,
}

/// Each process has a port of its own, so that a late response of an earlier one reaches nobody.
struct Runtime {
    child: Child,
    api: RuntimeApi,
    /// Its open request for the next invocation.
    next: Option<oneshot::Sender<Invocation>>,
}

impl<'a> Lambda<'a> {
    pub(super) fn new(command: &'a [OsString], queue_arn: &'a str, reaper: &'a Reaper) -> Self {
        Self { command, queue_arn, reaper, runtime: None }
    }

    async fn start(&self) -> Result<Runtime> {
        let api = RuntimeApi::bind().await.context("cannot listen on loopback for the runtime")?;
        let (program, arguments) = self.command.split_first().context("--lambda needs a command")?;
        let mut command = Command::new(program);
        command.args(arguments).env("AWS_LAMBDA_RUNTIME_API", api.address().to_string());
        // With this variable, a runtime would ask for several invocations at once.
        command.env_remove("AWS_LAMBDA_MAX_CONCURRENCY");
        let defaults = [
            ("AWS_LAMBDA_FUNCTION_NAME", resource_name(self.queue_arn)),
            ("AWS_LAMBDA_FUNCTION_VERSION", "$LATEST"),
            ("AWS_LAMBDA_FUNCTION_MEMORY_SIZE", &memory_mib().to_string()),
        ];
        command.envs(defaults.into_iter().filter(|(name, _)| std::env::var_os(name).is_none()));
        let child =
            self.reaper.spawn(command).with_context(|| format!("cannot start {}", program.display()))?;
        Ok(Runtime { child, api, next: None })
    }

    fn invocation(&self, batch: &[Message], time_left: Duration) -> Invocation {
        Invocation {
            id: format!("{:032x}", fastrand::u128(..)),
            deadline: Timestamp::now() + time_left,
            function_arn: event::function_arn(self.queue_arn),
            event: event::encode(batch, self.queue_arn).into(),
        }
    }

    /// The next call of the runtime. An error says how its process has ended.
    async fn next_call(&mut self) -> Result<Call> {
        let runtime = self.runtime.as_mut().context("the runtime has ended")?;
        let exit = tokio::select! {
            biased;
            Some(call) = runtime.api.next_call() => return Ok(call),
            exit = runtime.child.wait() => exit,
        };
        self.runtime = None;
        Err(anyhow!("the runtime {exit}"))
    }

    fn remember(&mut self, next: oneshot::Sender<Invocation>) {
        if let Some(runtime) = &mut self.runtime {
            runtime.next = Some(next);
        }
    }

    fn is_waiting(&self) -> bool {
        self.runtime.as_ref().and_then(|runtime| runtime.next.as_ref()).is_some_and(|next| !next.is_closed())
    }
}

impl Handler for Lambda<'_> {
    async fn ready(&mut self) -> Result<(), Failure> {
        if self.runtime.is_none() {
            self.runtime = Some(self.start().await?);
        }
        while !self.is_waiting() {
            match self.next_call().await.map_err(Failure::Transient)? {
                Call::Next(next) => self.remember(next),
                Call::InitError(body) => {
                    return Err(anyhow!("the handler cannot start: {}", event::error_text(&body)).into());
                }
                Call::Response { .. } | Call::Error { .. } => {}
            }
        }
        Ok(())
    }

    async fn handle(&mut self, batch: &[Message], time_left: Duration) -> Verdict {
        let invocation = self.invocation(batch, time_left);
        let own_id = invocation.id.clone();
        let next = self.runtime.as_mut().and_then(|runtime| runtime.next.take());
        if next.is_none_or(|next| next.send(invocation).is_err()) {
            note("The runtime no longer waits for an invocation.");
            return Verdict::NotDelivered;
        }
        loop {
            match self.next_call().await {
                Ok(Call::Response { id, body }) if id == own_id => return event::verdict(&body, batch),
                Ok(Call::Error { id, body }) if id == own_id => {
                    return Verdict::Failed(event::error_text(&body));
                }
                Ok(Call::Next(next)) => {
                    self.remember(next);
                    return Verdict::Unhealthy(
                        "the runtime asked for the next invocation without a response".into(),
                    );
                }
                Ok(_) => {}
                Err(exit) => return Verdict::Unhealthy(exit.to_string()),
            }
        }
    }

    fn abort(&mut self) {
        self.runtime = None;
    }

    async fn stop(&mut self) {
        if let Some(runtime) = &mut self.runtime {
            runtime.child.terminate().await;
        }
    }
}

/// The container's limit. The runtimes for Java and Node.js size their heaps by it, and that for Rust does not start without.
fn memory_mib() -> u64 {
    let limit = std::fs::read_to_string("/sys/fs/cgroup/memory.max").unwrap_or_default();
    limit.trim().parse::<u64>().map_or(MEMORY_MIB_DEFAULT, |bytes| bytes >> 20)
}
