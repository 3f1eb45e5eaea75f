//! `cmq-broker force-new-cluster`: after a permanent loss of quorum, makes one surviving volume the only member of a new cluster.
//!
//! The volume is rewritten as by a repair with losses, because the lost members may have committed more than the survivor has: message ids
//! skip ahead, and receipt handles get a new key. Its whole log is applied, since any entry in it may have been acknowledged. The cluster
//! id stays, so that `--cluster-id` and the rotation of backups go on working.

mod assessment;

use std::path::{Path, PathBuf};
use std::process::ExitCode;

use clap::Args;
use cmq_admin::ForceNewCluster;
use cmq_base::output::say;
use cmq_base::wall_clock;
use cmq_peers::{MembersError, Survivor};
use cmq_storage::StoreError;
use cmq_storage::offline::{Guard, check_not_half_repaired, format1};

use super::losses::Losses;
use super::{check_user, losses, rebuild, swap};
use crate::inspect::findings;
use crate::inspect::volume::Volume;
use assessment::Assessment;

/// Which survivor, and how far to go.
#[derive(Clone, Debug, Args)]
pub struct ForceArgs {
    /// Use this data directory of the surviving broker. Stop that broker first.
    #[arg(long, env = "CMQ_DATA_DIR", value_name = "DIR", default_value = "cmq-data")]
    pub data_dir: PathBuf,
    /// Create the new cluster. Without this flag, the command changes nothing.
    #[arg(long)]
    pub apply: bool,
    /// Go on even if this volume is known to be incomplete, because it is corrupt or was not a voter of every shard.
    #[arg(long, requires = "apply")]
    pub accept_loss: bool,
    /// Keep a few MiB of temporary files in this directory. Default: the system's temporary directory.
    #[arg(long, value_name = "DIR")]
    pub scratch: Option<PathBuf>,
}

/// Why no new cluster was founded.
#[derive(Debug, thiserror::Error)]
#[expect(missing_docs, reason = "the message of each variant describes it")]
pub enum ForceError {
    #[error("{}: no data of a cluster is there: choose the data directory of a member that has served", .0.display())]
    NoMember(PathBuf),
    #[error(
        "this volume is incomplete: {0}. Nothing was changed. Choose another survivor, or add --accept-loss to the command \
         (`,accept-loss` to the annotation)"
    )]
    Incomplete(String),
    #[error(
        "{0}. Nothing was changed. If the new database did not fit beside the old one, enlarge the volume"
    )]
    Rewrite(StoreError),
    #[error(transparent)]
    Members(#[from] MembersError),
    #[error(transparent)]
    Store(#[from] StoreError),
}

/// Says what a new cluster on this volume may lack, and founds it with `--apply`.
pub fn run(args: &ForceArgs) -> ExitCode {
    match force(args, |line| say(line)) {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            eprintln!("{error}");
            ExitCode::FAILURE
        }
    }
}

/// The same before a broker starts, if `request` names its volume. The volume gets another id, so a request acts only once.
pub fn before_start(dir: &Path, request: ForceNewCluster) -> Result<(), ForceError> {
    if Survivor::read(dir)?.is_none_or(|survivor| survivor.volume() != request.volume) {
        tracing::info!("--force-new-cluster names another volume, and is ignored");
        return Ok(());
    }
    // A pod can write nowhere else.
    let scratch = Some(dir.into());
    let args = ForceArgs { data_dir: dir.into(), apply: true, accept_loss: request.accepts_loss, scratch };
    force(&args, |line| tracing::warn!("force-new-cluster: {line}"))
}

fn force(args: &ForceArgs, report: impl Fn(&str)) -> Result<(), ForceError> {
    let dir = &args.data_dir;
    let scratch = args.scratch.clone().unwrap_or_else(std::env::temp_dir);
    let guard = Guard::take(dir)?;
    format1::refuse(dir)?;
    let survivor = Survivor::read(dir)?.ok_or_else(|| ForceError::NoMember(dir.clone()))?;
    if args.apply {
        check_user(dir)?;
        clean_up_interrupted(dir)?;
    }
    let mut volume = Volume::read(dir, &scratch, guard)?;
    let cluster_id = volume.catalogue().cluster_id().ok_or_else(|| ForceError::NoMember(dir.clone()))?;

    let mut assessment = Assessment::of_member(&volume, &survivor);
    make_sole_member(&mut volume, &survivor, cluster_id);
    let losses = losses::find(&mut volume, wall_clock::now_ms())?;
    assessment.add_contents(&volume, &losses);
    assessment.lines().for_each(|line| report(&line));

    if !args.apply {
        let flags = if assessment.first_gap().is_some() { "--apply --accept-loss" } else { "--apply" };
        report(&format!("nothing was changed; if the other members are gone for good, {flags} does it"));
        return Ok(());
    }
    if let Some(gap) = assessment.first_gap().filter(|_| !args.accept_loss) {
        return Err(ForceError::Incomplete(gap.into()));
    }
    let old = rewrite(dir, &mut volume, survivor, &losses)?;
    // The old database takes room that the broker may need. It goes once the new one is known to hold all that it had.
    let is_redundant =
        assessment.first_gap().is_none() && is_sound(Volume::read(dir, &scratch, volume.close())?)?;
    if !is_redundant || std::fs::remove_dir_all(&old).is_err() {
        report(&format!("the old database is kept in {}", old.display()));
    }
    report(
        "done: this broker is the only member of a new cluster. Run it with --join, and add members with empty volumes",
    );
    Ok(())
}

/// Completes an exchange of databases that had begun, or removes a half-written one.
fn clean_up_interrupted(dir: &Path) -> Result<(), StoreError> {
    if check_not_half_repaired(dir).is_err() { swap::finish(dir) } else { swap::clear(dir) }
}

/// Changes the groups in memory.
fn make_sole_member(volume: &mut Volume, survivor: &Survivor, cluster_id: u128) {
    let node = survivor.new_node();
    volume.node = node;
    volume.groups.iter_mut().for_each(|group| group.leave_to(node));
    // A shard may have learned of an upgrade that this replica of the catalogue missed.
    let engines = volume.groups.iter().map(|group| group.machine.engine());
    let newest = engines.max_by_key(|engine| engine.number).cloned().unwrap_or_default();
    if let Some(catalogue) = volume.groups[0].machine.catalogue_mut() {
        catalogue.keep_founding(cluster_id, newest);
    }
}

/// Replaces the database and the identity of the member. Returns where the old database is.
fn rewrite(
    dir: &Path,
    volume: &mut Volume,
    survivor: Survivor,
    losses: &Losses,
) -> Result<PathBuf, ForceError> {
    let mut random = [0; 16];
    getrandom::fill(&mut random).map_err(|error| StoreError::Io("get random bytes", error.to_string()))?;
    let new_volume = u128::from_be_bytes(random);
    if let Err(error) = rebuild::write(volume, losses, true, &swap::fresh(dir)) {
        _ = swap::clear(dir);
        return Err(ForceError::Rewrite(error));
    }
    survivor.fence(new_volume)?;
    let old = swap::exchange(dir)?;
    survivor.found(new_volume)?;
    Ok(old)
}

/// Whether every row and every message of a volume can be read.
fn is_sound(mut volume: Volume) -> Result<bool, StoreError> {
    let losses = losses::find(&mut volume, wall_clock::now_ms())?;
    Ok(losses.lines.is_empty() && losses.tables.is_empty() && findings::of(&volume).is_empty())
}
