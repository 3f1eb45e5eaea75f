//! Subscriptions between teams: revocations, queues that are declared anew, and what 0.2.0 has stored.

mod blocking;
mod history;
mod isolation;
mod signing;

use std::sync::Arc;

use cmq_admin::access::Right;
use cmq_admin::names::Naming;
use cmq_admin::topics::{Format, Target};
use cmq_cluster::Scope;
use cmq_cluster::types::IfInUse;
use cmq_declarations::declare::{Leaving, QueueDeclaration, Takeover};
use cmq_engine::attributes::QueueSettings;
use cmq_engine::catalogue::{DeletionPolicy, Realm};
use cmq_model::QueueDefinition;
use cmq_topics::entry::Draft;
use cmq_topics::{
    Dialect, Job, Publication, SubscriptionKey, SubscriptionSettings, TopicError, TopicSettings,
};

use super::*;
use crate::Service;
use crate::testing::topics::set_bounds;
use crate::tests::dispatch;

async fn start_shared() -> (Service, (TestNode, tempfile::TempDir)) {
    let dir = tempfile::tempdir().unwrap();
    let config = Config::standalone(1, (1, [7; 32]));
    let node =
        TestNode::start_as(dir.path(), config, Rules { has_manifests: false, ..Rules::default() }).await;
    (node.service.clone(), (node, dir))
}

fn object(namespace: &str, name: &str) -> Value {
    json!({"namespace": namespace, "name": name})
}

fn grants() -> Value {
    json!([{"namespace": "bank", "serviceAccount": "*", "rights": ["send", "manage"]}])
}

/// A queue with room for one message.
fn wanted(namespace: &str, name: &str) -> QueueDeclaration {
    QueueDeclaration {
        name: name.into(),
        owner: Realm::Cluster.object(namespace, name),
        declarer: None,
        links: Default::default(),
        takeover: Takeover::Nothing,
        definition: QueueDefinition {
            deletion_policy: DeletionPolicy::Delete,
            settings: QueueSettings { max_messages: 1, ..QueueSettings::default() },
            grants: serde_json::from_value(grants()).unwrap(),
            ..QueueDefinition::default()
        },
    }
}

/// Replaces all queues of the operator by these, each given as namespace and stored name.
async fn set_queues(service: &Service, queues: &[(&str, &str)]) {
    let wanted = Vec::from_iter(queues.iter().map(|&(namespace, name)| wanted(namespace, name)));
    assert_eq!(
        service.declarations().declare_queues(Realm::Cluster, &wanted, Leaving::Others).await.problems,
        []
    );
}

async fn declare(service: &Service, realm: Realm, list: &str, item: Value) {
    let request = serde_json::from_value(json!({list: [item]})).unwrap();
    let response = service.topics().declare_topics(realm, &request).await.unwrap();
    assert_eq!(response.problems().count(), 0, "{response:?}");
}

/// The topic `t` of `shop`, which `bank` may manage.
async fn declare_topic(service: &Service, realm: Realm, mut item: Value) {
    (item["object"], item["topicName"], item["grants"]) = (object("shop", "t"), "t".into(), grants());
    declare(service, realm, "topics", item).await;
}

fn declared(namespace: &str, name: &str, target: &Target) -> Value {
    json!({"object": object(namespace, name), "topic": object("shop", "t"), "target": target})
}

fn caller(service: &Service, identity: &str) -> Service {
    service.within(Arc::new(Scope::of_identity(identity.parse().unwrap()))).needing(Right::Manage)
}

async fn repeat_subscribe(service: &Service, queue: &str) {
    let settings = SubscriptionSettings::new(
        Dialect::Sns,
        service.topics().default_origin(),
        Target::Queue(queue.into()),
    );
    let topic = service.topics().local_topic_name("t");
    assert!(!service.topics().subscribe(&topic, None, settings, Labels::default()).await.unwrap().is_new);
}

/// Removes the labels that 0.2.0 does not write.
async fn store_as_released(service: &Service) {
    for old in service.cores.topics.index.subscriptions() {
        let labels = old.labels.of_clients().map(|(name, text)| (name.into(), text.into())).collect();
        let topic = service.cores.topics.index.topic_of(&old).unwrap();
        _ = service
            .cores
            .topics
            .put_entry(Draft { labels, ..old.draft() }.into_put(&topic, &old.name, Some(&old)))
            .await
            .unwrap();
    }
}

