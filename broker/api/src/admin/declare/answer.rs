//! What a declare call answers: what was done, what was not, and how far the queues are that were to go.

use std::collections::HashMap;

use cmq_admin::{Change, ChangedQueue, Problem, ProblemCode, WaitReason, Withdrawn, WithdrawnState};
use cmq_cluster::types::{Class, ServiceError};
use cmq_declarations::declare::{self, Declared, QueueDeclaration, State};
use cmq_engine::attributes::DEAD_LETTER_SOURCES_MAX;
use cmq_engine::catalogue::ObjectRef;
use cmq_manifests::field::FieldError;

use super::Declaration;
use crate::admin::frame::shortened_to;

/// Wrong fields of one object that an answer names.
const FIELDS_TOLD_MAX: usize = 8;
/// Characters that an answer says of one object's problem, and as many of what is allowed.
pub(super) const TOLD_CHARS_MAX: usize = 600;

impl Declaration {
    /// An object is not taken. Its name on the wire may be what is wrong.
    pub(super) fn refuse(&mut self, object: ObjectRef, code: ProblemCode, message: &str, allowed: &str) {
        self.answer.problems.push(Problem {
            namespace: object.namespace.into(),
            name: object.name.into(),
            queue_name: None,
            code,
            message: shortened_to(message, TOLD_CHARS_MAX),
            allowed: Some(shortened_to(allowed, TOLD_CHARS_MAX)),
        });
    }

    /// An object is not taken for what its fields say.
    pub(super) fn refuse_fields(&mut self, object: ObjectRef, code: ProblemCode, errors: &[FieldError]) {
        let told = || errors.iter().take(FIELDS_TOLD_MAX);
        let each = |say: fn(&FieldError) -> String| told().map(say).collect::<Vec<_>>().join("; ");
        let mut message = each(|error| format!("{}: {}", error.path, error.problem));
        if errors.len() > FIELDS_TOLD_MAX {
            message = format!("{message}; and {} more", errors.len() - FIELDS_TOLD_MAX);
        }
        let allowed = match errors {
            [error] => error.allowed.clone(),
            _ => each(|error| format!("{}: {}", error.path, error.allowed)),
        };
        self.refuse(object, code, &message, &allowed);
    }

    /// What became of the objects that were taken.
    pub(super) fn add_outcome(&mut self, declared: Declared) {
        let Declared { changes, problems, withdrawn } = declared;
        let target = |queue: &QueueDeclaration| Some((queue.owner.clone(), queue.dead_letter_owner()?.name));
        let targets: HashMap<ObjectRef, Box<str>> = self.wanted.iter().filter_map(target).collect();
        self.answer.changed = changes.into_iter().map(changed).collect();
        let problems = problems.into_iter().map(|it| problem(targets.get(&it.owner).map(|name| &**name), it));
        self.answer.problems.extend(problems);
        self.answer.withdrawn = withdrawn.into_iter().map(gone).collect();
    }
}

fn changed(changed: declare::Changed) -> ChangedQueue {
    ChangedQueue {
        namespace: changed.owner.namespace.into(),
        name: changed.owner.name.into(),
        queue_name: changed.queue.into(),
        change: match changed.change {
            declare::Change::Created => Change::Created,
            declare::Change::Updated => Change::Updated,
            declare::Change::Adopted => Change::Adopted,
        },
    }
}

fn gone(withdrawn: declare::Withdrawn) -> Withdrawn {
    let (state, messages, reason) = match withdrawn.state {
        State::Gone => (WithdrawnState::Gone, 0, None),
        State::Kept => (WithdrawnState::Kept, 0, None),
        State::NotEmpty { messages } => (WithdrawnState::Waiting, messages, Some(WaitReason::NotEmpty)),
        State::InUse { messages } => (WithdrawnState::Waiting, messages, Some(WaitReason::InUse)),
    };
    Withdrawn {
        namespace: withdrawn.owner.namespace.into(),
        name: withdrawn.owner.name.into(),
        queue_name: withdrawn.queue.map(Into::into),
        state,
        messages,
        reason,
    }
}

