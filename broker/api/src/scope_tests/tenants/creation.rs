//! What callers with `mayCreate` create belongs to their namespace.

use std::time::Duration;

use cmq_base::testing::{SOON, until};
use futures_util::future::join_all;

use super::*;

const GRANTS: &str = "cmq.dev/grants";
const DENIED: &str = "AccessDenied";

impl Site {
    async fn per_namespace() -> Self {
        let site = Self::start().await;
        site.service.queues().set_naming(Naming::PerNamespace);
        site
    }

    async fn create(&self, key: &str, queue: &str, grants: &str) -> Result<Value, String> {
        self.teams.sqs(key, "CreateQueue", json!({"QueueName": queue, "tags": {GRANTS: grants}})).await
    }

    async fn tag(&self, key: &str, queue: &str, grants: &str) -> Result<Value, String> {
        self.teams.sqs(key, "TagQueue", json!({"QueueUrl": queue, "Tags": {GRANTS: grants}})).await
    }

    async fn set(&self, key: &str, queue: &str, attributes: Value) -> Result<Value, String> {
        self.teams.sqs(key, "SetQueueAttributes", json!({"QueueUrl": queue, "Attributes": attributes})).await
    }

    async fn on_queue(&self, key: &str, action: &str, queue: &str) -> Result<Value, String> {
        self.teams.sqs(key, action, json!({"QueueUrl": queue})).await
    }

    /// `CreateTopic` or `TagResource` with the tag.
    async fn with_tag(&self, key: &str, action: &str, topic: &str, grants: &str) -> Result<Value, String> {
        let tag = format!("Tags.member.1.Key={GRANTS}&Tags.member.1.Value={}", encode(grants));
        self.sns(key, action, topic, &format!("ResourceArn=arn:aws:sns:r:0:{topic}&{tag}")).await
    }

    async fn next_body(&self, queue: &str) -> String {
        let received = self.service.queues().receive(queue, 1, Some(SOON), None, &mut share()).await.unwrap();
        String::from_utf8(received[0].body.to_vec()).unwrap()
    }
}

/// A letter for each call that succeeds, and a hyphen for each that is refused.
fn outcomes(calls: &[(char, Result<Value, String>)]) -> String {
    calls.iter().map(|(letter, outcome)| if outcome.is_ok() { *letter } else { '-' }).collect()
}

#[tokio::test]
async fn each_caller_has_its_row_of_rights_on_a_created_queue_and_topic() {
    const GRANTED: &str = "app:send+manage staging/app:send";
    let site = Site::per_namespace().await;
    // Send, receive, purge, change, grant, delete; and publish, change, grant, delete.
    for (number, (key, expected)) in [
        ("tofu", "srpcgd pcgd"),
        ("prodmaker", "srpcgd pcgd"),
        ("all", "srpcgd pcgd"),
        ("prodkey", "srp--- p---"),
        ("prod", "s-p--- p---"),
        ("staging", "s----- p---"),
        ("bus", "------ ----"),
        ("stagingmaker", "------ ----"),
    ]
    .into_iter()
    .enumerate()
    {
        let (short, name) = (format!("n{number}"), &*format!("prod__n{number}"));
        site.create("tofu", &short, GRANTED).await.unwrap();
        site.with_tag("tofu", "CreateTopic", &short, GRANTED).await.unwrap();
        let queue = outcomes(&[
            ('s', site.send(key, name, "m").await),
            ('r', site.on_queue(key, "ReceiveMessage", name).await),
            ('p', site.on_queue(key, "PurgeQueue", name).await),
            ('c', site.set(key, name, json!({"VisibilityTimeout": "7"})).await),
            ('g', site.tag(key, name, "app:receive").await),
            ('d', site.on_queue(key, "DeleteQueue", name).await),
        ]);
        let resize = "AttributeName=MaximumMessageSize&AttributeValue=2048";
        let topic = outcomes(&[
            ('p', site.sns(key, "Publish", name, "Message=m").await),
            ('c', site.sns(key, "SetTopicAttributes", name, resize).await),
            ('g', site.with_tag(key, "TagResource", name, "app:manage").await),
        ]);
        // SNS reports the deletion of a topic that the caller cannot see as a success.
        _ = site.sns(key, "DeleteTopic", name, "").await;
        let deleted = if site.service.topics().topic(name).await.is_err() { 'd' } else { '-' };
        assert_eq!(format!("{queue} {topic}{deleted}"), expected, "{key}");
    }
    assert_eq!(site.teams.sqs("stagingmaker", "ListQueues", json!({})).await, Ok(json!({})));
    assert!(!site.sns("stagingmaker", "ListTopics", "", "").await.unwrap().to_string().contains("prod"));
}

