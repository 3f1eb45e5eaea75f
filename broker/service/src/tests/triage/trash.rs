//! The trash on whole nodes.

use std::sync::Arc;
use std::time::Duration;

use cmq_admin::trash::{Trash, TrashEntry as ListedEntry, TrashKind};
use cmq_base::testing::SOON;
use cmq_cluster::replica::TrashUsage;
use cmq_cluster::types::{IfInUse, Outgoing, ServiceError};
use cmq_cluster::{Rules, Scope};
use cmq_declarations::declare::{Leaving, QueueDeclaration, Takeover};
use cmq_engine::catalogue::{DeletionPolicy, Labels, Realm, Role};
use cmq_engine::version::{ENGINE_VERSIONS, SERVED_SINCE};
use cmq_model::QueueDefinition;
use cmq_monitor::problems::ProblemQuery;
use cmq_replication::driver::Config;
use cmq_topics::{Format, SubscriptionKey, SubscriptionSettings, TopicError};
use cmq_triage::trash::eviction::{Limit, evictions};
use cmq_triage::trash::sweep::DRAINED_ENTRY_STAYS;
use cmq_triage::trash::{COMMANDS_AT_ONCE, TRASH_ENTRIES_KEPT, UndoError};
use futures_util::StreamExt;
use futures_util::future::join_all;
use futures_util::stream::iter;
use tempfile::TempDir;

use crate::Service;
use crate::testing::TestNode;
use crate::testing::topics::{bodies, message, publish, queue, set_quotas, subscribe, topic};
use crate::tests::dispatch;

const HOUR: Duration = Duration::from_hours(1);

/// A node with three shards and a manual clock.
async fn start(undo_time: Duration, engine: u32) -> (Service, (TestNode, TempDir)) {
    let dir = tempfile::tempdir().unwrap();
    let config = Config { is_clock_manual: true, engines: 1..=engine, ..Config::standalone(3, (1, [7; 32])) };
    let node = TestNode::start_as(dir.path(), config, Rules::default()).await;
    node.service.triage().set_undo_time(undo_time);
    (node.service.clone(), (node, dir))
}

async fn start_newest() -> (Service, (TestNode, TempDir)) {
    start(HOUR, *ENGINE_VERSIONS.end()).await
}

