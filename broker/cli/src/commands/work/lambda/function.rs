//! The configuration of a function, and the variables by which Lambda tells it to a runtime.

use std::ffi::OsString;
use std::io;
use std::path::Path;
use std::process::Command;
use std::time::Duration;

use anyhow::{Context, Result};
use jiff::Timestamp;
use serde_json::{Value, json};
use tempfile::TempDir;

use crate::aws::resource_name;
use crate::input::variable;
use crate::terminal::note;

const NAME: &str = "AWS_LAMBDA_FUNCTION_NAME";
const VERSION: &str = "AWS_LAMBDA_FUNCTION_VERSION";
const MEMORY_SIZE: &str = "AWS_LAMBDA_FUNCTION_MEMORY_SIZE";
const HANDLER: &str = "_HANDLER";
/// The memory that a runtime is told of where nothing limits it. The runtime for Rust does not start without a size.
const MEMORY_MIB_DEFAULT: u64 = 3_008;
/// What a start may take beyond the timeout. Lambda allows 10 seconds, but there the runtimes share no processor.
const START_ALLOWANCE: Duration = Duration::from_secs(20);

pub(in crate::commands::work) struct Function {
    program: OsString,
    arguments: Vec<OsString>,
    queue_arn: String,
    name: String,
    version: String,
    handler: String,
    memory_mib: Option<u64>,
    timeout: Duration,
}

impl Function {
    /// Warns if the runtimes will share temporary files.
    pub(in crate::commands::work) fn new(
        command: &[OsString],
        queue_arn: &str,
        concurrency: u16,
        timeout: Duration,
    ) -> Result<Self> {
        let (program, arguments) = command.split_first().context("--lambda needs a command")?;
        let memory_mib = variable(MEMORY_SIZE).map(|size| size.parse()).transpose();
        let memory_mib =
            memory_mib.with_context(|| format!("{MEMORY_SIZE} must be a number of MiB, such as 512"))?;
        let share_mib =
            || Some((cmq_base::cgroup::memory_limit(Path::new("/"))? >> 20) / u64::from(concurrency));
        if let Err(error) = temporary_directory() {
            note(format_args!(
                "warning: the runtimes get no TMPDIR of their own; mount a volume at /tmp: {error}"
            ));
        } else if concurrency > 1 {
            note(
                "warning: each runtime has its own TMPDIR, but they share /tmp. If the function writes to a fixed path there, \
                 use --concurrency 1 and more pods.",
            );
        }
        Ok(Self {
            program: program.clone(),
            arguments: arguments.to_vec(),
            queue_arn: queue_arn.to_owned(),
            name: variable(NAME).unwrap_or_else(|| resource_name(queue_arn).to_owned()),
            version: variable(VERSION).unwrap_or_else(|| "$LATEST".into()),
            // The runtime clients and Lambda's images take the handler as their last argument.
            handler: variable(HANDLER)
                .unwrap_or_else(|| arguments.last().unwrap_or(program).display().to_string()),
            memory_mib: memory_mib.or_else(share_mib),
            timeout,
        })
    }

    /// The command of a new runtime. A variable that the user has set keeps its value.
    pub(super) fn command(&self) -> Command {
        let region = variable("AWS_REGION").or_else(|| variable("AWS_DEFAULT_REGION"));
        let region = region.unwrap_or_else(|| self.part_of_queue_arn(3).to_owned());
        let day = Timestamp::now().strftime("%Y/%m/%d");
        let defaults = [
            (NAME, self.name.clone()),
            (VERSION, self.version.clone()),
            (HANDLER, self.handler.clone()),
            (MEMORY_SIZE, self.memory_mib.unwrap_or(MEMORY_MIB_DEFAULT).to_string()),
            ("AWS_LAMBDA_INITIALIZATION_TYPE", "on-demand".into()),
            ("AWS_LAMBDA_LOG_GROUP_NAME", format!("/aws/lambda/{}", self.name)),
            ("AWS_LAMBDA_LOG_STREAM_NAME", format!("{day}/[{}]{:032x}", self.version, fastrand::u128(..))),
            ("AWS_REGION", region.clone()),
            ("AWS_DEFAULT_REGION", region),
            ("AWS_XRAY_CONTEXT_MISSING", "LOG_ERROR".into()),
            ("AWS_XRAY_DAEMON_ADDRESS", "127.0.0.1:2000".into()),
            ("LAMBDA_RUNTIME_DIR", "/var/runtime".into()),
            ("LAMBDA_TASK_ROOT", std::env::current_dir().unwrap_or_default().display().to_string()),
            ("TZ", ":UTC".into()),
        ];
        let mut command = Command::new(&self.program);
        command.args(&self.arguments).envs(defaults.into_iter().filter(|(name, _)| variable(name).is_none()));
        // With this variable, a runtime would ask for several invocations at once.
        command.env_remove("AWS_LAMBDA_MAX_CONCURRENCY");
        command
    }

    /// The ARN has the region and the account of the queue. Handlers read their own from it.
    pub(super) fn arn(&self) -> String {
        let [partition, region, account] = [1, 3, 4].map(|index| self.part_of_queue_arn(index));
        format!("arn:{partition}:lambda:{region}:{account}:function:{}", self.name)
    }

    /// What an extension is told when it registers.
    pub(super) fn description(&self) -> Value {
        json!({
            "functionName": self.name,
            "functionVersion": self.version,
            "handler": self.handler,
            "accountId": self.part_of_queue_arn(4),
        })
    }

    pub(super) fn queue_arn(&self) -> &str {
        &self.queue_arn
    }

    /// The memory of one runtime, if the user or a container limits it.
    pub(super) fn memory_mib(&self) -> Option<u64> {
        self.memory_mib
    }

    /// How long a runtime may take to ask for an invocation.
    pub(super) fn start_limit(&self) -> Duration {
        self.timeout + START_ALLOWANCE
    }

    fn part_of_queue_arn(&self, index: usize) -> &str {
        self.queue_arn.split(':').nth(index).unwrap_or_default()
    }
}

pub(super) fn temporary_directory() -> io::Result<TempDir> {
    tempfile::Builder::new().prefix("cmq-").tempdir()
}
