//! One pass over all queues, subscriptions, schedules and quotas of a broker.

use std::collections::{BTreeMap, HashMap, HashSet};
use std::sync::Arc;
use std::time::Duration;

use cmq_admin::problems::{ListedProblem, Subject};
use cmq_cluster::Caller;
use cmq_cluster::replica::{BlockedGroups, QueueReading};
use cmq_cluster::types::ServiceError;
use cmq_cluster::walk::CALL_LOOKS_MAX;
use cmq_engine::attributes::{QueueAttributes, QueueId, QueueKind};
use cmq_engine::catalogue::TrashCause;
use cmq_engine::ledger::Removals;
use cmq_replication::figures::SURVEY_QUEUES;
use cmq_replication::runtime::browse::STEP_LOOKS_MAX;
use cmq_topics::{Topic, Topics};
use cmq_triage::is_stuck;
use tokio::sync::Mutex;
use tokio::task::coop::consume_budget;
use tokio::time::Instant;

use super::quotas::Refusals;
use super::rules::{Deleted, Findings};
use crate::MonitorCore;

/// How long a survey of many queues is shared, so that its cost does not grow with the number of consoles.
const REUSED_FOR: Duration = Duration::from_secs(5);
/// The groups that are examined in each shard of a FIFO queue, however many queues there are.
const GROUPS_EXAMINED_MIN: usize = 8;

/// Takes the surveys of a broker. It is locked during one, so that callers do not add up to more load on the driver.
#[derive(Debug, Default)]
pub struct Surveyor(Mutex<(Option<Arc<Survey>>, Refusals)>);

impl Surveyor {
    /// The latest survey if it may be reused, or else a new one.
    pub async fn survey(&self, core: &MonitorCore) -> Result<Arc<Survey>, ServiceError> {
        let (latest, refusals) = &mut *self.0.lock().await;
        if let Some(survey) = latest.as_ref().filter(|survey| survey.is_reusable()) {
            return Ok(survey.clone());
        }
        Ok(latest.insert(Arc::new(Survey::take(core, refusals).await?)).clone())
    }
}

/// A queue, a FIFO topic, or a subscription with its parked copies.
#[derive(Debug)]
pub(super) struct Holder {
    pub(super) id: QueueId,
    pub(super) subject: Subject,
    pub(super) removals: Removals,
    /// The whole retention if it is empty.
    pub(super) time_to_expiry_ms: u64,
    pub(super) blocked_messages: u64,
}

impl Holder {
    fn new(
        id: QueueId,
        subject: Subject,
        attributes: &QueueAttributes,
        parts: &[QueueReading],
        now_ms: u64,
    ) -> Self {
        let expires_ms = parts.iter().filter_map(|part| Some(part.expiry?.at_ms)).min();
        let retention_ms = u64::from(attributes.settings.retention_seconds) * 1_000;
        Self {
            id,
            subject,
            removals: parts.iter().fold(Removals::default(), |sum, part| sum.plus(&part.removals)),
            time_to_expiry_ms: expires_ms.map_or(retention_ms, |at_ms| at_ms.saturating_sub(now_ms)),
            blocked_messages: 0,
        }
    }
}

/// The problems and removals that one pass found.
#[derive(Debug)]
pub struct Survey {
    taken: Instant,
    /// Sorted by kind, and within a kind the worst first.
    problems: Vec<ListedProblem>,
    holders: Vec<Holder>,
    deleted: BTreeMap<QueueId, Deleted>,
    removals: Removals,
}

impl Survey {
    async fn take(core: &MonitorCore, refusals: &mut Refusals) -> Result<Self, ServiceError> {
        let mut findings = Findings::new(core.cluster.clock().0);
        let mut holders = survey_queues(core, &mut findings).await?;
        holders.extend(survey_topics(core, &mut findings).await?);
        for queue in core.queues.all_schedules().await? {
            consume_budget().await;
            findings.check_schedules(&queue);
        }
        let (deleted, removals) = survey_deleted(core).await?;
        findings.check_deleted(deleted.values());
        survey_refusals(core, &mut findings);
        let (quotas, now_ms) = (core.queues.quotas.stats(), findings.now_ms());
        refusals.refusing(&quotas, now_ms).into_iter().for_each(|quota| findings.add_quota(quota));
        Ok(Self { taken: Instant::now(), problems: findings.into_sorted(), holders, deleted, removals })
    }

