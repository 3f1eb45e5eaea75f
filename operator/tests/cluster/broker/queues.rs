//! The queues of one cluster, on the broker's own validation, planner and catalogue.

use std::collections::{BTreeMap, HashMap};

use cmq_admin::moving::{DRAIN_KEY_PREFIX, Source};
use cmq_admin::names::Naming;
use cmq_admin::problems::{ListedProblem, ProblemKind, ProblemList, Subject};
use cmq_admin::{
    DeclareAnswer, DeclaredBy, GrantsRequest, HandoverRequest, MessageCounts, QUEUES_PAGE_MAX, QueueKind,
    QueueSummary, Realm, SourceCounts, SourceState, SourceStatus, Withdrawal,
};
use cmq_api::admin::testing::declare_in_memory;
use cmq_cluster::{moving, view};
use cmq_declarations::declare::in_memory::InMemory;
use cmq_declarations::grants;
use cmq_declarations::handover::queue_command;
use cmq_engine::attributes::{self, DEAD_LETTER_SOURCES_MAX, DeadLetterRule, QueueAttributes};
use cmq_engine::catalogue::{CatalogueCommand, Declarer, DeletionPolicy, Labels, Owner, PutMode, QueueEntry};
use cmq_operator::admin::{QueueDetails, QueueList};

#[derive(Clone, Default)]
pub(super) struct Queues(pub(super) InMemory);

/// What scenarios compare of a queue. Ids and revisions are left out, because faults change them.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct Queue {
    pub(super) owner: Option<Owner>,
    /// Without the dead-letter policy.
    pub(crate) attributes: QueueAttributes,
    /// Name on the wire of its dead-letter queue.
    pub(crate) dead_letter: Option<String>,
    dead_letter_rule: Option<DeadLetterRule>,
    /// These hold the grants.
    pub(crate) labels: Labels,
    pub(crate) messages: u64,
}

impl Queue {
    pub(crate) fn is_declared_by(&self, namespace: &str, name: &str) -> bool {
        self.owner
            .as_ref()
            .is_some_and(|owner| (&*owner.object.namespace, &*owner.object.name) == (namespace, name))
    }
}

/// The labels of a queue without what differs from run to run: UIDs and drain keys.
fn without_chance(entry: &QueueEntry) -> Labels {
    let labels = &entry.labels;
    let key =
        labels.source_key().map(|key| if key.contains(DRAIN_KEY_PREFIX) { DRAIN_KEY_PREFIX } else { key });
    labels
        .with_declarer(labels.declarer().map(|it| Declarer::new("", &it.name)).as_ref())
        .with_source(labels.source(), key)
        .with_drain_key(moving::drain_target(entry))
}

impl Queues {
    /// `POST /api/v1/declare`. `lost` gets the queues that went with messages although they were not declared with `Delete`.
    pub(super) fn declare(
        &mut self,
        request: &impl serde::Serialize,
        naming: Naming,
        lost: &mut Vec<String>,
    ) -> DeclareAnswer {
        let withdrawals: Vec<Withdrawal> =
            serde_json::from_value(serde_json::json!(request)["withdraw"].take()).unwrap();
        let is_explicit = withdrawals.iter().all(|it| it.revision.is_some() && it.deletion_policy.is_some());
        assert!(is_explicit, "the operator names revision and policy of each withdrawal");
        let with_messages =
            Vec::from_iter(self.0.catalogue.queues().filter(|queue| self.0.count(queue) > 0).cloned());
        let response = declare_in_memory(&mut self.0, naming, &serde_json::to_vec(request).unwrap());
        for queue in with_messages.iter().filter(|queue| !self.0.catalogue.has(queue.id)) {
            if queue.owner.as_ref().is_none_or(|owner| owner.deletion != DeletionPolicy::Delete) {
                lost.push(format!("queue {} with {} messages", queue.name, self.0.count(queue)));
            }
        }
        response
    }

    /// `POST /api/v1/declare/grants`.
    pub(super) fn set_grants(&mut self, request: &GrantsRequest) -> bool {
        let command = grants::queue_command(&Vec::from_iter(self.0.catalogue.queues().cloned()), request);
        command.inspect(|command| self.0.apply(command).unwrap()).is_some()
    }

    /// `POST /api/v1/handover`.
    pub(super) fn hand_over(&mut self, request: &HandoverRequest) -> bool {
        let command = queue_command(&Vec::from_iter(self.0.catalogue.queues().cloned()), request).unwrap();
        command.inspect(|command| self.0.apply(command).unwrap()).is_some()
    }

    /// Creates a queue as a client does, in the place of a declared one of that name.
    pub(super) fn create(&mut self, name: &str, messages: u64) {
        if let Some(owner) = self.0.find(name).and_then(|queue| queue.owner.clone()) {
            let owner = Owner { deletion: DeletionPolicy::Delete, ..owner };
            let delete = CatalogueCommand::Withdraw { name: name.into(), owner, revision: u64::MAX };
            self.0.apply(&delete).unwrap();
        }
        let command = CatalogueCommand::Put {
            name: name.into(),
            mode: PutMode::Create,
            attributes: QueueAttributes::default(),
            labels: Labels::default(),
            dead_letter_queue: None,
            sources_max: DEAD_LETTER_SOURCES_MAX,
            owner: None,
            recreate_wait_ms: 0,
        };
        self.0.apply(&command).unwrap();
        self.set_messages(name, messages);
    }

