//! What objects are to each other: names that clash, dead-letter queues, and the order in which to declare them.

use std::collections::HashMap;
use std::collections::hash_map::Entry;

use cmq_admin::names::Naming;
use cmq_base::chains;
use cmq_engine::attributes::DEAD_LETTER_SOURCES_MAX;
use cmq_engine::limits::QUEUES_MAX;

use super::object::{Broker, Object};
use super::queue::Queue;
use super::{Problem, Warning};

/// Objects of one kind by namespace and name.
pub(super) type Index<'a, T> = HashMap<(&'a str, &'a str), &'a Object<T>>;

/// Everything that is wrong between objects that are right by themselves.
pub(super) fn problems(
    objects: &[Object<Queue>],
    brokers: &[Object<Broker>],
    naming: Naming,
) -> Vec<Problem> {
    let mut problems = clashes(objects, naming);
    let mut by_name = HashMap::new();
    problems.extend(brokers.iter().filter_map(|broker| name_clash(&mut by_name, broker)));
    if problems.is_empty() {
        problems = dead_letters(objects);
    }
    if let Some(object) = objects.get(QUEUES_MAX) {
        let problem = format!("is one of {} queues", objects.len());
        problems.push(object.problem(&["metadata", "name"], problem, format!("at most {QUEUES_MAX} queues")));
    }
    problems
}

/// Right objects, dead-letter queues first.
pub(super) fn in_order(objects: &[Object<Queue>]) -> Vec<&Object<Queue>> {
    let lengths = chain_lengths(objects);
    let mut ordered = Vec::from_iter(objects);
    ordered.sort_by_key(|object| lengths.get(&(object.namespace.as_str(), object.name.as_str())).copied());
    ordered
}

/// See [`chains::lengths`]; by namespace and name.
fn chain_lengths(objects: &[Object<Queue>]) -> HashMap<(&str, &str), Option<usize>> {
    let links = objects.iter().filter_map(|object| {
        let (namespace, target) = (object.namespace.as_str(), object.content.dead_letter_queue()?);
        Some(((namespace, object.name.as_str()), (namespace, target)))
    });
    chains::lengths(&links.collect())
}

pub(super) fn index<T>(objects: &[Object<T>]) -> Index<'_, T> {
    objects.iter().map(|object| ((object.namespace.as_str(), object.name.as_str()), object)).collect()
}

/// The object of a dead-letter queue.
fn dead_letter_queue<'a>(object: &Object<Queue>, index: &Index<'a, Queue>) -> Option<&'a Object<Queue>> {
    let name = object.content.dead_letter_queue()?;
    index.get(&(object.namespace.as_str(), name)).copied()
}

/// What a cluster would report although a broker that runs alone accepts it.
pub(super) fn warnings(objects: &[Object<Queue>], brokers: &[Object<Broker>]) -> Vec<Warning> {
    let (index, brokers) = (index(objects), index(brokers));
    objects.iter().flat_map(|object| warnings_of(object, &index, &brokers)).collect()
}

fn warnings_of(
    object: &Object<Queue>,
    index: &Index<'_, Queue>,
    brokers: &Index<'_, Broker>,
) -> Vec<Warning> {
    let texts =
        [dead_letter_elsewhere(object, dead_letter_queue(object, index)), broker_taken(object, brokers)];
    texts.iter().flatten().map(|text| object.warning(text)).collect()
}

fn dead_letter_elsewhere(object: &Object<Queue>, target: Option<&Object<Queue>>) -> Option<String> {
    let target = target.filter(|target| target.broker() != object.broker())?;
    let (namespace, broker) = target.broker();
    Some(format!(
        "its dead-letter queue {} is on another Broker, {namespace}/{broker}, which a cluster reports as \
         DeadLetterOnOtherBroker",
        target.name
    ))
}

