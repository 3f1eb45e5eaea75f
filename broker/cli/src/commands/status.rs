//! `cmq status`.

use std::collections::BTreeMap;

use anyhow::{Result, anyhow};
use clap::Args;
use cmq_admin::topics::SubscriptionStatus;
use cmq_admin::triage::BlockedGroups;
use cmq_admin::{BrokerStatus, Cluster, ClusterMember, QueueList, Totals};
use indicatif::HumanBytes;
use serde::Serialize;

use super::{Outcome, blocked, schedules};
use crate::client::{Client, Path};
use crate::kubernetes;
use crate::target::Target;
use crate::terminal::format::{age, cell, count, labels};
use crate::terminal::{Terminal, note, table};
use crate::{quorum, subscription};

/// JSON has all problems.
const PROBLEMS_SHOWN_MAX: usize = 20;

#[derive(Args)]
pub(crate) struct Status {
    /// Also exit with 3 if the brokers are healthy, but a FIFO group, a schedule, a subscription or a Kubernetes object needs attention
    #[arg(long)]
    strict: bool,
}

impl Status {
    pub(super) async fn run(self, target: &Target, terminal: &Terminal) -> Result<Outcome> {
        let objects = if target.is_kubernetes() {
            kubernetes::objects_not_ready(&target.kubernetes).await?
        } else {
            Vec::new()
        };
        // When no broker responds, the objects are all that can tell why.
        let mut report =
            Report::fetch(target).await.inspect_err(|_| labelled("Problem:", &objects).for_each(note))?;
        report.problems.extend(objects);
        terminal.show(&report, report.lines())?;
        Ok(Outcome::success_if(report.healthy && (!self.strict || report.problems.is_empty())))
    }
}

#[derive(Serialize)]
struct Report {
    /// Of the brokers alone: scripts wait for it between restarts, which one team's endpoint must not hold up.
    healthy: bool,
    stale: bool,
    /// Each with its remedy.
    problems: Vec<String>,
    /// What may be intended.
    notes: Vec<String>,
    broker: BrokerStatus,
    cluster: Cluster,
    totals: Totals,
    /// The ready messages that wait behind another of their FIFO group.
    blocked: u64,
}

impl Report {
    async fn fetch(target: &Target) -> Result<Self> {
        let client = target.connect().await?;
        // This list needs a quorum, and may wait for one. The cluster is read after it, in case the quorum was lost just now.
        let subscriptions = match quorum::problem(&client.cluster().await?) {
            None => subscription::list(&client, Path::new(["subscriptions"])).await,
            Some(_) => Err(anyhow!("the cluster has only just recovered; run the command again")),
        };
        let (broker, cluster) = (client.broker().await?, client.cluster().await?);
        let totals = client.get(&Path::new(["totals"])).await?;
        let mut problems = Vec::from_iter(quorum::problem(&cluster));
        let (healthy, stale) = (cluster_problems(&broker, &cluster).is_none(), !problems.is_empty());
        let notes = subscriptions.iter().flatten().filter_map(filter_note).collect();
        let mut blocked = 0;
        if !stale {
            problems.extend(cluster.members.iter().filter_map(member_remedy));
            match subscriptions {
                Ok(all) => problems.extend(all.iter().flat_map(subscription_problems)),
                Err(error) => problems.push(format!("Subscriptions are not checked: {error:#}")),
            }
            problems.extend(schedules::problems(&client, broker.now_ms).await);
            match blocked_queues(&client).await {
                Ok(queues) => {
                    blocked = queues.values().map(|groups| groups.blocked_messages).sum();
                    problems.extend(queues.iter().filter_map(|(name, groups)| stuck_problem(name, groups)));
                }
                Err(error) => problems.push(format!("FIFO groups are not checked: {error:#}")),
            }
        }
        Ok(Self { healthy, stale, problems, notes, broker, cluster, totals, blocked })
    }

    fn lines(&self) -> Vec<String> {
        let Self { broker, cluster, totals, problems, .. } = self;
        let health = cluster_problems(broker, cluster).unwrap_or_else(|| match problems.len() {
            0 => "ok".into(),
            number => format!("serving, with {}", count(number as u64, "problem")),
        });
        let (counts, stale) = (&totals.counts, if self.stale { " (stale)" } else { "" });
        let blocked = if self.blocked > 0 { format!(" ({} blocked)", self.blocked) } else { String::new() };
        let mut lines = vec![
            format!("Broker:    {}, version {}", broker.name, broker.info.version),
            format!("Health:    {health}"),
            format!("Clients:   {}", broker.client_url),
            format!("Queues:    {}", totals.queues),
            format!(
                "Messages:  {} ready{blocked}, {} in flight, {} delayed{stale}",
                counts.ready, counts.in_flight, counts.delayed
            ),
        ];
        lines.extend(broker.info.engine.waits_for.as_ref().map(|wait| match wait.nodes.len() {
            0 => format!("Upgrade:   finishes in {}, or with `cmq upgrade finish`", age(wait.left_ms)),
            members => format!("Upgrade:   waits for {}", count(members as u64, "member")),
        }));
        lines.extend(labelled("Problem:", problems).chain(labelled("Note:", &self.notes)));
        lines.push(String::new());
        lines.extend(table(
            ["MEMBER", "ZONE", "LEADS", "DISK FREE", "STATE"],
            cluster.members.iter().map(row),
        ));
        lines
    }
}