async fn reaches(service: &Service, queue: &str) -> bool {
    publish(service, "t", message("m")).await.unwrap();
    bodies(service, queue, 0).await == ["m"]
}

#[tokio::test]
async fn a_repeated_subscribe_records_an_unknown_subscriber_and_denial_counts_what_it_misses() {
    let (service, _node) = start_shared().await;
    declare_topic(&service, Realm::Cluster, json!({})).await;
    set_queues(&service, &[("bank", "q")]).await;
    let app = caller(&service, "bank/app");
    subscribe(&app, "t", "q", |_| ()).await;
    store_as_released(&service).await;
    service.deny(&["bank/*".parse().unwrap()]);
    assert!(!reaches(&service, "q").await);
    service.deny(&[]);
    repeat_subscribe(&app, "q").await;
    service.deny(&["bank/app".parse().unwrap()]);
    assert!(!reaches(&service, "q").await);
    let shown = status(&service, "t", "q").await;
    assert_eq!(shown.missed, 2);
    assert!(shown.failure.unwrap().last_error.contains("subscribe again"));
    repeat_subscribe(&caller(&service, "bank/next"), "q").await;
    assert!(reaches(&service, "q").await);
}

#[tokio::test]
async fn copies_for_an_unknown_subscriber_wait_while_it_may_be_revoked() {
    let (service, _node) = start_shared().await;
    let grant_manage = async |accounts: &[&str]| {
        let grant = |name| json!({"namespace": "bank", "serviceAccount": name, "rights": ["manage"]});
        let grants = Value::from_iter(accounts.iter().map(grant));
        let topic = json!({"object": object("shop", "t"), "topicName": "t", "grants": grants});
        declare(&service, Realm::Cluster, "topics", topic).await;
    };
    grant_manage(&["app"]).await;
    set_queues(&service, &[("bank", "q")]).await;
    subscribe(&caller(&service, "bank/app"), "t", "q", |_| ()).await;
    store_as_released(&service).await;
    for (accounts, denied, flows) in [
        (&["app"][..], "bank/other", true),
        (&["app"], "bank/app", false),
        (&[], "bank/other", false),
        (&["app", "next"], "bank/app", false),
        (&["*"], "bank/other", false),
        (&["*"], "banker/app", true),
    ] {
        grant_manage(accounts).await;
        service.deny(&[denied.parse().unwrap()]);
        assert_eq!(reaches(&service, "q").await, flows, "{accounts:?}, {denied}");
        assert_eq!(cause(&service, "t", "q").await.is_none(), flows);
    }
    let _dispatchers = dispatch::start(&service);
    assert_eq!(bodies(&service, "q", 4).await, ["m"; 4]);
}

#[tokio::test]
async fn a_hold_is_explained_and_ends_with_any_rightful_renewal() {
    for by in ["identity", "object", "key"] {
        let (service, _node) = start_shared().await;
        service.deny(&["bank/earlier".parse().unwrap()]);
        declare_topic(&service, Realm::Cluster, json!({"subscribers": ["bank"]})).await;
        set_queues(&service, &[("bank", "q")]).await;
        subscribe(&caller(&service, "bank/app"), "t", "q", |_| ()).await;
        store_as_released(&service).await;
        assert!(!reaches(&service, "q").await);
        let notice = status(&service, "t", "q").await.failure.unwrap().last_error;
        assert!(notice.contains("repeat Subscribe") && notice.contains("are held"), "{notice}");
        assert_eq!(service.cores.topics.log_new_holds(&Default::default()).len(), 1);
        match by {
            "identity" => repeat_subscribe(&caller(&service, "bank/app"), "q").await,
            "key" => repeat_subscribe(&service, "q").await,
            _ => {
                declare(
                    &service,
                    Realm::Cluster,
                    "subscriptions",
                    declared("bank", "q", &Target::Queue("q".into())),
                )
                .await
            }
        }
        assert_eq!(cause(&service, "t", "q").await, None, "{by}");
        let _dispatchers = dispatch::start(&service);
        assert_eq!(bodies(&service, "q", 1).await, ["m"]);
    }
}

