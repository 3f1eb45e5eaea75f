//! Calls that name a queue of the key's own, and by it another one.

use super::*;

#[tokio::test]
async fn a_receipt_handle_of_another_team_finishes_nothing() {
    let teams = Teams::start().await;
    let handle = teams.fill("bank", 1).await;
    let before = (teams.state("bank").await, teams.state("shop").await);
    let asked = json!({
        "QueueUrl": "shop", "ReceiptHandle": handle, "VisibilityTimeout": 0, "MessageBody": "next",
        "MessageAttributes": {"cmq.completes": {"DataType": "String", "StringValue": handle}},
    });
    for action in ["DeleteMessage", "ChangeMessageVisibility", "SendMessage"] {
        assert_refused(teams.sqs("shop", action, asked.clone()).await, "ReceiptHandleIsInvalid");
    }
    let form = format!("queueName=shop&receiptHandle={handle}");
    assert_refused(teams.cmq("shop", "DeleteMessage", &form).await, "4430");
    assert_eq!((teams.state("bank").await, teams.state("shop").await), before);
    teams.sqs("both", "SendMessage", asked).await.unwrap();
}

#[tokio::test]
async fn messages_are_moved_to_no_queue_of_another() {
    let teams = Teams::start().await;
    let start = async |to: Option<&str>| {
        let asked = json!({"SourceArn": arn("shop"), "DestinationArn": to.map(arn), "MaxNumberOfMessagesPerSecond": 1});
        teams.sqs("shop", "StartMessageMoveTask", asked).await
    };
    for _ in 0..10 {
        teams.fill("shop", 16).await;
    }
    assert_refused(start(Some("bank")).await, "ResourceNotFound");
    let policy = json!({"deadLetterTargetArn": arn("shop"), "maxReceiveCount": 1}).to_string();
    let bind = json!({"QueueUrl": "free", "Attributes": {"RedrivePolicy": policy}});
    teams.sqs("all", "SetQueueAttributes", bind).await.unwrap();
    assert_refused(start(None).await, "AccessDenied");
    let task = start(Some("shop-source")).await.unwrap();
    assert_refused(teams.sqs("empty", "CancelMessageMoveTask", task.clone()).await, "ResourceNotFound");
    teams.sqs("shop", "CancelMessageMoveTask", task).await.unwrap();
}

#[tokio::test]
async fn sources_and_targets_of_another_team_are_not_named() {
    let teams = Teams::start().await;
    let service = &teams.broker.service;
    // Now `bank-source` sends its dead letters to the shop, and `shop-source` to the bank.
    teams.declare("shop", "bank", None).await;
    teams.declare("bank", "shop", None).await;
    service.triage().redrive("bank", Some("bank-source"), None).await.unwrap();
    let handle = teams.fill("bank-source", 1).await;
    let give_up = json!({"QueueUrl": "bank-source", "ReceiptHandle": handle, "VisibilityTimeout": 0});
    teams.sqs("all", "ChangeMessageVisibility", give_up.clone()).await.unwrap();
    teams.sqs("all", "ReceiveMessage", give_up).await.unwrap();

    for (key, is_told) in [("both", true), ("shop", false)] {
        let check = |answer: Result<Value, String>, name: &str| {
            let answer = answer.unwrap().to_string().replace('\\', "");
            assert_eq!(answer.contains(&format!("{name}\"")), is_told, "{key}: {answer}");
        };
        let mut asked = json!({
            "QueueUrl": "bank", "SourceArn": arn("bank"), "AttributeNames": ["All"], "VisibilityTimeout": 0, "WaitTimeSeconds": 20,
        });
        for action in ["ListDeadLetterSourceQueues", "ListMessageMoveTasks", "ReceiveMessage"] {
            check(teams.sqs(key, action, asked.clone()).await, "bank-source");
        }
        check(teams.cmq(key, "ListDeadLetterSourceQueues", "deadLetterQueueName=bank").await, "bank-source");
        asked["QueueUrl"] = "shop-source".into();
        check(teams.sqs(key, "GetQueueAttributes", asked).await, "shop");
        check(teams.cmq(key, "GetQueueAttributes", "queueName=shop-source").await, "shop");
    }
}

