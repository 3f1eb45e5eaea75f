//! The simulated world: one queue of events, one virtual clock, the nodes, their disks, the network and the clients.
//!
//! Everything happens in the order of its virtual time, and everything random comes from the seed, so that a seed always
//! gives the same run.

mod absence;
mod calls;
mod deliveries;
mod ending;
mod fairness;
mod faults;
mod forwards;
mod freshness;
mod ledgers;
mod members;
mod node;
mod operator;
mod output;
mod pacing;
mod process;
mod rates;
mod replicas;
mod request;
mod rollback;
mod shards;
mod sights;
mod slow_disks;
mod traces;
mod trash;
mod turn;
mod upgrade;

use std::collections::BTreeMap;

use cmq_engine::faults::Fault;
use cmq_engine::version::LEDGER_SINCE;
use cmq_replication::driver::Driver;
use cmq_replication::{GroupId, Input, NodeId, PeerMessage, Received};
use fastrand::Rng;

use crate::clients::{Clients, population, with_rate};
use crate::finding::{Finding, Verdict};
use crate::history::{History, Observations, OperationId, QueueNumber};
use crate::network::Network;
use crate::plan::Plan;
use crate::tally::Tally;
use crate::trace::Trace;
use faults::Relief;
use node::Node;
pub use pacing::Pacing;

/// Virtual time after which a phase must be over, microseconds.
const PHASE_US_MAX: u64 = 1_800_000_000;
/// Virtual time between two checks whether it is, microseconds.
const PHASE_STEP_US: u64 = 20_000;

/// Something that will happen.
#[derive(Debug)]
enum Event {
    /// A client thinks of something to do.
    Client(usize),
    /// A request reaches a node.
    Request(NodeId, OperationId),
    /// Messages reach the client that asked for them.
    Heard(Vec<Received>),
    /// The client of an operation gets its answer, or gives up.
    Over(OperationId),
    /// A message of a peer reaches a node. It is boxed, because the queue of events moves them all the time.
    Peer { from: NodeId, to: NodeId, message: Box<PeerMessage> },
    /// A node hears that the connection of another one broke.
    Lost { node: NodeId, peer: NodeId },
    /// The driver of a process is due.
    Turn { node: NodeId, process: u64 },
    /// Half of a batch can be seen.
    Shown { node: NodeId, process: u64 },
    /// A batch is written.
    Written { node: NodeId, process: u64, number: u64, is_synced: bool },
    /// A node starts again.
    Start(NodeId),
    /// A process that was asked to stop ends, whatever it has done by then.
    End { node: NodeId, process: u64 },
    /// A node whose data cannot be trusted asks to be taken in anew.
    AskAnew(NodeId),
    /// The next fault.
    Blow,
    /// Whoever runs the machines looks after members that come and go.
    Visit,
    /// A fault ends.
    Relief(Relief),
}

/// What the world is doing.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Phase {
    /// Queues are created.
    Founding,
    /// Clients work, and faults happen.
    Storm,
    /// Clients work, and nothing goes wrong: what is asked must be done at once.
    Fair,
    /// Clients work, and one node is away.
    Absence,
    /// Removals of queues whose outcome is in doubt are asked for again.
    Clearing,
    /// Nothing new is asked.
    Calm,
    /// All queues are emptied.
    Drain,
    /// Closed queues are deleted.
    Closing,
    /// Rewinding is turned off everywhere, and the trash is dropped.
    Forgetting,
}

/// What came of a run.
#[derive(Clone, Debug)]
pub struct Report {
    /// The seed.
    pub seed: u64,
    /// What was wrong, if anything.
    pub finding: Option<Finding>,
    /// What was done.
    pub tally: Tally,
    /// Hash of everything that happened.
    pub trace: u64,
}

