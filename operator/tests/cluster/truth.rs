//! No object says that its spec is in force when it is not: looked at whenever a cluster is at rest.

use cmq_crds::broker::{ApiQueues, Broker, BrokerSpec};
use cmq_crds::queue::Queue;
use cmq_crds::queue::status::EffectiveAttributes;
use serde_json::Value;

use crate::cluster::api::admission::bytes;
use crate::cluster::api::kinds::named;
use crate::cluster::api::store::place;
use crate::cluster::broker::Queue as HeldQueue;
use crate::cluster::scenarios::decoded;
use crate::cluster::world::World;

/// # Panics
///
/// For an object that says what is not true.
pub(crate) fn check(world: &World) {
    let list = |kind: &str| -> Vec<Value> {
        world.server.read().list(named(kind), None).map(|object| Value::clone(object)).collect()
    };
    let ready = |object: &Value| {
        let conditions = || object["status"]["conditions"].as_array().into_iter().flatten();
        let says = |type_: &str| conditions().any(|it| it["type"] == type_ && it["status"] == "True");
        let why_not = ["Reconciling", "Stalled", "Paused", "DeletionBlocked"];
        says("Ready") && !why_not.into_iter().any(says)
    };
    let mut lies = Vec::new();
    for object in list("Broker").into_iter().filter(ready) {
        lies.extend(
            broker(world, &object).into_iter().map(|lie| format!("Broker {}: {lie}", place(&object).1)),
        );
    }
    for object in list("Queue").into_iter().filter(ready) {
        lies.extend(
            queue(world, &object).into_iter().map(|lie| format!("Queue {}: {lie}", place(&object).1)),
        );
    }
    assert!(lies.is_empty(), "ready, though its spec is not in force: {lies:#?}");
}

fn broker(world: &World, object: &Value) -> Vec<String> {
    let (namespace, name) = place(object);
    let spec = serde_json::from_value::<Broker>(object.clone()).expect("it was admitted").spec;
    let get = |kind: &str, name: &str| {
        world
            .server
            .read()
            .get(named(kind), &namespace, name)
            .map_or(Value::Null, |found| Value::clone(found))
    };
    let mut lies = Vec::new();
    let mut compare = |what: String, wanted: Value, found: Value| {
        if wanted != found {
            lies.push(format!("{what} is {found}, and should be {wanted}"));
        }
    };
    let replicas = if spec.stopped { 0 } else { spec.replicas };
    let set = get("StatefulSet", &format!("{name}-cmq"));
    compare("number of pods".into(), replicas.into(), set["status"]["readyReplicas"].clone());
    for ordinal in 0..replicas {
        let pod_name = format!("{name}-cmq-{ordinal}");
        let pod = get("Pod", &pod_name);
        let container = &pod["spec"]["containers"][0];
        if let Some(image) = &spec.image {
            compare(format!("image of {pod_name}"), image.as_str().into(), container["image"].clone());
        }
        for (resource, wanted) in &spec.resources.requests {
            let wanted = serde_json::to_value(wanted).expect("a quantity is JSON");
            let found = container["resources"]["requests"][resource].clone();
            compare(format!("{resource} of {pod_name}"), wanted, found);
        }
        let brokers = world.brokers();
        let setting = |name: &str| brokers.setting(&format!("{namespace}/{pod_name}"), name);
        let api_queues = if spec.api_queues == ApiQueues::Deny { "deny" } else { "allow" };
        compare(format!("API queues of {pod_name}"), api_queues.into(), setting("CMQ_API_QUEUES"));
        let shards = pod["metadata"]["uid"].as_str().and_then(|uid| brokers.shards(uid));
        compare(format!("shards of {pod_name}"), spec.shards.into(), shards.into());
        let factor = pod["metadata"]["uid"].as_str().and_then(|uid| brokers.replication_factor(uid));
        compare(
            format!("replication factor of {pod_name}"),
            spec.effective_replication_factor().into(),
            factor.into(),
        );
        let memory = spec.memory.as_deref().map(|memory| bytes(&memory.into()).to_string());
        compare(format!("memory budget of {pod_name}"), memory.into(), setting("CMQ_MEMORY"));
        let has_keys = spec.access_keys().is_some() || !(spec.is_anonymous() || spec.names_credentials());
        let signed = !setting("CMQ_ACCESS_KEYS").is_null();
        compare(format!("signed calls of {pod_name}"), has_keys.into(), signed.into());
        for (name, is_wanted) in
            [("CMQ_IDENTITY", spec.service_accounts().is_some()), ("CMQ_QUOTAS", !spec.quotas.is_empty())]
        {
            compare(format!("{name} of {pod_name}"), is_wanted.into(), setting(name).is_string().into());
        }
        let encrypted = !setting("CMQ_CLIENT_TLS").is_null();
        compare(format!("TLS of {pod_name}"), spec.tls.client.is_some().into(), encrypted.into());
        let claim = get("PersistentVolumeClaim", &format!("data-{pod_name}"));
        let size = bytes(&spec.storage.size.as_str().into());
        compare(
            format!("bytes of {pod_name}"),
            size.into(),
            bytes(&claim["status"]["capacity"]["storage"]).into(),
        );
        if let Some(class) = spec.storage.storage_class_name.as_deref() {
            compare(
                format!("storage class of {pod_name}"),
                class.into(),
                claim["spec"]["storageClassName"].clone(),
            );
        }
    }
    let child = |kind: &str| get(kind, &format!("{name}-cmq"));
    let (backup, cron_job) = (&object["spec"]["backup"], child("CronJob"));
    if backup.is_object() && backup["schedule"].is_null() {
        compare("suspend of backups on demand".into(), true.into(), cron_job["spec"]["suspend"].clone());
    } else {
        for field in ["schedule", "suspend"] {
            compare(format!("{field} of backups"), backup[field].clone(), cron_job["spec"][field].clone());
        }
    }
    for (kind, needed) in [
        ("PersistentVolumeClaim", &backup["volumeClaimName"]),
        ("Secret", &backup["s3"]["credentialsSecretRef"]["name"]),
        ("Secret", &spec.backup.map(|_| format!("{name}-cmq-backup-tls")).into()),
    ] {
        let found = get(kind, needed.as_str().unwrap_or_default());
        compare(format!("{kind} of backups"), needed.clone(), found["metadata"]["name"].clone());
    }
    for (what, wanted, found) in network(&object["spec"], &child("Service"), &child("NetworkPolicy")) {
        compare(what.into(), wanted, found);
    }
    lies
}

