//! A backup whose messages are past their retention.

use cmq_harness::blocking::Broker;

use super::*;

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

#[test]
fn an_old_backup_warns_of_expiry_or_gives_each_message_a_full_retention() {
    let place = tempfile::tempdir().unwrap();
    let file = place.path().join("backup");
    let old = manual(&place.path().join("old"));
    call(&old, "Action=CreateQueue&queueName=orders&msgRetentionSeconds=345600");
    call(&old, "Action=CreateQueue&queueName=audit&msgRetentionSeconds=1209600");
    for queue in ["orders", "audit"].repeat(20) {
        call(&old, &format!("Action=SendMessage&queueName={queue}&msgBody=m"));
    }
    let from = format!("http://{}", old.admin_address());
    assert!(tool(&["backup", "--from", &from, "--to", text(&file)]).status.success());
    aged::age(&file, 5);
    let restore = |name: &str, flags: &[&str]| {
        let dir = place.path().join(name);
        let output = tool(&[&["restore", "--from", text(&file), "--data-dir", text(&dir)], flags].concat());
        assert!(output.status.success(), "{output:?}");
        (manual(&dir), String::from_utf8(output.stderr).unwrap())
    };
    let advance =
        |broker: &Broker, by: &str| assert_eq!(broker.order(&format!("/api/v1/clock?advance={by}")).0, 200);

    let (plain, warning) = restore("plain", &[]);
    assert!(warning.contains("in: queue orders. ") && warning.contains("--keep-expired"), "{warning}");
    advance(&plain, "1ms");
    assert_eq!([held(&plain, "orders"), held(&plain, "audit")], [0, 20]);

    let (kept, warning) = restore("kept", &["--keep-expired"]);
    assert!(!warning.contains("warning"), "{warning}");
    advance(&kept, "3d23h59m");
    assert_eq!(held(&kept, "orders"), 20);
    advance(&kept, "1m");
    assert_eq!([held(&kept, "orders"), held(&kept, "audit")], [0, 20]);
}
