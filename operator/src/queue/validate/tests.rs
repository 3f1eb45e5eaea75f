use std::sync::Arc;

use kube::runtime::watcher::Event;
use serde_json::{Value, json};

use super::*;
use crate::fixtures::{broker, dead_letters, queue};
use crate::neighbours::{Neighbours, Part};

/// What the first of these Queues finds when all of them and the Broker `main` are there.
fn check(queues: &[Queue]) -> Result<DeadLetters, Verdict> {
    let world = world(queues);
    validate(&queues[0], &Home::of(&queues[0]), &world)
}

fn world(queues: &[Queue]) -> World {
    let (neighbours, mut part) = (Neighbours::default(), Part::new(None));
    for queue in queues {
        neighbours.note_queue(&mut part, &Event::Apply(queue.clone()));
    }
    let (first, key) = (&queues[0], Key::of(&queues[0]));
    let target =
        first.spec.definition.dead_letter.as_ref().map(|rule| Key::new("shop", rule.queue_ref.name.clone()));
    let others = |found: Vec<(Key, Facts)>| found.into_iter().filter(|(other, _)| *other != key).collect();
    World {
        broker: Some(Arc::new(broker("main"))),
        broker_in_scope: true,
        is_admitted: true,
        broker_goes: false,
        target: target.as_ref().and_then(|target| neighbours.get(target)),
        is_in_cycle: target.as_ref().is_some_and(|target| neighbours.leads_to(target, &key)),
        fellows: target.map(|target| others(neighbours.sources(&target))).unwrap_or_default(),
        rivals: others(neighbours.of_wire_name(&broker_of(first), first.wire_name())),
    }
}

fn reason(result: Result<DeadLetters, Verdict>) -> &'static str {
    result.map_or_else(|verdict| verdict.reason.as_str(), |_| "fine")
}

fn declared(mut queue: Queue) -> Queue {
    queue.status = Some(
        serde_json::from_value(json!({ "conditions": [{
            "type": "Ready", "status": "True", "reason": "Declared", "message": "", "lastTransitionTime": "2026-01-01T00:00:00Z",
        }] }))
        .unwrap(),
    );
    queue
}

fn fifo(name: &str, mut spec: Value) -> Queue {
    spec["fifo"] = json!({});
    spec["queueName"] = json!(format!("{name}.fifo"));
    queue(name, 0, spec)
}

#[test]
fn dead_letter_queues() {
    let orders = || queue("orders", 0, dead_letters("dead"));
    assert_eq!(check(&[orders()]), Ok(DeadLetters::Missing(Key::new("shop", "dead"))));
    assert_eq!(check(&[orders(), queue("dead", 1, json!({}))]), Ok(DeadLetters::AsDeclared));
    let elsewhere = queue("dead", 1, json!({ "brokerRef": { "name": "else" } }));
    assert_eq!(reason(check(&[orders(), elsewhere])), "DeadLetterOnOtherBroker");
    assert_eq!(reason(check(&[orders(), queue("dead", 1, dead_letters("further"))])), "fine");
    for (last, expected) in [("orders", "DeadLetterCycle"), ("dead", "fine")] {
        let queues =
            [orders(), queue("dead", 1, dead_letters("further")), queue("further", 2, dead_letters(last))];
        assert_eq!(reason(check(&queues)), expected, "only the members of a cycle are refused");
    }
    assert_eq!(reason(check(&[orders(), queue("dead", 1, dead_letters("orders"))])), "DeadLetterCycle");
    assert_eq!(reason(check(&[orders(), fifo("dead", json!({}))])), "DeadLetterTypeMismatch");
    assert_eq!(reason(check(&[fifo("orders", dead_letters("dead")), fifo("dead", json!({}))])), "fine");
}

#[test]
fn a_dead_letter_queue_serves_the_first_ones() {
    const MAX: i64 = DEAD_LETTER_SOURCES_MAX as i64;
    let source = |number: i64| queue(&format!("source-{number}"), number, dead_letters("dead"));
    let all = |mine: i64, count: i64| {
        let mut queues = vec![source(mine)];
        queues.extend((0..count).filter(|number| *number != mine).map(source));
        queues.push(queue("dead", 100, json!({})));
        queues
    };
    assert_eq!(reason(check(&all(MAX - 1, MAX))), "fine");
    assert_eq!(reason(check(&all(MAX - 1, MAX + 1))), "fine", "the last one by age");
    assert_eq!(reason(check(&all(MAX, MAX + 1))), "DeadLetterSources", "one more");
    let mut queues = all(MAX, MAX + 1);
    queues[0] = declared(queues[0].clone());
    assert_eq!(reason(check(&queues)), "fine", "it has its place already");
    let mut queues = all(MAX, MAX + 1);
    queues[1].metadata.deletion_timestamp = queues[1].metadata.creation_timestamp.clone();
    assert_eq!(reason(check(&queues)), "fine", "one of the others goes");
}

#[test]
fn of_two_objects_with_one_name_the_older_has_it_unless_the_other_has_it_already() {
    let named = |name: &str, second| queue(name, second, json!({ "queueName": "Orders" }));
    assert_eq!(reason(check(&[named("a", 1), named("b", 2)])), "fine");
    let refused = check(&[named("b", 2), named("a", 1)]).unwrap_err();
    assert_eq!((refused.reason, refused.kind), (Reason::OtherQueueDeclares, crate::verdict::Kind::Waiting));
    assert!(refused.detail.contains("shop/a"), "{}", refused.detail);
    assert_eq!(reason(check(&[named("a", 1), declared(named("b", 2))])), "OtherQueueDeclares");
    assert_eq!(reason(check(&[declared(named("b", 2)), named("a", 1)])), "fine");
    let mut going = named("a", 1);
    going.metadata.deletion_timestamp = going.metadata.creation_timestamp.clone();
    assert_eq!(reason(check(&[named("b", 2), going])), "fine");
}

#[test]
fn brokers_that_are_not_there_or_do_not_admit_the_namespace() {
    let queues = [queue("orders", 0, json!({}))];
    let mut world = world(&queues);
    world.is_admitted = false;
    assert_eq!(reason(validate(&queues[0], &Home::of(&queues[0]), &world)), "NamespaceNotAllowed");
    world.broker = None;
    let missing = validate(&queues[0], &Home::of(&queues[0]), &world).unwrap_err();
    assert_eq!((missing.reason, missing.kind), (Reason::BrokerNotFound, crate::verdict::Kind::Waiting));
    world.broker_in_scope = false;
    assert!(
        validate(&queues[0], &Home::of(&queues[0]), &world).unwrap_err().detail.contains("does not watch")
    );
}
