//! The teams `prod` and `staging` on one broker, declared as the operator does it.

mod api3;
mod consent;
mod console;
mod creation;
mod drain;
mod inbox;
mod isolation;
mod links;
mod names;
mod scaler;
mod shares;
mod take_back;

use std::net::SocketAddr;
use std::sync::Arc;

use cmq_admin::names::Naming;
use cmq_cluster::Rules;
use cmq_metrics::Metrics;
use cmq_replication::driver::Config;
use cmq_service::Service;
use cmq_service::testing::TestNode;
use cmq_service::testing::topics::bodies;
use tokio::net::TcpListener;
use tokio::sync::watch;

use super::*;
use crate::admin::testing::{BY, exchange};
use crate::admin::{self, Console, Settings, VolumeState};
use crate::testing::Bounds;

const TENANT_KEYS: &str = "
- {id: AKIDall, secret: s}
- {id: AKIDprod, secret: s, serviceAccount: prod/app}
- {id: AKIDstaging, secret: s, serviceAccount: staging/app}
- {id: AKIDprodkey, secret: s, namespaces: [prod]}
- {id: AKIDstagingkey, secret: s, namespaces: [staging]}
- {id: AKIDboth, secret: s, namespaces: [prod, staging]}
- {id: AKIDtofu, secret: s, serviceAccount: prod/tofu, mayCreate: true}
- {id: AKIDbus, secret: s, serviceAccount: prod/bus, mayCreate: true}
- {id: AKIDprodmaker, secret: s, namespaces: [prod], mayCreate: true}
- {id: AKIDstagingmaker, secret: s, namespaces: [staging], mayCreate: true}
- {id: AKIDhook, secret: 's:s', serviceAccount: prod/app, inbox: true}
- {id: AKIDstaginghook, secret: s, namespaces: [staging], inbox: true}
";
const STATE_BYTES: usize = 64 << 10;
const ALL: &str = "send receive manage";

struct Site {
    teams: Teams,
    service: Service,
    admin: SocketAddr,
    dir: tempfile::TempDir,
}

impl Site {
    /// Names are shared until a test sets the naming.
    async fn start() -> Self {
        Self::with_state_memory(STATE_BYTES).await
    }

    async fn with_state_memory(state_bytes: usize) -> Self {
        let dir = tempfile::tempdir().unwrap();
        let config = Config { state_bytes, ..Config::standalone(1, (1, [7; 32])) };
        let node = TestNode::start_as(
            &dir.path().join("data"),
            config,
            Rules { has_manifests: false, ..Rules::default() },
        )
        .await;
        let broker =
            Broker::serve(node, Setup { keys: Some(TENANT_KEYS), ..Setup::default() }, Bounds::default())
                .await;
        let admin = serve_admin(&broker, Console::new(Settings::default())).await;
        Self { service: broker.service.clone(), teams: Teams { broker }, admin, dir }
    }

    /// With names for each namespace, and the same objects in both.
    async fn of_one_base(rights: &str) -> Self {
        Self::switched(None, rights).await
    }

    /// As [`Site::of_one_base`]. The objects of the team `old` predate the switch, and have short stored names.
    async fn switched(old: Option<&str>, rights: &str) -> Self {
        Self::start().await.switch(old, rights).await
    }

    async fn switch(self, old: Option<&str>, rights: &str) -> Self {
        if let Some(team) = old {
            self.declare_base(team, rights).await;
        }
        self.service.queues().set_naming(Naming::PerNamespace);
        for team in ["prod", "staging"] {
            let made = self.declare_base(team, rights).await;
            let stored = if old == Some(team) { "jobs".into() } else { format!("{team}__jobs") };
            assert_eq!(made["done"]["endpoint"], stored, "{made}");
        }
        self
    }

    async fn declare_base(&self, team: &str, rights: &str) -> Value {
        let dead_letter = json!({"queueRef": {"name": "dead"}, "maxReceiveCount": 3});
        self.queue(team, "dead", json!({})).await;
        self.queue(team, "jobs", json!({"grants": [grant(team, rights)], "deadLetter": dead_letter})).await;
        self.topic(team, "events", json!({"grants": [grant(team, rights)]})).await;
        self.subscription(team, "jobs", (team, "events"), json!({"deadLetterQueue": "dead"})).await
    }

