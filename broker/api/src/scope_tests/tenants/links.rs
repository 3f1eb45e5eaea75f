//! Who may give a queue a source or a drain key, how long they last, and who sees their secrets.

use cmq_admin::moving::Source;
use cmq_cluster::moving;

use super::drain::SECRET;
use super::*;

const URL: &str = "http://127.0.0.1:1/000000000000/old";
const SOURCE_SECRET: &str = "the-made-up-secret-of-a-source";

fn spec() -> Value {
    json!({"source": {"url": URL, "secretRef": {"name": "aws"}}})
}

fn resolved() -> Value {
    json!({"url": URL, "key": {"id": "AKIDsource", "secret": SOURCE_SECRET}})
}

impl Site {
    /// Declares `prod/jobs` with one more field beside its spec, and returns the code of its problem.
    async fn link(&self, spec: Value, field: &str, value: Value) -> Value {
        let mut item = json!({"namespace": "prod", "name": "jobs", "spec": spec});
        item[field] = value;
        self.post("declare", json!({"queues": [item]})).await["problems"][0]["code"].clone()
    }

    fn source(&self) -> Option<Source> {
        moving::source(&self.service.queues().known_queue("jobs").unwrap())
    }

    /// Applies `prod/jobs`, and a Secret for its source.
    async fn apply_source(&self, spec: Value, secret: &str) -> Value {
        let data = json!({"AWS_ACCESS_KEY_ID": "AKIDsource", "AWS_SECRET_ACCESS_KEY": secret});
        let text = json!([
            {"apiVersion": "cmq.dev/v1alpha1", "kind": "Queue", "metadata": object("prod", "jobs"), "spec": spec},
            {"apiVersion": "v1", "kind": "Secret", "metadata": object("prod", "aws"), "stringData": data},
        ]);
        self.post("apply", json!({"files": [{"name": "a.yaml", "text": text.to_string()}]})).await
    }
}

#[tokio::test]
async fn a_declaration_has_only_the_links_that_its_spec_names() {
    let site = Site::start().await;
    let mut agreed = resolved();
    agreed["agreedNamespace"] = "staging".into();
    let drained = json!({"drainTo": {"name": "next"}});
    for (spec, field, value) in [
        (json!({}), "source", resolved()),
        (spec(), "source", agreed.clone()),
        (spec(), "source", json!({"url": "http://127.0.0.1:2/0/other"})),
        (json!({}), "drainSecret", SECRET.into()),
        (drained, "drainSecret", "short".into()),
    ] {
        assert_eq!(site.link(spec, field, value.clone()).await, "invalid", "{value}");
    }
    let of_queue = json!({"source": {"queueRef": object("staging", "old")}});
    assert_eq!(site.link(of_queue, "source", agreed.clone()).await, Value::Null);
    assert_eq!(json!(site.source()), agreed);
}

#[tokio::test]
async fn a_source_ends_with_its_declaration() {
    let site = Site::start().await;
    let end = json!({"kind": "Queue", "namespace": "prod", "name": "jobs", "grants": [], "endSource": true});
    let withdrawal =
        |policy: &str| json!({"withdraw": [{"namespace": "prod", "name": "jobs", "deletionPolicy": policy}]});
    for (path, body) in [
        ("declare", json!({"queues": [{"namespace": "prod", "name": "jobs", "spec": {}}]})),
        ("declare/grants", end),
        ("declare", withdrawal("DeleteIfEmpty")),
        ("declare", withdrawal("Retain")),
    ] {
        assert_eq!(site.link(spec(), "source", resolved()).await, Value::Null);
        site.send("all", "jobs", "m").await.unwrap();
        site.teams.sqs("all", "TagQueue", json!({"QueueUrl": "jobs", "Tags": {"a": "b"}})).await.unwrap();
        assert_eq!(json!(site.source()), resolved());
        site.post(path, body.clone()).await;
        assert_eq!(site.source(), None, "{body}");
    }
}

#[tokio::test]
async fn manifests_give_a_url_with_a_key_and_nothing_more() {
    let site = Site::start().await;
    for spec in
        [json!({"drainTo": {"name": "next"}}), json!({"source": {"queueRef": object("staging", "old")}})]
    {
        let report = site.apply_source(spec, SOURCE_SECRET).await;
        assert_eq!(report["applied"], false);
        assert!(report["objects"][0]["problem"].as_str().unwrap().contains("needs the operator"), "{report}");
    }
    let mut agreed = spec();
    agreed["source"]["agreedNamespace"] = "staging".into();
    assert_eq!(site.apply_source(agreed, SOURCE_SECRET).await["error"]["code"], "invalid_manifests");

    site.apply_source(spec(), "an-earlier-secret").await;
    let report = site.apply_source(spec(), SOURCE_SECRET).await;
    assert_eq!(
        report["objects"][0]["changes"],
        json!([{"field": "source.key", "from": "(hidden)", "to": "(hidden)"}])
    );
    assert_eq!(json!(site.source()), resolved());
    assert_eq!(site.apply_source(spec(), SOURCE_SECRET).await["objects"][0]["action"], "unchanged");
}

#[tokio::test]
async fn no_response_and_no_backup_has_a_key() {
    let site = Site::start().await;
    site.link(spec(), "source", resolved()).await;
    site.agree("old", json!({}), SECRET).await;
    let mut seen = String::new();
    for queue in ["jobs", "old"] {
        // The trash keeps a copy of the queue's entry.
        site.service.queues().purge_queue(queue).await.unwrap();
        seen += &exchange(site.admin, &format!("GET /api/v1/queues/{queue}"), BY, "").await.1;
        for action in ["GetQueueAttributes", "ListQueueTags"] {
            let asked = json!({"QueueUrl": queue, "AttributeNames": ["All"]});
            seen += &site.teams.sqs("all", action, asked).await.unwrap().to_string();
        }
    }
    let (to, mut blocks) = tokio::sync::mpsc::channel(1_000);
    site.service.begin_backup().await.unwrap().make(&to).await.unwrap();
    let mut backup = String::new();
    while let Ok(block) = blocks.try_recv() {
        backup += &String::from_utf8_lossy(&block);
    }
    assert!(backup.contains(URL));
    for secret in [SECRET, SOURCE_SECRET, "AKIDsource"] {
        assert!(!seen.contains(secret) && !backup.contains(secret), "{secret}");
    }
}
