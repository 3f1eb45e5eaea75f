//! Rights follow the owner, and end when they are revoked.

use cmq_topics::{Endpoints, HttpTarget, PushMessage, PushSettings};

use super::*;

impl Site {
    /// Both teams may manage the topic `events` of `prod`.
    async fn with_topic() -> Self {
        let site = Self::start().await;
        site.topic("prod", "events", json!({"grants": [grant("prod", ALL), grant("staging", ALL)]})).await;
        site
    }

    async fn delivers_to(&self, queue: &str) -> bool {
        self.sns("all", "Publish", "events", "Message=m").await.unwrap();
        !bodies(&self.service, queue, 0).await.is_empty()
    }
}

#[tokio::test]
async fn a_subscription_stays_with_the_owner_of_its_queue() {
    let site = Site::with_topic().await;
    site.queue("prod", "early", json!({})).await;
    site.teams.sqs("all", "CreateQueue", json!({"QueueName": "free"})).await.unwrap();
    for queue in ["early", "late", "free"] {
        site.subscribe("all", "events", queue).await.unwrap();
    }
    for queue in ["early", "late", "early", "late"] {
        site.queue("prod", queue, json!({})).await;
        assert!(site.delivers_to(queue).await, "{queue}");
        site.withdraw("prod", queue, "Delete").await;
    }
    site.teams.sqs("all", "DeleteQueue", json!({"QueueUrl": "free"})).await.unwrap();
    for queue in ["early", "late", "free"] {
        site.queue("staging", queue, json!({"grants": [grant("staging", ALL)]})).await;
        assert_refused(site.subscribe("staging", "events", queue).await, "AuthorizationError");
        assert!(!site.delivers_to(queue).await, "{queue}");
        site.subscribe("all", "events", queue).await.unwrap();
        assert!(site.delivers_to(queue).await, "{queue}");
    }
}

#[tokio::test]
async fn dead_letters_do_not_follow_a_freed_name() {
    let site = Site::start().await;
    let policy = json!({"deadLetterTargetArn": arn("dead"), "maxReceiveCount": 3}).to_string();
    for (action, call) in [
        ("CreateQueue", json!({"QueueName": "dead"})),
        ("CreateQueue", json!({"QueueName": "jobs", "Attributes": {"RedrivePolicy": policy}})),
        ("DeleteQueue", json!({"QueueUrl": "dead"})),
    ] {
        site.teams.sqs("all", action, call).await.unwrap();
    }
    assert_eq!(site.queue("staging", "dead", json!({})).await["problems"], json!([]));
    assert_eq!(site.service.queues().find("jobs").await.unwrap().attributes.dead_letter, None);
}

#[tokio::test]
async fn changing_and_deleting_a_subscription_need_the_same_right() {
    let site = Site::with_topic().await;
    site.queue("prod", "jobs", json!({"grants": [grant("prod", "send")]})).await;
    let form = "topicName=events&subscriptionName=s";
    site.teams.cmq("prod", "Subscribe", &format!("{form}&protocol=queue&endpoint=jobs")).await.unwrap();
    for action in ["SetSubscriptionAttributes", "Unsubscribe"] {
        let form = format!("{form}&filterTag.1=a");
        assert_refused(site.teams.cmq("staging", action, &form).await, "needs the right send");
        site.teams.cmq("prod", action, &form).await.unwrap();
    }
}

#[tokio::test]
async fn denial_and_revocation_stop_copies_however_a_team_subscribed() {
    let site = Site::start().await;
    site.topic("prod", "events", json!({"subscribers": ["staging"], "grants": [grant("staging", ALL)]}))
        .await;
    for queue in ["declared", "called", "given"] {
        site.queue("staging", queue, json!({"grants": [grant("staging", ALL)]})).await;
    }
    site.subscription("staging", "declared", ("prod", "events"), json!({})).await;
    site.subscribe("staging", "events", "called").await.unwrap();
    site.subscribe("all", "events", "given").await.unwrap();
    let reached = async || {
        let has_any = async |queue: &str| !bodies(&site.service, queue, 0).await.is_empty();
        [site.delivers_to("declared").await, has_any("called").await, has_any("given").await]
    };
    for (denied, expected) in
        [("staging/*", [false; 3]), ("staging/app", [true, false, true]), ("other/*", [true; 3])]
    {
        site.service.deny(&[denied.parse().unwrap()]);
        assert_eq!(reached().await, expected, "{denied}");
    }
    let nobody = json!({"kind": "Topic", "namespace": "prod", "name": "events", "grants": []});
    assert_eq!(site.post("declare/grants", nobody).await["changed"], true);
    assert_eq!(reached().await, [false, false, true]);
}

#[tokio::test]
async fn grants_change_while_a_queue_drains() {
    let site = Site::of_one_base(ALL).await;
    site.send("prod", "jobs", "m").await.unwrap();
    assert_eq!(site.withdraw("prod", "jobs", "DeleteIfEmpty").await, "waiting");
    let before = site.service.queues().find("prod__jobs").await.unwrap();
    let request = json!({"kind": "Queue", "namespace": "prod", "name": "jobs", "grants": [grant("staging", "receive")]});
    for changed in [true, false] {
        assert_eq!(site.post("declare/grants", request.clone()).await["changed"], changed);
    }
    let receive = json!({"QueueUrl": "prod__jobs"});
    assert_refused(site.teams.sqs("prod", "ReceiveMessage", receive.clone()).await, MISSING);
    assert_eq!(
        site.teams.sqs("staging", "ReceiveMessage", receive).await.unwrap()["Messages"][0]["Body"],
        "m"
    );
    assert_eq!(site.service.queues().find("prod__jobs").await.unwrap().attributes, before.attributes);
}

/// Refuses every endpoint that is checked with the reach of a namespace.
#[derive(Debug)]
struct NoReach;

impl Endpoints for NoReach {
    fn check(&self, _: &HttpTarget, namespace: Option<&str>) -> Result<(), String> {
        namespace.map_or(Ok(()), |it| Err(format!("reaches {it}")))
    }

    fn push_once(&self, _: PushSettings, _: PushMessage) {}
}

#[tokio::test]
async fn a_claimed_namespace_gets_neither_copies_nor_reach() {
    let site = Site::with_topic().await;
    site.service.topics().set_endpoints(Arc::new(NoReach));
    for queue in ["declared", "called"] {
        site.queue("prod", queue, json!({})).await;
    }
    site.subscription("prod", "declared", ("prod", "events"), json!({})).await;
    site.subscribe("all", "events", "called").await.unwrap();
    for queue in ["declared", "called"] {
        assert!(site.delivers_to(queue).await);
        site.withdraw("prod", queue, "Delete").await;
        site.apply(&[("Queue", "prod", queue, json!({}))]).await;
        assert!(!site.delivers_to(queue).await);
    }
    let http = json!({"url": "http://127.0.0.1:1/"});
    site.apply(&[
        ("Topic", "prod", "own", json!({"brokerRef": {"name": "shared"}})),
        ("Subscription", "prod", "hook", json!({"topicRef": {"name": "own"}, "http": http})),
    ])
    .await;
    assert_eq!(site.service.topics().subscriptions(Some("own")).await.unwrap().len(), 1);
    let real = json!({"object": object("prod", "hook"), "topic": object("prod", "events"), "target": {"http": http}});
    assert!(
        site.post("declare/topics", json!({"subscriptions": [real]}))
            .await
            .to_string()
            .contains("reaches prod")
    );
}
