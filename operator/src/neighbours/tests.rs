use serde_json::json;

use super::*;
use crate::fixtures::{broker, dead_letters, drainable, queue};

fn key(name: &str) -> Key {
    Key::new("shop", name)
}

fn names(found: &[(Key, Facts)]) -> Vec<&str> {
    found.iter().map(|(key, _)| &*key.name).collect()
}

fn woken(concerned: &Concerned) -> Vec<&str> {
    concerned.queues.iter().map(|key| &*key.name).collect()
}

/// What is known after these objects, and the part that they came by.
fn known(queues: &[Queue]) -> (Neighbours, Part) {
    let (neighbours, mut part) = (Neighbours::default(), Part::new(None));
    neighbours.note_queue(&mut part, &Event::<Queue>::Init);
    for queue in queues {
        neighbours.note_queue(&mut part, &Event::InitApply(queue.clone()));
    }
    neighbours.note_queue(&mut part, &Event::<Queue>::InitDone);
    (neighbours, part)
}

#[test]
fn queues_are_found_by_what_they_share() {
    let other = queue("other", 0, json!({ "brokerRef": { "name": "else" }, "queueName": "Orders" }));
    let (neighbours, _) = known(&[
        queue("orders", 0, dead_letters("dead")),
        queue("bills", 1, json!({ "queueName": "Orders" })),
        queue("dead", 2, json!({})),
        other,
    ]);
    assert_eq!(names(&neighbours.on_broker(&key("main"))), ["bills", "dead", "orders"]);
    assert_eq!(names(&neighbours.sources(&key("dead"))), ["orders"]);
    assert_eq!(names(&neighbours.of_wire_name(&key("main"), "Orders")), ["bills"]);
    assert_eq!(neighbours.homonyms(&key("bills").namespace, "Orders"), [key("bills"), key("other")].into());
    assert!(neighbours.homonyms("elsewhere", "Orders").is_empty());
    assert_eq!(neighbours.0.read().queues.len(), 4);
    let facts = neighbours.get(&key("orders")).unwrap();
    assert_eq!((facts.dead_letter, facts.own_broker, facts.fifo), (Some(key("dead")), false, false));
}

#[test]
fn both_ends_of_a_move_wake_each_other_and_only_their_agreement_counts() {
    let puller = |name: &str| {
        let spec = json!({ "brokerRef": { "name": name }, "source": { "queueRef": { "name": "old" } } });
        let mut new = queue(name, 1, spec);
        new.metadata.finalizers = Some(vec![crate::labels::FINALIZER.into()]);
        new
    };
    let old = queue("old", 0, json!({ "drainTo": { "name": "new" } }));
    let (neighbours, mut part) = known(std::slice::from_ref(&old));
    assert!(neighbours.note_queue(&mut part, &Event::Apply(puller("stranger"))).queues.is_empty());
    let concerned = neighbours.note_queue(&mut part, &Event::Apply(puller("new")));
    assert_eq!(woken(&concerned), ["old"]);
    assert!(concerned.brokers.contains(&key("main")));
    assert!(neighbours.pullers(&key("main")).is_empty(), "the Broker has not taken the key");
    assert_eq!(woken(&neighbours.note_queue(&mut part, &Event::Apply(drainable(old)))), ["new"]);
    assert_eq!(neighbours.pullers(&key("main")), BTreeSet::from([key("new")]));
    assert_eq!(woken(&neighbours.note_broker(&mut part, &Event::Apply(broker("main")))), ["new", "old"]);
    let revoked = drainable(queue("old", 0, json!({})));
    assert_eq!(woken(&neighbours.note_queue(&mut part, &Event::Apply(revoked))), ["new"]);
    assert!(neighbours.pullers(&key("main")).is_empty());
}

#[test]
fn a_team_cannot_open_the_network_policy_of_a_shared_broker() {
    let shared = json!({ "name": "shared", "namespace": "platform" });
    let old = drainable(queue("old", 0, json!({ "brokerRef": shared, "drainTo": { "name": "new" } })));
    let mut new = queue("new", 1, json!({ "source": { "queueRef": { "name": "old" } } }));
    new.metadata.finalizers = Some(vec![crate::labels::FINALIZER.into()]);
    let (neighbours, _) = known(&[old, new]);
    let shared = Key::new("platform", "shared");
    assert_eq!(neighbours.get(&key("old")).unwrap().broker, shared);
    assert!(neighbours.pullers(&shared).is_empty());
}

