//! A restored broker that starts with `--push-paused`.

use std::time::Duration;

use cmq_harness::cmq::Client;
use cmq_harness::endpoint::{Endpoint, subscribe};
use cmq_harness::process::Server;
use tokio::time::{sleep, timeout};

use super::{drain, look, start, text, tool};

const SOON: Duration = Duration::from_secs(120);

async fn call(broker: &Server, action: &str, parameters: &[(&str, &str)]) {
    let parameters = parameters.iter().copied().chain([("topicName", "events")]);
    let reply = Client::new(broker.client).call(action, "orders", parameters).await.unwrap();
    assert_eq!(reply.code, 0, "{action}: {}", reply.message);
}

#[tokio::test]
async fn endpoints_get_their_messages_only_after_the_pause() {
    let dir = tempfile::tempdir().unwrap();
    let (file, restored) = (dir.path().join("backup"), dir.path().join("new"));
    let mut endpoint = Endpoint::start().await.unwrap();
    let old = start(&dir.path().join("old"), &["--push-paused"]).await;
    call(&old, "CreateTopic", &[]).await;
    call(&old, "Subscribe", &[("subscriptionName", "all"), ("protocol", "queue"), ("endpoint", "orders")])
        .await;
    subscribe(&mut Client::new(old.client), "events", "hook", endpoint.address()).await.unwrap();
    call(&old, "PublishMessage", &[("msgBody", "tea")]).await;
    let from = format!("--from=http://{}", old.admin.unwrap());
    assert!(tool(&["backup", &from, "--to", text(&file)]).status.success());
    old.stop().await.unwrap();
    let output = tool(&["restore", "--from", text(&file), "--data-dir", text(&restored)]);
    let said = String::from_utf8(output.stderr).unwrap();
    assert!(output.status.success() && said.contains("HTTP subscriptions (1)"), "{said}");

    // The queue was missing until now, so its copy shows that the dispatchers run.
    let paused = start(&restored, &["--push-paused"]).await;
    let admin = paused.admin.unwrap();
    let created =
        Client::new(paused.client).call("CreateQueue", "orders", [("visibilityTimeout", "60")]).await;
    assert_eq!(created.unwrap().code, 0);
    let forwarded = async {
        while look(admin, "topics/events/subscriptions/all").await["backlog"] != 0 {
            sleep(Duration::from_millis(50)).await;
        }
    };
    timeout(SOON, forwarded).await.unwrap();
    assert!(drain(paused.client).await.contains_key("tea"));
    let hook = look(admin, "topics/events/subscriptions/hook").await;
    assert_eq!((hook["paused"].as_bool(), hook["backlog"].as_u64()), (Some(true), Some(1)));
    assert_eq!(hook["pausedByBroker"], true);
    assert_eq!(look(admin, "topics/events/subscriptions/all").await["pausedByBroker"], false);
    paused.stop().await.unwrap();
    assert_eq!(endpoint.try_next(), None);

    let _resumed = start(&restored, &[]).await;
    assert_eq!(timeout(SOON, endpoint.next()).await.unwrap(), "tea");
}
