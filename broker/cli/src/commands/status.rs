//! `cmq status`.

use std::fmt::Display;

use anyhow::Result;
use clap::Args;
use cmq_admin::problems::{CertificateLife, ListedProblem, OmittedProblems, ProblemList, Severity};
use cmq_admin::{BrokerStatus, Cluster, ClusterMember, QUEUES_PAGE_MAX, Totals};
use indicatif::HumanBytes;
use serde::Serialize;

use super::Outcome;
use crate::client::Path;
use crate::kubernetes::{self, Namespace};
use crate::target::Target;
use crate::terminal::format::{age, cell, count, labels, time, word};
use crate::terminal::{Terminal, note, table};

/// Problems of one kind in the text. JSON has as many as the broker lists.
const SHOWN_OF_A_KIND: usize = 5;
const OBJECTS_SHOWN_MAX: usize = 20;

#[derive(Args)]
pub(crate) struct Status {
    /// Also exit with 3 if the brokers are healthy, but there is another problem, such as dead letters. Notes do not count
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
        let found = Findings::fetch(target).await.inspect_err(|_| object_lines(&objects).for_each(note))?;
        let report = found.report(&objects);
        terminal.show(&report, found.lines(&objects))?;
        Ok(Outcome::success_if(report.healthy && (!self.strict || report.problems.is_empty())))
    }
}

/// What the broker says.
struct Findings {
    broker: BrokerStatus,
    cluster: Cluster,
    totals: Totals,
    list: ProblemList,
}

/// The output as JSON.
#[derive(Serialize)]
struct Report<'a> {
    /// Of the brokers alone: scripts wait for it between restarts, which one team's endpoint must not hold up.
    healthy: bool,
    stale: bool,
    /// Each with its remedy.
    problems: Vec<String>,
    /// What may be intended.
    notes: Vec<String>,
    /// The broker's problems and notes, with kind and subject.
    details: &'a [ListedProblem],
    omitted: &'a [OmittedProblems],
    /// Those of the responding broker.
    certificates: &'a [CertificateLife],
    broker: &'a BrokerStatus,
    cluster: &'a Cluster,
    totals: &'a Totals,
    /// The ready messages that wait behind another of their FIFO group.
    blocked: u64,
}

impl Findings {
    async fn fetch(target: &Target) -> Result<Self> {
        let client = target.connect().await?;
        let (broker, cluster) = (client.broker().await?, client.cluster().await?);
        let totals = client.get(&Path::new(["totals"])).await?;
        let namespace = client.namespace().and_then(Namespace::confinement);
        let path =
            Path::new(["problems"]).with("limit", QUEUES_PAGE_MAX).with_optional("namespace", namespace);
        Ok(Self { broker, cluster, totals, list: client.get(&path).await? })
    }

    fn is_healthy(&self) -> bool {
        self.broker.info.ready && !self.list.problems.iter().any(|problem| problem.kind.is_of_cluster())
    }

    fn report(&self, objects: &[String]) -> Report<'_> {
        let Self { broker, cluster, totals, list } = self;
        let texts =
            |notes| list.problems.iter().filter(move |it| is_note(it) == notes).map(ToString::to_string);
        Report {
            healthy: self.is_healthy(),
            stale: list.stale,
            problems: texts(false).chain(objects.iter().cloned()).collect(),
            notes: texts(true).collect(),
            details: &list.problems,
            omitted: &list.omitted,
            certificates: &list.certificates,
            broker,
            cluster,
            totals,
            blocked: list.blocked_messages,
        }
    }

    /// The listed problems or notes of each kind, with the number of all of that kind.
    fn kinds(&self, notes: bool) -> impl Iterator<Item = (&[ListedProblem], u64)> {
        let kinds = self.list.problems.chunk_by(|a, b| (a.kind, a.severity) == (b.kind, b.severity));
        kinds
            .filter(move |same| is_note(&same[0]) == notes)
            .map(|same| (same, same.len() as u64 + self.list.omitted_of(same[0].kind)))
    }

    fn lines(&self, objects: &[String]) -> Vec<String> {
        let Self { broker, cluster, totals, list } = self;
        let health = match self.kinds(false).map(|(_, number)| number).sum::<u64>() + objects.len() as u64 {
            _ if !broker.info.ready => "not ready".into(),
            0 => "ok".into(),
            number if self.is_healthy() => format!("serving, with {}", count(number, "problem")),
            number => format!("degraded, with {}", count(number, "problem")),
        };
        let (counts, stale) = (&totals.counts, if list.stale { " (stale)" } else { "" });
        let blocked = match list.blocked_messages {
            0 => String::new(),
            messages => format!(" ({messages} blocked)"),
        };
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
        lines.extend(
            self.kinds(false).flat_map(|(same, all)| labelled("Problem:", same, SHOWN_OF_A_KIND, all)),
        );
        lines.extend(object_lines(objects));
        lines.extend(self.kinds(true).flat_map(|(same, all)| labelled("Note:", same, SHOWN_OF_A_KIND, all)));
        lines.push(String::new());
        lines.extend(table(
            ["MEMBER", "ZONE", "LEADS", "DISK FREE", "STATE"],
            cluster.members.iter().map(row),
        ));
        if !list.certificates.is_empty() {
            let row = |life: &CertificateLife| [word(&life.name), time(life.not_after_ms)];
            lines.push(String::new());
            lines.extend(table(["CERTIFICATE", "EXPIRES"], list.certificates.iter().map(row)));
        }
        lines
    }
}

fn is_note(problem: &ListedProblem) -> bool {
    problem.severity == Severity::Note
}

fn object_lines(objects: &[String]) -> impl Iterator<Item = String> {
    labelled("Problem:", objects, OBJECTS_SHOWN_MAX, objects.len() as u64)
}

/// The first `shown_max` of `findings`, and how many of `all` that leaves out.
fn labelled(
    label: &str,
    findings: &[impl Display],
    shown_max: usize,
    all: u64,
) -> impl Iterator<Item = String> {
    let hidden = all - findings.len().min(shown_max) as u64;
    let shown = findings.iter().take(shown_max).map(move |finding| format!("{label:11}{finding}"));
    shown.chain((hidden > 0).then(|| format!("           and {hidden} more")))
}

fn member_state(member: &ClusterMember) -> Option<String> {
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
        member_state(member).unwrap_or_else(|| if member.fills > 0 { "backfilling" } else { "ok" }.into()),
    ]
}
