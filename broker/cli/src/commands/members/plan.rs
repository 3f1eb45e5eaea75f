//! What a change does to the list of members, and whether the cluster can afford it now.

mod quorum;

use std::collections::BTreeMap;

use anyhow::{Context, Result, bail, ensure};
use cmq_admin::{Member, MemberStatus, MembersRequest, Resources};
use cmq_crds::bounds::{REPLICAS, REPLICATION_FACTORS};
use indicatif::HumanBytes;

use super::newcomer::Newcomer;
use super::state::{State, name};
use crate::terminal::format::count;

/// The members, shards and replication factor that the cluster is to have.
pub(super) struct Plan {
    pub(super) request: MembersRequest,
    /// A sentence for each difference from the present. None: the cluster has this plan already.
    pub(super) steps: Vec<String>,
    /// The slots whose brokers must respond and catch up before the change is done.
    pub(super) awaited: Vec<u8>,
    pub(super) shards: u16,
    pub(super) factor: u8,
    /// The slot at whose own address another volume has responded. Its own is then surely lost, even if it was heard a moment ago.
    emptied: Option<u8>,
    /// What the new brokers have, by their volumes. None: the cluster is too old to check that.
    newcomers: Option<BTreeMap<String, Resources>>,
}

impl Plan {
    /// The plan that changes nothing.
    pub(super) fn keeping(state: &State) -> Self {
        Self {
            request: MembersRequest { members: state.wanted().map(entry).collect(), ..Default::default() },
            steps: Vec::new(),
            awaited: Vec::new(),
            shards: state.answer.shards,
            factor: state.answer.replication_factor,
            emptied: None,
            newcomers: state.answer.resources.map(|_| BTreeMap::new()),
        }
    }

    /// Whether the cluster checks the room and the memory.
    pub(super) fn is_checked(&self) -> bool {
        self.newcomers.is_some()
    }

    /// The request with the resources of the new brokers, which differ from one look to the next.
    pub(super) fn order(&self) -> MembersRequest {
        MembersRequest { newcomers: self.newcomers.clone().unwrap_or_default(), ..self.request.clone() }
    }

    /// Notes the resources of a new broker, and returns its volume.
    fn welcome(&mut self, Newcomer { volume, resources }: Newcomer) -> String {
        if let (Some(newcomers), Some(resources)) = (&mut self.newcomers, resources) {
            newcomers.insert(volume.clone(), resources);
        }
        volume
    }

    pub(super) fn set_own_address(&mut self, state: &State, own: &MemberStatus, address: &str) -> Result<()> {
        ensure!(
            state.wanted().count() == 1 || own.address == address,
            "--own-address is for a single broker; `cmq members change` changes the address of a member"
        );
        self.relocate(own, Some(address), None)
    }

    pub(super) fn add(&mut self, address: &str, newcomer: Newcomer, zone: String) -> Result<()> {
        let volume = self.welcome(newcomer);
        let members = &mut self.request.members;
        if let Some(there) = members.iter().find(|member| member.address == address) {
            let slot = there.slot;
            ensure!(
                there.volume == volume,
                "member {slot} has the address {address}; if its volume is lost, run `cmq members replace {slot}`"
            );
            self.awaited.push(slot);
            return Ok(());
        }
        let slot = (1..=REPLICAS.max as u8).find(|slot| members.iter().all(|member| member.slot != *slot));
        let slot = slot.with_context(|| format!("a cluster has at most {} members", REPLICAS.max))?;
        let place = if zone.is_empty() { String::new() } else { format!(" in zone {zone}") };
        self.steps.push(format!("Add member {slot} ({address}){place}, with volume {volume}."));
        self.awaited.push(slot);
        members.push(Member { slot, volume, address: address.into(), zone });
        members.sort_by_key(|member| member.slot);
        Ok(())
    }

    /// `is_emptied`: the broker at the member's own address has named this volume.
    pub(super) fn replace(
        &mut self,
        old: &MemberStatus,
        address: &str,
        newcomer: Newcomer,
        is_emptied: bool,
    ) -> Result<()> {
        let volume = self.welcome(newcomer);
        if volume == old.volume {
            return self.relocate(old, Some(address), None);
        }
        let step = format!(
            "Replace volume {} of {} with volume {volume} at {address}, which copies the data from the others.",
            old.volume,
            name(old)
        );
        let member = self.member(old)?;
        (member.volume, member.address) = (volume, address.into());
        self.emptied = is_emptied.then_some(old.slot);
        self.steps.push(step);
        self.awaited.push(old.slot);
        Ok(())
    }

    pub(super) fn remove(&mut self, old: &MemberStatus) {
        let Some(index) = self.request.members.iter().position(|member| member.slot == old.slot) else {
            return;
        };
        self.request.members.remove(index);
        self.steps.push(format!("Remove {}, which stores {}.", name(old), count(old.holds.into(), "shard")));
    }

