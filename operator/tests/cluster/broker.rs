//! The broker processes in the pods, by the contract of the admin API. They form clusters, and what a cluster holds is there as long as
//! most of its voters have their volumes.

use std::collections::{BTreeMap, BTreeSet};

use cmq_admin::names::Naming;
use cmq_admin::schedules::SchedulePage;
use cmq_admin::{DeclareAnswer, EngineInfo, GrantsRequest, HandoverKind, HandoverRequest, HandoverResponse};
use cmq_operator::admin::{BrokerInfo, BrokerTls, CallError, PodAddress, QueueDetails, QueueList};
use cmq_queues::schedules::statuses_without_ticks;
use serde_json::{Map, Value};

use members::Cluster;
use queues::Queues;
use tls::Loaded;

mod contract;
mod members;
mod queues;
mod restore;
pub(crate) mod tls;
pub(crate) mod topics;

pub(crate) use queues::Queue;

/// All processes and all volumes of a cluster.
#[derive(Clone, Default)]
pub(crate) struct Brokers {
    /// By the uid of the claim.
    volumes: BTreeMap<String, Volume>,
    /// By the uid of the pod.
    processes: BTreeMap<String, Process>,
    /// By their ids.
    clusters: BTreeMap<String, Cluster>,
    /// Volumes that got a number so far.
    numbered: u64,
    /// Clusters that were begun so far. Their ids stand in objects, so they may not hang on how many volumes there were.
    begun: u64,
    /// Backups, by claim and file.
    backups: BTreeMap<String, Queues>,
    /// Topics and subscriptions, by the name of the Broker.
    pub(crate) topics: BTreeMap<String, topics::Topics>,
    /// Changes of what clusters are and hold.
    pub(crate) revision: u64,
    /// Messages that are gone, and with what they went.
    pub(crate) lost: Vec<String>,
    /// Calls that failed for a certificate.
    pub(crate) untrusted: Vec<String>,
    /// Pods, `namespace/name`, that no call reaches.
    pub(crate) unreachable: BTreeSet<String>,
    /// Pods that answer, but are cut off from the others: they are not ready, and know of no message.
    pub(crate) behind: BTreeSet<String>,
    /// Pods that know of damaged data.
    pub(crate) damaged: BTreeSet<String>,
    /// Whether pods say that a new volume does not vote yet.
    pub(crate) is_degraded: bool,
    /// Shards that pods lead, by their names; others lead none.
    pub(crate) leads: BTreeMap<String, u16>,
    /// The engine version of all clusters, and the upgrade that waits.
    pub(crate) engine: EngineInfo,
    /// Whether pods have yet to load `selfService` from their Secret.
    pub(crate) has_stale_token_policy: bool,
    /// Whether the volumes have no room for sends.
    pub(crate) are_full: bool,
    /// Queues that a cluster takes at most, if there is a limit.
    pub(crate) queues_max: Option<usize>,
    /// The Broker whose list of queues is slow, and has no end.
    pub(crate) endless: Option<String>,
    /// Ticks that each schedule has missed, because its queue is still full.
    pub(crate) missed_ticks: u64,
    /// Whether queues are stored without the object that declared them, as they were before engine version 5.
    pub(crate) records_no_declarer: bool,
}

/// What a volume knows of its cluster.
#[derive(Clone)]
struct Volume {
    /// Its own number, 32 hexadecimal digits.
    number: String,
    /// Its cluster, and its number as a node there; nothing while it is empty.
    member: Option<(String, u64)>,
    /// The volume that its cluster was founded on; empty as long as this one is.
    founder: String,
}

#[derive(Clone)]
struct Process {
    namespace: String,
    pod: String,
    volume: String,
    environment: Map<String, Value>,
    version: String,
    serves: bool,
    /// The cluster that it must be of.
    wanted: Option<String>,
    tls: Option<Loaded>,
    client_tls: Option<Loaded>,
}

/// What a process is started with.
pub(crate) struct Launch {
    pub(crate) uid: String,
    pub(crate) namespace: String,
    pub(crate) pod: String,
    pub(crate) volume: String,
    pub(crate) environment: Map<String, Value>,
    /// The release of its program.
    pub(crate) version: String,
    /// Whether it ever serves; else it only answers the operator.
    pub(crate) serves: bool,
    pub(crate) tls: Option<Value>,
    pub(crate) client_tls: Option<Value>,
}

