//! The pod template. A change of anything here restarts the pods of every Broker: see the golden files.

use std::collections::BTreeMap;

use cmq_crds::broker::ImagePullPolicy;
use cmq_crds::broker::pods::{self, Resources};
use k8s_openapi::api::core::v1::{
    Capabilities, ConfigMapEnvSource, Container, ContainerPort, EnvFromSource, EnvVar, HTTPGetAction,
    KeyToPath, Lifecycle, LifecycleHandler, LocalObjectReference, PodSecurityContext, PodSpec,
    PodTemplateSpec, Probe, ResourceRequirements, SeccompProfile, SecretVolumeSource, SecurityContext,
    SleepAction, Volume, VolumeMount,
};
use k8s_openapi::apimachinery::pkg::api::resource::Quantity;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::ObjectMeta;
use k8s_openapi::apimachinery::pkg::util::intstr::IntOrString;
use serde_json::{Map, Value, json};

use super::Model;
use super::{
    config, console, overrides, people, policy, push, region, restore, scheduling, self_service, store,
    volume_cap,
};
use crate::broker::keys;
use crate::common_metadata;
use crate::labels::{self, RESTART_AT};
use crate::names::{
    self, ADMIN_PORT, ADMIN_PORT_NAME, CLIENT_PORT, CONTAINER, DATA_VOLUME, PEER_PORT, PORTS,
};

/// Where the data is mounted.
pub(crate) const DATA_DIR: &str = "/data";
/// Below which everything else is mounted.
pub(crate) const CONFIG_DIR: &str = "/etc/cmq";
/// Volume of the certificates of the admin and peer ports.
pub(crate) const TLS_VOLUME: &str = "tls";
/// Volume of the client port's certificate.
pub(crate) const CLIENT_TLS_VOLUME: &str = "client-tls";
/// Volume of the access keys.
pub(crate) const ACCESS_VOLUME: &str = "access";
/// Container that begins with a backup, and the volume that has it.
pub(crate) const RESTORE: &str = "restore";

/// Environment variables that are the operator's.
pub(crate) const OWN_VARIABLES: [&str; 15] = [
    "CMQ_ACCESS_KEYS",
    "CMQ_ADMIN_ADDR",
    "CMQ_ADMIN_TLS",
    "CMQ_API_QUEUES",
    "CMQ_CLIENT_ADDR",
    "CMQ_CLIENT_TLS",
    config::CLUSTER_ID,
    "CMQ_DATA_DIR",
    "CMQ_JOIN",
    "CMQ_LOG_FORMAT",
    "CMQ_MEMORY",
    "CMQ_PEERS",
    "CMQ_PEER_ADDR",
    "CMQ_PEER_TLS",
    "CMQ_SHARDS",
];

/// Memory of a pod whose spec does not say, in bytes: the broker's budget of 512 MiB is half of it.
pub(crate) const MEMORY_DEFAULT: u64 = 1 << 30;
/// Processor time that a pod asks for where the spec does not say.
const CPU_DEFAULT: &str = "500m";
/// User and group of the images.
const USER: i64 = 65_532;
/// Seconds between the end of a pod's readiness and the end of its port, in which proxies forget its address.
const FORGET_SECONDS: i64 = 5;
/// Seconds that a pod has to end, the above among them.
const GRACE_SECONDS: i64 = 60;
/// Probes of two seconds until a start counts as failed: fifteen minutes for a long log to be replayed.
const STARTUP_PROBES: i32 = 450;

/// The whole pod template. Fails with what is wrong in `spec.podTemplate`.
pub(crate) fn template(model: &Model<'_>) -> Result<PodTemplateSpec, String> {
    let (mut metadata, mut spec) = (metadata(model), overridden(model)?);
    self_service::mark_pod(model.spec, &mut metadata);
    // After the overrides, because a patch replaces the arguments as a whole.
    if let Some(broker) = spec.containers.iter_mut().find(|container| container.name == CONTAINER) {
        for flag in
            policy::all_flags(model.spec).chain(region::flag(model.spec)).chain(people::address_flag(model))
        {
            broker.args.get_or_insert_default().push(flag);
        }
        volume_cap::add(model, broker);
        self_service::guard_metrics(model.spec, broker);
    }
    let mut template = PodTemplateSpec { metadata: Some(metadata), spec: Some(spec) };
    if let Some(restore) = model.restore {
        store::assume_role(&restore.place, &mut template);
    }
    Ok(template)
}

