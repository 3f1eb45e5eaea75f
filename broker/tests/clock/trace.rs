//! Traces of whole lives, and the search without one.

use std::net::TcpListener;

use serde_json::json;
use tempfile::TempDir;

use super::*;

const PARENT: &str = "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01";

struct Stage {
    broker: Broker,
    dir: TempDir,
}

impl Stage {
    /// Each object is `KIND NAME SPEC`.
    fn start(flags: &[&str], objects: &[&str]) -> Self {
        let dir = tempfile::tempdir().unwrap();
        let document = |object: &&str| {
            let [kind, name, spec] = object.splitn(3, ' ').collect::<Vec<_>>()[..] else {
                panic!("{object}")
            };
            let broker = if kind == "Subscription" { "" } else { "brokerRef: {name: b}, " };
            format!(
                "---\n{{apiVersion: cmq.dev/v1alpha1, kind: {kind}, metadata: {{name: {name}}}, spec: {{{broker}{spec}}}}}\n"
            )
        };
        let file = dir.path().join("objects.yaml");
        std::fs::write(&file, String::from_iter(objects.iter().map(document))).unwrap();
        let program = program(&[
            "--clock=manual",
            "--shards=2",
            "--push-loopback-only",
            "--manifests",
            file.to_str().unwrap(),
        ]);
        Self { broker: Broker::start(&program.with(flags), &dir.path().join("data")), dir }
    }

    fn get(&self, path: &str) -> Value {
        let (status, response) = self.broker.admin(&format!("/api/v1/{path}"));
        assert_eq!(status, 200, "{path}: {response}");
        serde_json::from_str(&response).unwrap()
    }

    fn post(&self, path: &str, body: Value) {
        let (status, response) = self.broker.post(&format!("/api/v1/{path}"), &body.to_string());
        assert_eq!(status, 200, "{path}: {response}");
    }

    /// The text of an element in the response of SQS or SNS; empty if it has none.
    fn aws(&self, form: &str, element: &str) -> String {
        let (_, xml) = self.broker.query(form);
        xml.split(&format!("<{element}>"))
            .nth(1)
            .and_then(|rest| rest.split('<').next())
            .unwrap_or_default()
            .into()
    }

    fn sqs(&self, action: &str, queue: &str, element: &str) -> String {
        self.aws(&format!("Version=2012-11-05&QueueUrl={queue}&Action={action}"), element)
    }

    fn send(&self, queue: &str) -> String {
        let at = "MessageAttribute.1";
        let parent =
            format!("{at}.Name=traceparent&{at}.Value.DataType=String&{at}.Value.StringValue={PARENT}");
        self.sqs(&format!("SendMessage&MessageBody=secret&{parent}"), queue, "MessageId")
    }

    fn receive(&self, queue: &str) -> String {
        self.sqs("ReceiveMessage", queue, "ReceiptHandle")
    }

    fn publish(&self, topic: &str, more: &str) -> String {
        let arn = cmq_harness::sns::topic_arn(topic);
        self.aws(
            &format!("Version=2010-03-31&Action=Publish&TopicArn={arn}&Message={}{more}", "a".repeat(2_000)),
            "MessageId",
        )
    }

    fn trace(&self, id: &str) -> Value {
        self.get(&format!("trace?id={id}"))
    }

    fn titles(&self, id: &str) -> String {
        each(&self.trace(id)["events"], "title").join(", ")
    }

    /// Waits until the copies of a publish are there.
    fn await_copies(&self, id: &str, places: &str) {
        eventually(places, || {
            let trace: cmq_admin::trace::Trace = serde_json::from_value(self.trace(id)).unwrap();
            let mut found = Vec::from_iter(
                trace.locations.iter().map(|it| format!("{}{}", it.place, if it.parked { "!" } else { "" })),
            );
            found.sort();
            found.join(" ")
        });
    }
}

fn each<'a>(list: &'a Value, field: &str) -> Vec<&'a str> {
    list.as_array().unwrap().iter().map(|item| item[field].as_str().unwrap_or_default()).collect()
}

