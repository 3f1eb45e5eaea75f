//! A team's program: a pod with Python, boto3 and the CMQ SDK, which waits to be told what to call.

use serde_json::{Value, json};

use crate::failure::Result;
use crate::kubectl::{self, Kubectl};
use crate::scene::{READY_MAX_SECONDS, Scene};
use crate::sdk::Sdk;
use crate::wait;

const CMQ_SCRIPT: &str = include_str!("../clients/python/pod_cmq.py");
const UNSIGNED_SCRIPT: &str = include_str!("../clients/python/pod_unsigned.py");
/// The command of such a pod.
pub(crate) const IDLE: [&str; 3] = ["python", "-c", "import time; time.sleep(3600)"];

/// A pod that runs.
pub(crate) struct Program {
    kubectl: Kubectl,
    pod: String,
}

impl Program {
    /// Starts a pod that knows nothing but this binding Secret.
    pub(crate) fn with_binding(scene: &Scene<'_>, binding: &str) -> Result<Self> {
        Self::start(scene, binding, json!({ "envFrom": [{ "secretRef": { "name": binding } }] }))
    }

    /// Starts a pod that knows where a queue is, and makes a key up.
    pub(crate) fn stranger(scene: &Scene<'_>, endpoint: &str, queue: &str) -> Result<Self> {
        let variables = [
            ("AWS_ENDPOINT_URL_SQS", endpoint),
            ("QUEUE_NAME", queue),
            ("AWS_ACCESS_KEY_ID", "AKIDany"),
            ("AWS_SECRET_ACCESS_KEY", "any"),
        ];
        let variables = variables.map(|(name, value)| json!({ "name": name, "value": value }));
        Self::start(scene, "stranger", json!({ "env": variables }))
    }

    fn start(scene: &Scene<'_>, name: &str, mut container: Value) -> Result<Self> {
        let kubectl = scene.kubectl.clone();
        container["name"] = json!("program");
        container["image"] = json!(scene.python_image()?);
        container["command"] = json!(IDLE);
        // The CMQ SDK opens its log there.
        container["workingDir"] = json!("/tmp");
        container["securityContext"] = restricted();
        let spec = json!({
            "automountServiceAccountToken": false, "terminationGracePeriodSeconds": 1, "containers": [container],
        });
        let pod = json!({ "apiVersion": "v1", "kind": "Pod", "metadata": { "name": name }, "spec": spec });
        // The API server refuses a pod until a controller has created its ServiceAccount.
        wait::until("the pod is admitted", READY_MAX_SECONDS, || kubectl.apply(&pod.to_string()), |()| true)?;
        wait::until("the pod runs", READY_MAX_SECONDS, || kubectl.get("pod", name), kubectl::is_ready)?;
        Ok(Self { kubectl, pod: name.into() })
    }

    pub(crate) fn boto3(&self) -> Result<Sdk> {
        Sdk::in_pod(&self.kubectl, &self.pod)
    }

    /// Makes a call with the CMQ SDK. pod_cmq.py describes the arguments and the answer.
    pub(crate) fn cmq(&self, arguments: &[&str]) -> Result<String> {
        self.python(CMQ_SCRIPT, arguments)
    }

    /// The HTTP status of an SQS call on its queue, without any signature.
    pub(crate) fn unsigned(&self, action: &str) -> Result<String> {
        self.python(UNSIGNED_SCRIPT, &[action])
    }

    fn python(&self, script: &str, arguments: &[&str]) -> Result<String> {
        let exec = ["exec", &self.pod, "--", "python", "-c", script];
        Ok(self.kubectl.run(&[&exec, arguments].concat())?.trim().into())
    }
}

/// What the level `restricted` demands of a container.
pub(crate) fn restricted() -> Value {
    json!({
        "runAsNonRoot": true, "runAsUser": 65532, "seccompProfile": { "type": "RuntimeDefault" },
        "allowPrivilegeEscalation": false, "capabilities": { "drop": ["ALL"] },
    })
}
