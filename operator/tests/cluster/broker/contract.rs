//! The brokers in memory against a real one: the same calls get the same answers, and leave the same queues.

use std::collections::BTreeSet;
use std::time::{Duration, Instant};

use cmq_admin::names::Naming;
use cmq_admin::{DeclareAnswer, QueueList, WaitReason};
use cmq_base::testing::SOON;
use cmq_cluster::types::IfInUse;
use cmq_engine::attributes::QueueKind;
use cmq_engine::catalogue::CatalogueCommand;
use cmq_model::queue::DEAD_LETTER_SOURCES_MAX;
use cmq_operator::admin::{DeclareRequest, DeclaredQueue, Withdrawal};
use fastrand::Rng;
use serde_json::{Value, json};

use super::Queues;
use real::Real;

mod members;
mod real;
mod topics;

/// Random calls for each seed.
const CALLS: usize = 300;
/// Names of objects: few, so that they meet.
const NAMES: [&str; 4] = ["a", "b", "c", "d"];

#[tokio::test]
async fn both_answer_random_calls_alike() {
    let mut seen = BTreeSet::new();
    for seed in 0..std::env::var("CMQ_TEST_SEEDS").map_or(2, |seeds| seeds.parse().unwrap()) {
        println!("seed {seed}");
        let (mut both, mut rng) = (Both::start().await, Rng::with_seed(seed));
        for _ in 0..CALLS {
            let age = if rng.u8(..6) == 0 { rng.usize(..10) } else { 0 };
            let answer = both.call(random_request(&mut rng, &both.memory), age).await;
            seen.extend(answer.into_iter().map(|(_, outcome)| outcome));
            both.act_as_client(&mut rng).await;
        }
        both.real.broker.end().await;
    }
    let outcomes = "Created Updated Adopted Gone Kept NotEmpty InUse Busy NameTaken Exists Immutable \
                    DeadLetterMissing DeadLetterChain DeadLetterType";
    for outcome in outcomes.split(' ') {
        assert!(seen.iter().any(|seen| seen.contains(outcome)), "no call led to {outcome}");
    }
}

/// Random calls seldom get here.
#[tokio::test]
async fn both_withdraw_a_source_before_its_dead_letter_queue() {
    let mut both = Both::start().await;
    for policy in ["Delete", "DeleteIfEmpty"] {
        let source = queue("source", json!({ "deletionPolicy": policy, "deadLetter": dead_letter("dead") }));
        let queues = vec![queue("dead", json!({ "deletionPolicy": policy })), source];
        let withdraw = queues.iter().map(withdrawal).collect();
        both.call(DeclareRequest { queues, ..Default::default() }, 0).await;
        both.real.broker.send("dead", &[b"body"], None).await;
        both.memory.set_messages("dead", 1);
        both.call(DeclareRequest { withdraw, ..Default::default() }, 0).await;
    }
    both.real.broker.end().await;
}

#[tokio::test]
async fn both_take_a_chain_and_refuse_a_cycle() {
    let mut both = Both::start().await;
    let declare = |queues| DeclareRequest { queues, ..Default::default() };
    let source = |name, target| queue(name, json!({ "deadLetter": dead_letter(target) }));
    let chain = both.call(declare(vec![source("a", "b"), source("b", "c"), queue("c", json!({}))]), 0).await;
    assert!(chain.iter().all(|(_, outcome)| outcome.contains("Created")), "{chain:?}");
    assert_eq!(both.call(declare(vec![source("c", "a")]), 0).await[0].1, "DeadLetterChain");
    both.real.broker.end().await;
}

/// So many queues also take several pages.
#[tokio::test]
async fn both_limit_the_sources_of_a_dead_letter_queue() {
    let mut both = Both::start().await;
    let declare = |queues| DeclareRequest { queues, ..Default::default() };
    let source =
        |number, target| queue(&format!("source-{number}"), json!({ "deadLetter": dead_letter(target) }));
    both.call(declare(vec![queue("dead", json!({})), queue("other", json!({}))]), 0).await;
    both.call(declare((1..=DEAD_LETTER_SOURCES_MAX).map(|number| source(number, "dead")).collect()), 0).await;
    assert_eq!(both.call(declare(vec![source(0, "dead")]), 0).await[0].1, "DeadLetterSources");
    // One that leaves makes room in the same call.
    both.call(declare(vec![source(0, "dead"), source(1, "other")]), 0).await;
    both.real.broker.end().await;
}

