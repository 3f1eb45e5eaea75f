//! Receipt handles of a message that was received again.

use super::*;

/// The first handle of a message that is in flight for the second time.
async fn earlier_handle(queue: &Queue<'_>) -> Value {
    let first = messages(queue.call("ReceiveMessage", json!({"VisibilityTimeout": 0})).await).remove(0);
    assert_eq!(queue.next().await["MessageId"], first["MessageId"]);
    first["ReceiptHandle"].clone()
}

#[tokio::test]
async fn an_earlier_handle_releases_and_deletes_on_a_standard_queue() {
    let broker = Broker::open().await;
    let queue = Queue::create(&broker, "q", json!({"VisibilityTimeout": "600"})).await;
    for suffix in ["", "Batch"] {
        queue.send("m").await;
        let entry = json!({"Id": "a", "ReceiptHandle": earlier_handle(&queue).await, "VisibilityTimeout": 0});
        let asked = if suffix.is_empty() { entry } else { json!({"Entries": [entry]}) };
        queue.call(&format!("ChangeMessageVisibility{suffix}"), asked.clone()).await;
        assert_eq!(queue.bodies().await, ["m"]);
        queue.call(&format!("DeleteMessage{suffix}"), asked).await;
        assert_eq!(queue.attribute("ApproximateNumberOfMessagesNotVisible").await, "0");
        assert!(queue.receive().await.is_empty());
    }
}

#[tokio::test]
async fn cmq_and_completes_refuse_an_earlier_handle() {
    let broker = Broker::open().await;
    let queue = Queue::create(&broker, "q", json!({"VisibilityTimeout": "600"})).await;
    queue.send("m").await;
    let handle = earlier_handle(&queue).await;
    let delete = format!("Action=DeleteMessage&queueName=q&receiptHandle={}", handle.as_str().unwrap());
    assert_ne!(broker.post(&delete).await["code"], 0);
    let completes = json!({"cmq.completes": {"DataType": "String", "StringValue": handle}});
    let refusal =
        queue.refused("SendMessage", json!({"MessageBody": "next", "MessageAttributes": completes})).await;
    assert!(refusal.starts_with("ReceiptHandleIsInvalid"), "{refusal}");
    assert_eq!(queue.attribute("ApproximateNumberOfMessagesNotVisible").await, "1");
}
