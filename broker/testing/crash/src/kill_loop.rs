//! The loop: load, kill, lose what is unsynced, restart, look; at the end, drain and count.

use std::io;
use std::path::PathBuf;
use std::rc::Rc;
use std::time::{Duration, Instant};

use cmq_harness::cmq::Client;
use cmq_harness::ledger::Finding;
use cmq_harness::process::{Ports, Server};
use cmq_harness::session::Book;

use crate::command::Setup;
use crate::forgetfs::Forgotten;
use crate::load::Load;
use crate::queues;
use crate::report::{Report, acknowledged};
use crate::rest;
use crate::rewrites;
use crate::topics::Topics;
use crate::volume::Volume;

/// Of a hundred kills so many are followed by one during recovery, and that one again.
const RECOVERY_KILL_PERCENT: u8 = 35;
/// Longest wait between the last acknowledgement that is waited for and the kill.
const KILL_JITTER_MS_MAX: u64 = 40;
/// With a small store, so many of a hundred kills wait for a rewrite of tables, and then for so long at most.
const REWRITE_KILL_PERCENT: u8 = 75;
const REWRITE_JITTER_MS_MAX: u64 = 10;
const ACKNOWLEDGED_POLL: Duration = Duration::from_millis(2);
/// A broker that takes longer for the acknowledgements between two kills does not serve.
const LOAD_WITHIN: Duration = Duration::from_secs(120);

/// What a run does.
#[derive(Clone, Debug)]
pub struct Plan {
    /// The broker and its load.
    pub setup: Setup,
    /// Kills under load.
    pub kills: u32,
    /// The visibility timeouts of the queues, in seconds.
    pub visibility_s: Vec<u64>,
    /// Whether to stop loading once something acknowledged is gone.
    pub stop_at_loss: bool,
}

/// Runs the plan, and prints a line for each kill.
///
/// # Errors
/// The test itself cannot go on: the broker cannot be run or killed, the volume not be made. What the broker
/// does wrong is in the report. Must run in a `LocalSet`.
pub async fn run(plan: &Plan) -> io::Result<Report> {
    run_at(plan, None).await
}

/// As [`run`], with topics whose subscribers come and go beside the other load.
///
/// # Errors
/// As [`run`].
pub async fn run_with_topics(plan: &Plan) -> io::Result<Report> {
    let mut plan = plan.clone();
    plan.setup.program = plan.setup.program.with(&["--push-loopback-only"]);
    run_at(&plan, Some(Ports::reserve(1).map_err(io::Error::other)?[0])).await
}

async fn run_at(plan: &Plan, topic_ports: Option<Ports>) -> io::Result<Report> {
    let volume = Volume::new(&plan.setup.root, plan.setup.loss)?;
    let book = queues::book(&plan.visibility_s, Duration::ZERO, plan.setup.seed);
    let load = Rc::new(Load::new(book.clone()));
    let random = fastrand::Rng::with_seed(plan.setup.seed);
    let report = Report::default();
    let mut run = Run { plan, volume, book, load, random, report, is_first: true, topic_ports, topics: None };
    let ended = run.rounds().await;
    let Run { volume, book, mut report, .. } = run;
    report.summary.close(&book, plan.setup.seed);
    ended?;
    volume.close()?;
    Ok(report)
}

struct Run<'a> {
    plan: &'a Plan,
    volume: Volume,
    book: Rc<Book>,
    load: Rc<Load>,
    random: fastrand::Rng,
    report: Report,
    is_first: bool,
    /// In a run with topics the broker keeps its ports, because publishers go on through its restarts.
    topic_ports: Option<Ports>,
    topics: Option<Topics>,
}