/// The one table from refusals of the service to codes of this call. `dead_letter_queue` is the object that the one of the problem
/// names as its dead-letter queue.
pub(crate) fn problem(dead_letter_queue: Option<&str>, problem: declare::Problem) -> Problem {
    use ProblemCode as P;
    use ServiceError as E;
    let (code, allowed) = match &problem.error {
        E::Declared(..) => {
            (P::NameTaken, Some("a name that no other object declares, also in another case".into()))
        }
        E::QueueExists(name) if *name == *problem.queue => (
            P::Exists,
            Some("a name that is free, or adopt: true, which makes the queue this object's".into()),
        ),
        E::QueueExists(_) => (P::Exists, Some("a name that differs in more than case".into())),
        E::DeadLetterQueueMissing(_) => {
            let allowed = format!(
                "metadata.name of a Queue of namespace {} that is declared, in this call or before",
                problem.owner.namespace
            );
            (P::DeadLetterMissing, Some(allowed))
        }
        E::DeadLetterNesting(_) => {
            (P::DeadLetterChain, Some("a chain that ends in a queue without deadLetter".into()))
        }
        E::DeadLetterTooManySources(_) => (
            P::DeadLetterSources,
            Some(format!("at most {DEAD_LETTER_SOURCES_MAX} sources of one dead-letter queue")),
        ),
        E::DeadLetterKind(_) => (
            P::DeadLetterType,
            Some("a FIFO queue for a FIFO queue, a standard queue for a standard queue".into()),
        ),
        E::KindIsFixed(_) => (P::Immutable, Some("fifo as it was when the queue was created".into())),
        E::RecreatedTooSoon(_) => (P::Wait, None),
        E::EngineWaits(_) => (P::EngineWaits, None),
        E::TooManyQueues(_) | E::QueueMemoryFull(_) => (P::TooManyQueues, None),
        E::Quota(_) => (P::QuotaExceeded, None),
        E::RewindAboveRetention(_) | E::RewindFifo(_) | E::TimeToLiveNotBelowRetention(_) => {
            (P::Invalid, None)
        }
        E::QueueChanged(_) => (P::Busy, None),
        other => match other.class() {
            Class::Exists => (P::Exists, None),
            Class::OverLimit => (P::QuotaExceeded, None),
            Class::Throttled | Class::Unavailable | Class::Unknown => (P::Busy, None),
            Class::Missing | Class::Invalid | Class::Denied | Class::Conflict | Class::Internal => {
                (P::Internal, None)
            }
        },
    };
    let message = match (&problem.error, dead_letter_queue) {
        (E::DeadLetterQueueMissing(_), Some(name)) => {
            format!("spec.deadLetter.queueRef.name: {name:?} is not declared")
        }
        (error, _) => error.to_string(),
    };
    Problem {
        namespace: problem.owner.namespace.into(),
        name: problem.owner.name.into(),
        queue_name: Some(problem.queue.into()),
        code,
        message,
        allowed,
    }
}

#[cfg(test)]
mod tests {
    use cmq_engine::catalogue::Realm;

    use super::*;

    #[test]
    fn every_refusal_has_a_code() {
        use ProblemCode as P;
        use ServiceError as E;
        let name = || "orders".to_owned();
        for (error, code) in [
            (E::Declared(name(), "Queue a/b (manifests)".into()), P::NameTaken),
            (E::QueueExists(name()), P::Exists),
            (E::DeadLetterQueueMissing(name()), P::DeadLetterMissing),
            (E::DeadLetterNesting(name()), P::DeadLetterChain),
            (E::DeadLetterTooManySources(name()), P::DeadLetterSources),
            (E::DeadLetterKind(name()), P::DeadLetterType),
            (E::KindIsFixed(name()), P::Immutable),
            (E::RecreatedTooSoon(name()), P::Wait),
            (E::EngineWaits("receivesPerSecond"), P::EngineWaits),
            (E::TooManyQueues(10_000), P::TooManyQueues),
            (E::RewindAboveRetention(name()), P::Invalid),
            (E::Busy("x"), P::Busy),
            (E::DiskFull, P::Busy),
            (E::Unknown, P::Busy),
            (E::Stopping, P::Busy),
            (E::Internal("x".into()), P::Internal),
        ] {
            let (message, owner) = (error.to_string(), Realm::Cluster.object("shop", "orders"));
            let row = problem(None, declare::Problem { queue: "orders".into(), owner, error });
            assert_eq!((row.code, row.message), (code, message));
        }
    }
}