#[tokio::test]
async fn a_refused_creation_names_the_setting() {
    let site = Site::per_namespace().await;
    for key in ["prod", "prodkey", "both"] {
        assert_refused(site.create(key, "jobs", "").await, "mayCreate");
        assert_refused(site.sns(key, "CreateTopic", "events", "").await, "mayCreate");
    }
}

#[tokio::test]
async fn the_tag_grants_only_on_what_a_team_has_created() {
    let site = Site::per_namespace().await;
    site.create("tofu", "jobs", "app:send").await.unwrap();
    assert_refused(site.on_queue("prod", "ReceiveMessage", "jobs").await, "add prod/app:receive to its tag");
    assert_refused(site.tag("tofu", "jobs", "app:receive web").await, "invalid grant web");
    assert_refused(site.with_tag("tofu", "CreateTopic", "events", "app:all").await, "invalid grant");
    site.tag("all", "prod__jobs", "*:receive").await.unwrap();
    site.on_queue("prod", "ReceiveMessage", "jobs").await.unwrap();
    site.teams.sqs("tofu", "UntagQueue", json!({"QueueUrl": "jobs", "TagKeys": [GRANTS]})).await.unwrap();
    assert_refused(site.on_queue("prod", "ReceiveMessage", "jobs").await, MISSING);

    site.queue("prod", "declared", json!({})).await;
    site.tag("prodmaker", "declared", "app:send").await.unwrap();
    site.create("all", "prod__plain", "prod/app:send").await.unwrap();
    for queue in ["declared", "plain"] {
        assert_refused(site.send("prod", queue, "m").await, MISSING);
    }
    assert_refused(site.on_queue("prodmaker", "DeleteQueue", "declared").await, "is declared by");
}

#[tokio::test]
async fn of_two_teams_that_race_for_a_shared_name_one_gets_nothing() {
    let site = Site::start().await;
    for name in ["a", "b", "c", "d"] {
        let keys = ["prodmaker", "stagingmaker"];
        let queues = join_all(keys.map(|key| site.create(key, name, ""))).await;
        let topics = join_all(keys.map(|key| site.sns(key, "CreateTopic", name, ""))).await;
        for created in [&queues, &topics] {
            assert_eq!(created.iter().flatten().count(), 1, "{created:?}");
            assert_refused(created.iter().find(|it| it.is_err()).unwrap().clone(), "is taken");
        }
        for (at, key) in keys.into_iter().enumerate() {
            assert_eq!(site.send(key, name, "m").await.is_ok(), queues[at].is_ok());
            assert_eq!(site.sns(key, "Publish", name, "Message=m").await.is_ok(), topics[at].is_ok());
        }
    }
}

