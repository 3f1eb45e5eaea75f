//! One process of a runtime, with what Lambda gives each execution environment: a Runtime API, a temporary directory and memory.

use std::time::Duration;

use anyhow::{Context, Result};
use jiff::Timestamp;
use tempfile::TempDir;
use tokio::sync::oneshot;
use tokio::time::timeout;

use super::function::{Function, temporary_directory};
use super::process::{Child, Reaper};
use super::runtime_api::{Call, Invocation, RuntimeApi};
use super::{event, response};
use crate::aws::sqs::Message;
use crate::commands::work::handler::Verdict;
use crate::terminal::note;

/// On Lambda, an invocation lasts until the runtime asks for the next one, and tracers flush in between. A stop waits this long for that.
const AFTER_RESPONSE_GRACE: Duration = Duration::from_secs(2);

/// Each process has a port of its own, so that a late response of an earlier one reaches nobody.
pub(super) struct Runtime<'a> {
    function: &'a Function,
    /// The child is dropped first, so that it is killed before its directory is removed.
    child: Child,
    api: RuntimeApi,
    _directory: Option<TempDir>,
    /// Its open request for the next invocation.
    next: Option<oneshot::Sender<Invocation>>,
    stage: Stage,
}

#[derive(Clone, Copy, PartialEq)]
enum Stage {
    Starting,
    Ready,
    Invoked,
    OutOfMemory,
}

/// Why a runtime can take no invocation, as the predicate of a sentence.
#[derive(Debug, thiserror::Error)]
pub(super) enum Fault {
    #[error("{0}")]
    Ended(String),
    #[error("reports {0}")]
    InitError(String),
    #[error("did not ask for an invocation within {0:?}; if it needs longer, raise --timeout")]
    Silent(Duration),
    #[error("has run out of memory")]
    OutOfMemory,
    #[error("holds {held_mib} MiB of memory, but its share is {share_mib} MiB")]
    AboveShare { held_mib: u64, share_mib: u64 },
}

impl<'a> Runtime<'a> {
    pub(super) async fn start(function: &'a Function, reaper: &Reaper) -> Result<Self> {
        let api = RuntimeApi::bind(function.description()).await;
        let api = api.context("cannot listen on loopback for the runtime")?;
        let mut command = function.command();
        command.env("AWS_LAMBDA_RUNTIME_API", api.address().to_string());
        // A function that needs no files also runs on a read-only file system. `Function::new` has warned of that.
        let directory = temporary_directory().ok();
        command.envs(directory.iter().map(|directory| ("TMPDIR", directory.path())));
        let failure = format!("cannot start {}", command.get_program().display());
        let child = reaper.spawn(command).context(failure)?;
        Ok(Self { function, child, api, _directory: directory, next: None, stage: Stage::Starting })
    }

    pub(super) fn was_ready(&self) -> bool {
        self.stage != Stage::Starting
    }

    /// Waits until the runtime asks for an invocation, and has the memory for it.
    pub(super) async fn wait_until_idle(&mut self) -> Result<(), Fault> {
        let limit = self.function.start_limit();
        timeout(limit, self.wait_for_request()).await.map_err(|_| Fault::Silent(limit))??;
        match (self.stage, self.function.memory_mib()) {
            (Stage::OutOfMemory, _) => return Err(Fault::OutOfMemory),
            // Between invocations, replacing a runtime that leaks costs no message. The kernel would kill the whole container.
            (Stage::Invoked, Some(share_mib)) => {
                let held_mib = self.child.memory_kib() >> 10;
                if held_mib > share_mib {
                    return Err(Fault::AboveShare { held_mib, share_mib });
                }
            }
            _ => {}
        }
        self.stage = Stage::Ready;
        Ok(())
    }

    async fn wait_for_request(&mut self) -> Result<(), Fault> {
        while self.next.as_ref().is_none_or(oneshot::Sender::is_closed) {
            match self.next_call().await? {
                Call::Next(next) => self.next = Some(next),
                Call::InitError(error) => return Err(Fault::InitError(error.to_string())),
                Call::Finished(..) => {}
            }
        }
        Ok(())
    }

    pub(super) async fn invoke(
        &mut self,
        request_id: &str,
        batch: &[Message],
        time_left: Duration,
    ) -> Verdict {
        let now = Timestamp::now();
        let invocation = Invocation {
            id: request_id.to_owned(),
            deadline: now + time_left,
            function_arn: self.function.arn(),
            trace_header: event::trace_header(now),
            event: event::encode(batch, self.function.queue_arn()).into(),
        };
        if self.next.take().is_none_or(|next| next.send(invocation).is_err()) {
            note("The runtime no longer waits for an invocation.");
            return Verdict::NotDelivered;
        }
        self.stage = Stage::Invoked;
        let mut call = self.next_call().await;
        // A runtime with two open requests may finish an earlier invocation only now.
        while matches!(&call, Ok(Call::Finished(id, _)) if id != request_id) {
            call = self.next_call().await;
        }
        match call {
            Ok(Call::Finished(_, Ok(body))) => response::verdict(&body, batch),
            Ok(Call::Finished(_, Err(error)) | Call::InitError(error)) => {
                if error.is_out_of_memory() {
                    self.stage = Stage::OutOfMemory;
                }
                Verdict::Failed(error.to_string())
            }
            Ok(Call::Next(next)) => {
                self.next = Some(next);
                Verdict::Unhealthy("the runtime asked for the next invocation without a response".into())
            }
            Err(fault) => Verdict::Unhealthy(format!("the runtime {fault}")),
        }
    }

    async fn next_call(&mut self) -> Result<Call, Fault> {
        let exit = tokio::select! {
            biased;
            Some(call) = self.api.next_call() => return Ok(call),
            exit = self.child.wait() => exit,
        };
        self.child.kill().await;
        Err(Fault::Ended(exit))
    }

    pub(super) async fn terminate(&mut self) {
        if self.stage == Stage::Invoked {
            _ = timeout(AFTER_RESPONSE_GRACE, self.wait_for_request()).await;
        }
        self.child.terminate().await;
    }
}
