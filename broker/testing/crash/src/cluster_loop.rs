//! The loop with three brokers that answer as one: load, harm, mend, look; at the end, drain and count.
//!
//! Clients are spread over all brokers, and go on at another one when theirs does not answer. Meanwhile a probe measures for
//! how long no send is acknowledged.

mod disk;
mod fleet;
mod groups;
mod members;
mod network;
mod probe;
mod report;

use std::fmt;
use std::io;
use std::path::PathBuf;
use std::rc::Rc;
use std::time::Duration;

use cmq_harness::error::{Error, Result};
use cmq_harness::history::{Call, Recorder};
use cmq_harness::ledger::Finding;
use cmq_harness::session::Book;

use crate::command::Setup;
use crate::load::Load;
use crate::report::acknowledged;
use crate::topics::Topics;
use crate::{queues, rest};
use disk::DiskTimer;
use fleet::Fleet;
use groups::Groups;
pub use members::way;
pub use network::Direction;
use probe::Probe;
use report::Gap;
pub use report::Report;

/// Visibility timeouts of the queues, in seconds.
const VISIBILITY_S: [u64; 3] = [2, 5, 15];
/// How long a leader is paused or cut off, or its disk in trouble, in milliseconds.
const PAUSE_MS: std::ops::RangeInclusive<u64> = 3_000..=8_000;
/// Of a hundred restarts after a kill so many are followed by a kill during recovery, and that one again.
const RECOVERY_KILL_PERCENT: u8 = 20;
/// Clients give up a call after this time: before the end of some pauses, and after that of others.
const ANSWER_WITHIN: Duration = Duration::from_secs(5);
/// How long after it was given up a call may still happen: the rest of a pause, and the time that brokers give a call.
const LATE: Duration = Duration::from_secs(10);
/// Brokers that take longer for the acknowledgements between two faults do not serve.
const LOAD_WITHIN: Duration = Duration::from_secs(60);
const ACKNOWLEDGED_POLL: Duration = Duration::from_millis(2);

/// What is done to brokers.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Harm {
    /// The leader gets SIGKILL, and is started again.
    Kill,
    /// The leader stands still for a while.
    Pause,
    /// The leader gets SIGTERM, and is started again.
    Stop,
    /// Messages between the leader and the others get lost for a while. Needs root and the program `ip`.
    Cut(Direction),
    /// The disk of the leader hangs for a while. Needs a volume that can lose power, as the next one does.
    Hang,
    /// The disk of the leader is full for a while.
    Full,
    /// All brokers get SIGKILL at once, and are started again.
    Outage,
    /// Other brokers are to be the members. Needs [`Plan::joins`].
    Change {
        /// How many there are.
        from: usize,
        /// How many there are to be.
        to: usize,
        /// Whether one of them gets SIGKILL meanwhile, and is started again.
        is_harmed: bool,
    },
    /// A broker gets SIGKILL, and is away for 10 seconds. Then it must catch up without a snapshot.
    Absence,
}

impl Harm {
    /// For how long it may stop sends; none if it may take away most voters.
    fn gap_max(self) -> Option<Duration> {
        match self {
            Harm::Outage => None,
            Harm::Change { from, to, is_harmed: true } if from.min(to) == 1 => None,
            Harm::Stop => Some(Duration::from_millis(300)),
            _ => Some(Duration::from_secs(3)),
        }
    }
}

impl fmt::Display for Harm {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Harm::Kill => "leader killed",
            Harm::Pause => "leader paused",
            Harm::Stop => "leader stopped in order",
            Harm::Cut(Direction::Both) => "leader cut off",
            Harm::Cut(Direction::In) => "leader hears nobody",
            Harm::Cut(Direction::Out) => "leader is not heard",
            Harm::Hang => "disk of the leader hangs",
            Harm::Full => "disk of the leader is full",
            Harm::Outage => "all killed at once",
            Harm::Absence => "one away for 10 s",
            Harm::Change { from, to, is_harmed } => {
                let harm = if *is_harmed { ", one killed meanwhile" } else { "" };
                return write!(f, "members from {from} to {to}{harm}");
            }
        })
    }
}

