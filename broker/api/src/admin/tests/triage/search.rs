//! Where is order 4711?

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use cmq_search::DECODED_DEPTH_MAX;

use super::*;

#[tokio::test]
async fn a_search_looks_through_attributes_and_encodings() {
    let broker = Broker::start(1, true).await;
    broker.queue("Orders", |_| ()).await;
    let attributes = json!({"region": {"Type": "String", "Value": "eu"}});
    let sns = json!({"TopicArn": "t", "Message": r#"{"by":"M\u00fcller"}"#, "MessageAttributes": attributes});
    let encoded = STANDARD.encode("Herr Müller!");
    let messages = [
        with_region("MÜLLER", "eu"),
        with_region("other", &encoded),
        with_region(&encoded, "europe"),
        json!({"body": {"text": sns.to_string()}}),
        with_region("Meier", "us"),
    ];
    send(&broker, "Orders", &messages).await;
    let found = json!(broker.messages("Orders", "search=m%C3%BCLLer&body=full&decode=true").await);
    assert_eq!(each(&found, "/foundIn"), ["body", "attribute region", "decoded body", "decoded body"]);
    assert_eq!([&found[1]["decodedAttributes"]["region"], &found[2]["decoded"]["text"]], ["Herr Müller!"; 2]);
    assert_eq!(found[2]["body"]["text"], encoded);
    assert_eq!(broker.get(&path_of("Orders", &found[3])).await["decoded"]["payload"], r#"{"by":"Müller"}"#);
    assert_eq!(
        broker.messages("Orders", "body=prefix&prefix=7&decode=true").await[2]["decoded"]["text"],
        "Herr M"
    );
    for (query, count) in [("attribute=region=eu", 2), ("attribute=region", 5), ("contains=meier", 0)] {
        assert_eq!(broker.messages("Orders", query).await.len(), count, "{query}");
    }
    assert_eq!(each(&broker.get("queues?search=oRD").await["queues"], "/name"), ["Orders"]);
    broker.end().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_progress_of_a_search_counts_each_message_once() {
    let [a, b, c] = cluster().await;
    a.queue("q", |_| ()).await;
    let mut bodies = vec![&b"hay"[..]; 2_000];
    bodies[1_234] = b"b3JkZXIgNDcxMQ==";
    for _ in 0..5 {
        a.send("q", &bodies, None).await;
    }
    let (mut cursor, mut searched, mut found) = (String::new(), 0, 0);
    for broker in [&b, &c].into_iter().cycle() {
        let page = broker.get(&format!("queues/q/messages?search=4711&limit=2{cursor}")).await;
        assert!(page["total"] == 10_000 && page["searched"].as_u64() <= Some(4_096), "{page}");
        searched += page["searched"].as_u64().unwrap();
        found += page["messages"].as_array().unwrap().len();
        let Some(next) = page["cursor"].as_str() else { break };
        cursor = format!("&cursor={next}");
    }
    assert_eq!((searched, found), (10_000, 5));
    end([a, b, c]).await;
}

#[tokio::test]
async fn only_a_long_text_selects_by_trace_header_or_deduplication_id() {
    let broker = Broker::start(1, true).await;
    act(&broker, "PUT queues/q.fifo").await;
    let mut message = in_group("eu", "m");
    message["traceHeader"] = "Root=1-5759e988-bd862e3fe1be46a994272793".into();
    message["deduplicationId"] = "9f86d0814711884c7d659a2f".into();
    send(&broker, "q.fifo", &[message]).await;
    for (text, count) in
        [("5759", 0), ("4711", 0), ("bd862e3fe1be46a9", 1), ("9f86d0814711884c", 1), ("eu", 1)]
    {
        assert_eq!(broker.messages("q.fifo", &format!("search={text}")).await.len(), count, "{text}");
    }
    broker.end().await;
}

#[tokio::test]
async fn a_search_counts_the_messages_that_it_could_not_decode_whole() {
    let broker = Broker::start(1, true).await;
    broker.queue("q", |_| ()).await;
    let nested = |depth| (0..depth).fold("this is order 4711".to_owned(), |text, _| STANDARD.encode(text));
    broker.send("q", &[nested(2).as_bytes(), nested(DECODED_DEPTH_MAX + 1).as_bytes(), b"hay"], None).await;
    let page = broker.get("queues/q/messages?search=4711").await;
    assert_eq!(each(&page["messages"], "/foundIn"), ["decoded body"]);
    assert_eq!([&page["searched"], &page["partlySearched"]], [3, 1]);
    broker.end().await;
}
