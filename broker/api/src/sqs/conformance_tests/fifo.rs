//! Order, locks and receipt handles of FIFO queues.

use super::*;

#[tokio::test]
async fn groups_of_a_fifo_queue_are_locked_and_in_order() {
    let broker = Broker::open().await;
    let attributes = json!({"FifoQueue": "true", "DeduplicationScope": "messageGroup", "FifoThroughputLimit": "perMessageGroupId"});
    let queue = Queue::create(&broker, "q.fifo", attributes).await;
    let mut sequences = Vec::new();
    for body in ["a1", "a2", "a3", "b1", "c1"] {
        let sent = queue.send_to(&body[..1], body).await;
        sequences.push((body[..1].to_owned(), sent["SequenceNumber"].as_str().unwrap().to_owned()));
    }
    assert!(sequences.is_sorted_by(|one, other| one.0 != other.0 || one.1 < other.1), "{sequences:?}");
    // The same again within five minutes: answered as the first, and not stored.
    let again = queue.send_to("a", "a1").await;
    assert_eq!(again["SequenceNumber"], sequences[0].1);

    let two = json!({"MaxNumberOfMessages": 2, "WaitTimeSeconds": 5, "AttributeNames": ["MessageGroupId"]});
    let mut got = messages(queue.call("ReceiveMessage", two).await);
    got.extend(queue.receive().await);
    let in_order = |group: &str| {
        let of_group = got.iter().filter(|message| message["Attributes"]["MessageGroupId"] == group);
        of_group.map(|message| message["Body"].as_str().unwrap()).collect::<Vec<_>>()
    };
    let of_a = in_order("a");
    assert_eq!(of_a, ["a1", "a2", "a3"][..of_a.len()]);
    assert!(!of_a.is_empty() && in_order("b") == ["b1"] && in_order("c") == ["c1"], "{got:?}");
    assert!(queue.bodies().await.iter().all(|body| !body.starts_with('a')), "the group is locked");
    for message in &got {
        queue.call("DeleteMessage", json!({"ReceiptHandle": message["ReceiptHandle"]})).await;
    }
    assert_eq!(queue.bodies().await, ["a1", "a2", "a3"][of_a.len()..]);
}

#[tokio::test]
async fn stale_handles() {
    let broker = Broker::open().await;
    for (name, attributes) in [
        ("plain", json!({"VisibilityTimeout": "1"})),
        ("q.fifo", json!({"VisibilityTimeout": "1", "FifoQueue": "true"})),
    ] {
        let queue = Queue::create(&broker, name, attributes).await;
        if name == "plain" {
            queue.send("m").await
        } else {
            queue.send_to("g", "m").await
        };
        let first = queue.next().await;
        sleep(Duration::from_millis(1_200)).await;
        let handle = json!({"ReceiptHandle": first["ReceiptHandle"]});
        let late = queue.ask("DeleteMessage", handle).await;
        if name == "plain" {
            late.unwrap();
            assert!(queue.receive().await.is_empty(), "a late delete counts");
        } else {
            assert!(late.unwrap_err().ends_with("Reason: The receipt handle has expired."));
            assert_eq!(queue.next().await["MessageId"], first["MessageId"]);
        }
    }
}

/// What is in front of a message that is still out can be received, what is behind it cannot.
#[tokio::test]
async fn a_part_of_a_group_can_come_back() {
    let broker = Broker::open().await;
    let queue = Queue::create(&broker, "q.fifo", json!({"FifoQueue": "true"})).await;
    for body in ["1", "2", "3"] {
        queue.send_to("g", body).await;
    }
    let got = queue.receive().await;
    assert_eq!(got.len(), 3);
    let give_back = |at: usize| json!({"ReceiptHandle": got[at]["ReceiptHandle"], "VisibilityTimeout": 0});
    queue.call("ChangeMessageVisibility", give_back(2)).await;
    assert!(queue.receive().await.is_empty(), "the first two are out");
    queue.call("ChangeMessageVisibility", give_back(0)).await;
    assert_eq!(queue.bodies().await, ["1"]);
}

#[tokio::test]
async fn a_receive_is_repeated_by_its_attempt_id() {
    let broker = Broker::open().await;
    // With several shards a message lies on one of them.
    let attributes = json!({"FifoQueue": "true", "DeduplicationScope": "messageGroup"});
    let queue = Queue::create(&broker, "q.fifo", attributes).await;
    for body in ["1", "2", "3"] {
        queue.send_to("g", body).await;
    }
    let attempt = |id: &str| json!({"MaxNumberOfMessages": 2, "ReceiveRequestAttemptId": id});
    let first = queue.call("ReceiveMessage", attempt("!")).await;
    assert_eq!(first["Messages"].as_array().map(Vec::len), Some(2));
    assert_eq!(queue.call("ReceiveMessage", attempt("!")).await, first);
    assert_eq!(queue.call("ReceiveMessage", attempt("?")).await, json!({}), "the group is locked");
    let got = messages(first);
    queue.call("DeleteMessage", json!({"ReceiptHandle": got[0]["ReceiptHandle"]})).await;
    assert_eq!(queue.call("ReceiveMessage", attempt("!")).await, json!({}), "one is deleted");
    queue.call("DeleteMessage", json!({"ReceiptHandle": got[1]["ReceiptHandle"]})).await;
    let next = messages(queue.call("ReceiveMessage", attempt("!")).await);
    assert_eq!(next[0]["Body"], "3", "nothing was remembered of an empty answer");

    for id in ["", "a b", &"a".repeat(129)] {
        let refused = queue.refused("ReceiveMessage", attempt(id)).await;
        let text = "ReceiveRequestAttemptId can only include alphanumeric and punctuation characters. 1 to 128 in length.";
        assert!(refused.starts_with("InvalidParameterValue: ") && refused.ends_with(text), "{refused}");
    }
    let plain = Queue::create(&broker, "plain", json!({})).await;
    plain.send("m").await;
    assert_eq!(messages(plain.call("ReceiveMessage", attempt("!")).await).len(), 1);
    assert_eq!(plain.call("ReceiveMessage", attempt("!")).await, json!({}), "the id means nothing here");
}