#[tokio::test]
async fn the_grants_of_its_target_revoke_an_unknown_subscriber_for_its_dead_letter_queue_too() {
    let (service, _node) = start_shared().await;
    declare_topic(&service, Realm::Cluster, json!({})).await;
    let only_app = json!([{"namespace": "bank", "serviceAccount": "app", "rights": ["send"]}]);
    let mut target = wanted("bank", "q");
    target.definition.grants = serde_json::from_value(only_app).unwrap();
    let queues = [target, wanted("bank", "dead")];
    assert_eq!(
        service.declarations().declare_queues(Realm::Cluster, &queues, Leaving::Others).await.problems,
        []
    );
    subscribe(&caller(&service, "bank/app"), "t", "q", |it| it.dead_letter_queue = Some("dead".into())).await;
    store_as_released(&service).await;
    let unknown = subscription(&service, "t", "q").await;
    assert!(service.cores.topics.dead_letter_queue(&unknown).is_some());
    service.deny(&["bank/app".parse().unwrap()]);
    assert!(service.cores.topics.dead_letter_queue(&unknown).is_none());
}

#[tokio::test]
async fn another_teams_envelope_that_is_too_large_is_parked_and_fails_no_publish() {
    for name in ["t", "t.fifo"] {
        let (service, _node) = start_shared().await;
        topic(&service, name).await;
        set_queues(&service, &[("bank", "q")]).await;
        subscribe(&service, name, "q", |it| it.format = Format::Sns).await;
        // JSON takes six bytes for each of these.
        let large = "\u{1}".repeat(200 << 10);
        let batch = ["1", &large, "2"].map(|body| Publication { group: Some("g".into()), ..message(body) });
        let publish = async || service.topics().publisher(name).await.unwrap().publish(batch.to_vec()).await;
        assert!(matches!(publish().await, Err(TopicError::MessageTooLarge { .. })));
        service.queues().set_naming(Naming::PerNamespace);
        assert!(publish().await.unwrap().iter().all(Result::is_ok));
        let _dispatchers = dispatch::start(&service);
        assert!(bodies(&service, "q", 2).await.iter().all(|body| body.starts_with('{')));
        until_status(&service, name, "q", |it| (it.backlog, it.parked) == (0, 1)).await;
        let parker = subscription(&service, name, "q").await;
        service.triage().redrive_parked(&parker, super::parking::everything()).await.unwrap();
        assert_eq!(bodies(&service, "q", 1).await, [large]);
    }
}

#[tokio::test]
async fn a_subscription_follows_its_queue_to_the_qualified_name() {
    for is_identity in [true, false] {
        let (service, _node) = start_shared().await;
        declare_topic(&service, Realm::Cluster, json!({"subscribers": ["bank"]})).await;
        set_queues(&service, &[("bank", "q")]).await;
        let client = if is_identity { caller(&service, "bank/app") } else { service.clone() };
        subscribe(&client, "t", "q", |_| ()).await;
        service.queues().set_naming(Naming::PerNamespace);
        set_queues(&service, &[("shop", "shop__q")]).await;
        assert!(!reaches(&service, "shop__q").await);
        set_queues(&service, &[("bank", "bank__q")]).await;
        let _dispatchers = dispatch::start(&service);
        assert_eq!(bodies(&service, "bank__q", 1).await, ["m"]);

        repeat_subscribe(&client, "bank__q").await;
        let change = client.topics().update_subscription::<TopicError>(
            "shop__t",
            SubscriptionKey::Name("q"),
            |it, _| {
                it.dialect = Dialect::Sns;
                Ok(())
            },
        );
        change.await.unwrap();
        assert!(reaches(&service, "bank__q").await);
        declare(&service, Realm::Cluster, "subscriptions", declared("bank", "q", &Target::Queue("q".into())))
            .await;
        assert_eq!(service.cores.topics.index.subscriptions().len(), 1, "it is adopted");
    }
}