#[tokio::test]
async fn no_name_leads_a_creator_into_another_namespace() {
    let site = Site::per_namespace().await;
    site.create("prodmaker", "jobs", "").await.unwrap();
    for name in ["prod__jobs", "prod__next", "staging__prod__next"] {
        assert_refused(site.create("stagingmaker", name, "").await, "is that of namespace prod");
        assert_refused(site.sns("stagingmaker", "CreateTopic", name, "").await, "is that of namespace prod");
    }
    for name in ["jobs", "orders__dead"] {
        site.create("stagingmaker", name, "").await.unwrap();
        site.send("stagingmaker", name, "m").await.unwrap();
    }
    let names = Vec::from_iter(site.service.queues().all().iter().map(|queue| queue.name.to_string()));
    assert_eq!(names, ["prod__jobs", "staging__jobs", "staging__orders__dead"]);
    assert_eq!(site.service.queues().describe_queue("prod__jobs").await.unwrap().counts.active, 0);
}

#[tokio::test]
async fn dead_letters_go_only_where_the_creator_could_send_within_its_namespace() {
    let site = Site::per_namespace().await;
    site.create("tofu", "jobs", "").await.unwrap();
    site.create("stagingmaker", "dead", "prod/tofu:send").await.unwrap();
    site.create("bus", "seen", "tofu:view").await.unwrap();
    site.create("bus", "hidden", "").await.unwrap();
    site.create("tofu", "dead", "").await.unwrap();
    for (target, refusal) in [
        ("staging__dead", "another namespace"),
        ("seen", "lacks the right send"),
        ("hidden", "does not exist"),
        ("dead", ""),
    ] {
        let policy = json!({"deadLetterTargetArn": arn(target), "maxReceiveCount": 3});
        let attributes = json!({"RedrivePolicy": policy.to_string()});
        let created = site
            .teams
            .sqs("tofu", "CreateQueue", json!({"QueueName": "new", "Attributes": attributes}))
            .await;
        for outcome in [created, site.set("tofu", "jobs", attributes).await] {
            if refusal.is_empty() { _ = outcome.unwrap() } else { assert_refused(outcome, refusal) }
        }
    }
}

#[tokio::test]
async fn a_redrive_allow_policy_lists_short_and_qualified_names() {
    let site = Site::per_namespace().await;
    for queue in ["dead", "short", "qualified", "unlisted"] {
        site.create("tofu", queue, "").await.unwrap();
    }
    let listed = ["short", "prod__qualified", "new", "prod__newer", "staging__unlisted"].map(arn);
    let allow = json!({"redrivePermission": "byQueue", "sourceQueueArns": listed});
    site.set("tofu", "dead", json!({"RedriveAllowPolicy": allow.to_string()})).await.unwrap();
    let policy = json!({"deadLetterTargetArn": arn("dead"), "maxReceiveCount": 3});
    let attributes = json!({"RedrivePolicy": policy.to_string()});
    for queue in ["short", "qualified"] {
        site.set("tofu", queue, attributes.clone()).await.unwrap();
    }
    for queue in ["new", "newer"] {
        let call = json!({"QueueName": queue, "Attributes": attributes});
        site.teams.sqs("tofu", "CreateQueue", call).await.unwrap();
    }
    assert_refused(site.set("tofu", "unlisted", attributes).await, "does not allow it");
}

#[tokio::test]
async fn quotas_count_created_queues_exactly() {
    let site = Site::per_namespace().await;
    site.limit("[{namespace: prod, queues: 5, backlog: 10}]");
    site.queue("prod", "declared", json!({})).await;
    let names = Vec::from_iter((0..10).map(|number| format!("q{number}")));
    let created = join_all(names.iter().map(|name| site.create("tofu", name, ""))).await;
    assert_eq!(created.iter().flatten().count(), 4, "{created:?}");
    let name = &names[created.iter().position(Result::is_ok).unwrap()];
    site.create("tofu", name, "").await.unwrap();
    site.send("tofu", name, "more than ten bytes").await.unwrap();
    site.service.topics().refresh_quota_usage().await;
    assert_refused(site.send("prodkey", "declared", "m").await, "backlog quota");
}

