//! `POST /apply`.

use cmq_cluster::Rules;
use cmq_declarations::apply::execute::Executed;
use cmq_declarations::apply::{Prune, plan};
use cmq_manifests::Texts;
use cmq_service::testing::TestNode;
use cmq_service::testing::topics::{message, publish, queue, subscribe, topic};
use serde_json::{Value, json};

use super::{Broker, each};
use crate::admin::{Console, Settings};

async fn start() -> Broker {
    let node = TestNode::start(2, Rules { has_manifests: false, ..Rules::default() }).await;
    Broker::on(node, Console::new(Settings::default())).await
}

fn object(kind: &str, name: &str, spec: &str) -> String {
    format!("---\napiVersion: cmq.dev/v1alpha1\nkind: {kind}\nmetadata: {{name: {name}}}\nspec: {{{spec}}}\n")
}

fn request(text: &str, flags: &[&str]) -> Value {
    let mut request = json!({"files": [{"name": "a.yaml", "text": text}]});
    flags.iter().for_each(|flag| request[*flag] = true.into());
    request
}

/// Asserts whether the text is applied, and returns the objects of the response.
async fn apply(broker: &Broker, text: &str, flags: &[&str], is_applied: bool) -> Value {
    let mut response = broker.call("POST apply", request(text, flags)).await;
    assert_eq!(response["applied"], is_applied, "{response}");
    assert!(!is_applied || each(&response["objects"], "/problem").iter().all(Value::is_null), "{response}");
    response["objects"].take()
}

async fn queues(broker: &Broker) -> Vec<Value> {
    each(&broker.get("queues").await["queues"], "/name")
}

#[tokio::test]
async fn a_plan_names_changed_and_lost_schedules_without_their_bodies() {
    let broker = start().await;
    let with = |schedules: &[&str]| object("Queue", "q", &format!("schedules: [{}]", schedules.join(", ")));
    let [a, b] = ["{name: a, cron: '@daily', body: secret}", "{name: b, cron: '@daily', body: secret}"];
    apply(&broker, &with(&[a, b]), &[], true).await;
    assert_eq!(apply(&broker, &with(&[b, a]), &[], true).await[0]["action"], "unchanged");
    let report = broker.call("POST apply", request(&with(&[&a.replace("secret", "secrets")]), &[])).await;
    assert_eq!(report["objects"][0]["changes"][0]["field"], "schedules.a.body");
    assert_eq!(each(&report["losses"], "/effect"), ["loses its schedule b"]);
    assert!(!report.to_string().contains("secret"), "{report}");
    broker.end().await;
}

#[tokio::test]
async fn a_dry_run_says_what_the_real_one_does() {
    let broker = start().await;
    broker.queue("dead", |_| ()).await;
    let text = [
        object("Queue", "dead", ""),
        object("Queue", "q", "deadLetter: {queueRef: {name: dead}, maxReceiveCount: 3}"),
        object("Topic", "t", "brokerRef: {name: main}"),
        object("Subscription", "s", "topicRef: {name: t}, queueRef: {name: q}"),
    ]
    .concat();
    let plan = apply(&broker, &text, &["dryRun"], false).await;
    assert_eq!(each(&plan, "/action"), ["adopt", "create", "create", "create"]);
    assert_eq!(queues(&broker).await, ["dead"]);
    assert_eq!(apply(&broker, &text, &[], true).await, plan);

    let before = broker.service.queues().all();
    assert_eq!(each(&apply(&broker, &text, &["prune"], true).await, "/action"), ["unchanged"; 4]);
    assert_eq!(broker.service.queues().all(), before);
    assert_eq!(each(&apply(&broker, "# none", &["prune"], true).await, "/action"), ["delete"; 4]);
    assert!(queues(&broker).await.is_empty() && broker.service.topics().all().await.unwrap().is_empty());
    broker.end().await;
}

