//! `cmq status`.

use anyhow::Result;
use cmq_admin::{BrokerStatus, Cluster, ClusterMember, Totals};
use indicatif::HumanBytes;
use serde_json::json;

use super::Outcome;
use crate::client::Path;
use crate::kubernetes::Subject;
use crate::target::Target;
use crate::terminal::format::{age, cell, count, labels};
use crate::terminal::{Terminal, table};

pub(super) async fn run(target: &Target, terminal: &Terminal) -> Result<Outcome> {
    let client = target.connect(Subject::Broker).await?;
    let broker = client.broker().await?;
    let cluster: Cluster = client.get(&Path::new(["cluster"])).await?;
    let totals: Totals = client.get(&Path::new(["totals"])).await?;
    let (problems, counts) = (problems(&broker, &cluster), &totals.counts);
    let mut lines = vec![
        format!("Broker:    {}, version {}", broker.name, broker.info.version),
        format!("Health:    {}", problems.as_deref().unwrap_or("ok")),
        format!("Clients:   {}", broker.client_url),
        format!("Queues:    {}", totals.queues),
        format!(
            "Messages:  {} ready, {} in flight, {} delayed",
            counts.ready, counts.in_flight, counts.delayed
        ),
    ];
    lines.extend(broker.info.engine.waits_for.as_ref().map(|wait| match wait.nodes.len() {
        0 => format!("Upgrade:   finishes in {}, or with `cmq upgrade finish`", age(wait.left_ms)),
        members => format!("Upgrade:   waits for {}", count(members as u64, "member")),
    }));
    lines.push(String::new());
    lines.extend(table(["MEMBER", "ZONE", "LEADS", "DISK FREE", "STATE"], cluster.members.iter().map(row)));
    let healthy = problems.is_none();
    terminal.show(
        &json!({ "healthy": healthy, "broker": broker, "cluster": cluster, "totals": totals }),
        lines,
    )?;
    Ok(Outcome::success_if(healthy))
}

fn problems(broker: &BrokerStatus, cluster: &Cluster) -> Option<String> {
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
