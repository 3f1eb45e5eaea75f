//! What only the Query form has.

use super::*;
use crate::sqs::digest;

/// The whole answer to a GET of the URL of the queue `q`.
async fn get(broker: &Broker, query: &str) -> String {
    let request =
        format!("GET /000000000000/q?{query} HTTP/1.1\r\nhost: mq.test\r\nconnection: close\r\n\r\n");
    broker.raw(request.as_bytes()).await
}

#[tokio::test]
async fn characters_that_xml_does_not_have() {
    let broker = Broker::open().await;
    let queue = Queue::create(&broker, "q", json!({"VisibilityTimeout": "0"})).await;
    broker.post("Action=SendMessage&queueName=q&msgBody=a%01%ef%bf%bf").await;
    let (answer, shown) = (get(&broker, "Action=ReceiveMessage").await, "a\u{fffd}\u{fffd}");
    assert!(answer.contains(&format!("<Body>{shown}</Body>")), "{answer}");
    assert!(answer.contains(&digest::of_body(shown.as_bytes())), "{answer}");
    assert_eq!(queue.next().await["Body"], "a\u{1}\u{ffff}", "JSON has them");
    assert!(get(&broker, "Action=a%01%ef%bf%bf").await.contains(shown));
}

#[tokio::test]
async fn errors_at_the_url_of_a_queue() {
    let broker = Broker::open().await;
    for (query, status, text) in [
        ("", 404, "<UnknownOperationException/>"),
        ("Action=Fly", 400, "The action Fly is not valid for this endpoint."),
        ("Action=ListQueues", 400, "The action ListQueues is not valid for this endpoint."),
        ("Action=PurgeQueue", 400, "The specified queue does not exist for this wsdl version."),
    ] {
        let answer = get(&broker, query).await;
        assert!(answer.starts_with(&format!("HTTP/1.1 {status} ")) && answer.contains(text), "{answer}");
    }
}
