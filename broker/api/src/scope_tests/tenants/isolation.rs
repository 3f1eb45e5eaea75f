//! Whatever `staging` does, `prod` gets the same responses as on a broker where `staging` does nothing.

use std::time::Duration;

use cmq_admin::topics::Outcome;
use cmq_engine::limits::{LABELS_ALL_BYTES_MAX, QUEUES_MAX, SUBSCRIPTIONS_MAX, TOPICS_MAX};
use cmq_model::QueueDefinition;
use cmq_service::testing::topics::set_bounds;
use proptest::collection::vec;
use proptest::prelude::{Strategy, any};
use proptest::strategy::ValueTree;
use proptest::test_runner::{RngAlgorithm, TestRng, TestRunner};
use uuid::Uuid;

use super::console::SelfService;
use super::*;
use crate::scope_tests::actions::{cmq_row, sqs_row};
use crate::scope_tests::topics::is_topic_action;
use crate::{cmq, sns, sqs};

const STEPS: usize = 150;
/// `prod` uses the first two.
const QUEUES: [&str; 5] = ["jobs", "extra", "dead", "prod__jobs", "prod__extra"];
const TOPICS: [&str; 4] = ["events", "news", "prod__events", "prod__news"];
/// The team whose objects predate names for each namespace, by seed.
const OLD_TEAMS: [Option<&str>; 3] = [None, Some("prod"), Some("staging")];
/// Copies that fill the backlog of a subscription.
const BACKLOG_MAX: u64 = 4;
const CONSOLE_CALLS: [(&str, &str); 11] = [
    ("GET queues/QUEUE/messages?body=prefix&prefix=16", ""),
    ("POST queues/QUEUE/messages", r#"{"messages": [{"body": {"text": "m"}}]}"#),
    ("POST queues/QUEUE/receive", ""),
    ("POST queues/QUEUE/acknowledge", r#"{"receiptHandles": ["HANDLE"]}"#),
    ("POST queues/QUEUE/purge", ""),
    ("POST queues/QUEUE/redrive", r#"{"to": "staging__dead"}"#),
    ("POST queues/dead/redrive", r#"{"to": "QUEUE"}"#),
    ("POST queues/QUEUE/copies/redrive", ""),
    ("POST topics/TOPIC/messages", r#"{"body": {"text": "m"}}"#),
    ("POST topics/prod__feed/messages", r#"{"body": {"text": "m"}}"#),
    ("GET topics/TOPIC/subscriptions/prod.jobs/messages?body=prefix&prefix=16", ""),
];
const FILTER_BYTES: usize = 46_000;

/// The random choices of one step.
struct Dice(std::vec::IntoIter<u16>);

impl Dice {
    fn below(&mut self, bound: usize) -> usize {
        usize::from(self.0.next().unwrap()) % bound
    }

    fn pick<T: Copy>(&mut self, items: &[T]) -> T {
        items[self.below(items.len())]
    }
}

/// One base in both namespaces, and the topic `feed` of `prod`, which admits `staging` and gets no private messages.
async fn start(old: Option<&str>) -> (Site, SelfService) {
    let site = Site::switched(old, ALL).await;
    set_bounds(&site.service, BACKLOG_MAX, u64::MAX);
    site.topic("prod", "feed", json!({"subscribers": ["staging"], "grants": [grant("prod", ALL)]})).await;
    site.queue("prod", "archive", json!({})).await;
    site.subscription("prod", "archive", ("prod", "feed"), json!({})).await;
    let console = SelfService::start(&site).await;
    (site, console)
}

/// One declaration or withdrawal. Only `staging` refers to the other team.
async fn declare(site: &Site, team: &str, (queue, topic): (&str, &str), dice: &mut Dice) -> Value {
    let (name, topic_object) = (queue.replace("__", "-"), object(team, &topic.replace("__", "-")));
    let grants = json!([grant(dice.pick(&[team, team, "prod"]), dice.pick(&[ALL, ALL, "send"]))]);
    let (path, request) = match dice.below(9) {
        0..=2 => {
            let spec = json!({"queueName": queue, "grants": grants});
            (
                "declare",
                json!({"queues": [{"namespace": team, "name": name, "adopt": dice.pick(&[true, false]), "spec": spec}]}),
            )
        }
        3 => return site.withdraw(team, &name, dice.pick(&["Retain", "Delete", "DeleteIfEmpty"])).await,
        4 => ("declare/grants", json!({"kind": "Queue", "namespace": team, "name": name, "grants": grants})),
        5 | 6 => (
            "declare/topics",
            json!({"topics": [{"object": topic_object, "topicName": topic, "grants": grants}]}),
        ),
        7 => {
            let topic = object(dice.pick(&[team, "prod"]), "events");
            (
                "declare/topics",
                json!({"subscriptions": [{"object": object(team, &name), "topic": topic, "target": {"queue": queue}}]}),
            )
        }
        _ => (
            "declare/topics",
            json!({"withdrawSubscriptions": [{"namespace": team, "name": name, "deletionPolicy": "Delete"}]}),
        ),
    };
    let it = site.post(path, request).await;
    assert!(it["error"].is_null(), "{it}");
    json!([
        it["changed"],
        it["problems"],
        it["names"],
        it["topics"],
        it["subscriptions"][0]["problem"],
        it["withdrawSubscriptions"]
    ])
}

/// Subscribes `staging` to `feed`, by a paused webhook or by the queue `name`.
async fn follow_feed(site: &Site, name: &str, paused: bool) -> Result<Value, String> {
    let target =
        if paused { json!({"http": {"url": "http://127.0.0.1:1/"}}) } else { json!({"queue": name}) };
    let (own, topic) = (object("staging", name), object("prod", "feed"));
    let item = json!({"object": own, "topic": topic, "target": target, "paused": paused});
    let made = site.post("declare/topics", json!({"subscriptions": [item]})).await;
    made["subscriptions"][0].get("done").cloned().ok_or_else(|| made.to_string())
}

/// Any declaration, or any action of any protocol. `staging` even knows a receipt handle and a subscription of `prod`.
async fn disturb(
    (site, console): &(Site, SelfService),
    handle: &str,
    dice: &mut Dice,
) -> Result<Value, String> {
    let (key, queue, topic) = (dice.pick(&["staging", "stagingkey"]), dice.pick(&QUEUES), dice.pick(&TOPICS));
    match dice.below(6) {
        0 => Ok(declare(site, "staging", (queue, topic), dice).await),
        1 => {
            let action = dice.pick(sqs::ACTIONS);
            site.teams.sqs(key, action, sqs_row(action, queue, handle, Uuid::nil()).0).await
        }
        2 => {
            let (action, name) = dice.pick(&cmq::SERVED);
            let form = match is_topic_action(name) {
                true => format!(
                    "topicName={topic}&subscriptionName=s&protocol=queue&endpoint={queue}&msgBody=m&filterTag.1=a"
                ),
                false => cmq_row(action, queue, handle, site.service.cluster().clock().0 / 1_000).0,
            };
            site.teams.cmq(key, name, &form).await
        }
        3 => {
            let fill =
                |text: &str| text.replace("QUEUE", queue).replace("TOPIC", topic).replace("HANDLE", handle);
            let (line, body) = dice.pick(&CONSOLE_CALLS);
            console.call("staging", &fill(line), &fill(body)).await
        }
        4 => follow_feed(site, dice.pick(&["extra", "dead", "missing"]), dice.pick(&[true, false])).await,
        _ => {
            let known = site.service.topics().subscriptions(Some("prod__events")).await.unwrap();
            let uuid = known.last().map_or("", |it| &it.uuid);
            let rest = format!(
                "SubscriptionArn=arn:aws:sns:r:0:{topic}:{uuid}&Message=m&Protocol=sqs&Endpoint={}\
                 &AttributeName=RawMessageDelivery&AttributeValue=false",
                arn(queue)
            );
            site.sns(key, dice.pick(sns::ACTIONS), topic, &rest).await
        }
    }
}

/// One step of `prod`, and what it learns, without ids and times.
async fn work((site, console): &(Site, SelfService), body: &str, dice: &mut Dice) -> Result<Value, String> {
    let (key, queue, topic) =
        (dice.pick(&["prod", "prodkey"]), dice.pick(&QUEUES[..2]), dice.pick(&TOPICS[..2]));
    let (teams, done) = (&site.teams, |_: Value| Value::Null);
    match dice.below(16) {
        0..=2 => Ok(declare(site, "prod", (queue, topic), dice).await),
        3 => site.send(key, queue, body).await.map(done),
        4 => teams.cmq(key, "SendMessage", &format!("queueName={queue}&msgBody={body}")).await.map(done),
        5 | 6 => site.sns(key, "Publish", topic, &format!("Message={body}")).await.map(done),
        7 => teams
            .cmq(
                key,
                "Subscribe",
                &format!("topicName={topic}&subscriptionName=s&protocol=queue&endpoint={queue}"),
            )
            .await
            .map(done),
        8 => teams.sqs(key, "ListQueues", json!({"QueueNamePrefix": queue})).await,
        9 => {
            let names = [
                "ApproximateNumberOfMessages",
                "ApproximateNumberOfMessagesNotVisible",
                "QueueArn",
                "RedrivePolicy",
            ];
            teams.sqs(key, "GetQueueAttributes", json!({"QueueUrl": queue, "AttributeNames": names})).await
        }
        10 | 11 => site.sns(key, "Publish", "feed", "Message=public").await.map(done),
        12 => {
            let page = console
                .call("prod", &format!("GET queues/{queue}/messages?body=prefix&prefix=16"), "")
                .await?;
            Ok(page["messages"].as_array().unwrap().iter().map(|it| it["body"].clone()).collect())
        }
        13 => {
            let message = json!({"body": {"text": body}}).to_string();
            console.call("prod", &format!("POST topics/prod__{topic}/messages"), &message).await.map(done)
        }
        _ => {
            let receive = json!({"QueueUrl": queue, "VisibilityTimeout": 3_600});
            teams.sqs(key, "ReceiveMessage", receive).await.map(|it| it["Messages"][0]["Body"].clone())
        }
    }
}

/// An error about a missing name goes on with what `staging` has granted under that name.
fn without_suggestion(mut error: String) -> String {
    error.truncate(error.find("not exist").unwrap_or(error.len()));
    error
}

#[tokio::test]
async fn one_team_changes_nothing_that_the_other_sees() {
    for seed in 0..std::env::var("CMQ_TEST_SEEDS").map_or(3_u8, |seeds| seeds.parse().unwrap()) {
        let mut runner = TestRunner::new_with_rng(
            Default::default(),
            TestRng::from_seed(RngAlgorithm::ChaCha, &[seed; 32]),
        );
        let mut roll = || vec(any::<u16>(), 10).new_tree(&mut runner).unwrap().current();
        let old = OLD_TEAMS[usize::from(seed) % OLD_TEAMS.len()];
        let sites = tokio::join!(start(old), start(old));
        let ((alone, _), (shared, console)) = &sites;
        follow_feed(shared, "held", true).await.unwrap();
        let (_, handle) = tokio::join!(alone.teams.fill("prod__jobs", 3), shared.teams.fill("prod__jobs", 3));
        let (mut disturbances, mut successes) = (0, 0);
        for step in 0..STEPS {
            let denied = ["staging/*", "staging/app", "staging/cmq-console"].get(usize::from(roll()[0] % 12));
            shared.service.deny(denied.map(|subject| subject.parse().unwrap()).as_slice());
            for _ in 0..3 {
                let response = disturb(&sites.1, &handle, &mut Dice(roll().into_iter())).await;
                assert!(
                    !format!("{response:?}").contains("private"),
                    "seed {seed}, step {step}: {response:?}"
                );
                disturbances += usize::from(response.is_ok());
            }
            for site in [alone, shared] {
                site.teams.broker.node.measure_backlogs().await;
            }
            let (choices, body) = (roll().into_iter(), format!("private{step}"));
            let expected =
                work(&sites.0, &body, &mut Dice(choices.clone())).await.map_err(without_suggestion);
            let response = work(&sites.1, &body, &mut Dice(choices)).await.map_err(without_suggestion);
            assert_eq!(response, expected, "seed {seed}, step {step}");
            successes += usize::from(expected.is_ok());
        }
        assert!(
            disturbances > STEPS / 2 && successes > STEPS / 3,
            "seed {seed}: {disturbances}, {successes}"
        );
        shared.service.deny(&[]);
        let held =
            console.call("staging", "GET topics/prod__feed/subscriptions/staging.held", "").await.unwrap();
        assert!(held["backlog"] == BACKLOG_MAX && held["missed"].as_u64() > Some(0), "seed {seed}: {held}");
        for queue in shared.service.queues().all() {
            let left = bodies(&shared.service, &queue.name, 0).await;
            if queue.tenant() == Some("prod") {
                assert_eq!(left, bodies(&alone.service, &queue.name, 0).await, "seed {seed}");
            } else {
                assert!(!left.concat().contains("private"), "seed {seed}: {}", queue.name);
            }
        }
        let ((alone, _), (shared, _)) = sites;
        tokio::join!(alone.end(), shared.end());
    }
}

fn filter() -> Value {
    json!({"attributePolicy": json!({"k": ["x".repeat(FILTER_BYTES)]}).to_string()})
}

/// Sends delayed messages until the state memory refuses them, and counts them.
pub(super) async fn delay_all(service: &Service, queue: &str) -> usize {
    let (message, mut sent) = (Outgoing { delay: Some(Duration::from_secs(900)), ..Outgoing::text("m") }, 0);
    while service.queues().send(queue, vec![message.clone(); 16]).await.is_ok() {
        sent += 16;
    }
    sent
}

#[tokio::test]
async fn a_team_that_takes_all_memory_that_it_can_leaves_some() {
    let site = Site::of_one_base(ALL).await;
    let service = &site.service;
    for number in 0..6 {
        site.queue("staging", &format!("late{number}"), json!({})).await;
        delay_all(service, &format!("staging__late{number}")).await;
    }
    assert!(delay_all(service, "prod__jobs").await >= 64);

    // Fewer than half of these fit into memory.
    let named = |number: usize| object("staging", &format!("n{number}"));
    let topics =
        (0..TOPICS_MAX).map(|number| json!({"object": named(number), "topicName": format!("n{number}")}));
    let subscriptions = (0..SUBSCRIPTIONS_MAX).map(
        |number| json!({"object": named(number), "topic": named(number / 10), "target": {"queue": "jobs"}}),
    );
    let request =
        json!({"topics": Value::from_iter(topics), "subscriptions": Value::from_iter(subscriptions)});
    let request = serde_json::from_value(request).unwrap();
    service.topics().declare_topics(Realm::Cluster, &request).await.unwrap();
    assert_ne!(site.queue("staging", "extra", json!({})).await["problems"], json!([]));

    assert_eq!(site.queue("prod", "extra", json!({})).await["problems"], json!([]));
    assert!(site.topic("prod", "news", json!({})).await["done"].is_object());
    assert!(site.subscription("prod", "extra", ("prod", "events"), json!({})).await["done"].is_object());
    site.end().await;
}

#[tokio::test]
async fn a_team_that_takes_all_of_the_catalogue_that_it_can_leaves_room() {
    let site = Site::with_state_memory(256 << 20).await.switch(None, ALL).await;
    let service = &site.service;
    let queues = Vec::from_iter((0..QUEUES_MAX).map(|number| QueueDeclaration {
        name: format!("staging__q{number}").into(),
        owner: Realm::Cluster.object("staging", &format!("q{number}")),
        declarer: None,
        links: Default::default(),
        takeover: Takeover::Nothing,
        definition: QueueDefinition { deletion_policy: DeletionPolicy::Delete, ..QueueDefinition::default() },
    }));
    assert!(
        !service
            .declarations()
            .declare_queues(Realm::Cluster, &queues, Leaving::Named(&[]))
            .await
            .problems
            .is_empty()
    );
    let named = |number: usize| object("staging", &format!("n{number}"));
    let topic = |number| json!({"object": named(number), "topicName": format!("n{number}")});
    let small =
        |number| json!({"object": named(number), "topic": named(number / 10), "target": {"queue": "jobs"}});
    let large = |number| {
        let mut item = small(number);
        item["filter"] = filter();
        item
    };
    // On a busy machine any item can time out, so the topic to withdraw is one whose subscriptions were all admitted.
    let mut admitted = None;
    for request in [
        json!({"topics": Value::from_iter((0..TOPICS_MAX).map(topic))}),
        json!({"subscriptions": Value::from_iter((0..SUBSCRIPTIONS_MAX).map(small))}),
        json!({"subscriptions": Value::from_iter((0..LABELS_ALL_BYTES_MAX / FILTER_BYTES).map(large))}),
    ] {
        let request = serde_json::from_value(request).unwrap();
        let outcomes = service.topics().declare_topics(Realm::Cluster, &request).await.unwrap();
        assert!(outcomes.problems().next().is_some());
        let is_done = |outcome: &Outcome<_>| matches!(outcome, Outcome::Done(_));
        admitted = outcomes.subscriptions.chunks(10).position(|of_topic| of_topic.iter().all(is_done));
    }

    assert_eq!(
        site.queue("prod", "extra", json!({"grants": [grant("prod", ALL)]})).await["problems"],
        json!([])
    );
    assert!(site.topic("prod", "news", json!({})).await["done"].is_object());
    let subscribe =
        async |team| site.subscription(team, "extra", (team, "events"), json!({"filter": filter()})).await;
    assert!(subscribe("prod").await["done"].is_object());
    assert_eq!(subscribe("staging").await["problem"]["code"], "limit");
    let withdrawn = site.post("declare/topics", json!({"withdrawTopics": [named(admitted.unwrap())]})).await;
    let subscribed = subscribe("staging").await;
    assert!(
        subscribed["done"].is_object(),
        "a topic frees the share of its subscriptions: {withdrawn} {subscribed}"
    );
    site.teams.broker.node.handle.set_shares(false);
    assert_eq!(
        service
            .declarations()
            .declare_queues(Realm::Cluster, &queues[QUEUES_MAX - 1_100..], Leaving::Named(&[]))
            .await
            .problems,
        []
    );
    site.end().await;
}
