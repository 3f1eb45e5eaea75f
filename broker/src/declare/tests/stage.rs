//! A broker that is changed by files or by `apply`, one step at a time. No dispatcher runs, so backlogs stay.

use cmq_admin::{ApplyResponse, Loss};
use cmq_cluster::Rules;
use cmq_declarations::apply::ApplyMode;
use cmq_topics::omission::Guarded;
use serde_json::{Value, json};

use super::*;

pub(super) struct Stage {
    pub(super) service: Service,
    node: TestNode,
}

/// The manifests of lines such as `Queue shop/orders paused: true`. `!FIELD` after the name stands for the annotation that consents.
pub(super) fn objects(lines: &[&str]) -> Vec<Value> {
    let object = |line: &&str| {
        let mut words = line.splitn(3, ' ');
        let [kind, name, spec] = [(); 3].map(|()| words.next().unwrap_or_default());
        let (name, consent) = name.split_once('!').unwrap_or((name, ""));
        let (namespace, name) = name.split_once('/').unwrap_or(("default", name));
        let broker = if kind == "Subscription" { "" } else { "brokerRef: {name: main}, " };
        let spec: Value = serde_saphyr::from_str(&format!("{{{broker}{spec}}}")).unwrap();
        let metadata =
            json!({"namespace": namespace, "name": name, "annotations": {Guarded::CONSENT: consent}});
        json!({"apiVersion": "cmq.dev/v1alpha1", "kind": kind, "metadata": metadata, "spec": spec})
    };
    lines.iter().map(object).collect()
}

fn load(objects: &[Value], grace: Duration) -> Result<Loaded, ManifestError> {
    let path = PathBuf::from("a.yaml");
    let texts = Texts::from_reader(&path, format!("# all\n{}", json!(objects)).as_bytes())?;
    Ok(Loaded { manifests: manifests::parse(&texts, Naming::Shared)?, path, texts, grace })
}

impl Stage {
    pub(super) async fn new(objects: &[Value]) -> Self {
        let node = TestNode::start(1, Rules::default()).await;
        let stage = Self { service: node.service.clone(), node };
        assert_eq!(stage.follow(objects, Duration::ZERO).await.pending.get(), 0);
        stage
    }

    pub(super) async fn follow(&self, objects: &[Value], grace: Duration) -> ManifestMetrics {
        load(objects, grace).unwrap().start(&self.service, Metrics::new().manifests).await.unwrap().metrics
    }

    /// Without `consent`, it is a dry run.
    pub(super) async fn apply(
        &self,
        objects: &[Value],
        consent: Option<&[Loss]>,
    ) -> Result<ApplyResponse, ManifestError> {
        let manifests = load(objects, Duration::ZERO)?.manifests;
        manifests.check_against(&self.service.queues().all())?;
        let mode = consent.map_or(ApplyMode::DryRun, |_| ApplyMode::Lossless);
        Ok(self
            .service
            .declarations()
            .apply(&manifests.into_wanted(Prune::All), mode, consent)
            .await
            .unwrap())
    }

    /// As `cmq apply` without a terminal or `--yes`.
    pub(super) async fn apply_as_script(&self, objects: &[Value]) -> ApplyResponse {
        let wanted = load(objects, Duration::ZERO).unwrap().manifests.into_wanted(Prune::All);
        self.service.declarations().apply(&wanted, ApplyMode::Lossless, None).await.unwrap()
    }

    /// Each queue, topic and subscription as `NAME=MESSAGES@OBJECT`, with `!` after the name if it takes no messages.
    pub(super) async fn state(&self) -> String {
        let (service, mut all) = (&self.service, Vec::new());
        let mut add = |name: &str, is_closed: bool, messages: u64, owner: Option<&_>| {
            let owner = owner.map_or(String::new(), |it: &cmq_engine::catalogue::ObjectRef| {
                format!("@{}/{}", it.namespace, it.name).replace("default/", "")
            });
            all.push(format!("{name}{}={messages}{owner}", if is_closed { "!" } else { "" }));
        };
        for it in service.queues().all() {
            let messages = service.queues().describe_queue(&it.name).await.unwrap().counts.active;
            add(&it.name, it.attributes.closed, messages, it.owner.as_ref().map(|owner| &owner.object));
        }
        for it in service.topics().all().await.unwrap() {
            let is_closed = service.topics().publisher(&it.name).await.is_err();
            add(&it.name, is_closed, service.topics().topic_backlog(&it).await.unwrap(), it.owner.as_ref());
        }
        for it in service.topics().subscriptions(None).await.unwrap() {
            let name = format!("{}/{}", it.topic_name, it.name.trim_start_matches("default."));
            add(
                &name,
                it.is_draining(),
                service.topics().subscription_backlog(&it).await.unwrap(),
                it.owner.as_ref(),
            );
        }
        all.join(" ")
    }

    pub(super) async fn end(self) {
        self.node.end().await;
    }
}