impl Brokers {
    pub(crate) fn runs(&self, pod: &str) -> bool {
        self.processes.contains_key(pod)
    }

    /// Starts a process; what it says when it refuses to start.
    pub(crate) fn start(&mut self, launch: Launch) -> Result<(), String> {
        let variable = |name: &str| launch.environment.get(name).and_then(Value::as_str).unwrap_or_default();
        // One that runs alone could never be joined by others, and one without certificates would be open to everybody.
        if variable("CMQ_JOIN") != "true" || variable("CMQ_PEER_TLS") != "/etc/cmq/tls" {
            return Err(
                "CMQ_JOIN must be true, and CMQ_PEER_TLS the directory of the pod's certificate".into()
            );
        }
        let wanted = Some(variable("CMQ_CLUSTER_ID").to_owned()).filter(|wanted| !wanted.is_empty());
        let tls = launch.tls.as_ref().map(Loaded::read).transpose()?;
        let client_tls = launch.client_tls.as_ref().map(Loaded::read).transpose()?;
        let volume = self.volume(&launch.volume);
        if let (Some((found, _)), Some(wanted)) = (&volume.member, &wanted)
            && found != wanted
        {
            return Err(format!("the volume is of cluster {found}, and --cluster-id asks for {wanted}"));
        }
        if volume.number == variable("CMQ_FORCE_NEW_CLUSTER") {
            self.force_new_cluster(&launch.volume);
        }
        let Launch { uid, namespace, pod, volume, environment, version, serves, .. } = launch;
        let process =
            Process { namespace, pod, volume, environment, version, serves, wanted, tls, client_tls };
        self.processes.insert(uid, process);
        Ok(())
    }

    /// The volume of a claim, which is empty at first.
    fn volume(&mut self, claim: &str) -> &mut Volume {
        let numbered = &mut self.numbered;
        self.volumes.entry(claim.to_owned()).or_insert_with(|| {
            *numbered += 1;
            Volume { number: format!("{numbered:032x}"), member: None, founder: String::new() }
        })
    }

    pub(crate) fn stop(&mut self, pod: &str) {
        self.processes.remove(pod);
    }

    /// Has a process serve no more, until it starts again.
    pub(crate) fn hang(&mut self, pod: &str) {
        self.processes.get_mut(pod).expect("it runs").serves = false;
        self.revision += 1;
    }

    /// Stops what runs in pods that are no more.
    pub(crate) fn keep_processes(&mut self, pods: &BTreeSet<String>) {
        self.processes.retain(|pod, _| pods.contains(pod));
    }

    /// Loses volumes whose claims are no more, and what no majority of a cluster's voters has then.
    pub(crate) fn keep_volumes(&mut self, claims: &BTreeSet<String>) {
        if self.volumes.keys().all(|claim| claims.contains(claim)) {
            return;
        }
        let whole: Vec<String> = self.clusters.keys().filter(|id| self.is_kept(id)).cloned().collect();
        self.volumes.retain(|claim, _| claims.contains(claim));
        for id in whole {
            let held: u64 = self.clusters[&id].queues.all().values().map(|queue| queue.messages).sum();
            if held > 0 && !self.is_kept(&id) {
                self.lost.push(format!("volumes of a cluster with {held} messages"));
            }
        }
    }

    /// Whether a process has loaded something else than its Secrets hold now.
    pub(crate) fn differs(&self, pod: &str, tls: &Option<Value>, client: &Option<Value>) -> bool {
        let Some(process) = self.processes.get(pod) else { return false };
        let loaded = |loaded: &Option<Loaded>| loaded.as_ref().map(|loaded| loaded.source.clone());
        loaded(&process.tls) != *tls || loaded(&process.client_tls) != *client
    }

    /// Loads Secrets anew; what cannot be read leaves what is loaded.
    pub(crate) fn load(&mut self, pod: &str, tls: Option<Value>, client: Option<Value>) {
        let Some(process) = self.processes.get_mut(pod) else { return };
        for (loaded, source) in [(&mut process.tls, tls), (&mut process.client_tls, client)] {
            if let Some(Ok(read)) = source.as_ref().map(Loaded::read) {
                *loaded = Some(read);
            }
        }
    }

    /// Puts messages into a queue of every cluster that has it, as a client would.
    pub(crate) fn put_messages(&mut self, wire_name: &str, messages: u64) {
        self.clusters.values_mut().for_each(|cluster| cluster.queues.set_messages(wire_name, messages));
        self.revision += 1;
    }

