//! An object takes back the queue that it has left, and no other object does.

use std::time::Duration;

use cmq_admin::problems::ProblemKind;
use cmq_base::testing::until;
use cmq_monitor::problems::ProblemQuery;

use super::*;

impl Site {
    /// What became of an object that wants the queue `jobs`: a change, the code of a problem, or null.
    async fn declare_jobs(&self, team: &str, uid: &str, name: &str) -> Value {
        let item = json!({"namespace": team, "name": name, "spec": {"queueName": "jobs"}});
        let mut response =
            self.post("declare", json!({"queues": [item], "namespaceUids": {team: uid}})).await;
        let code = response.pointer_mut("/problems/0/code").map(Value::take);
        code.unwrap_or_else(|| {
            response["changed"].get(0).map_or(Value::Null, |changed| changed["change"].clone())
        })
    }

    async fn retained(&self) -> Vec<String> {
        let query = ProblemQuery { limit: 10, ..ProblemQuery::default() };
        let list = self.service.monitor().problems(String::new(), &query).await.unwrap();
        list.problems.iter().filter(|it| it.kind == ProblemKind::Retained).map(ToString::to_string).collect()
    }
}

#[tokio::test]
async fn only_the_same_object_of_the_same_namespace_takes_a_queue_back() {
    let site = Site::start().await;
    site.queue("prod", "jobs", json!({})).await;
    assert_eq!(site.declare_jobs("prod", "u-1", "jobs").await, Value::Null, "an upgrade is no drift");
    site.send("all", "jobs", "m").await.unwrap();
    assert_eq!(site.withdraw("prod", "jobs", "Retain").await, "kept");
    assert!(site.retained().await[0].starts_with("jobs has no Queue object any more, and holds 1 message"));
    for (team, uid, name) in [("staging", "u-1", "jobs"), ("prod", "u-2", "jobs"), ("prod", "u-1", "other")] {
        assert_eq!(site.declare_jobs(team, uid, name).await, "exists", "{team} {uid} {name}");
    }
    assert_eq!(site.queue("prod", "jobs", json!({})).await["problems"][0]["code"], "exists");
    assert_eq!(site.declare_jobs("prod", "u-1", "jobs").await, "adopted");
    assert_eq!(site.retained().await, [""; 0]);
}

#[tokio::test]
async fn a_namespace_that_was_created_again_does_not_get_the_queues_of_its_own_names() {
    let site = Site::start().await;
    site.service.queues().set_naming(Naming::PerNamespace);
    assert_eq!(site.declare_jobs("prod", "u-1", "jobs").await, "created");
    site.withdraw("prod", "jobs", "Retain").await;
    assert_eq!(site.declare_jobs("prod", "u-2", "jobs").await, "exists");
    assert_eq!(site.declare_jobs("prod", "u-1", "other").await, "adopted");
}

#[tokio::test]
async fn an_object_takes_back_what_an_undo_has_restored() {
    let site = Site::start().await;
    site.service.triage().set_undo_time(Duration::from_secs(60));
    site.declare_jobs("prod", "u-1", "jobs").await;
    site.send("all", "jobs", "m").await.unwrap();
    site.withdraw("prod", "jobs", "Delete").await;
    site.service
        .triage()
        .undo(site.service.triage().trash().await.unwrap().entries[0].id, None)
        .await
        .unwrap();
    until("the queue is back", || !site.service.queues().all().is_empty()).await;
    assert_eq!(site.declare_jobs("prod", "u-1", "jobs").await, "adopted");
    assert_eq!(site.service.queues().describe_queue("jobs").await.unwrap().counts.active, 1);
}
