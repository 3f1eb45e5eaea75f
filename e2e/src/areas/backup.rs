//! Backups that are made under load, and Brokers that begin with them: what docs/backup.md says.

use serde_json::{Value, json};

use crate::check;
use crate::failure::Result;
use crate::kubectl;
use crate::scene::{QUEUE, Scene};
use crate::wait;
use crate::wire;

use super::pods;

/// A queue without load: what it has when the backup is made is known.
const QUIET: &str = "quiet";
const MESSAGES: usize = 320;
/// The S3 server, with the bucket `backups`.
const SERVER: &str = include_str!("backup-s3.yaml");
/// A key pair of age that protects nothing but this test.
const PUBLIC_KEY: &str = "age1c897mut5l4e0gxmvzm4ptk58w29w2fnw72qnf45q4h4xe53vvads2m46w7";
const PRIVATE_KEY: &str = "AGE-SECRET-KEY-1DAHXC7FQVEHHYGR5DPJJQCMVW4EHGETJYP6X2UM5WVAZQCMDWYHQ4WESH3";
const KEY_SECRET: &str = "backup-key";

pub(super) fn restored(scene: &Scene<'_>) -> Result<()> {
    let kubectl = &scene.kubectl;
    scene.queue_with(json!({}))?;
    pods::scale(scene, 3)?;
    let spec = json!({ "brokerRef": { "name": QUEUE }, "deletionPolicy": "Delete" });
    kubectl.declare("Queue", QUIET, spec)?;
    scene.settle("queue", QUIET, 30)?;
    let bodies: Vec<String> = (0..MESSAGES).map(|number| format!("{number:04}")).collect();
    wire::send_all(kubectl, QUEUE, QUIET, &bodies)?;

    let load = scene.load(&[])?;
    let mut restores = vec![("from-volume", 3, to_volume(scene)?)];
    let encrypted = encrypted_to_volume(scene)?;
    match &scene.flags.s3_image {
        Some(image) => restores.push(("from-s3", 1, to_s3(scene, image)?)),
        None => scene.leave_out("its part with S3, which needs --s3-image"),
    }
    load.wait_until_sending()?;
    load.finish("backup")?.expect_no_failed_call()?;

    // The backup is all that a new Broker has: what happens now must not be in it.
    wire::send(kubectl, QUEUE, QUIET)?;
    let key = format!("--from-literal=key={PRIVATE_KEY}");
    kubectl.run(&["create", "secret", "generic", KEY_SECRET, &key])?;
    for (name, replicas, restore) in restores {
        kubectl.declare("Broker", name, restoring(replicas, &restore))?;
        has_all(scene, name, &bodies)?;
    }
    restore_needs_key(scene, &encrypted, &bodies)?;

    set(scene, json!({ "maxAgeSeconds": 60 }))?;
    scene.wait_for_reason("queue", QUEUE, "BackupStale", 120).map(drop)
}

/// The spec of a Broker that begins with a backup.
fn restoring(replicas: i32, restore: &Value) -> Value {
    let storage = json!({ "size": "1Gi", "deletionPolicy": "Delete" });
    json!({ "replicas": replicas, "storage": storage, "restore": restore, "push": { "paused": true } })
}

fn has_all(scene: &Scene<'_>, broker: &str, bodies: &[String]) -> Result<()> {
    let (took, _) = scene.settle("broker", broker, 180)?;
    let mut found = wire::receive_all(&scene.kubectl, broker, QUIET)?;
    found.sort();
    check::that(found == bodies, format!("{MESSAGES} messages were in the queue, {broker} has: {found:?}"))?;
    check::fact(format!("{broker}: all messages after {:.1} s", took.as_secs_f64()));
    let pod = scene.kubectl.get("pod", &format!("{broker}-cmq-0"))?["spec"].to_string();
    check::that(pod.contains("--push-paused"), format!("the pause ended with the restore: {pod}"))?;
    check::that(!pod.contains(KEY_SECRET), format!("a serving pod has the private key: {pod}"))
}

fn key_ref() -> Value {
    json!({ "name": KEY_SECRET, "key": "key" })
}

/// Restores an encrypted backup, at first without its key.
fn restore_needs_key(scene: &Scene<'_>, restore: &Value, bodies: &[String]) -> Result<()> {
    let name = "from-encrypted";
    scene.kubectl.declare("Broker", name, restoring(1, restore))?;
    let broker = scene.wait_for_reason("broker", name, "RestoreFailed", 120)?;
    let said = kubectl::condition(&broker, "Ready").map_or("", |ready| kubectl::text(ready, "/message"));
    check::that(said.contains("is encrypted"), format!("the cause is not in: {said}"))?;
    check::fact(said);
    let with_key = json!({ "spec": { "restore": { "decryptionKeySecretRef": key_ref() } } });
    scene.kubectl.patch("broker", name, &with_key)?;
    has_all(scene, name, bodies)
}