    /// Takes back the removal of a member that has not left yet.
    pub(super) fn keep(&mut self, leaving: &MemberStatus) {
        self.steps.push(format!("Keep {}, which is being removed.", name(leaving)));
        self.awaited.push(leaving.slot);
        self.request.members.push(entry(leaving));
        self.request.members.sort_by_key(|member| member.slot);
    }

    pub(super) fn relocate(
        &mut self,
        old: &MemberStatus,
        address: Option<&str>,
        zone: Option<&str>,
    ) -> Result<()> {
        if let Some(address) = address.filter(|address| *address != old.address) {
            self.member(old)?.address = address.into();
            self.steps.push(format!("Give member {} the address {address}.", old.slot));
        }
        if let Some(zone) = zone.filter(|zone| *zone != old.zone) {
            self.member(old)?.zone = zone.into();
            self.steps.push(format!("Put member {} into zone {zone:?}. Shards may move.", old.slot));
        }
        self.awaited.push(old.slot);
        Ok(())
    }

    pub(super) fn lay_out(&mut self, state: &State, shards: Option<u16>, factor: Option<u8>) -> Result<()> {
        if let Some(shards) = shards.filter(|shards| *shards != self.shards) {
            let present = self.shards;
            ensure!(
                shards > present,
                "--shards must be at least {present}, because a shard cannot be removed"
            );
            self.steps.push(format!(
                "Go from {} to {shards}. This cannot be undone, and stored messages do not move.",
                count(present.into(), "shard")
            ));
            if let Some(memory) = state.answer.queue_memory.map(|memory| memory.with_shards(shards)) {
                memory.check()?;
                self.steps.push(format!(
                    "The queues then take {} of the {} of memory that each broker has for them.",
                    HumanBytes(memory.needed_bytes()),
                    HumanBytes(memory.limit_bytes)
                ));
            }
            (self.shards, self.request.shards) = (shards, Some(shards));
        }
        if let Some(factor) = factor.filter(|factor| *factor != self.factor) {
            ensure!(REPLICATION_FACTORS.contains(&factor.into()), "--replication-factor must be 3 or 5");
            ensure!(
                factor < self.factor || self.request.members.len() >= factor.into(),
                "a replication factor of {factor} needs {factor} members; add them first, with `cmq members add`"
            );
            self.steps.push(format!("Store each message on {factor} members instead of {}.", self.factor));
            (self.factor, self.request.replication_factor) = (factor, Some(factor));
        }
        Ok(())
    }

    fn member(&mut self, old: &MemberStatus) -> Result<&mut Member> {
        let found = self.request.members.iter_mut().find(|member| member.slot == old.slot);
        found.with_context(|| format!("{} is being removed; add a broker with `cmq members add`", name(old)))
    }

    /// What the cluster is afterwards.
    pub(super) fn result(&self) -> String {
        let members = self.request.members.len();
        let tolerance = match members.min(self.factor.into()) {
            ..3 => "does not survive the loss of a broker",
            3 | 4 => "survives the loss of one broker",
            _ => "survives the loss of two brokers",
        };
        let advice = if members > self.factor.into() && members > self.shards.into() {
            format!(" To use all volumes, it needs `cmq members layout --shards {members}`.")
        } else {
            String::new()
        };
        let (members, shards) = (count(members as u64, "member"), count(self.shards.into(), "shard"));
        format!("The cluster then has {members} and {shards}, and {tolerance}.{advice}")
    }

    /// Refuses what is inconsistent, cannot be awaited, or endangers the quorum.
    pub(super) fn check(&self, state: &State) -> Result<()> {
        let members = &self.request.members;
        ensure!(!members.is_empty(), "a cluster needs at least one member");
        let own = members.iter().find(|member| member.volume == state.answer.volume);
        let own = own.context(
            "the broker that you ask would leave the cluster, and could not tell when the change is done; name a member \
             that stays with --url",
        )?;
        if self.steps.is_empty() {
            return Ok(());
        }
        ensure!(
            !own.address.is_empty(),
            "this broker does not know its own peer address yet; pass --own-address to `cmq members add`, or run \
             `cmq members change {} --address HOST:PORT`",
            own.slot
        );
        for (index, member) in members.iter().enumerate() {
            let is_same = |other: &&Member| other.volume == member.volume || other.address == member.address;
            if let Some(other) = members[..index].iter().find(is_same) {
                bail!(
                    "members {} and {} would have the same volume or address; `cmq members` lists them",
                    other.slot,
                    member.slot
                );
            }
        }
        self.check_quorum(state)
    }
}

/// A member as the list names it.
pub(super) fn entry(member: &MemberStatus) -> Member {
    let MemberStatus { slot, volume, address, zone, .. } = member.clone();
    Member { slot, volume, address, zone }
}

#[cfg(test)]
mod tests;
