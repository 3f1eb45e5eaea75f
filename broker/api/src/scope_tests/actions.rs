//! Every action of both protocols. One that has no row here fails the test.

use std::collections::BTreeMap;

use uuid::Uuid;

use super::*;
use crate::{cmq, sqs};

const DECLARED: Option<&str> = Some("is declared by Queue shop/shop");

/// What an action of SQS is asked with, and what refuses it for a queue of the key's own.
pub(super) fn sqs_row(action: &str, queue: &str, handle: &str, task: Uuid) -> (Value, Option<&'static str>) {
    let delivery = json!({"Id": "a", "ReceiptHandle": handle, "VisibilityTimeout": 0});
    let message = json!({"Id": "a", "MessageBody": "m"});
    let (mut asked, refusal) = match action {
        "AddPermission" => {
            (json!({"Label": "a", "AWSAccountIds": ["111111111111"], "Actions": ["*"]}), DECLARED)
        }
        "CancelMessageMoveTask" => {
            let task = json!({"taskId": task.to_string(), "sourceArn": arn(queue)});
            (json!({"TaskHandle": STANDARD.encode(task.to_string())}), Some("Only active tasks"))
        }
        "ChangeMessageVisibility" | "DeleteMessage" => (delivery, None),
        "ChangeMessageVisibilityBatch" | "DeleteMessageBatch" => (json!({"Entries": [delivery]}), None),
        "CreateQueue" | "GetQueueUrl" => (json!({"QueueName": queue}), None),
        "DeleteQueue" => (json!({}), DECLARED),
        "GetQueueAttributes" => (json!({"AttributeNames": ["All"]}), None),
        "ListDeadLetterSourceQueues" | "ListQueueTags" | "PurgeQueue" | "ReceiveMessage" => (json!({}), None),
        "ListMessageMoveTasks" | "StartMessageMoveTask" => (json!({"SourceArn": arn(queue)}), None),
        "ListQueues" => (json!({"QueueNamePrefix": queue}), None),
        "RemovePermission" => (json!({"Label": "a"}), Some("can't find label")),
        "SendMessage" => (message, None),
        "SendMessageBatch" => (json!({"Entries": [message]}), None),
        "SetQueueAttributes" => (json!({"Attributes": {"DelaySeconds": "1"}}), DECLARED),
        "TagQueue" => (json!({"Tags": {"a": "b"}}), None),
        "UntagQueue" => (json!({"TagKeys": ["a"]}), None),
        _ => panic!("{action} needs a row"),
    };
    asked["QueueUrl"] = queue.into();
    (asked, refusal)
}

/// The same for CMQ.
pub(super) fn cmq_row(
    action: cmq::Action,
    queue: &str,
    handle: &str,
    now_s: u64,
) -> (String, Option<&'static str>) {
    use cmq::Action as A;
    let (parameters, refusal) = match action {
        A::CreateQueue => (String::new(), Some("4460")),
        A::ListQueue => (format!("searchWord={queue}"), None),
        A::GetQueueAttributes | A::ClearQueue | A::ReceiveMessage => (String::new(), None),
        A::SetQueueAttributes => ("visibilityTimeout=9".into(), DECLARED),
        A::DeleteQueue | A::UnbindDeadLetterQueue => (String::new(), DECLARED),
        A::ListDeadLetterSourceQueues => (format!("deadLetterQueueName={queue}"), None),
        A::RewindQueue => (format!("startConsumeTime={}", now_s - 60), None),
        A::QueryQueueRoute => (String::new(), Some("TCP")),
        A::SendMessage => ("msgBody=m".into(), None),
        A::BatchSendMessage => ("msgBody.0=m".into(), None),
        A::BatchReceiveMessage => ("numOfMsg=2".into(), None),
        A::DeleteMessage => (format!("receiptHandle={handle}"), None),
        A::BatchDeleteMessage => (format!("receiptHandle.0={handle}"), None),
        _ => panic!("{action:?} needs a row"),
    };
    (format!("queueName={queue}&{parameters}"), refusal)
}

