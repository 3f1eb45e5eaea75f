//! A node: containers start after two seconds and end after one; what keeps a container from running shows in the status. A pod is
//! ready while its broker serves.

use serde_json::{Value, json};

use crate::cluster::api::kinds::named;
use crate::cluster::api::store::{Store, place};
use crate::cluster::broker::{Brokers, Launch};

use super::claims::{claim_of, mounted};
use super::{NO_REGISTRY, SMALL_NODE, Timers, all, ends, report, uid};

/// Seconds until a changed Secret has reached the files in a pod, and the process has read them.
const SECRET_SECONDS: i64 = 5;

pub(super) fn step(store: &mut Store, brokers: &mut Brokers, timers: &mut Timers) {
    let kept = all(store, "Pod").iter().map(|pod| uid(pod)).collect();
    brokers.keep_processes(&kept);
    brokers.settle(|what, seconds| timers.over(what, seconds));
    for pod in all(store, "Pod") {
        let (namespace, name) = place(&pod);
        if ends(&pod) {
            if timers.over(format!("stop {}", uid(&pod)), 1) {
                brokers.stop(&uid(&pod));
                store.finish(named("Pod"), &namespace, &name);
            }
            continue;
        }
        if lacks_room(store, &pod) {
            let unscheduled =
                json!({ "type": "PodScheduled", "status": "False", "message": "1 Insufficient cpu." });
            report(store, &pod, json!({ "phase": "Pending", "conditions": [unscheduled] }));
            continue;
        }
        // As a descheduler does, or a node that refuses the pod.
        let image = pod["spec"]["containers"][0]["image"].as_str().unwrap_or_default();
        if image.contains("removed") && timers.over(format!("remove {}", uid(&pod)), 20) {
            brokers.stop(&uid(&pod));
            store.finish(named("Pod"), &namespace, &name);
            continue;
        }
        let mut is_younger = |word: &str, seconds| {
            image.contains(word) && !timers.over(format!("{seconds} s {}", uid(&pod)), seconds)
        };
        let (is_slow, is_held_back) =
            (is_younger("slow", 400), is_younger("slow", 500) || image.contains("gated"));
        let state = match start(store, brokers, timers, &pod) {
            Ok(()) if is_slow => State::Running,
            Ok(()) if is_held_back => State::HeldBack,
            Ok(()) if brokers.serves(&uid(&pod)) => State::Serving,
            Ok(()) => State::Running,
            Err(state) => state,
        };
        if matches!(state, State::Running | State::HeldBack | State::Serving) {
            reload(store, brokers, timers, &pod);
        }
        report(store, &pod, status(&pod, &state));
    }
}

/// Whether a pod without a node requests more than the others leave of the small one.
fn lacks_room(store: &Store, pod: &Value) -> bool {
    let (namespace, _) = place(pod);
    let is_scheduled = |pod: &Value| pod["status"]["podIP"].is_string();
    let millis = |pod: &Value| -> u32 {
        let cpu = &pod["spec"]["containers"][0]["resources"]["requests"]["cpu"];
        cpu.as_str().unwrap().trim_end_matches('m').parse().unwrap()
    };
    let others = store.list(named("Pod"), Some(&namespace)).filter(|other| is_scheduled(other));
    store.get(named("ConfigMap"), &namespace, SMALL_NODE).is_some()
        && !is_scheduled(pod)
        && others.map(|other| millis(other)).sum::<u32>() + millis(pod) > 1_000
}

