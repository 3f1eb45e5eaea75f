//! Nothing lifts a quota, and no lack of room keeps a right alive.

use cmq_engine::attributes::QueueAttributes;
use cmq_engine::catalogue::Labels;
use cmq_service::QuotaFile;

use super::isolation::delay_all;
use super::*;

impl Site {
    /// Usage is measured only when a test asks for it.
    pub(super) fn limit(&self, quotas: &str) {
        let path = self.dir.path().join("quotas.yaml");
        std::fs::write(&path, quotas).unwrap();
        drop(QuotaFile::read(&path).unwrap().enforce(
            self.service.clone(),
            Metrics::new().quotas,
            watch::channel(true).1,
        ));
    }
}

#[tokio::test]
async fn a_retained_queue_counts_until_its_namespace_deletes_it() {
    let site = Site::of_one_base(ALL).await;
    site.limit("[{namespace: '*', queues: 2, backlog: 10}]");
    site.send("prod", "jobs", "more than ten bytes").await.unwrap();
    assert_eq!(site.withdraw("prod", "jobs", "Retain").await, "kept");
    site.service.topics().refresh_quota_usage().await;
    assert_refused(site.send("prodkey", "dead", "m").await, "backlog quota");
    assert_eq!(site.queue("prod", "next", json!({})).await["problems"][0]["code"], "quota_exceeded");
    assert_eq!(site.queue("prod", "jobs", json!({})).await["changed"][0]["change"], "adopted");
    assert_eq!(site.withdraw("prod", "jobs", "Delete").await, "gone");
    site.service.topics().refresh_quota_usage().await;
    site.queue("prod", "next", json!({})).await;
    site.send("prodkey", "next", "m").await.unwrap();
}

#[tokio::test]
async fn completing_grows_a_backlog_to_twice_the_quota_and_always_drains_it() {
    let site = Site::of_one_base(ALL).await;
    site.queue("prod", "kept", json!({"rewindSeconds": 60})).await;
    let mut cases = Vec::new();
    for (source, bytes, is_admitted) in
        [("jobs", 150, true), ("jobs", 100, true), ("jobs", 2, false), ("jobs", 1, true), ("kept", 1, false)]
    {
        cases.push((site.teams.fill(&format!("prod__{source}"), 1).await, bytes, is_admitted));
    }
    site.limit("[{namespace: '*', backlog: 100}]");
    for (handle, bytes, is_admitted) in cases {
        site.service.topics().refresh_quota_usage().await;
        let sent = site
            .service
            .queues()
            .complete_and_send("prod__dead", &handle, Outgoing::text("x".repeat(bytes)))
            .await;
        assert_eq!(sent.is_ok(), is_admitted, "{bytes}: {sent:?}");
    }
}

#[tokio::test]
async fn a_full_catalogue_still_revokes() {
    let site = Site::of_one_base(ALL).await;
    let create = async |name: String, bytes: usize| {
        let labels = Labels::from_iter([("t".into(), "x".repeat(bytes - 1).into())]);
        site.service.declarations().create_queue(&name, QueueAttributes::default(), labels, None).await
    };
    for batch in 0..16 {
        futures_util::future::join_all((0..64).map(|at| create(format!("large-{batch}-{at}"), 32 << 10)))
            .await;
    }
    for bit in (0..15).rev() {
        _ = create(format!("small-{bit}"), 1 << bit).await;
    }
    let spec = json!({"grants": [grant("prod", "receive"), grant("staging", ALL)]});
    assert_eq!(site.queue("prod", "jobs", spec.clone()).await["problems"][0]["code"], "quota_exceeded");
    assert!(site.topic("prod", "events", spec).await["problem"].is_object());
    assert_refused(site.send("prod", "jobs", "m").await, "lacks the right send");
    assert_refused(site.sns("prod", "Publish", "events", "Message=m").await, "lacks the right send");
    site.teams.sqs("prod", "ReceiveMessage", json!({"QueueUrl": "jobs"})).await.unwrap();
}

#[tokio::test]
async fn shares_need_quotas() {
    let some = "[{namespace: other, queues: 1}]";
    let mut delayed = Vec::new();
    for (quotas, has_shares) in [(None, false), (Some("[]"), false), (Some(some), true)] {
        let site = Site::start().await;
        if let Some(quotas) = quotas {
            site.limit(some);
            site.limit(quotas);
        }
        site.queue("prod", "jobs", json!({})).await;
        assert_eq!(site.teams.broker.node.handle.has_shares(), has_shares, "{quotas:?}");
        let mut sent = 0;
        for name in ["a", "b", "c"] {
            site.queue("staging", name, json!({})).await;
            sent += delay_all(&site.service, name).await;
        }
        delayed.push(sent);
        site.end().await;
    }
    assert!(delayed[..2].iter().all(|sent| *sent > delayed[2]), "{delayed:?}");
}
