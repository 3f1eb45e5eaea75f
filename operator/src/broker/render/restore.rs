//! The init container that restores a backup, and its volumes.

use cmq_crds::broker::backup::Restore;
use k8s_openapi::api::core::v1::{Container, EnvVar, EnvVarSource, ObjectFieldSelector, Volume, VolumeMount};

use super::Model;
use super::pod::{self, CONFIG_DIR, DATA_DIR, RESTORE};
use super::store::{Reach, reach};
use crate::names::{self, DATA_VOLUME};

/// The volume of the private keys, which no other container mounts.
const KEY_VOLUME: &str = "cmq-restore-key";

/// Puts a backup into the empty volume of the first pod, whose broker starts when that is done. The others get the data from there.
pub(super) fn container(model: &Model<'_>, restore: &Restore) -> Container {
    let Reach { folder, flag, mut variables, mount, .. } = reach(&restore.place, RESTORE);
    // The name of its host may be another one.
    let name = ObjectFieldSelector { field_path: "metadata.name".into(), api_version: Some("v1".into()) };
    let name = EnvVarSource { field_ref: Some(name), ..EnvVarSource::default() };
    variables.push(EnvVar { name: "CMQ_POD".into(), value: None, value_from: Some(name) });
    let mut args = vec![
        "restore".into(),
        format!("--from={folder}{}", restore.name.as_deref().unwrap_or_default()),
        format!("--data-dir={DATA_DIR}"),
        format!("--shards={}", model.spec.shards),
        "--if-empty".into(),
        format!("--only-on={}", names::pod(model.name, 0)),
    ];
    args.extend(flag);
    args.extend(restore.drop_expired.then(|| "--drop-expired".to_owned()));
    args.extend(restore.keep_expired.then(|| "--keep-expired".to_owned()));
    let mut inputs = Vec::from_iter(mount);
    if let Some(secret) = &restore.decryption_key_secret_ref {
        let mount_path = format!("{CONFIG_DIR}/{KEY_VOLUME}");
        args.push(format!("--decrypt-with={mount_path}/{}", secret.key));
        inputs.push(VolumeMount { name: KEY_VOLUME.into(), mount_path, ..VolumeMount::default() });
    }
    let inputs = inputs.into_iter().map(|mount| VolumeMount { read_only: Some(true), ..mount });
    let data =
        VolumeMount { name: DATA_VOLUME.into(), mount_path: DATA_DIR.into(), ..VolumeMount::default() };
    Container {
        name: RESTORE.into(),
        env: Some(variables),
        args: Some(args),
        volume_mounts: Some([data].into_iter().chain(inputs).collect()),
        ..pod::program(model)
    }
}

pub(super) fn volumes(restore: &Restore) -> Vec<Volume> {
    let key = restore.decryption_key_secret_ref.clone();
    let key = key.map(|secret| pod::secret_volume(KEY_VOLUME, secret.name, Some(secret.key)));
    reach(&restore.place, RESTORE).volume.into_iter().chain(key).collect()
}