/// The pod with `spec.podTemplate` merged in. Backup Jobs start from it too, so it has no cloud role yet.
pub(super) fn overridden(model: &Model<'_>) -> Result<PodSpec, String> {
    let base = object(&spec(model));
    let spec = match &model.spec.pod_template {
        None => Value::Object(base),
        Some(overrides) => {
            let merged = overrides::apply(&base, &overrides.spec)?;
            let merged = merged.as_object().cloned().unwrap_or_default();
            // What the operator needs comes last, whatever a patch did.
            overrides::apply(&merged, &needs(&base, &merged))?
        }
    };
    serde_json::from_value(spec).map_err(|error| format!("spec.podTemplate.spec: {error}"))
}

/// What [`template`] takes from the spec, except for a restore and the four fields that `set::inputs` adds. A change of anything else asks
/// for no new pods.
pub(crate) fn inputs(model: &Model<'_>) -> Value {
    let spec = model.spec;
    let image = (&spec.image, spec.image_pull_policy, &spec.image_pull_secrets);
    let settings = Vec::from_iter(
        config::settings(model)
            .into_iter()
            .chain(config::optional_settings(model))
            .chain(push::variables(model))
            .chain(policy::flags(spec).into_iter().map(|flag| ("flag", Some(flag))))
            .chain(spec.common_metadata.iter().map(|common| ("metadata", Some(json!(common).to_string())))),
    );
    json!([image, spec.resources, spec.placement, spec.pod_template, settings, secrets(model)])
}

fn object(spec: &PodSpec) -> Map<String, Value> {
    match serde_json::to_value(spec) {
        Ok(Value::Object(map)) => map,
        _ => Map::new(),
    }
}

/// The part of a pod without which it is no broker. `merged` is the pod as the user wants it.
fn needs(base: &Map<String, Value>, merged: &Map<String, Value>) -> Map<String, Value> {
    let container = &base["containers"][0];
    // A patch replaces this list as a whole. Of several sources the last one wins, and that is the operator's.
    let ours = container["envFrom"].as_array().into_iter().flatten();
    let containers = merged.get("containers").and_then(Value::as_array).into_iter().flatten();
    let broker = containers.into_iter().find(|container| container["name"] == CONTAINER);
    let theirs = broker.and_then(|broker| broker.get("envFrom")?.as_array()).into_iter().flatten();
    let sources: Vec<_> =
        theirs.filter(|source| !ours.clone().any(|own| own == *source)).chain(ours.clone()).collect();
    let part = json!({
        "restartPolicy": "Always",
        "containers": [{
            "name": CONTAINER,
            "image": container["image"],
            "env": container["env"],
            "envFrom": sources,
            "ports": container["ports"],
            "volumeMounts": container["volumeMounts"],
        }],
        "volumes": base.get("volumes").cloned().unwrap_or_else(|| json!([])),
    });
    part.as_object().cloned().unwrap_or_default()
}

pub(super) fn metadata(model: &Model<'_>) -> ObjectMeta {
    let overrides = model.spec.pod_template.as_ref().and_then(|template| template.metadata.clone());
    let overrides = overrides.unwrap_or_default();
    let (mut labels, mut annotations) = (overrides.labels, overrides.annotations);
    labels.extend(labels::of_children(model.name));
    annotations.extend(model.restart_at.map(|order| (RESTART_AT.to_owned(), order.to_owned())));
    let mut metadata = ObjectMeta {
        labels: Some(labels),
        annotations: (!annotations.is_empty()).then_some(annotations),
        ..ObjectMeta::default()
    };
    common_metadata::add(model.spec, &mut metadata);
    metadata
}

fn spec(model: &Model<'_>) -> PodSpec {
    let spec = model.spec;
    let placement = &spec.placement;
    let pull_secrets: Vec<_> = spec
        .image_pull_secrets
        .iter()
        .map(|secret| LocalObjectReference { name: secret.name.clone() })
        .collect();
    let user = (!model.settings.openshift).then_some(USER);
    PodSpec {
        affinity: scheduling::affinity(model),
        automount_service_account_token: Some(false),
        containers: vec![container(model)],
        // A variable for each Service of the namespace would change with the neighbours, and may look like a setting.
        enable_service_links: Some(false),
        init_containers: model.restore.map(|restore| vec![restore::container(model, restore)]),
        image_pull_secrets: Some(pull_secrets).filter(|secrets| !secrets.is_empty()),
        node_selector: Some(placement.node_selector.clone()).filter(|labels| !labels.is_empty()),
        priority_class_name: placement.priority_class_name.clone(),
        security_context: Some(PodSecurityContext {
            fs_group: user,
            fs_group_change_policy: Some("OnRootMismatch".into()),
            run_as_group: user,
            run_as_non_root: Some(true),
            run_as_user: user,
            seccomp_profile: Some(SeccompProfile { type_: "RuntimeDefault".into(), localhost_profile: None }),
            ..PodSecurityContext::default()
        }),
        service_account_name: Some(names::child(model.name)),
        termination_grace_period_seconds: Some(GRACE_SECONDS),
        tolerations: Some(placement.tolerations.clone()).filter(|tolerations| !tolerations.is_empty()),
        topology_spread_constraints: Some(scheduling::spread_constraints(model)),
        volumes: Some(volumes(model)),
        ..PodSpec::default()
    }
}

