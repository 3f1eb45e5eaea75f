//! Purges and deletions are undone or erased while brokers fail. Each round has a queue of its own, with delayed and leased messages.
//! Every volume has less free space than the trash of one round takes.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use cmq_admin::trash::Trash;
use cmq_base::testing::share;
use cmq_cluster::types::{MessageId, Outgoing, ReceivedMessage, ServiceError};
use cmq_cluster::walk::MessageQuery;
use cmq_engine::catalogue::Labels;
use cmq_engine::command::StaleHandle;
use cmq_engine::faults::{self, Fault};
use cmq_engine::head::MessageHead;
use cmq_engine::ledger::RemovalCause;
use cmq_service::testing::topics;
use cmq_sim::finding::{Finding, Verdict};
use cmq_topics::{
    Dialect, Format, LEASE, Publication, SubscriptionKey, SubscriptionSettings, Target, TopicError,
};
use tokio::time::sleep;

use crate::audit::Audit;
use crate::bounds::LASTING;
use crate::cluster::{Cluster, SECOND};
use crate::plan::{Engine, Plan};
use crate::queue::{AMPLE, Queue};
use crate::run::simulate;
use crate::{QUICK_SEEDS, number_in, storm};

const UNDO_RETURNS_ALL: &str = "an undo returns each kept message once, in the order of its group";
const UNDO_KEEPS_MESSAGES: &str = "a message that returns has its id and its age";
const NONE_WITHOUT_UNDO: &str = "without an undo, no message comes";
const TRASH_GIVES_WAY: &str = "the trash gives way on a disk that stays full, and that is counted";
const KEPT_WHILE_ROOM: &str = "no entry goes while there is room";
const DELETES_HOLD: &str = "a message that was deleted within its lease never comes back";
const RETURNS_AT_ONCE: &str = "no message waits in the trash for its delay or its lease";
const ERASED_IS_FREED: &str = "what leaves the trash is freed on every replica";
/// Longer than the faults of one round.
pub(crate) const UNDO_TIME: Duration = Duration::from_hours(10 * 24);
const MESSAGES: u64 = 24;
const GROUPS: u64 = 4;
/// The delay of some messages, and the visibility timeout of others. It outlasts a round unless time jumps.
const HIDDEN: Duration = Duration::from_secs(240);
const TOPIC: &str = "events.fifo";
const KEY: SubscriptionKey<'_> = SubscriptionKey::Name("sub");
const LONG_SEEDS: Range<u64> = QUICK_SEEDS.end..40;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Round {
    Purge,
    Deletion,
    /// A standard queue is deleted and created again.
    Successor,
    /// A FIFO queue is purged, deleted and created again.
    FifoSuccessor,
    Unsubscription,
    Erasure,
    OneFullDisk,
    FullDisks,
}

/// What the consumers of a round have deleted while its messages were in the trash or after their return.
#[derive(Default)]
struct Deletes {
    within_lease: BTreeSet<u64>,
    /// These may have come too late.
    others: BTreeSet<u64>,
}

struct Run {
    cluster: Arc<Cluster>,
    audit: Audit,
}

impl Run {
    async fn script(&self) -> Verdict {
        use Round::{
            Deletion, Erasure, FifoSuccessor, FullDisks, OneFullDisk, Purge, Successor, Unsubscription,
        };
        self.cluster.machines.values().for_each(|it| it.is_half_full.store(true, Ordering::Relaxed));
        self.cluster.start();
        self.cluster.retry(async |service| service.cluster().cluster_id().await).await;
        sleep(10 * SECOND).await;
        topics::topic(&self.cluster.service().await, TOPIC).await;
        [RemovalCause::Purged, RemovalCause::QueueDeleted]
            .into_iter()
            .for_each(|cause| self.audit.allow(cause));
        for round in
            [Purge, Deletion, Successor, FifoSuccessor, Unsubscription, Erasure, OneFullDisk, FullDisks]
        {
            self.round(round).await?;
        }
        self.cluster.network.lock().unwrap().calm();
        // An entry stays for a minute after its return.
        sleep(LEASE + 70 * SECOND).await;
        for node in self.cluster.machines.keys() {
            let handle = self.cluster.handle(*node).unwrap();
            let left = handle.query(|driver| {
                let left =
                    driver.shard_machines().map(|it| (it.trash().count(), it.bodies(), it.has_remains()));
                Vec::from_iter(left.filter(|left| *left != (0, 0, false)))
            });
            let left = left.await.unwrap();
            require(left.is_empty(), ERASED_IS_FREED, || format!("node {node} has {left:?}"))?;
        }
        Ok(())
    }

