//! Outboxes, their dispatchers, and the status that they report.

use cmq_admin::topics::{FailureCause, HttpTarget, Retry, Secret, Target};
use cmq_cluster::Rules;
use cmq_topics::{
    BACKLOG_RETENTION, CONFIRM_WITHIN, DELIVER_WITHIN, Dialect, ENDPOINT_USER, GiveUpReason, IfSubscribed,
    LEASE, MessageKind, Publication, PushMessage, SubscriptionKey, SubscriptionSettings, TopicError,
};

use super::*;
use crate::Service;
use crate::tests::dispatch;
use crate::tests::topics::start;

#[tokio::test]
async fn a_message_waits_for_its_queue() {
    holds_unless(Fault::DeleteBeforeSend, async || {
        let (service, node) = start(2, "t").await;
        let _dispatchers = dispatch::start(&service);
        subscribe(&service, "t", "q", |_| ()).await;
        assert_eq!(cause(&service, "t", "q").await, Some(FailureCause::QueueMissing));
        publish(&service, "t", message("m")).await.unwrap();
        until("a try of the dispatcher", || service.cores.topics.index.totals().read().failed_tries >= 1)
            .await;
        let backlog = status(&service, "t", "q").await.backlog;
        queue(&service, "q", ROOMY).await;
        let arrived = take(&service, "q", backlog as usize).await;
        assert!(arrived.iter().all(|copy| copy.head == message("m").head()));
        assert_eq!(cause(&service, "t", "q").await, None);
        node.end().await;
        arrived.len() == 1
    })
    .await;
}

#[tokio::test]
async fn every_broker_shows_the_status_that_one_has_observed() {
    let nodes = TestNode::start_cluster(3, Rules::default()).await;
    let [first, second, third] = [0, 1, 2].map(|at| &nodes[at].service);
    topic(first, "t").await;
    subscribe(first, "t", "hook", |settings| settings.target = endpoint("?key=secret")).await;
    let observe = async |service: &Service, error: Option<&str>| {
        let activity = subscription(service, "t", "hook").await.activity.clone();
        match error {
            Some(error) => activity.failed(FailureCause::EndpointFailing, error, service.cluster().clock().0),
            None => activity.delivered(1, service.cluster().clock().0),
        }
        activity.unsubscribed(1);
        service.cores.topics.report_health().await;
        status(third, "t", "hook").await
    };
    let began = observe(first, Some("refused\n")).await.failure.unwrap();
    assert_eq!(began.last_error, "refused\u{fffd}");
    let later = observe(second, Some("503")).await.failure.unwrap();
    assert_eq!((later.failing_since_ms, &*later.last_error), (began.failing_since_ms, "503"));
    let row = observe(second, None).await;
    assert_eq!((row.failure, row.dropped, &*row.endpoint), (None, 3, "http://127.0.0.1:1/"));
    assert_eq!(cause(first, "t", "hook").await, None, "an old failure is not reported again");
}

#[tokio::test]
async fn a_changed_subscription_gets_a_new_dispatcher_and_keeps_its_outbox() {
    let (service, node) = start(1, "t").await;
    let (mut outboxes, _dispatchers) = intercept(&service);
    queue(&service, "dead", ROOMY).await;
    subscribe(&service, "t", "hook", |settings| settings.target = endpoint("old")).await;
    let published =
        publish(&service, "t", Publication { tags: vec!["red".into()], ..message("m") }).await.unwrap();
    let (old, settings) = outboxes.recv().await.unwrap();
    assert_eq!(settings.retry, Retry::ExponentialDecay);
    let leased = next(&old).await;
    let expected =
        PushMessage { id: published.id, kind: MessageKind::Raw, body: "m".into(), tags: vec!["red".into()] };
    assert_eq!((&leased.message, leased.receive_count), (&expected, 1));
    old.retry(leased, Duration::ZERO).await;

    let change = service.topics().update_subscription::<TopicError>(
        "t",
        SubscriptionKey::Name("hook"),
        |settings, _| {
            (settings.target, settings.dead_letter_queue) = (endpoint("new"), Some("dead".into()));
            Ok(())
        },
    );
    change.await.unwrap();
    let (new, settings) = outboxes.recv().await.unwrap();
    assert!(old.receive(1).await.is_none());
    assert_eq!(Target::Http(settings.target), endpoint("new"));
    new.give_up(next(&new).await, GiveUpReason::RetriesExhausted).await;
    assert_eq!(bodies(&service, "dead", 0).await, ["m"]);
    assert_eq!(status(&service, "t", "hook").await.backlog, 0);
    service.topics().delete_topic("t", IfSubscribed::Unsubscribe).await.unwrap();
    new.closed().await;
    node.end().await;
}

