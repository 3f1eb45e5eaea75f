//! Instructions for a message, against the last release. Callgrind counts them, because most virtual machines have no
//! hardware counters.

use std::cell::Cell;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::rc::Rc;

use cmq_harness::error::{Error, Result};
use cmq_harness::process::{Program, Server};
use serde_json::json;
use tempfile::TempDir;

use super::{Bench, create_queue};
use crate::contender::broker::{ProductionClient, plain_work};
use crate::contender::{Client, Load, share};
use crate::report::{Section, spread};
use crate::signer::Credentials;
use crate::tls::Certificate;
use crate::tool;

const QUEUE: &str = "instructions";
/// The drain takes what the batches have left.
const LOADS: [Load; 3] = [Load::Cycle, Load::Batches, Load::Drain];

/// The flags of `bench instructions`.
#[derive(clap::Args)]
pub struct InstructionsOptions {
    /// Messages of a round
    #[arg(long, default_value_t = 5000, value_parser = clap::value_parser!(u64).range(10..))]
    messages: u64,
    /// Use TLS, signatures, JSON bodies and three attributes
    #[arg(long)]
    signed: bool,
    /// Where to keep the profile of the last round of each load, for callgrind_annotate
    #[arg(long, value_name = "DIR")]
    profiles: Option<PathBuf>,
}

/// Counts for the broker and for the program `release`.
///
/// # Errors
/// Valgrind is not installed, a broker does not start, or a request fails.
pub async fn compare(bench: &Bench, release: &Path, options: &InstructionsOptions) -> Result<Section> {
    tool::check_installed(&["valgrind", "vgdb"])?;
    let old = count(bench, "release", release, options).await?;
    let new = count(bench, "broker", &bench.broker.path, options).await?;
    let how = format!(
        "Instructions of all threads outside the kernel, for a message of 1 KiB by SQS{}, on {} connections. {} rounds of {} \
         messages; median (smallest – largest).",
        if options.signed { " with TLS, signatures, JSON bodies and attributes" } else { "" },
        bench.plan.connections,
        bench.pairs,
        options.messages
    );
    let mut section = Section::new("Instructions", how, &["", "release", "broker", "ratio"]);
    for ((load, old), new) in LOADS.into_iter().zip(old).zip(new) {
        let ratio = spread(&new.iter().zip(&old).map(|(new, old)| new / old).collect(), 2);
        let [old, new] = [old, new].map(|counts| spread(&counts.into_iter().collect(), 0));
        section.row([load.name().into(), old, new, ratio]);
    }
    Ok(section)
}

/// Instructions for a message in each round of each load.
async fn count(
    bench: &Bench,
    name: &str,
    path: &Path,
    options: &InstructionsOptions,
) -> Result<[Vec<f64>; LOADS.len()]> {
    let mut program = Program { path: path.into(), ..bench.broker.clone() };
    let tls = options.signed.then(|| Certificate::create(bench.dir.path().join("tls"))).transpose()?;
    if let Some(tls) = &tls {
        program = Credentials::of_benchmark().with_tls(program, tls, bench.dir.path())?;
    }
    let mut callgrind = Callgrind::start(bench, program).await?;
    let mut clients = Clients::create_queue(&callgrind.broker, tls).await?;
    callgrind.control(&["instrumentation", "on"])?;
    // The warm-up: buffers grow, and Valgrind translates the code.
    clients.connect(bench, &callgrind.broker, Load::Cycle).await?;
    clients.run(bench, &callgrind.broker, Load::Cycle, options.messages / 10).await?;
    let mut counts = LOADS.map(|_| Vec::new());
    for _ in 0..bench.pairs {
        for (load, counts) in LOADS.into_iter().zip(&mut counts) {
            clients.connect(bench, &callgrind.broker, load).await?;
            callgrind.control(&["zero"])?;
            let messages = clients.run(bench, &callgrind.broker, load, options.messages).await?;
            let profile = callgrind.dump()?;
            let each = total(&profile)? as f64 / messages as f64;
            eprintln!("{}, {name}: {each:.0} instructions each", load.name());
            counts.push(each);
            if let Some(dir) = &options.profiles {
                let file = dir.join(format!("{name}-{load:?}.callgrind").to_lowercase());
                let written = fs::create_dir_all(dir).and_then(|()| fs::write(&file, profile));
                written.map_err(Error::io(format!("cannot write {}", file.display())))?;
            }
        }
    }
    Ok(counts)
}

/// Who makes the load.
enum Clients {
    Plain,
    Signed(Certificate, Vec<ProductionClient>),
}

