//! The CronJob that makes backups.

use cmq_crds::broker::backup::Backup;
use k8s_openapi::api::batch::v1::{
    CronJob, CronJobSpec, JobSpec, JobTemplateSpec, PodFailurePolicy, PodFailurePolicyOnExitCodesRequirement,
    PodFailurePolicyRule,
};
use k8s_openapi::api::core::v1::{Container, PodSpec, PodTemplateSpec, ResourceRequirements, VolumeMount};
use k8s_openapi::apimachinery::pkg::api::resource::Quantity;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::ObjectMeta;

use super::Model;
use super::common_meta;
use super::pod::{self, CONFIG_DIR, TLS_VOLUME};
use super::store::{Reach, assume_role, reach};
use crate::names::{self, ADMIN_PORT};
use crate::{common_metadata, labels};

/// Keys that the Secret of a bucket must have, and the variables that they become.
pub(crate) const CREDENTIALS: [&str; 2] = ["AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY"];
/// The container of a Job, and the volume of its place.
const BACKUP: &str = "backup";
/// Pods of a Job after the first. The last one starts about five minutes later, when a broker that restarted is back.
const RETRIES: i32 = 5;
/// Seconds that a Job may take, for it holds up the next: twice what a broker gives to a backup.
const JOB_SECONDS_MAX: i64 = 2 * 3_600;
/// A CronJob must have a schedule, also a suspended one that is only the template for backups on demand.
const PLACEHOLDER_SCHEDULE: &str = "0 0 1 1 *";

/// The CronJob of a Broker. It starts nothing while there is nothing to back up. Jobs follow the pods that last `served`, if any
/// did: the spec may ask for what cannot run.
///
/// # Errors
/// With what is wrong in the overrides of the pods.
pub(crate) fn cron_job(
    model: &Model<'_>,
    backup: &Backup,
    served: Option<&PodSpec>,
) -> Result<CronJob, String> {
    let mut of_jobs = ObjectMeta { labels: Some(labels::of_backups(model.name)), ..ObjectMeta::default() };
    common_metadata::add(model.spec, &mut of_jobs);
    // Each further pod would store one more backup, and delete none.
    let not_pruned = PodFailurePolicyRule {
        action: "FailJob".into(),
        on_exit_codes: Some(PodFailurePolicyOnExitCodesRequirement {
            container_name: Some(BACKUP.into()),
            operator: "In".into(),
            values: vec![cmq_admin::BACKUP_NOT_PRUNED.into()],
        }),
        on_pod_conditions: None,
    };
    let job = JobSpec {
        active_deadline_seconds: Some(JOB_SECONDS_MAX),
        backoff_limit: Some(RETRIES),
        pod_failure_policy: Some(PodFailurePolicy { rules: vec![not_pruned] }),
        template: template(model, backup, served)?,
        ..JobSpec::default()
    };
    let on_demand = backup.schedule.is_empty();
    Ok(CronJob {
        metadata: ObjectMeta { labels: of_jobs.labels.clone(), ..common_meta(model) },
        spec: Some(CronJobSpec {
            schedule: if on_demand { PLACEHOLDER_SCHEDULE.into() } else { backup.schedule.clone() },
            time_zone: Some("Etc/UTC".into()),
            suspend: Some(on_demand || backup.suspend || model.replicas() == 0 || model.cluster_id.is_none()),
            concurrency_policy: Some("Forbid".into()),
            job_template: JobTemplateSpec { metadata: Some(of_jobs), spec: Some(job) },
            ..CronJobSpec::default()
        }),
        status: None,
    })
}

/// Its pod has what lets those of the brokers run in this cluster, and none of their Secrets.
fn template(model: &Model<'_>, backup: &Backup, served: Option<&PodSpec>) -> Result<PodTemplateSpec, String> {
    let (mut metadata, spec) = (pod::metadata(model), pod::overridden(model)?);
    // A pod that restores may run as `restore.serviceAccountName`, whose cloud role is not for backups.
    let regular = served.filter(|served| !pod::has_restore(served)).unwrap_or(&spec);
    let service_account_name = regular.service_account_name.clone();
    let brokers = served.cloned().unwrap_or(spec);
    metadata.labels.get_or_insert_default().extend(labels::of_backups(model.name));
    let Reach { folder, flag, variables, volume, mount } = reach(&backup.place, BACKUP);
    let tls_dir = format!("{CONFIG_DIR}/{TLS_VOLUME}");
    let mut args = vec![
        "backup".into(),
        format!("--from=https://{}.{}.svc:{ADMIN_PORT}", names::pods_service(model.name), model.namespace),
        format!("--tls={tls_dir}"),
        format!("--to={folder}"),
    ];
    args.extend(backup.keep.map(|keep| format!("--keep={keep}")));
    // An older image exits on this flag. It would ignore a variable, and store plain text.
    args.extend(backup.encrypt_to.iter().map(|key| format!("--encrypt-to={key}")));
    args.extend(flag);
    let tls = VolumeMount { name: TLS_VOLUME.into(), mount_path: tls_dir, ..VolumeMount::default() };
    let resources = |cpu: &str| {
        Some(
            [("cpu", cpu), ("memory", "256Mi")]
                .map(|(name, amount)| (name.into(), Quantity(amount.into())))
                .into(),
        )
    };
    let Container { image, image_pull_policy, .. } = pod::broker_of(&brokers).cloned().unwrap_or_default();
    let container = Container {
        name: BACKUP.into(),
        image,
        image_pull_policy,
        args: Some(args),
        env: Some(variables).filter(|variables| !variables.is_empty()),
        resources: Some(ResourceRequirements {
            requests: resources("100m"),
            limits: resources("1"),
            claims: None,
        }),
        volume_mounts: Some([tls].into_iter().chain(mount).collect()),
        ..pod::program(model)
    };
    let tls = pod::secret_volume(TLS_VOLUME, names::backup_tls_secret(model.name), None);
    let spec = PodSpec {
        automount_service_account_token: Some(false),
        containers: vec![container],
        enable_service_links: Some(false),
        image_pull_secrets: brokers.image_pull_secrets,
        node_selector: brokers.node_selector,
        // A pod that failed stays, and with it the reason.
        restart_policy: Some("Never".into()),
        security_context: brokers.security_context,
        service_account_name,
        tolerations: brokers.tolerations,
        volumes: Some([tls].into_iter().chain(volume).collect()),
        ..PodSpec::default()
    };
    let mut template = PodTemplateSpec { metadata: Some(metadata), spec: Some(spec) };
    assume_role(&backup.place, &mut template);
    Ok(template)
}
