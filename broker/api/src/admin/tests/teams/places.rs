//! The places of two teams.

use super::*;

#[tokio::test]
async fn a_team_erases_and_moves_only_its_own_and_the_audit_log_lacks_the_text() {
    let teams = Teams::start(false).await;
    let object = |namespace, name| json!({"namespace": namespace, "name": name});
    let topic = json!({"object": object("shop", "shop"), "topicName": "shop", "subscribers": ["bank"]});
    let guest = json!({"object": object("bank", "guest"), "topic": object("shop", "shop"), "target": {"queue": "bank"}});
    teams.broker.call("POST declare/topics", json!({"topics": [topic], "subscriptions": [guest]})).await;
    publish(&teams.broker.service, "shop", message("Lovelace")).await.unwrap();

    let (_, own) = teams.as_shop("GET places", "").await;
    assert_eq!(each(&own["places"], "/name"), ["shop/shop.shop", "shop", "shop-dead"]);
    assert!(
        own["unreachable"][2].to_string().contains("1 subscription") && !own.to_string().contains("bank"),
        "{own}"
    );
    assert_eq!(teams.as_shop("GET places?queue=bank", "").await.0, "queue_not_found");
    let line = format!("POST places/{}/move", teams.place("shop").await);
    assert_eq!(teams.as_shop(&line, r#"{"to": "bank"}"#).await.0, "queue_not_found");

    let mut erased = 0;
    for id in each(&teams.broker.get("places").await["places"], "/id") {
        let line = format!("POST places/{}/erase", id.as_str().unwrap());
        let (_, step) = teams.as_shop(&line, r#"{"selection": {"search": "lovelace"}}"#).await;
        erased += step["done"].as_u64().unwrap();
    }
    assert_eq!(erased, 1);
    assert_eq!(teams.broker.messages("shop", "").await.len(), 0);
    assert_eq!(teams.broker.messages("bank", "search=lovelace").await.len(), 1);

    let log = teams.end().await;
    let is_erase =
        |line: &Value| line["action"] == "eraseMessages" && line["objects"] == json!(["queue/shop"]);
    assert!(log.iter().any(is_erase) && !json!(log).to_string().contains("lovelace"), "{log:?}");
}
