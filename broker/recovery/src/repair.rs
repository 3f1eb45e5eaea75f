//! `cmq-broker repair`: what can be saved of a damaged data directory. It says what it would do, and does it only when told.
//!
//! Repair reads every frame whose head is right (`storage/src/log/salvage.rs`). Behind a gap the rows of a state may be of different
//! times. So the bodies decide which messages there are, and old rows and entries only tell their queues
//! (`replication/src/offline/strays.rs`). After a loss, log indexes, queue ids and epochs jump ahead of those that can still be read, so
//! that no name from before leads to another message. Afterwards the new volume is read like the old one, under the same lock.

pub mod force;
mod losses;
mod rebuild;
mod swap;

use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::process::ExitCode;

use clap::Args;
use cmq_base::flags;
use cmq_engine::catalogue::{Catalogue, Role, Seat};
use rustix::process::geteuid;

use crate::inspect::findings::{self, Finding};
use crate::inspect::volume::Volume;
use cmq_base::output::say;
use cmq_base::wall_clock;
use cmq_peers::{self as peers, Others};
use cmq_replication::NodeId;
use cmq_storage::StoreError;
use cmq_storage::offline::{
    Guard, SideFileState, check_not_half_repaired, format1, mend_tree, write_side_file,
};
pub use swap::old_databases;

/// What to repair, and how far to go.
#[derive(Clone, Debug, Args)]
pub struct RepairArgs {
    /// Use this data directory. Stop its broker first.
    #[arg(long, env = "CMQ_DATA_DIR", value_name = "DIR", default_value = "cmq-data")]
    pub data_dir: PathBuf,
    /// Carry out the repair. Without this flag, the command changes nothing.
    #[arg(long)]
    pub apply: bool,
    /// Repair even if that loses messages or other acknowledged changes.
    #[arg(long, requires = "apply")]
    pub accept_loss: bool,
    /// Delete the old databases that this and earlier repairs have kept, if the result has no damage.
    #[arg(long, requires = "apply")]
    pub delete_old: bool,
    /// Restore this cluster id of 32 hexadecimal digits, if the volume has lost it. Default: the broker makes a new one.
    #[arg(long, env = "CMQ_CLUSTER_ID", value_name = "HEX", value_parser = flags::cluster_id)]
    pub cluster_id: Option<u128>,
    /// Keep a few MiB of temporary files in this directory. Default: the system's temporary directory.
    #[arg(long, value_name = "DIR")]
    pub scratch: Option<PathBuf>,
}

/// What is wrong, and what is done about it.
#[derive(Debug)]
struct Plan {
    lines: Vec<String>,
    /// The database is written anew from what can be read.
    rebuilds: bool,
    /// Something that was acknowledged is gone, or may be.
    is_lossy: bool,
}

/// Looks, says what is to be done, and does it if it is told to. Fails when something is wrong and stays so.
pub fn run(args: &RepairArgs) -> ExitCode {
    match repair(args)
        .and_then(|is_done| if is_done && args.delete_old { delete_old(args) } else { Ok(is_done) })
    {
        Ok(true) => ExitCode::SUCCESS,
        Ok(false) => ExitCode::FAILURE,
        Err(error) => {
            let advice = match peers::others(&args.data_dir) {
                _ if !error.needs_advice() => "",
                Ok(Others::Present) => {
                    ". This cannot be repaired: start the broker, and it gets the data of the others"
                }
                _ => ". This cannot be repaired: restore a backup",
            };
            eprintln!("{error}{advice}");
            ExitCode::FAILURE
        }
    }
}