    /// A survey of few queues takes a few short queries of the driver, so each caller gets a new one.
    pub fn is_reusable(&self) -> bool {
        self.holders.len() > SURVEY_QUEUES && self.taken.elapsed() < REUSED_FOR
    }

    pub(super) fn problems(&self) -> &[ListedProblem] {
        &self.problems
    }

    pub(super) fn holders(&self) -> &[Holder] {
        &self.holders
    }

    pub(super) fn deleted(&self) -> &BTreeMap<QueueId, Deleted> {
        &self.deleted
    }

    /// Of all queues, deleted ones included.
    pub(super) fn removals(&self) -> &Removals {
        &self.removals
    }
}

async fn survey_queues(core: &MonitorCore, findings: &mut Findings) -> Result<Vec<Holder>, ServiceError> {
    let (queues, now_ms) = (core.cluster.directory.all(), findings.now_ms());
    let readings = readings(core, &Vec::from_iter(queues.iter().map(|queue| queue.id))).await?;
    let busy_fifo = queues.iter().filter(|queue| {
        let counts = &readings[&queue.id].counts;
        queue.attributes.kind != QueueKind::Standard && counts.active + counts.in_flight > 0
    });
    let busy_fifo = Vec::from_iter(busy_fifo.map(|queue| queue.id));
    let groups = blocked_groups(core, &busy_fifo, now_ms).await?;
    let targets = queues.iter().filter_map(|queue| Some(queue.attributes.dead_letter?.queue));
    let dead_letter_queues: HashSet<_> =
        targets.chain(core.topics.subscription_dead_letter_queues()).collect();

    let mut holders = Vec::with_capacity(queues.len());
    for queue in &queues {
        consume_budget().await;
        let subject = Subject::queue(queue.namespace(), &queue.name);
        let (reading, groups) = (readings[&queue.id], groups.get(&queue.id).copied().unwrap_or_default());
        findings.check_queue(
            &subject,
            &queue.attributes,
            &reading,
            groups,
            dead_letter_queues.contains(&queue.id),
        );
        findings.check_intake(&subject, &queue.attributes, &reading.counts);
        findings.add_false_claims(&subject, core.queues.protections().false_claims_of_queue(&queue.labels));
        if let Some(source) = core.queues.source_status(queue) {
            findings.check_source(&subject, &source);
        }
        if queue.is_retained() {
            findings.add_retained(&Subject::queue(queue.tenant(), &queue.name), &reading);
        }
        let holder = Holder::new(queue.id, subject, &queue.attributes_in_force(), &[reading], now_ms);
        holders.push(Holder { blocked_messages: groups.blocked_messages, ..holder });
    }
    Ok(holders)
}

async fn survey_topics(core: &MonitorCore, findings: &mut Findings) -> Result<Vec<Holder>, ServiceError> {
    let (subscriptions, now_ms) = (core.topics.subscription_overviews().await?, findings.now_ms());
    let mut topics = core.topics.index.topics();
    findings.check_catalogue(core.cluster.directory.queue_count(), topics.len(), subscriptions.len());
    for topic in &topics {
        consume_budget().await;
        let subject = subject_of_topic(topic);
        if topic.is_leaving() {
            findings.add_closed_topic(&subject);
        }
        findings.add_false_claims(&subject, core.queues.protections().false_claims_of_topic(&topic.labels));
    }
    topics.retain(|topic| topic.settings.fifo.is_some());
    let mut hidden = Vec::from_iter(topics.iter().map(|topic| topic.id));
    hidden.extend(subscriptions.iter().flat_map(|one| one.queues()));
    let readings = readings(core, &hidden).await?;

    let mut holders = Vec::new();
    for topic in &topics {
        consume_budget().await;
        let (subject, parts) = (subject_of_topic(topic), [readings[&topic.id]]);
        findings.check_retention(&subject, &parts, "Repair the subscription that holds up the topic.");
        holders.push(Holder::new(topic.id, subject, &topic.entry().attributes, &parts, now_ms));
    }
    for one in &subscriptions {
        consume_budget().await;
        let (status, parts) = (&one.status, Vec::from_iter(one.queues().map(|queue| readings[&queue])));
        let mut subject = Subject::topic(status.tenant.as_deref(), &status.topic, Some(&status.name));
        subject.alias.clone_from(&status.alias);
        findings.check_subscription(&subject, status, &parts);
        findings.check_missed(&subject, status, one.suspension_reported_ms);
        holders.push(Holder::new(one.outbox.id, subject, &one.outbox.attributes, &parts, now_ms));
    }
    findings.check_pushes(subscriptions.iter().map(|one| &one.status));
    Ok(holders)
}

