//! What the programs of the loops share: flags, the place of the data, the verdict.

use std::io;
use std::path::PathBuf;
use std::process::ExitCode;

use clap::Args;
use cmq_harness::process::Program;
use tokio::signal::unix::{SignalKind, signal};
use tokio::task::LocalSet;

use crate::forgetfs::{self, Survival};
use crate::report::{Expectation, Outcome};
use crate::volume::Loss;

/// The verdict was not the expected one.
const FAILED: u8 = 1;
/// The loop could not be run.
const NOT_RUN: u8 = 2;

/// Flags of every loop.
#[derive(Debug, Args)]
pub struct Common {
    /// The broker's binary; by default `cmq-broker` beside this one.
    #[arg(long)]
    broker: Option<PathBuf>,
    /// A further flag for the broker, as `--broker-arg=--shards=2`; may be repeated.
    #[arg(long = "broker-arg", allow_hyphen_values = true)]
    broker_args: Vec<String>,
    /// Where the broker's data is; it must be empty. By default a temporary directory, removed when all is
    /// well.
    #[arg(long)]
    dir: Option<PathBuf>,
    /// Acknowledged sends and deletes between two faults, at least.
    #[arg(long, default_value_t = 1_000)]
    acks: u64,
    /// Connections under load, three in five of them producers.
    #[arg(long, default_value_t = 20)]
    connections: usize,
    /// Seed of the test's choices; by default a random one, which is printed.
    #[arg(long)]
    seed: Option<u64>,
    /// Run on a file system that loses at each kill what was not synced.
    #[arg(long)]
    pub forget: bool,
    /// What of the unsynced data survives a kill; by default nothing or a torn prefix, chosen anew at each
    /// kill.
    #[arg(long, value_enum, requires = "forget")]
    survival: Option<Survival>,
    /// The broker's sync is off: succeed only if something acknowledged is lost.
    #[arg(long)]
    pub expect_loss: bool,
}

/// What every loop is run with.
#[derive(Clone, Debug)]
pub struct Setup {
    /// The broker.
    pub program: Program,
    /// Where its volumes are made.
    pub root: PathBuf,
    /// What a kill does to unsynced data.
    pub loss: Loss,
    /// Acknowledged sends and deletes between two faults, at least.
    pub acknowledged_min: u64,
    /// Connections under load.
    pub connections: usize,
    /// Seed of all choices of the test; what brokers and the machine do is not seeded.
    pub seed: u64,
}

impl Setup {
    /// Chooses how many acknowledgements come before the next fault.
    pub(crate) fn acknowledgements(&self, random: &mut fastrand::Rng) -> u64 {
        random.u64(self.acknowledged_min..=self.acknowledged_min * 3 / 2)
    }
}

impl Common {
    fn setup(&self, root: PathBuf) -> io::Result<Setup> {
        let path = match &self.broker {
            Some(path) => path.clone(),
            None => std::env::current_exe()?.with_file_name("cmq-broker"),
        };
        if !path.is_file() {
            let text = format!("{} does not exist; build it or name it by --broker", path.display());
            return Err(io::Error::other(text));
        }
        Ok(Setup {
            program: Program { arguments: self.broker_args.clone(), ..Program::new(path) },
            root,
            loss: if self.forget { Loss::PowerCut(self.survival) } else { Loss::None },
            acknowledged_min: self.acks,
            connections: self.connections,
            seed: self.seed.unwrap_or_else(|| fastrand::u64(..)),
        })
    }

    fn expectation(&self) -> Expectation {
        if self.expect_loss { Expectation::Loss } else { Expectation::Sound }
    }
}

/// Runs a loop in its directory and prints what it found. The exit code is 0 when that was as expected, 1 when not, and 2
/// when the loop could not be run.
pub async fn run<O: Outcome>(
    name: &str,
    common: &Common,
    run: impl AsyncFnOnce(Setup) -> io::Result<O>,
) -> ExitCode {
    match LocalSet::new().run_until(judge(name, common, run)).await {
        Ok(true) => ExitCode::SUCCESS,
        Ok(false) => ExitCode::from(FAILED),
        Err(error) => {
            eprintln!("{name}: {error}");
            ExitCode::from(NOT_RUN)
        }
    }
}

async fn judge<O: Outcome>(
    name: &str,
    common: &Common,
    run: impl AsyncFnOnce(Setup) -> io::Result<O>,
) -> io::Result<bool> {
    if let Some(reason) = forgetfs::unavailable().filter(|_| common.forget) {
        return Err(io::Error::other(format!("--forget needs FUSE: {reason}")));
    }
    let (root, temporary) = match &common.dir {
        Some(dir) => (dir.clone(), None),
        None => {
            let temporary = tempfile::Builder::new().prefix(&format!("{name}-")).tempdir()?;
            (temporary.path().to_owned(), Some(temporary))
        }
    };
    std::fs::create_dir_all(&root)?;
    if std::fs::read_dir(&root)?.next().is_some() {
        return Err(io::Error::other(format!("{} is not empty", root.display())));
    }
    let setup = common.setup(root)?;
    let mut terminate = signal(SignalKind::terminate())?;
    // Dropping the run ends the brokers.
    let outcome = tokio::select! {
        outcome = run(setup) => outcome,
        _ = tokio::signal::ctrl_c() => Err(io::Error::other("interrupted")),
        _ = terminate.recv() => Err(io::Error::other("interrupted")),
    };
    let is_met = outcome.as_ref().is_ok_and(|outcome| outcome.meets(common.expectation()));
    if let Some(temporary) = temporary.filter(|_| !is_met) {
        println!("the data is kept in {}", temporary.keep().display());
    }
    println!("\n{}", outcome?);
    println!("{}", verdict(common.expectation(), is_met));
    Ok(is_met)
}

fn verdict(expectation: Expectation, is_met: bool) -> &'static str {
    match (expectation, is_met) {
        (Expectation::Sound, true) => "PASS: every acknowledged message is where it should be",
        (Expectation::Sound, false) => "FAIL: see the findings",
        (Expectation::Loss, true) => "PASS: the loss that was expected was found",
        (Expectation::Loss, false) => "FAIL: nothing acknowledged was lost",
    }
}
