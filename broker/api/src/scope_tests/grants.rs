//! The key `web`, which stands for `shop/web`, and has only what is granted.

mod api3;
mod table;

use std::sync::Arc;

use cmq_admin::access::Right::{Manage, Receive, Send, View};
use cmq_admin::access::{Grant, Right};
use cmq_admin::topics::{DeclareTopicsRequest, DeclaredTopic, ObjectName, Outcome};
use cmq_base::testing::SOON;
use cmq_cluster::Scope;
use cmq_cluster::trail::Object;
use cmq_model::QueueDefinition;

use super::*;

fn to_web(rights: &[Right]) -> Vec<Grant> {
    let grant = |right: &Right| Grant {
        service_account: "web".into(),
        namespace: Some("shop".into()),
        rights: vec![*right],
    };
    rights.iter().map(grant).collect()
}

impl Teams {
    /// Replaces the grants of a declared queue.
    async fn grant(&self, queue: &str, rights: &[Right]) {
        let service = &self.broker.service;
        let entry = service.queues().find(queue).await.unwrap();
        let team = entry.namespace().unwrap();
        let wanted = QueueDeclaration {
            name: queue.into(),
            owner: entry.owner.clone().unwrap().object,
            declarer: None,
            links: Default::default(),
            takeover: Takeover::Nothing,
            definition: QueueDefinition {
                deletion_policy: DeletionPolicy::Retain,
                settings: entry.attributes.settings,
                dead_letter: entry.attributes.dead_letter.map(|policy| policy.rule.with_target(team)),
                grants: to_web(rights),
                ..QueueDefinition::default()
            },
        };
        assert_eq!(
            service
                .declarations()
                .declare_queues(Realm::Cluster, &[wanted], Leaving::Named(&[]))
                .await
                .problems,
            []
        );
        self.broker.come_level().await;
    }

    /// Declares the topic `news` of the shop.
    async fn grant_topic(&self, grants: Vec<Grant>) {
        let object = ObjectName { namespace: "shop".into(), name: "news".into() };
        let topic = DeclaredTopic { object, topic_name: "news".into(), grants, ..DeclaredTopic::default() };
        let request = DeclareTopicsRequest { topics: vec![topic], ..DeclareTopicsRequest::default() };
        let response = self.broker.service.topics().declare_topics(Realm::Cluster, &request).await.unwrap();
        assert!(matches!(response.topics[0], Outcome::Done(_)), "{response:?}");
    }

    async fn poll_of_web(&self, change: impl Future<Output = ()>) -> Result<Value, String> {
        self.grant("shop", &[Receive]).await;
        self.until_waiting(0, SOON).await;
        let poll = self.sqs("web", "ReceiveMessage", json!({"QueueUrl": "shop", "WaitTimeSeconds": 20}));
        let change = async {
            self.until_waiting(1, SOON).await;
            change.await;
            self.until_waiting(0, std::time::Duration::from_secs(15)).await;
        };
        tokio::join!(poll, change).0
    }
}

#[tokio::test]
async fn a_long_poll_ends_with_its_right() {
    let teams = Teams::start().await;
    assert_refused(teams.poll_of_web(teams.grant("shop", &[Send])).await, "lacks the right receive");
    assert_refused(teams.poll_of_web(teams.grant("shop", &[])).await, MISSING);
    let renamed = teams.broker.replace_keys("[{id: AKIDweb, secret: s, serviceAccount: shop/other}]");
    assert_refused(teams.poll_of_web(renamed).await, "the access key changed");
}

#[tokio::test]
async fn completing_a_message_needs_receive_on_its_queue() {
    let teams = Teams::start().await;
    teams.grant("shop", &[Send]).await;
    let completes =
        json!({"cmq.completes": {"DataType": "String", "StringValue": teams.fill("bank", 1).await}});
    let send = json!({"QueueUrl": "shop", "MessageBody": "m", "MessageAttributes": completes});
    assert_refused(teams.sqs("web", "SendMessage", send.clone()).await, "ReceiptHandleIsInvalid");
    teams.grant("bank", &[Send, Manage]).await;
    assert_refused(teams.sqs("web", "SendMessage", send.clone()).await, "lacks the right receive");
    teams.grant("bank", &[Receive]).await;
    teams.sqs("web", "SendMessage", send).await.unwrap();
}