/// Turns encryption on for all later backups, and makes one while the spec leaves it out. Answers its `restore`, without the key.
fn encrypted_to_volume(scene: &Scene<'_>) -> Result<Value> {
    set(scene, json!({ "folder": "shop/age", "encryptTo": [PUBLIC_KEY] }))?;
    let cron_job = || scene.kubectl.get("cronjob", &format!("{QUEUE}-cmq"));
    wait::until("the CronJob encrypts", 30, cron_job, |seen| seen.to_string().contains(PUBLIC_KEY))?;
    scene.settle("queue", QUEUE, 30)?;
    set(scene, json!({ "encryptTo": null }))?;
    scene.wait_for_reason("queue", QUEUE, "ConsentRequired", 30)?;
    by_hand(scene, "encrypted")?;
    set(scene, json!({ "folder": "shop/orders", "encryptTo": [PUBLIC_KEY] }))?;
    scene.settle("queue", QUEUE, 30)?;
    Ok(json!({ "volumeClaimName": "backups", "folder": "shop/age" }))
}

/// Makes a backup by hand. Answers the `restore` that names it.
fn to_volume(scene: &Scene<'_>) -> Result<Value> {
    set(scene, json!({ "schedule": "0 25 * * *", "suspend": true, "volumeClaimName": "backups" }))?;
    scene.wait_for_reason("queue", QUEUE, "Refused", 30)?;
    set(scene, json!({ "schedule": "0 3 * * *" }))?;
    scene.wait_for_reason("queue", QUEUE, "ClaimMissing", 30)?;
    let claim = json!({
        "apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": { "name": "backups" },
        "spec": { "accessModes": ["ReadWriteOnce"], "resources": { "requests": { "storage": "1Gi" } } },
    });
    scene.kubectl.apply(&claim.to_string())?;
    set(scene, json!({ "folder": "shop/orders", "keep": 1 }))?;
    scene.wait_for_reason("broker", QUEUE, "BackupSuspended", 30)?;
    let log = by_hand(scene, "to-volume")?;
    let name = log.trim().rsplit('/').next();
    Ok(json!({ "volumeClaimName": "backups", "folder": "shop/orders", "name": name }))
}

/// Lets the schedule make a backup, at first with a wrong key, and replaces it by another. Answers the `restore` of the newest.
fn to_s3(scene: &Scene<'_>, image: &str) -> Result<Value> {
    let kubectl = &scene.kubectl;
    kubectl.apply(&SERVER.replace("IMAGE", image))?;
    kubectl.run(&["wait", "--for=condition=Ready", "pod/s3", "--timeout=120s"])?;
    let (id, secret) = ("--from-literal=AWS_ACCESS_KEY_ID=e2e", "--from-literal=AWS_SECRET_ACCESS_KEY=wrong");
    kubectl.run(&["create", "secret", "generic", "s3", id, secret])?;
    let s3 = json!({
        "bucket": "backups",
        "endpoint": "https://s3:9000",
        "region": "us-east-1",
        "credentialsSecretRef": { "name": "s3" },
        "caSecretRef": { "name": "s3-cmq-client-tls", "key": "ca.crt" },
    });
    let before = last_backup(scene)?;
    set(scene, json!({ "schedule": "* * * * *", "suspend": false, "volumeClaimName": null, "s3": s3 }))?;
    let queue = scene.wait_for_reason("queue", QUEUE, "BackupFailed", 120)?;
    let said = kubectl::condition(&queue, "Ready").map_or("", |ready| kubectl::text(ready, "/message"));
    check::that(said.contains("SignatureDoesNotMatch"), format!("the cause is not in: {said}"))?;
    check::that(last_backup(scene)? == before, "a backup that failed counts as the last")?;
    check::fact(said);

    // The Job that has begun tries again.
    set(scene, json!({ "suspend": true }))?;
    kubectl.patch("secret", "s3", &json!({ "stringData": { "AWS_SECRET_ACCESS_KEY": "only-for-tests" } }))?;
    scene.wait_for_reason("broker", QUEUE, "BackupSuspended", 120)?;
    let log = by_hand(scene, "to-s3")?;
    check::that(log.contains("deleted s3://backups/shop/orders/"), format!("the one before is kept: {log}"))?;
    check::fact(kubectl.run(&["get", "broker", QUEUE, "-o", "wide"])?.trim());
    Ok(json!({ "s3": s3, "folder": "shop/orders", "decryptionKeySecretRef": key_ref() }))
}

/// Makes a backup now, and waits until the status has it. Answers the log of the Job.
fn by_hand(scene: &Scene<'_>, job: &str) -> Result<String> {
    let before = last_backup(scene)?;
    scene.kubectl.run(&["create", "job", &format!("--from=cronjob/{QUEUE}-cmq"), job])?;
    let (took, _) =
        wait::until("the status has the backup", 90, || last_backup(scene), |time| *time > before)?;
    let log = scene.kubectl.run(&["logs", &format!("job/{job}")])?;
    check::fact(format!("after {:.1} s: {}", took.as_secs_f64(), log.trim()));
    Ok(log)
}

fn last_backup(scene: &Scene<'_>) -> Result<String> {
    Ok(kubectl::text(&scene.kubectl.get("broker", QUEUE)?, "/status/lastBackupTime").to_owned())
}

/// Changes these fields of `backup`.
fn set(scene: &Scene<'_>, backup: Value) -> Result<()> {
    scene.change_broker(json!({ "backup": backup }))
}
