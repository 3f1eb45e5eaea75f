//! Every child of a handful of Brokers, and what binding Secrets hold, compared with what is committed: a difference in a pod template restarts users' pods.
//! `CMQ_UPDATE=1` writes the files anew.

use std::fs;
use std::path::{Path, PathBuf};

use cmq_crds::broker::Broker;
use cmq_crds::queue::Queue;
use cmq_operator::broker::build::stateful_set::{self, Form};
use cmq_operator::broker::build::{self, pod};
use cmq_operator::broker::cluster::Told;
use cmq_operator::broker::model;
use cmq_operator::context::Settings;
use cmq_operator::queue::binding::{self, AccessKey};
use cmq_operator::watch::Scope;
use serde::Serialize;
use serde_json::{Value, json};

fn settings() -> Settings {
    Settings {
        scope: Scope::Cluster,
        cleanup_binding: None,
        broker_image: "registry.example/cmq-broker:1.0.0".into(),
        broker_image_pull_policy: None,
        namespace: "cmq-system".into(),
        lease_name: "cmq-operator".into(),
        pod_labels: [("app.kubernetes.io/name".to_owned(), "cmq-operator".to_owned())].into(),
        ipv6: false,
        openshift: false,
    }
}

/// Every child of a Broker as one YAML text.
fn children(broker: &Broker) -> String {
    let settings = settings();
    // One that begins with a backup has no cluster yet.
    let id = broker.spec.restore.is_none().then(|| "0123456789abcdef0123456789abcdef".into());
    let told = Told { id, ..Told::default() };
    let model = model::validate(broker, &settings, told).unwrap();
    let form = Form {
        pods: broker.spec.replicas,
        template: pod::template(&model).unwrap(),
        open: false,
        claim: stateful_set::claim(&model),
        annotations: Default::default(),
    };
    let all = build::children(&model);
    let mut texts = vec![
        yaml(&all.service_account),
        yaml(&all.config_map),
        yaml(&all.pods_service),
        yaml(&all.client_service),
        yaml(&all.disruption_budget),
    ];
    texts.extend(all.network_policy.iter().map(yaml));
    texts.extend(all.pod_monitor.iter().map(yaml));
    let cron_job =
        broker.spec.backup.as_ref().map(|backup| build::backup::cron_job(&model, backup, None).unwrap());
    texts.extend(cron_job.iter().map(yaml));
    texts.extend(all.certificates.iter().map(yaml));
    texts.push(yaml(&stateful_set::stateful_set(&model, form)));
    texts.join("---\n")
}

fn yaml<T: Serialize>(object: &T) -> String {
    // By way of a value, so that keys are in order.
    let value = serde_json::to_value(object).unwrap();
    serde_saphyr::to_string(&value).unwrap()
}

/// The binding Secrets of a Queue with pods of its own and of one on a secured Broker, as `stringData`.
fn bindings() -> String {
    let queue = |name: &str, spec: Value| -> Queue {
        let metadata = json!({ "name": name, "namespace": "shop" });
        let queue =
            json!({ "apiVersion": "cmq.dev/v1alpha1", "kind": "Queue", "metadata": metadata, "spec": spec });
        serde_json::from_value(queue).unwrap()
    };
    let key = |id: &str, secret: &str| AccessKey { id: id.into(), secret: secret.into(), namespaces: None };
    let own = queue("orders", json!({ "broker": {} }));
    let shared = queue(
        "bills",
        json!({ "brokerRef": { "name": "bus", "namespace": "bank" }, "queueName": "Bills.fifo" }),
    );
    let mut secured = Broker::new("bus", Default::default());
    secured.spec.tls.client = Some(Default::default());
    let all = [
        binding::entries(
            &own,
            &Broker::new("orders", Default::default()),
            Some(&key("shop-0a1b2c3d", "made-up")),
            None,
        ),
        binding::entries(&shared, &secured, Some(&key("AKIDshop", "a b=c")), Some("(authorities)\n".into())),
        binding::entries(&shared, &secured, None, None),
        binding::token_entries(&shared, &secured, Some("(authorities)\n".into())),
    ];
    for name in all.iter().flat_map(|entries| entries.keys()) {
        // What Kubernetes before 1.34 takes for the name of a variable; it leaves out all others.
        let right = |c: char| c.is_ascii_alphanumeric() || "-._".contains(c);
        assert!(name.chars().all(right) && !name.starts_with(|c: char| c.is_ascii_digit()), "{name}");
    }
    all.iter().map(yaml).collect::<Vec<_>>().join("---\n")
}

#[test]
fn backups_do_not_inherit_the_service_account_of_a_restore() {
    let place = json!({ "volumeClaimName": "backups" });
    let broker: Broker = serde_json::from_value(json!({
        "apiVersion": "cmq.dev/v1alpha1", "kind": "Broker",
        "metadata": { "name": "bus", "namespace": "shop", "uid": "1" },
        "spec": { "backup": place, "restore": place },
    }))
    .unwrap();
    let settings = settings();
    let model = model::validate(&broker, &settings, Told::default()).unwrap();
    let mut served = pod::template(&model).unwrap().spec.unwrap();
    served.service_account_name = Some("served".into());
    for (init_containers, expected) in [(served.init_containers.clone(), "bus-cmq"), (None, "served")] {
        served.init_containers = init_containers;
        let cron_job = build::backup::cron_job(&model, broker.spec.backup.as_ref().unwrap(), Some(&served));
        let job = cron_job.unwrap().spec.unwrap().job_template.spec.unwrap();
        assert_eq!(job.template.spec.unwrap().service_account_name.unwrap(), expected);
    }
}

#[test]
fn bindings_are_as_committed() {
    let golden = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/golden/bindings.yaml");
    let built = bindings();
    if std::env::var_os("CMQ_UPDATE").is_some() {
        fs::write(&golden, &built).unwrap();
    }
    assert_eq!(fs::read_to_string(&golden).unwrap_or_default(), built, "CMQ_UPDATE=1 writes anew");
}

fn brokers() -> Vec<PathBuf> {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/golden");
    let mut paths: Vec<_> = fs::read_dir(folder).unwrap().map(|entry| entry.unwrap().path()).collect();
    paths.retain(|path| path.to_string_lossy().ends_with(".broker.yaml"));
    paths.sort();
    assert!(paths.len() >= 5, "{} Brokers are there", paths.len());
    paths
}

#[test]
fn children_are_as_committed() {
    let mut wrong = Vec::new();
    for path in brokers() {
        let broker: Broker = serde_saphyr::from_str(&fs::read_to_string(&path).unwrap()).unwrap();
        let built = children(&broker);
        assert_eq!(built, children(&broker), "{}: not the same twice", path.display());
        let golden = PathBuf::from(path.to_string_lossy().replace(".broker.yaml", ".children.yaml"));
        if std::env::var_os("CMQ_UPDATE").is_some() {
            fs::write(&golden, &built).unwrap();
        }
        if fs::read_to_string(&golden).unwrap_or_default() != built {
            wrong.push(golden.display().to_string());
        }
    }
    assert!(wrong.is_empty(), "CMQ_UPDATE=1 writes anew: {wrong:?}");
}