    /// Makes a queue by an API call in every cluster.
    pub(crate) fn make_queue(&mut self, wire_name: &str, messages: u64) {
        for cluster in self.clusters.values_mut() {
            cluster.queues.create(wire_name, messages);
        }
        self.revision += 1;
    }

    /// What each volume of a member holds, in the order of the claims.
    pub(crate) fn contents(&self) -> Vec<(&str, BTreeMap<String, Queue>)> {
        let of_members = self.volumes.iter().filter_map(|(claim, volume)| {
            let (id, node) = volume.member.as_ref()?;
            let cluster = self.clusters.get(id).filter(|cluster| cluster.has(*node))?;
            Some((claim.as_str(), cluster.queues.all()))
        });
        of_members.collect()
    }

    /// What a process was started with, by its pod, `namespace/name`; null where nothing was set.
    pub(crate) fn setting(&self, pod: &str, name: &str) -> Value {
        let process =
            self.processes.values().find(|process| format!("{}/{}", process.namespace, process.pod) == pod);
        process.and_then(|process| process.environment.get(name)).cloned().unwrap_or_default()
    }

    /// What a running process has loaded, by its pod.
    pub(crate) fn certificates(&self) -> impl Iterator<Item = (String, &Option<Loaded>, &Option<Loaded>)> {
        self.processes.values().map(|p| (format!("{}/{}", p.namespace, p.pod), &p.tls, &p.client_tls))
    }

    /// The process that a call reaches, after both sides have looked at each other's certificates.
    fn process(&mut self, address: &PodAddress) -> Result<Process, CallError> {
        let pod = format!("{}-cmq-{}", address.broker, address.ordinal);
        let place = format!("{}/{pod}", address.namespace);
        let unreachable = |problem: String| CallError::Unreachable { pod: pod.clone(), problem };
        let mut processes = self.processes.values_mut();
        let found = processes.find(|p| (&p.namespace, &p.pod) == (&address.namespace, &pod));
        let process = found.filter(|_| !self.unreachable.contains(&place));
        let process = process.ok_or_else(|| unreachable("connection refused".into()))?;
        let trust = process.tls.as_mut().ok_or_else(|| "the pod has no certificate".to_owned());
        if let Err(problem) = trust.and_then(|loaded| loaded.meets(&address.identity)) {
            self.untrusted.push(format!("{place}: {problem}"));
            return Err(unreachable(problem));
        }
        Ok(process.clone())
    }

    /// A process that serves, and the id of its cluster.
    fn serving(&mut self, address: &PodAddress) -> Result<(Process, String), CallError> {
        let process = self.process(address)?;
        match self.served_by(&process) {
            Some(id) => Ok((process, id)),
            None => Err(process.refuses(503, "starting")),
        }
    }

    pub(crate) fn info(&mut self, address: &PodAddress) -> Result<BrokerInfo, CallError> {
        let (process, cluster_id) = self.serving(address)?;
        let certificate = |loaded: &Option<Loaded>| loaded.as_ref().map(Loaded::certificate);
        Ok(BrokerInfo {
            version: process.version.clone(),
            shards: self.clusters[&cluster_id].membership.shards(),
            leads: self.leads.get(&process.pod).copied().unwrap_or(0),
            ready: !self.behind.contains(&process.pod),
            takes_sends: !self.are_full,
            damaged: self.damaged.contains(&process.pod),
            queues: self.clusters[&cluster_id].queues.0.catalogue.queues().count() as u64,
            cluster_id,
            free_bytes: 5 << 30,
            volume_bytes: 10 << 30,
            engine: self.engine.clone(),
            last_backup: None,
            tls: BrokerTls { admin: certificate(&process.tls), client: certificate(&process.client_tls) },
        })
    }

    pub(crate) fn has_self_service(&mut self, address: &PodAddress) -> Result<bool, CallError> {
        Ok(self.serving(address)?.0.environment.contains_key("CMQ_IDENTITY") && !self.has_stale_token_policy)
    }

    pub(crate) fn finish_upgrade(&mut self, address: &PodAddress) -> Result<EngineInfo, CallError> {
        let (process, _) = self.serving(address)?;
        if let Some(wait) = self.engine.waits_for.take_if(|wait| wait.nodes.is_empty()) {
            self.engine.version = wait.version;
            self.revision += 1;
        }
        match self.engine.waits_for {
            Some(_) => Err(process.refuses(409, "members_not_ready")),
            None => Ok(self.engine.clone()),
        }
    }

