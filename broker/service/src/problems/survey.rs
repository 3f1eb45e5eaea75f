//! One pass over all queues, subscriptions, schedules and quotas of a broker.

use std::collections::{BTreeMap, HashSet};
use std::sync::PoisonError;
use std::time::Duration;

use cmq_admin::problems::{ListedProblem, Subject};
use cmq_engine::attributes::{QueueAttributes, QueueId, QueueKind};
use cmq_engine::ledger::Removals;
use cmq_replication::figures::SURVEY_QUEUES;
use tokio::task::coop::consume_budget;
use tokio::time::Instant;

use super::readings::{self, Deleted, Reading};
use super::rules::Findings;
use crate::Core;
use crate::types::ServiceError;

/// How long a survey of many queues is shared, so that its cost does not grow with the number of consoles.
const REUSED_FOR: Duration = Duration::from_secs(5);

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
        parts: &[Reading],
        now_ms: u64,
    ) -> Self {
        let expires_ms = parts.iter().filter_map(|part| Some(part.expiry?.at_ms)).min();
        let retention_ms = u64::from(attributes.retention_seconds) * 1_000;
        Self {
            id,
            subject,
            removals: parts.iter().fold(Removals::default(), |sum, part| sum.plus(&part.removals)),
            time_to_expiry_ms: expires_ms.map_or(retention_ms, |at_ms| at_ms.saturating_sub(now_ms)),
            blocked_messages: 0,
        }
    }
}

#[derive(Debug)]
pub(super) struct Survey {
    taken: Instant,
    /// Sorted by kind, and within a kind the worst first.
    problems: Vec<ListedProblem>,
    holders: Vec<Holder>,
    deleted: BTreeMap<QueueId, Deleted>,
    removals: Removals,
}

impl Survey {
    pub(super) async fn take(core: &Core) -> Result<Self, ServiceError> {
        let mut findings = Findings::new(core.clock().0);
        let mut holders = survey_queues(core, &mut findings).await?;
        holders.extend(survey_topics(core, &mut findings).await?);
        for queue in core.all_schedules().await? {
            consume_budget().await;
            findings.check_schedules(&queue);
        }
        let query = core.node.query(|driver| (readings::deleted(driver), readings::all_removals(driver)));
        let (mut deleted, removals) = query.await?;
        let alias_of = core.directory.former_aliases();
        for Deleted { subject, .. } in deleted.values_mut() {
            let names = subject.topic.as_ref().zip(subject.subscription.as_ref());
            subject.alias = names.and_then(|(topic, name)| alias_of(topic, name));
        }
        findings.check_deleted(deleted.values());
        let (quotas, now_ms) = (core.quotas.stats(), findings.now_ms());
        let mut refusals = core.problems.refusals.lock().unwrap_or_else(PoisonError::into_inner);
        refusals.refusing(&quotas, now_ms).into_iter().for_each(|quota| findings.add_quota(quota));
        Ok(Self { taken: Instant::now(), problems: findings.into_sorted(), holders, deleted, removals })
    }

    /// A survey of few queues takes a few short queries of the driver, so each caller gets a new one.
    pub(super) fn is_reusable(&self) -> bool {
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

async fn survey_queues(core: &Core, findings: &mut Findings) -> Result<Vec<Holder>, ServiceError> {
    let (queues, now_ms) = (core.directory.all(), findings.now_ms());
    let readings = readings::of_queues(core, &Vec::from_iter(queues.iter().map(|queue| queue.id))).await?;
    let busy_fifo = queues.iter().filter(|queue| {
        let counts = &readings[&queue.id].counts;
        queue.attributes.kind != QueueKind::Standard && counts.active + counts.in_flight > 0
    });
    let busy_fifo = Vec::from_iter(busy_fifo.map(|queue| queue.id));
    let groups = readings::of_groups(core, &busy_fifo, now_ms).await?;
    let targets = queues.iter().filter_map(|queue| Some(queue.attributes.dead_letter?.queue));
    let dead_letter_queues: HashSet<_> = targets.chain(core.subscription_dead_letter_queues()).collect();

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
        let holder = Holder::new(queue.id, subject, &queue.attributes_in_force(), &[reading], now_ms);
        holders.push(Holder { blocked_messages: groups.blocked_messages, ..holder });
    }
    Ok(holders)
}

async fn survey_topics(core: &Core, findings: &mut Findings) -> Result<Vec<Holder>, ServiceError> {
    let (subscriptions, now_ms) = (core.subscription_overviews().await?, findings.now_ms());
    let mut topics = core.directory.topics().topics();
    topics.retain(|topic| topic.settings.fifo.is_some());
    let mut hidden = Vec::from_iter(topics.iter().map(|topic| topic.id));
    hidden.extend(subscriptions.iter().flat_map(|one| one.queues()));
    let readings = readings::of_queues(core, &hidden).await?;

    let mut holders = Vec::new();
    for topic in &topics {
        consume_budget().await;
        let (subject, parts) =
            (Subject::topic(topic.entry().namespace(), &topic.name, None), [readings[&topic.id]]);
        findings.check_retention(&subject, &parts, "Repair the subscription that holds up the topic.");
        holders.push(Holder::new(topic.id, subject, &topic.entry().attributes, &parts, now_ms));
    }
    for one in &subscriptions {
        consume_budget().await;
        let (status, parts) = (&one.status, Vec::from_iter(one.queues().map(|queue| readings[&queue])));
        let mut subject = Subject::topic(status.tenant.as_deref(), &status.row.topic, Some(&status.row.name));
        subject.alias.clone_from(&status.alias);
        findings.check_subscription(&subject, status, &parts);
        findings.check_missed(&subject, status, one.suspension_reported_ms);
        holders.push(Holder::new(one.outbox.id, subject, &one.outbox.attributes, &parts, now_ms));
    }
    findings.check_pushes(subscriptions.iter().map(|one| &one.status));
    Ok(holders)
}
