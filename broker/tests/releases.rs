//! What a release stored opens whole. The releases themselves wrote the archives here, by `e2e/upgrade/make_fixture.py`.

mod aged;
pub(crate) mod fixture;
mod floors;
mod format1;
mod names;
mod one_queue;
mod parked;
mod schedules;
mod teams;
mod topics;
mod trash;
mod undos;

use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use cmq_base::testing::SOON;
use cmq_engine::version::{ENGINE_VERSIONS, SERVED_SINCE};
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
    assert_eq!(engine_version(&broker), SERVED_SINCE);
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
    assert_eq!(engine_version(&broker), SERVED_SINCE);
    fixture.assert_served_by(&broker);
    assert_sqs_state(&broker);
}

fn engine_version(broker: &Broker) -> Value {
    get(broker, "/broker")["engine"]["version"].take()
}

/// Starts a broker on data of the engine version `stored`, and finishes its upgrade unless it serves under the `wanted` one.
fn start_at(dir: &Path, flags: &[&str], stored: u32, wanted: u32) -> Broker {
    let broker = start(dir, flags);
    assert_eq!(engine_version(&broker), stored.max(SERVED_SINCE), "it can go back to the last release");
    let deadline = Instant::now() + SOON;
    while engine_version(&broker) != wanted {
        let (_, response) = broker.order("/api/v1/upgrade/finish");
        assert!(Instant::now() < deadline, "the upgrade does not finish: {response}");
        std::thread::sleep(Duration::from_millis(50));
    }
    broker
}

/// The part of an archive that a broker starts from.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Source {
    KilledVolume,
    /// With `--drop-expired`, which leaves every deadline as the release stored it.
    Backup,
    EncryptedBackup,
    /// As a restore does by default: retentions and the time of the trash begin anew.
    RenewedBackup,
}

/// Returns the data directory that a source gives.
fn prepare(fixture: &Fixture, source: Source) -> PathBuf {
    let dir = fixture.path(if source == Source::KilledVolume { "killed" } else { "restored" });
    match source {
        Source::KilledVolume => assert!(run(&dir, &["repair"]).unwrap().contains("nothing is wrong")),
        Source::Backup | Source::RenewedBackup => {
            let flags: &[&str] = if source == Source::Backup { &["--drop-expired"] } else { &[] };
            run(&dir, &[&["restore", "--from", fixture.path("backup").to_str().unwrap()], flags].concat())
                .unwrap();
        }
        Source::EncryptedBackup => {
            let [backup, key] = ["backup.age", "backup.key"].map(|name| fixture.path(name));
            let restore =
                ["restore", "--from", backup.to_str().unwrap(), "--decrypt-with", key.to_str().unwrap()];
            assert!(run(&dir, &restore[..3]).unwrap_err().contains("--decrypt-with"));
            run(&dir, &[&restore[..], &["--drop-expired"]].concat()).unwrap();
        }
    }
    dir
}

