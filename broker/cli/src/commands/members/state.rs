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
            (true, ..) => "A replaced volume does not vote yet, so stop no other member.".into(),
            (false, false, _) => "A change is in progress.".into(),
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
            if member.votes > 0 { "yes" } else { "no" }.into(),
            count(member.holds.into(), "shard"),
            state.unwrap_or_else(|| "ok".into()),
        ]
    }
}

/// `member 3 (10.0.0.3:9325)`.
pub(super) fn name(member: &MemberStatus) -> String {
    format!("member {} ({})", member.slot, member.address)
}