#[tokio::test]
async fn a_team_subscribes_its_queues_and_no_endpoint() {
    let site = Site::per_namespace().await;
    site.with_tag("tofu", "CreateTopic", "events", "staging/*:view").await.unwrap();
    for (key, queue) in [("tofu", "a"), ("prodmaker", "b")] {
        site.create(key, queue, "").await.unwrap();
        site.subscribe(key, "events", queue).await.unwrap();
        assert_refused(
            site.sns(key, "Subscribe", "events", "Protocol=http&Endpoint=http://127.0.0.1:1/").await,
            "only queues",
        );
    }
    site.create("stagingmaker", "c", "").await.unwrap();
    site.topic("prod", "open", json!({"publishers": ["staging"]})).await;
    assert_refused(site.subscribe("stagingmaker", "prod__open", "c").await, "does not admit");
    assert_refused(site.subscribe("prodmaker", "events", "staging__c").await, "does not exist");
    assert_refused(site.subscribe("prodkey", "open", "b").await, "mayCreate");
    site.sns("tofu", "Publish", "events", "Message=m").await.unwrap();
    for queue in ["prod__a", "prod__b"] {
        assert!(site.next_body(queue).await.contains(":events\""));
    }
    for subscription in site.service.topics().subscriptions(Some("prod__events")).await.unwrap() {
        let arn = format!("SubscriptionArn={}", subscription.arn());
        assert_refused(site.sns("prodkey", "Unsubscribe", "events", &arn).await, "mayCreate");
        site.sns("prodmaker", "Unsubscribe", "events", &arn).await.unwrap();
    }
    assert!(site.service.topics().subscriptions(None).await.unwrap().is_empty());
}

#[tokio::test]
async fn copies_do_not_follow_a_shared_name_to_the_team_that_creates_it_next() {
    let site = Site::start().await;
    site.sns("all", "CreateTopic", "events", "").await.unwrap();
    for (first, queue) in [("all", "a"), ("prodmaker", "b")] {
        site.create(first, queue, "").await.unwrap();
        site.subscribe("all", "events", queue).await.unwrap();
        site.on_queue(first, "DeleteQueue", queue).await.unwrap();
        site.create("stagingmaker", queue, "").await.unwrap();
    }
    site.sns("all", "Publish", "events", "Message=m").await.unwrap();
    let subscriptions = site.service.topics().subscriptions(None).await.unwrap();
    let statuses = site.service.topics().subscription_statuses(&subscriptions).await.unwrap();
    assert_eq!(Vec::from_iter(statuses.iter().map(|status| status.backlog)), [1, 1]);
}

#[tokio::test]
async fn an_identity_gets_no_messages_of_others_by_taking_a_freed_name() {
    let site = Site::per_namespace().await;
    site.service.triage().set_undo_time(Duration::from_secs(60));
    site.with_tag("tofu", "CreateTopic", "events", "").await.unwrap();
    for queue in ["jobs", "dead", "copies", "undone"] {
        site.create("tofu", queue, "").await.unwrap();
    }
    let policy = json!({"deadLetterTargetArn": arn("dead"), "maxReceiveCount": 3});
    site.set("tofu", "jobs", json!({"RedrivePolicy": policy.to_string()})).await.unwrap();
    site.subscribe("tofu", "events", "copies").await.unwrap();
    for (queue, refusal) in [("dead", "lacks the right receive"), ("copies", "lacks the right manage")] {
        site.on_queue("tofu", "DeleteQueue", queue).await.unwrap();
        assert_refused(site.create("bus", queue, "").await, refusal);
        site.create("tofu", queue, "").await.unwrap();
    }
    site.sns("tofu", "Publish", "events", "Message=m").await.unwrap();
    assert!(site.next_body("prod__copies").await.contains("Notification"));

    site.send("tofu", "undone", "secret").await.unwrap();
    site.on_queue("tofu", "DeleteQueue", "undone").await.unwrap();
    let id = site.service.triage().trash().await.unwrap().entries[0].id;
    site.create("bus", "undone", "").await.unwrap();
    assert!(site.service.triage().undo(id, None).await.unwrap_err().to_string().contains("is taken"));
    site.on_queue("bus", "DeleteQueue", "undone").await.unwrap();
    site.create("tofu", "undone", "").await.unwrap();
    site.service.triage().undo(id, None).await.unwrap();
    assert_eq!(site.next_body("prod__undone").await, "secret");
}