#[track_caller]
fn eventually(expected: &str, found: impl Fn() -> String) {
    let until = Instant::now() + Duration::from_secs(60);
    while found() != expected && Instant::now() < until {
        std::thread::sleep(Duration::from_millis(20));
    }
    assert_eq!(found(), expected);
}

#[test]
fn a_message_is_followed_to_the_dead_letter_queue_and_back() {
    let orders = "Queue orders trace: true, deadLetter: {queueRef: {name: dead}, maxReceiveCount: 1}";
    let stage = Stage::start(&["--trace-log"], &[orders, "Queue dead "]);
    let (id, sent_ms) = (stage.send("orders"), shown_ms(&stage.broker));
    let late = stage.receive("orders");
    stage.sqs(&format!("ChangeMessageVisibility&VisibilityTimeout=45&ReceiptHandle={late}"), "orders", "");
    advance(&stage.broker, "1h");
    assert_eq!(stage.receive("orders"), "");
    stage.sqs(&format!("DeleteMessage&ReceiptHandle={late}"), "orders", "");
    stage.sqs(
        &format!("ChangeMessageVisibility&VisibilityTimeout=0&ReceiptHandle={}", stage.receive("dead")),
        "dead",
        "",
    );
    stage.post(&format!("queues/dead/messages/{id}/redrive"), json!({}));
    stage.sqs(&format!("DeleteMessage&ReceiptHandle={}", stage.receive("orders")), "orders", "");
    stage.post("queues/orders/purge", json!({}));

    assert_eq!(
        stage.titles(&id),
        "sent, received #1, visibility changed, timed out, dead-lettered, late delete, received #2, returned, \
         redriven, received #1, deleted"
    );
    let trace = stage.trace(&id);
    let details = each(&trace["events"], "detail");
    assert_eq!(
        details[4..7],
        ["to dead: too many receives", "anonymous at 127.0.0.1: had no effect", "anonymous at 127.0.0.1"]
    );
    assert_eq!(each(&trace["events"], "sqsId"), [&id; 11]);
    assert_eq!(trace["events"][0]["traceId"], PARENT[3..35]);
    assert_eq!(trace["events"][3]["atMs"], sent_ms + 45_000);
    assert_eq!(json!([trace["gaps"], trace["locations"]]), json!([[], []]));
    assert_eq!(stage.trace(trace["events"][0]["id"].as_str().unwrap()), trace);

    let latest = stage.get("trace?queue=orders&limit=3");
    assert_eq!(
        (each(&latest["events"], "kind"), &latest["omitted"]),
        (vec!["received", "deleted", "purged"], &json!(7))
    );
    let log = || std::fs::read_to_string(stage.dir.path().join("data.log")).unwrap();
    eventually("receive_call received send_call sent", || {
        let lines = Vec::from_iter(log().lines().filter_map(|line| serde_json::from_str::<Value>(line).ok()));
        let first = lines.into_iter().filter(|line| line["api"] == "trace").take(4).collect();
        let mut kinds = each(&first, "kind");
        kinds.sort_unstable();
        kinds.join(" ")
    });
    assert!(!log().contains("secret") && !log().contains(&late));
}

