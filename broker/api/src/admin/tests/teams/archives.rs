//! An archive belongs to the team of its topic, and a replay to the team of its subscription.

use cmq_service::testing::topics::bodies;

use super::*;

const GUEST: &str = "topics/bank/subscriptions/shop.guest";

/// The topic of `bank` has an archive with one message. Only after that has `shop` subscribed.
async fn with_guest(shares_history: bool) -> Teams {
    let teams = Teams::start(false).await;
    let object = |namespace, name| json!({"namespace": namespace, "name": name});
    let archive = json!({"retentionSeconds": 3_600, "sharesHistory": shares_history});
    let topic = json!({"object": object("bank", "bank"), "topicName": "bank", "subscribers": ["shop"], "archive": archive});
    teams.broker.call("POST declare/topics", json!({"topics": [topic]})).await;
    publish(&teams.broker.service, "bank", message("earlier")).await.unwrap();
    // The subscription must not begin in the millisecond of the publish.
    sleep(Duration::from_millis(10)).await;
    let guest = json!({"object": object("shop", "guest"), "topic": object("bank", "bank"), "target": {"queue": "shop"}});
    teams.broker.call("POST declare/topics", json!({"subscriptions": [guest]})).await;
    teams
}

async fn count_as_guest(teams: &Teams) -> u64 {
    let (mut step, mut found) = (json!({"span": {"fromMs": 0}}), 0);
    loop {
        let (_, counted) = teams.as_shop(&format!("POST {GUEST}/replay/count"), &step.to_string()).await;
        found += counted["found"].as_u64().unwrap();
        if counted["cursor"].is_null() {
            return found;
        }
        step["cursor"] = counted["cursor"].clone();
    }
}

#[tokio::test]
async fn a_subscriber_neither_reads_nor_erases_the_archive_of_another_team() {
    let teams = with_guest(false).await;
    let listed = teams.broker.get("places?topic=bank").await;
    assert!(
        listed["places"][0]["kind"] == "archive" && listed["places"][0]["namespace"] == "bank",
        "{listed}"
    );
    let place = format!("places/{}", listed["places"][0]["id"].as_str().unwrap());

    assert_eq!(teams.as_shop("GET places?topic=bank", "").await.0, "topic_not_found");
    assert_eq!(teams.as_shop(&format!("GET {place}/messages?body=full"), "").await.1["messages"], json!([]));
    assert_eq!(teams.as_shop(&format!("POST {place}/erase"), "{}").await.1["found"], 0);
    assert_eq!(count_as_guest(&teams).await, 0);
    let (_, own) = teams.as_shop("GET places", "").await;
    assert!(own["unreachable"][2].to_string().contains("archive of 1 topic"), "{own}");
    assert!(!own.to_string().contains("bank"), "{own}");

    let as_bank = teams.token("bank:cmq-console", "broker");
    let (_, page) = teams.ask(&as_bank, &format!("GET {place}/messages?body=full"), "").await;
    assert_eq!(each(&page["messages"], "/body/text"), ["earlier"]);
    teams.end().await;
}

#[tokio::test]
async fn a_team_replays_shared_history_to_its_declared_subscription_and_is_audited() {
    let teams = with_guest(true).await;
    let replay = format!("{GUEST}/replay");
    let as_bank = teams.token("bank:cmq-console", "broker");
    let (outcome, _) = teams.ask(&as_bank, &format!("POST {replay}"), r#"{"fromMs": 0}"#).await;
    assert_eq!(outcome, "subscription_not_found");

    assert_eq!(count_as_guest(&teams).await, 1);
    assert_eq!(teams.as_shop(&format!("POST {replay}"), r#"{"fromMs": 0}"#).await.0, "200");
    assert_eq!(bodies(&teams.broker.service, "shop", 1).await, ["earlier"]);
    assert_eq!(teams.as_shop(&format!("DELETE {replay}"), "").await.0, "200");
    assert_eq!(teams.ask(KEY, "DELETE topics/bank/archive?force=true", "").await.0, "refused");

    let log = teams.end().await;
    let subscription = "subscription/bank/shop.guest";
    for (action, result, object) in [
        ("countReplay", "OK", subscription),
        ("startReplay", "OK", subscription),
        ("stopReplay", "OK", subscription),
        ("deleteArchive", "refused", "topic/bank"),
    ] {
        let is_expected = |line: &Value| {
            line["action"] == action
                && line["result"] == result
                && line["objects"].to_string().contains(object)
        };
        assert!(log.iter().any(is_expected), "{action}: {log:?}");
    }
}
