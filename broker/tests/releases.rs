//! What a release stored opens whole. The releases themselves wrote the archives here, by `e2e/upgrade/make_fixture.py`.

mod fixture;
mod floors;
mod format1;
mod names;
mod parked;
mod paths;
mod schedules;
mod topics;
mod trash;

use std::path::Path;
use std::time::{Duration, Instant};

use cmq_base::testing::SOON;
use cmq_engine::version::{ENGINE_VERSIONS, LEDGER_SINCE};
use cmq_harness::blocking::Broker;
use cmq_harness::{cmq, sqs};
use fixture::{Fixture, drain, get, run, start};
use serde_json::{Value, json};

fn call_sqs(broker: &Broker, action: &str, queue: &str, mut parameters: Value) -> Value {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
    runtime.block_on(async {
        let mut client = cmq::Client::new(broker.address());
        let found = sqs::call(&mut client, "GetQueueUrl", &json!({"QueueName": queue})).await;
        parameters["QueueUrl"] = found.unwrap().unwrap()["QueueUrl"].take();
        sqs::call(&mut client, action, &parameters).await.unwrap().unwrap()
    })
}

fn receive_fifo(broker: &Broker) -> Vec<Value> {
    let received = call_sqs(broker, "ReceiveMessage", "groups.fifo", json!({"MaxNumberOfMessages": 10}));
    received["Messages"].as_array().unwrap().iter().map(|message| message["Body"].clone()).collect()
}

/// Checks what the admin API does not show of `scenario.fill_sqs`.
fn assert_sqs_state(broker: &Broker) {
    assert_eq!(call_sqs(broker, "ListQueueTags", "tagged", json!({}))["Tags"], json!({"team": "payments"}));
    let received = call_sqs(broker, "ReceiveMessage", "tagged", json!({"MessageAttributeNames": ["All"]}));
    assert_eq!(received["Messages"][0]["Body"], "urgent");
    assert_eq!(received["Messages"][0]["MessageAttributes"]["blob"]["BinaryValue"], "AAH/");

    let duplicate = json!({"MessageBody": "again", "MessageGroupId": "b", "MessageDeduplicationId": "b1"});
    call_sqs(broker, "SendMessage", "groups.fifo", duplicate);
    assert_eq!(receive_fifo(broker), ["b1"]);
    let repeated =
        call_sqs(broker, "ReceiveMessage", "groups.fifo", json!({"ReceiveRequestAttemptId": "once"}));
    assert_eq!(repeated["Messages"][0]["Body"], "a1");

    assert!(drain(broker, "backoff").is_empty());
    assert_eq!(broker.order("/api/v1/clock?advance=10m").0, 200);
    assert_eq!(drain(broker, "backoff"), ["waits for its retry"]);
}

#[test]
fn a_killed_volume_of_0_1_0_opens_whole() {
    let fixture = Fixture::unpack("0.1.0");
    let dir = fixture.path("killed");
    assert!(run(&dir, &["repair"]).unwrap().contains("nothing is wrong"));
    let broker = start(&dir, &["--clock=manual", "--cluster-id", fixture.expected("clusterId")]);
    assert_eq!(get(&broker, "/broker")["engine"]["version"], 1, "a rollback is still possible");
    fixture.assert_served_by(&broker);
    assert_sqs_state(&broker);

    call_sqs(
        &broker,
        "DeleteMessage",
        "groups.fifo",
        json!({"ReceiptHandle": fixture.expected("receiptHandle")}),
    );
    assert_eq!(receive_fifo(&broker), ["a2"]);
}

#[test]
fn a_backup_of_0_1_0_restores_whole() {
    let fixture = Fixture::unpack("0.1.0");
    let dir = fixture.path("restored");
    run(&dir, &["restore", "--from", fixture.path("backup").to_str().unwrap()]).unwrap();
    let broker = start(&dir, &["--clock=manual"]);
    fixture.assert_served_by(&broker);
    assert_sqs_state(&broker);
}

fn engine_version(broker: &Broker) -> Value {
    get(broker, "/broker")["engine"]["version"].take()
}