/// Who reaches the pods: what is compared, what the spec wants, and what there is.
fn network(spec: &Value, service: &Value, policy: &Value) -> [(&'static str, Value, Value); 4] {
    let entries = |map: &Value| Value::from(map.as_object().cloned().unwrap_or_default());
    let kind = spec["service"]["type"].as_str().unwrap_or("ClusterIP");
    let mut asked = entries(&spec["commonMetadata"]["annotations"]);
    json_patch::merge(&mut asked, &entries(&spec["service"]["annotations"]));
    let annotations = &service["metadata"]["annotations"];
    let clients =
        &policy["spec"]["ingress"][0]["from"][1]["namespaceSelector"]["matchExpressions"][0]["values"];
    [
        ("type of the Service", kind.into(), service["spec"]["type"].clone()),
        ("annotations of the Service", asked, entries(annotations)),
        ("NetworkPolicy", spec["networkPolicy"].is_object().into(), policy.is_object().into()),
        ("namespaces of clients", spec["networkPolicy"]["clients"]["names"].clone(), clients.clone()),
    ]
}

fn queue(world: &World, object: &Value) -> Vec<String> {
    let (namespace, name) = place(object);
    let queue = serde_json::from_value::<Queue>(object.clone()).expect("it was admitted");
    let spec = queue.spec.clone();
    let mut lies = Vec::new();
    let is_its = |found: &HeldQueue| found.is_declared_by(&namespace, &name);
    let held =
        world.brokers().contents().into_iter().map(|(_, queues)| queues).find(|all| all.values().any(is_its));
    let stored = object["status"]["queueName"].as_str().unwrap_or_default();
    if stored != queue.wire_name() && stored != format!("{namespace}__{}", queue.wire_name()) {
        lies.push(format!("its name is {stored}"));
    }
    match held.iter().find_map(|all| Some((all, all.get(stored).filter(|found| is_its(found))?))) {
        None => lies.push("no broker has it".into()),
        Some((all, found)) => {
            let has_target = match (&spec.definition.dead_letter, &found.dead_letter) {
                (Some(rule), Some(target)) => all[target].is_declared_by(&namespace, &rule.queue_ref.name),
                (rule, target) => rule.is_none() && target.is_none(),
            };
            let effective = |settings| EffectiveAttributes::of(settings, None);
            if !has_target || effective(&found.attributes.settings) != effective(&spec.definition.settings) {
                lies.push(format!("the broker has {found:?}"));
            }
        }
    }
    if let Some(binding) =
        spec.binding_secret_name.as_deref().or(object["status"]["binding"]["name"].as_str())
    {
        let secret = world.server.read().get(named("Secret"), &namespace, binding).cloned();
        let address = secret.map(|secret| decoded(&secret["data"]["AWS_ENDPOINT_URL_SQS"]));
        if address.as_deref() != object["status"]["address"].as_str() {
            lies.push(format!("its binding has the address {address:?}"));
        }
    }
    if let Some(wanted) = queue.own_broker_spec() {
        let name = queue.own_broker_name();
        let own = world.server.read().get(named("Broker"), &namespace, &name).cloned();
        lies.extend(own.iter().flat_map(|own| broker(world, own)));
        let own = own.and_then(|own| serde_json::from_value::<Broker>(Value::clone(&own)).ok());
        // It keeps the shards that it got for its pods.
        let shards = own.as_ref().map_or(0, |own| own.spec.shards).max(wanted.shards);
        let wanted = BrokerSpec { shards, ..wanted };
        if own.is_none_or(|own| own.spec != wanted) {
            lies.push("its Broker has another spec".into());
        }
    }
    lies
}
