//! `cmq usage`.

use std::fmt::Display;

use anyhow::Result;
use clap::Args;
use cmq_admin::quotas::{self, NamespaceUsage, QuotaList};
use indicatif::{HumanBytes, HumanCount};

use super::Outcome;
use crate::client::Path;
use crate::quorum::Freshness;
use crate::target::Target;
use crate::terminal::format::{cell, labels};
use crate::terminal::{Terminal, note, table};

#[derive(Args)]
pub(crate) struct Usage {}

impl Usage {
    pub(super) async fn run(self, target: &Target, terminal: &Terminal) -> Result<Outcome> {
        let client = target.connect().await?;
        let QuotaList { mut namespaces } = client.get(&Path::new(["quotas"])).await?;
        if let Some(own) = client.namespace().and_then(|namespace| namespace.confinement()) {
            namespaces.retain(|usage| usage.namespace == own);
        }
        if namespaces.is_empty() {
            note("There is no usage to show. Only the queues and topics of a namespace count.");
            return Ok(Outcome::Negative);
        }
        let freshness = Freshness::check(&client).await?;
        let header =
            ["NAMESPACE", "QUEUES", "TOPICS", "STORED", "MESSAGES IN", "CONSUMED", "SEND LIMIT", "NOTES"];
        let rows = namespaces.iter().map(|usage| row(usage, freshness));
        terminal.show_all(&freshness.mark(&namespaces), table(header, rows))?;
        Ok(Outcome::Success)
    }
}

fn row(usage: &NamespaceUsage, freshness: Freshness) -> [String; 8] {
    let is_exhausted = |usage: quotas::Usage| usage.limit.is_some_and(|limit| usage.used >= limit);
    let notes = labels([
        freshness.label(),
        (is_exhausted(usage.queues), "at its quota of queues"),
        (is_exhausted(usage.backlog_bytes), "at its backlog quota"),
    ]);
    [
        usage.namespace.clone(),
        of_limit(usage.queues, HumanCount),
        cell(usage.topics.map(HumanCount)),
        of_limit(usage.backlog_bytes, HumanBytes),
        cell(usage.traffic.map(|traffic| HumanCount(traffic.entered))),
        cell(usage.traffic.map(|traffic| HumanCount(traffic.consumed))),
        cell(usage.sends_per_second.map(|rate| format!("{}/s", HumanCount(rate.into())))),
        notes.unwrap_or_default(),
    ]
}

/// `3`, or `3 of 100`.
fn of_limit<T: Display>(usage: quotas::Usage, unit: fn(u64) -> T) -> String {
    let limit = usage.limit.map(|limit| format!(" of {}", unit(limit)));
    format!("{}{}", unit(usage.used), limit.unwrap_or_default())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_an_older_broker_leaves_out_does_not_read_as_zero() {
        let answer = r#"{"namespace": "shop", "queues": {"used": 2, "limit": 2},
            "backlogBytes": {"used": 5, "limit": null}, "sendsPerSecond": 2000}"#;
        assert_eq!(
            row(&serde_json::from_str(answer).unwrap(), Freshness::default()),
            ["shop", "2 of 2", "-", "5 B", "-", "-", "2,000/s", "at its quota of queues"]
        );
    }
}