    async fn round(&self, round: Round) -> Verdict {
        let name = format!("{round:?}{}", if round == Round::Successor { "" } else { ".fifo" });
        let (queue, evicted_before) =
            (Queue::new(&self.cluster, name.clone()), self.trash().await.evicted_messages);
        queue.create(AMPLE).await;
        let (sent, leased) = match round {
            Round::Unsubscription => (self.publish(&name).await, Vec::new()),
            _ => (self.send(&name).await, self.lease(&name).await),
        };
        // A disk that fills up before the next measurement was filled by these messages, for all that a broker can tell.
        sleep(3 * SECOND).await;
        let (mut deletes, (early, late)) = (Deletes::default(), leased.split_at(leased.len() / 2));
        self.with_fault(self.remove(round, &queue, &name)).await;
        if round == Round::Purge {
            self.delete(&name, early, &mut deletes).await;
            sleep(LASTING).await;
        }
        if round != Round::Deletion {
            sleep(30 * SECOND).await;
            let messages = queue.messages().await;
            require(messages == 0, NONE_WITHOUT_UNDO, || format!("{name} has {messages}"))?;
        }
        let evicted = self.trash().await.evicted_messages - evicted_before;
        require(evicted == 0, KEPT_WHILE_ROOM, || format!("{evicted} of {name} gave way"))?;
        // A standard queue stores a send twice if it was repeated.
        let stored = MESSAGES.max(sent.len() as u64);
        match round {
            Round::Erasure => {
                self.with_fault(self.cluster.retry(async |service| service.triage().erase_trash(None).await))
                    .await;
            }
            Round::OneFullDisk => self.fill_disks(self.cluster.plan.nodes, evicted_before + stored).await?,
            Round::FullDisks => self.fill_disks(1, evicted_before + stored).await?,
            _ => self.with_fault(self.undo_all()).await?,
        }
        if matches!(round, Round::Purge | Round::Deletion) {
            self.delete(&name, late, &mut deletes).await;
        }
        sleep(LEASE + 10 * SECOND).await;
        let (held, numbers) = (queue.messages().await, self.consume(&name, &queue, &sent).await?);
        let is_back = |number: &&u64| numbers.contains(number);
        require(!deletes.within_lease.iter().any(|it| is_back(&it)), DELETES_HOLD, || {
            format!("{name} delivered {numbers:?}")
        })?;
        let deleted =
            (deletes.within_lease.len() + deletes.others.iter().filter(|it| !is_back(it)).count()) as u64;
        let is_gone = matches!(round, Round::Erasure | Round::OneFullDisk | Round::FullDisks);
        let due = if is_gone { 0 } else { stored - deleted };
        // The service sends copies anew, so a long outage between the send and the delete repeats them.
        let is_once = held == due || round == Round::Unsubscription;
        let is_ordered = round == Round::Successor
            || (0..GROUPS).all(|group| numbers.iter().filter(|number| *number % GROUPS == group).is_sorted());
        require(numbers.len() as u64 == due.min(MESSAGES) && is_once && is_ordered, UNDO_RETURNS_ALL, || {
            format!("{name} held {held} after {deleted} deletes, and delivered {numbers:?}")
        })
    }

    /// Returns when each message was sent.
    async fn send(&self, name: &str) -> BTreeMap<MessageId, u64> {
        for number in 0..MESSAGES {
            let (group, deduplication_id) =
                (Some((number % GROUPS).to_string().into()), Some(number.to_string().into()));
            let head = MessageHead { group, deduplication_id, ..MessageHead::default() };
            let delay = (number % 7 == 6).then_some(HIDDEN);
            let message = Outgoing { head: Some(head.into()), delay, ..Outgoing::text(number.to_string()) };
            self.cluster
                .retry(async |service| service.queues().send(name, vec![message.clone()]).await)
                .await;
        }
        let page = self
            .cluster
            .retry(async |service| service.triage().messages(name, MessageQuery::all(100)).await)
            .await;
        page.messages.iter().map(|message| (message.id, message.view.slot.sent_ms)).collect()
    }

