//! `cmq-broker restore`: a data directory from a backup. Nobody can serve it before it is complete.

mod expired;
mod webhooks;

use std::collections::BTreeMap;
use std::io::{self, Read};
use std::path::{Path, PathBuf};
use std::process::ExitCode;

use clap::Args;
use cmq_admin::topics::HttpTarget;
use cmq_base::flags;
use cmq_base::output::{Progress, say};
use cmq_base::text::escape;
use cmq_engine::limits::SHARDS_MAX;
use cmq_peers as peers;
use cmq_replication::backup::format::{Beginning, BlockReader};
use cmq_replication::backup::restore::{Ageing, Report, Successor, restore};
use cmq_storage::disk::DiskStore;
use cmq_storage::offline::{FreshVolume, Guard, database, format1, restoring, sync_names};
use cmq_storage::{StoreError, Write};
use time::OffsetDateTime;
use time::format_description::well_known::Rfc3339;

use crate::backup::encryption::Identities;
use crate::backup::{cloud, descent, place};

/// Which backup goes where.
#[derive(Clone, Debug, Args)]
#[command(after_help = cloud::HELP)]
pub struct RestoreArgs {
    /// Restore FILE or s3://BUCKET/KEY, or the newest backup in DIR/ or s3://BUCKET/FOLDER/. gs:// and az:// work like s3://.
    /// `-` is standard input. A folder with backups of unrelated clusters is listed instead, so that you can name one.
    #[arg(long, value_name = "PLACE")]
    pub from: String,
    /// Write the data to this directory, which must be new or empty.
    #[arg(long, env = "CMQ_DATA_DIR", value_name = "DIR", default_value = "cmq-data")]
    pub data_dir: PathBuf,
    /// Add empty shards to those of the backup, up to this number.
    #[arg(long, env = "CMQ_SHARDS", value_name = "N", value_parser = flags::whole(1..=SHARDS_MAX))]
    pub shards: Option<u16>,
    /// Succeed without restoring if the directory has data, so that the command can run before every start.
    #[arg(long)]
    pub if_empty: bool,
    /// Restore only in the pod with this name. The other pods of its StatefulSet get the data by replication.
    #[arg(long, value_name = "NAME", requires = "pod")]
    pub only_on: Option<String>,
    /// Name of this pod, for --only-on.
    #[arg(long, env = "CMQ_POD", value_name = "NAME")]
    pub pod: Option<String>,
    /// Decrypt the backup with one of the private keys in this file of age-keygen. A backup that is not encrypted is then refused.
    #[arg(long, value_name = "FILE")]
    pub decrypt_with: Option<PathBuf>,
    /// Ask the instance metadata service for credentials if no variable gives any: for the role of an EC2 node, GKE Workload Identity,
    /// or a managed identity of Azure.
    #[arg(long)]
    pub instance_metadata: bool,
    /// Let retention count from the send, so that the messages that are past it expire when a broker starts.
    #[arg(long, conflicts_with = "keep_expired")]
    pub drop_expired: bool,
    /// Keep every message: each gets one full retention from now on, and each purge or deletion its full time in the trash. What had
    /// expired or was discarded stays there only for the rest of its time. This is the default.
    #[arg(long)]
    pub keep_expired: bool,
}

/// What a backup was of, and what it held.
struct Restored {
    report: Report,
    bytes: u64,
    contents: String,
    /// HTTP subscriptions by `TOPIC/NAME`.
    webhooks: BTreeMap<String, HttpTarget>,
}

/// Restores, and says what. Fails when nothing was restored and something should have been.
pub fn run(args: &RestoreArgs) -> ExitCode {
    let dir = args.data_dir.display();
    if let Some(wanted) = args.only_on.as_ref().filter(|_| args.only_on != args.pod) {
        say(format!("this is not {wanted}; nothing was restored"));
        return ExitCode::SUCCESS;
    }
    match has_data(&args.data_dir) {
        false => {}
        true if args.if_empty => {
            say(format!("{dir} has data already; nothing was restored"));
            return ExitCode::SUCCESS;
        }
        true if format1::is_in(&args.data_dir) => {
            eprintln!("{}", StoreError::NeedsMigration(dir.to_string()));
            return ExitCode::FAILURE;
        }
        true => {
            eprintln!("{dir} has data already: restore into another directory");
            return ExitCode::FAILURE;
        }
    }
    let (backup, address) = match open(args) {
        Ok(opened) => opened,
        Err(error) => {
            eprintln!("{error}. Nothing was restored");
            return ExitCode::FAILURE;
        }
    };
    let ageing = if args.drop_expired { Ageing::FromSend } else { Ageing::FromRestore };
    match restore_into(&args.data_dir, backup, args.shards, ageing) {
        Ok(Restored { report, bytes, contents, webhooks }) => {
            if let Some(warning) = expired::warning(&report.expired) {
                eprintln!("{warning}");
            }
            for (name, _) in webhooks.iter().filter(|(_, target)| target.lacks_credentials()) {
                eprintln!(
                    "warning: the backup omits the credentials of {}; its messages wait until you declare or subscribe it again",
                    escape(name)
                );
            }
            if !webhooks.is_empty() {
                eprintln!(
                    "the backup has HTTP subscriptions ({}), which push as soon as a broker starts; start it with --push-paused to hold them",
                    webhooks.len()
                );
            }
            let Beginning { written_by, made_ms, cluster_id, shards, .. } = report.beginning;
            let written_by = escape(written_by);
            let made = OffsetDateTime::from_unix_timestamp((made_ms / 1_000) as i64).ok();
            let made = made.and_then(|made| made.format(&Rfc3339).ok()).unwrap_or_default();
            say(format!(
                "restored {bytes} bytes of {address} into {dir}: made at {made} by version {written_by}, of cluster \
                 {cluster_id:032x}, with {shards} shards, {contents}"
            ));
            ExitCode::SUCCESS
        }
        Err(error) => {
            eprintln!("{address}: {error}. Nothing was restored");
            ExitCode::FAILURE
        }
    }
}

