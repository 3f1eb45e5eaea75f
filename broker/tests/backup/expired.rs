//! A backup whose messages are past their retention.

use cmq_harness::blocking::Broker;

use super::*;
use crate::releases::fixture::wait_until;

fn manual(dir: &Path) -> Broker {
    Broker::start(&Program::new(BROKER).with(&["--clock", "manual", "--shards", "2"]), dir)
}

fn call(broker: &Broker, form: &str) -> Value {
    let answer = broker.call(form);
    assert_eq!(answer["code"], 0, "{form}: {answer}");
    answer
}

fn held(broker: &Broker, queue: &str) -> Value {
    call(broker, &format!("Action=GetQueueAttributes&queueName={queue}"))["activeMsgNum"].take()
}

fn get(broker: &Broker, path: &str) -> Value {
    serde_json::from_str(&broker.admin(&format!("/api/v1/{path}")).1).unwrap()
}

fn advance(broker: &Broker, by: &str) {
    assert_eq!(broker.order(&format!("/api/v1/clock?advance={by}")).0, 200);
}

/// A broker with 20 messages in each of two queues, which keep them for 4 and for 14 days.
fn filled(place: &Path) -> Broker {
    let broker = manual(&place.join("old"));
    call(&broker, "Action=CreateQueue&queueName=orders&msgRetentionSeconds=345600");
    call(&broker, "Action=CreateQueue&queueName=audit&msgRetentionSeconds=1209600");
    for queue in ["orders", "audit"].repeat(20) {
        call(&broker, &format!("Action=SendMessage&queueName={queue}&msgBody=m"));
    }
    broker
}

/// Makes a backup that is five days old.
/// Makes a backup that is five days old.
fn back_up(broker: &Broker, place: &Path) {
    back_up_now(broker, place);
    aged::age(&place.join("backup"), 5);
}

/// Returns what the command has said.
fn back_up_now(broker: &Broker, place: &Path) -> String {
    let (from, file) = (format!("http://{}", broker.admin_address()), place.join("backup"));
    let output = tool(&["backup", "--from", &from, "--to", text(&file)]);
    assert!(output.status.success());
    String::from_utf8([output.stdout, output.stderr].concat()).unwrap()
}

/// The restored broker, and the warnings of the restore.
fn restore(place: &Path, name: &str, flags: &[&str]) -> (Broker, String) {
    let (file, dir) = (place.join("backup"), place.join(name));
    let output = tool(&[&["restore", "--from", text(&file), "--data-dir", text(&dir)], flags].concat());
    assert!(output.status.success(), "{output:?}");
    (manual(&dir), String::from_utf8(output.stderr).unwrap())
}

#[test]
fn each_message_gets_a_full_retention_unless_told_otherwise() {
    let place = tempfile::tempdir().unwrap();
    back_up(&filled(place.path()), place.path());
    for (name, flags) in [("default", &[][..]), ("as-before", &["--keep-expired"])] {
        let (kept, warning) = restore(place.path(), name, flags);
        assert!(!warning.contains("warning"), "{warning}");
        advance(&kept, "3d23h59m");
        assert_eq!(held(&kept, "orders"), 20);
        advance(&kept, "1m");
        assert_eq!([held(&kept, "orders"), held(&kept, "audit")], [0, 20]);
    }

    let (dropped, warning) = restore(place.path(), "dropped", &["--drop-expired"]);
    assert!(
        warning.contains("in: queue orders. ") && warning.contains("without --drop-expired"),
        "{warning}"
    );
    advance(&dropped, "1ms");
    assert_eq!([held(&dropped, "orders"), held(&dropped, "audit")], [0, 20]);

    let both = tool(&["restore", "--from=missing", "--drop-expired", "--keep-expired"]);
    assert!(String::from_utf8(both.stderr).unwrap().contains("cannot be used with"));
}

#[test]
fn the_trash_gets_its_full_time() {
    let place = tempfile::tempdir().unwrap();
    let old = filled(place.path());
    assert_eq!(old.order("/api/v1/queues/orders/purge").0, 200);
    back_up(&old, place.path());
    let (new, _) = restore(place.path(), "new", &[]);
    let entry = |broker| get(broker, "trash")["entries"][0].take();
    let time_left =
        |broker| entry(broker)["untilMs"].as_u64().unwrap() - get(broker, "clock")["nowMs"].as_u64().unwrap();
    assert_eq!(time_left(&new), time_left(&old));
    advance(&new, "23h");
    assert_eq!(new.post(&format!("/api/v1/trash/{}/undo", entry(&new)["id"]), "{}").0, 200);
    wait_until("the messages are back", || held(&new, "orders") == 20);
}

#[test]
fn what_had_expired_stays_in_the_trash() {
    let place = tempfile::tempdir().unwrap();
    let old = filled(place.path());
    advance(&old, "4d");
    let report = back_up_now(&old, place.path());
    assert!(report.contains("20 stored messages, and 20 more in the trash"), "{report}");
    let (new, _) = restore(place.path(), "new", &[]);
    assert_eq!([held(&new, "orders"), held(&new, "audit")], [0, 20]);
    let places = get(&new, "places?queue=orders")["places"].take();
    assert!(places[0]["kind"] == "expired" && places[0]["messages"] == 20, "{places}");
}
