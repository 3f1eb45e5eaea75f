//! `cmq-broker inspect`: what a data directory holds, without a broker and without changing a byte of it.

mod commands;
pub mod findings;
mod report;
mod table;
pub mod volume;

use std::path::{Path, PathBuf};
use std::process::ExitCode;

use clap::{Args, ValueEnum};
use cmq_base::output::say;
use cmq_storage::StoreError;
use serde_json::{Value, json};

use volume::Volume;

/// What to look at, and how to show it.
#[derive(Clone, Debug, Args)]
pub struct InspectArgs {
    /// Use this data directory. Stop its broker first.
    #[arg(long, env = "CMQ_DATA_DIR", value_name = "DIR", default_value = "cmq-data")]
    pub data_dir: PathBuf,
    /// List the messages of this queue.
    #[arg(long, value_name = "NAME", conflicts_with = "log")]
    pub queue: Option<String>,
    /// Show the bodies of the messages too.
    #[arg(long, requires = "queue")]
    pub bodies: bool,
    /// Show the remaining log entries of this Raft group. 0 is the catalogue, and 1 and up are the shards.
    #[arg(long, value_name = "GROUP")]
    pub log: Option<u16>,
    /// Begin at this log entry.
    #[arg(long, value_name = "INDEX", default_value_t = 1, requires = "log")]
    pub from: u64,
    /// Show at most this many messages or entries.
    #[arg(long, value_name = "N", default_value_t = 100)]
    pub limit: usize,
    /// Print the report in this format.
    #[arg(long, value_enum, default_value = "text")]
    pub output: Output,
    /// Keep a few MiB of temporary files in this directory. Default: the system's temporary directory.
    #[arg(long, value_name = "DIR")]
    pub scratch: Option<PathBuf>,
}

/// Form of the output.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum Output {
    /// Print text for people.
    Text,
    /// Print one JSON object with all details.
    Json,
}

/// Looks and prints. Fails when the volume cannot be read, or something is wrong with it.
pub fn run(args: &InspectArgs) -> ExitCode {
    let scratch = args.scratch.clone().unwrap_or_else(std::env::temp_dir);
    match look(args, &scratch) {
        Ok((shown, is_well)) => {
            match args.output {
                Output::Json => say(format!("{shown:#}")),
                Output::Text => say(report::text(&shown, 0).trim_end()),
            }
            if is_well { ExitCode::SUCCESS } else { ExitCode::FAILURE }
        }
        Err(error) => {
            eprintln!("{error}");
            ExitCode::FAILURE
        }
    }
}

fn look(args: &InspectArgs, scratch: &Path) -> Result<(Value, bool), StoreError> {
    let volume = Volume::open(&args.data_dir, scratch)?;
    let problems: Vec<String> = findings::of(&volume).into_iter().map(|finding| finding.what).collect();
    let is_well = problems.is_empty();
    let mut shown = match (&args.queue, args.log) {
        (Some(queue), _) => report::messages(&volume, queue, args.bodies, args.limit)?,
        (None, Some(group)) => report::entries(&volume, group, args.from, args.limit)?,
        (None, None) => report::overview(&volume),
    };
    volume.image.check_reads()?;
    shown["notChecked"] =
        json!("message bodies and table blocks; `cmq-broker repair` checks them, and changes nothing");
    shown["problems"] = json!(problems);
    Ok((shown, is_well))
}