#[tokio::test]
async fn dead_letters_go_back_to_no_former_source_of_another() {
    let teams = Teams::start().await;
    let bind = async |policy: String| {
        let asked = json!({"QueueUrl": "free", "Attributes": {"RedrivePolicy": policy}});
        teams.sqs("all", "SetQueueAttributes", asked).await.unwrap();
    };
    bind(json!({"deadLetterTargetArn": arn("shop"), "maxReceiveCount": 1}).to_string()).await;
    let mut dead = Vec::new();
    for source in ["free", "shop-source"] {
        let handle = teams.fill(source, 1).await;
        let give_up = json!({"QueueUrl": source, "ReceiptHandle": handle, "VisibilityTimeout": 0});
        teams.sqs("all", "ChangeMessageVisibility", give_up.clone()).await.unwrap();
        teams.sqs("all", "ReceiveMessage", give_up).await.unwrap();
        let wait = json!({"QueueUrl": "shop", "WaitTimeSeconds": 20, "VisibilityTimeout": 600});
        dead.push(
            teams.sqs("all", "ReceiveMessage", wait).await.unwrap()["Messages"][0]["ReceiptHandle"].take(),
        );
    }
    for handle in dead {
        let release = json!({"QueueUrl": "shop", "ReceiptHandle": handle, "VisibilityTimeout": 0});
        teams.sqs("all", "ChangeMessageVisibility", release).await.unwrap();
    }
    bind(String::new()).await;

    for (key, moved_and_kept) in [("shop", (1, 1)), ("all", (1, 0))] {
        teams.sqs(key, "StartMessageMoveTask", json!({"SourceArn": arn("shop")})).await.unwrap();
        let ended = loop {
            let progress = teams.broker.service.triage().redrive_progress("shop").await.unwrap().progress;
            if !progress.is_running {
                break progress;
            }
            tokio::task::yield_now().await;
        };
        assert_eq!((ended.moved, ended.kept), moved_and_kept, "{key}");
    }
}

#[tokio::test]
async fn a_move_task_ends_when_one_of_its_queues_passes_to_another_team() {
    for (key, passing, is_ended) in
        [("shop", "shop", true), ("shop", "shop-source", true), ("all", "shop", false)]
    {
        let teams = Teams::start().await;
        for _ in 0..10 {
            teams.fill("shop", 16).await;
        }
        let asked = json!({"SourceArn": arn("shop"), "DestinationArn": arn("shop-source"), "MaxNumberOfMessagesPerSecond": 1});
        teams.sqs(key, "StartMessageMoveTask", asked).await.unwrap();
        teams.declare("bank", passing, None).await;
        let tasks = teams.broker.service.triage().redrives("shop").await.unwrap();
        assert_eq!(tasks[0].is_stopped, is_ended, "{key}, {passing}");
    }
}

#[tokio::test]
async fn a_move_task_fails_when_its_key_is_removed() {
    let teams = Teams::start().await;
    for _ in 0..30 {
        teams.fill("shop", 16).await;
    }
    let asked = json!({"SourceArn": arn("shop"), "DestinationArn": arn("shop-source"), "MaxNumberOfMessagesPerSecond": 1});
    teams.sqs("shop", "StartMessageMoveTask", asked.clone()).await.unwrap();
    let (service, (_stop, stopped)) = (&teams.broker.service, tokio::sync::watch::channel(false));
    let others = cmq_access::keys_in("[{id: AKIDboth, secret: s, namespaces: [bank, shop]}]");
    service
        .triage()
        .set_credentials(std::sync::Arc::new(cmq_access::Access::signed(others, cmq_access::LENIENT)));
    tokio::spawn(service.clone().run(|_, _| async {}, stopped));
    let ended = async {
        loop {
            let task =
                teams.sqs("both", "ListMessageMoveTasks", asked.clone()).await.unwrap()["Results"][0].take();
            if task["Status"] != "RUNNING" {
                break task;
            }
        }
    };
    let task = tokio::time::timeout(cmq_base::testing::SOON, ended).await.unwrap();
    assert_eq!(task["Status"], "FAILED");
    assert!(task["FailureReason"].as_str().unwrap().contains("access key that started it"), "{task}");
}