    async fn post(&self, path: &str, body: Value) -> Value {
        let (_, response) =
            exchange(self.admin, &format!("POST /api/v1/{path}"), BY, &body.to_string()).await;
        serde_json::from_str(&response).unwrap()
    }

    async fn queue(&self, team: &str, name: &str, spec: Value) -> Value {
        self.post("declare", json!({"queues": [{"namespace": team, "name": name, "spec": spec}]})).await
    }

    async fn withdraw(&self, team: &str, name: &str, policy: &str) -> Value {
        let item = json!({"namespace": team, "name": name, "queueName": name, "deletionPolicy": policy});
        self.post("declare", json!({"withdraw": [item]})).await["withdrawn"][0]["state"].take()
    }

    async fn topic(&self, team: &str, name: &str, mut item: Value) -> Value {
        (item["object"], item["topicName"]) = (object(team, name), name.into());
        self.post("declare/topics", json!({"topics": [item]})).await["topics"][0].take()
    }

    /// It has the name of its queue.
    async fn subscription(&self, team: &str, queue: &str, topic: (&str, &str), mut item: Value) -> Value {
        (item["object"], item["topic"], item["target"]) =
            (object(team, queue), object(topic.0, topic.1), json!({"queue": queue}));
        self.post("declare/topics", json!({"subscriptions": [item]})).await["subscriptions"][0].take()
    }

    /// Applies objects, each given as kind, namespace, name and spec.
    async fn apply(&self, objects: &[(&str, &str, &str, Value)]) -> Value {
        let text = Value::from_iter(objects.iter().map(|(kind, team, name, spec)| {
            json!({"apiVersion": "cmq.dev/v1alpha1", "kind": kind, "metadata": object(team, name), "spec": spec})
        }));
        let report =
            self.post("apply", json!({"files": [{"name": "a.yaml", "text": text.to_string()}]})).await;
        assert_eq!(report["applied"], true, "{report}");
        report
    }

    /// The result is the XML without its request id.
    async fn sns(&self, key: &str, action: &str, topic: &str, rest: &str) -> Result<Value, String> {
        let form = format!("Action={action}&Name={topic}&TopicArn=arn:aws:sns:r:0:{topic}&{rest}");
        let cut = |xml: String| xml.split_once("<RequestId>").unwrap().0.to_owned();
        self.teams
            .signed(key, "sns", ("x-amzn-trace-id", "t"), &form)
            .await
            .map(|xml| cut(xml).into())
            .map_err(cut)
    }

    async fn subscribe(&self, key: &str, topic: &str, queue: &str) -> Result<Value, String> {
        self.sns(key, "Subscribe", topic, &format!("Protocol=sqs&Endpoint={}", arn(queue))).await
    }

    async fn send(&self, key: &str, queue: &str, body: &str) -> Result<Value, String> {
        self.teams.sqs(key, "SendMessage", json!({"QueueUrl": queue, "MessageBody": body})).await
    }

    async fn end(self) {
        self.teams.broker.stop.send_replace(true);
        self.teams.broker.node.end().await;
    }
}

async fn serve_admin(broker: &Broker, console: Console) -> SocketAddr {
    console.open(broker.service.clone(), || VolumeState {
        takes_sends: true,
        is_damaged: false,
        free_bytes: 1,
        total_bytes: 2,
    });
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let (address, (_, ready), stop) =
        (listener.local_addr().unwrap(), watch::channel(Ok(())), broker.stop.subscribe());
    tokio::spawn(
        async move { admin::serve(listener, &Metrics::new(), Arc::new(console), ready, stop).await },
    );
    address
}

fn object(team: &str, name: &str) -> Value {
    json!({"namespace": team, "name": name})
}

fn grant(team: &str, rights: &str) -> Value {
    json!({"namespace": team, "serviceAccount": "app", "rights": Value::from_iter(rights.split(' '))})
}
