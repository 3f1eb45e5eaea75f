//! `GET` and `PUT /api/v1/members`, and what clusters then do by themselves.

use std::collections::BTreeSet;

use cmq_admin::{Member, MemberStatus, MembersAnswer, MembersRequest, long_id};
use cmq_engine::catalogue::{self, Catalogue, CatalogueCommand, Growth, Seat};
use cmq_operator::admin::{CallError, PodAddress};

use super::{Brokers, Process, Queues};

/// Seconds until data and votes have moved.
const MOVE_SECONDS: i64 = 3;
/// Seconds for which one that leaves is served, unless it ends.
const FAREWELL_SECONDS: i64 = 30;

/// What the members of a cluster have in common.
#[derive(Clone, Default)]
pub(super) struct Cluster {
    /// The wanted members, the shards and the replication factor. Its placement is ignored: here all voters have all shards.
    pub(super) membership: Catalogue,
    founder: String,
    /// The nodes that are members now, whatever is ordered; none before it serves for the first time.
    members: BTreeSet<u64>,
    /// Those of them that vote.
    voters: BTreeSet<u64>,
    pub(super) queues: Queues,
}

impl Cluster {
    pub(super) fn has(&self, node: u64) -> bool {
        self.members.contains(&node)
    }

    fn wanted(&self) -> BTreeSet<u64> {
        self.membership.members().map(Seat::node).collect()
    }

    /// Who is to vote: those that do already, as far as they are wanted, then the first of the others.
    fn next_voters(&self) -> BTreeSet<u64> {
        let wanted = self.wanted();
        let votes = match wanted.len() {
            0..=2 => 1,
            3 | 4 => 3,
            _ => 5,
        };
        let mut wanted = Vec::from_iter(wanted);
        wanted.sort_by_key(|node| (!self.voters.contains(node), Seat::slot_of(*node)));
        wanted.into_iter().take(votes).collect()
    }

    /// Orders members, shards and replication factor; false: the catalogue refuses the members.
    fn order(&mut self, request: &MembersRequest) -> bool {
        let member = |member: &Member| catalogue::Member {
            slot: member.slot,
            volume: long_id(&member.volume).expect("it was validated"),
            address: member.address.as_str().into(),
            zone: member.zone.as_str().into(),
        };
        let commands = [
            Some(CatalogueCommand::SetMembers { members: request.members.iter().map(member).collect() }),
            request.shards.map(|shards| CatalogueCommand::Grow(Growth::to(shards))),
            request.replication_factor.map(CatalogueCommand::SetReplicationFactor),
        ];
        commands.iter().flatten().all(|command| self.membership.apply(command, 0).0.is_ok())
    }

    /// Makes a volume the only member, and returns its node. Its address comes with the next order.
    fn bootstrap(&mut self, slot: u8, volume: &str) -> u64 {
        let old = std::mem::take(&mut self.membership);
        assert!(self.order(&MembersRequest {
            members: vec![Member { slot, volume: volume.into(), ..Member::default() }],
            shards: Some(old.shards()),
            replication_factor: Some(old.replication_factor()),
            ..MembersRequest::default()
        }));
        (self.members, self.voters, self.founder) = (BTreeSet::new(), BTreeSet::new(), volume.into());
        self.membership.seats()[0].node()
    }

    /// The members that are wanted, and those that have not left yet.
    fn standings(&self) -> Vec<MemberStatus> {
        let shards = self.membership.shards();
        let status = |seat: &Seat| {
            let node = seat.node();
            let votes = self.voters.contains(&node);
            MemberStatus {
                slot: seat.member.slot,
                volume: format!("{:032x}", seat.member.volume),
                address: seat.member.address.to_string(),
                zone: seat.member.zone.to_string(),
                node,
                wanted: seat.is_wanted,
                votes: (1 + shards) * u16::from(votes),
                follows: (1 + shards) * u16::from(self.has(node) && !votes),
                holds: shards * u16::from(votes),
                fills: 0,
                ..MemberStatus::default()
            }
        };
        self.membership
            .seats()
            .iter()
            .filter(|seat| seat.is_wanted || self.has(seat.node()))
            .map(status)
            .collect()
    }
}