async fn send(service: &Service, queue: &str, texts: &[&'static str]) {
    service.queues().send(queue, texts.iter().map(|text| Outgoing::text(*text)).collect()).await.unwrap();
}

async fn listed(service: &Service) -> Vec<ListedEntry> {
    service.triage().trash().await.unwrap().entries
}

async fn declare(service: &Service, namespace: &str, name: &str) {
    declare_taking(service, namespace, name, Takeover::Nothing).await;
}

async fn declare_taking(service: &Service, namespace: &str, name: &str, takeover: Takeover) {
    let wanted = QueueDeclaration {
        name: name.into(),
        owner: Realm::Cluster.object(namespace, name),
        declarer: None,
        links: Default::default(),
        takeover,
        definition: QueueDefinition { deletion_policy: DeletionPolicy::Delete, ..QueueDefinition::default() },
    };
    assert!(
        service
            .declarations()
            .declare_queues(Realm::Cluster, &[wanted], Leaving::Named(&[]))
            .await
            .problems
            .is_empty()
    );
}

fn team(service: &Service, namespace: &str) -> Service {
    service.within(Arc::new(Scope::of_console(namespace)))
}

#[tokio::test]
async fn an_entry_goes_when_it_is_empty_or_its_time_is_over() {
    let (service, _node) = start_newest().await;
    queue(&service, "q", 100).await;
    send(&service, "q", &["a", "b"]).await;
    for _ in 0..2 {
        service.queues().purge_queue("q").await.unwrap();
    }
    service.cores.triage.trash.sweep(&service.cores.triage).await.unwrap();
    assert_eq!(service.cores.cluster.replica.trash(|_| true).await.unwrap().len(), 1);
    let [entry] = &listed(&service).await[..] else { panic!("one entry has messages") };
    assert_eq!(
        (entry.kind, entry.messages, entry.until_ms - entry.removed_ms),
        (TrashKind::PurgedQueue, 2, 3_600_000)
    );
    service.advance_clock(HOUR).await.unwrap();
    service.cores.triage.trash.sweep(&service.cores.triage).await.unwrap();
    assert_eq!(service.triage().undo(entry.id, None).await, Err(UndoError::Missing(entry.id)));
    assert_eq!(service.triage().trash().await.unwrap().evicted_messages, 0);
}

#[tokio::test]
async fn an_entry_outlasts_its_return_so_that_a_backup_of_that_moment_lists_it() {
    let (service, _node) = start_newest().await;
    queue(&service, "q", 100).await;
    send(&service, "q", &["a"]).await;
    service.queues().purge_queue("q").await.unwrap();
    service.triage().undo(listed(&service).await[0].id, None).await.unwrap();
    assert_eq!(bodies(&service, "q", 1).await, ["a"]);
    for entries in [1, 0] {
        assert_eq!(listed(&service).await, []);
        service.cores.triage.trash.sweep(&service.cores.triage).await.unwrap();
        assert_eq!(service.cores.cluster.replica.trash(|_| true).await.unwrap().len(), entries);
        service.advance_clock(DRAINED_ENTRY_STAYS).await.unwrap();
    }
}

#[tokio::test]
async fn a_purge_can_be_undone_after_its_queue_was_adopted() {
    let (service, _node) = start_newest().await;
    queue(&service, "q", 100).await;
    send(&service, "q", &["a"]).await;
    service.queues().purge_queue("q").await.unwrap();
    declare_taking(&service, "shop", "q", Takeover::Undeclared).await;
    service.triage().undo(listed(&service).await[0].id, None).await.unwrap();
    assert_eq!(bodies(&service, "q", 1).await, ["a"]);
}

#[tokio::test]
async fn nothing_is_kept_without_a_time() {
    let (service, _node) = start(Duration::ZERO, *ENGINE_VERSIONS.end()).await;
    queue(&service, "q", 100).await;
    send(&service, "q", &["a"]).await;
    service.queues().purge_queue("q").await.unwrap();
    assert_eq!(service.triage().trash().await.unwrap(), Trash::default());
}

#[tokio::test]
async fn a_team_sees_undoes_and_erases_only_its_own() {
    let (service, _node) = start_newest().await;
    let (shop, bank) = (team(&service, "shop"), team(&service, "bank"));
    declare(&service, "shop", "orders").await;
    queue(&service, "undeclared", 100).await;
    for name in ["undeclared", "orders"] {
        send(&service, name, &["secret"]).await;
        service.queues().purge_queue(name).await.unwrap();
    }
    let ids = Vec::from_iter(listed(&service).await.iter().map(|entry| entry.id));
    assert_eq!((listed(&shop).await.len(), listed(&bank).await.len()), (1, 0));
    for (team, id) in [(&bank, ids[0]), (&bank, ids[1]), (&shop, ids[1])] {
        assert_eq!(team.triage().undo(id, None).await, Err(UndoError::Missing(id)));
        assert_eq!(team.triage().erase_trash(Some(id)).await, Err(UndoError::Missing(id)));
    }
    assert_eq!(bank.triage().erase_trash(None).await.unwrap().messages, 0);
    assert!(matches!(
        shop.triage().undo(ids[0], Some("other")).await,
        Err(UndoError::Service(ServiceError::OutOfScope(_)))
    ));
    assert!(!shop.triage().undo(ids[0], None).await.unwrap().restored);
    assert_eq!(bodies(&service, "orders", 1).await, ["secret"]);
}

#[tokio::test]
async fn the_trash_takes_no_quota_and_a_team_at_its_quota_cannot_undo() {
    let (service, _node) = start_newest().await;
    set_quotas(&service, "[{namespace: shop, backlog: 1Ki}]");
    declare(&service, "shop", "orders").await;
    let fill = async || {
        service.topics().refresh_quota_usage().await;
        service.queues().send("orders", vec![Outgoing::text(vec![b'x'; 2_000])]).await.unwrap();
        service.topics().refresh_quota_usage().await;
    };
    fill().await;
    service.queues().purge_queue("orders").await.unwrap();
    fill().await;
    let id = listed(&service).await[0].id;
    assert!(matches!(team(&service, "shop").triage().undo(id, None).await, Err(UndoError::Service(_))));
    service.triage().undo(id, None).await.unwrap();
}

#[tokio::test]
async fn a_deleted_queue_returns_into_its_successor_or_under_another_name() {
    let (service, _node) = start_newest().await;
    for text in ["first", "second"] {
        queue(&service, "q", 100).await;
        send(&service, "q", &[text]).await;
        service.queues().delete_queue("q", IfInUse::Refuse).await.unwrap();
    }
    queue(&service, "q", 100).await;
    let [second, first] = &listed(&service).await[..] else { panic!("each deletion has an entry") };
    assert!(matches!(service.triage().undo(first.id, Some("q")).await, Err(UndoError::Obstacle(_))));
    assert!(service.triage().undo(first.id, Some("old")).await.unwrap().restored);
    assert!(!service.triage().undo(second.id, None).await.unwrap().restored);
    assert_eq!(
        (bodies(&service, "old", 1).await, bodies(&service, "q", 1).await),
        (vec!["first".into()], vec!["second".into()])
    );
}

#[tokio::test]
async fn the_copies_of_a_subscription_go_to_its_successor_in_order() {
    let node = TestNode::start(3, Rules::default()).await;
    let service = &node.service;
    service.triage().set_undo_time(HOUR);
    let _dispatchers = dispatch::start(service);
    topic(service, "t.fifo").await;
    queue(service, "q.fifo", 1_000).await;
    // The first message is too large for the queue, and is parked.
    subscribe(service, "t.fifo", "q.fifo", |it| it.format = Format::Raw).await;
    publish(service, "t.fifo", message(&"x".repeat(5_000))).await.unwrap();
    let key = SubscriptionKey::Name("q.fifo");
    let until = async |holds: &dyn Fn(u64, u64) -> bool| {
        let look = async {
            loop {
                let subscription = service.topics().subscription("t.fifo", key).await.unwrap();
                let outbox = subscription.id;
                let parked = service.topics().subscription_statuses(&[subscription]).await.unwrap()[0].parked;
                if holds(
                    parked,
                    service
                        .cores
                        .cluster
                        .node
                        .query(move |driver| driver.counts(outbox).active)
                        .await
                        .unwrap(),
                ) {
                    return;
                }
                tokio::time::sleep(Duration::from_millis(10)).await;
            }
        };
        tokio::time::timeout(SOON, look).await.unwrap();
    };
    until(&|parked, _| parked == 1).await;
    let pause = |settings: &mut SubscriptionSettings, _: &mut Labels| {
        settings.is_paused = true;
        Ok::<_, TopicError>(())
    };
    service.topics().unsubscribe("t.fifo", key).await.unwrap();
    subscribe(service, "t.fifo", "q.fifo", |it| it.format = Format::Raw).await;
    service.topics().update_subscription("t.fifo", key, pause).await.unwrap();
    let texts = Vec::from_iter((0..150).map(|number| number.to_string()));
    for text in &texts {
        publish(service, "t.fifo", message(text)).await.unwrap();
    }
    until(&|_, waiting| waiting == 150).await;
    service.topics().unsubscribe("t.fifo", key).await.unwrap();

    let entries = listed(service).await;
    let shown = Vec::from_iter(entries.iter().map(|it| (it.kind, it.name.as_str(), it.messages)));
    assert_eq!(shown, [(TrashKind::Backlog, "t.fifo/q.fifo", 150), (TrashKind::Parked, "t.fifo/q.fifo", 1)]);
    for held in service.cores.cluster.replica.trash(|_| true).await.unwrap() {
        assert!(
            matches!(&held.entry.queue.role, Role::Subscription { settings, .. } if settings.0.is_empty())
        );
    }
    assert!(matches!(service.triage().undo(entries[0].id, None).await, Err(UndoError::Obstacle(_))));
    subscribe(service, "t.fifo", "q.fifo", |it| it.format = Format::Raw).await;
    for entry in &entries {
        service.triage().undo(entry.id, None).await.unwrap();
    }
    assert_eq!(bodies(service, "q.fifo", 150).await, texts);
    until(&|parked, _| parked == 1).await;
    node.end().await;
}

#[tokio::test]
async fn the_tenant_that_holds_most_gives_up_its_oldest_entries_that_help() {
    let (service, _node) = start_newest().await;
    declare(&service, "shop", "orders").await;
    declare(&service, "bank", "ledger").await;
    for name in ["ledger", "orders", "orders", "orders", "orders"] {
        send(&service, name, &["a"]).await;
        service.queues().purge_queue(name).await.unwrap();
    }
    let mut all = service.cores.cluster.replica.trash(|_| true).await.unwrap();
    all.sort_by_key(|held| held.entry.id);
    for (held, bytes) in all.iter_mut().zip([[90, 0], [1, 0], [60, 0], [60, 5], [60, 0]]) {
        held.disk_bytes = bytes.into();
    }
    all[4].memory_bytes = 10;
    let evicted = |limit| {
        let place = |held: &TrashUsage| all.iter().position(|it| it.entry.id == held.entry.id).unwrap();
        Vec::from_iter(evictions(&all, &[limit]).into_iter().map(|(held, _)| place(held)))
    };
    let disk = |shard, bytes| evicted(Limit::Disk { shards: vec![shard], bytes });
    assert_eq!([disk(0, 271), disk(0, 270), disk(0, 260)], [vec![], vec![1], vec![2]]);
    assert_eq!([disk(0, 151), disk(0, 61), disk(1, 0)], [vec![2, 3], vec![0, 2, 3], vec![3]]);
    assert_eq!([evicted(Limit::Memory { bytes: 9 }), evicted(Limit::Entries(3))], [vec![4], vec![1, 2]]);
}

#[tokio::test]
async fn repeated_and_small_entries_give_way_first() {
    let (service, _node) = start_newest().await;
    let mut entries = vec![("orders", 500), ("orders", 400), ("mails", 3), ("temporary", 1)];
    entries.extend([("scratch", 100); 20]);
    for (name, _) in &entries {
        if service.queues().describe_queue(name).await.is_err() {
            queue(&service, name, 100).await;
        }
        service.queues().purge_queue(name).await.unwrap();
    }
    let mut all = service.cores.cluster.replica.trash(|_| true).await.unwrap();
    all.sort_by_key(|held| held.entry.id);
    for (held, (_, messages)) in all.iter_mut().zip(&entries) {
        (held.messages, held.disk_bytes) = (*messages, vec![*messages]);
    }
    let kept = |limit| {
        let evicted = Vec::from_iter(evictions(&all, &[limit]).iter().map(|(held, _)| held.entry.id));
        Vec::from_iter((0..all.len()).filter(|at| !evicted.contains(&all[*at].entry.id)))
    };
    assert_eq!(kept(Limit::Entries(5)), [0, 1, 2, 3, 23]);
    assert_eq!([kept(Limit::Entries(3)), kept(Limit::Entries(1))], [vec![0, 1, 2], vec![0]]);
    let disk = |bytes| kept(Limit::Disk { shards: vec![0], bytes });
    assert_eq!([disk(1_004), disk(600)], [vec![0, 1, 2, 3, 23], vec![0, 2, 3]]);

    // The one message of `temporary` is now only what the first shard has reported.
    all[3].is_complete = false;
    assert!(evictions(&all, &[Limit::Entries(1)]).iter().all(|(held, _)| held.entry.id != all[3].entry.id));
}

#[tokio::test]
async fn a_purge_outlasts_a_thousand_purges_of_a_scratch_queue() {
    let (service, _node) = start_newest().await;
    for name in ["orders", "scratch"] {
        queue(&service, name, 100).await;
    }
    send(&service, "orders", &["a"]).await;
    service.queues().purge_queue("orders").await.unwrap();
    let id = listed(&service).await[0].id;
    for _ in 0..TRASH_ENTRIES_KEPT + 10 {
        send(&service, "scratch", &["x", "y"]).await;
        service.queues().purge_queue("scratch").await.unwrap();
    }
    service.cores.triage.trash.sweep(&service.cores.triage).await.unwrap();
    assert_eq!(listed(&service).await.len(), TRASH_ENTRIES_KEPT);
    service.triage().undo(id, None).await.unwrap();
    assert_eq!(bodies(&service, "orders", 1).await, ["a"]);
}

#[tokio::test]
async fn undone_messages_behind_newer_ones_are_announced_before_they_expire() {
    let (service, _node) = start_newest().await;
    declare(&service, "shop", "orders").await;
    let counts = async || service.queues().describe_queue("orders").await.unwrap().counts;
    let problems = async || {
        let query = ProblemQuery { limit: 10, ..ProblemQuery::default() };
        format!("{:?}", service.monitor().problems("broker".into(), &query).await.unwrap())
    };
    for _ in 0..30 {
        send(&service, "orders", &["old"]).await;
    }
    let oldest_ms = counts().await.oldest_ms;
    service.advance_clock(90 * HOUR).await.unwrap();
    service.queues().purge_queue("orders").await.unwrap();
    for _ in 0..9 {
        send(&service, "orders", &["new"]).await;
    }
    service.triage().undo(listed(&service).await[0].id, None).await.unwrap();
    service.advance_clock(5 * HOUR).await.unwrap();
    assert_eq!((counts().await.active, counts().await.oldest_ms), (39, oldest_ms));
    assert!(problems().await.contains("orders expires in"), "{}", problems().await);
    service.advance_clock(2 * HOUR).await.unwrap();
    assert_eq!(counts().await.active, 9);
    assert_eq!(bodies(&service, "orders", 9).await, ["new"; 9]);
}

#[tokio::test]
async fn undos_at_once_do_not_pass_a_quota() {
    let (service, _node) = start_newest().await;
    set_quotas(&service, "[{namespace: shop, backlog: 1Ki}]");
    declare(&service, "shop", "orders").await;
    for _ in 0..10 {
        service.queues().send("orders", vec![Outgoing::text(vec![b'x'; 900])]).await.unwrap();
        service.queues().purge_queue("orders").await.unwrap();
    }
    let (shop, entries) = (team(&service, "shop"), listed(&service).await);
    let undone = join_all(entries.iter().map(|entry| shop.triage().undo(entry.id, None))).await;
    assert_eq!(undone.iter().flatten().count(), 2);
}

#[tokio::test]
async fn messages_that_are_returning_belong_to_their_queue() {
    for engine in SERVED_SINCE..=*ENGINE_VERSIONS.end() {
        let (service, _node) = start(HOUR, engine).await;
        queue(&service, "q", 100).await;
        service
            .queues()
            .send("q", vec![Outgoing { delay: Some(HOUR), ..Outgoing::text("a") }])
            .await
            .unwrap();
        service.queues().purge_queue("q").await.unwrap();
        let id = listed(&service).await[0].id;
        service.triage().undo(id, None).await.unwrap();
        assert_eq!(service.queues().describe_queue("q").await.unwrap().counts.delayed, 1);
        assert_eq!(service.triage().erase_trash(None).await.unwrap().messages, 0);
        assert!(matches!(service.triage().erase_trash(Some(id)).await, Err(UndoError::Obstacle(_))));
        service.advance_clock(HOUR / 2).await.unwrap();
        assert!(listed(&service).await.is_empty());
        service.advance_clock(HOUR / 2).await.unwrap();
        assert_eq!(bodies(&service, "q", 1).await, ["a"]);
    }
}

#[tokio::test]
async fn ten_thousand_deleted_queues_leave_a_bounded_trash() {
    let (service, _node) = start_newest().await;
    let service = &service;
    let use_queue = |number: usize| async move {
        let name = format!("q{number}");
        queue(service, &name, 100).await;
        if number.is_multiple_of(4) {
            send(service, &name, &["a"]).await;
        }
        service.queues().delete_queue(&name, IfInUse::Refuse).await.unwrap();
    };
    iter(0..10_000).for_each_concurrent(COMMANDS_AT_ONCE, use_queue).await;
    service.cores.triage.trash.sweep(&service.cores.triage).await.unwrap();
    let trash = service.triage().trash().await.unwrap();
    assert_eq!((trash.entries.len(), trash.evicted_messages), (TRASH_ENTRIES_KEPT, 1_500));
    assert_eq!(
        (service.cores.cluster.replica.trash(|_| true).await.unwrap().len(), service.queues().queue_count()),
        (TRASH_ENTRIES_KEPT, 0)
    );
    let restored = service.triage().undo(trash.entries[0].id, None).await.unwrap();
    assert_eq!(bodies(service, &restored.name, 1).await, ["a"]);
    assert_eq!(service.triage().erase_trash(None).await.unwrap().messages, 999);
    let bodies = service
        .cores
        .cluster
        .node
        .query(|driver| driver.shard_machines().map(|shard| shard.bodies()).sum::<u64>());
    assert_eq!(bodies.await.unwrap(), 0);
}

/// Sweeps, and returns the messages and the trash lanes of each entry.
async fn swept(service: &Service) -> Vec<(u64, u64)> {
    service.cores.triage.trash.sweep(&service.cores.triage).await.unwrap();
    service.cluster().catch_up().await.unwrap();
    let all = service.cores.cluster.replica.trash(|_| true).await.unwrap();
    all.iter().map(|held| (held.messages, held.lane_messages)).collect()
}

/// Lets two messages of a new queue `orders` expire now.
async fn expire_two(service: &Service) {
    declare(service, "shop", "orders").await;
    send(service, "orders", &["a", "b"]).await;
    assert_eq!(swept(service).await, []);
    service.advance_clock(96 * HOUR).await.unwrap();
}

#[tokio::test]
async fn shards_keep_what_expires_for_the_undo_time() {
    for (undo_time, kept) in [(HOUR, 1), (Duration::ZERO, 0)] {
        let (service, _node) = start(undo_time, *ENGINE_VERSIONS.end()).await;
        let cluster = &service.cores.cluster;
        expire_two(&service).await;
        let lanes = cluster.replica.trash_lanes().await.unwrap();
        assert_eq!(lanes.len(), kept);
        assert!(lanes.iter().all(|it| it.disk_bytes > 0 && it.excess_bytes == 0), "{lanes:?}");
        service.advance_clock(HOUR).await.unwrap();
        assert!(cluster.replica.trash_lanes().await.unwrap().is_empty());
    }
}

#[tokio::test]
async fn an_entry_stays_for_its_trash_lanes_also_after_its_undo() {
    for is_undone in [false, true] {
        let (service, _node) = start_newest().await;
        expire_two(&service).await;
        if is_undone {
            send(&service, "orders", &["c"]).await;
        }
        service.queues().purge_queue("orders").await.unwrap();
        if is_undone {
            service.triage().undo(listed(&service).await[0].id, None).await.unwrap();
            assert_eq!(bodies(&service, "orders", 1).await, ["c"]);
        }
        for time in [DRAINED_ENTRY_STAYS, HOUR] {
            assert_eq!(swept(&service).await, [(0, 2)]);
            service.advance_clock(time).await.unwrap();
        }
        assert_eq!(swept(&service).await, []);
    }
}

#[tokio::test]
async fn emptying_the_trash_reaches_the_trash_lanes_of_an_undone_purge() {
    let (service, _node) = start_newest().await;
    expire_two(&service).await;
    send(&service, "orders", &["c"]).await;
    service.queues().purge_queue("orders").await.unwrap();
    service.triage().undo(listed(&service).await[0].id, None).await.unwrap();
    assert_eq!(bodies(&service, "orders", 1).await, ["c"]);
    assert_eq!(service.triage().erase_trash(None).await.unwrap().messages, 2);
    assert_eq!(swept(&service).await, [(0, 0)]);
}
