//! `cmq-broker migrate`: converts a data directory of format 1, and keeps the old data beside the new.
//!
//! The last checkpoint of each Raft group is translated into a backup as release 0.1.0 wrote it, and that backup is restored. Both
//! formats are frozen, so later changes of the engine do not reach this module. Log entries after a checkpoint need the old engine:
//! the old program applies them to a working copy.

mod export;
mod lane;
mod old_program;
mod rows;
mod swap;

use std::io;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::process::ExitCode;

use clap::Args;
use cmq_base::output::{Progress, say};
use cmq_engine::codec::DecodeError;
use cmq_replication::backup::format::BlockReader;
use cmq_replication::backup::restore::{Ageing, restore};
use cmq_storage::StoreError;
use cmq_storage::disk::DiskStore;
use cmq_storage::offline::{FreshVolume, Guard, Survey, format1};
use rustix::process::geteuid;

use export::{Source, Totals};
use swap::Swap;

/// Which directory to migrate.
#[derive(Clone, Debug, Args)]
pub struct MigrateArgs {
    /// Use this data directory. Stop its broker first.
    #[arg(long, env = "CMQ_DATA_DIR", value_name = "DIR", default_value = "cmq-data")]
    pub data_dir: PathBuf,
    /// Let this cmq-broker program, which wrote the data, check and recover a copy first. You need this if it did not shut down cleanly.
    #[arg(long, value_name = "FILE")]
    pub old_program: Option<PathBuf>,
    /// Instead of migrating, delete the old data that an earlier migration kept in DIR/format-1. The broker may be running.
    #[arg(long, conflicts_with = "old_program")]
    pub delete_old: bool,
}

#[derive(Debug, thiserror::Error)]
enum Error {
    #[error(
        "the old broker did not shut down cleanly, and only it can replay its log: add --old-program with the path of its \
         cmq-broker, or start it once and stop it with SIGTERM"
    )]
    UncleanShutdown,
    #[error("--old-program {}: {problem}", program.display())]
    OldProgram { program: PathBuf, problem: String },
    #[error("there is no data of a broker: check --data-dir")]
    NoData,
    #[error("{} is left from an earlier migration: move it away first", .0.display())]
    AlreadyKept(PathBuf),
    #[error("the broker runs as user {0}, and could not open files of root: run this as that user")]
    WrongUser(u32),
    #[error("{0}{advice}", advice = if .0.is_damage() { ". Run `repair` of the old program first" } else { "" })]
    Store(#[from] StoreError),
    #[error(transparent)]
    Io(#[from] io::Error),
}

impl From<DecodeError> for Error {
    fn from(error: DecodeError) -> Self {
        format1::corrupt(error).into()
    }
}

/// Migrates, and reports what arrived. It is safe to repeat, after a success as after an interruption.
pub fn run(args: &MigrateArgs) -> ExitCode {
    let dir = &args.data_dir;
    let outcome = if args.delete_old { delete_old(dir) } else { migrate(dir, args.old_program.as_deref()) };
    match outcome {
        Ok(report) => {
            say(format!("{}: {report}", dir.display()));
            ExitCode::SUCCESS
        }
        Err(error) => {
            eprintln!("{}: {error}", dir.display());
            ExitCode::FAILURE
        }
    }
}

fn migrate(dir: &Path, old_program: Option<&Path>) -> Result<String, Error> {
    let _guard = Guard::take(dir)?;
    if !format1::is_in(dir) {
        return match Survey::of(dir)?.has_database {
            true => Ok("the data needs no migration".into()),
            false => Err(Error::NoData),
        };
    }
    check_user(dir)?;
    let swap = Swap::new(dir);
    let report = if swap.is_committed() {
        "finished an interrupted migration".into()
    } else {
        swap.begin()?;
        // The next attempt removes what cannot be removed now.
        let totals = convert(dir, &swap, old_program).inspect_err(|_| _ = swap.clean_up())?;
        swap.commit()?;
        let Totals { queues, messages, rewindable } = totals;
        format!(
            "migrated {queues} queues with {messages} messages, and {rewindable} deleted ones for rewinds"
        )
    };
    swap.finish()?;
    Ok(format!("{report}. The old data stays in {} until you remove it", swap.kept().display()))
}

fn check_user(dir: &Path) -> Result<(), Error> {
    match dir.join(format1::SIDE_FILE).metadata().map(|file| file.uid()) {
        Ok(owner) if owner != 0 && geteuid().is_root() => Err(Error::WrongUser(owner)),
        _ => Ok(()),
    }
}

/// Writes the new volume to its staging directory. The old one is only read.
fn convert(dir: &Path, swap: &Swap<'_>, old_program: Option<&Path>) -> Result<Totals, Error> {
    let _progress = Progress::start("migrating");
    let copy = swap.working_copy();
    format1::copy(dir, &copy)?;
    if let Some(program) = old_program {
        old_program::recover(program, &copy)
            .map_err(|error| Error::OldProgram { program: program.into(), problem: error.to_string() })?;
    }
    let source = Source::open(&copy)?;
    let successor = source.successor()?;
    let mut volume = FreshVolume::create(&swap.staged())?;
    let (reader, writer) = io::pipe()?;
    let (exported, restored) = std::thread::scope(|scope| {
        let export = scope.spawn(|| source.export(writer));
        let restored = restore(&mut BlockReader::new(reader), successor, Ageing::FromSend, &mut |write| {
            volume.put(write)
        });
        (export.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic)), restored)
    });
    // A failure at one end of the pipe fails the other end too. Report the cause.
    match (exported, restored) {
        (Ok(totals), Ok(_)) => Ok(volume.finish().map(|()| totals)?),
        (Ok(_) | Err(Error::Io(_)), Err(error)) => Err(error.into()),
        (Err(error), _) => Err(error),
    }
}

/// For containers, whose image has no `rm`.
fn delete_old(dir: &Path) -> Result<String, Error> {
    format1::refuse(dir)?;
    if !DiskStore::is_in(dir) {
        return Err(Error::NoData);
    }
    let kept = Swap::new(dir).kept();
    if !kept.exists() {
        return Ok("there is no old data".into());
    }
    let _guard = Guard::take(&kept)?;
    std::fs::remove_dir_all(&kept)?;
    Ok(format!("deleted {}", kept.display()))
}
