//! The members as a broker with a quorum reports them.

use anyhow::{Context, Result, bail, ensure};
use cmq_admin::{Cluster, MemberHealth, MemberStatus, MembersAnswer};

use crate::client::{Client, Path};
use crate::quorum;
use crate::terminal::format::{cell, count, labels};
use crate::terminal::table;

pub(super) struct State {
    pub(super) answer: MembersAnswer,
    /// The health of the same members.
    pub(super) cluster: Cluster,
}

impl State {
    /// Fails unless the broker is a member, and has a quorum.
    pub(super) async fn fetch(client: &Client) -> Result<Self> {
        let answer: MembersAnswer = client.get(&Path::new(["members"])).await?;
        let volume = &answer.volume;
        ensure!(
            answer.node != 0,
            "this broker, with volume {volume}, is no member of a cluster yet; name a member with --url"
        );
        let cluster = client.cluster().await?;
        if answer.members.is_empty() {
            let cause =
                quorum::problem(&cluster).unwrap_or_else(|| "Try again, or ask another member.".into());
            bail!("this broker, with volume {volume}, has no quorum or was removed\n{cause}");
        }
        Ok(Self { answer, cluster })
    }

    /// The members that are to stay.
    pub(super) fn wanted(&self) -> impl Iterator<Item = &MemberStatus> {
        self.answer.members.iter().filter(|member| member.wanted)
    }

    /// The member that responds.
    pub(super) fn own(&self) -> Result<&MemberStatus> {
        let own = self.wanted().find(|member| member.node == self.answer.node);
        own.context("this broker is being removed; name another member with --url")
    }

    /// The member at this address that is being removed, unless it was replaced or is unreachable.
    pub(super) fn leaving(&self, address: &str) -> Option<&MemberStatus> {
        let has_successor = |old: &MemberStatus| self.wanted().any(|it| it.slot == old.slot);
        self.answer.members.iter().find(|it| it.address == address && it.reachable && !has_successor(it))
    }

    /// The member with this slot or peer address.
    pub(super) fn find(&self, name: &str) -> Result<&MemberStatus> {
        let is_named = |member: &&MemberStatus| member.address == name || name.parse() == Ok(member.slot);
        let found = self.wanted().chain(&self.answer.members).find(is_named);
        found.with_context(|| {
            format!("there is no member {name}; `cmq members` lists the slots and addresses")
        })
    }

    pub(super) fn health(&self, member: &MemberStatus) -> Option<MemberHealth> {
        self.cluster.members.iter().find(|other| other.node == member.node)?.health
    }

    /// The shards in which a member votes. A broker of 0.5.0 counts them together with the catalogue.
    pub(super) fn shard_votes(&self, member: &MemberStatus) -> u16 {
        member.shard_votes.unwrap_or(member.votes.min(self.answer.shards))
    }

    /// Whether a member has yet to get its copy, or has no vote in any shard while a change is in progress.
    pub(super) fn is_joining(&self, member: &MemberStatus) -> bool {
        member.fills > 0 || !self.answer.settled && self.shard_votes(member) == 0
    }

    /// A member that is being removed, and whose vote is still needed.
    pub(super) fn voting_leaver(&self) -> Option<&MemberStatus> {
        self.answer.members.iter().find(|member| !member.wanted && member.votes > 0)
    }

    /// A sentence that says how to get out of the change in progress, with a space before it. Empty if nobody waits for a copy.
    pub(super) fn way_out(&self) -> String {
        let filling = Vec::from_iter(self.wanted().filter(|member| member.fills > 0));
        let is_stuck = |member: &&&MemberStatus| self.trouble(member).is_some();
        let Some(first) = filling.iter().find(is_stuck).or(filling.first()) else { return String::new() };
        let replace = format!("`cmq members replace {}` to give that member another volume", first.slot);
        match self.voting_leaver() {
            Some(leaver) if leaver.reachable => {
                format!(" To take the removal back, run `cmq members add {}`.", leaver.address)
            }
            Some(_) => String::new(),
            None if self.answer.degraded => format!(" If the copy is stuck, run {replace}."),
            None => {
                let slots = Vec::from_iter(filling.iter().map(|member| member.slot.to_string())).join(" ");
                let factor = match self.answer.replication_factor {
                    5 => " `cmq members layout --replication-factor 3` takes a raised factor back.",
                    _ => "",
                };
                format!(" If the copy is stuck, run `cmq members remove {slots}`, or {replace}.{factor}")
            }
        }
    }

    /// Why the cluster cannot rely on a member, as the end of a sentence about it.
    pub(super) fn trouble(&self, member: &MemberStatus) -> Option<&'static str> {
        match self.health(member) {
            _ if !member.reachable => Some("is unreachable"),
            Some(health) if health.damaged => Some("has corrupt data"),
            Some(health) if !health.takes_sends => Some("has a full disk"),
            _ => None,
        }
    }

    pub(super) fn lines(&self) -> Vec<String> {
        let MembersAnswer { members, shards, replication_factor, settled, degraded, .. } = &self.answer;
        let header = ["SLOT", "ADDRESS", "ZONE", "VOLUME", "VOTES", "STORES", "STATE"];
        let mut lines = table(header, members.iter().map(|member| self.row(member)));
        let progress = match (degraded, settled, self.wanted().find(|member| !member.reachable)) {
            (true, ..) => {
                format!("A replaced volume does not vote yet, so stop no other member.{}", self.way_out())
            }
            (false, false, _) => format!("A change is in progress.{}", self.way_out()),
            (false, true, Some(member)) => {
                format!("No change is in progress, but {} is unreachable.", name(member))
            }
            (false, true, None) => "The cluster has settled.".into(),
        };
        let shards = count((*shards).into(), "shard");
        lines.extend([
            String::new(),
            format!("{shards}, replication factor {replication_factor}. {progress}"),
        ]);
        lines
    }

    fn row(&self, member: &MemberStatus) -> [String; 7] {
        let health = self.health(member);
        let state = labels([
            (!member.wanted, "leaving"),
            (!member.reachable, "unreachable"),
            (health.is_some_and(|health| !health.takes_sends), "disk full"),
            (health.is_some_and(|health| health.damaged), "corrupt data"),
            (health.is_some_and(|health| health.lags), "lagging"),
            (member.fills > 0, &format!("backfilling {}", count(member.fills.into(), "shard"))),
        ]);
        [
            member.slot.to_string(),
            cell(Some(&member.address).filter(|address| !address.is_empty())),
            cell(Some(&member.zone).filter(|zone| !zone.is_empty())),
            member.volume.clone(),
            self.votes(member),
            count(member.holds.into(), "shard"),
            state.unwrap_or_else(|| "ok".into()),
        ]
    }

    /// `yes` if a member votes in all shards that it is to store.
    fn votes(&self, member: &MemberStatus) -> String {
        match (self.shard_votes(member), member.holds + member.fills) {
            (0, _) if member.votes == 0 => "no".into(),
            (0, _) => "catalogue only".into(),
            (votes, shards) if votes < shards => format!("in {votes} of {shards}"),
            _ => "yes".into(),
        }
    }
}

/// `member 3 (10.0.0.3:9325)`.
pub(super) fn name(member: &MemberStatus) -> String {
    format!("member {} ({})", member.slot, member.address)
}