    async fn lease(&self, name: &str) -> Vec<ReceivedMessage> {
        self.cluster
            .retry(async |service| {
                service.queues().receive(name, 6, Some(SECOND), Some(HIDDEN), &mut share()).await
            })
            .await
    }

    /// As in SQS, the delete of a message that is gone counts as a success.
    async fn delete(&self, name: &str, leased: &[ReceivedMessage], deletes: &mut Deletes) {
        for message in leased {
            let delete = self.cluster.retry(async |service| {
                match service
                    .queues()
                    .delete(name, &[&message.receipt_handle], StaleHandle::Refuse)
                    .await?
                    .remove(0)
                {
                    Ok(()) | Err(ServiceError::MessageGone | ServiceError::HandleStale) => {
                        Ok(service.cluster().clock().0)
                    }
                    Err(error) => Err(error),
                }
            });
            // The clocks of brokers differ a little.
            let is_in_time = delete.await + 5_000 < message.visible_again_ms;
            if is_in_time { &mut deletes.within_lease } else { &mut deletes.others }
                .insert(number_of(message));
        }
    }

    /// Fills the backlog of a paused subscription. Its copies get their ids only in the queue.
    async fn publish(&self, name: &str) -> BTreeMap<MessageId, u64> {
        self.subscribe(name).await;
        let pause = |settings: &mut SubscriptionSettings, _: &mut Labels| {
            settings.is_paused = true;
            Ok::<_, TopicError>(())
        };
        self.cluster
            .retry(async |service| service.topics().update_subscription(TOPIC, KEY, pause).await)
            .await;
        for number in 0..MESSAGES {
            let group = Some((number % GROUPS).to_string().into());
            let message = Publication { group, ..topics::message(&number.to_string()) };
            let publish = self.cluster.retry(async |service| {
                Ok::<_, TopicError>(
                    service
                        .topics()
                        .publisher(TOPIC)
                        .await?
                        .publish(vec![message.clone()])
                        .await?
                        .remove(0)?,
                )
            });
            publish.await;
        }
        sleep(2 * LEASE).await;
        BTreeMap::new()
    }

    async fn subscribe(&self, name: &str) {
        let subscribe = self.cluster.retry(async |service| {
            let target = Target::Queue(name.into());
            let mut settings =
                SubscriptionSettings::new(Dialect::Sns, service.topics().default_origin(), target);
            settings.format = Format::Raw;
            service.topics().subscribe(TOPIC, Some("sub"), settings, Labels::default()).await
        });
        subscribe.await;
    }

    async fn remove(&self, round: Round, queue: &Queue, name: &str) {
        match round {
            Round::Purge | Round::Erasure | Round::OneFullDisk | Round::FullDisks => queue.purge().await,
            Round::Deletion => queue.delete().await,
            Round::Successor | Round::FifoSuccessor => {
                if round == Round::FifoSuccessor {
                    queue.purge().await;
                }
                queue.delete().await;
                queue.create(AMPLE).await;
            }
            Round::Unsubscription => {
                let unsubscribe = self.cluster.retry(async |service| {
                    match service.topics().unsubscribe(TOPIC, KEY).await {
                        Err(TopicError::SubscriptionMissing) => Ok(()),
                        other => other,
                    }
                });
                unsubscribe.await;
                self.subscribe(name).await;
            }
        }
    }

    async fn undo_all(&self) -> Verdict {
        for _ in 0..60 {
            let Some(entry) = self.trash().await.entries.pop() else { return Ok(()) };
            if !entry.returning {
                _ = self.cluster.service().await.triage().undo(entry.id, None).await;
            }
            sleep(SECOND).await;
        }
        Err(Finding::new(RETURNS_AT_ONCE, format!("{:?}", self.trash().await)))
    }