fn repair(args: &RepairArgs) -> Result<bool, StoreError> {
    let dir = &args.data_dir;
    format1::refuse(dir)?;
    if args.apply {
        check_user(dir)?;
    }
    if args.apply && check_not_half_repaired(dir).is_err() {
        let _guard = Guard::take(dir)?;
        swap::finish(dir)?;
        say("the earlier repair is finished");
        return trust_repaired(args);
    }
    let scratch = args.scratch.clone().unwrap_or_else(std::env::temp_dir);
    let mut volume = Volume::open(dir, &scratch)?;
    if let Some((found, given)) = volume.catalogue().cluster_id().zip(args.cluster_id)
        && found != given
    {
        say(format!(
            "the data is of cluster {found:032x}, and --cluster-id is {given:032x}: check that this is the right volume. Nothing was \
             changed"
        ));
        return Ok(false);
    }
    if args.apply {
        swap::clear(dir)?;
    }
    // The search for losses adds damage that a start does not meet.
    let would_start = findings::of(&volume).is_empty();
    let mut losses = losses::find(&mut volume, wall_clock::now_ms())?;
    losses.saved.extend(args.cluster_id.and_then(|id| give_cluster_id(&mut volume, id)));
    let plan = plan(&volume, &losses);
    if plan.lines.is_empty() {
        say(format!("{}: nothing is wrong", dir.display()));
        return trust_again(args);
    }
    plan.lines.iter().for_each(say);
    losses.causes.iter().for_each(|cause| say(format!("cause: {cause}")));
    losses.lines.iter().for_each(|line| say(format!("lost: {line}")));
    if volume.catalogue().machine.catalogue().is_some_and(|catalogue| !catalogue.is_founded()) {
        say(
            "lost: the id of the cluster. If the broker is started with --cluster-id, as in Kubernetes, give it here too",
        );
    }
    let node = peers::node_of(dir).map_err(unreadable)?.unwrap_or(1);
    let others = peers::others(dir).map_err(unreadable)?;
    if !decides_alone(&volume, node, others) {
        // The others may lack a majority without it, and then could never replace its data.
        if would_start && peers::begins_anew(dir).map_err(unreadable)? {
            say("other brokers vote: this one is not repaired, and the damage stays");
            return trust_again(args);
        }
        say(
            "other brokers vote, and have the data: this one is not repaired. If it is one of three or more, start it: it gets \
             theirs when it meets the damage. If it goes on with its own, or is one of two, give it an empty volume",
        );
        return Ok(false);
    }
    // The rows may be from a time before the others came, and damage can hide that.
    if others == Others::Present {
        say(
            "this broker has others, and its rows may be too old to tell who votes: it is not repaired. Start it, and it gets \
             their data. Only if they never got any: remove the line `others` from the file `member`, and repair again",
        );
        return Ok(false);
    }
    for group in volume.groups.iter_mut().filter(|group| group.members.voters.is_empty()) {
        group.members.voters.push(node);
    }
    if !args.apply {
        let how = if plan.is_lossy { "--apply --accept-loss" } else { "--apply" };
        say(format!("nothing was changed; {how} does it"));
        return Ok(false);
    }
    if plan.is_lossy && !args.accept_loss {
        say("nothing was changed: the repair would lose data; add --accept-loss to allow that");
        return Ok(false);
    }
    if plan.rebuilds {
        rebuild::write(&mut volume, &losses, plan.is_lossy, &swap::fresh(dir)).inspect_err(|_| {
            // What is half written may be what fills the volume.
            _ = swap::clear(dir);
            say("nothing was changed. If the new database did not fit beside the old one: enlarge the volume, or repair a copy");
        })?;
        say(format!("what was there before is kept in {}", swap::exchange(dir)?.display()));
        // A repair must leave nothing for the next one. No broker may start before that is known.
        volume = Volume::read(dir, &scratch, volume.close())?;
        let left = losses::find(&mut volume, wall_clock::now_ms())?;
        let left = self::plan(&volume, &left).lines;
        if !left.is_empty() {
            left.iter().for_each(say);
            say("this is still wrong: run the same command again");
            return Ok(false);
        }
    } else {
        for damage in &volume.survey.damaged_trees {
            mend_tree(damage)?;
        }
        if !matches!(volume.survey.side_file, SideFileState::Number(_)) {
            write_side_file(dir, volume.survey.log_batch)?;
        }
    }
    let queues = volume.catalogue().queues().filter(|entry| entry.role == Role::Queue).count();
    let messages = volume.messages();
    say(format!("the volume holds {queues} queues and {messages} messages"));
    say("done");
    trust_repaired(args)
}