/// The call works for the queue `shop`. For others it is answered as for one that does not exist, and changes nothing.
async fn check(
    teams: &Teams,
    action: &str,
    call: impl AsyncFn(&str, &str) -> (Result<Value, String>, Option<&'static str>),
) {
    for queue in ["bank", "free"] {
        let handle = teams.fill(queue, 2).await;
        let before = teams.state(queue).await;
        assert_eq!(call(queue, &handle).await, call("none", &handle).await, "{action} {queue}");
        assert_eq!(teams.state(queue).await, before, "{action} {queue}");
    }
    match call("shop", &teams.fill("shop", 2).await).await {
        (Ok(answer), None) => assert!(answer["Failed"][0].is_null(), "{action}: {answer}"),
        (Err(error), Some(refusal)) if error.contains(refusal) => {}
        other => panic!("{action}: {other:?}"),
    }
    assert_eq!(teams.broker.service.queues().queue_count(), 5, "{action}");
}

#[tokio::test]
async fn no_action_of_sqs_reaches_the_queue_of_another() {
    let teams = Teams::start().await;
    // A task that is over: its handle is known, and no message moves while states are compared.
    let mut tasks = BTreeMap::from([("none", Uuid::nil())]);
    for queue in ["shop", "bank", "free"] {
        let task = teams.broker.service.triage().redrive(queue, None, None).await.unwrap();
        tasks.insert(queue, Uuid::from_u64_pair(task.started_ms.unwrap(), task.progress.number));
    }
    for action in sqs::ACTIONS {
        let call = async |queue: &str, handle: &str| {
            let (asked, refusal) = sqs_row(action, queue, handle, tasks[queue]);
            (teams.sqs("shop", action, asked).await, refusal)
        };
        check(&teams, action, call).await;
    }
}

#[tokio::test]
async fn no_action_of_cmq_reaches_the_queue_of_another() {
    let teams = Teams::start().await;
    for (action, name) in cmq::SERVED.into_iter().filter(|(_, name)| !topics::is_topic_action(name)) {
        let call = async |queue: &str, handle: &str| {
            let (parameters, refusal) =
                cmq_row(action, queue, handle, teams.broker.service.cluster().clock().0 / 1_000);
            let mut answer = teams.cmq("shop", name, &parameters).await;
            if let Ok(answer) = &mut answer {
                answer["requestId"] = Value::Null;
            }
            (answer, refusal)
        };
        check(&teams, name, call).await;
    }
}

#[tokio::test]
async fn lists_have_and_count_what_a_key_reaches() {
    let teams = Teams::start().await;
    for (key, count) in [("all", 5), ("both", 4), ("shop", 2), ("empty", 0), ("blank", 0)] {
        assert_eq!(teams.cmq(key, "ListQueue", "").await.unwrap()["totalCount"], count, "{key}");
        let page = teams.sqs(key, "ListQueues", json!({"MaxResults": count.max(1)})).await.unwrap();
        assert_eq!(page["QueueUrls"].as_array().map_or(0, Vec::len), count, "{key}");
        assert!(page["NextToken"].is_null(), "{key}");
    }
}

#[tokio::test]
async fn a_key_of_a_team_creates_no_queue() {
    let teams = Teams::start().await;
    assert_refused(teams.sqs("shop", "CreateQueue", json!({"QueueName": "BANK"})).await, "AccessDenied");
    assert_refused(teams.cmq("shop", "CreateQueue", "queueName=new").await, "may not create queues");
}

#[tokio::test]
async fn a_framework_annotates_a_declared_queue() {
    let teams = Teams::start().await;
    let call = async |action: &str, field: &str, value: Value| {
        teams.sqs("shop", action, json!({"QueueName": "shop", "QueueUrl": "shop", field: value})).await
    };
    call("TagQueue", "Tags", json!({"team": "shop", "stage": "test"})).await.unwrap();
    call("UntagQueue", "TagKeys", json!(["stage"])).await.unwrap();
    let attributes = json!({"KmsDataKeyReusePeriodSeconds": "60", "DelaySeconds": "0"});
    call("CreateQueue", "Attributes", attributes.clone()).await.unwrap();
    call("SetQueueAttributes", "Attributes", attributes.clone()).await.unwrap();
    let other = json!({"KmsDataKeyReusePeriodSeconds": "90", "DelaySeconds": "1"});
    assert_refused(call("SetQueueAttributes", "Attributes", other).await, "is declared by");

    teams.declare("shop", "shop", None).await;
    let shown =
        call("GetQueueAttributes", "AttributeNames", json!(["KmsDataKeyReusePeriodSeconds", "DelaySeconds"]))
            .await;
    assert_eq!(shown.unwrap()["Attributes"], attributes);
    let tags = teams.sqs("shop", "ListQueueTags", json!({"QueueUrl": "shop"})).await;
    assert_eq!(tags.unwrap()["Tags"], json!({"team": "shop"}));
}
