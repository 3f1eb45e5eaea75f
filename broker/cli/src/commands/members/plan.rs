//! What a change does to the list of members, and whether the cluster can afford it now.

use anyhow::{Context, Result, bail, ensure};
use cmq_admin::{Member, MemberStatus, MembersRequest};
use cmq_crds::bounds::{REPLICAS, REPLICATION_FACTORS};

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
        }
    }

    pub(super) fn set_own_address(&mut self, state: &State, own: &MemberStatus, address: &str) -> Result<()> {
        ensure!(
            state.wanted().count() == 1 || own.address == address,
            "--own-address is for a single broker; `cmq members change` changes the address of a member"
        );
        self.relocate(own, Some(address), None)
    }

    pub(super) fn add(&mut self, address: &str, volume: String, zone: String) -> Result<()> {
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
        volume: String,
        is_emptied: bool,
    ) -> Result<()> {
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

    pub(super) fn lay_out(&mut self, shards: Option<u16>, factor: Option<u8>) -> Result<()> {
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

    /// A member that is unreachable can always be replaced, and removed if a majority is left: that is how a cluster heals, and how
    /// a change that is stuck is taken back. Any other change needs a whole cluster.
    fn check_quorum(&self, state: &State) -> Result<()> {
        let members = &self.request.members;
        let stays = |old: &&MemberStatus| {
            members
                .iter()
                .any(|new| (new.slot, &new.volume, &new.address) == (old.slot, &old.volume, &old.address))
        };
        let (staying, going): (Vec<_>, Vec<_>) = state.wanted().partition(stays);
        let troubles = Vec::from_iter(staying.iter().filter_map(|it| Some((*it, state.trouble(it)?))));
        // A wrong address can be the reason why new members have never responded.
        let moves_only = members.len() == state.wanted().count()
            && state
                .wanted()
                .zip(members)
                .all(|(old, new)| (&old.volume, &old.zone) == (&new.volume, &new.zone));
        if moves_only && !going.is_empty() && troubles.iter().all(|(member, _)| member.votes == 0) {
            return Ok(());
        }
        let heals = !going.is_empty() && going.iter().all(|member| !member.reachable);
        let obstacle = if heals {
            let is_removal = members.len() == staying.len();
            troubles.first().filter(|_| is_removal && 2 * troubles.len() >= members.len())
        } else {
            // A full or corrupt member is a reason to add others.
            troubles.iter().find(|(member, _)| !going.is_empty() || !member.reachable)
        };
        if let Some((member, trouble)) = obstacle {
            bail!(
                "this change would endanger the quorum, because {} {trouble}\nBring that member back to health first, or \
                 run `cmq members replace {}`.",
                name(member),
                member.slot
            );
        }
        let is_known = |new: &Member| state.answer.members.iter().any(|old| old.volume == new.volume);
        let takes_back = members.len() > state.wanted().count() && members.iter().all(is_known);
        ensure!(
            heals || takes_back || state.answer.settled,
            "an earlier change is still in progress, and two at once would endanger the quorum; `cmq members` shows it"
        );
        // A replaced member loses its vote at once.
        let is_replaced =
            |old: &MemberStatus| members.iter().any(|new| new.slot == old.slot && !is_known(new));
        let is_healthy = |old: &MemberStatus| state.trouble(old).is_none() && self.emptied != Some(old.slot);
        if let Some(healthy) = going.iter().find(|old| is_healthy(old) && is_replaced(old)) {
            bail!(
                "{} is healthy, and the cluster would lack a replica until its successor has copied the data; add the new \
                 broker first, and then remove this one",
                name(healthy)
            );
        }
        Ok(())
    }
}

/// A member as the list names it.
pub(super) fn entry(member: &MemberStatus) -> Member {
    let MemberStatus { slot, volume, address, zone, .. } = member.clone();
    Member { slot, volume, address, zone }
}

#[cfg(test)]
mod tests {
    use cmq_admin::{Cluster, ClusterMember, MemberHealth, MembersAnswer};

    use super::*;

    /// A letter for each member: `o` is well, `u` unreachable, `c` corrupt, `f` full, `n` new and unreachable. The first one responds.
    fn state(members: &str) -> State {
        let mut answer = MembersAnswer {
            volume: "v1".into(),
            node: 1,
            settled: true,
            shards: 1,
            replication_factor: 3,
            ..Default::default()
        };
        let mut cluster = Cluster::default();
        for (slot, letter) in (1..).zip(members.chars()) {
            let (volume, address, node) = (format!("v{slot}"), format!("n{slot}:1"), u64::from(slot));
            let (wanted, reachable, votes) = (true, !"un".contains(letter), (letter != 'n').into());
            answer.members.push(MemberStatus {
                slot,
                volume,
                address,
                node,
                wanted,
                reachable,
                votes,
                ..Default::default()
            });
            let health =
                MemberHealth { takes_sends: letter != 'f', damaged: letter == 'c', ..Default::default() };
            cluster.members.push(ClusterMember {
                node,
                health: reachable.then_some(health),
                ..Default::default()
            });
        }
        State { answer, cluster }
    }

    fn refusal(state: &State, change: &str) -> String {
        let mut plan = Plan::keeping(state);
        let member = |slot| state.find(slot).unwrap();
        let planned = match change.split_once(' ').unwrap() {
            ("add", address) => plan.add(address, "new".into(), String::new()),
            ("replace", slot) => plan.replace(member(slot), &member(slot).address, "new".into(), true),
            ("claim", slot) => plan.replace(member(slot), &member(slot).address, "new".into(), false),
            ("move", slot) => plan.replace(member(slot), "new:1", "new".into(), false),
            ("address", slot) => plan.relocate(member(slot), Some("new:1"), None),
            ("shards", shards) => plan.lay_out(shards.parse().ok(), None),
            ("factor", factor) => plan.lay_out(None, factor.parse().ok()),
            (_, slots) => {
                slots.split(' ').for_each(|slot| plan.remove(member(slot)));
                Ok(())
            }
        };
        planned.and_then(|()| plan.check(state)).err().map(|error| error.to_string()).unwrap_or_default()
    }

    #[test]
    fn what_endangers_the_quorum_is_refused() {
        for (members, change, expected) in [
            ("ooo", "remove 3", ""),
            ("oou", "remove 3", ""),
            ("oou", "remove 2", "member 3 (n3:1) is unreachable"),
            ("oco", "remove 3", "member 2 (n2:1) has corrupt data"),
            ("ofo", "remove 3", "has a full disk"),
            ("ocu", "remove 3", "has corrupt data"),
            ("ooouu", "remove 5", ""),
            ("ooouu", "remove 4 5", ""),
            ("ooouu", "remove 3 4", "member 5 (n5:1) is unreachable"),
            ("ooo", "remove 1", "name a member that stays"),
            ("ooo", "remove 1 2 3", "at least one member"),
            ("ooo", "replace 3", ""),
            ("ooo", "claim 3", "is healthy"),
            ("oou", "claim 3", ""),
            ("ooo", "address 2", ""),
            ("onn", "address 1", ""),
            ("oou", "address 2", "member 3 (n3:1) is unreachable"),
            ("ooo", "move 3", "is healthy"),
            ("ooc", "move 3", ""),
            ("oou", "move 3", ""),
            ("ooo", "replace 1", "name a member that stays"),
            ("ocu", "replace 3", ""),
            ("ooouu", "replace 4", ""),
            ("oou", "replace 2", "member 3 (n3:1) is unreachable"),
            ("fcf", "add n4:1", ""),
            ("oou", "add n4:1", "is unreachable"),
            ("oou", "add n3:1", "cmq members replace 3"),
            ("ooooooooo", "add n10:1", "at most 9"),
            ("oou", "shards 2", "is unreachable"),
            ("ooo", "shards 0", "cannot be removed"),
            ("oooo", "factor 5", "needs 5 members"),
            ("ooooo", "factor 4", "3 or 5"),
            ("ooooo", "factor 5", ""),
        ] {
            let refusal = refusal(&state(members), change);
            let is_right = refusal.contains(expected) && refusal.is_empty() == expected.is_empty();
            assert!(is_right, "{change} of {members}: {refusal}");
        }
    }

    #[test]
    fn a_removal_that_is_stuck_can_be_taken_back() {
        let mut state = state("ofoo");
        (state.answer.settled, state.answer.members[3].wanted) = (false, false);
        assert!(state.leaving("n3:1").is_none());
        let mut plan = Plan::keeping(&state);
        plan.keep(state.leaving("n4:1").unwrap());
        plan.check(&state).unwrap();
        assert_eq!(plan.request.members, Vec::from_iter(state.answer.members.iter().map(entry)));
    }

    #[test]
    fn during_a_change_only_an_unreachable_member_can_go() {
        let mut state = state("ooou");
        state.answer.settled = false;
        assert_eq!([refusal(&state, "remove 4"), refusal(&state, "replace 4")], ["", ""]);
        state.answer.members[3].reachable = true;
        for change in ["remove 4", "replace 4", "add n5:1", "shards 4"] {
            assert!(refusal(&state, change).contains("still in progress"), "{change}");
        }
    }
}