#[tokio::test]
async fn messages_are_dropped_only_if_the_loss_is_accepted() {
    let broker = start().await;
    for (name, policy) in [("a", "Delete"), ("b", "DeleteIfEmpty"), ("c", "Retain")] {
        apply(&broker, &object("Queue", name, &format!("deletionPolicy: {policy}")), &[], true).await;
        broker.send(name, &[b"1", b"2"], None).await;
    }
    let plan = apply(&broker, &object("Queue", "b", "retentionSeconds: 60"), &[], false).await;
    assert_eq!(plan[0]["changes"], json!([{"field": "retentionSeconds", "from": "345600", "to": "60"}]));
    assert_eq!(plan[0]["drops"], 2);
    broker.assert_fails("POST apply", request("", &["prune", "acceptLoss"]), 400, "a.yaml: is empty").await;

    let plan = apply(&broker, "# none", &["prune"], false).await;
    assert_eq!(each(&plan, "/action"), ["delete", "close", "release"]);
    assert_eq!(each(&plan, "/drops"), [2, 0, 0]);
    assert_eq!(apply(&broker, "# none", &["prune", "acceptLoss"], true).await, plan);
    assert_eq!(queues(&broker).await, ["b", "c"]);
    broker.service.queues().purge_queue("b").await.unwrap();
    apply(&broker, "# none", &["prune"], true).await;
    assert_eq!(queues(&broker).await, ["c"]);
    broker.end().await;
}

#[tokio::test]
async fn a_pruned_subscription_follows_its_deletion_policy() {
    let broker = start().await;
    let text = |topic: &str, subscription: &str| {
        let target = "topicRef: {name: t}, http: {url: 'http://127.0.0.1:1/'}";
        object("Topic", "t", &format!("brokerRef: {{name: main}}, {topic}"))
            + &object("Subscription", "s", &format!("{target}, {subscription}"))
    };
    apply(&broker, &text("", ""), &[], true).await;
    publish(&broker.service, "t", message("waits")).await.unwrap();
    let plan = apply(&broker, "# none", &["prune", "dryRun"], false).await;
    assert_eq!(each(&plan, "/action"), ["close"; 2]);
    assert_eq!(apply(&broker, "# none", &["prune"], true).await, plan);

    let changed = text("whenBacklogFull: Suspend", "deletionPolicy: Delete");
    let plan = apply(&broker, &changed, &[], true).await;
    assert_eq!(each(&plan[0]["changes"], "/field"), ["closed", "whenBacklogFull"]);
    assert_eq!(plan[0]["changes"][1], json!({"field": "whenBacklogFull", "from": "none", "to": "Suspend"}));
    assert_eq!(each(&plan[1]["changes"], "/field"), ["deletionPolicy", "draining"]);
    assert_eq!(each(&apply(&broker, &changed, &[], true).await, "/action"), ["unchanged"; 2]);

    assert_eq!(each(&apply(&broker, "# none", &["prune"], false).await, "/drops"), [1, 0]);
    apply(&broker, "# none", &["prune", "acceptLoss"], true).await;
    assert!(broker.service.topics().all().await.unwrap().is_empty());
    broker.end().await;
}

#[tokio::test]
async fn a_subscription_stays_while_its_replacement_fails() {
    let broker = start().await;
    let text = |name: &str, port: u16| {
        let target = format!("topicRef: {{name: t}}, http: {{url: 'http://127.0.0.1:{port}/'}}");
        object("Topic", "t", "brokerRef: {name: main}") + &object("Subscription", name, &target)
    };
    apply(&broker, &text("old", 1), &[], true).await;
    let texts = Texts::from_reader("a.yaml".as_ref(), text("new", 2).as_bytes()).unwrap();
    let wanted =
        cmq_manifests::parse(&texts, broker.service.queues().naming()).unwrap().into_wanted(Prune::All);
    let mut stale = plan(&wanted, &broker.service.declarations().survey(&wanted).await.unwrap(), &|_| true);
    apply(&broker, &text("new", 3), &[], true).await;

    assert_ne!(broker.service.declarations().execute(&mut stale).await.unwrap(), Executed::Done);
    assert_eq!(each(&apply(&broker, &text("old", 1), &[], true).await, "/action"), ["unchanged"; 2]);
    broker.end().await;
}

