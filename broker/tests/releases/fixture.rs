//! The archive of a release, and the check that a broker has all that `e2e/upgrade/scenario.py` put into it.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::{Duration, Instant};

use cmq_base::testing::SOON;
use cmq_harness::blocking::Broker;
use cmq_harness::process::Program;
use serde_json::{Value, json};
use tempfile::TempDir;

pub(crate) const PROGRAM: &str = env!("CARGO_BIN_EXE_cmq-broker");

pub(crate) struct Fixture {
    dir: TempDir,
    expected: Value,
}

impl Fixture {
    pub(crate) fn unpack(name: &str) -> Self {
        let dir = tempfile::tempdir().unwrap();
        let archive = format!("{}/tests/releases/{name}.tar.gz", env!("CARGO_MANIFEST_DIR"));
        let tar = Command::new("tar").args(["--no-same-owner", "-xzf", &archive]).current_dir(&dir).status();
        assert!(tar.unwrap().success());
        let expected = serde_json::from_slice(&std::fs::read(dir.path().join("expected.json")).unwrap());
        Self { dir, expected: expected.unwrap() }
    }

    /// A restore gives messages new SQS ids (docs/backup.md).
    pub(crate) fn without_sqs_ids(mut self) -> Self {
        let queues = self.expected["queues"].as_object_mut().unwrap().values_mut();
        queues.filter_map(|queue| queue.get_mut("messages")).for_each(remove_sqs_ids);
        if let Some(Value::Object(parked)) = self.expected.get_mut("parked") {
            parked.values_mut().for_each(remove_sqs_ids);
        }
        self
    }

    pub(crate) fn path(&self, name: &str) -> PathBuf {
        self.dir.path().join(name)
    }

    pub(crate) fn expected(&self, field: &str) -> &str {
        self.expected[field].as_str().unwrap()
    }

    /// The bodies that the release showed in a queue.
    pub(crate) fn bodies(&self, queue: &str) -> impl Iterator<Item = &str> {
        let messages = self.expected["queues"][queue]["messages"].as_array().unwrap();
        messages.iter().map(|message| message["body"]["text"].as_str().unwrap())
    }

    /// When the first message of a queue was sent, in Unix milliseconds.
    pub(crate) fn first_sent_ms(&self, queue: &str) -> u64 {
        self.expected["queues"][queue]["messages"][0]["sentMs"].as_u64().unwrap()
    }

    /// When the redrive of the queue `redriven` began, in Unix milliseconds.
    pub(crate) fn redriven_ms(&self) -> u64 {
        self.expected["redrivenMs"].as_u64().unwrap()
    }

    /// The entries of the trash that nobody has undone, as the release showed them.
    pub(crate) fn trash(&self) -> &[Value] {
        self.expected["trash"].as_array().unwrap()
    }

    /// A schedule of the one queue that has any, as the release showed it.
    pub(crate) fn schedule(&self, name: &str) -> &Value {
        let schedules = self.expected["schedules"][0]["schedules"].as_array().unwrap();
        schedules.iter().find(|schedule| schedule["name"] == name).unwrap()
    }

    /// Compares every parked copy, with its origin, with what the release showed.
    pub(crate) fn assert_parked_copies_of(&self, broker: &Broker) {
        for (path, copies) in self.expected["parked"].as_object().unwrap() {
            assert_contains(&get(broker, &format!("{path}?body=full"))["messages"], copies, path);
        }
    }

    /// Compares every schedule, with its last, next and missed ticks, with what the release showed.
    pub(crate) fn assert_schedules_of(&self, broker: &Broker) {
        assert_contains(&get(broker, "/schedules")["queues"], &self.expected["schedules"], "schedules");
    }

    /// Compares those entries, with their sizes and times, with what the release showed. A restore may have given them more time.
    pub(crate) fn assert_trash_of(&self, broker: &Broker, is_renewed: bool) {
        let mut entries = get(broker, "/trash")["entries"].take();
        entries.as_array_mut().unwrap().retain(|entry| entry["returning"] == false);
        for (entry, stored) in entries.as_array_mut().unwrap().iter_mut().zip(self.trash()) {
            if is_renewed && entry["untilMs"].as_u64() > stored["untilMs"].as_u64() {
                entry["untilMs"] = stored["untilMs"].clone();
            }
        }
        assert_contains(&entries, &self.expected["trash"], "trash");
    }

    /// Compares the settings of every topic and subscription with what the release showed.
    pub(crate) fn assert_topics_of(&self, broker: &Broker) {
        for kind in ["topics", "subscriptions"] {
            assert_contains(&get(broker, &format!("/{kind}"))[kind], &self.expected[kind], kind);
        }
    }