/// The container of a pod in which the broker runs.
pub(crate) fn broker_of(pod: &PodSpec) -> Option<&Container> {
    pod.containers.iter().find(|container| container.name == CONTAINER)
}

/// Whether the pods of a template begin with a backup.
pub(crate) fn restores(template: &PodTemplateSpec) -> bool {
    template.spec.as_ref().is_some_and(has_restore)
}

pub(super) fn has_restore(pod: &PodSpec) -> bool {
    pod.init_containers.iter().flatten().any(|container| container.name == RESTORE)
}

/// What all containers that run the broker's program have in common.
pub(super) fn program(model: &Model<'_>) -> Container {
    let default = model.settings.broker_image_pull_policy.filter(|_| model.spec.image.is_none());
    let pull_policy = model.spec.image_pull_policy.or(default);
    Container {
        image: Some(model.image().to_owned()),
        image_pull_policy: pull_policy.map(|policy| match policy {
            ImagePullPolicy::Always => "Always".into(),
            ImagePullPolicy::IfNotPresent => "IfNotPresent".into(),
            ImagePullPolicy::Never => "Never".into(),
        }),
        resources: Some(resources(&model.spec.resources)),
        security_context: Some(SecurityContext {
            allow_privilege_escalation: Some(false),
            capabilities: Some(Capabilities { drop: Some(vec!["ALL".into()]), add: None }),
            read_only_root_filesystem: Some(true),
            ..SecurityContext::default()
        }),
        // The reason of a start that failed is on standard error, and is shown in the status.
        termination_message_policy: Some("FallbackToLogsOnError".into()),
        ..Container::default()
    }
}

fn container(model: &Model<'_>) -> Container {
    Container {
        name: CONTAINER.into(),
        env: Some(environment(model)),
        env_from: Some(vec![EnvFromSource {
            config_map_ref: Some(ConfigMapEnvSource { name: names::child(model.name), optional: None }),
            ..EnvFromSource::default()
        }]),
        lifecycle: Some(Lifecycle {
            pre_stop: Some(LifecycleHandler {
                sleep: Some(SleepAction { seconds: FORGET_SECONDS }),
                ..LifecycleHandler::default()
            }),
            ..Lifecycle::default()
        }),
        liveness_probe: Some(probe("/livez", 10, 5, 6)),
        ports: Some(ports(model)),
        readiness_probe: Some(probe("/readyz", 5, 3, 2)),
        startup_probe: Some(probe("/livez", 2, 2, STARTUP_PROBES)),
        volume_mounts: Some(mounts(model)),
        ..program(model)
    }
}

fn ports(model: &Model<'_>) -> Vec<ContainerPort> {
    PORTS
        .into_iter()
        .chain(people::port(model.spec))
        .map(|(name, number)| ContainerPort {
            name: Some(name.into()),
            container_port: number,
            protocol: Some("TCP".into()),
            ..ContainerPort::default()
        })
        .collect()
}

fn probe(path: &str, period_seconds: i32, timeout_seconds: i32, failures: i32) -> Probe {
    Probe {
        http_get: Some(HTTPGetAction {
            path: Some(path.into()),
            port: IntOrString::String(ADMIN_PORT_NAME.into()),
            scheme: Some("HTTPS".into()),
            ..HTTPGetAction::default()
        }),
        period_seconds: Some(period_seconds),
        timeout_seconds: Some(timeout_seconds),
        failure_threshold: Some(failures),
        ..Probe::default()
    }
}