    /// Does nothing if there is no such queue.
    pub(super) fn set_messages(&mut self, name: &str, messages: u64) {
        let id = self.0.find(name).map(|queue| queue.id);
        self.0.messages.extend(id.map(|id| (id, messages)));
    }

    /// All queues, by their names on the wire.
    pub(super) fn all(&self) -> BTreeMap<String, Queue> {
        let names: HashMap<_, _> = self.0.catalogue.queues().map(|queue| (queue.id, &queue.name)).collect();
        let view = |entry: &QueueEntry| Queue {
            owner: entry.owner.clone(),
            attributes: QueueAttributes { dead_letter: None, ..entry.attributes.clone() },
            dead_letter: entry.attributes.dead_letter.map(|policy| names[&policy.queue].to_string()),
            dead_letter_rule: entry.attributes.dead_letter.map(|policy| policy.rule),
            labels: without_chance(entry),
            messages: self.0.count(entry),
        };
        self.0.catalogue.queues().map(|entry| (entry.name.to_string(), view(entry))).collect()
    }

    /// `GET /api/v1/queues/NAME`, as far as the operator reads it.
    pub(super) fn stock(&self, name: &str) -> Option<QueueDetails> {
        let queue = self.0.find(name)?;
        Some(QueueDetails {
            name: name.into(),
            declared_by: queue.owner.as_ref().map(|owner| view::declared_by(&owner.object)),
            former_declarer: view::former_declarer(queue),
            attributes: view::attributes(&queue.attributes),
            dead_letter: queue.attributes.dead_letter.map(|policy| view::dead_letter(policy.rule, None)),
            counts: MessageCounts { ready: self.0.count(queue), ..MessageCounts::default() },
            ..QueueDetails::default()
        })
    }

    /// What pullers find at the sources, by the names of their queues.
    pub(super) fn sources(&self, everywhere: &[&Self]) -> BTreeMap<String, SourceStatus> {
        let with_source = self.0.catalogue.queues().filter(|queue| queue.labels.has_source());
        with_source
            .filter_map(|queue| Some((queue.name.to_string(), Self::pull(queue, everywhere)?)))
            .collect()
    }

    /// A puller reaches only a queue that has its key, and moves nothing.
    fn pull(queue: &QueueEntry, everywhere: &[&Self]) -> Option<SourceStatus> {
        let source = moving::source(queue)?;
        let ready = everywhere.iter().find_map(|queues| queues.offered_to(&source));
        let state = match ready {
            None => SourceState::Failing,
            Some(0) => SourceState::Drained,
            Some(_) => SourceState::Moving,
        };
        let counts = ready.map(|ready| SourceCounts { ready, ..SourceCounts::default() });
        Some(SourceStatus { url: source.url, state, counts, ..SourceStatus::default() })
    }

    fn offered_to(&self, source: &Source) -> Option<u64> {
        let (queue, key) = (self.0.find(source.url.rsplit('/').next()?)?, source.key.as_ref()?);
        queue.labels.drain_key()?.starts_with(&key.id).then(|| self.0.count(queue))
    }

    /// `GET /api/v1/problems`, as far as the operator reads it.
    pub(super) fn problems(&self) -> ProblemList {
        let retained = self.0.catalogue.queues().filter(|queue| queue.is_retained());
        let subjects = retained.map(|queue| Subject::queue(queue.tenant(), &queue.name));
        let problems = Vec::from_iter(
            subjects.map(|it| ListedProblem::new(ProblemKind::Retained, it, String::new(), "")),
        );
        ProblemList::new(&Vec::from_iter(&problems), 5)
    }

    /// `GET /api/v1/queues`.
    pub(super) fn page(&self, cursor: Option<&str>) -> QueueList {
        let by = |Owner { object, .. }| DeclaredBy {
            realm: Realm::Cluster,
            namespace: object.namespace.into(),
            name: object.name.into(),
        };
        let row = |queue: &QueueEntry| QueueSummary {
            name: queue.name.to_string(),
            kind: if queue.attributes.kind == attributes::QueueKind::Standard {
                QueueKind::Standard
            } else {
                QueueKind::Fifo
            },
            declared_by: queue.owner.clone().map(by),
            counts: MessageCounts { ready: self.0.count(queue), ..MessageCounts::default() },
            ..QueueSummary::default()
        };
        let mut rest = self.0.catalogue.queues().filter(|queue| Some(&*queue.name) > cursor);
        let queues = Vec::from_iter(rest.by_ref().take(QUEUES_PAGE_MAX).map(|queue| row(queue)));
        let cursor = rest.next().and(queues.last()).map(|row| row.name.clone());
        QueueList { queues, cursor, at_ms: 0 }
    }
}