#[tokio::test]
async fn an_endpoint_gets_messages_only_after_it_has_confirmed() {
    let (service, node) = start(1, "t").await;
    let (mut outboxes, _dispatchers) = intercept(&service);
    topic(&service, "other").await;
    subscribe(&service, "t", "hook", |settings| {
        (settings.target, settings.is_pending) = (endpoint(""), true)
    })
    .await;
    assert_eq!(publish(&service, "t", message("early")).await.unwrap().matched, 0);
    let (outbox, _) = outboxes.recv().await.unwrap();
    let request = next(&outbox).await;
    assert_eq!(request.message.kind, MessageKind::SubscriptionConfirmation);
    let body: Value = serde_json::from_slice(&request.message.body).unwrap();
    outbox.ack(request).await;
    let token = body["Token"].as_str().unwrap();
    assert_eq!(
        service.topics().confirm_subscription("other", token).await.unwrap_err(),
        TopicError::TokenInvalid
    );
    for _ in 0..2 {
        assert!(!service.topics().confirm_subscription("t", token).await.unwrap().settings.is_pending);
    }
    publish(&service, "t", message("m")).await.unwrap();
    assert_eq!(next(&outbox).await.message.body, "m");
    node.end().await;
}

#[tokio::test]
async fn what_is_too_old_is_given_up_and_counted() {
    let dir = tempfile::tempdir().unwrap();
    let config = Config { is_clock_manual: true, ..Config::standalone(1, (1, [7; 32])) };
    let node = TestNode::start_as(dir.path(), config, Rules::default()).await;
    let service = &node.service;
    topic(service, "t").await;
    queue(service, "dead", ROOMY).await;
    subscribe(service, "t", "absent", |settings| settings.dead_letter_queue = Some("dead".into())).await;
    subscribe(service, "t", "paused", |settings| {
        (settings.target, settings.is_paused) = (endpoint("a"), true)
    })
    .await;
    subscribe(service, "t", "pending", |settings| {
        (settings.target, settings.is_pending) = (endpoint("b"), true)
    })
    .await;
    publish(service, "t", message("m")).await.unwrap();

    service.advance_clock(DELIVER_WITHIN + LEASE).await.unwrap();
    let dispatchers = dispatch::start(service);
    assert_eq!(bodies(service, "dead", 1).await, ["m"]);
    dispatchers.send_replace(true);
    dispatchers.closed().await;
    service.cores.topics.expire_pending_subscriptions().await.unwrap();
    assert_eq!(service.topics().subscriptions(None).await.unwrap().len(), 3);

    service.advance_clock(BACKLOG_RETENTION).await.unwrap();
    service.cores.topics.expire_pending_subscriptions().await.unwrap();
    assert_eq!(service.topics().subscriptions(None).await.unwrap().len(), 2);
    assert_eq!(status(service, "t", "paused").await.backlog, 1);
    service.advance_clock(BACKLOG_RETENTION).await.unwrap();
    until_status(service, "t", "paused", |status| (status.backlog, status.dropped) == (0, 1)).await;
    node.end().await;
}

#[tokio::test]
async fn a_deactivated_subscription_holds_its_backlog_until_it_is_restored_or_expires() {
    let (service, _node) = start_with_clock("t").await;
    for name in ["kept", "lost"] {
        subscribe(&service, "t", name, |it| (it.target, it.dialect) = (endpoint(name), Dialect::Sns)).await;
    }
    publish(&service, "t", message("m")).await.unwrap();
    for name in ["kept", "kept", "lost"] {
        assert!(service.topics().deactivate_subscription("t", SubscriptionKey::Name(name)).await.unwrap());
    }
    assert!(service.cores.topics.jobs().is_empty());
    assert_eq!(publish(&service, "t", message("late")).await.unwrap().matched, 0);
    let token = service
        .cores
        .topics
        .index
        .tokens()
        .unwrap()
        .issue(subscription(&service, "t", "kept").await.id, u64::MAX);
    service.topics().confirm_subscription("t", &token).await.unwrap();
    service.advance_clock(CONFIRM_WITHIN + LEASE).await.unwrap();
    service.cores.topics.expire_pending_subscriptions().await.unwrap();
    assert_eq!(service.topics().subscriptions(None).await.unwrap().len(), 1);
    let (mut outboxes, _dispatchers) = intercept(&service);
    assert_eq!(next(&outboxes.recv().await.unwrap().0).await.message.body, "m");
}

#[tokio::test]
async fn each_user_of_a_url_gets_its_own_subscription_back_after_a_restore() {
    let (service, _node) = start(1, "t").await;
    let subscribe = async |user: &str| {
        let authorization = Some(Secret(user.into()));
        let target =
            HttpTarget { url: endpoint("").endpoint().into(), authorization, ..HttpTarget::default() };
        let settings =
            SubscriptionSettings::new(Dialect::Sns, service.topics().default_origin(), Target::Http(target));
        let labels = Labels::from_iter([(ENDPOINT_USER.into(), user.into())]);
        service.topics().subscribe("t", None, settings, labels).await.unwrap().subscription
    };
    let (a, b) = tokio::join!(subscribe("a"), subscribe("b"));
    assert_ne!(a.id, b.id);
    for name in [&a.name, &b.name] {
        let omit =
            service.topics().update_subscription::<TopicError>("t", SubscriptionKey::Name(name), |it, _| {
                if let Target::Http(http) = &mut it.target {
                    *http = http.without_credentials().unwrap();
                }
                Ok(())
            });
        omit.await.unwrap();
    }
    for (user, old) in [("b", b), ("a", a)] {
        let new = subscribe(user).await;
        assert_eq!((new.id, &new.settings), (old.id, &old.settings));
    }
}
