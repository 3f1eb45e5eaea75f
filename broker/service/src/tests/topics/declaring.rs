//! Declared topics and subscriptions, and the keys of teams.

use cmq_admin::DeduplicationScope;
use cmq_admin::topics::{Outcome, Target};
use cmq_cluster::Scope;
use cmq_declarations::declare::{Leaving, QueueDeclaration, Takeover};
use cmq_engine::catalogue::{DeletionPolicy, Realm};
use cmq_model::QueueDefinition;
use cmq_topics::{Dialect, IfSubscribed, SubscriptionSettings, TopicError, TopicSettings};

use super::*;
use crate::Service;

fn object(namespace: &str) -> Value {
    json!({"namespace": namespace, "name": "orders"})
}

/// The topic of `shop`, and the subscription of `billing` to it.
fn orders() -> Value {
    json!({
        "topics": [{"object": object("shop"), "topicName": "orders", "publishers": ["web"], "subscribers": ["billing"]}],
        "subscriptions": [{"object": object("billing"), "topic": object("shop"), "target": {"queue": "q"}}],
    })
}

/// The codes of the problems, those of topics first.
async fn declare(service: &Service, request: Value) -> Vec<String> {
    let request = serde_json::from_value(request).unwrap();
    let response = json!(service.topics().declare_topics(Realm::Cluster, &request).await.unwrap());
    let lists = ["topics", "subscriptions", "withdrawTopics", "withdrawSubscriptions"];
    let outcomes = lists.into_iter().flat_map(|list| response[list].as_array().unwrap());
    outcomes.filter_map(|outcome| Some(outcome["problem"]["code"].as_str()?.to_owned())).collect()
}

/// A node with [`orders`], whose target queue belongs to `queue_owner`.
async fn start_declared(queue_owner: &str) -> (Service, TestNode) {
    let (service, node) = start(1, "undeclared").await;
    let queue = QueueDeclaration {
        name: "q".into(),
        owner: Realm::Cluster.object(queue_owner, "q"),
        declarer: None,
        links: Default::default(),
        takeover: Takeover::Nothing,
        definition: QueueDefinition { deletion_policy: DeletionPolicy::Delete, ..QueueDefinition::default() },
    };
    assert_eq!(
        service.declarations().declare_queues(Realm::Cluster, &[queue], Leaving::Named(&[])).await.problems,
        []
    );
    assert!(declare(&service, orders()).await.is_empty());
    (service, node)
}

#[tokio::test]
async fn an_adoption_never_widens_the_scope_of_deduplication() {
    let (service, node) = start(1, "other").await;
    let settings = TopicSettings { fifo: Some(DeduplicationScope::MessageGroup), ..TopicSettings::default() };
    service.topics().create_topic("a.fifo", settings, Labels::default()).await.unwrap();
    for (scope, problems) in [("Queue", &["invalid"][..]), ("MessageGroup", &[])] {
        let topic = json!({"object": object("shop"), "topicName": "a.fifo", "adopt": true, "fifo": scope});
        assert_eq!(declare(&service, json!({"topics": [topic]})).await, problems, "{scope}");
    }
    node.end().await;
}

#[tokio::test]
async fn an_unchanged_or_refused_declaration_writes_nothing() {
    let (service, node) = start_declared("billing").await;
    let hash = async || node.handle.query(|driver| driver.catalogue().unwrap().hash()).await.unwrap();
    let before = hash().await;
    assert!(declare(&service, orders()).await.is_empty());
    for (list, field, value, code) in [
        ("topics", "topicName", json!("renamed"), "immutable"),
        ("topics", "filterType", json!("RoutingKey"), "immutable"),
        ("topics", "maxMessageBytes", json!(1), "invalid"),
        ("topics", "object", object("rival"), "name_taken"),
        ("subscriptions", "topic", object("rival"), "topic_missing"),
        ("subscriptions", "object", object("rival"), "namespace_not_allowed"),
        ("subscriptions", "object", object("a.b"), "invalid"),
        ("subscriptions", "target", json!({"http": {"url": "ftp://"}}), "endpoint_not_allowed"),
    ] {
        let mut request = orders();
        request[list][0][field] = value;
        assert_eq!(declare(&service, request).await, [code], "{list}.{field}");
    }
    let mut adoption = json!({"topics": [{"object": object("rival"), "topicName": "undeclared"}]});
    assert_eq!(declare(&service, adoption.clone()).await, ["exists"]);
    assert_eq!(hash().await, before);
    adoption["topics"][0]["adopt"] = true.into();
    assert!(declare(&service, adoption).await.is_empty());

    let topics = json!({"withdrawTopics": [object("shop"), object("rival"), object("nobody")]});
    for request in [topics, json!({"withdrawSubscriptions": [object("billing")]})] {
        assert!(declare(&service, request).await.is_empty());
    }
    assert!(service.topics().all().await.unwrap().is_empty());
    node.end().await;
}

