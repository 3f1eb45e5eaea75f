//! Backups on a schedule: a CronJob makes them, and its Jobs tell how they went.

use std::time::Duration;

use cmq_crds::broker::Broker;
use jiff::{SignedDuration, Timestamp};
use k8s_openapi::api::batch::v1::{CronJob, Job};
use k8s_openapi::api::core::v1::{Pod, PodSpec, Secret};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use kube::ResourceExt;
use kube::api::ListParams;

use super::refusal::Refusal;
use super::render::Model;
use super::render::backup::cron_job;
use super::{Error, pods};
use crate::broker_state::backup_trouble;
use crate::condition::{ConditionType, Finding, State};
use crate::context::Context;
use crate::reason::Reason;
use crate::remembered::Remembered;
use crate::{apply, labels, names};

mod references;

pub(super) use references::{check_restore, permitted_restore};

/// Time that a Job has to get a pod running before that is news: a node or a volume may be on its way.
const STARTS_WITHIN: SignedDuration = SignedDuration::from_mins(5);

/// Whether the CronJob is as the spec asks.
pub(super) type Schedule = Result<(), Refusal>;

/// Applies or removes the CronJob. What is wrong with it holds up nothing else.
pub(super) async fn ensure(
    context: &Context,
    broker: &Broker,
    model: &Model<'_>,
    served: Option<&PodSpec>,
) -> kube::Result<Schedule> {
    let client = &context.client;
    let secrets = context.api::<Secret>(model.namespace);
    let certificate = names::backup_tls_secret(model.name);
    let Some(mut backup) = broker.spec.backup.clone() else {
        let cron_jobs = context.api::<CronJob>(model.namespace);
        apply::remove(&cron_jobs, broker, &names::child(model.name)).await?;
        return apply::remove(&secrets, broker, &certificate).await.map(Ok);
    };
    let role = references::drop_refused_role(context, model, &mut backup.place).await?;
    let mut missing = role.or(references::missing(context, model.namespace, &backup.place, None).await?);
    if model.spec.tls.internal_issuer_ref.is_some() && secrets.get_opt(&certificate).await?.is_none() {
        let message = format!("cert-manager has not issued Secret {certificate} for backups yet");
        missing = Some(Refusal::waiting(Reason::SecretMissing, message));
    }
    // A Job that cannot start would hold up those of a corrected spec.
    backup.suspend |= missing.is_some();
    let refused = match cron_job(model, &backup, served) {
        Ok(wanted) => apply::child(client, broker, wanted).await.err().map(|error| Error::from(error).sort()),
        Err(problem) => Some(Ok(Refusal::new(Reason::Invalid, problem))),
    };
    Ok(refused.transpose()?.or(missing).map_or(Ok(()), Err))
}

/// How backups went. Brokers cannot tell: they do not know whether what they sent was stored.
#[derive(Clone, Debug, Default, PartialEq)]
pub(super) struct Runs {
    /// When the last one was stored.
    pub(super) success: Option<Time>,
    /// Why one failed since.
    pub(super) failure: Option<String>,
    /// What is left of `maxAgeSeconds`; zero once backups are stale.
    fresh_for: Option<Duration>,
}

impl Runs {
    /// Ends a wait when backups become stale, which no watch shows.
    pub(super) fn cap(&self, wait: Duration) -> Duration {
        self.fresh_for.filter(|left| !left.is_zero()).map_or(wait, |left| wait.min(left))
    }
}

/// Reads the Jobs of a Broker, also those that somebody made of its CronJob by hand.
pub(super) async fn observe(context: &Context, broker: &Broker) -> kube::Result<Runs> {
    let known = broker.status.as_ref().and_then(|status| status.last_backup_time.clone());
    if broker.spec.backup.is_none() {
        return Ok(Runs { success: known, ..Runs::default() });
    }
    let namespace = broker.namespace().unwrap_or_default();
    let ours = ListParams::default().labels(&labels::text(&labels::of_backups(&broker.name_any())));
    let mut jobs = context.api::<Job>(&namespace).list(&ours).await?.items;
    // Those of a former Broker of this name may still be there.
    jobs.retain(|job| job.creation_timestamp() >= broker.creation_timestamp());
    let pods = context.api::<Pod>(&namespace).list(&ours).await?.items;
    let Runs { success, failure, .. } = runs(known.clone(), &jobs, &pods, context.clock.now());
    // To delete a Job that has failed makes no backup.
    let earlier =
        backup_trouble(broker).filter(|(reason, _)| *reason == Reason::BackupFailed && success == known);
    let is_about = |job: &Job, why| Remembered::BackupFailed { job: &job.name_any() }.is_in(why);
    let of_deleted = earlier.filter(|(_, why)| !jobs.iter().any(|job| is_about(job, why)));
    let failure = failure.or(of_deleted.map(|(_, why)| why.to_owned()));
    let fresh_for = fresh_for(context, broker, success.clone()).await?;
    Ok(Runs { success, failure, fresh_for })
}