/// A run in progress.
pub(crate) struct World {
    plan: Plan,
    rng: Rng,
    now_us: u64,
    events: BTreeMap<(u64, u64), Event>,
    next_event: u64,
    nodes: Vec<Node>,
    network: Network,
    clients: Clients,
    history: History,
    observations: Observations,
    phase: Phase,
    /// Which client waits for which operation.
    waiting: BTreeMap<OperationId, usize>,
    /// The queues that clients empty in the end: those that had messages a moment ago.
    undrained: Vec<QueueNumber>,
    /// When a node last found that it cannot trust its data. It may find old damage long after the faults.
    gave_up_us: u64,
    silent_until_us: u64,
    silence_at: Option<u64>,
    tally: Tally,
    pacing: Pacing,
    trace: Trace,
    finding: Option<Finding>,
    /// Who led a group in a term.
    led: BTreeMap<(GroupId, u64), NodeId>,
    /// The nodes that the broker is to have, as of the latest visit.
    members: Vec<NodeId>,
    /// The most shards that any node ever had.
    shards: u16,
    /// A machine that hears nothing of the catalogue, and until when.
    uninformed: (NodeId, u64),
    /// State hashes at applied indexes, and who had them first.
    hashes: BTreeMap<(GroupId, u64), (u64, NodeId)>,
    replicas: replicas::Replicas,
    ledgers: ledgers::Ledgers,
    forwards: forwards::Forwards,
    traces: traces::Traces,
    waits: deliveries::ReportedWaits,
    /// What was true when a call came that is not answered yet.
    arrivals: BTreeMap<OperationId, freshness::Arrival>,
    /// The node that is away while all others are well, and since when.
    absent: Option<absence::Absent>,
    /// The node that got an older copy of its volume.
    rolled_back: Option<NodeId>,
}

/// Runs a seed, with a bug switched on if one is given; prints what happens if `prints`.
pub fn run(seed: u64, fault: Option<Fault>, prints: bool) -> Report {
    run_paced(seed, fault, prints).0
}

/// As [`run`], and tells which states of the pipeline it reached.
pub fn run_paced(seed: u64, fault: Option<Fault>, prints: bool) -> (Report, Pacing) {
    crate::guard::watch_panics();
    cmq_engine::faults::activate(fault);
    let plan = Plan::new(seed);
    cmq_engine::faults::scale_down(plan.is_scaled_down);
    let mut world = World::new(plan, prints);
    let verdict = world.run();
    cmq_engine::faults::activate(None);
    cmq_engine::faults::scale_down(false);
    world.tally.virtual_ms = world.now_us / 1_000;
    world.tally.runs = 1;
    (Report { seed, finding: verdict.err(), tally: world.tally, trace: world.trace.hash() }, world.pacing)
}

impl World {
    fn new(plan: Plan, prints: bool) -> Self {
        let mut rng = Rng::with_seed(plan.seed ^ 0x5eed_0f5e_ed0f);
        let network = Network::new(plan.link, rng.fork());
        let clients = Clients::new(rng.fork(), &plan);
        let has_floors = (1..=plan.machines).all(|id| upgrade::first_engine(id, &plan) >= LEDGER_SINCE)
            && !plan.has_upgrade;
        let mut history = History { queues: population(&mut rng, has_floors), ..History::default() };
        let is_fifo = !plan.seed.is_multiple_of(2);
        history.queues.extend(plan.receive_rate().map(|rate| with_rate("rated", is_fifo, rate, 3)));
        let nodes = (1..=plan.machines).map(|id| Node::new(id, &plan, &mut rng)).collect();
        let silence_at = plan.silence_ms.map(|_| rng.u64(plan.operations / 3..plan.operations * 2 / 3));
        Self {
            plan,
            rng,
            now_us: 0,
            events: BTreeMap::new(),
            next_event: 0,
            nodes,
            network,
            clients,
            history,
            observations: Observations::default(),
            phase: Phase::Founding,
            waiting: BTreeMap::new(),
            undrained: Vec::new(),
            gave_up_us: 0,
            silent_until_us: 0,
            silence_at,
            tally: Tally::default(),
            pacing: Pacing::default(),
            trace: Trace::new(prints),
            finding: None,
            led: BTreeMap::new(),
            members: Vec::new(),
            shards: 1,
            uninformed: (0, 0),
            hashes: BTreeMap::new(),
            replicas: replicas::Replicas::default(),
            arrivals: BTreeMap::new(),
            absent: None,
            rolled_back: None,
            ledgers: ledgers::Ledgers::default(),
            forwards: forwards::Forwards::default(),
            traces: traces::Traces::default(),
            waits: deliveries::ReportedWaits::default(),
        }
    }

    /// What clients saw is judged also when the run was cut short, and says more than what cut it short.
    fn run(&mut self) -> Verdict {
        let verdict = self.live();
        self.observations.released = self.traces.released();
        let has_trash_lanes = self.drivers().flat_map(Driver::shard_machines).any(trash::has_trash_lanes);
        self.observations.has_trash_lanes = has_trash_lanes;
        crate::checker::check_observed(
            &self.history,
            &self.observations,
            self.plan.skew_ms,
            verdict.is_ok(),
            &mut self.tally,
        )?;
        verdict?;
        self.traces.check(&self.history)?;
        self.check_deliveries()
    }