    /// Fills the disks from the node `first` on, for a moment and then for long.
    async fn fill_disks(&self, first: u64, evicted_in_the_end: u64) -> Verdict {
        let fill = async |duration| {
            let set = |is_full| {
                self.cluster
                    .machines
                    .range(first..)
                    .for_each(|(_, it)| it.is_full.store(is_full, Ordering::Relaxed));
            };
            set(true);
            sleep(duration).await;
            let trash = self.trash().await;
            set(false);
            sleep(5 * SECOND).await;
            trash
        };
        let trash = fill(LASTING / 2).await;
        require(!trash.entries.is_empty(), KEPT_WHILE_ROOM, || format!("{trash:?}"))?;
        let trash = fill(LASTING).await;
        let has_given_way = trash.entries.is_empty() && trash.evicted_messages == evicted_in_the_end;
        require(has_given_way, TRASH_GIVES_WAY, || format!("{trash:?}"))
    }

    /// The numbers in the order of their first delivery.
    async fn consume(
        &self,
        name: &str,
        queue: &Queue,
        sent: &BTreeMap<MessageId, u64>,
    ) -> Result<Vec<u64>, Finding> {
        let mut numbers = Vec::new();
        while queue.messages().await > 0 {
            let service = self.cluster.service().await;
            let batch = service
                .queues()
                .receive(name, 16, Some(SECOND), Some(5 * SECOND), &mut share())
                .await
                .unwrap_or_default();
            for message in &batch {
                let is_same = sent.is_empty() || sent.get(&message.id) == Some(&message.sent_ms);
                require(is_same, UNDO_KEEPS_MESSAGES, || format!("{message:?} is none of {sent:?}"))?;
                let number = number_of(message);
                if !numbers.contains(&number) {
                    numbers.push(number);
                }
            }
            let handles = Vec::from_iter(batch.iter().map(|message| message.receipt_handle.as_str()));
            _ = service.queues().delete(name, &handles, StaleHandle::Refuse).await;
        }
        Ok(numbers)
    }

    /// Lets a broker fail while `work` goes on.
    async fn with_fault<T>(&self, work: impl Future<Output = T>) -> T {
        tokio::join!(work, storm::strike(&self.cluster)).0
    }

    async fn trash(&self) -> Trash {
        self.cluster.retry(async |service| service.triage().trash().await).await
    }
}

fn number_of(message: &ReceivedMessage) -> u64 {
    str::from_utf8(&message.body).unwrap().parse().unwrap()
}

pub(crate) fn require(holds: bool, rule: &'static str, detail: impl FnOnce() -> String) -> Verdict {
    if holds { Ok(()) } else { Err(Finding::new(rule, detail())) }
}

fn run(seed: u64, fault: Option<Fault>) -> Option<Finding> {
    faults::activate(fault);
    let script = |cluster| async {
        let run = Run { audit: Audit::new(&cluster), cluster };
        run.audit.watch(run.script()).await
    };
    simulate(seed, Plan { engine: Engine::New, has_trash: true, ..Plan::new(seed) }, script).finding
}

#[test]
fn a_few_seeds_undo_all_that_was_kept() {
    for seed in number_in("CMQ_TEST_SEED").map_or(QUICK_SEEDS, |seed| seed..seed + 1) {
        assert_eq!(run(seed, None), None, "seed {seed}");
    }
}

#[test]
#[ignore = "takes a minute: `.ci/run simulations` runs it"]
fn many_seeds_undo_all_that_was_kept() {
    for seed in number_in("CMQ_TEST_SEEDS").map_or(LONG_SEEDS, |count| 0..count) {
        assert_eq!(run(seed, None), None, "seed {seed}");
    }
}

#[test]
fn each_planted_bug_of_the_trash_breaks_its_rule() {
    for (fault, rule) in [
        (Fault::TrashFiledLate, UNDO_RETURNS_ALL),
        (Fault::UndoDropsOrigin, UNDO_KEEPS_MESSAGES),
        (Fault::TrashDelivers, NONE_WITHOUT_UNDO),
        (Fault::TrashStays, ERASED_IS_FREED),
        (Fault::TrashIgnoresDeletes, DELETES_HOLD),
        (Fault::UndoForgetsLeases, DELETES_HOLD),
    ] {
        // A fault that lets time jump ends all leases, so not every seed deletes in time.
        let finding = (0..LONG_SEEDS.end).find_map(|seed| run(seed, Some(fault)));
        assert_eq!(finding.map(|finding| finding.rule), Some(rule), "{fault:?}");
    }
}