/// Starts a broker on data of the engine version `stored`, and finishes its upgrade unless that is `wanted`.
fn start_at(dir: &Path, flags: &[&str], stored: u32, wanted: u32) -> Broker {
    let broker = start(dir, flags);
    assert_eq!(engine_version(&broker), stored, "a rollback is still possible");
    let deadline = Instant::now() + SOON;
    while engine_version(&broker) != wanted {
        let (_, response) = broker.order("/api/v1/upgrade/finish");
        assert!(Instant::now() < deadline, "the upgrade does not finish: {response}");
        std::thread::sleep(Duration::from_millis(50));
    }
    broker
}

/// Checks all of the archive of 0.2.0 at an engine version: 2, or the newest.
fn assert_whole_0_2_0(fixture: &Fixture, dir: &Path, engine: u32) {
    let flags = ["--clock=manual"];
    let broker = start_at(dir, &flags, 2, engine);
    fixture.assert_served_by(&broker);
    fixture.assert_topics_of(&broker);
    topics::assert_backlogs_arrive(&broker);
    assert_sqs_state(&broker);
    assert_eq!(engine_version(&broker), engine);
    drop(broker);
    topics::assert_grants_apply(dir, &flags);
}

fn open_killed_0_2_0(engine: u32) {
    let fixture = Fixture::unpack("0.2.0");
    let dir = fixture.path("killed");
    assert!(run(&dir, &["repair"]).unwrap().contains("nothing is wrong"));
    assert_whole_0_2_0(&fixture, &dir, engine);
}

fn restore_0_2_0(engine: u32) {
    let fixture = Fixture::unpack("0.2.0").without_sqs_ids();
    let dir = fixture.path("restored");
    run(&dir, &["restore", "--from", fixture.path("backup").to_str().unwrap()]).unwrap();
    assert_whole_0_2_0(&fixture, &dir, engine);
}

#[test]
fn a_killed_volume_of_0_2_0_opens_whole() {
    open_killed_0_2_0(2);
}

#[test]
fn a_killed_volume_of_0_2_0_is_whole_after_the_upgrade() {
    open_killed_0_2_0(*ENGINE_VERSIONS.end());
}

#[test]
fn a_backup_of_0_2_0_restores_whole() {
    restore_0_2_0(2);
}

#[test]
fn a_backup_of_0_2_0_is_whole_after_the_upgrade() {
    restore_0_2_0(*ENGINE_VERSIONS.end());
}

/// Checks all of the archive of 0.3.0 at an engine version: 3, or the newest.
fn assert_whole_0_3_0(fixture: &Fixture, dir: &Path, engine: u32) {
    assert_features_of_0_3_0(fixture, dir, 3, engine);
}

/// Checks what an archive of the engine version `stored` has in common with that of 0.3.0.
fn assert_features_of_0_3_0(fixture: &Fixture, dir: &Path, stored: u32, engine: u32) {
    let flags = ["--clock=manual", names::FLAG];
    let broker = start_at(dir, &flags, stored, engine);
    fixture.assert_served_by(&broker);
    fixture.assert_topics_of(&broker);
    fixture.assert_parked_copies_of(&broker);
    fixture.assert_schedules_of(&broker);
    topics::assert_backlogs_arrive(&broker);
    assert_sqs_state(&broker);
    parked::assert_redrives_arrive(&broker);
    schedules::assert_each_tick_once(fixture, &broker);
    assert_eq!(engine_version(&broker), engine);
    drop(broker);
    topics::assert_grants_apply(dir, &flags);
    names::assert_short_names_apply(dir);
}

fn open_killed_0_3_0(engine: u32) {
    let fixture = Fixture::unpack("0.3.0");
    let dir = fixture.path("killed");
    assert!(run(&dir, &["repair"]).unwrap().contains("nothing is wrong"));
    assert_whole_0_3_0(&fixture, &dir, engine);
}

fn restore_0_3_0(engine: u32) {
    let fixture = Fixture::unpack("0.3.0").without_sqs_ids();
    let dir = fixture.path("restored");
    run(&dir, &["restore", "--from", fixture.path("backup").to_str().unwrap()]).unwrap();
    assert_whole_0_3_0(&fixture, &dir, engine);
}

#[test]
fn a_killed_volume_of_0_3_0_opens_whole() {
    open_killed_0_3_0(3);
}

#[test]
fn a_killed_volume_of_0_3_0_is_whole_after_the_upgrade() {
    open_killed_0_3_0(*ENGINE_VERSIONS.end());
}

#[test]
fn a_backup_of_0_3_0_restores_whole() {
    restore_0_3_0(3);
}