/// Checks all of the archive of release 0.`release`.0, whose engine version has that number too, at the version `engine`.
/// Each archive holds what the one before it does, and more.
fn assert_whole(release: u32, source: Source, engine: u32) {
    let (fixture, is_restored) = (Fixture::unpack(&format!("0.{release}.0")), source != Source::KilledVolume);
    let fixture = if is_restored { fixture.without_sqs_ids() } else { fixture };
    let dir = prepare(&fixture, source);
    let flags: &[&str] = if release >= 3 { &["--clock=manual", names::FLAG] } else { &["--clock=manual"] };

    let is_renewed = source == Source::RenewedBackup;
    let broker = start_at(&dir, flags, release, engine);
    if release >= 5 {
        undos::assert_long_undo_ends(&broker);
    }
    fixture.assert_served_by(&broker);
    fixture.assert_topics_of(&broker);
    if release >= 3 {
        fixture.assert_parked_copies_of(&broker);
        fixture.assert_schedules_of(&broker);
    }
    if release >= 5 {
        undos::assert_handle_follows(&fixture, &broker, is_restored);
        teams::assert_taken_back(&broker);
    }
    topics::assert_backlogs_arrive(&broker);
    assert_sqs_state(&broker);
    if release >= 3 {
        parked::assert_redrives_arrive(&broker);
        schedules::assert_each_tick_once(&fixture, &broker);
    }
    assert_eq!(engine_version(&broker), engine);
    drop(broker);

    topics::assert_grants_apply(&dir, flags);
    if release >= 3 {
        names::assert_short_names_apply(&dir);
    }
    if release >= 5 {
        teams::assert_creators_and_grants_apply(&dir, flags);
    }
    // These come last, because they advance the clock by weeks.
    if release >= 4 {
        let broker = start(&dir, flags);
        fixture.assert_trash_of(&broker, is_renewed);
        trash::assert_all_comes_back(&fixture, &broker);
        if !is_renewed {
            floors::assert_messages_stay(&fixture, &broker);
        }
        assert_eq!(engine_version(&broker), engine);
    }
}

const NEWEST: u32 = *ENGINE_VERSIONS.end();

/// One test for each row, which has the arguments of [`assert_whole`].
macro_rules! archives {
    ($($test:ident: $release:literal, $source:ident, $engine:expr;)*) => {$(
        #[test]
        fn $test() {
            assert_whole($release, Source::$source, $engine);
        }
    )*};
}

archives! {
    a_killed_volume_of_0_2_0_opens_whole: 2, KilledVolume, 5;
    a_killed_volume_of_0_2_0_is_whole_after_the_upgrade: 2, KilledVolume, NEWEST;
    a_backup_of_0_2_0_restores_whole: 2, Backup, 5;
    a_backup_of_0_2_0_is_whole_after_the_upgrade: 2, Backup, NEWEST;
    a_backup_of_0_2_0_is_whole_with_new_retentions: 2, RenewedBackup, 5;

    a_killed_volume_of_0_3_0_opens_whole: 3, KilledVolume, 5;
    a_killed_volume_of_0_3_0_is_whole_after_the_upgrade: 3, KilledVolume, NEWEST;
    a_backup_of_0_3_0_restores_whole: 3, Backup, 5;
    a_backup_of_0_3_0_is_whole_after_the_upgrade: 3, Backup, NEWEST;
    a_backup_of_0_3_0_is_whole_with_new_retentions: 3, RenewedBackup, 5;
    an_encrypted_backup_of_0_3_0_restores_whole: 3, EncryptedBackup, 5;

    a_killed_volume_of_0_4_0_opens_whole: 4, KilledVolume, 5;
    a_killed_volume_of_0_4_0_is_whole_after_the_upgrade: 4, KilledVolume, NEWEST;
    a_backup_of_0_4_0_restores_whole: 4, Backup, 5;
    a_backup_of_0_4_0_is_whole_after_the_upgrade: 4, Backup, NEWEST;
    a_backup_of_0_4_0_is_whole_with_new_retentions: 4, RenewedBackup, NEWEST;
    an_encrypted_backup_of_0_4_0_restores_whole: 4, EncryptedBackup, 5;

    a_killed_volume_of_0_5_0_opens_whole: 5, KilledVolume, 5;
    a_killed_volume_of_0_5_0_is_whole_after_the_upgrade: 5, KilledVolume, NEWEST;
    a_backup_of_0_5_0_restores_whole: 5, Backup, 5;
    a_backup_of_0_5_0_is_whole_after_the_upgrade: 5, Backup, NEWEST;
    a_backup_of_0_5_0_is_whole_with_new_retentions: 5, RenewedBackup, 5;
    an_encrypted_backup_of_0_5_0_restores_whole: 5, EncryptedBackup, 5;
    an_encrypted_backup_of_0_5_0_is_whole_after_the_upgrade: 5, EncryptedBackup, NEWEST;
}
