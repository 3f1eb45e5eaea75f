//! The brokers in memory against a real one: the same calls get the same answers.

use cmq_admin::{BrokerInfo, DeclareAnswer, DeduplicationScope, QUEUES_PAGE_MAX, QueuePage, Realm};
use cmq_broker::api::admin::testing::{BY, Broker};
use cmq_crds::queue::{DeletionPolicy, QueueSpec};
use cmq_operator::admin::{DeclareRequest, DeclaredQueue, Withdrawal};
use serde_json::{Value, json};

use super::declare::{self, Queues};

mod members;

/// A queue of namespace `shop`, with these fields in its spec.
fn queue(name: &str, fields: Value) -> DeclaredQueue {
    let mut spec = json!({ "brokerRef": { "name": "main" } });
    spec.as_object_mut().unwrap().extend(fields.as_object().unwrap().clone());
    let spec: QueueSpec = serde_json::from_value(spec).unwrap();
    DeclaredQueue { namespace: "shop".into(), name: name.into(), adopt: false, spec }
}

fn source(name: &str, target: &str) -> DeclaredQueue {
    queue(name, json!({ "deadLetter": { "queueRef": { "name": target }, "maxReceiveCount": 3 } }))
}

fn withdraw(name: &str, policy: Option<DeletionPolicy>) -> Withdrawal {
    Withdrawal {
        namespace: "shop".into(),
        name: name.into(),
        queue_name: None,
        deduplication_scope: None,
        deletion_policy: policy,
        revision: None,
    }
}

/// What the operator decides by, in one order: not the words.
fn essence(answer: DeclareAnswer) -> Vec<String> {
    let changed =
        answer.changed.iter().map(|it| format!("{} is {} and was {:?}", it.name, it.queue_name, it.change));
    let problems = answer.problems.iter().map(|it| format!("{}: {:?}", it.name, it.code));
    let withdrawn = answer
        .withdrawn
        .iter()
        .map(|it| format!("{}: {:?} {} {:?}", it.name, it.state, it.messages, it.reason));
    let mut all: Vec<String> = changed.chain(problems).chain(withdrawn).collect();
    all.sort();
    all
}

#[tokio::test]
async fn both_answer_alike() {
    let real = Broker::start(1, false).await;
    let mut memory = Queues::new();
    let policy = |name: &str, policy: &str| queue(name, json!({ "deletionPolicy": policy }));
    let declare_all = |queues: Vec<DeclaredQueue>| DeclareRequest { queues, withdraw: Vec::new() };
    let withdraw_all = |withdraw: Vec<Withdrawal>| DeclareRequest { queues: Vec::new(), withdraw };
    let steps = [
        declare_all(vec![
            source("orders", "dead"),
            queue("dead", json!({})),
            queue("named", json!({ "queueName": "Other" })),
        ]),
        // Again, and changed.
        declare_all(vec![source("orders", "dead"), queue("dead", json!({ "delaySeconds": 1 }))]),
        declare_all(vec![
            queue("thief", json!({ "queueName": "orders" })),
            source("lost", "nowhere"),
            source("chain", "orders"),
            queue("first.fifo", json!({ "fifo": {} })),
        ]),
        declare_all(vec![source("type", "first.fifo")]),
        declare_all((0..5).map(|number| source(&format!("source-{number}"), "dead")).collect()),
        withdraw_all(vec![
            withdraw("dead", None),
            withdraw("named", Some(DeletionPolicy::Retain)),
            withdraw("never", None),
        ]),
        // What stays belongs to nobody, until somebody adopts it.
        declare_all(vec![queue("named", json!({ "queueName": "Other" }))]),
        declare_all(vec![DeclaredQueue { adopt: true, ..queue("named", json!({ "queueName": "Other" })) }]),
        // Another object of the same name.
        declare_all(vec![queue("named", json!({ "queueName": "Third" }))]),
        withdraw_all(vec![Withdrawal {
            queue_name: Some("Third".into()),
            ..withdraw("named", Some(DeletionPolicy::Delete))
        }]),
        withdraw_all(vec![Withdrawal {
            queue_name: Some("first.fifo".into()),
            deduplication_scope: Some(DeduplicationScope::MessageGroup),
            ..withdraw("first.fifo", Some(DeletionPolicy::Delete))
        }]),
        declare_all(vec![
            policy("full", "DeleteIfEmpty"),
            policy("empty", "DeleteIfEmpty"),
            policy("gone", "Delete"),
        ]),
    ];
    for request in steps {
        check(&real, &mut memory, &request).await;
    }
    for name in ["full", "gone"] {
        real.send(name, &[b"1", b"2"], None).await;
        memory.get_mut(name).unwrap().messages = 2;
    }
    check(
        &real,
        &mut memory,
        &withdraw_all(["full", "empty", "gone"].map(|name| withdraw(name, None)).into()),
    )
    .await;
    // A queue on its way out is taken back.
    check(&real, &mut memory, &declare_all(vec![policy("full", "DeleteIfEmpty")])).await;

    let page: QueuePage =
        serde_json::from_value(real.get(&format!("queues?limit={QUEUES_PAGE_MAX}")).await).unwrap();
    let full = page.queues.iter().find(|queue| queue.name == "full").unwrap();
    let by = full.declared_by.as_ref().unwrap();
    assert_eq!((by.realm, &*by.namespace, &*by.name, full.counts.ready), (Realm::Cluster, "shop", "full", 2));
    let info: BrokerInfo = serde_json::from_value(real.get("broker").await).unwrap();
    assert_eq!((info.queues, info.ready, info.cluster_id.len()), (page.queues.len() as u64, true, 32));
    real.end().await;
}

async fn check(real: &Broker, memory: &mut Queues, request: &DeclareRequest) {
    let body = serde_json::to_string(request).unwrap();
    let (status, answer) = real.ask_with("POST", "/api/v1/declare", BY, &body).await;
    assert_eq!(status, 200, "{answer}");
    let answer: DeclareAnswer = serde_json::from_value(answer).unwrap();
    assert_eq!(essence(declare::declare(memory, request, &mut Vec::new())), essence(answer), "{body}");
}
