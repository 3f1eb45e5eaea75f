//! The problems that only the responding process knows of: its files, ports and certificates, and what its manifests wait for.
//!
//! Each part of the process adds a source, which is asked for every list. So a problem ends with its cause, and nobody withdraws it.

use std::fmt;
use std::ops::RangeInclusive;
use std::time::Duration;

use cmq_admin::problems::{CertificateLife, CertificateName, ListedProblem, ProblemKind, Subject};
use cmq_admin::{Cluster, Loss};
use cmq_base::text::escape;
use cmq_cluster::refusals::REFUSAL_SHOWN_MS;
use parking_lot::RwLock;

use super::rules::{DAY_MS, count, duration};

/// A certificate is a problem in the last of so many parts of its life. Issuers renew it before its last third.
const LIFE_PARTS: u64 = 6;
/// No certificate is a problem for longer than this before it expires.
const NOTICE_MAX_MS: u64 = 30 * DAY_MS;
/// Characters of the reason for a refusal. The log has all of it.
const REASON_CHARS_MAX: usize = 400;

type Source = Box<dyn Fn(&mut Report) + Send + Sync>;

#[derive(Default)]
pub(crate) struct Sources(RwLock<Vec<Source>>);

impl fmt::Debug for Sources {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Sources").finish_non_exhaustive()
    }
}

impl Sources {
    pub(super) fn add(&self, source: Source) {
        self.0.write().push(source);
    }

    pub(super) fn report(&self, cluster: &Cluster) -> Report {
        let own = cluster.members.iter().find(|member| member.answering);
        let member = own.map_or("this broker", |member| &member.name).into();
        let mut report = Report { member, problems: Vec::new(), certificates: Vec::new() };
        self.0.read().iter().for_each(|source| source(&mut report));
        report
    }
}

/// What the parts of this process add to one list of problems. A team sees the certificates, and the subjects in its namespace.
#[derive(Debug)]
pub struct Report {
    member: String,
    pub(super) problems: Vec<ListedProblem>,
    pub(super) certificates: Vec<CertificateLife>,
}

impl Report {
    /// Adds a problem if the latest change of the files of `flag` has a `refusal`.
    pub fn watched_files(&mut self, flag: &str, refusal: Option<String>) {
        let Some(reason) = refusal else { return };
        let first = reason.lines().next().unwrap_or_default();
        let shown = String::from_iter(first.trim_end_matches('.').chars().take(REASON_CHARS_MAX));
        let more = if shown.len() + 1 < reason.trim_end().len() { " (the log has more)" } else { "" };
        let (member, shown) = (&self.member, escape(shown));
        let summary = format!(
            "{member} has refused the changed files of {flag}, and uses the old ones: {shown}{more}."
        );
        let remedy = "Correct or restore them now, because the next start may fail.";
        self.problems.push(self.of_member(ProblemKind::FilesRefused, summary, remedy));
    }

    /// Adds a certificate that is valid in these Unix milliseconds. None: the broker has no such certificate.
    pub fn certificate(&mut self, name: CertificateName, validity_ms: Option<RangeInclusive<u64>>) {
        if let Some((not_before_ms, not_after_ms)) = validity_ms.map(RangeInclusive::into_inner) {
            self.certificates.push(CertificateLife { name, not_before_ms, not_after_ms });
        }
    }

    /// Adds that the keys of the issuer of `--people` cannot be fetched.
    pub fn unreachable_issuer(&mut self) {
        let summary =
            format!("{} cannot fetch the keys of the issuer of --people, so sign-ins may fail.", self.member);
        let remedy = "Check the issuer, the network and `caBundle`. The broker's log has the cause.";
        self.problems.push(self.of_member(ProblemKind::IssuerUnreachable, summary, remedy));
    }

