//! The call by which an operator declares the queues of a cluster's objects, many at once.
//!
//! Objects are read one by one: what is wrong with one is told, and stops no other. What is not named is left alone.

pub(crate) mod answer;
mod links;

use std::collections::{HashMap, HashSet};

use cmq_admin::names::Naming;
use cmq_admin::{DeclareAnswer, DeclareRequest, DeclaredQueue, ProblemCode, StoredName};
use cmq_declarations::declare::{Claim, Leaving, QueueDeclaration, Withdrawal, is_of_former_object};
use cmq_engine::catalogue::{Declarer, DeletionPolicy, ObjectRef, QueueEntry, Realm};
use cmq_manifests::{Existing, Queue};
use cmq_queues::names::declared_name;
use cmq_service::Service;
use serde_json::value::RawValue;

use super::frame::Need::Operate;
use super::frame::{ApiError, Call, Route, object_of, shortened_to};
use super::queues::manage::Spec;
use answer::TOLD_CHARS_MAX;

/// Objects in each list of a call at most.
///
/// Beyond it: the caller gets status 400.
pub const OBJECTS_MAX: usize = 10_000;
/// Bytes of one object's `spec` at most: more than etcd takes of a whole object by default.
///
/// Beyond it: the object gets the problem `invalid`.
pub const SPEC_BYTES_MAX: usize = 2 << 20;
/// Characters of a namespace's name at most.
const NAMESPACE_LENGTH_MAX: usize = 63;
/// Characters of an object's name at most.
pub(super) const NAME_LENGTH_MAX: usize = 253;

const REALM: Realm = Realm::Cluster;

/// What is allowed as a body.
const FORM: &str = "{\"queues\": [{\"namespace\", \"name\", \"adopt\", \"spec\"}], \"withdraw\": [{\"namespace\", \"name\", \"deletionPolicy\", \"revision\"}]}";

pub(super) fn routes() -> Vec<Route> {
    vec![
        Route::new("POST /declare", "declareQueues", Operate, declare)
            .large_body::<DeclareRequest<Spec>>()
            .about(
                "Declare and withdraw Queue objects. Each list may have 10,000, and an invalid one stops \
                 no other. Objects that the call does not name stay as they are. A call without a \
                 response, or with the problem `busy`, may still run and undo a newer call: repeat the \
                 newer call then. Give each withdrawal the `revision` that a call with the body `{}` \
                 returns, or a late withdrawal can delete a new queue. Repeat a withdrawal whose state is \
                 `waiting`.",
            ),
    ]
}

async fn declare(call: Call) -> Result<DeclareAnswer, ApiError> {
    let (service, declaring) = (call.service()?.clone(), call.console.begin_declaring()?);
    // On a stale replica, a queue that exists may seem to be gone.
    service.cluster().catch_up().await?;
    let work = async move {
        let (present, naming) = (service.queues().all(), service.queues().naming());
        let declaration = Declaration::read(&call.body, present.iter().map(AsRef::as_ref), naming)?;
        Ok(declaration.carry_out(call.service()?).await)
    };
    declaring.run(work).await
}

/// What is declared, and what is not any more.
#[derive(Debug, Default)]
pub(super) struct Declaration {
    wanted: Vec<QueueDeclaration>,
    withdrawals: Vec<Withdrawal>,
    /// What is known already.
    answer: DeclareAnswer,
    naming: Naming,
}