#[tokio::test]
async fn an_adoption_keeps_a_dead_letter_policy() {
    let site = Site::per_namespace().await;
    for queue in ["jobs", "dead"] {
        site.create("tofu", queue, "").await.unwrap();
    }
    let policy = json!({"deadLetterTargetArn": arn("dead"), "maxReceiveCount": 3});
    site.set("tofu", "jobs", json!({"RedrivePolicy": policy.to_string()})).await.unwrap();
    assert!(site.queue("prod", "jobs", json!({})).await.to_string().contains("a spec with deadLetter"));
    site.queue("prod", "dead", json!({})).await;
    let spec = json!({"deadLetter": {"queueRef": {"name": "dead"}, "maxReceiveCount": 3}});
    assert_eq!(site.queue("prod", "jobs", spec).await["changed"][0]["change"], "adopted");
}

#[tokio::test]
async fn the_grants_of_a_denied_creator_end_until_an_object_adopts() {
    let site = Site::per_namespace().await;
    site.create("tofu", "jobs", "staging/app:receive").await.unwrap();
    site.with_tag("tofu", "CreateTopic", "events", "staging/app:manage").await.unwrap();
    site.create("stagingmaker", "copies", "app:send").await.unwrap();
    site.subscribe("staging", "prod__events", "copies").await.unwrap();
    let poll =
        site.teams.sqs("staging", "ReceiveMessage", json!({"QueueUrl": "prod__jobs", "WaitTimeSeconds": 20}));
    let deny = async {
        site.teams.until_waiting(1, SOON).await;
        site.service.deny(&["prod/tofu".parse().unwrap()]);
    };
    assert_refused(tokio::join!(poll, deny).0, "comes from prod/tofu");
    assert_refused(site.create("tofu", "other", "").await, DENIED);
    site.sns("prodkey", "Publish", "events", "Message=m").await.unwrap();
    assert_eq!(site.service.queues().describe_queue("staging__copies").await.unwrap().counts.active, 0);
    site.send("prodkey", "jobs", "m").await.unwrap();
    site.queue("prod", "jobs", json!({"grants": [grant("staging", "receive")]})).await;
    site.on_queue("staging", "ReceiveMessage", "prod__jobs").await.unwrap();
}

#[tokio::test]
async fn only_its_namespace_adopts_it_and_without_a_loss() {
    let site = Site::start().await;
    site.create("tofu", "jobs", "app:send").await.unwrap();
    site.set("tofu", "jobs", json!({"MessageRetentionPeriod": "1209600"})).await.unwrap();
    site.with_tag("tofu", "CreateTopic", "events", "staging/app:manage").await.unwrap();
    site.create("stagingmaker", "copies", "app:send").await.unwrap();
    site.subscribe("staging", "events", "copies").await.unwrap();
    let foreign = json!({"queues": [{"namespace": "staging", "name": "jobs", "adopt": true, "spec": {}}]});
    assert_eq!(site.post("declare", foreign).await["problems"][0]["code"], "name_taken");
    assert_eq!(
        site.topic("staging", "events", json!({"adopt": true})).await["problem"]["code"],
        "name_taken"
    );
    assert!(site.queue("prod", "jobs", json!({})).await.to_string().contains("retentionSeconds: 1209600"));
    let adopted = site.queue("prod", "jobs", json!({"retentionSeconds": 1_209_600})).await;
    assert_eq!(adopted["changed"][0]["change"], "adopted");
    assert!(
        site.topic("prod", "events", json!({})).await.to_string().contains("list staging in subscribers")
    );
    site.topic("prod", "events", json!({"subscribers": ["staging"]})).await;
    site.sns("prodkey", "Publish", "events", "Message=m").await.unwrap();
    assert!(site.next_body("copies").await.contains("Notification"));
    assert_refused(site.sns("tofu", "Publish", "events", "Message=m").await, "NotFound");
    for _ in ["declared", "retained"] {
        for key in ["tofu", "prod"] {
            assert_refused(site.send(key, "jobs", "m").await, MISSING);
        }
        site.withdraw("prod", "jobs", "Retain").await;
    }
}