#[test]
fn expiry_purge_and_rewind_concern_the_messages_that_they_meet() {
    let stage = Stage::start(&[], &["Queue q trace: true, retentionSeconds: 60, rewindSeconds: 60"]);
    let expired = stage.send("q");
    advance(&stage.broker, "2m");
    let purged = stage.send("q");
    stage.post("queues/q/purge", json!({}));
    let rewound = stage.send("q");
    stage.sqs(&format!("DeleteMessage&ReceiptHandle={}", stage.receive("q")), "q", "");
    stage.post("queues/q/rewind", json!({"start": shown_ms(&stage.broker) / 1_000 - 1}));
    stage.post("queues/q/purge", json!({}));
    assert!(
        stage.trace(&purged)["summary"]
            .as_str()
            .unwrap()
            .ends_with(r#""sent" in q. Later came "purged" for all of q."#)
    );
    let titles = [expired, purged, rewound].map(|id| stage.titles(&id));
    assert_eq!(titles, ["sent, expired", "sent, purged", "sent, received #1, deleted, rewound"]);
}

#[test]
fn without_a_trace_a_message_and_its_holder_are_found() {
    let orders = "Queue orders visibilityTimeoutSeconds: 900, deadLetter: {queueRef: {name: dead}, maxReceiveCount: 1}";
    let stage = Stage::start(&[], &[orders, "Queue dead ", "Queue other "]);
    let id = stage.send("orders");
    stage.receive("orders");
    advance(&stage.broker, "10m");
    assert_eq!(
        stage.trace(&id)["summary"],
        "The message is in flight in queue orders, held by anonymous at 127.0.0.1."
    );
    assert_eq!(stage.get("queues/orders/consumers")["consumers"][0]["holds"], json!([id]));
    advance(&stage.broker, "10m");
    assert_eq!(stage.get("queues/orders/consumers")["consumers"], json!([]));
    stage.receive("orders");
    let trace = stage.trace(&format!("{id}&queue=orders"));
    assert_eq!(trace["summary"], "The message is ready in queue dead, as a dead letter of orders.");
    assert_eq!((each(&trace["gaps"], "cause"), &trace["events"]), (vec!["off"; 2], &json!([])));
    assert_eq!(stage.trace(&id), trace, "the source of a dead letter has a gap too");
    assert_eq!(stage.trace(&format!("{id}&queue=other"))["locations"], json!([]));
    for query in ["", "id=", "id=order", "queue=orders&topic=t", "queue=orders&limit=0"] {
        assert_eq!(stage.broker.admin(&format!("/api/v1/trace?{query}")).0, 400, "{query}");
    }
}

/// Subscriptions of the topic `t`, with each fate of a copy.
const SUBSCRIBERS: &[&str] = &[
    "Queue raw trace: true",
    "Queue wrapped ",
    "Queue dead ",
    "Queue small maxMessageBytes: 1024",
    "Subscription raw topicRef: {name: t}, queueRef: {name: raw}",
    "Subscription wrapped topicRef: {name: t}, queueRef: {name: wrapped}, format: Sns",
    "Subscription picky topicRef: {name: t}, queueRef: {name: dead}, filterPolicy: {a: [b]}",
    "Subscription parks topicRef: {name: t}, queueRef: {name: small}",
    "Subscription quits topicRef: {name: t}, queueRef: {name: small}, deadLetter: {queueRef: {name: dead}}",
];

/// A subscription whose endpoint closes each connection.
fn failing_hook() -> String {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let address = listener.local_addr().unwrap();
    std::thread::spawn(move || listener.incoming().for_each(drop));
    format!("Subscription hook topicRef: {{name: t}}, http: {{url: 'http://{address}/'}}")
}

#[test]
fn a_publish_shows_the_part_of_each_subscription() {
    let stage = Stage::start(&[], &[SUBSCRIBERS, &["Topic t trace: true", &failing_hook()]].concat());
    let id = stage.publish("t", "");
    for (name, kinds) in [
        ("raw", "delivered"),
        ("picky", "filtered_out"),
        ("parks", "parked queued"),
        ("quits", "given_up queued"),
        ("hook", "push_failed queued"),
    ] {
        eventually(kinds, || {
            let mut events = stage.trace(&id)["events"].take();
            events.as_array_mut().unwrap().retain(|event| event["subscription"] == format!("default.{name}"));
            // The clock stands still, and a dispatcher may be faster than the note of the publisher.
            let mut kinds = each(&events, "kind");
            kinds.sort_unstable();
            kinds.join(" ")
        });
    }
    stage.await_copies(&id, "dead raw t/default.hook t/default.parks! wrapped");
    let copy = stage.trace(&stage.sqs("ReceiveMessage", "raw", "MessageId"));
    assert_eq!(
        each(&copy["events"], "detail"),
        ["anonymous at 127.0.0.1: for 5 subscriptions", "to raw", "topic t", "anonymous at 127.0.0.1"]
    );
    let by_cmq = call(&stage.broker, "Action=PublishMessage&topicName=t&msgBody=a");
    assert!(stage.titles(by_cmq["msgId"].as_str().unwrap()).starts_with("published, "));
}

#[test]
fn without_a_trace_copies_are_found_but_hidden_bodies_tell_nothing() {
    for (bodies, wrapped) in [("on", " wrapped"), ("off", "")] {
        let stage = Stage::start(
            &["--admin-bodies", bodies],
            &[SUBSCRIBERS, &["Topic t ", &failing_hook()]].concat(),
        );
        stage.publish("t", "");
        stage.await_copies(
            &stage.publish("t", ""),
            &format!("dead raw t/default.hook t/default.parks!{wrapped}"),
        );
        assert_eq!(stage.trace(&stage.send("raw")).to_string().contains(&PARENT[3..35]), bodies == "on");
    }
}

#[test]
fn the_id_of_a_fifo_publish_leads_to_its_copies() {
    for trace in [true, false] {
        let subscription = "Subscription s topicRef: {name: t.fifo}, queueRef: {name: q.fifo}, format: Sns";
        let stage = Stage::start(
            &[],
            &[&format!("Topic t.fifo fifo: {{}}, trace: {trace}"), "Queue q.fifo fifo: {}", subscription],
        );
        let [id, _] = [(); 2].map(|()| stage.publish("t.fifo", "&MessageGroupId=g&MessageDeduplicationId=d"));
        stage.await_copies(&id, "q.fifo");
        assert_eq!(stage.titles(&id).contains("deduplicated"), trace);
    }
}

#[test]
fn a_traced_queue_shows_what_comes_from_untraced_ones() {
    let orders = "Queue orders deadLetter: {queueRef: {name: raw}, maxReceiveCount: 1}";
    let stage = Stage::start(&[], &[SUBSCRIBERS, &["Topic t ", orders]].concat());
    let published = stage.publish("t", "");
    stage.sqs(&format!("DeleteMessage&ReceiptHandle={}", stage.receive("raw")), "raw", "");
    assert_eq!(stage.titles(&published), "sent, received #1, deleted");

    let id = stage.send("orders");
    stage.receive("orders");
    advance(&stage.broker, "1m");
    stage.receive("orders");
    stage.post("queues/raw/purge", json!({}));
    assert_eq!(stage.titles(&id), "moved in, purged");
    let trace = stage.trace(&id);
    assert_eq!(trace["events"][0]["detail"], "from orders");
    assert!(each(&trace["gaps"], "queue").contains(&"orders"));
}

#[test]
fn a_fifo_message_names_its_blocker() {
    let stage = Stage::start(&[], &["Queue q.fifo fifo: {contentBasedDeduplication: true}"]);
    let send =
        |body| stage.sqs(&format!("SendMessage&MessageGroupId=g&MessageBody={body}"), "q.fifo", "MessageId");
    let [first, second] = ["a", "b"].map(send);
    assert_eq!(stage.trace(&second)["summary"], "The message is ready in queue q.fifo.");
    stage.receive("q.fifo");
    let blocked = format!("The message is blocked in queue q.fifo, behind message {first} of its group.");
    assert_eq!(stage.trace(&second)["summary"], blocked);
}

#[test]
fn a_duplicate_publish_adds_no_routing() {
    let picky = "Subscription s topicRef: {name: t.fifo}, queueRef: {name: q}, filterPolicy: {a: [b]}";
    let stage = Stage::start(&[], &["Topic t.fifo fifo: {}, trace: true", "Queue q ", picky]);
    let [id, _] = [(); 2].map(|()| stage.publish("t.fifo", "&MessageGroupId=g&MessageDeduplicationId=d"));
    assert_eq!(stage.titles(&id), "published, published again, filtered out, deduplicated");
}