/// A queue of namespace `shop`, with these fields in its spec.
fn queue(name: &str, mut spec: Value) -> DeclaredQueue {
    spec["brokerRef"] = json!({ "name": "main" });
    let spec = serde_json::from_value(spec).unwrap();
    DeclaredQueue {
        namespace: "shop".into(),
        name: name.into(),
        adopt: false,
        spec,
        source: None,
        drain_secret: None,
    }
}

fn dead_letter(target: &str) -> Value {
    json!({ "queueRef": { "name": target }, "maxReceiveCount": 3 })
}

fn withdrawal(object: &DeclaredQueue) -> Withdrawal {
    Withdrawal {
        namespace: object.namespace.clone(),
        name: object.name.clone(),
        queue_name: Some(object.spec.queue_name.as_ref().unwrap_or(&object.name).clone()),
        deduplication_scope: object.spec.definition.fifo.as_ref().map(|fifo| fifo.deduplication_scope),
        deletion_policy: Some(object.spec.definition.deletion_policy),
        revision: None,
    }
}

fn random_object(rng: &mut Rng, name: &str, queues: &Queues) -> DeclaredQueue {
    let other = rng.choice(NAMES).unwrap();
    let queue_name = match rng.u8(..8) {
        0 => Some(other.to_owned()),
        1 => Some(other.to_uppercase()),
        2 | 3 => Some(format!("{name}.fifo")),
        _ => None,
    };
    let fifo = json!({ "deduplicationScope": rng.choice(["Queue", "MessageGroup"]) });
    let spec = json!({
        "queueName": queue_name,
        "fifo": queue_name.as_ref().is_some_and(|name| name.ends_with(".fifo")).then_some(fifo),
        "deadLetter": (other != name && rng.bool()).then(|| dead_letter(other)),
        "deletionPolicy": rng.choice(["Retain", "Delete", "DeleteIfEmpty"]),
        "visibilityTimeoutSeconds": rng.u8(30..32),
        "bindingSecretName": rng.bool().then_some("binding"),
    });
    let namespace = if rng.u8(..12) == 0 { "other" } else { "shop" };
    let mut object = DeclaredQueue { namespace: namespace.into(), adopt: rng.bool(), ..queue(name, spec) };
    // Mostly it is the object that declared a queue, and not a new one of its name.
    let declared = queues.all().into_iter().find(|(_, queue)| queue.is_declared_by(namespace, name));
    if let Some((wire_name, has)) = declared.filter(|_| rng.u8(..4) > 0) {
        object.spec.queue_name = Some(wire_name);
        object.spec.definition.fifo = match has.attributes.kind {
            QueueKind::Standard => None,
            QueueKind::Fifo { deduplication } => {
                serde_json::from_value(json!({ "deduplicationScope": format!("{deduplication:?}") })).unwrap()
            }
        };
    }
    object
}

/// A call as the operator makes them: each object is valid, and in it once.
fn random_request(rng: &mut Rng, queues: &Queues) -> DeclareRequest {
    let (mut request, mut names) = (DeclareRequest::default(), NAMES);
    rng.shuffle(&mut names);
    let withdrawn_percent = rng.choice([0, 0, 30, 90]).unwrap();
    for name in &names[rng.usize(..NAMES.len())..] {
        let object = random_object(rng, name, queues);
        if rng.u8(..100) < withdrawn_percent {
            request.withdraw.push(withdrawal(&object));
        } else {
            request.queues.push(object);
        }
    }
    // Chains within one call may close a cycle, of which a broker may refuse any link.
    let target =
        |it: &DeclaredQueue| it.spec.definition.dead_letter.as_ref().map(|rule| rule.queue_ref.name.clone());
    let targets: Vec<_> = request.queues.iter().filter_map(target).collect();
    request.queues.retain(|it| target(it).is_none() || !targets.contains(&it.name));
    request
}

/// The same queues twice.
struct Both {
    real: Real,
    memory: Queues,
    /// What the real broker and the one in memory told after each call. Each counts in its own way.
    revisions: Vec<[Option<u64>; 2]>,
}

impl Both {
    async fn start() -> Self {
        Self { real: Real::start().await, memory: Queues::default(), revisions: vec![[Some(0); 2]] }
    }

    /// Makes a call at both, and compares. Its withdrawals come `age` calls late.
    async fn call(&mut self, request: DeclareRequest, age: usize) -> Vec<(String, String)> {
        let told = self.revisions[self.revisions.len().saturating_sub(age + 1)];
        let [to_real, to_memory] = told.map(|revision| {
            let mut request = request.clone();
            request.withdraw.iter_mut().for_each(|item| item.revision = revision);
            request
        });
        let revision = self.revisions.len() as u64;
        let (memory, real) =
            (self.memory.declare(&to_memory, Naming::Shared, &mut Vec::new()), self.ask_real(to_real).await);
        println!("call {revision}: {:?}", essence(&real));
        assert_eq!(essence(&memory), essence(&real), "in memory, and in fact: {}", json!(to_memory));
        self.revisions.push([real.revision, memory.revision]);
        self.compare_queues().await;
        essence(&real)
    }

