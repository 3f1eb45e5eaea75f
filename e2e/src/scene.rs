//! What an area works with: a namespace of its own, a queue with a pod of its own, and load on it.

use std::sync::OnceLock;

use serde_json::{Value, json};

use crate::check;
use crate::command;
use crate::failure::{Failure, Result};
use crate::flags::Flags;
use crate::kubectl::{self, Kubectl, is_ready};
use crate::load::Load;
use crate::release::{self, Release};
use crate::wait;

/// Selects the namespaces of areas.
pub(crate) const AREAS: &str = "app.kubernetes.io/part-of=cmq-e2e";
/// The queue of a scene, and its Broker.
pub(crate) const QUEUE: &str = "orders";
/// Selects the pods of Brokers.
pub(crate) const PODS: &str = "app.kubernetes.io/component=broker";
/// Seconds from applying to Ready, with room for a busy machine.
pub(crate) const READY_MAX_SECONDS: u64 = 90;
/// Seconds for which a received message is hidden.
const LEASE_SECONDS: u64 = 5;

/// A namespace for one area.
pub(crate) struct Scene<'a> {
    pub(crate) flags: &'a Flags,
    pub(crate) release: &'a Release<'a>,
    pub(crate) kubectl: Kubectl,
    skipped: std::cell::RefCell<Option<String>>,
}

impl<'a> Scene<'a> {
    pub(crate) fn open(flags: &'a Flags, release: &'a Release<'a>, area: &str) -> Result<Self> {
        let namespace = format!("cmq-e2e-{area}");
        command::output("kubectl", &["create", "namespace", &namespace])?;
        // Broker pods must meet the strictest level that Kubernetes knows.
        let level = "pod-security.kubernetes.io/enforce=restricted";
        command::output("kubectl", &["label", "namespace", &namespace, level, AREAS])?;
        Ok(Self { flags, release, kubectl: Kubectl::new(namespace), skipped: None.into() })
    }

    /// Deletes the namespace; a remark if the area did not run.
    pub(crate) fn close(self) -> Result<Option<String>> {
        command::output("kubectl", &["delete", "namespace", self.kubectl.namespace(), "--wait=false"])?;
        Ok(self.skipped.into_inner())
    }

    /// Notes that this cluster cannot do what the area tests.
    pub(crate) fn skip(&self, why: &str) -> Result<()> {
        self.leave_out(why);
        check::that(self.flags.areas.is_empty(), format!("was asked for by name, but {why}"))
    }

    /// Reports a part of the area as not run.
    pub(crate) fn leave_out(&self, what: &str) {
        *self.skipped.borrow_mut() = Some(what.into());
    }

    /// Applies the queue of the scene with a Broker of its own, and waits until both are settled.
    pub(crate) fn queue_with(&self, mut broker: Value) -> Result<()> {
        if broker.pointer("/storage/size").is_none() {
            broker["storage"]["size"] = json!("1Gi");
        }
        let spec = json!({ "broker": broker, "visibilityTimeoutSeconds": LEASE_SECONDS, "deletionPolicy": "Delete" });
        self.kubectl.declare("Queue", QUEUE, spec)?;
        let (took, _) = self.settle("queue", QUEUE, READY_MAX_SECONDS)?;
        check::fact(format!("Ready {:.1} s after it was applied", took.as_secs_f64()));
        Ok(())
    }

    /// The same with load on it.
    pub(crate) fn queue_under_load(&self, broker: Value) -> Result<Load> {
        self.queue_with(broker)?;
        self.load(&[])
    }

    /// Changes these fields of the scene's Broker, in the spec of its queue.
    pub(crate) fn change_broker(&self, broker: Value) -> Result<()> {
        self.kubectl.patch("queue", QUEUE, &json!({ "spec": { "broker": broker } }))
    }

    /// Load on the queue of the scene.
    pub(crate) fn load(&self, more: &[&str]) -> Result<Load> {
        let lease = LEASE_SECONDS.to_string();
        Load::start(self, QUEUE, &[&["--lease", &lease], more].concat())
    }