fn subject_of_topic(topic: &Topic) -> Subject {
    Subject::topic(topic.entry().namespace(), &topic.name, None)
}

/// It leaves out deleted queues, and the hidden ones of subscriptions, whose status tells of their failures.
fn survey_refusals(core: &MonitorCore, findings: &mut Findings) {
    let subject_of_place = |id| match core.topics.index.topic_by_id(id) {
        Some(topic) => Some(subject_of_topic(&topic)),
        None => {
            core.cluster.directory.find_id(id).map(|queue| Subject::queue(queue.namespace(), &queue.name))
        }
    };
    for (limit, at_ms) in core.cluster.refusals.at(findings.now_ms()) {
        if let Some(subject) = limit.place().map_or_else(|| Some(Subject::default()), subject_of_place) {
            findings.add_refusal(&subject, limit, at_ms);
        }
    }
}

async fn survey_deleted(core: &MonitorCore) -> Result<(BTreeMap<QueueId, Deleted>, Removals), ServiceError> {
    let (all, removals) = core.cluster.replica.deleted_queues().await?;
    let trash = core
        .cluster
        .replica
        .trash(|it| it.cause == TrashCause::Deleted && all.contains_key(&it.queue.id))
        .await?;
    let kept: HashSet<_> = trash.iter().filter(|it| it.messages > 0).map(|it| it.entry.queue.id).collect();
    let owner = Caller::owner(core.cluster.directory.clone());
    let alias_of = Topics::new(&core.topics, &owner).former_aliases();
    let deleted = all.into_iter().map(|(id, queue)| {
        let (name, tenant) = queue.known_as.unwrap_or_else(|| (format!("#{}", id.0), None));
        let mut subject = subject_of(&name, tenant.as_deref());
        let names = subject.topic.as_ref().zip(subject.subscription.as_ref());
        subject.alias = names.and_then(|(topic, name)| alias_of(topic, name));
        (
            id,
            Deleted {
                subject,
                is_archive: name.starts_with("archive:"),
                messages: queue.messages,
                at_ms: queue.at_ms,
                can_be_undone: kept.contains(&id),
            },
        )
    });
    Ok((deleted.collect(), removals))
}

/// A hidden queue is stored as `ROLE:TOPIC` or `ROLE:TOPIC:SUBSCRIPTION`. No other queue has a colon in its name.
fn subject_of(stored_name: &str, tenant: Option<&str>) -> Subject {
    let mut parts = stored_name.splitn(3, ':').skip(1);
    match parts.next() {
        Some(topic) => Subject::topic(tenant, topic, parts.next()),
        None => Subject::queue(tenant, stored_name),
    }
}

async fn readings(
    core: &MonitorCore,
    queues: &[QueueId],
) -> Result<HashMap<QueueId, QueueReading>, ServiceError> {
    Ok(queues.iter().copied().zip(core.cluster.replica.readings(queues).await?).collect())
}

/// The queues share one budget of groups. Each spends its part on its oldest groups, which is where stuck ones end up.
async fn blocked_groups(
    core: &MonitorCore,
    queues: &[QueueId],
    now_ms: u64,
) -> Result<HashMap<QueueId, BlockedGroups>, ServiceError> {
    let shards = usize::from(core.cluster.directory.shards().max(1));
    let examined = (CALL_LOOKS_MAX / (queues.len().max(1) * shards))
        .min(STEP_LOOKS_MAX / shards)
        .max(GROUPS_EXAMINED_MIN);
    let groups =
        core.cluster.replica.blocked_groups(queues, examined, move |it| is_stuck(it, now_ms)).await?;
    Ok(queues.iter().copied().zip(groups).collect())
}
