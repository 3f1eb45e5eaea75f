//! An archive is meant to hold old messages and to drop them, so it must stay out of all that alerts read.

use serde_json::json;

use super::*;

const BYTES: &str = r#"cmq_topic_archive_bytes{topic="events"}"#;
const AGE: &str = r#"cmq_topic_archive_age_seconds{topic="events"}"#;
const PUBLISH: &str =
    "Version=2010-03-31&Action=Publish&TopicArn=arn:aws:sns:us-east-1:000000000000:events&Message=x";

fn declare(broker: &Broker, archive: Value) {
    let object = json!({ "namespace": "shop", "name": "events" });
    let mut topic = json!({ "object": object, "topicName": "events", "mayShortenArchive": true });
    topic["archive"] = archive;
    let (status, text) = broker.post("/api/v1/declare/topics", &json!({ "topics": [topic] }).to_string());
    assert_eq!(status, 200, "{text}");
}

fn assert_nothing_to_alert(broker: &Broker) {
    let page = page(broker);
    for series in [
        "cmq_queues",
        "cmq_queues_shown",
        r#"cmq_messages{state="active"}"#,
        "cmq_oldest_message_age_seconds",
        "cmq_undelivered_messages",
        "cmq_subscriptions_oldest_message_age_seconds",
        "cmq_expired_messages_total",
        r#"cmq_removed_messages_total{cause="expired"}"#,
    ] {
        assert_eq!(page.value(series), 0.0, "{series}");
    }
    for list in ["problems", "queues"] {
        let response: Value = serde_json::from_str(&broker.admin(&format!("/api/v1/{list}")).1).unwrap();
        assert_eq!(response[list], json!([]));
    }
}

#[test]
fn an_archive_that_ages_and_expires_shows_only_in_its_own_series() {
    let dir = tempfile::tempdir().unwrap();
    let broker = start(&dir, &["--clock", "manual"]);
    let advance = |span| assert_eq!(broker.order(&format!("/api/v1/clock?advance={span}")).0, 200);
    declare(&broker, json!({ "retentionSeconds": 86_400 }));
    assert_eq!(broker.query(PUBLISH).0, 200);

    advance("23h");
    let aged = page(&broker);
    assert!(aged.value(BYTES) > 0.0);
    assert!(aged.value(AGE) >= 23.0 * 3_600.0);
    assert_nothing_to_alert(&broker);

    advance("2h");
    until("the message expires", || page(&broker).value(BYTES) == 0.0);
    assert_nothing_to_alert(&broker);
}

#[test]
fn a_deleted_archive_is_not_taken_for_its_topic() {
    let dir = tempfile::tempdir().unwrap();
    let broker = start(&dir, &[]);
    declare(&broker, json!({ "retentionSeconds": 86_400 }));
    assert_eq!(broker.query(PUBLISH).0, 200);
    declare(&broker, Value::Null);
    until("the deletion is listed", || {
        broker.admin("/api/v1/problems").1.contains("The archive of events was deleted")
    });
}