enum State {
    Pending,
    /// Why the container waits.
    Waiting(&'static str, String),
    /// What the process said when it ended.
    Crashed(String),
    /// What the container that comes before it said when it ended.
    NotRestored(String),
    Running,
    /// The broker is ready, and a readiness gate is closed.
    HeldBack,
    Serving,
}

/// Starts the process of a pod unless it runs.
fn start(store: &Store, brokers: &mut Brokers, timers: &mut Timers, pod: &Value) -> Result<(), State> {
    if brokers.runs(&uid(pod)) {
        return Ok(());
    }
    let (namespace, name) = place(pod);
    let claim = claim_of(pod).and_then(|claim| store.get(named("PersistentVolumeClaim"), &namespace, claim));
    let claim =
        claim.filter(|claim| claim["status"]["phase"] == "Bound" && !ends(claim)).ok_or(State::Pending)?;
    if claim["spec"]["storageClassName"] == "broken" {
        return Err(State::Waiting("ContainerCreating", String::new()));
    }
    let container = &pod["spec"]["containers"][0];
    let image = container["image"].as_str().unwrap_or_default();
    let before = pod["spec"]["initContainers"].as_array().into_iter().flatten();
    let mut images = before.filter_map(|container| container["image"].as_str()).chain([image]);
    let is_down = store.get(named("ConfigMap"), &namespace, NO_REGISTRY).is_some();
    if let Some(image) = images.find(|image| is_down || image.contains("bad")) {
        return Err(State::Waiting("ImagePullBackOff", format!("Back-off pulling image \"{image}\"")));
    }
    for volume in pod["spec"]["volumes"].as_array().into_iter().flatten() {
        if let Some(secret) = volume["secret"]["secretName"].as_str() {
            let optional = volume["secret"]["optional"] == true;
            if store.get(named("Secret"), &namespace, secret).is_none() && !optional {
                return Err(State::Waiting("ContainerCreating", format!("secret \"{secret}\" not found")));
            }
        }
    }
    let mut environment = environment(store, &namespace, container)?;
    for flag in container["args"].as_array().into_iter().flatten().filter_map(Value::as_str) {
        let (flag, value) = flag.split_once('=').unwrap_or((flag, "true"));
        if image.ends_with(":flagless") {
            return Err(State::Crashed(format!("error: unexpected argument '{flag}' found")));
        }
        environment.insert(flag.replace("--", "CMQ_").replace('-', "_").to_uppercase(), value.into());
    }
    if !["CMQ_ACCESS_KEYS", "CMQ_IDENTITY", "CMQ_ALLOW_ANONYMOUS"]
        .iter()
        .any(|it| environment.contains_key(*it))
    {
        return Err(State::Crashed(
            "anybody who reaches the client port could read and delete messages".into(),
        ));
    }
    restore(store, brokers, pod, &uid(claim))?;
    if !timers.over(format!("start {}", uid(pod)), 2) {
        return Err(State::Waiting("ContainerCreating", String::new()));
    }
    let launch = Launch {
        uid: uid(pod),
        namespace: namespace.clone(),
        pod: name,
        volume: uid(claim),
        environment,
        version: image.rsplit(':').next().filter(|tag| tag.starts_with("0.")).unwrap_or("0.6.0").into(),
        serves: !image.contains("mute"),
        tls: secret_of(store, pod, "/etc/cmq/tls"),
        client_tls: secret_of(store, pod, "/etc/cmq/client-tls"),
    };
    brokers.start(launch).map_err(State::Crashed)
}

/// Runs the container that begins with a backup, where there is one. The volume with the backup is for one node, and each pod has
/// its own.
fn restore(store: &Store, brokers: &mut Brokers, pod: &Value, volume: &str) -> Result<(), State> {
    let first = pod["spec"]["initContainers"].get(0);
    let Some(container) = first.filter(|container| container["name"] == "restore") else { return Ok(()) };
    let (namespace, name) = place(pod);
    let backup = mounted(pod, "restore").expect("it has the volume of the backup");
    let others = store.list(named("Pod"), Some(&namespace)).filter(|other| uid(other) != uid(pod));
    let is_free = others.into_iter().all(|other| mounted(other, "restore") != Some(backup));
    if !is_free || store.get(named("PersistentVolumeClaim"), &namespace, backup).is_none() {
        return Err(State::Pending);
    }
    let arguments: Vec<&str> =
        container["args"].as_array().into_iter().flatten().filter_map(Value::as_str).collect();
    brokers.restore(&name, volume, backup, &arguments).map_err(State::NotRestored)
}

/// The environment of a container by name: from ConfigMaps, then its own, which wins.
fn environment(
    store: &Store,
    namespace: &str,
    container: &Value,
) -> Result<serde_json::Map<String, Value>, State> {
    let mut environment = serde_json::Map::new();
    let map = |name: &str, optional: &Value| {
        let found = store.get(named("ConfigMap"), namespace, name).map(|map| map["data"].clone());
        match found {
            None if optional != true => {
                Err(State::Waiting("CreateContainerConfigError", format!("configmap \"{name}\" not found")))
            }
            found => Ok(found.unwrap_or_default()),
        }
    };
    for source in container["envFrom"].as_array().into_iter().flatten() {
        let source = &source["configMapRef"];
        let data = map(source["name"].as_str().unwrap_or_default(), &source["optional"])?;
        environment.extend(data.as_object().cloned().unwrap_or_default());
    }
    for variable in container["env"].as_array().into_iter().flatten() {
        let name = variable["name"].as_str().unwrap_or_default().to_owned();
        let source = &variable["valueFrom"]["configMapKeyRef"];
        if let Some(config) = source["name"].as_str() {
            let data = map(config, &source["optional"])?;
            if let Some(value) = data.get(source["key"].as_str().unwrap_or_default()) {
                environment.insert(name, value.clone());
            }
        } else {
            environment.insert(name, variable["value"].clone());
        }
    }
    Ok(environment)
}

/// The data of the Secret that is mounted at a path.
fn secret_of(store: &Store, pod: &Value, path: &str) -> Option<Value> {
    let mounts = pod["spec"]["containers"][0]["volumeMounts"].as_array()?;
    let volume = &mounts.iter().find(|mount| mount["mountPath"] == path)?["name"];
    let volume = pod["spec"]["volumes"].as_array()?.iter().find(|found| found["name"] == *volume)?;
    let secret = store.get(named("Secret"), &place(pod).0, volume["secret"]["secretName"].as_str()?)?;
    Some(secret["data"].clone())
}

/// Has a running process see Secrets that changed.
fn reload(store: &Store, brokers: &mut Brokers, timers: &mut Timers, pod: &Value) {
    let (tls, client) = (secret_of(store, pod, "/etc/cmq/tls"), secret_of(store, pod, "/etc/cmq/client-tls"));
    if brokers.differs(&uid(pod), &tls, &client) && timers.over(format!("load {}", uid(pod)), SECRET_SECONDS)
    {
        brokers.load(&uid(pod), tls, client);
    }
}

fn status(pod: &Value, state: &State) -> Value {
    let name = &pod["spec"]["containers"][0]["name"];
    let image = &pod["spec"]["containers"][0]["image"];
    let (runs, serves) =
        (matches!(state, State::Running | State::HeldBack | State::Serving), matches!(state, State::Serving));
    let waiting =
        |reason: &str, message: &str| json!({ "waiting": { "reason": reason, "message": message } });
    let (phase, current) = match state {
        State::Pending => ("Pending", None),
        State::Waiting(reason, message) => ("Pending", Some(waiting(reason, message))),
        State::Crashed(_) => {
            ("Running", Some(waiting("CrashLoopBackOff", "back-off restarting failed container")))
        }
        State::NotRestored(_) => ("Pending", Some(waiting("PodInitializing", ""))),
        State::Running | State::HeldBack | State::Serving => ("Running", Some(json!({ "running": {} }))),
    };
    let is_held_back = matches!(state, State::HeldBack);
    let ready = if serves { "True" } else { "False" };
    let why = is_held_back.then_some("ReadinessGatesNotReady");
    let containers = current.map(|current| {
        let mut container = json!({
            "name": name, "image": image, "imageID": "", "ready": serves || is_held_back, "started": runs, "state": current,
            "restartCount": u8::from(matches!(state, State::Crashed(_))),
        });
        if let State::Crashed(message) = state {
            container["lastState"] =
                json!({ "terminated": { "exitCode": 1, "reason": "Error", "message": message } });
        }
        json!([container])
    });
    let before = match state {
        State::NotRestored(message) => json!([{
            "name": "restore", "image": image, "imageID": "", "ready": false, "started": false, "restartCount": 1,
            "state": waiting("CrashLoopBackOff", "back-off restarting failed container"),
            "lastState": { "terminated": { "exitCode": 1, "reason": "Error", "message": message } },
        }]),
        _ => json!([]),
    };
    json!({
        "phase": phase,
        "conditions": [{ "type": "Ready", "status": ready, "reason": why }, { "type": "ContainersReady", "status": ready }],
        "initContainerStatuses": before,
        "containerStatuses": containers.unwrap_or(json!([])),
        "podIP": "10.0.0.1",
    })
}