#[tokio::test]
async fn a_team_does_what_the_topic_lists_it_for() {
    let (service, node) = start_declared("billing").await;
    let [web, billing, rival] =
        ["web", "billing", "rival"].map(|own| service.within(Arc::new(Scope::new(vec![own.into()]))));
    for (team, seen) in [(&web, (1, 0)), (&billing, (1, 1)), (&rival, (0, 0))] {
        assert_eq!(
            (
                team.topics().all().await.unwrap().len(),
                team.topics().subscriptions(None).await.unwrap().len()
            ),
            seen
        );
    }
    assert!(matches!(rival.topics().publisher("orders").await, Err(TopicError::TopicMissing(_))));
    assert!(matches!(billing.topics().publisher("orders").await, Err(TopicError::Forbidden(_))));
    publish(&web, "orders", message("m")).await.unwrap();
    assert_eq!(bodies(&billing, "q", 0).await, ["m"]);

    let create = async |team: &Service| {
        team.topics().create_topic("orders", Default::default(), Default::default()).await
    };
    assert!(matches!(create(&web).await, Err(TopicError::TopicExists(_))));
    assert!(matches!(create(&rival).await, Err(TopicError::NoCreation)));
    let settings =
        SubscriptionSettings::new(Dialect::Sns, service.topics().default_origin(), Target::Queue("q".into()));
    assert!(
        !billing
            .topics()
            .subscribe("orders", None, settings.clone(), Labels::default())
            .await
            .unwrap()
            .is_new
    );
    assert!(matches!(
        web.topics().subscribe("orders", None, settings, Labels::default()).await,
        Err(TopicError::NoCreation)
    ));
    assert!(matches!(
        web.topics().delete_topic("orders", IfSubscribed::Unsubscribe).await,
        Err(TopicError::Declared(_))
    ));
    let key = SubscriptionKey::Name("billing.orders");
    assert!(matches!(billing.topics().unsubscribe("orders", key).await, Err(TopicError::Declared(_))));

    let set = async |team: &Service, label: &str| {
        team.queues().change_queue("q", Default::default(), vec![(label.into(), Some("{}".into()))]).await
    };
    assert!(matches!(set(&rival, "Policy").await, Err(ServiceError::QueueMissing(_))));
    assert!(matches!(set(&billing, "other").await, Err(ServiceError::Declared(..))));
    set(&billing, "Policy").await.unwrap();
    assert_eq!(billing.queues().find("q").await.unwrap().labels.get("Policy"), Some("{}"));

    let mut revoked = orders();
    revoked["topics"][0]["subscribers"] = json!([]);
    assert_eq!(declare(&service, revoked).await, ["namespace_not_allowed"]);
    assert_eq!(publish(&web, "orders", message("m")).await.unwrap().matched, 0);
    assert_eq!(cause(&service, "orders", "billing.orders").await, Some(FailureCause::NamespaceNotAllowed));
    node.end().await;
}

#[tokio::test]
async fn the_queue_of_another_namespace_counts_as_missing() {
    holds_unless(Fault::ForeignQueue, async || {
        let (service, node) = start_declared("rival").await;
        publish(&service, "orders", message("m")).await.unwrap();
        let backlog = status(&service, "orders", "billing.orders").await.backlog;
        let leaked = bodies(&service, "q", 0).await;
        node.end().await;
        backlog == 1 && leaked.is_empty()
    })
    .await;
}

#[tokio::test]
async fn a_withdrawal_waits_for_copies_unless_it_says_delete() {
    let (service, node) = start_declared("rival").await;
    let matched = async || publish(&service, "orders", message("m")).await.unwrap().matched;
    assert_eq!(matched().await, 1);
    let mut both = json!({"withdrawTopics": [object("shop")], "withdrawSubscriptions": [object("billing")]});
    assert_eq!(declare(&service, both.clone()).await, ["busy", "busy"]);
    assert_eq!(matched().await, 0);

    let mut corrected = orders();
    corrected["subscriptions"][0]["draining"] = true.into();
    corrected["subscriptions"][0]["target"]["queue"] = "other".into();
    assert!(declare(&service, corrected.clone()).await.is_empty());
    assert_eq!(
        (matched().await, &*status(&service, "orders", "billing.orders").await.endpoint),
        (0, "other")
    );
    assert!(declare(&service, orders()).await.is_empty());
    assert_eq!(matched().await, 1);

    both["withdrawSubscriptions"][0]["deletionPolicy"] = "Delete".into();
    let request = serde_json::from_value(both).unwrap();
    let response = service.topics().declare_topics(Realm::Cluster, &request).await.unwrap();
    assert_eq!((response.dropped, response.problems().count()), (2, 0));
    assert_eq!(declare(&service, corrected).await, ["invalid"], "a late correction must not subscribe again");
    node.end().await;
}

