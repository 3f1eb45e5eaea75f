//! Redrives of parked copies and dead letters: each copy once, in the current format, and never counted as a loss.

use cmq_admin::topics::Format;
use cmq_cluster::types;
use cmq_cluster::walk::{BodyPart, StoredMessage};
use cmq_engine::attributes::{AttributesPatch, QueueAttributes, QueueSettings};
use cmq_engine::head::{Attribute, AttributeValue};
use cmq_topics::{Publication, SubscriptionKey, SubscriptionSettings, TopicError};
use cmq_triage::MessageName;

use super::parking::everything;
use super::*;
use crate::Service;
use crate::tests::dispatch;

/// Subscribes the queue `q`, which gives up bodies of more than 1 KiB.
async fn subscribe_small_queue(service: &Service, topic: &str, edit: impl FnOnce(&mut SubscriptionSettings)) {
    queue(service, "q", ROOMY).await;
    limit_size(service, 1_024).await;
    subscribe(service, topic, "q", edit).await;
}

async fn limit_size(service: &Service, bytes: u32) {
    let patch = AttributesPatch { max_message_bytes: Some(bytes), ..AttributesPatch::default() };
    service.queues().change_queue("q", patch, Vec::new()).await.unwrap();
}

fn large(number: usize) -> String {
    format!("{number:02000}")
}

async fn until_given_up(service: &Service, topic: &str, count: u64) {
    until_status(service, topic, "q", |it| (it.backlog, it.parked + it.dead_lettered) == (0, count)).await;
}

async fn read_page(service: &Service, from: &QueueEntry) -> Vec<StoredMessage> {
    service.cluster().catch_up().await.unwrap();
    service.triage().ready_page(from, everything().into(), BodyPart::Whole, |_| true).await.unwrap().0
}

#[tokio::test]
async fn two_redrives_through_two_brokers_deliver_each_copy_once() {
    for dead_letter_queue in [None, Some("dead".to_owned())] {
        let nodes = TestNode::start_cluster(3, Rules::default()).await;
        let [first, second] = [0, 1].map(|at| &nodes[at].service);
        topic(first, "t").await;
        queue(first, "dead", ROOMY).await;
        subscribe_small_queue(first, "t", |it| it.dead_letter_queue.clone_from(&dead_letter_queue)).await;
        let published = Vec::from_iter((0..12).map(large));
        for body in &published {
            publish(first, "t", message(body)).await.unwrap();
        }
        let _dispatchers = dispatch::start(first);
        until_given_up(first, "t", 12).await;
        limit_size(first, 4_096).await;

        let from = match &dead_letter_queue {
            Some(name) => first.queues().find(name).await.unwrap(),
            None => subscription(first, "t", "q").await.parked_queue().unwrap().clone(),
        };
        let pages = (read_page(first, &from).await, read_page(second, &from).await);
        assert_eq!((pages.0.len(), pages.1.len()), (12, 12));
        let (one, other) = tokio::join!(
            first.triage().redrive_page(&from, None, pages.0, Default::default()),
            second.triage().redrive_page(&from, None, pages.1, Default::default()),
        );
        assert_eq!(one.unwrap().done + other.unwrap().done, 12);
        until_status(first, "t", "q", |it| (it.backlog, it.parked) == (0, 0)).await;
        let mut arrived = bodies(first, "q", 12).await;
        arrived.sort();
        assert_eq!(arrived, published);
        assert_eq!(removed(first, RemovalCause::Removed).await, 0);
    }
}

#[tokio::test]
async fn a_redrive_waits_for_a_delayed_dead_letter_and_deletes_one_that_was_received_meanwhile() {
    for delay_seconds in [0, 900] {
        let (service, _node) = start_with_clock("t").await;
        let attributes = QueueAttributes::from(QueueSettings { delay_seconds, ..QueueSettings::default() });
        service.declarations().create_queue("dead", attributes, Labels::default(), None).await.unwrap();
        subscribe_small_queue(&service, "t", |it| it.dead_letter_queue = Some("dead".into())).await;
        publish(&service, "t", message(&large(0))).await.unwrap();
        let _dispatchers = dispatch::start(&service);
        until_given_up(&service, "t", 1).await;
        limit_size(&service, 4_096).await;

        if delay_seconds > 0 {
            let early = service.triage().redrive_dead_copies("dead", None, everything()).await.unwrap();
            assert_eq!((early.done, early.kept), (0, 1));
            service.advance_clock(Duration::from_secs(delay_seconds.into())).await.unwrap();
        }
        let dead = service.queues().find("dead").await.unwrap();
        let mut page = Vec::new();
        while page.is_empty() {
            page = read_page(&service, &dead).await;
        }
        let received =
            service.queues().receive("dead", 1, Some(Duration::ZERO), Some(SOON), &mut share()).await;
        assert_eq!(received.unwrap().len(), 1);
        assert_eq!(
            service.triage().redrive_page(&dead, None, page, Default::default()).await.unwrap().done,
            1
        );
        assert_eq!(bodies(&service, "q", 1).await, [large(0)]);
        assert_eq!(types::stored(&service.queues().describe_queue("dead").await.unwrap().counts), 0);
        assert_eq!(removed(&service, RemovalCause::Removed).await, 0);
    }
}