/// What a run does.
#[derive(Clone, Debug)]
pub struct Plan {
    /// The broker and its load.
    pub setup: Setup,
    /// What is done to the brokers: in any order, or in this one if [`joins`](Self::joins).
    pub faults: Vec<Harm>,
    /// Whether members come and go. It begins with one broker; else there are three all the time.
    pub joins: bool,
    /// Longest time until an ended broker is started again.
    pub down_max: Duration,
    /// By how much a fault may stop sends for longer than brokers promise.
    pub slack: Duration,
    /// Message groups of a FIFO queue with 200 consumers beside the other load; 0: there is none.
    pub fifo_groups: usize,
    /// Whether topics are published to beside the other load.
    pub topics: bool,
    /// The file that gets every call with its answer.
    pub history: Option<PathBuf>,
}

/// Runs the plan, and prints a line for each fault.
///
/// # Errors
/// The volumes cannot be made, or not be removed, or the history not be written.
/// What brokers do wrong is in the report. Must run in a `LocalSet`.
pub async fn run(plan: &Plan) -> io::Result<Report> {
    let book = queues::book(&VISIBILITY_S, LATE, plan.setup.seed);
    book.recorder.replace(plan.history.as_deref().map(Recorder::create).transpose()?);
    let mut run = Run {
        plan,
        fleet: Fleet::new(plan)?,
        disk: DiskTimer::start(&plan.setup.root)?,
        load: Rc::new(Load::new(book.clone())),
        random: fastrand::Rng::with_seed(plan.setup.seed),
        report: Report::default(),
        book,
    };
    if let Err(error) = run.rounds().await {
        // One that ended by itself may be why another did not answer.
        let errors = [Some(error), run.fleet.check().err()];
        errors.iter().flatten().for_each(|error| run.book.find(Finding::NotServing, error.to_string()));
    }
    let all = run.fleet.all();
    run.fleet.kill(&all).await.map_err(io::Error::other)?;
    run.fleet.close()?;
    run.book.recorder.take().map_or(Ok(()), Recorder::close)?;
    run.report.summary.close(&run.book, plan.setup.seed);
    Ok(run.report)
}

struct Run<'a> {
    plan: &'a Plan,
    fleet: Fleet,
    disk: DiskTimer,
    book: Rc<Book>,
    load: Rc<Load>,
    random: fastrand::Rng,
    report: Report,
}