impl Clients {
    async fn create_queue(broker: &Server, tls: Option<Certificate>) -> Result<Self> {
        let Some(tls) = tls else { return create_queue(broker, QUEUE).await.map(|()| Self::Plain) };
        let mut owner = signed_client(broker, &tls, Load::Send).await?;
        owner.call("CreateQueue", json!({"QueueName": QUEUE}).to_string()).await?;
        Ok(Self::Signed(tls, Vec::new()))
    }

    /// Makes the handshakes of TLS for the next round, which must not count for its messages.
    async fn connect(&mut self, bench: &Bench, broker: &Server, load: Load) -> Result<()> {
        if let Self::Signed(tls, clients) = self {
            clients.clear();
            for _ in 0..bench.plan.connections {
                clients.push(signed_client(broker, tls, load).await?);
            }
        }
        Ok(())
    }

    /// Moves up to so many messages, and gives their number.
    async fn run(&mut self, bench: &Bench, broker: &Server, load: Load, messages: u64) -> Result<u64> {
        let (units, work) = (messages / load.batch() as u64, |seed| plain_work(QUEUE, load, seed));
        let Self::Signed(_, clients) = self else {
            let round = match load {
                Load::Cycle => bench.load(broker, units, work).await,
                Load::Send | Load::Batches => bench.load(broker, units, |seed| work(seed).send).await,
                Load::Drain => bench.load(broker, units, |seed| work(seed).consume).await,
            };
            return Ok(round?.messages);
        };
        let moved = Rc::new(Cell::new(0));
        let count = moved.clone();
        let step = async move |client: &mut ProductionClient| {
            if load != Load::Drain {
                client.send().await?;
            }
            let messages = match load {
                Load::Send | Load::Batches => load.batch() as u64,
                Load::Cycle | Load::Drain => client.consume().await?,
            };
            count.set(count.get() + messages);
            Ok(())
        };
        *clients = share(std::mem::take(clients), units as usize, step).await?;
        Ok(moved.get())
    }
}

async fn signed_client(broker: &Server, tls: &Certificate, load: Load) -> Result<ProductionClient> {
    ProductionClient::connect(broker.client, tls, &Credentials::of_benchmark(), QUEUE, load).await
}

/// A broker that runs under Callgrind.
struct Callgrind {
    broker: Server,
    dir: TempDir,
    dumps: usize,
}

impl Callgrind {
    async fn start(bench: &Bench, program: Program) -> Result<Self> {
        let dir = tempfile::tempdir_in(&bench.dir).map_err(Error::io("cannot make a data directory"))?;
        let out = format!("--callgrind-out-file={}", dir.path().join("profile").display());
        // Valgrind runs one thread at a time. Without fair turns, the size of a log entry would be left to chance.
        let launcher = [
            "valgrind",
            "--tool=callgrind",
            "--instr-atstart=no",
            "--fair-sched=yes",
            &out,
            &pipes_flag(&dir),
        ]
        .map(String::from);
        let program = Program { launcher: launcher.into(), ..program };
        let broker = program.start(&dir.path().join("data"), &dir.path().join("log")).await?;
        Ok(Self { broker, dir, dumps: 0 })
    }

    fn control(&self, command: &[&str]) -> Result<()> {
        // The broker's timers wake Valgrind, so vgdb needs no ptrace for that, which containers often forbid.
        tool::run(Command::new("vgdb").args([&pipes_flag(&self.dir), "--max-invoke-ms=0"]).args(command))
    }

    /// The profile since the counters were zeroed.
    fn dump(&mut self) -> Result<String> {
        self.control(&["dump"])?;
        self.dumps += 1;
        let file = self.dir.path().join(format!("profile.{}", self.dumps));
        fs::read_to_string(file).map_err(Error::io("cannot read the profile of Callgrind"))
    }
}

/// With its pipes in `dir`, vgdb finds this Valgrind and no other.
fn pipes_flag(dir: &TempDir) -> String {
    format!("--vgdb-prefix={}", dir.path().join("vgdb").display())
}

fn total(profile: &str) -> Result<u64> {
    let total = profile.lines().rev().find_map(|line| line.strip_prefix("totals: ")?.parse().ok());
    total.filter(|total| *total > 0).ok_or_else(|| Error::Server("Callgrind has counted nothing".into()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_empty_or_cut_profile_has_no_total() {
        assert_eq!(total("events: Ir\nsummary: 9\n\nfn=(1) main\n0 7\n\ntotals: 7\n").unwrap(), 7);
        assert!(total("events: Ir\nsummary: 9\n").is_err());
        assert!(total("events: Ir\ntotals: 0\n").is_err());
    }
}