impl Declaration {
    /// Reads the body of a call; `present` are the queues that exist.
    ///
    /// # Errors
    /// The body as a whole is not what it may be. What is wrong with single objects is in the answer.
    pub(super) fn read<'a>(
        body: &[u8],
        present: impl IntoIterator<Item = &'a QueueEntry>,
        naming: Naming,
    ) -> Result<Self, ApiError> {
        let body: DeclareRequest<&RawValue> = object_of(body, FORM)?;
        for (list, count) in [("queues", body.queues.len()), ("withdraw", body.withdraw.len())] {
            if count > OBJECTS_MAX {
                let allowed = format!("at most {OBJECTS_MAX} objects in each list");
                return Err(ApiError::body(format!("{list} has {count} objects"), allowed));
            }
        }
        let queues = body.queues.iter().map(|item| ("queues", &item.namespace, &item.name));
        let withdraw = body.withdraw.iter().map(|item| ("withdraw", &item.namespace, &item.name));
        for (list, namespace, name) in queues.chain(withdraw) {
            check_name(list, "namespace", namespace, NAMESPACE_LENGTH_MAX)?;
            check_name(list, "name", name, NAME_LENGTH_MAX)?;
        }
        for uid in body.namespace_uids.values() {
            check_name("namespaceUids", "UID", uid, NAMESPACE_LENGTH_MAX)?;
        }

        let by_name: HashMap<&str, &QueueEntry> =
            present.into_iter().map(|entry| (&*entry.name, entry)).collect();
        let by_owner: HashMap<&ObjectRef, &QueueEntry> = by_name
            .values()
            .copied()
            .filter_map(|entry| Some((&entry.owner.as_ref()?.object, entry)))
            .collect();
        let mut declaration = Self { naming, ..Self::default() };
        let leaving: HashSet<ObjectRef> =
            body.withdraw.iter().map(|item| REALM.object(&item.namespace, &item.name)).collect();
        // What is both declared and withdrawn is neither.
        let (mut declared, mut settled) = (HashSet::new(), HashSet::new());
        for item in body.queues {
            let object = REALM.object(&item.namespace, &item.name);
            let stands_twice = if leaving.contains(&object) {
                settled.insert(object.clone());
                Some("the object is in queues and in withdraw")
            } else {
                (!declared.insert(object.clone())).then_some("the object is in queues twice")
            };
            match stands_twice {
                Some(message) => {
                    declaration.refuse(object, ProblemCode::Invalid, message, "each object once")
                }
                None => {
                    let has = by_owner.get(&object).copied();
                    let declarer =
                        body.namespace_uids.get(&item.namespace).map(|uid| Declarer::new(uid, &item.name));
                    declaration.add(&item, object, declarer, has, &by_name);
                }
            }
        }
        for item in body.withdraw {
            let owner = REALM.object(&item.namespace, &item.name);
            if settled.insert(owner.clone()) {
                let deletion = match by_owner.get(&owner) {
                    Some(has) if is_of_former_object(has, &item) => Some(DeletionPolicy::Retain),
                    _ => item.deletion_policy,
                };
                declaration.withdrawals.push(Withdrawal { owner, deletion, revision: item.revision });
            }
        }
        Ok(declaration)
    }

    /// Takes one object up, or says why not. `has` is the queue that it declared before.
    fn add(
        &mut self,
        item: &DeclaredQueue<&RawValue>,
        object: ObjectRef,
        declarer: Option<Declarer>,
        has: Option<&QueueEntry>,
        by_name: &HashMap<&str, &QueueEntry>,
    ) {
        let spec = item.spec.get();
        if spec.len() > SPEC_BYTES_MAX {
            let message = format!("spec has {} bytes", spec.len());
            let allowed = format!("at most {SPEC_BYTES_MAX} bytes");
            return self.refuse(object, ProblemCode::Invalid, &message, &allowed);
        }
        // It was read once as a part of the body; what can still be wrong is how deep it goes.
        let spec = match serde_json::from_str(spec) {
            Ok(spec) => spec,
            Err(error) => {
                let message = format!("spec: {error}");
                return self.refuse(object, ProblemCode::Invalid, &message, "the spec of a Queue");
            }
        };
        let mut queue = match Queue::read_spec(&item.namespace, &item.name, spec) {
            Ok(queue) => queue,
            Err(errors) => return self.refuse_fields(object, ProblemCode::Invalid, &errors),
        };
        let links = match links::read(item, queue.definition()) {
            Ok(links) => links,
            Err((message, allowed)) => return self.refuse(object, ProblemCode::Invalid, message, allowed),
        };
        let stored = declared_name(self.naming, &item.namespace, queue.wire_name(), item.adopt, |name| {
            by_name.get(name).copied()
        });
        if stored != queue.wire_name() {
            let (namespace, name) = (item.namespace.clone(), item.name.clone());
            self.answer.names.push(StoredName { namespace, name, queue_name: stored.clone() });
        }
        let claim = Claim { namespace: &item.namespace, declarer: declarer.as_ref(), adopt: item.adopt };
        let takeover = match claim.takeover(self.naming, by_name.get(&*stored).copied(), queue.definition()) {
            Ok(takeover) => takeover,
            Err(kept) => {
                let message =
                    format!("a program has created queue {stored}, and this spec could drop its messages");
                let allowed = format!("{kept}, until the queue is adopted");
                return self.refuse(object, ProblemCode::Invalid, &message, &allowed);
            }
        };
        queue.set_wire_name(stored);
        let existing = has.map(|entry| Existing { name: entry.name.clone(), kind: entry.attributes.kind });
        let changes = existing.map(|existing| queue.changes(&existing)).unwrap_or_default();
        if !changes.is_empty() {
            return self.refuse_fields(object, ProblemCode::Immutable, &changes);
        }
        self.wanted.push(QueueDeclaration {
            name: queue.wire_name().into(),
            owner: object,
            declarer,
            takeover,
            definition: queue.definition().clone(),
            links,
        });
    }

    /// Each object is declared, withdrawn or told to be wrong, and no two declare under one owner.
    #[cfg(any(test, feature = "fuzzing"))]
    pub(super) fn check(&self) {
        let owners: HashSet<&ObjectRef> = self.wanted.iter().map(|queue| &queue.owner).collect();
        assert_eq!(owners.len(), self.wanted.len(), "an owner declares one queue");
        assert!(self.withdrawals.iter().all(|leaving| !owners.contains(&leaving.owner)), "both at once");
        assert!(self.wanted.iter().all(|queue| !queue.name.is_empty()));
        assert!(self.answer.problems.iter().all(|problem| !problem.message.is_empty()));
    }

    /// Makes the queues what is declared. It must not be cut off in the middle, nor may two run at once.
    pub(super) async fn carry_out(mut self, service: &Service) -> DeclareAnswer {
        let declared = service
            .declarations()
            .declare_queues(REALM, &self.wanted, Leaving::Named(&self.withdrawals))
            .await;
        self.add_outcome(declared);
        if !self.answer.problems.is_empty() {
            service.note_refusal();
        }
        // Every later change gets a higher one.
        self.answer.revision =
            Some(service.queues().all().iter().map(|entry| entry.revision).max().unwrap_or(0));
        self.answer
    }
}

