//! The keys of the soak, its declared topic and queues, and the calls that their grants must refuse.

use std::fs;
use std::path::Path;
use std::rc::Rc;
use std::time::Duration;

use cmq_harness::cmq::{self, Client};
use cmq_harness::error::{Error, Result};
use serde_json::{Value, json};

use super::lanes::{Lane, TOPIC};
use super::traffic::rest;
use super::world::{Phase, World};

const NAMESPACE: &str = "soak";

const PROBE_INTERVAL: Duration = Duration::from_secs(2);

/// Whose key signs a call.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Role {
    /// A plain key, for all queues.
    Owner,
    /// An identity that may only publish to the topic.
    Publisher,
    /// An identity that may only receive from the subscribed queues.
    Consumer,
}

impl Role {
    fn name(self) -> &'static str {
        match self {
            Role::Owner => "owner",
            Role::Publisher => "publisher",
            Role::Consumer => "consumer",
        }
    }

    /// The id and the secret.
    fn key(self) -> (String, String) {
        (format!("AKID{}", self.name()), format!("a-secret-of-the-soak-for-{}", self.name()))
    }

    pub(super) fn client(self, world: &World) -> Client {
        let (id, secret) = self.key();
        Client::new(world.broker).with_key(&id, &secret)
    }
}

/// Writes the keys and the manifests, and returns the broker's flags for them.
pub(super) fn write_files(dir: &Path, lanes: &[Lane]) -> Result<[String; 2]> {
    let write = |flag: &str, text: String| -> Result<String> {
        let path = dir.join(format!("soak-{flag}.yaml"));
        fs::write(&path, text).map_err(Error::io(format!("cannot write {}", path.display())))?;
        Ok(format!("--{flag}={}", path.display()))
    };
    Ok([write("access-keys", keys())?, write("manifests", manifests(lanes))?])
}

fn keys() -> String {
    let keys = [Role::Owner, Role::Publisher, Role::Consumer].map(|role| {
        let (id, secret) = role.key();
        let mut key = json!({"id": id, "secret": secret});
        if role != Role::Owner {
            key["serviceAccount"] = format!("{NAMESPACE}/{}", role.name()).into();
        }
        key
    });
    json!(keys).to_string()
}

fn manifests(lanes: &[Lane]) -> String {
    let object = |kind: &str, name: &str, spec: Value| {
        let metadata = json!({"namespace": NAMESPACE, "name": name});
        json!({"apiVersion": "cmq.dev/v1alpha1", "kind": kind, "metadata": metadata, "spec": spec})
            .to_string()
    };
    let granting = |role: Role, right: &str| {
        let grant = json!({"serviceAccount": role.name(), "rights": [right]});
        json!({"brokerRef": {"name": "soak"}, "grants": [grant]})
    };
    let mut objects = vec![object("Topic", TOPIC, granting(Role::Publisher, "send"))];
    for lane in lanes.iter().filter(|lane| lane.subscribes) {
        let subscription = json!({"topicRef": {"name": TOPIC}, "queueRef": {"name": lane.name}});
        objects.push(object("Queue", lane.name, granting(Role::Consumer, "receive")));
        objects.push(object("Subscription", lane.name, subscription));
    }
    objects.join("\n---\n")
}

/// Makes calls that no grant allows. The ledgers also find a message that is stored in spite of its refusal.
pub(super) async fn probe(world: Rc<World>, queue: &'static str) {
    let none: [(&str, &str); 0] = [];
    let (mut publisher, mut consumer) = (Role::Publisher.client(&world), Role::Consumer.client(&world));
    while rest(&world, Phase::Load, PROBE_INTERVAL).await {
        let send = consumer.call("SendMessage", queue, [("msgBody", "forbidden")]).await;
        let publish = consumer.publish(TOPIC, "forbidden").await;
        let receive = publisher.call("ReceiveMessage", queue, none).await;
        // To an identity without any grant on it, a queue or topic looks missing.
        for (call, reply, code) in [
            ("send", send, cmq::ACCESS_DENIED),
            ("publish", publish, cmq::QUEUE_MISSING),
            ("receive", receive, cmq::QUEUE_MISSING),
        ] {
            if !reply.as_ref().is_ok_and(|reply| reply.code == code) {
                world.fail(format!("a {call} without a grant must get {code}: {reply:?}"));
            }
        }
    }
}
