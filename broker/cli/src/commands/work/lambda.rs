//! `--lambda`: runs a Lambda runtime as a child process, and invokes it as an SQS trigger does.

mod event;
mod extensions;
mod function;
mod output;
mod process;
mod response;
mod runtime;
mod runtime_api;

use std::time::Duration;

use anyhow::{Result, bail, ensure};
use tokio::time::sleep;

use super::handler::{Handler, Verdict};
use crate::aws::sqs::Message;
use crate::terminal::note;
pub(super) use function::Function;
pub(super) use process::Reaper;
use runtime::{Fault, Runtime};

/// The command gives up after this many runtimes in a row have ended before they were ready.
const STARTS_MAX: u32 = 5;
const RESTART_PAUSE: Duration = Duration::from_secs(2);

/// One runtime at a time. It is replaced whenever it ends, hangs or runs out of memory.
pub(super) struct Lambda<'a> {
    function: &'a Function,
    reaper: &'a Reaper,
    runtime: Option<Runtime<'a>>,
}

impl<'a> Lambda<'a> {
    pub(super) fn new(function: &'a Function, reaper: &'a Reaper) -> Self {
        Self { function, reaper, runtime: None }
    }
}

impl Handler for Lambda<'_> {
    async fn ready(&mut self) -> Result<()> {
        let mut failed_starts = 0;
        loop {
            let runtime = match &mut self.runtime {
                Some(runtime) => runtime,
                none => none.insert(Runtime::start(self.function, self.reaper).await?),
            };
            let Err(fault) = runtime.wait_until_idle().await else { return Ok(()) };
            let was_ready = runtime.was_ready();
            self.stop().await;
            match fault {
                _ if was_ready => note(format_args!("Replacing the runtime, which {fault}.")),
                Fault::Ended(_) => {
                    failed_starts += 1;
                    ensure!(
                        failed_starts < STARTS_MAX,
                        "the handler cannot start: the runtime {fault}, in the last of {STARTS_MAX} attempts"
                    );
                    note(format_args!("The handler is not ready: the runtime {fault}"));
                    sleep(RESTART_PAUSE).await;
                }
                _ => bail!("the handler cannot start: the runtime {fault}"),
            }
        }
    }

    async fn handle(&mut self, request_id: &str, batch: &[Message], time_left: Duration) -> Verdict {
        let Some(runtime) = &mut self.runtime else { return Verdict::NotDelivered };
        runtime.invoke(request_id, batch, time_left).await
    }

    fn abort(&mut self) {
        self.runtime = None;
    }

    async fn stop(&mut self) {
        if let Some(runtime) = &mut self.runtime {
            runtime.terminate().await;
        }
        self.runtime = None;
    }
}