impl Run<'_> {
    async fn rounds(&mut self) -> Result<()> {
        let members = self.fleet.members.clone();
        self.fleet.start(&members)?;
        if self.plan.joins {
            self.fleet.order(&members).await?;
        }
        let after = self.fleet.ready(&members).await?;
        self.report.summary.restarts.push(after);
        queues::create(&self.book, &VISIBILITY_S, self.fleet.doors[0].address).await?;
        Probe::create_queue(&self.fleet.doors[0]).await?;
        let groups = match self.plan.fifo_groups {
            0 => None,
            groups => Some(Groups::start(&self.book, &self.fleet, groups, &mut self.random).await?),
        };
        let ports = Vec::from_iter(members.iter().map(|at| self.fleet.brokers[*at].ports));
        let mut topics = if self.plan.topics { Some(Topics::start(&ports).await?) } else { None };
        let mut faults = self.plan.faults.clone();
        if !self.plan.joins {
            self.random.shuffle(&mut faults);
        }
        for (number, fault) in faults.into_iter().enumerate() {
            let began = self.book.now();
            let done = self.round(fault).await;
            let findings = self.book.findings().counts.total();
            let now = self.book.now();
            println!("{} from {began:.1?} to {now:.1?}: {fault}, {findings} findings", number + 1);
            done?;
            if let Some(topics) = &mut topics {
                topics.toggle_outage().await?;
            }
        }
        let drain_groups = async {
            let (groups, tasks) = groups?;
            Some(groups.drain(tasks).await)
        };
        let drain_topics = async { Some(topics?.drain(&self.book).await) };
        let (drained, totals, published) =
            tokio::join!(rest::drain(&self.book, self.fleet.doors[0].address), drain_groups, drain_topics);
        self.report.groups = totals;
        self.report.summary.topics = published.transpose()?;
        drained?;
        self.fleet.check()?;
        self.report.summary.is_drained = true;
        self.book.record("", self.book.now(), || Call::Drained);
        Ok(())
    }

    /// Loads the brokers, does harm to them, and often compares the counts of each with the ledgers when all are there again.
    async fn round(&mut self, fault: Harm) -> Result<()> {
        let clients = (0..self.plan.setup.connections).map(|number| self.fleet.client(number, ANSWER_WITHIN));
        let tasks = self.load.start(clients, &mut self.random);
        let (probe, probing) = Probe::start(&self.book, &self.fleet.doors);
        let done = self.harm_under_load(fault, &probe).await;
        self.load.close();
        probe.close();
        tasks.join_all().await;
        // A probe that panicked has said so.
        let _ended = probing.await;
        done?;
        // Otherwise the next fault may come before the broker has caught up: its counts would wait for that.
        if self.random.bool() {
            for at in &self.fleet.members {
                rest::check_counts(&self.book, self.fleet.doors[*at].address).await?;
            }
        }
        self.fleet.check()
    }

    async fn harm_under_load(&mut self, fault: Harm, probe: &Probe) -> Result<()> {
        let target = acknowledged(&self.book) + self.plan.setup.acknowledgements(&mut self.random);
        let loaded = async {
            while acknowledged(&self.book) < target {
                tokio::time::sleep(ACKNOWLEDGED_POLL).await;
            }
            probe.acknowledged(Duration::ZERO).await;
        };
        within(loaded, "the load between two faults").await?;
        let leader = self.fleet.leader().await?;
        let take_gap =
            |disk: &DiskTimer| Gap { time: probe.take_longest(), slowest_sync: disk.take_slowest() };
        self.report.gap(None, take_gap(&self.disk));
        self.harm(fault, leader).await?;
        within(probe.acknowledged(self.book.now()), "a send after a fault").await?;
        let gap @ Gap { time, slowest_sync } = take_gap(&self.disk);
        self.report.gap(Some(fault), gap);
        if let Some(most) = fault.gap_max().filter(|most| time > *most + self.plan.slack) {
            let text = format!(
                "{fault}: no send was acknowledged for {time:.2?}; allowed are {most:?}; the machine's disk took up to \
                 {slowest_sync:.2?} for a sync"
            );
            self.book.find(Finding::NotServing, text);
        }
        Ok(())
    }

    /// Does harm, and waits until all brokers serve again.
    async fn harm(&mut self, fault: Harm, leader: usize) -> Result<()> {
        let harmed = if fault == Harm::Outage { self.fleet.members.clone() } else { vec![leader] };
        let time = Duration::from_millis(self.random.u64(PAUSE_MS));
        match fault {
            Harm::Pause => return self.fleet.pause(leader, time).await,
            Harm::Cut(direction) => return self.fleet.cut(leader, direction, time).await,
            Harm::Hang | Harm::Full => {
                let troubled = self.fleet.trouble_disk(leader, fault, time);
                return within(troubled, "the recovery from trouble with a disk").await;
            }
            Harm::Change { to, is_harmed, .. } => return self.change_members(to, is_harmed).await,
            Harm::Absence => return self.be_away(leader).await,
            Harm::Stop => self.stop(leader).await?,
            Harm::Kill | Harm::Outage => self.kill(&harmed).await?,
        }
        tokio::time::sleep(self.plan.down_max.mul_f64(self.random.f64())).await;
        self.fleet.start(&harmed)?;
        while fault != Harm::Stop && self.random.u8(..100) < RECOVERY_KILL_PERCENT {
            let usual = self.report.usual_restart();
            tokio::time::sleep(usual.mul_f64(self.random.f64() * 1.2)).await;
            self.kill(&harmed).await?;
            self.report.summary.recovery_kills += 1;
            self.fleet.start(&harmed)?;
        }
        let after = self.fleet.ready(&harmed).await?;
        self.report.summary.restarts.push(after);
        Ok(())
    }

    async fn stop(&mut self, at: usize) -> Result<()> {
        let start = self.book.now();
        let stopped = self.fleet.stop(at).await;
        self.book.record("", start, || Call::Stop);
        stopped
    }

    async fn kill(&mut self, which: &[usize]) -> Result<()> {
        // The kill would hide that one has ended by itself.
        self.fleet.check()?;
        self.report.bytes_lost += self.fleet.kill(which).await?;
        Ok(())
    }
}

async fn within(waited: impl Future<Output = ()>, what: &str) -> Result<()> {
    let late = |_| Error::Timeout { what: what.to_owned(), limit: LOAD_WITHIN };
    tokio::time::timeout(LOAD_WITHIN, waited).await.map_err(late)
}