impl Run<'_> {
    async fn rounds(&mut self) -> io::Result<()> {
        for _ in 0..self.plan.kills {
            let Some(broker) = self.start().await? else { return Ok(()) };
            if self.plan.stop_at_loss && self.has_loss() {
                return self.drain(broker).await;
            }
            let is_alive = self.load_and_kill(broker).await?;
            println!("{}", self.report.progress(&self.book));
            if !is_alive {
                return Ok(());
            }
            while self.random.u8(0..100) < RECOVERY_KILL_PERCENT {
                self.kill_in_recovery().await?;
            }
        }
        match self.start().await? {
            Some(broker) => self.drain(broker).await,
            None => Ok(()),
        }
    }

    fn spawn(&self) -> io::Result<Server> {
        let ports = self.topic_ports.unwrap_or(Ports::ANY);
        let mut command = self.plan.setup.program.command_at(self.volume.data_dir(), &ports);
        command.env("CMQ_LOG", rewrites::LOG_FILTER);
        Server::spawn("broker", &mut command, &self.log()).map_err(io::Error::other)
    }

    fn log(&self) -> PathBuf {
        self.plan.setup.root.join("log")
    }

    /// Starts the broker and looks whether everything is there. None when it does not come up.
    async fn start(&mut self) -> io::Result<Option<Server>> {
        let mut broker = self.spawn()?;
        if let Err(error) = self.prepare(&mut broker).await {
            self.not_serving(&broker, &error.to_string());
            self.kill(&mut broker).await?;
            return Ok(None);
        }
        Ok(Some(broker))
    }

    async fn prepare(&mut self, broker: &mut Server) -> cmq_harness::error::Result<()> {
        let after = broker.ready().await?;
        if std::mem::take(&mut self.is_first) {
            queues::create(&self.book, &self.plan.visibility_s, broker.client).await?;
        } else {
            self.report.summary.restarts.push(after);
            rest::check_counts(&self.book, broker.client).await?;
        }
        match (&mut self.topics, self.topic_ports) {
            (Some(topics), _) => topics.toggle_outage().await?,
            (None, Some(ports)) => self.topics = Some(Topics::start(&[ports]).await?),
            (None, None) => {}
        }
        Ok(())
    }

    /// Loads the broker until enough is acknowledged, then kills it. False when it ended before that.
    async fn load_and_kill(&mut self, mut broker: Server) -> io::Result<bool> {
        let before = acknowledged(&self.book);
        let target = before + self.plan.setup.acknowledgements(&mut self.random);
        let clients = (0..self.plan.setup.connections).map(|_| Client::new(broker.client));
        let tasks = self.load.start(clients, &mut self.random);
        let started = Instant::now();
        let mut reason = None;
        while acknowledged(&self.book) < target && reason.is_none() {
            tokio::time::sleep(ACKNOWLEDGED_POLL).await;
            reason = match broker.ended() {
                Some(status) => Some(format!("ended with {status} under load")),
                None if started.elapsed() > LOAD_WITHIN => Some(format!("too slow: {LOAD_WITHIN:?} passed")),
                None => None,
            };
        }
        if reason.is_none() {
            let mut jitter_ms_max = KILL_JITTER_MS_MAX;
            if rewrites::are_frequent() && self.random.u8(0..100) < REWRITE_KILL_PERCENT {
                rewrites::wait_for_one(&self.log()).await;
                jitter_ms_max = REWRITE_JITTER_MS_MAX;
            }
            tokio::time::sleep(Duration::from_millis(self.random.u64(0..=jitter_ms_max))).await;
            reason = broker.ended().map(|status| format!("ended with {status} under load"));
        }
        self.load.close();
        let forgotten = self.kill(&mut broker).await?;
        tasks.join_all().await;
        self.report.rewrite_kills += u32::from(rewrites::is_under_way(&self.log()));
        self.report.killed(acknowledged(&self.book) - before, forgotten);
        if let Some(reason) = &reason {
            self.not_serving(&broker, reason);
        }
        Ok(reason.is_none())
    }

    /// Starts the broker and kills it at a random moment of its recovery, or shortly after.
    async fn kill_in_recovery(&mut self) -> io::Result<()> {
        let mut broker = self.spawn()?;
        let usual = self.report.usual_restart();
        tokio::time::sleep(usual.mul_f64(self.random.f64() * 1.2)).await;
        if let Some(status) = broker.ended() {
            self.not_serving(&broker, &format!("ended with {status} during its recovery"));
        }
        let forgotten = self.kill(&mut broker).await?;
        self.report.killed_in_recovery(forgotten);
        Ok(())
    }

    /// Kills the broker together with its power, where the volume can lose it. Syncs that are under way do not end
    /// before the kill, and the process does not end before they do: the loss stands between.
    async fn kill(&mut self, broker: &mut Server) -> io::Result<Option<Forgotten>> {
        self.volume.cut_power();
        broker.signal_kill();
        let forgotten = self.volume.lose_power(&mut self.random)?;
        broker.gone().await;
        Ok(forgotten)
    }

    async fn drain(&mut self, mut broker: Server) -> io::Result<()> {
        let drain_topics = async { Some(self.topics.take()?.drain(&self.book).await) };
        let (drained, totals) = tokio::join!(rest::drain(&self.book, broker.client), drain_topics);
        match drained.and(totals.transpose()) {
            Ok(totals) => (self.report.summary.is_drained, self.report.summary.topics) = (true, totals),
            Err(error) => self.not_serving(&broker, &error.to_string()),
        }
        self.kill(&mut broker).await.map(drop)
    }

    fn not_serving(&self, broker: &Server, reason: &str) {
        let text = broker.failure(reason).to_string();
        self.book.find(Finding::NotServing, text);
    }

    fn has_loss(&self) -> bool {
        self.book.findings().have_loss()
    }
}