/// The age counts from the last backup, and before the first from the creation of the CronJob.
async fn fresh_for(
    context: &Context,
    broker: &Broker,
    mut since: Option<Time>,
) -> kube::Result<Option<Duration>> {
    let Some(seconds) = broker.spec.backup.as_ref().and_then(|backup| backup.max_age_seconds) else {
        return Ok(None);
    };
    if since.is_none() {
        let cron_jobs = context.api::<CronJob>(&broker.namespace().unwrap_or_default());
        let cron_job = apply::metadata(&cron_jobs, &names::child(&broker.name_any())).await?;
        since = cron_job.and_then(|cron_job| cron_job.metadata.creation_timestamp);
    }
    Ok(since.map(|since| time_left(seconds, since.0, context.clock.now())))
}

fn time_left(max_age_seconds: i32, since: Timestamp, now: Timestamp) -> Duration {
    let left = SignedDuration::from_secs(max_age_seconds.into()) - now.duration_since(since);
    Duration::try_from(left).unwrap_or_default()
}

fn about(job: &Job, what: &str) -> String {
    format!("{}{what}", Remembered::BackupFailed { job: &job.name_any() })
}

fn runs(known: Option<Time>, jobs: &[Job], pods: &[Pod], now: Timestamp) -> Runs {
    let completed = |job: &Job| job.status.as_ref()?.completion_time.clone();
    let success = jobs.iter().filter_map(completed).max().max(known);
    let since = jobs.iter().filter(|job| completed(job).is_none() && job.creation_timestamp() >= success);
    let failures =
        since.filter_map(|job| Some((job.creation_timestamp(), about(job, &failure(job, pods, now)?))));
    Runs { failure: failures.max().map(|(_, why)| why), success, fresh_for: None }
}

/// What went wrong last in a Job that has not succeeded.
fn failure(job: &Job, pods: &[Pod], now: Timestamp) -> Option<String> {
    let is_late = job.creation_timestamp().is_some_and(|made| now.duration_since(made.0) > STARTS_WITHIN);
    let is_own =
        |pod: &&Pod| pod.owner_references().iter().any(|owner| Some(&owner.uid) == job.metadata.uid.as_ref());
    let mut pods = pods.iter().filter(is_own);
    let said = pods.clone().filter_map(|pod| {
        let has_failed = pod.status.as_ref()?.phase.as_deref() == Some("Failed");
        let trouble = pods::trouble(pod).filter(|trouble| has_failed || trouble.hard || is_late)?;
        Some((pod.creation_timestamp(), trouble.message))
    });
    let mut conditions = job.status.iter().flat_map(|status| status.conditions.iter().flatten());
    // `Failed` comes only after all pods have ended, which one on a dead node does not.
    let failed =
        conditions.find(|it| matches!(&*it.type_, "FailureTarget" | "Failed") && it.status == "True");
    let why = said.max().map(|(_, words)| words).or(failed.map(|it| it.message.clone().unwrap_or_default()));
    let waits =
        |pod: &Pod| pod.status.as_ref().is_none_or(|status| status.phase.as_deref() == Some("Pending"));
    why.or_else(|| (is_late && pods.all(waits)).then(|| "no pod of it starts; events say why".into()))
}