    pub(crate) fn declare(
        &mut self,
        address: &PodAddress,
        request: &impl serde::Serialize,
    ) -> Result<DeclareAnswer, CallError> {
        let (process, id) = self.serving(address)?;
        let queues = &mut self.clusters.get_mut(&id).expect("it serves").queues;
        let before = queues.0.catalogue.revision();
        queues.0.queues_max = self.queues_max;
        let mut request: cmq_admin::DeclareRequest<Value> =
            serde_json::from_value(serde_json::json!(request)).unwrap();
        if self.records_no_declarer {
            request.namespace_uids.clear();
        }
        let answer = queues.declare(&request, process.naming(), &mut self.lost);
        self.revision += u64::from(queues.0.catalogue.revision() != before);
        Ok(answer)
    }

    pub(crate) fn schedules(&mut self, address: &PodAddress) -> Result<SchedulePage, CallError> {
        let (_, id) = self.serving(address)?;
        let queues =
            self.clusters[&id].queues.0.catalogue.queues().map(|queue| statuses_without_ticks(queue));
        let mut page = SchedulePage::default();
        page.queues.extend(queues.filter(|queue| !queue.schedules.is_empty()));
        for status in page.queues.iter_mut().flat_map(|queue| &mut queue.schedules) {
            status.missed = self.missed_ticks;
            status.problem = (self.missed_ticks > 0).then(|| "the queue is full".into());
        }
        Ok(page)
    }

    pub(crate) fn set_grants(
        &mut self,
        address: &PodAddress,
        request: &GrantsRequest,
    ) -> Result<HandoverResponse, CallError> {
        let (_, id) = self.serving(address)?;
        let changed = match request.kind {
            HandoverKind::Queue => self.clusters.get_mut(&id).expect("it serves").queues.set_grants(request),
            _ => self.topics.entry(address.broker.clone()).or_default().set_grants(request),
        };
        self.revision += u64::from(changed);
        Ok(HandoverResponse { changed })
    }

    pub(crate) fn hand_over(
        &mut self,
        address: &PodAddress,
        request: &HandoverRequest,
    ) -> Result<HandoverResponse, CallError> {
        let (_, id) = self.serving(address)?;
        let changed = match request.kind {
            HandoverKind::Queue => self.clusters.get_mut(&id).expect("it serves").queues.hand_over(request),
            _ => self.topics.entry(address.broker.clone()).or_default().hand_over(request),
        };
        self.revision += u64::from(changed);
        Ok(HandoverResponse { changed })
    }

    pub(crate) fn queue(&mut self, address: &PodAddress, name: &str) -> Result<QueueDetails, CallError> {
        let (process, id) = self.serving(address)?;
        self.clusters[&id].queues.stock(name).ok_or_else(|| process.refuses(404, "no_such_queue"))
    }

    pub(crate) fn problems(
        &mut self,
        address: &PodAddress,
    ) -> Result<cmq_admin::problems::ProblemList, CallError> {
        let (_, id) = self.serving(address)?;
        Ok(self.clusters[&id].queues.problems())
    }

    pub(crate) fn queues(
        &mut self,
        address: &PodAddress,
        cursor: Option<&str>,
    ) -> Result<QueueList, CallError> {
        let (process, id) = self.serving(address)?;
        let mut page = self.clusters[&id].queues.page(cursor);
        let everywhere = Vec::from_iter(self.clusters.values().map(|cluster| &cluster.queues));
        let mut sources = self.clusters[&id].queues.sources(&everywhere);
        page.queues.iter_mut().for_each(|row| row.source = sources.remove(&row.name));
        if self.behind.contains(&process.pod) {
            page.queues.iter_mut().for_each(|row| row.counts.ready = 0);
        }
        Ok(page)
    }
}

impl Process {
    fn naming(&self) -> Naming {
        match self.environment.get("CMQ_NAMING").and_then(Value::as_str) {
            Some("per-namespace") => Naming::PerNamespace,
            _ => Naming::Shared,
        }
    }

    fn refuses(&self, status: u16, code: &str) -> CallError {
        let message = code.replace('_', " ");
        CallError::Refused { pod: self.pod.clone(), status, code: code.into(), message }
    }
}