    fn live(&mut self) -> Verdict {
        self.trace.note(0, || format!("{:?}", self.plan));
        for node in 1..=self.plan.replicas {
            self.start(node);
        }
        for client in 0..self.plan.clients {
            self.at(1_000_000, Event::Client(client));
        }
        let founded = |world: &Self| world.history.queues.iter().all(|queue| queue.id.is_some());
        self.run_until("the queues are created", founded)?;
        self.phase = Phase::Storm;
        self.at(self.plan.fault_us, Event::Blow);
        if self.plan.machines > 1 {
            self.at(1, Event::Visit);
        }
        let is_done = |world: &Self| {
            world.tally.operations >= world.plan.operations && world.tally.faults() >= world.plan.faults
        };
        self.run_until("the operations are done", is_done)?;
        self.end()
    }

    /// Lets events happen until `is_over`.
    fn run_until(&mut self, what: &str, is_over: impl Fn(&Self) -> bool) -> Verdict {
        let limit_us = self.now_us + PHASE_US_MAX;
        while !is_over(self) {
            if self.now_us > limit_us {
                return Err(Finding::new("no progress", format!("it took too long until {what}")));
            }
            self.run_for(PHASE_STEP_US)?;
        }
        Ok(())
    }

    /// Lets events happen for some time.
    fn run_for(&mut self, time_us: u64) -> Verdict {
        let end_us = self.now_us + time_us;
        while let Some(entry) = self.events.first_entry()
            && entry.key().0 <= end_us
        {
            self.now_us = self.now_us.max(entry.key().0);
            let event = entry.remove();
            self.happen(event);
            if let Some(finding) = self.finding.take() {
                return Err(finding);
            }
        }
        self.now_us = end_us;
        Ok(())
    }

    fn happen(&mut self, event: Event) {
        match event {
            Event::Client(client) => self.client_acts(client),
            Event::Request(node, operation) => self.request_arrives(node, operation),
            Event::Heard(received) => self.clients.heard(&received, self.phase == Phase::Drain),
            Event::Over(operation) => self.operation_is_over(operation),
            Event::Peer { from, to, message } => self.message_arrives(from, to, *message),
            Event::Lost { node, peer } => _ = self.input(node, Input::Lost(peer)),
            Event::Turn { node, process } => self.turn(node, process),
            Event::Shown { node, process } => {
                if self.node(node).is_process(process) {
                    self.node(node).disk.show_half();
                }
            }
            Event::Written { node, process, number, is_synced } => {
                self.batch_is_written(node, process, number, is_synced);
            }
            Event::Start(node) => self.start(node),
            Event::End { node, process } => self.end_process(node, process),
            Event::AskAnew(node) => self.ask_anew(node),
            Event::Blow => self.next_blow(),
            Event::Visit => self.visit(),
            Event::Relief(relief) => self.relieve(relief),
        }
    }

    /// Plans an event for `delay_us` from now.
    fn at(&mut self, delay_us: u64, event: Event) {
        self.events.insert((self.now_us + delay_us, self.next_event), event);
        self.next_event += 1;
    }

    fn find(&mut self, rule: &'static str, detail: impl Into<String>) {
        self.finding.get_or_insert_with(|| Finding::new(rule, detail));
    }

    fn node(&mut self, id: NodeId) -> &mut Node {
        &mut self.nodes[id as usize - 1]
    }

    /// The driver of a node, while a process runs there.
    fn driver(&self, id: NodeId) -> Option<&Driver<OperationId>> {
        self.nodes[id as usize - 1].driver()
    }

    /// The drivers of all processes.
    fn drivers(&self) -> impl Iterator<Item = &Driver<OperationId>> {
        self.nodes.iter().filter_map(Node::driver)
    }

    /// The nodes that serve each group, by the number of the group. A leader that was cut off may still think that it leads.
    fn leaders(&self) -> Vec<Vec<NodeId>> {
        let group = |group: u16| {
            let serving = self.nodes.iter().filter(|node| node.serves(GroupId(group)));
            serving.map(|node| node.id).collect()
        };
        (0..=self.shards).map(group).collect()
    }

    /// Whether every group has a leader.
    fn is_led(&self) -> bool {
        self.leaders().iter().all(|leaders| !leaders.is_empty())
    }
}
