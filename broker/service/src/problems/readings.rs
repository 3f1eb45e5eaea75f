//! What a survey reads on the driver's thread. Each query is short, and the driver serves requests between two of them.

use std::collections::{BTreeMap, HashMap};

use cmq_admin::problems::Subject;
use cmq_engine::attributes::QueueId;
use cmq_engine::browse::Blockage;
use cmq_engine::catalogue::TrashCause;
use cmq_engine::ledger::{Expiry, Removals};
use cmq_engine::shard::Counts;
use cmq_engine::version::LEDGER_SINCE;
use cmq_replication::browse::STEP_LOOKS_MAX;
use cmq_replication::driver::Driver;
use cmq_replication::figures::SURVEY_QUEUES;
use cmq_replication::runtime::Token;

use crate::Core;
use crate::operator::{CALL_LOOKS_MAX, is_stuck};
use crate::trash::Held;
use crate::types::ServiceError;

/// The groups that are examined in each shard of a FIFO queue, however many queues there are.
const GROUPS_EXAMINED_MIN: usize = 8;

/// One queue, hidden or not, summed over all shards.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Reading {
    pub(super) counts: Counts,
    pub(super) removals: Removals,
    /// What has expired since this broker started, on shards that have no ledgers yet.
    pub(super) expired_uncounted: u64,
    /// Of the message that expires first.
    pub(super) expiry: Option<Expiry>,
}

/// The message groups of a FIFO queue that wait for one message.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Groups {
    pub(super) stuck: u64,
    pub(super) blocked_messages: u64,
    /// Whether only the groups with the oldest messages were examined.
    pub(super) is_partial: bool,
}

/// A queue, topic or subscription that held messages when it was deleted.
#[derive(Clone, Debug)]
pub(super) struct Deleted {
    pub(super) subject: Subject,
    pub(super) messages: u64,
    pub(super) at_ms: u64,
    /// Whether the trash still has some of the messages.
    pub(super) can_be_undone: bool,
}

pub(super) async fn of_queues(
    core: &Core,
    queues: &[QueueId],
) -> Result<HashMap<QueueId, Reading>, ServiceError> {
    paged(core, queues, SURVEY_QUEUES, |driver, queue| Reading {
        counts: driver.counts(queue),
        removals: removals(driver, queue),
        expired_uncounted: expired_uncounted(driver, queue),
        expiry: driver.shard_machines().filter_map(|shard| shard.expiry(queue)).min_by_key(|it| it.at_ms),
    })
    .await
}

/// The queues share one budget of groups. Each spends its part on its oldest groups, which is where stuck ones end up.
pub(super) async fn of_groups(
    core: &Core,
    queues: &[QueueId],
    now_ms: u64,
) -> Result<HashMap<QueueId, Groups>, ServiceError> {
    let shards = usize::from(core.directory.shards().max(1));
    let examined = (CALL_LOOKS_MAX / (queues.len().max(1) * shards))
        .min(STEP_LOOKS_MAX / shards)
        .max(GROUPS_EXAMINED_MIN);
    paged(core, queues, STEP_LOOKS_MAX.div_ceil(examined * shards), move |driver, queue| {
        let mut groups = Groups::default();
        for shard in driver.shard_machines() {
            let (found, rest) = shard.blockages(queue, Blockage::FIRST, examined);
            groups.stuck += found.iter().filter(|blockage| is_stuck(blockage, now_ms)).count() as u64;
            groups.blocked_messages += found.iter().map(|blockage| blockage.waiting).sum::<u64>();
            groups.is_partial |= rest.is_some();
        }
        groups
    })
    .await
}

fn expired_uncounted(driver: &Driver<Token>, queue: QueueId) -> u64 {
    let shards = driver.shard_machines().filter(|shard| shard.engine().number < LEDGER_SINCE);
    shards.filter_map(|shard| shard.replica_totals(queue)).map(|totals| totals.expired).sum()
}

pub(super) fn removals(driver: &Driver<Token>, queue: QueueId) -> Removals {
    let ledgers = driver.shard_machines().filter_map(|shard| shard.ledger(queue));
    ledgers.fold(Removals::default(), |sum, ledger| sum.plus(&ledger.removals))
}

/// The removals of all queues, deleted ones included.
pub(super) fn all_removals(driver: &Driver<Token>) -> Removals {
    driver.shard_machines().fold(Removals::default(), |sum, shard| sum.plus(&shard.removals()))
}

/// The latest deleted queues that held messages, as far as the shards remember them.
pub(super) fn deleted(driver: &Driver<Token>) -> BTreeMap<QueueId, Deleted> {
    let mut all = BTreeMap::new();
    for part in driver.shard_machines().flat_map(|shard| shard.deleted_queues()) {
        let deleted = all.entry(part.queue).or_insert_with(|| {
            let subject = match driver.catalogue().and_then(|catalogue| catalogue.removed_queue(part.queue)) {
                Some((name, tenant)) => subject_of(name, tenant),
                None => Subject::queue(None, &format!("#{}", part.queue.0)),
            };
            let trash = driver.catalogue().into_iter().flat_map(|catalogue| catalogue.trash());
            let mut own = trash.filter(|it| it.queue.id == part.queue && it.cause == TrashCause::Deleted);
            let can_be_undone = own.any(|entry| Held::read(driver, entry.clone()).messages > 0);
            Deleted { subject, messages: 0, at_ms: part.at_ms, can_be_undone }
        });
        deleted.messages += part.messages;
    }
    all
}

/// A hidden queue is stored as `ROLE:TOPIC` or `ROLE:TOPIC:SUBSCRIPTION`. No other queue has a colon in its name.
fn subject_of(stored_name: &str, tenant: Option<&str>) -> Subject {
    let mut parts = stored_name.splitn(3, ':').skip(1);
    match parts.next() {
        Some(topic) => Subject::topic(tenant, topic, parts.next()),
        None => Subject::queue(tenant, stored_name),
    }
}

async fn paged<T: Send + 'static>(
    core: &Core,
    queues: &[QueueId],
    page_size: usize,
    read: impl Fn(&Driver<Token>, QueueId) -> T + Copy + Send + 'static,
) -> Result<HashMap<QueueId, T>, ServiceError> {
    Ok(queues.iter().copied().zip(core.read_queues(queues, page_size, read).await?).collect())
}
