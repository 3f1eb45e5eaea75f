//! The console listener of a pod. It is set by environment variables, which an image without a console ignores.

use cmq_crds::console::{KEY, PORT, SECRET};
use k8s_openapi::api::core::v1::{Volume, VolumeMount};

use super::Model;
use super::pod::{CONFIG_DIR, secret_volume};
use crate::names;

/// The listener is on loopback, where a port forward ends and other pods cannot connect.
pub(super) fn variables() -> [(&'static str, Option<String>); 2] {
    [
        ("CMQ_CONSOLE_ADDR", Some(format!("127.0.0.1:{PORT}"))),
        ("CMQ_CONSOLE_KEY", Some(format!("{CONFIG_DIR}/{SECRET}/{KEY}"))),
    ]
}

/// The name and URL that the console shows. They go into the ConfigMap, so that `podTemplate` can override them.
pub(super) fn defaults(model: &Model<'_>) -> [(String, String); 2] {
    let url = names::client_address(model.name, model.namespace, model.spec.tls.client.is_some());
    [("CMQ_NAME".into(), format!("{}/{}", model.namespace, model.name)), ("CMQ_CLIENT_URL".into(), url)]
}

/// The key is optional: without it the console refuses every call, but messages flow.
pub(super) fn volume() -> Volume {
    let mut volume = secret_volume(SECRET, SECRET.into(), Some(KEY.into()));
    volume.secret.get_or_insert_default().optional = Some(true);
    volume
}

pub(super) fn mount() -> VolumeMount {
    let mount_path = format!("{CONFIG_DIR}/{SECRET}");
    VolumeMount { name: SECRET.into(), mount_path, read_only: Some(true), ..VolumeMount::default() }
}
