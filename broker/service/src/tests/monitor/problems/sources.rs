//! What the parts of the process report.

use cmq_admin::problems::CertificateName;
use cmq_base::wall_clock;
use cmq_cluster::Scope;
use cmq_monitor::problems::ProblemQuery;

use super::*;

const DAY_MS: u64 = 24 * HOUR_MS;

#[tokio::test]
async fn a_team_sees_the_certificates_and_no_files() {
    let stage = Stage::start().await;
    let service = &stage.node.service;
    service.monitor().add_problem_source(|report| {
        report.watched_files("--quotas", Some("namespace bank is listed twice".into()));
        report.certificate(CertificateName::Client, Some(0..=wall_clock::now_ms() - DAY_MS));
    });
    let list = stage.list(20).await;
    assert_eq!(kinds(&list.problems), [ProblemKind::FilesRefused, ProblemKind::CertificateInvalid]);
    assert!(list.problems.iter().all(|problem| problem.subject.member.as_deref() == Some("broker")));

    let team = service.within(Arc::new(Scope::of_console("shop")));
    let query = ProblemQuery { limit: 20, ..ProblemQuery::default() };
    let list = team.monitor().problems("broker".into(), &query).await.unwrap();
    assert_eq!((kinds(&list.problems), list.certificates.len()), (vec![ProblemKind::CertificateInvalid], 1));
    stage.node.end().await;
}