    /// The image with Python and the SDKs. The first call brings it onto the nodes.
    pub(crate) fn python_image(&self) -> Result<&'a str> {
        static LOADED: OnceLock<Result<String>> = OnceLock::new();
        if let Some(load) = &self.flags.load_python {
            LOADED.get_or_init(|| command::output("sh", &["-c", load])).clone()?;
        }
        Ok(&self.flags.python_image)
    }

    /// The names and UIDs of what the operator made to serve clients, and since when each is being deleted.
    pub(crate) fn children(&self) -> Result<String> {
        self.kubectl.run(&[
            "get",
            "broker,statefulset,pod,service,configmap,serviceaccount,secret",
            "--selector=app.kubernetes.io/managed-by=cmq-operator",
            "--output=jsonpath={range .items[*]}{.metadata.name} {.metadata.uid} {.metadata.deletionTimestamp};{end}",
        ])
    }

    /// Only their names.
    pub(crate) fn child_names(&self) -> Result<Vec<String>> {
        let children = self.children()?;
        Ok(children.split(';').filter_map(|child| Some(child.split_once(' ')?.0.to_owned())).collect())
    }

    /// Waits until the object is Ready for its newest generation with nothing under way.
    pub(crate) fn settle(
        &self,
        kind: &str,
        name: &str,
        seconds: u64,
    ) -> Result<(std::time::Duration, Value)> {
        let look = || self.kubectl.get(kind, name).map(Status);
        wait::until(&format!("{kind} {name} is settled"), seconds, look, |seen| kubectl::settled(&seen.0))
            .map(|(took, seen)| (took, seen.0))
    }

    /// Waits until a condition of the object has this reason.
    pub(crate) fn wait_for_reason(
        &self,
        kind: &str,
        name: &str,
        reason: &str,
        seconds: u64,
    ) -> Result<Value> {
        let look = || self.kubectl.get(kind, name).map(Status);
        let has = |seen: &Status| conditions(&seen.0).any(|condition| condition["reason"] == reason);
        wait::until(&format!("{kind} {name} says {reason}"), seconds, look, has).map(|(_, seen)| seen.0)
    }

    /// The pod of the scene's Broker.
    pub(crate) fn pod(&self) -> Result<Value> {
        self.kubectl.get("pod", &format!("{QUEUE}-cmq-0"))
    }

    pub(crate) fn pod_uid(&self) -> Result<String> {
        Ok(kubectl::text(&self.pod()?, "/metadata/uid").into())
    }

    /// Waits for a Ready pod other than the one with this UID.
    pub(crate) fn wait_for_another_pod(&self, than: &str, seconds: u64) -> Result<Value> {
        let look = || self.pod().map(Status);
        let good = |seen: &Status| kubectl::text(&seen.0, "/metadata/uid") != than && is_ready(&seen.0);
        wait::until("a new pod is Ready", seconds, look, good).map(|(_, seen)| seen.0)
    }

    /// A node that may be crashed and partitioned. Not that of the operator either: Kubernetes leaves a pod on a lost node for
    /// five minutes, and meanwhile nobody would write a status.
    pub(crate) fn spare_node(&self) -> Result<String> {
        let operators = self.release.kubectl.list("pod", release::PODS)?;
        let has_operator =
            |node: &str| operators.iter().any(|pod| kubectl::text(pod, "/spec/nodeName") == node);
        nodes()?
            .into_iter()
            .rfind(|node| *node != self.flags.client_node && !has_operator(node))
            .ok_or_else(|| Failure::new("no node beside those of the client and of the operator"))
    }
}

/// The names of all nodes.
pub(crate) fn nodes() -> Result<Vec<String>> {
    let names = command::output("kubectl", &["get", "node", "-o", "name"])?;
    Ok(names.lines().map(|name| name.trim_start_matches("node/").into()).collect())
}

/// An object of which only the status is worth showing.
pub(crate) struct Status(pub(crate) Value);

impl std::fmt::Debug for Status {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        for condition in conditions(&self.0) {
            let of = |part| condition[part].as_str().unwrap_or_default();
            write!(f, "{}={} {} ({}); ", of("type"), of("status"), of("reason"), of("message"))?;
        }
        write!(
            f,
            "generation {} observed {}",
            self.0["metadata"]["generation"], self.0["status"]["observedGeneration"]
        )
    }
}

fn conditions(object: &Value) -> impl Iterator<Item = &Value> {
    object.pointer("/status/conditions").and_then(Value::as_array).into_iter().flatten()
}