/// A queue with pods of its own makes a Broker, whose name another object may have.
fn broker_taken(object: &Object<Queue>, brokers: &Index<'_, Broker>) -> Option<String> {
    let taken = brokers.get(&object.broker()).filter(|_| object.content.spec.broker_ref.is_none())?;
    Some(format!(
        "the Broker of its own pods would have the name of {}, which a cluster reports as NameConflict",
        taken.source()
    ))
}

/// Queue objects of one name, and queues of one name.
fn clashes(objects: &[Object<Queue>], naming: Naming) -> Vec<Problem> {
    let mut problems = Vec::new();
    let mut by_name = HashMap::new();
    let mut by_wire_name = HashMap::new();
    for object in objects {
        if let Some(problem) = name_clash(&mut by_name, object) {
            problems.push(problem);
            continue;
        }
        let name = object.content.wire_name();
        match by_wire_name.entry(naming.new_name(&object.namespace, name)) {
            Entry::Vacant(free) => {
                free.insert(object);
            }
            Entry::Occupied(taken) => {
                let field: &[&str] = if object.content.spec.queue_name.is_some() {
                    &["spec", "queueName"]
                } else {
                    &["metadata", "name"]
                };
                let problem = format!("{name:?} is declared by {} already", taken.get().source());
                let allowed = "a name on the wire that no other Queue has".to_owned()
                    + naming_hint(object, taken.get());
                problems.push(object.problem(field, problem, allowed));
            }
        }
    }
    problems
}

/// What to add to the remedy for two objects with one name on the wire. Names per namespace part those of two namespaces.
pub(super) fn naming_hint<T>(one: &Object<T>, other: &Object<T>) -> &'static str {
    if one.namespace == other.namespace { "" } else { ", or --naming per-namespace" }
}

/// Notes the name of an object; it is a problem when another one of the kind has it.
pub(super) fn name_clash<'a, T>(by_name: &mut Index<'a, T>, object: &'a Object<T>) -> Option<Problem> {
    match by_name.entry((object.namespace.as_str(), object.name.as_str())) {
        Entry::Vacant(free) => {
            free.insert(object);
            None
        }
        Entry::Occupied(taken) => {
            let problem = format!("{:?} is the name of {} already", object.name, taken.get().source());
            Some(object.problem(&["metadata", "name"], problem, "each name once in a namespace"))
        }
    }
}

/// Dead-letter queues that are not there, or that cannot be one.
fn dead_letters(objects: &[Object<Queue>]) -> Vec<Problem> {
    let (index, lengths) = (index(objects), chain_lengths(objects));
    let mut sources: HashMap<(&str, &str), usize> = HashMap::new();
    let mut problems = Vec::new();
    for object in objects {
        let Some(name) = object.content.dead_letter_queue() else { continue };
        let mut refuse = |problem: String, allowed: String| {
            problems.push(object.problem(&["spec", "deadLetter", "queueRef", "name"], problem, allowed));
        };
        let Some(target) = dead_letter_queue(object, &index) else {
            let allowed =
                format!("metadata.name of a Queue of namespace {} in these files", object.namespace);
            refuse(format!("{name:?} is not declared"), allowed);
            continue;
        };
        if lengths[&(object.namespace.as_str(), object.name.as_str())].is_none() {
            refuse(
                format!("the dead letters of {} run into a cycle", target.source()),
                "a chain that ends in a queue without deadLetter".into(),
            );
        }
        if target.content.definition().fifo.is_some() != object.content.definition().fifo.is_some() {
            let allowed = "a FIFO queue for a FIFO queue, a standard queue for a standard queue".into();
            refuse(format!("{} is of another type", target.source()), allowed);
        }
        let served = sources.entry((&target.namespace, &target.name)).or_default();
        *served += 1;
        if *served > usize::from(DEAD_LETTER_SOURCES_MAX) {
            refuse(
                format!("{} serves {} queues before this one", target.source(), *served - 1),
                format!("at most {DEAD_LETTER_SOURCES_MAX} sources of one dead-letter queue"),
            );
        }
    }
    problems
}