#[tokio::test]
async fn a_purge_of_parked_copies_counts_as_removed_and_a_replacement_does_not() {
    let (service, _node) = start_with_clock("t").await;
    subscribe_small_queue(&service, "t", |_| ()).await;
    service.queues().send("q", vec![Outgoing::text("wrong")]).await.unwrap();
    let id = service.triage().messages("q", everything()).await.unwrap().messages[0].id;
    let replaced =
        service.triage().replace_message("q", MessageName::Id(id), "right".into(), None, None).await;
    assert_eq!(replaced.unwrap().warning, None);
    assert_eq!(bodies(&service, "q", 1).await, ["right"]);
    assert_eq!(removed(&service, RemovalCause::Removed).await, 0);

    publish(&service, "t", message(&large(0))).await.unwrap();
    let _dispatchers = dispatch::start(&service);
    until_given_up(&service, "t", 1).await;
    service.triage().purge_parked(&subscription(&service, "t", "q").await, everything()).await.unwrap();
    assert_eq!(removed(&service, RemovalCause::Removed).await, 1);
}

#[tokio::test]
async fn a_redrive_uses_the_current_format() {
    const FORMATS: [Format; 3] = [Format::Raw, Format::Sns, Format::Cmq];
    let attribute = |name: &str, data_type: &str, value| Attribute {
        name: name.into(),
        data_type: data_type.into(),
        value,
    };
    let attributes = vec![
        attribute("bytes", "Binary", AttributeValue::Binary([0, 255].into())),
        attribute("text", "String", AttributeValue::Text("\"é".into())),
    ];
    for (name, old, new) in ["t", "t.fifo"]
        .into_iter()
        .flat_map(|name| FORMATS.into_iter().flat_map(move |old| FORMATS.map(|new| (name, old, new))))
    {
        let (service, _node) = start_with_clock(name).await;
        // The envelope of CMQ has no attributes.
        let attributes = if old == Format::Cmq { Vec::new() } else { attributes.clone() };
        subscribe_small_queue(&service, name, |it| it.format = old).await;
        let publication = Publication { attributes: attributes.clone(), ..message(&large(7)) };
        let published = publish(&service, name, publication).await.unwrap();
        let _dispatchers = dispatch::start(&service);
        until_given_up(&service, name, 1).await;
        limit_size(&service, 4_096).await;
        let change =
            service.topics().update_subscription::<TopicError>(name, SubscriptionKey::Name("q"), |it, _| {
                it.format = new;
                Ok(())
            });
        change.await.unwrap();
        service
            .triage()
            .redrive_parked(&subscription(&service, name, "q").await, everything())
            .await
            .unwrap();

        let received = take(&service, "q", 1).await.remove(0);
        if new == Format::Raw {
            assert!(received.body == large(7) && received.head.attributes == attributes, "{name} {old:?}");
            continue;
        }
        let envelope: Value = serde_json::from_slice(&received.body).unwrap();
        let expected = if new == Format::Cmq {
            json!({"msgBody": large(7), "msgId": published.id.number().to_string()})
        } else {
            let attributes = (old != Format::Cmq).then(|| {
                json!({"bytes": {"Type": "Binary", "Value": "AP8="}, "text": {"Type": "String", "Value": "\"é"}})
            });
            json!({
                "Message": large(7), "MessageId": published.id.to_string(),
                "SequenceNumber": published.sequence_number, "MessageAttributes": attributes,
            })
        };
        for (member, value) in expected.as_object().unwrap() {
            assert_eq!(&envelope[member], value, "{member} on {name} from {old:?} to {new:?}");
        }
        assert!(received.head.attributes.is_empty());
    }
}