#[test]
fn a_backup_of_0_3_0_is_whole_after_the_upgrade() {
    restore_0_3_0(*ENGINE_VERSIONS.end());
}

#[test]
fn an_old_backup_of_0_3_0_keeps_its_messages_or_counts_them() {
    let fixture = Fixture::unpack("0.3.0");
    let backup = fixture.path("backup");
    crate::backup::aged::age(&backup, 60);
    let restore = |name: &str, flags: &[&str]| {
        let dir = fixture.path(name);
        run(&dir, &[&["restore", "--from", backup.to_str().unwrap()], flags].concat()).unwrap();
        let broker = start(&dir, &["--clock=manual", names::FLAG]);
        assert_eq!(engine_version(&broker), LEDGER_SINCE);
        assert_eq!(broker.order("/api/v1/clock?advance=1ms").0, 200);
        broker
    };
    let has_losses = |broker: &Broker| {
        let problems = get(broker, "/problems")["problems"].take();
        problems.as_array().unwrap().iter().any(|problem| problem["kind"] == "lost")
    };
    let plain = restore("plain", &[]);
    assert!(drain(&plain, "tagged").is_empty() && has_losses(&plain));

    let kept = restore("kept", &["--keep-expired"]);
    assert!(drain(&kept, "tagged").contains(&"urgent".to_owned()) && !has_losses(&kept));
    parked::assert_redrives_arrive(&kept);
}

#[test]
fn an_encrypted_backup_of_0_3_0_restores_whole() {
    let fixture = Fixture::unpack("0.3.0").without_sqs_ids();
    let [dir, backup, key] = ["restored", "backup.age", "backup.key"].map(|name| fixture.path(name));
    let restore = ["restore", "--from", backup.to_str().unwrap(), "--decrypt-with", key.to_str().unwrap()];
    assert!(run(&dir, &restore[..3]).unwrap_err().contains("--decrypt-with"));
    run(&dir, &restore).unwrap();
    assert_whole_0_3_0(&fixture, &dir, 3);
}

/// Checks all of the archive of 0.4.0 at an engine version: 4, or the newest.
fn assert_whole_0_4_0(fixture: &Fixture, dir: &Path, engine: u32) {
    assert_features_of_0_3_0(fixture, dir, 4, engine);
    let broker = start(dir, &["--clock=manual", names::FLAG]);
    fixture.assert_trash_of(&broker);
    trash::assert_all_comes_back(fixture, &broker);
    floors::assert_messages_stay(fixture, &broker);
    assert_eq!(engine_version(&broker), engine);
}

fn open_killed_0_4_0(engine: u32) {
    let fixture = Fixture::unpack("0.4.0");
    let dir = fixture.path("killed");
    assert!(run(&dir, &["repair"]).unwrap().contains("nothing is wrong"));
    assert_whole_0_4_0(&fixture, &dir, engine);
}

fn restore_0_4_0(engine: u32) {
    let fixture = Fixture::unpack("0.4.0").without_sqs_ids();
    let dir = fixture.path("restored");
    run(&dir, &["restore", "--from", fixture.path("backup").to_str().unwrap()]).unwrap();
    assert_whole_0_4_0(&fixture, &dir, engine);
}

#[test]
fn a_killed_volume_of_0_4_0_opens_whole() {
    open_killed_0_4_0(4);
}

#[test]
fn a_killed_volume_of_0_4_0_is_whole_after_the_upgrade() {
    open_killed_0_4_0(*ENGINE_VERSIONS.end());
}

#[test]
fn a_backup_of_0_4_0_restores_whole() {
    restore_0_4_0(4);
}

#[test]
fn a_backup_of_0_4_0_is_whole_after_the_upgrade() {
    restore_0_4_0(*ENGINE_VERSIONS.end());
}

#[test]
fn an_encrypted_backup_of_0_4_0_restores_whole() {
    let fixture = Fixture::unpack("0.4.0").without_sqs_ids();
    let [dir, backup, key] = ["restored", "backup.age", "backup.key"].map(|name| fixture.path(name));
    let restore = ["restore", "--from", backup.to_str().unwrap(), "--decrypt-with", key.to_str().unwrap()];
    run(&dir, &restore).unwrap();
    assert_whole_0_4_0(&fixture, &dir, 4);
}