impl Process {
    /// Where other brokers reach it.
    pub(super) fn peer_address(&self) -> String {
        let set = self.pod.rsplit_once('-').map_or("", |(set, _)| set);
        format!("{}.{set}-pods.{}.svc:9325", self.pod, self.namespace)
    }
}

impl Brokers {
    fn runs_node(&self, cluster: &str, node: u64) -> bool {
        let volumes = self.processes.values().filter_map(|process| self.volumes.get(&process.volume));
        let mut members = volumes.filter_map(|volume| volume.member.as_ref());
        members.any(|(id, own)| (id.as_str(), *own) == (cluster, node))
    }

    /// Whether most of those that vote run.
    fn works(&self, id: &str) -> bool {
        let voters = &self.clusters[id].voters;
        2 * voters.iter().filter(|node| self.runs_node(id, **node)).count() > voters.len()
    }

    /// Whether most of those that vote for a shard have their volumes, wherever the shard is.
    pub(super) fn is_kept(&self, id: &str) -> bool {
        let Cluster { voters, membership, .. } = &self.clusters[id];
        let members = self.volumes.values().filter_map(|volume| volume.member.as_ref());
        let kept = members.filter(|(own, node)| own == id && voters.contains(node)).count();
        2 * voters.len().saturating_sub(kept) < voters.len().min(usize::from(membership.replication_factor()))
    }

    /// The cluster that a process serves.
    pub(super) fn served_by(&self, process: &Process) -> Option<String> {
        let (id, node) = self.volumes.get(&process.volume)?.member.clone()?;
        let right = process.wanted.as_ref().is_none_or(|wanted| *wanted == id);
        (process.serves && right && self.clusters[&id].has(node) && self.works(&id)).then_some(id)
    }

    /// Whether clients may be sent to a pod.
    pub(crate) fn serves(&self, pod: &str) -> bool {
        self.processes.get(pod).is_some_and(|process| self.served_by(process).is_some())
    }

    /// Shards of the cluster that a pod serves.
    pub(crate) fn shards(&self, pod: &str) -> Option<u16> {
        Some(self.clusters[&self.served_by(self.processes.get(pod)?)?].membership.shards())
    }

    /// Replication factor of the cluster that a pod serves.
    pub(crate) fn replication_factor(&self, pod: &str) -> Option<u8> {
        Some(self.clusters[&self.served_by(self.processes.get(pod)?)?].membership.replication_factor())
    }

    /// Takes in and lets go who was ordered, a while after it can be done. `over` says whether something that takes so many
    /// seconds is done.
    pub(crate) fn settle(&mut self, mut over: impl FnMut(String, i64) -> bool) {
        for id in self.clusters.keys().cloned().collect::<Vec<_>>() {
            let begins = self.clusters[&id].members.is_empty();
            if !begins && !self.works(&id) {
                continue;
            }
            self.invite(&id);
            let cluster = &self.clusters[&id];
            let (wanted, voters) = (cluster.wanted(), cluster.next_voters());
            if cluster.members == wanted && cluster.voters == voters {
                continue;
            }
            let present = cluster.members.iter().filter(|node| self.runs_node(&id, **node));
            let served: BTreeSet<u64> = present.chain(&wanted).copied().collect();
            let (members, can, what, seconds) = if (&cluster.members, &cluster.voters) == (&served, &voters) {
                (wanted, true, "farewell", FAREWELL_SECONDS)
            } else {
                // Votes move only to those that are level.
                let can = cluster.voters == voters || voters.iter().all(|node| self.runs_node(&id, *node));
                (served, can, "members", MOVE_SECONDS)
            };
            if can && over(format!("{what} of {id}: {members:?}"), seconds) {
                let cluster = self.clusters.get_mut(&id).expect("it was there before");
                (cluster.members, cluster.voters) = (members, voters);
                self.revision += 1;
            }
        }
    }

    /// Gives empty volumes their numbers as nodes, where the members find them at the addresses that were ordered.
    fn invite(&mut self, id: &str) {
        for seat in self.clusters[id].membership.members() {
            let there =
                self.processes.values().find(|process| process.peer_address() == *seat.member.address);
            let volume = there.and_then(|process| self.volumes.get_mut(&process.volume));
            let empty = volume.filter(|volume| {
                volume.member.is_none() && long_id(&volume.number) == Some(seat.member.volume)
            });
            if let Some(volume) = empty {
                volume.member = Some((id.to_owned(), seat.node()));
                volume.founder.clone_from(&self.clusters[id].founder);
                self.revision += 1;
            }
        }
    }

