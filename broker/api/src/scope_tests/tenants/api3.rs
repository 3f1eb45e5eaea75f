//! API 3.0 with names for each namespace.

use super::*;

#[tokio::test]
async fn a_short_name_means_the_callers_own() {
    for old in [None, Some("prod"), Some("staging")] {
        let site = Site::switched(old, "send").await;
        for key in ["prod", "prodkey"] {
            for (action, fields, name) in [
                ("SendCmqMsg", json!({"QueueName": "jobs", "MsgContent": "1"}), "MsgId"),
                ("PublishCmqMsg", json!({"TopicName": "events", "MsgContent": "2"}), "MsgId"),
                ("DescribeCmqQueues", json!({"QueueNameList": ["jobs"]}), "dead"),
                ("DescribeCmqTopics", json!({"TopicNameList": ["events"]}), r#""SubscriptionCount":1"#),
                (
                    "DescribeCmqSubscriptionDetail",
                    json!({"QueryType": "queue", "QueueName": "jobs"}),
                    "events",
                ),
                // Repeating the declaration needs no right to manage.
                (
                    "ModifyCmqQueueAttribute",
                    json!({"QueueName": "jobs", "MaxReceiveCount": 3, "Trace": false}),
                    "RequestId",
                ),
                ("ModifyCmqTopicAttribute", json!({"TopicName": "events", "Trace": false}), "RequestId"),
            ] {
                let shown = site.teams.api3(key, action, fields).await.unwrap().to_string();
                assert!(shown.contains(name) && !shown.contains("__"), "{old:?} {key} {action}: {shown}");
            }
            assert_eq!(bodies(&site.service, "prod__jobs", 0).await, ["1", "2"]);
        }
    }
}
