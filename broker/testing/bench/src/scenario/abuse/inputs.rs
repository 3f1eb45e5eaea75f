//! The calls that cost most processor time or memory within the limits of their port.

use std::net::SocketAddr;

use cmq_harness::cmq::Client;
use cmq_harness::error::Result;
use cmq_harness::http::{self, Connection};
use cmq_harness::sns;
use serde_json::{Value, json};

use crate::cmq;

const QUEUE: &str = "target";
const TOPIC: &str = "events";
/// The most conditions that a filter policy may have for one key.
const CONDITIONS: usize = 150;

/// A costly call, with what it needs.
pub(super) struct Input {
    pub(super) name: &'static str,
    /// The filters on the body that the topic's subscriptions have.
    filters: Vec<Value>,
    pub(super) is_admin: bool,
    pub(super) request: Vec<u8>,
    /// The status of its response, unless the broker is busy.
    pub(super) status: u16,
}

impl Input {
    /// Creates the queue, the topic and its subscriptions.
    pub(super) async fn prepare(&self, broker: SocketAddr) -> Result<()> {
        let (client, mut connection) = (&mut Client::new(broker), Connection::open(broker).await?);
        let create = cmq::request("CreateQueue", QUEUE, &[("maxMsgSize", "1048576")]);
        cmq::call(&mut connection, "CreateQueue", &create).await?;
        sns::create_topic(client, TOPIC).await?;
        for (number, filter) in self.filters.iter().enumerate() {
            let queue = format!("subscriber-{number}");
            cmq::create_queue(&mut connection, &queue).await?;
            let parameters = [
                ("TopicArn", &*sns::topic_arn(TOPIC)),
                ("Protocol", "sqs"),
                ("Endpoint", &format!("arn:aws:sqs:us-east-1:000000000000:{queue}")),
                ("Attributes.entry.1.key", "FilterPolicyScope"),
                ("Attributes.entry.1.value", "MessageBody"),
                ("Attributes.entry.2.key", "FilterPolicy"),
                ("Attributes.entry.2.value", &filter.to_string()),
            ];
            sns::call(client, "Subscribe", &parameters).await?;
        }
        Ok(())
    }
}

/// Every input. Each is built when its turn comes, because together they take much memory.
pub(super) const ALL: [fn() -> Input; 11] = [
    || {
        let filter =
            |at| json!({"ids": list(CONDITIONS, |n| json!({"numeric": ["=", 10 + CONDITIONS * at + n]}))});
        publish(
            "120,000 numbers, to 1,000 filters of 150",
            list(1_000, filter),
            &json!({"ids": vec![1; 120_000]}),
        )
    },
    || {
        let filter = |_| json!({"a": {"x": [1]}, "$or": list(37, |_| json!({"a": {"y": [2]}}))});
        let element = |n| if n % 2 == 0 { json!({"x": 1}) } else { json!({"y": 2}) };
        let body = json!({"a": list(30_000, element)});
        publish("30,000 objects, to 40 filters on two of their keys", list(40, filter), &body)
    },
    || {
        let filter = |_| json!({"s": list(CONDITIONS, |_| json!({"wildcard": "*b*a*"}))});
        let body = json!({"s": list(25_000, |n| json!(format!("ab{n}")))});
        publish("25,000 texts, to 10 filters of 150 wildcards", list(10, filter), &body)
    },
    || {
        let topic = sns::topic_arn(TOPIC);
        let policy = format!(r#"{{"a":[{}]}}"#, repeated(r#"{"":0}"#, 1_100_000));
        form(
            "a policy of a million objects",
            &format!(
                "Action=SetTopicAttributes&TopicArn={topic}&AttributeName=Policy&AttributeValue={policy}"
            ),
        )
    },
    || form("a form of 8 MB of separators", &format!("Action=Publish{}", "&".repeat(8_000_000))),
    || {
        let body = format!(r#"{{"topics":[{}]}}"#, repeated("{}", 5_500_000));
        admin("5 million empty declarations", "declare/topics", &body, 413)
    },
    || {
        let body = format!(r#"{{"messages":[{{"x":[{}]}}]}}"#, repeated("[[[[0]]]]", 1_600_000));
        admin("a send with 16 MB of nested lists", &format!("queues/{QUEUE}/messages"), &body, 413)
    },
    || {
        let body = format!(r#"{{"messages":"{}"}}"#, "\x7f".repeat(6_000_000));
        admin(
            "a wrong value of 6 MB, which its error would quote",
            &format!("queues/{QUEUE}/messages"),
            &body,
            400,
        )
    },
    || {
        let body = json!({"messages": list(15, |n| json!({"body": {"text": cmq::body(1 << 20, n as u64)}}))});
        admin("a send of 15 messages of 1 MiB", &format!("queues/{QUEUE}/messages"), &body.to_string(), 200)
    },
    || {
        let text = format!("a: &a [{}]\nb: [{}]", repeated("0", 100), repeated("*a", 100));
        plan(
            "10,000 files of YAML aliases",
            list(10_000, |n| json!({"name": format!("{n}.yaml"), "text": text})),
            413,
        )
    },
    || {
        let queue = |n| format!("apiVersion: cmq.dev/v1alpha1\nkind: Queue\nmetadata:\n  name: q{n}\n---\n");
        let text = String::from_iter((0..8_000).map(queue));
        plan("a plan for 8,000 queues", vec![json!({"name": "queues.yaml", "text": text})], 200)
    },
];

fn publish(name: &'static str, filters: Vec<Value>, body: &Value) -> Input {
    let request =
        sns::request("Publish", &[("TopicArn", &sns::topic_arn(TOPIC)), ("Message", &body.to_string())]);
    Input { name, filters, is_admin: false, request, status: 200 }
}

/// A call of SNS that is refused. Its form is not escaped, so that more fits into it.
fn form(name: &'static str, form: &str) -> Input {
    let request = http::post("/", cmq::FORM, format!("Version=2010-03-31&{form}").as_bytes());
    Input { name, filters: Vec::new(), is_admin: false, request, status: 400 }
}

fn admin(name: &'static str, path: &str, body: &str, status: u16) -> Input {
    let request = format!(
        "POST /api/v1/{path} HTTP/1.1\r\nHost: localhost\r\nX-Requested-By: bench\r\nContent-Length: {}\r\n\r\n{body}",
        body.len()
    );
    Input { name, filters: Vec::new(), is_admin: true, request: request.into_bytes(), status }
}

fn plan(name: &'static str, files: Vec<Value>, status: u16) -> Input {
    admin(name, "apply", &json!({"dryRun": true, "files": Value::Array(files)}).to_string(), status)
}

fn list(count: usize, element: impl Fn(usize) -> Value) -> Vec<Value> {
    (0..count).map(element).collect()
}

fn repeated(element: &str, count: usize) -> String {
    vec![element; count].join(",")
}
