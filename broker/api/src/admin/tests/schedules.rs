//! Declaring and listing schedules.

use serde_json::{Value, json};

use super::{Broker, each};

/// Returns the problems.
async fn declare(broker: &Broker, name: &str, cron: &str) -> Value {
    let spec = json!({"schedules": [{"name": "nightly", "cron": cron, "body": "secret"}]});
    let request = json!({"queues": [{"namespace": "shop", "name": name, "spec": spec}]});
    broker.call("POST declare", request).await["problems"].take()
}

#[tokio::test]
async fn a_schedule_outlasts_a_bad_expression_new_grants_and_a_handover_until_it_is_ended() {
    let broker = Broker::start(2, true).await;
    assert_eq!(declare(&broker, "q", "0 2 * * *").await, json!([]));
    let before = broker.get("queues/q/schedules").await["schedules"].take();
    assert_eq!(before[0]["nextTickMs"].as_u64().unwrap() % 86_400_000, 7_200_000);

    let problem = declare(&broker, "q", "0 2 31 4 *").await[0].take();
    assert_eq!(problem["code"], "invalid");
    assert_eq!(problem["message"], r#"spec.schedules[0].cron: "0 2 31 4 *" never fires"#);
    let grants = json!([{"serviceAccount": "web", "rights": ["send"]}]);
    broker
        .call(
            "POST declare/grants",
            json!({"kind": "Queue", "namespace": "shop", "name": "q", "grants": grants}),
        )
        .await;
    broker
        .call("POST handover", json!({"kind": "Queue", "namespace": "shop", "from": "q", "to": "heir"}))
        .await;
    let after = broker.get("queues/q/schedules").await;
    assert_eq!((&after["declaredBy"]["name"], &after["schedules"]), (&json!("heir"), &before));

    let end = json!({"kind": "Queue", "namespace": "shop", "name": "heir", "grants": [], "keepGrants": true, "endSchedules": true});
    broker.call("POST declare/grants", end).await;
    assert_eq!(broker.get("queues/q").await["grants"][0]["rights"], grants[0]["rights"]);
    assert_eq!(broker.get("queues/q/schedules").await["schedules"], json!([]));
    broker.end().await;
}

#[tokio::test]
async fn the_list_has_pages_and_bodies_obey_their_switch() {
    for shows_bodies in [false, true] {
        let broker = Broker::start(1, shows_bodies).await;
        broker.queue("b", |_| ()).await;
        declare(&broker, "a", "@daily").await;
        declare(&broker, "c", "@daily").await;
        assert_eq!(broker.get("queues/a/schedules").await.to_string().contains("secret"), shows_bodies);
        let first = broker.get("schedules?limit=1").await;
        let rest = broker.get(&format!("schedules?cursor={}", first["cursor"].as_str().unwrap())).await;
        assert_eq!([&first, &rest].map(|page| each(&page["queues"], "/queue")), [["a"], ["c"]]);
        assert!(rest["cursor"].is_null() && !rest.to_string().contains("secret"), "{rest}");
        broker.end().await;
    }
}
