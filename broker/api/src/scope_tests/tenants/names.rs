//! Names for each namespace.

use super::*;

#[tokio::test]
async fn a_short_name_means_the_callers_own_in_every_protocol() {
    let site = Site::of_one_base(ALL).await;
    let teams = &site.teams;
    site.send("both", "staging__jobs", "kept").await.unwrap();
    assert_refused(site.send("both", "jobs", "m").await, MISSING);
    for key in ["prod", "prodkey"] {
        site.send(key, "prod__jobs", "purged").await.unwrap();
        teams.cmq(key, "ClearQueue", "queueName=jobs").await.unwrap();
        site.send(key, "jobs", "1").await.unwrap();
        teams.cmq(key, "SendMessage", "queueName=jobs&msgBody=2").await.unwrap();
        site.sns(key, "Publish", "events", "Message=3").await.unwrap();
        teams.cmq(key, "PublishMessage", "topicName=events&msgBody=4").await.unwrap();
        assert_eq!(bodies(&site.service, "prod__jobs", 0).await, ["1", "2", "3", "4"]);
        assert_refused(site.send(key, "staging__jobs", "m").await, MISSING);
        for (shown, name) in [
            (teams.sqs(key, "ListQueues", json!({"QueueNamePrefix": "jo"})).await, "/jobs"),
            (teams.sqs(key, "GetQueueUrl", json!({"QueueName": "jobs"})).await, "/jobs"),
            (
                teams
                    .sqs(key, "GetQueueAttributes", json!({"QueueUrl": "jobs", "AttributeNames": ["All"]}))
                    .await,
                ":dead",
            ),
            (teams.cmq(key, "GetQueueAttributes", "queueName=jobs").await, "dead"),
            (teams.cmq(key, "ListQueue", "").await, "jobs"),
            (teams.cmq(key, "ListTopic", "").await, "events"),
            (teams.cmq(key, "ListSubscriptionByTopic", "topicName=events").await, "jobs"),
            (site.sns(key, "ListTopics", "events", "").await, ":events"),
            (site.sns(key, "GetTopicAttributes", "events", "").await, ":events"),
            (site.sns(key, "ListSubscriptionsByTopic", "events", "").await, ":jobs"),
        ] {
            let shown = shown.unwrap().to_string();
            assert!(
                shown.contains(name) && !shown.contains("prod__") && !shown.contains("staging"),
                "{shown}"
            );
        }
    }
    assert_eq!(bodies(&site.service, "staging__jobs", 0).await, ["kept"]);
}

#[tokio::test]
async fn start_up_calls_that_repeat_the_declaration_need_only_view() {
    let site = Site::of_one_base("view").await;
    let teams = &site.teams;
    let policy = json!({"deadLetterTargetArn": arn("dead"), "maxReceiveCount": 3}).to_string();
    let queue = json!({"QueueName": "jobs", "QueueUrl": "jobs", "Attributes": {"RedrivePolicy": policy, "DelaySeconds": "0"}});
    for action in ["CreateQueue", "SetQueueAttributes"] {
        teams.sqs("prod", action, queue.clone()).await.unwrap();
    }
    teams.cmq("prod", "SetQueueAttributes", "queueName=jobs&visibilityTimeout=30").await.unwrap();
    teams.cmq("prod", "SetTopicAttributes", "topicName=events&maxMsgSize=262144").await.unwrap();
    site.sns("prod", "CreateTopic", "events", "").await.unwrap();
    let uuid = site.service.topics().subscriptions(Some("prod__events")).await.unwrap()[0].uuid.clone();
    assert!(site.subscribe("prod", "events", "jobs").await.unwrap().to_string().contains(&uuid));
    let set = async |name: &str, value: &str| {
        let rest = format!(
            "SubscriptionArn=arn:aws:sns:r:0:events:{uuid}&AttributeName={name}&AttributeValue={}",
            encode(value)
        );
        site.sns("prod", "SetSubscriptionAttributes", "events", &rest).await
    };
    set("RawMessageDelivery", "true").await.unwrap();
    set("RedrivePolicy", &json!({"deadLetterTargetArn": arn("dead")}).to_string()).await.unwrap();
    assert_refused(set("RawMessageDelivery", "false").await, "lacks the right manage");
    assert_refused(site.subscribe("prod", "events", "dead").await, "lacks the right manage");
}