/// Deletes the old databases if nothing is wrong with the volume, and says whether that is so. Not every repair ends with that check.
fn delete_old(args: &RepairArgs) -> Result<bool, StoreError> {
    let is_sound = repair(&RepairArgs { apply: false, accept_loss: false, ..args.clone() })?;
    for old in old_databases(&args.data_dir).filter(|_| is_sound) {
        std::fs::remove_dir_all(&old).map_err(|error| {
            StoreError::Io("delete an old database", format!("{}: {error}", old.display()))
        })?;
        say(format!("{} is deleted", old.display()));
    }
    Ok(is_sound)
}

/// Whoever had the data repaired wants the broker to use it.
fn trust_repaired(args: &RepairArgs) -> Result<bool, StoreError> {
    trust_again(&RepairArgs { accept_loss: true, ..args.clone() })
}

/// What root writes, a broker of another user could not open.
fn check_user(dir: &Path) -> Result<(), StoreError> {
    match dir.join("lock").metadata().map(|lock| lock.uid()) {
        Ok(owner) if owner != 0 && geteuid().is_root() => {
            let detail = format!(
                "the broker runs as user {owner}, and could not open new files: run this as that user"
            );
            Err(StoreError::Io("repair as root", detail))
        }
        _ => Ok(()),
    }
}

/// A repair changes the log. Only a sole voter may do that: a leader would take any other for a replica that has all its entries.
fn decides_alone(volume: &Volume, node: NodeId, others: Others) -> bool {
    let known = Vec::from_iter(volume.groups.iter().filter_map(|group| group.is_decided_by(node)));
    if !known.is_empty() {
        return !known.contains(&false);
    }
    let seats = volume.catalogue().machine.catalogue().into_iter().flat_map(Catalogue::members);
    match Vec::from_iter(seats.map(Seat::node))[..] {
        [] => others == Others::Unknown,
        [only] => only == node,
        _ => false,
    }
}

/// Gives the catalogue the id of its cluster, if it has lost that. Answers what to say then.
fn give_cluster_id(volume: &mut Volume, id: u128) -> Option<String> {
    let engines = volume.shards().iter().map(|shard| shard.machine.engine());
    let engine = engines.max_by_key(|engine| engine.number)?.clone();
    let catalogue = volume.groups[0].machine.catalogue_mut().filter(|catalogue| !catalogue.is_founded())?;
    catalogue.keep_founding(id, engine);
    Some(format!("the id of the cluster is missing; it is set to {id:032x}"))
}

fn unreadable(error: peers::MembersError) -> StoreError {
    StoreError::Io("read what is known of others", error.to_string())
}

/// Lets a broker go on with its own data that was about to ask others for theirs. False: it still is.
fn trust_again(args: &RepairArgs) -> Result<bool, StoreError> {
    if !peers::begins_anew(&args.data_dir).map_err(unreadable)? {
        return Ok(true);
    }
    if !args.accept_loss {
        say(
            "this broker does not use its data, and gets that of the others when most of them are there. If they never will be, \
             --apply --accept-loss lets it go on with its own, which may lack the latest changes",
        );
        return Ok(false);
    }
    peers::trust_again(&args.data_dir).map_err(unreadable)?;
    say("this broker goes on with its own data");
    Ok(true)
}

fn plan(volume: &Volume, losses: &losses::Losses) -> Plan {
    let findings = findings::of(volume);
    let line = |finding: &Finding| format!("{}; {}", finding.what, finding.remedy);
    let mut lines: Vec<String> = findings.iter().map(line).collect();
    lines.extend(losses.tables.iter().map(|what| format!("{what}; what can be read is written anew")));
    lines.extend_from_slice(&losses.saved);
    let losses::Losses { messages, deleted, .. } = *losses;
    if messages > 0 {
        lines.push(format!("{messages} messages cannot be read; they are taken out of their queues"));
    }
    if deleted > 0 {
        lines.push(format!(
            "{deleted} deleted messages cannot be read; a rewind brings back neither them nor others of about the same time"
        ));
    }
    let is_lossy = findings.iter().any(|finding| finding.is_lossy)
        || !losses.saved.is_empty()
        || !losses.lines.is_empty();
    let rebuilds = is_lossy || !volume.survey.log_damage.is_empty() || !losses.tables.is_empty();
    Plan { lines, rebuilds, is_lossy }
}

#[cfg(test)]
mod tests;