fn labelled(label: &str, findings: &[String]) -> impl Iterator<Item = String> {
    let hidden = findings.len().saturating_sub(PROBLEMS_SHOWN_MAX);
    let shown = findings.iter().take(PROBLEMS_SHOWN_MAX).map(move |finding| format!("{label:11}{finding}"));
    shown.chain((hidden > 0).then(|| format!("           and {hidden} more")))
}

async fn blocked_queues(client: &Client) -> Result<BTreeMap<String, BlockedGroups>> {
    let queues = client.list(Path::new(["queues"]), |page: QueueList| (page.queues, page.cursor)).await?;
    blocked::survey(client, &queues).await
}

/// A busy queue always has blocked groups, so only those that are stuck are a problem.
fn stuck_problem(queue: &str, groups: &BlockedGroups) -> Option<String> {
    (groups.stuck_groups > 0)
        .then(|| format!("{queue} has {}. See why with `cmq blocked {queue}`.", blocked::summary(groups)))
}

fn subscription_problems(status: &SubscriptionStatus) -> impl Iterator<Item = String> {
    let (topic, name) = (&status.row.topic, format!("{}/{}", status.row.topic, status.row.name));
    let failing = status.row.failure.as_ref().map(|failure| {
        format!("{name} is failing: {}. Fix its target; see `cmq topics {topic}`.", failure.last_error)
    });
    let suspended = status.suspended_since_ms.map(|_| {
        format!("{name} is suspended, and misses new messages. Let its target take the backlog, or delete the subscription.")
    });
    let parked = (status.parked > 0).then(|| {
        let messages = count(status.parked, "parked message");
        format!("{name} has {messages}. See why with `cmq peek {name}`, then run `cmq redrive {name}`.")
    });
    [failing, suspended, parked].into_iter().flatten()
}

/// A correct filter for rare events matches nothing too, so this is no problem.
fn filter_note(status: &SubscriptionStatus) -> Option<String> {
    subscription::matches_nothing(status).then(|| {
        let name = format!("{}/{}", status.row.topic, status.row.name);
        let messages = count(status.filtered, "message");
        format!("The filter of {name} matched 0 of {messages}. Try one with `cmq test-filter {name}`.")
    })
}

fn member_remedy(member: &ClusterMember) -> Option<String> {
    let remedy = match member.health {
        None => "Start it, or repair the network",
        Some(health) if health.damaged => "See docs/recover.md#corruption",
        Some(health) if !health.takes_sends => "Consume or purge messages, or grow its volume",
        Some(_) => "If that lasts, check its disk and network",
    };
    Some(format!("{}: {}. {remedy}.", member.name, member_problems(member)?))
}

fn cluster_problems(broker: &BrokerStatus, cluster: &Cluster) -> Option<String> {
    let leaderless = cluster.leaderless_shards.len() as u64;
    let unhealthy = cluster.members.iter().filter_map(member_problems).count() as u64;
    labels([
        (!broker.info.ready, "not ready"),
        (!cluster.catalogue_has_leader, "the catalogue has no leader"),
        (leaderless > 0, &format!("{} without a leader", count(leaderless, "shard"))),
        (unhealthy > 0, &count(unhealthy, "unhealthy member")),
    ])
}

fn member_problems(member: &ClusterMember) -> Option<String> {
    match (&member.health, member.silent_ms) {
        (Some(health), _) => labels([
            (!health.takes_sends, "disk full"),
            (health.damaged, "corrupt data"),
            (health.lags, "lagging"),
        ]),
        (None, Some(silence)) => Some(format!("unreachable for {}", age(silence))),
        (None, None) => Some("unreachable".into()),
    }
}

fn row(member: &ClusterMember) -> [String; 5] {
    let disk = member.health.as_ref().and_then(|health| health.free_bytes.zip(health.volume_bytes));
    [
        member.name.clone(),
        cell(Some(&member.zone).filter(|zone| !zone.is_empty())),
        count(member.leads_shards.len() as u64, "shard"),
        cell(disk.map(|(free, size)| format!("{} of {}", HumanBytes(free), HumanBytes(size)))),
        member_problems(member).unwrap_or_else(|| if member.fills > 0 { "backfilling" } else { "ok" }.into()),
    ]
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_suspension_is_a_problem_and_a_pause_is_none() {
        let mut status = SubscriptionStatus::default();
        status.row.paused = true;
        assert_eq!(subscription_problems(&status).count(), 0);
        status.suspended_since_ms = Some(0);
        assert!(String::from_iter(subscription_problems(&status)).contains("misses new messages"));
    }
}
