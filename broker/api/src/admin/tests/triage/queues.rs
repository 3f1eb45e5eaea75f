//! Changes and deletions of queues that no object declares.

use super::*;

#[tokio::test(flavor = "multi_thread")]
async fn a_change_keeps_the_other_settings_and_a_deletion_of_messages_needs_force() {
    let [a, b, c] = cluster().await;
    a.call("PUT queues/dead", json!({})).await;
    let policy = json!({"queueRef": {"name": "dead"}, "maxReceiveCount": 2});
    a.call("PUT queues/q", json!({"retentionSeconds": 900_000, "delaySeconds": 3, "deadLetter": policy}))
        .await;
    // The rewind is longer than the default retention.
    let changed = b.call("PATCH queues/q", json!({"rewindSeconds": 800_000, "delaySeconds": null})).await;
    let settings =
        ["retentionSeconds", "rewindSeconds", "delaySeconds"].map(|name| &changed["attributes"][name]);
    assert_eq!(
        (json!(settings), &changed["deadLetter"]["queue"]),
        (json!([900_000, 800_000, 0]), &json!("dead"))
    );
    c.assert_fails("PATCH queues/q", json!({"paused": true}), 400, "cannot change it").await;
    c.assert_fails("PATCH queues/q", json!({"delaySeconds": "soon"}), 400, "delaySeconds").await;
    c.assert_fails("PATCH queues/none", json!({}), 404, "does not exist").await;

    send(&a, "q", &[with_region("kept", "eu")]).await;
    c.assert_fails("DELETE queues/q", json!({}), 409, "force=true").await;
    c.assert_fails("DELETE queues/dead?force=true", json!({}), 409, "dead-letter queue of another").await;
    assert_eq!(act(&b, "DELETE queues/q?force=true").await["deleted"], "q");
    act(&c, "DELETE queues/dead").await;
    assert_eq!(a.refused("GET", "queues/q", "").await, "404 queue_not_found");
    end([a, b, c]).await;
}