#[tokio::test]
async fn the_withdrawal_of_a_topic_waits_for_the_copies_of_a_client_too() {
    let (service, node) = start_declared("billing").await;
    subscribe(&service, "orders", "hook", |settings| settings.target = endpoint("down")).await;
    assert_eq!(publish(&service, "orders", message("m")).await.unwrap().matched, 2);
    let mut request = json!({"withdrawTopics": [object("shop")]});
    assert_eq!(declare(&service, request.clone()).await, ["busy"]);
    assert_eq!(status(&service, "orders", "hook").await.backlog, 1);

    request["withdrawTopics"][0]["deletionPolicy"] = "Delete".into();
    let request = serde_json::from_value(request).unwrap();
    let response = service.topics().declare_topics(Realm::Cluster, &request).await.unwrap();
    assert_eq!((response.dropped, response.problems().count()), (1, 0));
    node.end().await;
}

#[tokio::test]
async fn a_withdrawal_that_waits_says_for_how_many_copies() {
    let (service, node) = start_declared("rival").await;
    publish(&service, "orders", message("m")).await.unwrap();
    let request = serde_json::from_value(json!({"withdrawSubscriptions": [object("billing")]})).unwrap();
    let response = service.topics().declare_topics(Realm::Cluster, &request).await.unwrap();
    let [Outcome::Problem(problem)] = &response.withdraw_subscriptions[..] else { panic!("{response:?}") };
    assert!(problem.message.contains("1 waiting, 0 parked"), "{problem:?}");
    node.end().await;
}

/// The owner of each subscription of `orders`, after its name.
async fn owners(service: &Service) -> Vec<String> {
    let all = service.topics().subscriptions(Some("orders")).await.unwrap();
    let owner = |it: &Subscription| it.owner.as_ref().map(|it| format!("{}/{}", it.namespace, it.name));
    all.iter().map(|it| format!("{} {}", it.name, owner(it).unwrap_or("-".into()))).collect()
}

#[tokio::test]
async fn an_object_adopts_the_subscription_of_a_client_unless_another_team_has_a_claim() {
    let (service, node) = start_declared("billing").await;
    assert!(declare(&service, json!({"withdrawSubscriptions": [object("billing")]})).await.is_empty());
    subscribe(&service, "orders", "q", |_| ()).await;
    subscribe(&service, "orders", "hook", |it| {
        (it.target, it.origin.region) = (endpoint(""), "eu-north-1".into())
    })
    .await;
    publish(&service, "orders", message("m")).await.unwrap();
    let before = status(&service, "orders", "hook").await;

    let narrower = json!({"object": object("shop"), "topic": object("shop"), "target": endpoint(""), "filter": {"tags": ["a"]}});
    assert_eq!(declare(&service, json!({"subscriptions": [narrower]})).await.len(), 1);

    let queue = || Target::Queue("q".into());
    for (namespace, name, target) in [
        ("shop", "foreign", queue()),
        ("billing", "foreign", endpoint("")),
        ("billing", "own", queue()),
        ("shop", "own", endpoint("")),
        ("shop", "own", endpoint("")),
    ] {
        let owner = json!({"namespace": namespace, "name": name});
        let item = json!({"object": owner, "topic": object("shop"), "target": target});
        assert!(declare(&service, json!({"subscriptions": [item]})).await.is_empty());
    }
    assert_eq!(
        owners(&service).await,
        ["billing.foreign billing/foreign", "hook shop/own", "q billing/own", "shop.foreign shop/foreign"]
    );
    let after = status(&service, "orders", "hook").await;
    assert_eq!((after.arn, after.backlog), (before.arn, 1));
    assert_eq!(subscription(&service, "orders", "hook").await.settings.dialect, Dialect::Cmq);
    node.end().await;
}

#[tokio::test]
async fn a_subscription_is_found_by_its_owner_and_not_overwritten_for_its_name() {
    let (service, node) = start_declared("billing").await;
    let [from, to] = ["orders", "renamed"].map(|name| Realm::Cluster.object("billing", name));
    assert!(cmq_topics::handover::subscription(&service.cores.topics, &from, to).await.unwrap());
    let mut renamed = orders();
    renamed["subscriptions"][0]["object"]["name"] = "renamed".into();
    for request in [renamed, orders(), orders()] {
        assert!(declare(&service, request).await.is_empty());
    }
    assert_eq!(owners(&service).await, ["billing.orders billing/renamed", "billing.orders_2 billing/orders"]);
    node.end().await;
}

#[tokio::test]
async fn a_draining_topic_takes_nothing_new_and_goes_with_its_last_subscription() {
    let (service, node) = start_declared("billing").await;
    let call = cmq_topics::declare::Declaration::new(service.topics(), Realm::Cluster);
    call.drain_topic(&service.topics().topic("orders").await.unwrap()).await.unwrap();
    service.cores.topics.finish_removals().await.unwrap();
    let settings = SubscriptionSettings::new(Dialect::Cmq, service.topics().default_origin(), endpoint(""));
    let refusal = service.topics().subscribe("orders", None, settings, Labels::default()).await.unwrap_err();
    assert!(refusal.to_string().contains("declare it again"), "{refusal}");
    assert!(declare(&service, json!({"withdrawSubscriptions": [object("billing")]})).await.is_empty());
    service.cores.topics.finish_removals().await.unwrap();
    assert!(matches!(service.topics().topic("orders").await, Err(TopicError::TopicMissing(_))));
    node.end().await;
}