#[tokio::test]
async fn one_call_adopts_a_subscription_with_its_queue_and_topic() {
    let broker = start().await;
    topic(&broker.service, "t").await;
    queue(&broker.service, "q", 1_000_000).await;
    subscribe(&broker.service, "t", "q", |_| ()).await;
    let text = object("Topic", "t", "brokerRef: {name: main}")
        + &object("Queue", "q", "brokerRef: {name: main}")
        + &object("Subscription", "s", "topicRef: {name: t}, queueRef: {name: q}");
    assert_eq!(each(&apply(&broker, &text, &[], true).await, "/action"), ["adopt"; 3]);
    broker.end().await;
}

#[tokio::test]
async fn what_others_own_is_left_alone() {
    let broker = start().await;
    broker.queue("of-client", |_| ()).await;
    broker.call("POST declare", json!({"queues": [{"namespace": "default", "name": "q", "spec": {}}]})).await;
    let plan =
        apply(&broker, &(object("Queue", "q", "paused: true") + &object("Queue", "new", "")), &[], false)
            .await;
    assert!(plan[0]["problem"].as_str().unwrap().contains("declared by Queue default/q (cluster)"), "{plan}");
    apply(&broker, &object("Topic", "t", "brokerRef: {name: main}"), &["prune", "acceptLoss"], true).await;
    assert_eq!(queues(&broker).await, ["of-client", "q"]);

    subscribe(&broker.service, "t", "of-client", |_| ()).await;
    let plan = apply(&broker, "# none", &["prune", "acceptLoss"], false).await;
    assert!(plan[0]["problem"].as_str().unwrap().contains("has subscriptions"), "{plan}");
    broker.end().await;
}

#[tokio::test]
async fn a_broker_that_follows_files_takes_only_dry_runs() {
    let broker = Broker::start(1, true).await;
    broker
        .assert_fails("POST apply", request(&object("Queue", "q", ""), &[]), 409, "follows_manifests")
        .await;
    let wrong = request(&object("Queue", "q", "delaySeconds: -1"), &["dryRun"]);
    broker.assert_fails("POST apply", wrong, 400, "a.yaml:5: spec.delaySeconds").await;
    broker.end().await;
}

#[tokio::test]
async fn a_plan_shows_no_credential() {
    let broker = start().await;
    let text = |secret: &str| {
        let http =
            format!("url: 'http://127.0.0.1:1/?{secret}', authorizationSecretRef: {{name: s, key: k}}");
        format!("{{apiVersion: v1, kind: Secret, metadata: {{name: s}}, stringData: {{k: {secret}}}}}\n")
            + &object("Topic", "t", "brokerRef: {name: main}")
            + &object("Subscription", "s", &format!("topicRef: {{name: t}}, http: {{{http}}}"))
    };
    apply(&broker, &text("sesame-1"), &[], true).await;
    let plan = apply(&broker, &text("sesame-2"), &["dryRun"], false).await;
    assert_eq!(each(&plan[1]["changes"], "/field"), ["target.http.authorization", "target.http.url"]);
    assert!(!plan.to_string().contains("sesame"), "{plan}");
    broker.end().await;
}

#[tokio::test]
async fn consent_covers_only_the_losses_that_were_shown() {
    let broker = start().await;
    apply(&broker, &object("Queue", "a", "deletionPolicy: Delete"), &[], true).await;
    let consent = async || {
        let mut call = request("# none", &["prune", "acceptLoss"]);
        let mut plan = broker.call("POST apply", request("# none", &["prune", "dryRun"])).await;
        call["acceptOnly"] = plan["losses"].take();
        call
    };
    let without_message = consent().await;
    broker.send("a", &[b"1"], None).await;
    assert_eq!(broker.call("POST apply", without_message).await["applied"], false);
    let without_b = consent().await;
    apply(&broker, &object("Queue", "b", ""), &[], true).await;
    assert_eq!(broker.call("POST apply", without_b).await["applied"], false);
    assert_eq!(queues(&broker).await, ["a", "b"]);
    let with_message = consent().await;
    broker.service.queues().purge_queue("a").await.unwrap();
    assert_eq!(broker.call("POST apply", with_message).await["applied"], true);
    assert!(queues(&broker).await.is_empty());
    broker.assert_fails("POST apply", request("", &["dryrun"]), 400, "unknown field").await;
    broker.end().await;
}
