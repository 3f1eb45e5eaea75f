//! What the list of problems says of the manifests.

use std::sync::Arc;

use cmq_admin::problems::{ListedProblem, ProblemKind};
use cmq_cluster::Scope;
use cmq_monitor::problems::ProblemQuery;

use super::*;

/// Waits until the list has just these kinds.
pub(super) async fn listed(service: &Service, kinds: &[ProblemKind]) -> Vec<ListedProblem> {
    let query = ProblemQuery { limit: 20, ..ProblemQuery::default() };
    let deadline = Instant::now() + SOON;
    loop {
        let problems = service.monitor().problems("broker".into(), &query).await.unwrap().problems;
        if problems.iter().map(|problem| &problem.kind).eq(kinds) {
            return problems;
        }
        assert!(Instant::now() < deadline, "{problems:#?}");
        sleep(Duration::from_millis(50)).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn each_state_is_listed_while_it_lasts_and_only_for_its_team() {
    let place = Place { grace: Duration::from_secs(86_400), ..Place::new() };
    place.write("a.yaml", &queue("a", ""));
    let broker = place.start().await;
    broker.send("a").await.unwrap();
    let [own, other] =
        ["default", "bank"].map(|team| broker.service.within(Arc::new(Scope::of_console(team))));

    place.write("a.yaml", &queue("a", "  retentionSeconds: 60\n"));
    let loss = listed(&own, &[ProblemKind::LossPending]).await.remove(0);
    assert!(loss.summary.starts_with("In 23 hours, Queue default/a lowers retentionSeconds"), "{loss}");
    assert!(loss.summary.ends_with("drops up to 1 message."), "{loss}");
    assert_eq!(loss.subject.queue.as_deref(), Some("a"));
    listed(&other, &[]).await;

    // Wrong files cancel the loss.
    place.write("a.yaml", &queue("a", "  retentionSeconds: soon\n"));
    let refused = listed(&broker.service, &[ProblemKind::FilesRefused]).await.remove(0);
    assert!(refused.summary.contains("--manifests") && refused.summary.contains("a.yaml"), "{refused}");
    listed(&own, &[]).await;

    place.write("a.yaml", "# nothing");
    listed(&broker.service, &[ProblemKind::Closed]).await;
    listed(&own, &[ProblemKind::Closed]).await;
    listed(&other, &[]).await;

    place.write("a.yaml", &queue("a", ""));
    listed(&broker.service, &[]).await;
    broker.end().await;
}
