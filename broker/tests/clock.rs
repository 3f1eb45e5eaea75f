//! Days of a queue in a moment, by a clock that is turned.

mod chains;
mod schedules;
mod trace;

use std::path::Path;
use std::time::{Duration, Instant};

use cmq_harness::blocking::Broker;
use cmq_harness::process::Program;
use serde_json::Value;

fn program(arguments: &[&str]) -> Program {
    Program::new(env!("CARGO_BIN_EXE_cmq-broker")).with(arguments)
}

fn manual(dir: &Path) -> Broker {
    Broker::start(&program(&["--clock", "manual", "--shards", "2"]), dir)
}

fn call(broker: &Broker, form: &str) -> Value {
    let answer = broker.call(form);
    assert_eq!(answer["code"], 0, "{form}: {answer}");
    answer
}

fn count(broker: &Broker, queue: &str, field: &str) -> u64 {
    call(broker, &format!("Action=GetQueueAttributes&queueName={queue}"))[field].as_u64().unwrap()
}

fn receives(broker: &Broker, queue: &str) -> bool {
    match broker.call(&format!("Action=ReceiveMessage&queueName={queue}&pollingWaitSeconds=0"))["code"]
        .as_u64()
    {
        Some(0) => true,
        Some(7000) => false,
        other => panic!("{other:?}"),
    }
}

fn shown_ms(broker: &Broker) -> u64 {
    let (status, answer) = broker.admin("/api/v1/clock");
    let answer: Value = serde_json::from_str(&answer).unwrap();
    assert_eq!((status, &answer["clock"]), (200, &Value::from("manual")), "{answer}");
    answer["nowMs"].as_u64().unwrap()
}

fn advance(broker: &Broker, by: &str) {
    let (status, answer) = broker.order(&format!("/api/v1/clock?advance={by}"));
    assert_eq!(status, 200, "{answer}");
}

#[test]
fn what_became_due_is_there_for_the_next_call() {
    let place = tempfile::tempdir().unwrap();
    let broker = manual(&place.path().join("data"));
    call(&broker, "Action=CreateQueue&queueName=dead");
    let policy = r#"{"policy":0,"deadLetterQueue":"dead","maxReceiveCount":3}"#;
    call(
        &broker,
        &format!("Action=CreateQueue&queueName=work&visibilityTimeout=43200&deadLetterPolicy={policy}"),
    );
    // By counts, which look at what is there: a receive would do by itself what is due.
    for number in 0..20 {
        call(&broker, &format!("Action=SendMessage&queueName=work&msgBody={number}&delaySeconds=3600"));
    }
    assert_eq!((count(&broker, "work", "activeMsgNum"), count(&broker, "work", "delayMsgNum")), (0, 20));
    advance(&broker, "59m59s999ms");
    assert_eq!(count(&broker, "work", "delayMsgNum"), 20);
    advance(&broker, "1ms");
    assert_eq!((count(&broker, "work", "activeMsgNum"), count(&broker, "work", "delayMsgNum")), (20, 0));

    for _ in 0..3 {
        for _ in 0..20 {
            assert!(receives(&broker, "work"));
        }
        assert!(!receives(&broker, "work"));
        advance(&broker, "12h");
        assert_eq!(count(&broker, "work", "activeMsgNum"), 20);
    }
    assert!(!receives(&broker, "work"));
    assert_eq!(count(&broker, "dead", "activeMsgNum"), 20);
    advance(&broker, "4d");
    assert_eq!(count(&broker, "dead", "activeMsgNum"), 0);
}

#[test]
fn time_stands_still_also_over_a_restart() {
    let place = tempfile::tempdir().unwrap();
    let dir = &place.path().join("data");
    let broker = manual(dir);
    call(&broker, "Action=CreateQueue&queueName=q&visibilityTimeout=1");
    call(&broker, "Action=SendMessage&queueName=q&msgBody=a");
    assert!(receives(&broker, "q"));
    advance(&broker, "400d");
    call(&broker, "Action=SendMessage&queueName=q&msgBody=b");
    assert!(receives(&broker, "q"));
    let before_ms = shown_ms(&broker);
    // Longer than the lease, by the time of day.
    std::thread::sleep(Duration::from_millis(1_200));
    assert!(!receives(&broker, "q"));
    // Killed: what the clock showed was on disk.
    drop(broker);
    let broker = manual(dir);
    assert_eq!(shown_ms(&broker), before_ms);
    assert!(!receives(&broker, "q"));
    // Who waits for a message waits by the time of day.
    let started = Instant::now();
    let answer = broker.call("Action=ReceiveMessage&queueName=q&pollingWaitSeconds=1");
    assert!(answer["code"] == 7000 && started.elapsed() >= Duration::from_secs(1), "{answer}");
    advance(&broker, "1s");
    assert!(receives(&broker, "q"));
}

#[test]
fn the_clocks_do_not_mix() {
    let place = tempfile::tempdir().unwrap();
    let (turned, real) = (&place.path().join("turned"), &place.path().join("real"));
    let refused = |dir: &Path, arguments: &[&str]| {
        let output = program(arguments).command(dir).output().unwrap();
        assert_eq!(output.status.code(), Some(1));
        String::from_utf8(output.stderr).unwrap()
    };
    drop(manual(turned));
    let said = refused(turned, &["--shards", "2"]);
    assert!(said.contains("start with --clock manual"), "{said}");
    let broker = Broker::start(&program(&[]), real);
    let (status, said) = broker.order("/api/v1/clock?advance=1h");
    assert!(status == 409 && said.contains("clock_not_manual") && said.contains("--clock manual"), "{said}");
    let (_, shown) = broker.admin("/api/v1/clock");
    assert!(shown.contains(r#""clock":"system""#), "{shown}");
    drop(broker);
    let said = refused(real, &["--clock", "manual"]);
    assert!(said.contains("start without --clock manual"), "{said}");
    let said = refused(&place.path().join("new"), &["--clock", "manual", "--join"]);
    assert!(said.contains("leave out --peers and --join"), "{said}");
}