    pub(crate) fn members(&mut self, address: &PodAddress) -> Result<MembersAnswer, CallError> {
        let process = self.process(address)?;
        Ok(self.answer(&process))
    }

    pub(super) fn answer(&self, process: &Process) -> MembersAnswer {
        let volume = &self.volumes[&process.volume];
        let node = volume.member.as_ref().map_or(0, |(_, node)| *node);
        let mut answer = MembersAnswer { volume: volume.number.clone(), node, ..MembersAnswer::default() };
        answer.founder.clone_from(&volume.founder);
        answer.sole_founder = volume.founder == volume.number
            && volume.member.as_ref().is_some_and(|(id, _)| self.clusters[id].wanted().len() <= 2);
        if let Some(id) = self.served_by(process) {
            let cluster = &self.clusters[&id];
            answer.settled = cluster.members == cluster.wanted() && cluster.voters == cluster.next_voters();
            answer.degraded = self.is_degraded;
            answer.members = cluster.standings();
            answer.shards = cluster.membership.shards();
            answer.replication_factor = cluster.membership.replication_factor();
        }
        answer
    }

    pub(crate) fn set_members(
        &mut self,
        address: &PodAddress,
        request: &MembersRequest,
    ) -> Result<MembersAnswer, CallError> {
        let process = self.process(address)?;
        self.order(&process, request)?;
        Ok(self.answer(&process))
    }

    pub(super) fn order(&mut self, process: &Process, request: &MembersRequest) -> Result<(), CallError> {
        let MembersRequest { members, replication_factor, .. } = request;
        if !members.iter().all(is_valid) || !matches!(replication_factor, None | Some(3 | 5)) {
            return Err(process.refuses(400, "invalid_body"));
        }
        if self.volumes[&process.volume].member.is_none() {
            return self.begin(process, members);
        }
        let id = self.served_by(process).ok_or_else(|| process.refuses(503, "busy"))?;
        let cluster = self.clusters.get_mut(&id).expect("it serves");
        let before = cluster.membership.revision();
        if !cluster.order(request) {
            return Err(process.refuses(409, "refused"));
        }
        self.revision += u64::from(cluster.membership.revision() != before);
        Ok(())
    }

    /// Begins a cluster on an empty volume.
    fn begin(&mut self, process: &Process, members: &[Member]) -> Result<(), CallError> {
        let volume = &self.volumes[&process.volume];
        let [only] = members else { return Err(process.refuses(409, "no_member")) };
        if only.volume != volume.number {
            return Err(process.refuses(409, "no_member"));
        }
        if process.wanted.is_some() {
            return Err(process.refuses(409, "cluster_wanted"));
        }
        self.found(&process.volume, Queues::default());
        Ok(())
    }

    /// Makes a volume the only member of its cluster. The old members keep their founder, and are not among its nodes.
    pub(super) fn force_new_cluster(&mut self, claim: &str) {
        self.numbered += 1;
        let volume = self.volumes.get_mut(claim).expect("it was made before");
        let Some((id, node)) = &mut volume.member else { return };
        let founder = format!("{:032x}", self.numbered);
        (volume.number, volume.founder) = (founder.clone(), founder.clone());
        *node = self
            .clusters
            .get_mut(id)
            .expect("a member has a cluster")
            .bootstrap(Seat::slot_of(*node), &founder);
        self.revision += 1;
    }

    /// Makes an empty volume the first one of a new cluster with these queues.
    pub(super) fn found(&mut self, volume: &str, queues: Queues) {
        self.begun += 1;
        let id = format!("{:032x}", self.begun);
        let volume = self.volumes.get_mut(volume).expect("it was made before");
        let mut cluster = Cluster { queues, ..Cluster::default() };
        volume.member = Some((id.clone(), cluster.bootstrap(1, &volume.number)));
        volume.founder.clone_from(&volume.number);
        self.clusters.insert(id, cluster);
        self.revision += 1;
    }
}

fn is_valid(member: &Member) -> bool {
    let is_number = long_id(&member.volume).is_some();
    let port = member.address.rsplit_once(':').and_then(|(_, port)| port.parse::<u16>().ok());
    is_number && (1..=9).contains(&member.slot) && port.is_some()
}