#[tokio::test]
async fn what_exists_keeps_its_name() {
    let site = Site::start().await;
    site.queue("staging", "jobs", json!({})).await;
    site.topic("staging", "events", json!({})).await;
    site.teams.sqs("all", "CreateQueue", json!({"QueueName": "found"})).await.unwrap();
    site.service.queues().set_naming(Naming::PerNamespace);
    let spec = json!({"grants": [grant("prod", ALL)]});
    assert_eq!(site.queue("staging", "jobs", spec.clone()).await["changed"][0]["queueName"], "jobs");
    for _ in 0..2 {
        assert_eq!(site.queue("prod", "jobs", spec.clone()).await["names"][0]["queueName"], "prod__jobs");
    }
    for (team, stored) in [("staging", "events"), ("prod", "prod__events")] {
        assert_eq!(site.topic(team, "events", json!({})).await["done"]["name"], stored);
    }
    for (key, stored) in [("stagingkey", "jobs"), ("prod", "prod__jobs")] {
        site.send(key, "jobs", key).await.unwrap();
        assert_eq!(bodies(&site.service, stored, 0).await, [key]);
    }
    let adoption = json!({"queues": [{"namespace": "prod", "name": "found", "adopt": true, "spec": {}}]});
    assert_eq!(site.post("declare", adoption).await["changed"][0]["change"], "adopted");
    assert_eq!(site.withdraw("prod", "jobs", "Delete").await, "gone");
}

#[tokio::test]
async fn a_queue_that_is_named_like_a_foreign_one_lends_it_no_rights() {
    let site = Site::of_one_base(ALL).await;
    site.queue("prod", "dead", json!({"grants": [grant("staging", "view")]})).await;
    site.queue("staging", "twin", json!({"queueName": "prod__dead", "grants": [grant("staging", ALL)]}))
        .await;
    let completes = json!({"cmq.completes": {"DataType": "String", "StringValue": site.teams.fill("prod__dead", 2).await}});
    let send = json!({"QueueUrl": "jobs", "MessageBody": "m", "MessageAttributes": completes});
    assert_refused(site.teams.sqs("staging", "SendMessage", send).await, "lacks the right receive");
    site.teams.cmq("staging", "ClearQueue", "queueName=prod__dead").await.unwrap();
    assert_eq!(bodies(&site.service, "prod__dead", 0).await, ["m"]);
}

#[tokio::test]
async fn manifests_declare_one_base_in_two_namespaces() {
    let site = Site::start().await;
    let base = |team| {
        [
            ("Queue", team, "dead", json!({})),
            (
                "Queue",
                team,
                "jobs",
                json!({"deadLetter": {"queueRef": {"name": "dead"}, "maxReceiveCount": 3}}),
            ),
            ("Topic", team, "events", json!({"brokerRef": {"name": "shared"}})),
            (
                "Subscription",
                team,
                "jobs",
                json!({"topicRef": {"name": "events"}, "queueRef": {"name": "jobs"}}),
            ),
        ]
    };
    site.apply(&base("old")).await;
    site.service.queues().set_naming(Naming::PerNamespace);
    let all = ["old", "prod", "staging"].map(base).concat();
    site.apply(&all).await;
    let revisions = || Vec::from_iter(site.service.queues().all().iter().map(|queue| queue.revision));
    let before = revisions();
    site.apply(&all).await;
    assert_eq!((revisions(), before.len()), (before, 6));
    for prefix in ["", "prod__", "staging__"] {
        site.sns("all", "Publish", &format!("{prefix}events"), "Message=m").await.unwrap();
        let jobs = site.service.queues().describe_queue(&format!("{prefix}jobs")).await.unwrap();
        assert_eq!((jobs.counts.active, jobs.dead_letter_queue), (1, Some(format!("{prefix}dead"))));
    }
}

#[tokio::test]
async fn a_qualified_name_reaches_what_predates_the_switch() {
    let site = Site::switched(Some("staging"), ALL).await;
    let (teams, spec) = (&site.teams, json!({"grants": [grant("prod", ALL), grant("staging", ALL)]}));
    site.queue("staging", "jobs", spec.clone()).await;
    site.topic("staging", "events", spec).await;
    site.send("prod", "jobs", "kept").await.unwrap();
    let queue = json!({"QueueName": "staging__jobs", "QueueUrl": "staging__jobs"});
    for key in ["all", "both", "staging", "prod"] {
        site.send(key, "staging__jobs", "purged").await.unwrap();
        for action in ["CreateQueue", "PurgeQueue"] {
            teams.sqs(key, action, queue.clone()).await.unwrap();
        }
        site.send(key, "staging__jobs", "1").await.unwrap();
        site.sns(key, "Publish", "staging__events", "Message=2").await.unwrap();
        site.post("topics/staging__events/messages", json!({"body": {"text": "3"}})).await;
        assert_eq!(bodies(&site.service, "jobs", 0).await, ["1", "2", "3"], "{key}");
        assert_refused(site.send(key, "other__jobs", "m").await, MISSING);
    }
    for listed in
        [teams.sqs("prod", "ListQueues", json!({})).await, site.sns("prod", "ListTopics", "events", "").await]
    {
        assert!(listed.unwrap().to_string().contains("staging__"));
    }
    site.queue("staging", "jobs", json!({"grants": [grant("prod", "view")]})).await;
    assert_refused(teams.cmq("prod", "ClearQueue", "queueName=staging__jobs").await, "lacks the right");
    assert_eq!(bodies(&site.service, "prod__jobs", 0).await, ["kept"]);
}