/// The plain backup at a place, and its address.
fn open(args: &RestoreArgs) -> Result<(Box<dyn Read>, String), String> {
    let from = &args.from;
    let identities = Identities::read(args.decrypt_with.as_deref()).map_err(|error| error.to_string())?;
    let (file, address) = place::open(from, args.instance_metadata)
        .map_err(|error| format!("cannot open the backup {from}: {error}"))?;
    let backup = identities.reader(file).map_err(|error| format!("{address}: {error}"))?;
    Ok((backup, address))
}

fn failure(what: &'static str, path: &Path, error: &io::Error) -> StoreError {
    StoreError::Io(what, format!("{}: {error}", path.display()))
}

/// Whether a directory has data of a broker. What an interrupted restore left is none, nor are files that a new volume comes with.
fn has_data(dir: &Path) -> bool {
    !restoring(dir).exists() && (DiskStore::is_in(dir) || peers::is_of_cluster(dir))
}

/// Writes the volume beside its place, and puts it there when it is complete.
fn restore_into(
    dir: &Path,
    from: impl Read,
    shards: Option<u16>,
    ageing: Ageing,
) -> Result<Restored, StoreError> {
    let _guard = Guard::create(dir)?;
    // It may have taken minutes to open the backup.
    if has_data(dir) {
        return Err(StoreError::Io(
            "restore the backup",
            format!("{} has got data meanwhile", dir.display()),
        ));
    }
    clear(dir)?;
    let fresh = restoring(dir);
    std::fs::create_dir_all(&fresh).map_err(|error| failure("make a directory", &fresh, &error))?;
    sync_names(dir)?;
    let restored = write(&fresh, from, shards, ageing).and_then(|restored| {
        for name in [database(Path::new("")), PathBuf::from("durable")] {
            let path = dir.join(&name);
            std::fs::rename(fresh.join(&name), &path)
                .map_err(|error| failure("move a file", &path, &error))?;
        }
        sync_names(dir)?;
        Ok(restored)
    });
    match restored {
        Ok(restored) => {
            remove(&fresh)?;
            sync_names(dir)?;
            Ok(restored)
        }
        Err(error) => {
            // The first error says more. What stays keeps brokers away.
            let _ = clear(dir);
            Err(error)
        }
    }
}

fn write(fresh: &Path, from: impl Read, shards: Option<u16>, ageing: Ageing) -> Result<Restored, StoreError> {
    let mut entropy = [0; 48];
    getrandom::fill(&mut entropy).map_err(|error| StoreError::Io("get random bytes", error.to_string()))?;
    let (id, key) = entropy.split_first_chunk().expect("it is longer");
    let key = key.try_into().expect("48 less 16 bytes");
    let mut blocks = BlockReader::new(from);
    let mut volume = FreshVolume::create(fresh)?;
    let now_ms = (OffsetDateTime::now_utc().unix_timestamp_nanos() / 1_000_000) as u64;
    let id = descent::child_of(&blocks.beginning()?, now_ms, u128::from_be_bytes(*id));
    let successor = Successor { identity: (id, key), shards, now_ms };
    let progress = Progress::start("restoring");
    let mut webhooks = BTreeMap::new();
    let report = restore(&mut blocks, successor, ageing, &mut |write| {
        if let Write::Put(_, _, value) = &write {
            progress.add(value.len());
        }
        webhooks.extend(webhooks::restored_by(&write));
        volume.put(write)
    })?;
    volume.finish()?;
    Ok(Restored { report, bytes: blocks.bytes(), contents: blocks.contents(), webhooks })
}

/// Removes everything that a restore makes; what keeps brokers away goes last.
fn clear(dir: &Path) -> Result<(), StoreError> {
    [database(dir), dir.join("durable")].iter().try_for_each(|path| remove(path))?;
    sync_names(dir)?;
    remove(&restoring(dir))
}

fn remove(path: &Path) -> Result<(), StoreError> {
    let removed = if path.is_dir() { std::fs::remove_dir_all(path) } else { std::fs::remove_file(path) };
    match removed {
        Err(error) if error.kind() != io::ErrorKind::NotFound => {
            Err(failure("remove what is left", path, &error))
        }
        _ => Ok(()),
    }
}