#[test]
fn a_change_wakes_those_whom_it_concerns() {
    let (neighbours, mut part) = known(&[
        queue("main", 0, json!({ "broker": {} })),
        queue("orders", 1, dead_letters("dead")),
        queue("bystander", 2, json!({})),
    ]);
    let dead = queue("dead", 3, json!({}));
    let concerned = neighbours.note_queue(&mut part, &Event::Apply(dead.clone()));
    assert_eq!(woken(&concerned), ["main", "orders"], "its source, and the Queue whose Broker it is on");
    assert_eq!(concerned.brokers, BTreeSet::from([key("main")]));
    let again = neighbours.note_queue(&mut part, &Event::Apply(dead.clone()));
    assert_eq!(again, Concerned::default(), "nothing changed");
    let concerned = neighbours.note_queue(&mut part, &Event::Apply(queue("orders", 1, json!({}))));
    assert_eq!(woken(&concerned), ["dead", "main"], "the dead-letter queue that is one no more");
    let concerned = neighbours.note_queue(&mut part, &Event::Delete(dead));
    assert_eq!(woken(&concerned), ["main"]);
    assert_eq!(neighbours.get(&key("dead")), None);
    assert!(neighbours.sources(&key("dead")).is_empty());
}

#[test]
fn a_new_list_drops_what_is_not_in_it_and_only_in_its_part() {
    let (neighbours, mut all) = known(&[queue("orders", 0, json!({})), queue("bills", 0, json!({}))]);
    let mut elsewhere = Part::new(Some("elsewhere"));
    for event in [Event::<Queue>::Init, Event::InitDone] {
        neighbours.note_queue(&mut elsewhere, &event);
    }
    let queues = neighbours.0.read().queues.len();
    assert_eq!(queues, 2, "a list of another namespace says nothing about this one");
    neighbours.note_queue(&mut all, &Event::<Queue>::Init);
    neighbours.note_queue(&mut all, &Event::InitApply(queue("bills", 0, json!({}))));
    neighbours.note_queue(&mut all, &Event::<Queue>::InitDone);
    assert_eq!(names(&neighbours.on_broker(&key("main"))), ["bills"]);
}

#[test]
fn a_broker_wakes_its_queues_when_it_matters_to_them() {
    let (neighbours, _) =
        known(&[queue("orders", 0, json!({})), queue("x", 0, json!({ "brokerRef": { "name": "y" } }))]);
    let mut part = Part::new(None);
    let mut main = broker("main");
    let mut tell = |event: Event<Broker>| woken(&neighbours.note_broker(&mut part, &event)).join(",");
    assert_eq!(tell(Event::Apply(main.clone())), "orders", "it is there");
    main.metadata.labels = Some([("a".to_owned(), "b".to_owned())].into());
    assert_eq!(tell(Event::Apply(main.clone())), "", "labels are nothing to them");
    main.status.as_mut().unwrap().conditions[0].status = "False".into();
    assert_eq!(tell(Event::Apply(main.clone())), "", "only the Queue that made it shows that");
    main.status.as_mut().unwrap().ready_replicas = Some(0);
    assert_eq!(tell(Event::Apply(main.clone())), "orders", "it serves no more");
    main.spec.stopped = true;
    assert_eq!(tell(Event::Apply(main.clone())), "orders");
    assert_eq!(tell(Event::Delete(main.clone())), "orders");
    assert_eq!(tell(Event::Apply(main)), "orders", "it is back");
    assert_eq!(tell(Event::Init), "");
    assert_eq!(tell(Event::InitDone), "orders", "gone while nobody watched");
}

#[test]
fn a_broker_wakes_the_queue_that_made_it_by_whatever_it_says() {
    let guest = json!({ "brokerRef": { "name": "orders" } });
    let (neighbours, mut part) =
        known(&[queue("orders", 0, json!({ "broker": {} })), queue("guest", 0, guest)]);
    let mut orders = broker("orders");
    let first = neighbours.note_broker(&mut part, &Event::Apply(orders.clone()));
    assert_eq!(woken(&first), ["guest", "orders"]);
    orders.status.as_mut().unwrap().conditions[0].reason = "RolloutStuck".into();
    assert_eq!(woken(&neighbours.note_broker(&mut part, &Event::Apply(orders))), ["orders"]);
}

#[test]
fn pods_that_catch_up_with_their_spec_wake_the_queues_for_their_bindings() {
    let bound = queue("bound", 0, json!({ "bindingSecretName": "secret" }));
    let (neighbours, mut part) = known(&[queue("orders", 0, json!({})), bound]);
    let mut main = broker("main");
    neighbours.note_broker(&mut part, &Event::Apply(main.clone()));
    let status = main.status.as_mut().unwrap();
    let all_serve = Condition { type_: "AllReplicasReady".into(), ..status.conditions[0].clone() };
    status.conditions.push(all_serve);
    status.observed_generation = main.metadata.generation;
    assert_eq!(woken(&neighbours.note_broker(&mut part, &Event::Apply(main))), ["bound", "orders"]);
}