#[tokio::test]
async fn another_team_needs_the_qualified_name_which_works_before_the_switch_too() {
    let site = Site::start().await;
    site.declare_base("staging", ALL).await;
    let spec = json!({"grants": [grant("prod", ALL)]});
    site.queue("staging", "jobs", spec.clone()).await;
    site.topic("staging", "events", spec).await;
    let arrivals = async |prefix: &str| {
        let (queue, topic) = (format!("{prefix}jobs"), format!("{prefix}events"));
        _ = site.send("prod", &queue, "m").await;
        _ = site.teams.cmq("prod", "SendMessage", &format!("queueName={queue}&msgBody=m")).await;
        _ = site.sns("prod", "Publish", &topic, "Message=m").await;
        bodies(&site.service, "jobs", 0).await.len()
    };
    assert_eq!([arrivals("").await, arrivals("staging__").await], [3, 3]);
    site.service.queues().set_naming(Naming::PerNamespace);
    assert_eq!([arrivals("").await, arrivals("staging__").await], [0, 3]);

    let completes =
        json!({"cmq.completes": {"DataType": "String", "StringValue": site.teams.fill("jobs", 1).await}});
    let send = json!({"QueueUrl": "staging__jobs", "MessageBody": "next", "MessageAttributes": completes});
    site.teams.sqs("prod", "SendMessage", send).await.unwrap();
    let mut call = json!({"QueueUrl": "staging__jobs"});
    let received = site.teams.sqs("prod", "ReceiveMessage", call.clone()).await.unwrap();
    call["ReceiptHandle"] = received["Messages"][0]["ReceiptHandle"].clone();
    for action in ["DeleteMessage", "GetQueueAttributes"] {
        site.teams.sqs("prod", action, call.clone()).await.unwrap();
    }
}

#[tokio::test]
async fn a_retained_queue_with_a_short_name_stays_with_its_namespace() {
    let site = Site::switched(Some("staging"), ALL).await;
    site.withdraw("staging", "jobs", "Retain").await;
    let adoption = json!({"queues": [{"namespace": "other", "name": "jobs", "adopt": true, "spec": {}}]});
    assert_eq!(site.post("declare", adoption).await["changed"][0]["queueName"], "other__jobs");
}

#[tokio::test]
async fn manifests_adopt_a_subscription_to_the_short_name() {
    let site = Site::start().await;
    site.service.queues().set_naming(Naming::PerNamespace);
    let spec = json!({"topicRef": {"name": "events"}, "queueRef": {"name": "jobs"}});
    let all = [
        ("Topic", "prod", "events", json!({"brokerRef": {"name": "shared"}})),
        ("Queue", "prod", "jobs", json!({})),
        ("Subscription", "prod", "jobs", spec),
    ];
    site.apply(&all[..1]).await;
    site.subscribe("all", "prod__events", "jobs").await.unwrap();
    site.apply(&all).await;
    assert_eq!(site.service.topics().subscriptions(Some("prod__events")).await.unwrap().len(), 1);
}

#[tokio::test]
async fn only_a_caller_with_a_grant_is_told_the_qualified_name() {
    for is_older_than_the_switch in [false, true] {
        let site = Site::start().await;
        let declare = async |spec: Value| {
            site.queue("staging", "jobs", spec.clone()).await;
            site.topic("staging", "events", spec).await;
        };
        if is_older_than_the_switch {
            declare(json!({})).await;
        }
        site.service.queues().set_naming(Naming::PerNamespace);
        let errors = async |key: &str| {
            [
                site.send(key, "jobs", "m").await,
                site.teams.sqs(key, "GetQueueUrl", json!({"QueueName": "jobs"})).await,
                site.teams.cmq(key, "SendMessage", "queueName=jobs&msgBody=m").await,
                site.sns(key, "Publish", "events", "Message=m").await,
                site.teams.cmq(key, "PublishMessage", "topicName=events&msgBody=m").await,
            ]
            .map(Result::unwrap_err)
        };
        declare(json!({"grants": [grant("prod", "send")]})).await;
        for (error, name) in errors("prod").await.iter().zip(["jobs", "jobs", "jobs", "events", "events"]) {
            assert!(error.contains("not exist") && error.contains(&format!("staging__{name}?")), "{error}");
        }
        for key in ["tofu", "prodkey"] {
            assert!(errors(key).await.iter().all(|error| !error.contains("staging")), "{key}");
        }
        assert!(!site.send("prod", "obs", "m").await.unwrap_err().contains("staging"));
    }
}