    /// Adds a problem if `port` last refused a connection only a short time `ago`.
    pub fn refused_connection(&mut self, port: &str, ago: Option<Duration>) {
        let ago_ms = ago.map(|ago| ago.as_millis() as u64);
        let Some(ago) = ago_ms.filter(|ms| *ms < REFUSAL_SHOWN_MS).map(duration) else { return };
        let summary =
            format!("The {port} port of {} was full, and refused a connection {ago} ago.", self.member);
        let remedy = "Have fewer clients call or wait at once, or add brokers. If the log warns of open files, raise `ulimit -n`.";
        self.problems.push(self.of_member(ProblemKind::LimitReached, summary, remedy));
    }

    /// Adds a change of the manifests whose grace period has so long `left`.
    pub fn pending_loss(&mut self, subject: Subject, loss: &Loss, left: Duration) {
        let drops = match loss.messages {
            0 => String::new(),
            messages => format!(", which drops up to {}", count(messages, "message")),
        };
        let summary = format!("In {}, {}{drops}.", duration(left.as_millis() as u64), escape(loss));
        let remedy = "If that is a mistake, restore the manifests before then.";
        self.problems.push(ListedProblem::new(ProblemKind::LossPending, subject, summary, remedy));
    }

    /// Adds an object, such as `Queue shop/orders`, that `cause` keeps from being what its manifest says.
    pub fn not_as_declared(&mut self, subject: Subject, object: &str, cause: &str) {
        let summary = format!("{} is not as its manifest says: {}.", escape(object), escape(cause));
        let remedy = "Remove the cause, or change the manifests. The broker tries again by itself.";
        self.problems.push(ListedProblem::new(ProblemKind::NotAsDeclared, subject, summary, remedy));
    }

    /// Peers judge certificates by the wall clock, so `now_ms` is never the manual clock of queues.
    pub(super) fn problems_of_certificates(&self, now_ms: u64) -> impl Iterator<Item = ListedProblem> {
        self.certificates.iter().filter_map(move |life| {
            let (kind, state) = judge(life, now_ms)?;
            let (what, files) = describe(life.name);
            let summary = format!("The {what} of {} {state}.", self.member);
            let remedy = format!(
                "Replace {files}; the broker reloads its files by itself. In Kubernetes, `kubectl describe broker` says what holds up a renewal."
            );
            Some(self.of_member(kind, summary, &remedy))
        })
    }

    fn of_member(&self, kind: ProblemKind, summary: String, remedy: &str) -> ListedProblem {
        let subject = Subject { member: Some(self.member.clone()), ..Subject::default() };
        ListedProblem::new(kind, subject, summary, remedy)
    }
}

fn judge(life: &CertificateLife, now_ms: u64) -> Option<(ProblemKind, String)> {
    let (from_ms, until_ms) = (life.not_before_ms, life.not_after_ms);
    let notice_ms = (until_ms.saturating_sub(from_ms) / LIFE_PARTS).min(NOTICE_MAX_MS);
    if now_ms > until_ms {
        Some((ProblemKind::CertificateInvalid, format!("expired {} ago", duration(now_ms - until_ms))))
    } else if now_ms < from_ms {
        Some((ProblemKind::CertificateInvalid, format!("is valid only in {}", duration(from_ms - now_ms))))
    } else if until_ms - now_ms < notice_ms {
        Some((ProblemKind::CertificateExpiring, format!("expires in {}", duration(until_ms - now_ms))))
    } else {
        None
    }
}

/// What people call a certificate, and its files.
fn describe(name: CertificateName) -> (&'static str, &'static str) {
    match name {
        CertificateName::Client => ("client port's certificate", "tls.crt and tls.key in --client-tls"),
        CertificateName::Admin => ("admin port's certificate", "tls.crt and tls.key in --admin-tls"),
        CertificateName::AdminCa => ("admin port's CA", "ca.crt in --admin-tls, and what it has issued"),
        CertificateName::Peer => ("peer port's certificate", "tls.crt and tls.key in --peer-tls"),
        CertificateName::PeerCa => ("peer port's CA", "ca.crt in --peer-tls, and what it has issued"),
        CertificateName::SnsSigning => ("SNS signing certificate", "the file of --sns-signing-cert"),
        _ => ("certificate", "it"),
    }
}