    /// Compares every queue and message with what the release showed, and then consumes them.
    pub(crate) fn assert_served_by(&self, broker: &Broker) {
        let queues = self.expected["queues"].as_object().unwrap();
        assert_eq!(get(broker, "/queues?limit=100")["queues"].as_array().unwrap().len(), queues.len());
        for (name, expected) in queues {
            let mut found = get(broker, &format!("/queues/{name}"));
            found["messages"] = messages(broker, name, "any").into();
            assert_contains(&found, expected, name);
        }
        for name in ["backlog", "states", "rewound", "dead", "purged"] {
            let stored = queues[name]["messages"].as_array().unwrap().iter();
            let ready = stored.filter(|message| message["state"] == "ready");
            let bodies = ready.map(|message| message["body"]["text"].as_str().unwrap().to_owned());
            assert_delivers(broker, name, bodies.collect());
        }
        let rewind = json!({"start": queues["history"]["createdMs"].as_u64().unwrap() / 1_000 - 1});
        assert_eq!(broker.post("/api/v1/queues/history/rewind", &rewind.to_string()).0, 200);
        assert_delivers(broker, "history", (0..1_100).map(|number| format!("history {number}")).collect());
        assert_ne!(broker.call("Action=SendMessage&queueName=closed&msgBody=late")["code"], 0);

        for state in ["in_flight", "delayed"] {
            let hidden = messages(broker, "states", state).remove(0);
            let path = format!("/api/v1/queues/states/messages/{}/return", hidden["ref"].as_str().unwrap());
            assert_eq!(broker.order(&path).0, 200);
            assert_eq!(drain(broker, "states"), [hidden["body"]["text"].as_str().unwrap()]);
        }
        assert_eq!(broker.call("Action=SendMessage&queueName=backlog&msgBody=new")["code"], 0);
        assert_eq!(drain(broker, "backlog"), ["new"]);
    }
}

fn remove_sqs_ids(messages: &mut Value) {
    for message in messages.as_array_mut().unwrap() {
        message.as_object_mut().unwrap().remove("sqsId");
    }
}

pub(crate) fn assert_delivers(broker: &Broker, queue: &str, expected: BTreeSet<String>) {
    let mut delivered = drain(broker, queue);
    delivered.sort();
    assert_eq!(delivered, Vec::from_iter(expected), "{queue}");
}

/// Equality, except that objects may have more fields: a later release adds some.
fn assert_contains(found: &Value, expected: &Value, path: &str) {
    match expected {
        Value::Object(fields) => {
            fields
                .iter()
                .for_each(|(name, field)| assert_contains(&found[name], field, &format!("{path}/{name}")));
        }
        Value::Array(items) => {
            assert_eq!(found.as_array().map(Vec::len), Some(items.len()), "{path}");
            for (at, item) in items.iter().enumerate() {
                assert_contains(&found[at], item, &format!("{path}/{at}"));
            }
        }
        _ => assert_eq!(found, expected, "{path}"),
    }
}

pub(crate) fn start(dir: &Path, flags: &[&str]) -> Broker {
    Broker::start(&Program::new(PROGRAM).with(&["--shards=2", "--push-loopback-only"]).with(flags), dir)
}

/// Runs a command on a data directory. Returns its output, as an error if it fails.
pub(crate) fn run(dir: &Path, arguments: &[&str]) -> Result<String, String> {
    let output = Command::new(PROGRAM).args(arguments).arg("--data-dir").arg(dir).output().unwrap();
    let text = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
    if output.status.success() { Ok(text) } else { Err(text) }
}

pub(crate) fn get(broker: &Broker, path: &str) -> Value {
    let (status, response) = broker.admin(&format!("/api/v1{path}"));
    assert_eq!(status, 200, "{path}: {response}");
    serde_json::from_str(&response).unwrap()
}

pub(crate) fn post(broker: &Broker, path: &str, body: &Value) -> Value {
    let (status, response) = broker.post(&format!("/api/v1{path}"), &body.to_string());
    assert_eq!(status, 200, "{path}: {response}");
    serde_json::from_str(&response).unwrap()
}

/// Declares a queue of the namespace `shop`, and returns its stored name.
pub(crate) fn declare_queue(broker: &Broker, name: &str, mut spec: Value) -> String {
    spec["brokerRef"] = json!({"name": "main"});
    let response =
        post(broker, "/declare", &json!({"queues": [{"namespace": "shop", "name": name, "spec": spec}]}));
    assert_eq!(response["problems"], json!([]));
    let qualified = response["names"][0]["queueName"].as_str();
    qualified.or(spec["queueName"].as_str()).unwrap_or(name).to_owned()
}

pub(crate) fn wait_until(what: &str, mut condition: impl FnMut() -> bool) {
    let deadline = Instant::now() + SOON;
    while !condition() {
        assert!(Instant::now() < deadline, "not in time: {what}");
        std::thread::sleep(Duration::from_millis(50));
    }
}

pub(crate) fn messages(broker: &Broker, queue: &str, state: &str) -> Vec<Value> {
    let path = format!("/queues/{queue}/messages?limit=100&body=full&state={state}");
    let next = |page: &Value| Some(get(broker, &format!("{path}&cursor={}", page["cursor"].as_str()?)));
    let pages = std::iter::successors(Some(get(broker, &path)), next);
    pages.flat_map(|page| page["messages"].as_array().unwrap().clone()).collect()
}

/// Receives and deletes all ready messages, and returns their bodies.
pub(crate) fn drain(broker: &Broker, queue: &str) -> Vec<String> {
    let mut bodies = Vec::new();
    loop {
        let response = broker
            .call(&format!("Action=BatchReceiveMessage&queueName={queue}&numOfMsg=16&pollingWaitSeconds=0"));
        if response["code"] == 7000 {
            return bodies;
        }
        let mut delete = format!("Action=BatchDeleteMessage&queueName={queue}");
        for (at, message) in response["msgInfoList"].as_array().unwrap().iter().enumerate() {
            bodies.push(message["msgBody"].as_str().unwrap().to_owned());
            delete += &format!("&receiptHandle.{at}={}", message["receiptHandle"].as_str().unwrap());
        }
        assert_eq!(broker.call(&delete)["code"], 0);
    }
}