#[tokio::test]
async fn the_backlog_for_an_undeclared_queue_passes_to_the_namespace_of_the_topic_or_the_only_one() {
    for (is_topic_declared, queues, passes) in [
        (true, &[("shop", "q"), ("bank", "other")][..], true),
        (true, &[("shop", "shop__q")], true),
        (true, &[("bank", "q")], false),
        (false, &[("bank", "q")], true),
        (false, &[("bank", "q"), ("shop", "other")], false),
    ] {
        let (service, _node) = start_shared().await;
        if is_topic_declared {
            declare_topic(&service, Realm::Cluster, json!({})).await;
        } else {
            topic(&service, "t").await;
        }
        queue(&service, "q", ROOMY).await;
        subscribe(&service, "t", "q", |_| ()).await;
        service.queues().delete_queue("q", IfInUse::Refuse).await.unwrap();
        publish(&service, "t", message("m")).await.unwrap();
        service.queues().set_naming(Naming::PerNamespace);
        set_queues(&service, queues).await;
        assert_eq!(cause(&service, "t", "q").await.is_none(), passes, "{queues:?}");
        if !passes {
            repeat_subscribe(&service, "q").await;
        }
        let _dispatchers = dispatch::start(&service);
        assert_eq!(bodies(&service, queues[0].1, 1).await, ["m"]);
    }
}

#[tokio::test]
async fn an_applied_subscription_of_the_last_release_keeps_its_reach_until_its_target_changes() {
    let (service, _node) = start_shared().await;
    declare_topic(&service, Realm::Manifests, json!({})).await;
    set_queues(&service, &[("shop", "old"), ("shop", "new")]).await;
    let reach_after_apply = async |target: &str| {
        for (name, target) in [("q", Target::Queue(target.into())), ("hook", endpoint(target))] {
            declare(&service, Realm::Manifests, "subscriptions", declared("shop", name, &target)).await;
        }
        let Some(Job::Push(push)) =
            service.cores.topics.job_of(&*subscription(&service, "t", "shop.hook").await)
        else {
            panic!("no push")
        };
        (reaches(&service, target).await, push.namespace.clone())
    };
    assert_eq!(reach_after_apply("old").await, (false, None));
    store_as_released(&service).await;
    assert_eq!(reach_after_apply("old").await, (true, Some("shop".into())));
    for _ in 0..2 {
        assert_eq!(reach_after_apply("new").await, (false, None));
    }
}

#[tokio::test]
async fn only_shares_limit_the_subscriptions_of_a_team_to_a_topic() {
    let (service, _node) = start_shared().await;
    declare_topic(&service, Realm::Cluster, json!({"subscribers": ["bank"], "maxMessageBytes": 1 << 20}))
        .await;
    let refusals = async |count: usize| {
        let items = Value::from_iter((0..count).map(|at| declared("bank", &format!("s{at}"), &endpoint(""))));
        let request = serde_json::from_value(json!({"subscriptions": items})).unwrap();
        service.topics().declare_topics(Realm::Cluster, &request).await.unwrap().problems().count()
    };
    assert_eq!([refusals(220).await, refusals(221).await], [0, 0]);
    service.queues().set_naming(Naming::PerNamespace);
    assert_eq!(refusals(222).await, 1);
}

#[tokio::test]
async fn with_names_per_namespace_only_the_owner_of_a_topic_lets_a_foreign_backlog_fail_a_publish() {
    let (service, _node) = start_shared().await;
    set_bounds(&service, 1, u64::MAX);
    declare_topic(&service, Realm::Cluster, json!({"maxMessageBytes": 1 << 20})).await;
    set_queues(&service, &[("bank", "q")]).await;
    subscribe(&service, "t", "q", |it| it.format = Format::Sns).await;
    let is_taken = async |body: &str| {
        service.cores.topics.measure_backlogs().await.unwrap();
        publish(&service, "t", message(body)).await.is_ok()
    };
    assert_eq!([is_taken("queue").await, is_taken("outbox").await, is_taken("m").await], [true, true, false]);
    service.cores.topics.cluster.node.set_shares(true);
    assert!(!is_taken("m").await, "quotas alone suspend nobody");
    service.queues().set_naming(Naming::PerNamespace);
    assert!(is_taken("m").await);
    assert_eq!(status(&service, "t", "q").await.missed, 1);
    assert_eq!(charged(&service).await, [Some("shop".into()), Some("bank".into())]);
    declare_topic(&service, Realm::Cluster, json!({"whenBacklogFull": "Refuse"})).await;
    assert!(!is_taken("m").await);
}