/// The condition `BackupReady`; nothing where no backups are asked for, or nothing is known of them.
pub(super) fn finding(
    broker: &Broker,
    is_stopped: bool,
    schedule: Option<&Schedule>,
    runs: &Runs,
) -> Option<Finding> {
    let backup = broker.spec.backup.as_ref()?;
    let is_suspended = backup.suspend || is_stopped;
    let plain = |state, reason: Reason| Some((state, reason, reason.meaning()));
    let found = match (schedule, &runs.failure) {
        (Some(Err(refusal)), _) => Some((State::False, refusal.reason, refusal.message.as_str())),
        (_, Some(why)) => Some((State::False, Reason::BackupFailed, why.as_str())),
        (Some(Ok(())), None) if is_suspended => plain(State::False, Reason::BackupSuspended),
        (Some(Ok(())), None) if backup.schedule.is_empty() => plain(State::True, Reason::BackupOnDemand),
        (Some(Ok(())), None) => plain(State::True, Reason::BackupScheduled),
        // The look has not come to the CronJob, so that is as it was.
        (None, None) => backup_trouble(broker)
            .filter(|(reason, _)| !matches!(reason, Reason::BackupFailed | Reason::BackupStale))
            .map(|(reason, message)| (State::False, reason, message)),
    };
    // The alert follows the reason, so no other may hide this one.
    if runs.fresh_for == Some(Duration::ZERO) {
        let cause =
            found.filter(|(state, ..)| *state == State::False).map(|(.., cause)| format!(": {cause}"));
        let message = format!("no backup has succeeded within maxAgeSeconds{}", cause.unwrap_or_default());
        return Some(Finding::new(ConditionType::BackupReady, State::False, Reason::BackupStale, message));
    }
    found.map(|(state, reason, message)| Finding::new(ConditionType::BackupReady, state, reason, message))
}

#[cfg(test)]
mod tests {
    use serde::de::DeserializeOwned;
    use serde_json::{Value, json};

    use super::*;

    fn at(minute: i64) -> Time {
        Time(Timestamp::from_second(minute * 60).unwrap())
    }

    /// The Job that was made in this minute, or a pod of it.
    fn made<K: DeserializeOwned>(minute: i64, status: Value) -> K {
        let name = minute.to_string();
        let owner = json!({ "apiVersion": "batch/v1", "kind": "Job", "name": name, "uid": name });
        let metadata =
            json!({ "name": name, "uid": name, "creationTimestamp": at(minute), "ownerReferences": [owner] });
        serde_json::from_value(json!({ "metadata": metadata, "status": status })).unwrap()
    }

    #[test]
    fn a_failure_shows_until_a_later_success() {
        let done = |minute| made::<Job>(minute, json!({ "completionTime": at(minute + 1) }));
        let failed: Job =
            made(10, json!({ "conditions": [{ "type": "Failed", "status": "True", "message": "late" }] }));
        let seen = |known, jobs: &[Job]| runs(known, jobs, &[], at(22).0);
        let failing = Runs { success: Some(at(1)), failure: Some("Job 10: late".into()), fresh_for: None };
        assert_eq!(seen(None, &[done(0), failed.clone(), made(20, json!({}))]), failing);
        let well = Runs { success: Some(at(21)), ..Runs::default() };
        assert_eq!(seen(Some(at(1)), &[done(20), failed.clone()]), well);
        assert_eq!(seen(Some(at(21)), &[done(0), failed]), well, "the newest Job was deleted");
    }

    #[test]
    fn a_job_fails_at_its_deadline_also_if_its_pod_is_on_a_dead_node() {
        let late = json!({ "type": "FailureTarget", "status": "True", "message": "late" });
        let pod = made(0, json!({ "phase": "Running" }));
        assert_eq!(failure(&made(0, json!({ "conditions": [late] })), &[pod], at(121).0).unwrap(), "late");
    }

    #[test]
    fn the_next_reconcile_is_due_when_the_age_runs_out() {
        for (minute, left, wait) in [(0, 600, 300), (9, 60, 60), (10, 0, 300), (11, 0, 300)] {
            let runs = Runs { fresh_for: Some(time_left(600, at(0).0, at(minute).0)), ..Runs::default() };
            assert_eq!(runs.fresh_for, Some(Duration::from_secs(left)), "{minute}");
            assert_eq!(runs.cap(Duration::from_secs(300)), Duration::from_secs(wait), "{minute}");
        }
    }

    #[test]
    fn pods_say_why() {
        let why = |pods: &[Pod], minute| failure(&made(0, json!({})), pods, at(minute).0);
        let state = json!({ "terminated": { "exitCode": 1, "message": "403\n" } });
        let ended = json!({ "phase": "Failed", "containerStatuses": [{ "name": "backup", "state": state }] });
        let running = || made(0, json!({ "phase": "Running" }));
        assert_eq!(why(&[made(0, ended.clone()), running()], 1).unwrap(), "403");
        assert_eq!(why(&[made(1, ended), running()], 50), None, "it is of another Job");
        let condition = json!({ "type": "PodScheduled", "status": "False", "message": "no node" });
        let waiting = [made(0, json!({ "phase": "Pending", "conditions": [condition] }))];
        assert_eq!((why(&waiting, 1), why(&waiting, 6)), (None, Some("no node".into())));
        assert!(why(&[], 1).is_none() && why(&[], 6).is_some());
    }
}