    async fn ask_real(&self, request: DeclareRequest) -> DeclareAnswer {
        let Real { client, pod, .. } = &self.real;
        let mut answer = client.declare(pod, &request).await.unwrap();
        // While its disk stalls, a broker does not know yet that an empty queue may go.
        let started = Instant::now();
        for it in &mut answer.withdrawn {
            while (it.reason, it.messages) == (Some(WaitReason::NotEmpty), 0) && started.elapsed() < SOON {
                let item = request.withdraw.iter().find(|item| item.name == it.name).unwrap();
                let withdraw = vec![Withdrawal { revision: None, ..item.clone() }];
                let again = DeclareRequest { withdraw, ..Default::default() };
                *it = client.declare(pod, &again).await.unwrap().withdrawn.remove(0);
            }
        }
        answer
    }

    async fn compare_queues(&self) {
        let Real { broker, client, pod } = &self.real;
        let rows = |page: QueueList| {
            let rows = page.queues.into_iter().map(|it| (it.name, it.kind, it.declared_by, it.counts.ready));
            (Vec::from_iter(rows), page.cursor.is_some())
        };
        let mut cursors: [Option<String>; 2] = [None, None];
        loop {
            let real = client.queues(pod, cursors[0].as_deref()).await.unwrap();
            let memory = self.memory.page(cursors[1].as_deref());
            cursors = [real.cursor.clone(), memory.cursor.clone()];
            assert_eq!(rows(memory), rows(real), "in memory, and in fact");
            if cursors[0].is_none() {
                break;
            }
        }
        // What the list does not show, and scenarios look at.
        let (entries, queues) = (broker.service.queues().all(), self.memory.all());
        for entry in &entries {
            let target =
                entry.attributes.dead_letter.and_then(|to| entries.iter().find(|it| it.id == to.queue));
            let (memory, real) =
                (&queues[&*entry.name], (entry.attributes.closed, target.map(|it| &*it.name)));
            assert_eq!(
                (memory.attributes.closed, memory.dead_letter.as_deref()),
                real,
                "{} in memory, and in fact",
                entry.name
            );
        }
    }

    /// May send to a queue, empty it, or delete it.
    async fn act_as_client(&mut self, rng: &mut Rng) {
        let Some((name, queue)) = rng.choice(self.memory.all()) else { return };
        let broker = &self.real.broker;
        if queue.owner.is_none() && rng.bool() {
            if broker.service.queues().delete_queue(&name, IfInUse::Refuse).await.is_ok() {
                self.memory.0.apply(&CatalogueCommand::Delete { name: name.into(), unbinds: false }).unwrap();
            }
        } else if queue.messages > 0 && rng.bool() {
            broker.service.queues().purge_queue(&name).await.unwrap();
            self.memory.0.apply(&CatalogueCommand::Purge { name: name.as_str().into(), wait_ms: 0 }).unwrap();
            self.memory.set_messages(&name, 0);
            let started = Instant::now();
            while broker.service.queues().describe_queue(&name).await.unwrap().counts.active > 0 {
                assert!(started.elapsed() < SOON, "{name} is not purged");
                tokio::time::sleep(Duration::from_millis(1)).await;
            }
        } else if queue.attributes.kind == QueueKind::Standard && !queue.attributes.closed {
            broker.send(&name, &[b"body"], None).await;
            self.memory.set_messages(&name, queue.messages + 1);
        }
    }
}

/// Each object with what the operator decides by, in one order: not the words.
fn essence(answer: &DeclareAnswer) -> Vec<(String, String)> {
    let changed = answer
        .changed
        .iter()
        .map(|it| (&it.namespace, &it.name, format!("{:?} {}", it.change, it.queue_name)));
    let problems = answer.problems.iter().map(|it| (&it.namespace, &it.name, format!("{:?}", it.code)));
    let withdrawn = answer.withdrawn.iter().map(|it| {
        (&it.namespace, &it.name, format!("{:?}", (it.state, &it.queue_name, it.messages, it.reason)))
    });
    let all = changed.chain(problems).chain(withdrawn);
    let mut all = Vec::from_iter(all.map(|(namespace, name, what)| (format!("{namespace}/{name}"), what)));
    all.sort();
    all
}