#[tokio::test]
async fn a_team_sees_what_its_service_accounts_subscribed_and_cannot_redirect_it() {
    let (service, _node) = start_shared().await;
    declare_topic(&service, Realm::Cluster, json!({})).await;
    set_queues(&service, &[("bank", "q"), ("shop", "foreign")]).await;
    subscribe(&caller(&service, "bank/app"), "t", "q", |_| ()).await;
    let [bank, shop] = ["bank", "shop"].map(|own| service.within(Arc::new(Scope::new(vec![own.into()]))));
    assert_eq!(status(&bank, "t", "q").await.tenant.as_deref(), Some("bank"));
    assert!(shop.topics().subscriptions(None).await.unwrap().is_empty());
    let change = bank.topics().update_subscription("t", SubscriptionKey::Name("q"), |it, _| {
        it.dead_letter_queue = Some("foreign".into());
        Ok(())
    });
    assert!(matches!(change.await, Err(TopicError::Forbidden(_))));
}

#[tokio::test]
async fn a_short_topic_name_outlives_adoption_and_is_never_signed() {
    let (service, _node) = start_shared().await;
    service.queues().set_naming(Naming::PerNamespace);
    set_queues(&service, &[("bank", "bank__q")]).await;
    let item = json!({"object": object("bank", "t"), "topicName": "t", "grants": grants()});
    declare(&service, Realm::Cluster, "topics", item).await;
    subscribe(&caller(&service, "bank/app"), "t", "q", |it| {
        (it.dialect, it.format) = (Dialect::Sns, Format::Sns)
    })
    .await;
    let assert_name = async |name: &str| {
        publish(&service, "bank__t", message("m")).await.unwrap();
        let envelope: Value = bodies(&service, "bank__q", 1).await[0].parse().unwrap();
        assert_eq!(envelope["TopicArn"], service.topics().default_origin().topic_arn(name));
    };
    assert_name("t").await;
    let item = json!({"object": object("bank", "q"), "topic": object("bank", "t"), "target": {"queue": "q"}, "format": "Sns"});
    declare(&service, Realm::Cluster, "subscriptions", item).await;
    assert_name("t").await;
    let sign = service.topics().update_topic::<TopicError>("bank__t", |_, labels| {
        *labels = labels.with(&[("attribute:SignatureVersion".into(), Some("2".into()))]);
        Ok(())
    });
    sign.await.unwrap();
    assert_name("bank__t").await;
}

#[tokio::test]
async fn a_declared_topic_keeps_the_tags_of_those_who_manage_it() {
    let (service, _node) = start_shared().await;
    declare_topic(&service, Realm::Cluster, json!({"publishers": ["bank"]})).await;
    let set = async |by: &Service, name: &str, text: &str| {
        let edit = |_: &mut TopicSettings, labels: &mut Labels| {
            *labels = labels.with(&[(name.into(), Some(text.into()))]);
            Ok::<_, TopicError>(())
        };
        by.topics().update_topic("t", edit).await
    };
    let [owner, publisher] =
        ["shop", "bank"].map(|team| service.within(Arc::new(Scope::new(vec![team.to_owned()]))));
    let manager = caller(&service, "bank/app");
    assert!(matches!(set(&publisher, "tag:a", "1").await, Err(TopicError::Forbidden(_))));
    set(&manager, "tag:a", "1").await.unwrap();
    set(&publisher, "tag:a", "1").await.unwrap();
    assert!(matches!(set(&manager, "attribute:SignatureVersion", "2").await, Err(TopicError::Forbidden(_))));
    set(&owner, "attribute:SignatureVersion", "2").await.unwrap();
    assert!(matches!(set(&owner, "engine:trace", "").await, Err(TopicError::Declared(_))));
    assert!(matches!(
        set(&manager, "attribute:Policy", &"x".repeat(33 << 10)).await,
        Err(TopicError::Invalid(_))
    ));
    declare_topic(&service, Realm::Cluster, json!({})).await;
    let topic = service.topics().topic("t").await.unwrap();
    assert_eq!((topic.labels.get("tag:a"), topic.signs_for_queues()), (Some("1"), true));
}