/// The same call on a broker without a node.
#[cfg(any(test, feature = "test-support"))]
pub fn declare_in_memory(
    broker: &mut cmq_declarations::declare::in_memory::InMemory,
    naming: Naming,
    body: &[u8],
) -> DeclareAnswer {
    let present = broker.catalogue.queues().map(AsRef::as_ref);
    let mut declaration = Declaration::read(body, present, naming).expect("the body is a valid request");
    declaration.add_outcome(broker.declare_queues(REALM, &declaration.wanted, &declaration.withdrawals));
    let revision = broker.catalogue.queues().map(|entry| entry.revision).max().unwrap_or(0);
    DeclareAnswer { revision: Some(revision), ..declaration.answer }
}

/// Names are shown in logs and errors, and are those of a cluster.
pub(super) fn check_name(list: &str, field: &str, name: &str, max: usize) -> Result<(), ApiError> {
    let is_plain = |byte: u8| byte.is_ascii_lowercase() || byte.is_ascii_digit() || b"-.".contains(&byte);
    if (1..=max).contains(&name.len()) && name.bytes().all(is_plain) {
        return Ok(());
    }
    let message = format!("{list}: {field} {:?} is not allowed", shortened_to(name, TOLD_CHARS_MAX));
    Err(ApiError::body(message, format!("1 to {max} lower-case letters, digits, - and .")))
}

#[cfg(test)]
mod tests;
