//! Schedules in the real process.

use std::io::Write;
use std::net::TcpStream;
use std::process::Command;

use cmq_queues::schedules::rfc3339;

use super::*;

const MINUTE_MS: u64 = 60_000;
const MANIFEST: &str = "
apiVersion: cmq.dev/v1alpha1
kind: Queue
metadata: {name: q}
spec:
  trace: true
  visibilityTimeoutSeconds: 43200
  schedules: [{name: each, cron: '* * * * *', body: '${time}'}]";

fn start(dir: &Path) -> Broker {
    start_with(dir, MANIFEST)
}

fn start_with(dir: &Path, manifest: &str) -> Broker {
    let file = dir.with_extension("yaml");
    std::fs::write(&file, manifest).unwrap();
    let flags =
        ["--clock=manual", "--shards=2", "--push-loopback-only", "--manifests", file.to_str().unwrap()];
    Broker::start(&program(&flags), dir)
}

/// Advances the clock, and waits for the ticks however slow the disk is.
fn settle(broker: &Broker, mut by: &str) {
    while broker.order(&format!("/api/v1/clock?advance={by}")).1.contains("still_due") {
        by = "0s";
    }
}

fn bodies(broker: &Broker) -> Vec<String> {
    let receive = || broker.call("Action=BatchReceiveMessage&queueName=q&numOfMsg=16&pollingWaitSeconds=0");
    let batches =
        std::iter::from_fn(|| receive()["msgInfoList"].as_array().cloned().filter(|it| !it.is_empty()));
    batches.flatten().map(|message| message["msgBody"].as_str().unwrap().into()).collect()
}

#[test]
fn a_thousand_ticks_with_kills_have_a_thousand_times() {
    let (place, mut rng) = (tempfile::tempdir().unwrap(), fastrand::Rng::with_seed(1));
    let dir = &place.path().join("data");
    let mut broker = start(dir);
    let first = shown_ms(&broker) / MINUTE_MS;
    for round in 0..25 {
        // Nobody waits for this response, so the kill comes while ticks are being stored; in each fifth round, after the last.
        let mut connection = TcpStream::connect(broker.admin_address()).unwrap();
        let head = "Host: localhost\r\nX-Requested-By: test\r\nContent-Length: 0";
        write!(connection, "POST /api/v1/clock?advance=40m HTTP/1.1\r\n{head}\r\n\r\n").unwrap();
        await_messages(&broker, round * 40 + if round % 5 == 0 { 40 } else { rng.u64(1..30) });
        drop(broker);
        broker = start(dir);
        await_messages(&broker, (round + 1) * 40);
    }
    settle(&broker, "0s");
    assert_eq!(bodies(&broker), Vec::from_iter((1..=1_000).map(|tick| rfc3339((first + tick) * MINUTE_MS))));
}

fn await_messages(broker: &Broker, wanted: u64) {
    let deadline = Instant::now() + Duration::from_secs(120);
    while count(broker, "q", "activeMsgNum") < wanted {
        assert!(Instant::now() < deadline, "{:?}", broker.admin("/api/v1/queues/q/schedules"));
    }
}

#[test]
fn misses_are_reported_and_a_restored_backup_repeats_nothing() {
    let place = tempfile::tempdir().unwrap();
    let old = start(&place.path().join("old"));
    settle(&old, &format!("{}ms", 110 * MINUTE_MS - shown_ms(&old) % MINUTE_MS + 1));
    assert!(old.admin("/api/v1/trace?queue=q").1.contains("schedule each"));
    assert_eq!(bodies(&old).len(), 60);
    let log = std::fs::read_to_string(place.path().join("old.log")).unwrap();
    assert!(log.contains("a schedule missed ticks"), "{log}");

    let backup = format!("backup --from http://{} --to file", old.admin_address());
    for line in [&backup, "restore --from file --data-dir new"] {
        let output =
            Command::new(env!("CARGO_BIN_EXE_cmq-broker")).args(line.split(' ')).current_dir(&place).output();
        assert!(output.as_ref().unwrap().status.success(), "{output:?}");
    }
    let new = start(&place.path().join("new"));
    settle(&new, "1m");
    assert_eq!(bodies(&new), [rfc3339(shown_ms(&new))]);
    let (page, labels) = (new.admin("/metrics").1, r#"{queue="q",schedule="each",tenant="default"}"#);
    for series in [
        format!("cmq_schedule_missed_ticks_total{labels} 50"),
        format!("cmq_schedule_last_tick_timestamp_seconds{labels} {}", shown_ms(&new) / 1_000),
        format!("cmq_schedule_last_miss_timestamp_seconds{labels} {}", shown_ms(&old) / 1_000),
        format!("cmq_schedules_last_miss_timestamp_seconds {}", shown_ms(&old) / 1_000),
    ] {
        assert!(page.lines().any(|line| line == series), "{series}");
    }
}

#[test]
fn a_manifest_without_a_deadline_gets_its_latest_tick_after_an_outage() {
    let place = tempfile::tempdir().unwrap();
    let broker = start_with(&place.path().join("data"), &MANIFEST.replace("* * * * *", "0 2 * * *"));
    assert!(!broker.admin("/api/v1/schedules").1.contains("startingDeadlineSeconds"));
    // An advance over so many ticks counts as an outage.
    let tick_ms = shown_ms(&broker).next_multiple_of(1_440 * MINUTE_MS) + (200 * 1_440 + 120) * MINUTE_MS;
    settle(&broker, &format!("{}ms", tick_ms + 90 * MINUTE_MS - shown_ms(&broker)));
    assert_eq!(bodies(&broker), [rfc3339(tick_ms)]);
}

#[test]
fn an_endpoint_that_never_responds_costs_no_tick() {
    let (place, silent) = (tempfile::tempdir().unwrap(), std::net::TcpListener::bind("127.0.0.1:0").unwrap());
    let broker = start(&place.path().join("data"));
    let endpoint = format!("http://{}/", silent.local_addr().unwrap());
    call(&broker, "Action=CreateTopic&topicName=t");
    call(
        &broker,
        &format!("Action=Subscribe&topicName=t&subscriptionName=s&protocol=http&endpoint={endpoint}"),
    );
    call(&broker, "Action=PublishMessage&topicName=t&msgBody=m");
    assert!(broker.order("/api/v1/clock?advance=90m").1.contains("still_due"));
    await_messages(&broker, 90);
}