fn environment(model: &Model<'_>) -> Vec<EnvVar> {
    let every = model.any_address();
    let access = keys::checked(model.name, model.spec).map(|keys| keys.key);
    [
        ("CMQ_DATA_DIR", Some(DATA_DIR.to_owned())),
        ("CMQ_CLIENT_ADDR", Some(format!("{every}:{CLIENT_PORT}"))),
        ("CMQ_PEER_ADDR", Some(format!("{every}:{PEER_PORT}"))),
        ("CMQ_ADMIN_ADDR", Some(format!("{every}:{ADMIN_PORT}"))),
        ("CMQ_ADMIN_TLS", Some(format!("{CONFIG_DIR}/{TLS_VOLUME}"))),
        ("CMQ_PEER_TLS", Some(format!("{CONFIG_DIR}/{TLS_VOLUME}"))),
        ("CMQ_JOIN", Some("true".to_owned())),
        (
            "CMQ_CLIENT_TLS",
            model.spec.tls.client.as_ref().map(|_| format!("{CONFIG_DIR}/{CLIENT_TLS_VOLUME}")),
        ),
        ("CMQ_ACCESS_KEYS", access.map(|key| format!("{CONFIG_DIR}/{ACCESS_VOLUME}/{key}"))),
        ("CMQ_LOG_FORMAT", Some("json".to_owned())),
    ]
    .into_iter()
    .chain(console::variables())
    .chain(config::settings(model))
    .chain(config::optional_settings(model))
    .chain(push::variables(model))
    .filter_map(|(name, value)| Some(EnvVar { name: name.into(), value: Some(value?), ..EnvVar::default() }))
    .collect()
}

/// The Secrets that are mounted: volume, Secret, and the one key where not all are.
fn secrets(model: &Model<'_>) -> Vec<(&'static str, String, Option<String>)> {
    let spec = model.spec;
    let client = spec.tls.client.as_ref().map(|client| {
        let given = client.secret_ref.as_ref().map(|secret| secret.name.clone());
        (CLIENT_TLS_VOLUME, given.unwrap_or_else(|| names::client_tls_secret(model.name)), None)
    });
    let access = keys::checked(model.name, spec).map(|keys| (ACCESS_VOLUME, keys.name, Some(keys.key)));
    let policy = policy::needs_secret(spec).then(|| (policy::VOLUME, names::access_secret(model.name), None));
    let signing = push::signing_secret(model).map(|name| (push::SIGNING_VOLUME, name, None));
    [Some((TLS_VOLUME, names::tls_secret(model.name), None)), client, access, policy, signing]
        .into_iter()
        .flatten()
        .collect()
}

fn volumes(model: &Model<'_>) -> Vec<Volume> {
    secrets(model)
        .into_iter()
        .map(|(name, secret, key)| secret_volume(name, secret, key))
        .chain([console::volume()])
        .chain(model.restore.into_iter().flat_map(restore::volumes))
        .collect()
}

/// A volume with a Secret, or with one key of it.
pub(super) fn secret_volume(name: &str, secret: String, key: Option<String>) -> Volume {
    Volume {
        name: name.into(),
        secret: Some(SecretVolumeSource {
            secret_name: Some(secret),
            items: key.map(|key| vec![KeyToPath { path: key.clone(), key, mode: None }]),
            default_mode: Some(0o440),
            optional: None,
        }),
        ..Volume::default()
    }
}

fn mounts(model: &Model<'_>) -> Vec<VolumeMount> {
    let mount = |name: &str, path: String, read_only: bool| VolumeMount {
        name: name.into(),
        mount_path: path,
        read_only: Some(read_only).filter(|only| *only),
        ..VolumeMount::default()
    };
    let secrets = secrets(model);
    let secrets = secrets.iter().map(|(name, ..)| mount(name, format!("{CONFIG_DIR}/{name}"), true));
    std::iter::once(mount(DATA_VOLUME, DATA_DIR.into(), false))
        .chain(secrets)
        .chain([console::mount()])
        .collect()
}

/// Memory is limit and request alike, so that no neighbour's need ends the broker; processor time has no limit by default.
fn resources(wanted: &Resources) -> ResourceRequirements {
    let quantities = |map: &BTreeMap<String, pods::Quantity>| {
        let quantity = |quantity: &pods::Quantity| match quantity {
            pods::Quantity::Number(number) => Quantity(number.to_string()),
            pods::Quantity::Text(text) => Quantity(text.clone()),
        };
        map.iter().map(|(name, value)| (name.clone(), quantity(value))).collect::<BTreeMap<_, _>>()
    };
    let (mut requests, mut limits) = (quantities(&wanted.requests), quantities(&wanted.limits));
    let memory = limits.get("memory").or(requests.get("memory")).cloned();
    let memory = memory.unwrap_or_else(|| Quantity(format!("{}Gi", MEMORY_DEFAULT >> 30)));
    requests.entry("memory".into()).or_insert_with(|| memory.clone());
    limits.entry("memory".into()).or_insert(memory);
    let processor = limits.get("cpu").cloned().unwrap_or_else(|| Quantity(CPU_DEFAULT.into()));
    requests.entry("cpu".into()).or_insert(processor);
    ResourceRequirements { requests: Some(requests), limits: Some(limits), claims: None }
}
