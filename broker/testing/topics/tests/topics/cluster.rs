//! The nodes and the network between them.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use cmq_engine::catalogue::Member;
use cmq_engine::version::{ENGINE_VERSIONS, SERVED_SINCE};
use cmq_replication::NodeId;
use cmq_replication::driver::Config;
use cmq_replication::runtime::{NodeHandle, Outgoing};
use cmq_service::Service;
use cmq_sim::disk::Loss;
use cmq_sim::history::EPOCH_MS;
use cmq_sim::network::Network;
use fastrand::Rng;
use tokio::time::sleep;

use crate::endpoint::Endpoints;
use crate::history::History;
use crate::plan::{Engine, Plan};
use crate::process::{Machine, Process};

pub(crate) const SECOND: Duration = Duration::from_secs(1);
/// Attempts of a call that outlast any storm.
const ATTEMPTS_MAX: usize = 200;
const NAMES: [&str; 4] = ["node 1", "node 2", "node 3", "node 4"];

pub(crate) struct Cluster {
    pub(crate) plan: Plan,
    pub(crate) history: History,
    pub(crate) endpoints: Endpoints,
    pub(crate) network: Mutex<Network>,
    /// Milliseconds by which messages from one node to another come later than the network brings them.
    delays_ms: Mutex<BTreeMap<(NodeId, NodeId), u64>>,
    pub(crate) machines: BTreeMap<NodeId, Arc<Machine>>,
    processes: Mutex<BTreeMap<NodeId, Process>>,
    /// The newest engine version of processes that start from now on.
    engine: Mutex<u32>,
    rng: Mutex<Rng>,
}

impl Cluster {
    pub(crate) fn new(plan: Plan, mut rng: Rng) -> Arc<Self> {
        let history = History::new();
        let machine = |id| (id, Arc::new(Machine::new(&plan)));
        let engine = if plan.engine == Engine::New { *ENGINE_VERSIONS.end() } else { SERVED_SINCE };
        Arc::new(Self {
            endpoints: Endpoints::new(history.clone()),
            network: Network::new(plan.link, rng.fork()).into(),
            machines: (1..=plan.nodes).map(machine).collect(),
            delays_ms: Mutex::default(),
            processes: Mutex::default(),
            engine: engine.into(),
            rng: rng.into(),
            history,
            plan,
        })
    }

    pub(crate) fn rng(&self) -> Rng {
        self.rng.lock().unwrap().fork()
    }

    pub(crate) fn install_new_engine(&self) {
        self.install_engine(*ENGINE_VERSIONS.end());
    }

    pub(crate) fn install_engine(&self, version: u32) {
        *self.engine.lock().unwrap() = version;
    }

    /// Lets one node hear another late.
    pub(crate) fn delay(&self, from: NodeId, to: NodeId, by_ms: u64) {
        self.delays_ms.lock().unwrap().insert((from, to), by_ms);
    }

    /// Starts a process on each node that has none.
    pub(crate) fn start(self: &Arc<Self>) {
        self.start_with_epoch(EPOCH_MS);
    }

    /// The same, with clocks that showed `epoch_ms` when the run began.
    pub(crate) fn start_with_epoch(self: &Arc<Self>, epoch_ms: u64) {
        for (&id, machine) in &self.machines {
            self.processes.lock().unwrap().entry(id).or_insert_with(|| {
                self.history.note(NAMES[id as usize - 1], "starts");
                let wall_ms = epoch_ms + self.history.now_ms() + self.rng().u64(..self.plan.skew_ms);
                let cluster = self.clone();
                let send = move |messages| cluster.send(id, messages);
                Process::start(self.config(id), machine.clone(), wall_ms, self.endpoints.clone(), send)
            });
        }
    }

    pub(crate) fn members(&self) -> Vec<Member> {
        let member =
            |&id: &NodeId| Member { slot: id as u8, volume: id.into(), address: "".into(), zone: "".into() };
        self.machines.keys().map(member).collect()
    }

    fn config(&self, node: NodeId) -> Config {
        Config {
            node,
            founders: self.machines.keys().copied().collect(),
            members: self.members(),
            seed: self.rng().u64(1..),
            engines: 1..=*self.engine.lock().unwrap(),
            upgrade_wait_ms: 1_000,
            log_keep: 16,
            log_bytes: self.plan.log_bytes,
            ..Config::standalone(self.plan.shards, (1, [7; 32]))
        }
    }

    /// Kills the process of a node, or cuts its power.
    pub(crate) fn crash(&self, id: NodeId) {
        self.history.note(NAMES[id as usize - 1], "crashes");
        let (mut processes, mut rng) = (self.processes.lock().unwrap(), self.rng());
        processes.remove(&id);
        let loss = if rng.bool() { Loss::None } else { Loss::Unsynced };
        self.machines[&id].disk.crash(loss, &mut rng);
        // A machine without power closes no connections.
        if loss == Loss::None {
            processes.values().for_each(|process| process.handle.lost(id));
        }
    }

    pub(crate) fn handle(&self, id: NodeId) -> Option<NodeHandle> {
        self.processes.lock().unwrap().get(&id).map(|process| process.handle.clone())
    }

    /// The messages of one turn for one node travel together.
    fn send(&self, from: NodeId, mut messages: Outgoing) {
        while let Some(&(to, _)) = messages.first() {
            let packet =
                Vec::from_iter(messages.extract_if(.., |(id, _)| *id == to).map(|(_, message)| message));
            let Some(receiver) = self.handle(to) else { continue };
            let now_us = self.history.now_ms() * 1_000;
            let delay_us = 1_000 * self.delays_ms.lock().unwrap().get(&(from, to)).unwrap_or(&0);
            for at_us in self.network.lock().unwrap().arrivals(from, to, now_us) {
                let (receiver, packet) = (receiver.clone(), packet.clone());
                tokio::spawn(async move {
                    sleep(Duration::from_micros(at_us - now_us + delay_us)).await;
                    receiver.deliver(from, packet).await;
                });
            }
        }
    }

    pub(crate) fn service_of(&self, id: NodeId) -> Option<Service> {
        self.processes.lock().unwrap().get(&id).map(|process| process.service.clone())
    }

    /// The service of any node that runs, as a load balancer would choose.
    pub(crate) async fn service(&self) -> Service {
        loop {
            if let Some(process) = self.rng().choice(self.processes.lock().unwrap().values()) {
                return process.service.clone();
            }
            sleep(SECOND).await;
        }
    }

    /// Repeats a call until it succeeds.
    pub(crate) async fn retry<T, E: std::fmt::Debug>(
        &self,
        call: impl AsyncFn(Service) -> Result<T, E>,
    ) -> T {
        for _ in 1..ATTEMPTS_MAX {
            if let Ok(result) = call(self.service().await).await {
                return result;
            }
            sleep(SECOND).await;
        }
        call(self.service().await).await.expect("a call succeeds in the end")
    }
}