#[tokio::test]
async fn a_move_task_needs_send_on_destinations_of_the_same_namespace() {
    let teams = Teams::start().await;
    let start = |to: Option<&str>| {
        teams.sqs(
            "web",
            "StartMessageMoveTask",
            json!({"SourceArn": arn("shop"), "DestinationArn": to.map(arn)}),
        )
    };
    teams.grant("shop", &[Manage]).await;
    assert_refused(start(None).await, "a grant on a queue that uses it");
    teams.grant("shop-source", &[Manage]).await;
    teams.grant("bank", &[Send]).await;
    assert_refused(start(None).await, "lacks the right send");
    assert_refused(start(Some("shop-source")).await, "lacks the right send");
    assert_refused(start(Some("bank")).await, "another namespace");
    teams.grant("shop-source", &[Send]).await;
    teams.declare("shop", "hidden", Some("shop")).await;
    assert_refused(start(None).await, "name a destination");
    start(Some("shop-source")).await.unwrap();
}

#[tokio::test]
async fn a_subscription_needs_send_and_does_not_follow_its_queue_to_another_team() {
    let teams = Teams::start().await;
    let subscribe = async |target: &str| {
        teams.cmq("web", "Subscribe", &format!("topicName=news&subscriptionName=s&{target}")).await
    };
    teams.grant_topic(to_web(&[Manage, Send])).await;
    teams.grant("shop", &[Receive]).await;
    assert_refused(subscribe("protocol=http&endpoint=http://127.0.0.1:1/").await, "only queues");
    assert_refused(subscribe("protocol=queue&endpoint=bank").await, "4440");
    assert_refused(subscribe("protocol=queue&endpoint=shop").await, "lacks the right send");
    teams.grant("shop", &[Send]).await;
    subscribe("protocol=queue&endpoint=shop").await.unwrap();
    for owner in ["shop", "bank"] {
        teams.declare(owner, "shop", None).await;
        teams.cmq("web", "PublishMessage", "topicName=news&msgBody=m").await.unwrap();
        assert_eq!(
            teams.broker.service.queues().describe_queue("shop").await.unwrap().counts.active,
            1,
            "{owner}"
        );
    }
}

#[tokio::test]
async fn receive_for_a_whole_namespace_admits_its_subscriptions() {
    let teams = Teams::start().await;
    let subscription = json!({
        "object": {"namespace": "bank", "name": "s"},
        "topic": {"namespace": "shop", "name": "news"},
        "target": cmq_admin::topics::Target::Queue("bank".into()),
    });
    let request = serde_json::from_value(json!({"subscriptions": [subscription]})).unwrap();
    for (name, right, is_admitted) in [("web", Receive, false), ("*", Manage, false), ("*", Receive, true)] {
        teams
            .grant_topic(vec![Grant {
                service_account: name.into(),
                namespace: Some("bank".into()),
                rights: vec![right],
            }])
            .await;
        let response = teams.broker.service.topics().declare_topics(Realm::Cluster, &request).await.unwrap();
        assert_eq!(matches!(response.subscriptions[0], Outcome::Done(_)), is_admitted, "{response:?}");
        let identity = "bank/web".parse().unwrap();
        let decision =
            teams.broker.service.topics().decide(&identity, Receive, Object::Topic("news")).await.unwrap();
        assert_eq!(decision.allowed, is_admitted, "{decision:?}");
    }
}

#[tokio::test]
async fn grants_reach_neither_other_keys_nor_a_call_that_names_no_right() {
    let teams = Teams::start().await;
    teams.grant("bank", &Right::ALL).await;
    assert_refused(teams.sqs("shop", "PurgeQueue", json!({"QueueUrl": "bank"})).await, MISSING);
    teams.sqs("both", "PurgeQueue", json!({"QueueUrl": "bank"})).await.unwrap();
    let unchecked = teams.broker.service.within(Arc::new(Scope::of_identity("shop/web".parse().unwrap())));
    assert!(
        unchecked.queues().find("bank").await.is_err()
            && unchecked.needing(View).queues().find("bank").await.is_ok()
    );
}