#[tokio::test]
async fn an_undo_gives_a_queue_back_to_its_team_alone() {
    let site = Site::start().await;
    site.service.triage().set_undo_time(Duration::from_secs(60));
    site.create("tofu", "jobs", "app:send").await.unwrap();
    site.send("prod", "jobs", "secret").await.unwrap();
    site.on_queue("tofu", "DeleteQueue", "jobs").await.unwrap();
    let id = site.service.triage().trash().await.unwrap().entries[0].id;
    site.create("stagingmaker", "jobs", "").await.unwrap();
    assert!(site.service.triage().undo(id, None).await.is_err());
    site.on_queue("stagingmaker", "DeleteQueue", "jobs").await.unwrap();
    site.service.triage().undo(id, None).await.unwrap();
    until("the queue is back", || !site.service.queues().all().is_empty()).await;
    assert_refused(site.on_queue("stagingmaker", "ReceiveMessage", "jobs").await, MISSING);
    site.send("prod", "jobs", "m").await.unwrap();
    assert_eq!(
        site.on_queue("tofu", "ReceiveMessage", "jobs").await.unwrap()["Messages"][0]["Body"],
        "secret"
    );
}

#[tokio::test]
async fn frameworks_start_without_manage_and_store_nothing() {
    let site = Site::of_one_base("send receive").await;
    site.create("tofu", "made", "app:send").await.unwrap();
    site.with_tag("tofu", "CreateTopic", "made", "app:send").await.unwrap();
    for (queue, topic) in [("jobs", "events"), ("made", "made")] {
        let state = async || {
            let topic = site.service.topics().topic(&format!("prod__{topic}")).await.unwrap();
            (site.teams.state(&format!("prod__{queue}")).await, topic.labels.clone())
        };
        let before = state().await;
        site.create("prod", queue, "app:manage").await.unwrap();
        site.with_tag("prod", "CreateTopic", topic, "app:manage").await.unwrap();
        site.set("prod", queue, json!({"Policy": "{}", "KmsDataKeyReusePeriodSeconds": "60"})).await.unwrap();
        site.sns("prod", "SetTopicAttributes", topic, "AttributeName=Policy&AttributeValue={}")
            .await
            .unwrap();
        let allow = json!({"RedriveAllowPolicy": r#"{"redrivePermission":"denyAll"}"#});
        assert_refused(site.set("prod", queue, allow).await, DENIED);
        assert_eq!(state().await, before);
    }
}

#[tokio::test]
async fn a_new_declared_subscription_names_the_topic_as_its_namespace_does() {
    let site = Site::start().await;
    site.service.queues().set_naming(Naming::PerNamespace);
    site.topic("prod", "events", json!({"subscribers": ["staging"]})).await;
    for team in ["prod", "staging", "prod"] {
        site.queue(team, "jobs", json!({})).await;
        site.subscription(team, "jobs", ("prod", "events"), json!({"format": "Sns"})).await;
    }
    site.sns("prodkey", "Publish", "events", "Message=m").await.unwrap();
    assert!(site.next_body("prod__jobs").await.contains(":events\""));
    assert!(site.next_body("staging__jobs").await.contains(":prod__events\""));
}
