//! The program as it is started: what it refuses before it serves, and in which words.

use std::io::Write;
use std::net::TcpStream;
use std::os::unix::fs::MetadataExt;
use std::path::Path;
use std::process::{Command, Output};
use std::time::{Duration, Instant};

use cmq_harness::blocking::Broker;
use cmq_harness::process::Program;
use serde_json::{Value, json};

fn program(arguments: &[&str]) -> Program {
    Program::new(env!("CARGO_BIN_EXE_cmq-broker")).with(arguments)
}

/// What a start says that fails.
fn refused(dir: &Path, arguments: &[&str]) -> String {
    let output = program(arguments).command(dir).output().unwrap();
    let said = String::from_utf8(output.stderr).unwrap();
    assert_eq!(
        output.status.code(),
        Some(if said.starts_with("error: invalid value") { 2 } else { 1 }),
        "{said}"
    );
    said
}

/// What a tool says of a data directory.
fn tool(dir: &Path, arguments: &[&str]) -> Output {
    let mut command = Command::new(env!("CARGO_BIN_EXE_cmq-broker"));
    command.args(arguments).arg("--data-dir").arg(dir).output().unwrap()
}

/// How many queues the start-up line of the latest start tells.
fn queues_told(dir: &Path) -> u64 {
    let log = std::fs::read_to_string(dir.with_extension("log")).unwrap();
    let mut lines = log.lines().map(|line| serde_json::from_str::<Value>(line).unwrap());
    lines.find(|line| line["message"] == "cmq-broker serves").unwrap()["queues"].as_u64().unwrap()
}

fn cluster_id(broker: &Broker) -> String {
    let answer: Value = serde_json::from_str(&broker.admin("/api/v1/broker").1).unwrap();
    answer["clusterId"].as_str().unwrap_or_else(|| panic!("{answer}")).to_owned()
}

#[test]
fn only_the_named_cluster_is_served() {
    // By these words an operator knows a pod whose volume is lost.
    let asks = "--cluster-id asks for";
    let place = tempfile::tempdir().unwrap();
    let (dir, wanted) = (place.path().join("data"), "0123456789abcdef0123456789abcdef");
    // An empty volume is refused as often as it comes, and nothing is founded on it.
    for _ in 0..2 {
        let said = refused(&dir, &["--cluster-id", wanted]);
        assert!(
            said.contains("the volume is empty") && said.contains(asks) && said.contains(wanted),
            "{said}"
        );
        assert!(said.contains("leave --cluster-id out once to begin a new cluster"), "{said}");
    }
    assert!(!dir.exists(), "a restore needs an empty directory");
    let found = cluster_id(&Broker::start(&program(&[]), &dir));
    assert_ne!(found, "0".repeat(32));
    // Killed at once: the id is in the log and in no checkpoint yet.
    assert_eq!(cluster_id(&Broker::start(&program(&["--cluster-id", &found]), &dir)), found);
    assert_eq!(cluster_id(&Broker::start(&program(&[]), &dir)), found);
    let said = refused(&dir, &["--cluster-id", wanted]);
    assert!(said.contains(&format!("is of cluster {found}")) && said.contains(asks), "{said}");
    assert!(said.contains(wanted), "{said}");
    for wrong in ["", "12", &"0".repeat(32), &"g".repeat(32), &format!("+{}", "1".repeat(31))] {
        let said = refused(&dir, &["--cluster-id", wrong]);
        assert!(said.contains("32 hexadecimal digits"), "{wrong}: {said}");
    }
}

#[test]
fn a_broker_that_runs_alone_is_not_made_a_member_by_mistake() {
    let place = tempfile::tempdir().unwrap();
    let dir = place.path().join("data");
    let running = Broker::start(&program(&[]), &dir);
    let said = refused(&dir, &["--join"]);
    assert!(said.contains("another process uses the data directory"), "{said}");
    drop(running);
    drop(Broker::start(&program(&[]), &dir));
}

#[test]
fn a_volume_that_is_refused_stays_as_it_was() {
    let place = tempfile::tempdir().unwrap();
    let (dir, other) = (place.path().join("data"), "1".repeat(32));
    cluster_id(&Broker::start(&program(&[]), &dir));
    for flags in [&["--shards", "8"][..], &["--join"]] {
        let said = refused(&dir, &[flags, &["--cluster-id", &other]].concat());
        assert!(said.contains("mount the right volume"), "{said}");
        let broker = Broker::start(&program(&[]), &dir);
        let shown: Value = serde_json::from_str(&broker.admin("/api/v1/broker").1).unwrap();
        assert_eq!(shown["shards"], 1, "{flags:?}");
    }
    // Its catalogue has no member of the refused start.
    let joined = Broker::start(&program(&["--join"]), &dir);
    let file = std::fs::read_to_string(dir.join("member")).unwrap();
    let volume = file.lines().next().unwrap().strip_prefix("volume ").unwrap();
    let ask = || serde_json::from_str::<Value>(&joined.admin("/api/v1/members").1).unwrap();
    let (begun, mut members) = (Instant::now(), ask());
    // It may serve a moment before the catalogue has its member.
    while members["members"][0].is_null() && begun.elapsed() < Duration::from_secs(30) {
        std::thread::sleep(Duration::from_millis(10));
        members = ask();
    }
    assert_eq!(members["members"][0]["volume"], volume, "{members}");

    let (dir, manual) = (place.path().join("manual"), program(&["--clock", "manual"]));
    cluster_id(&Broker::start(&manual, &dir));
    assert!(refused(&dir, &["--join"]).contains("start with --clock manual"));
    drop(Broker::start(&manual, &dir));
}

#[test]
fn a_start_adds_no_shards_into_which_the_queues_do_not_fit() {
    let place = tempfile::tempdir().unwrap();
    let dir = place.path().join("data");
    let flags = |shards| ["--push-loopback-only", "--state-memory=64MiB", shards];
    let broker = Broker::start(&program(&flags("--shards=1")), &dir);
    for number in 0..100 {
        assert_eq!(broker.call(&format!("Action=CreateQueue&queueName=q{number}"))["code"], 0);
    }
    drop(broker);
    let said = refused(&dir, &flags("--shards=400"));
    assert!(said.contains("--shards is too high") && said.contains("--state-memory to 124MiB"), "{said}");
    let broker = Broker::start(&program(&flags("--shards=4")), &dir);
    let shown: Value = serde_json::from_str(&broker.admin("/api/v1/broker").1).unwrap();
    assert_eq!(shown["shards"], 4);
}

#[test]
fn no_slip_in_the_level_of_the_log_hides_why_a_start_fails() {
    let dir = tempfile::tempdir().unwrap();
    for level in ["", "warning", "error", "cmq_storage=debug"] {
        let mut command = program(&["--cluster-id", &"1".repeat(32)]).command(dir.path());
        let said = String::from_utf8(command.env("CMQ_LOG", level).output().unwrap().stderr).unwrap();
        assert!(said.contains("the volume is empty"), "{level}: {said}");
        assert!(level != "error" || said.lines().count() == 1, "{said}");
    }
}

#[test]
fn a_start_without_its_certificate_fails() {
    let place = tempfile::tempdir().unwrap();
    let tls = place.path().join("tls");
    for flag in ["--client-tls", "--admin-tls"] {
        let said = refused(&place.path().join("data"), &[flag, tls.to_str().unwrap()]);
        assert!(said.contains("No such file") && said.contains("expected: "), "{said}");
    }
    // Before anything is written.
    assert!(!place.path().join("data").exists());
}

#[test]
fn calls_create_no_queues_where_only_declared_ones_may_be() {
    let place = tempfile::tempdir().unwrap();
    let dir = place.path().join("data");
    let create = |broker: &Broker, name: &str| {
        let answer = broker.call(&format!("Action=CreateQueue&queueName={name}"));
        format!("{} {}", answer["code"], answer["message"].as_str().unwrap())
    };
    assert!(create(&Broker::start(&program(&[]), &dir), "old").starts_with("0 "));
    let broker = Broker::start(&program(&["--api-queues", "deny"]), &dir);
    let denied = create(&broker, "new");
    assert!(denied.starts_with("4000 (10110)") && denied.contains("--api-queues deny"), "{denied}");
    // What exists is told as ever.
    for name in ["old", "OLD"] {
        assert!(create(&broker, name).starts_with("4000 (4460)"), "{name}");
    }
}

#[test]
fn a_start_tells_the_queues_that_exist() {
    let place = tempfile::tempdir().unwrap();
    let dir = place.path().join("data");
    let broker = Broker::start(&program(&[]), &dir);
    assert_eq!(queues_told(&dir), 0);
    let created = broker.call("Action=CreateQueue&queueName=orders");
    assert_eq!(created["code"], 0, "{created}");
    drop(broker);
    drop(Broker::start(&program(&[]), &dir));
    assert_eq!(queues_told(&dir), 1);

    let shown = tool(&dir, &["inspect", "--output", "json"]).stdout;
    let shown: Value = serde_json::from_slice(&shown).unwrap();
    assert_eq!(shown["queues"][0]["attributes"]["visibilityTimeoutSeconds"], 30, "{shown}");
}

#[test]
fn inspect_shows_what_the_admin_api_shows() {
    let place = tempfile::tempdir().unwrap();
    let (dir, manifest) = (place.path().join("data"), place.path().join("queue.yaml"));
    let queue = "{apiVersion: cmq.dev/v1alpha1, kind: Queue, metadata: {name: orders}, spec: {broker: {}}}";
    std::fs::write(&manifest, queue).unwrap();
    let broker = Broker::start(&program(&["--manifests", manifest.to_str().unwrap()]), &dir);
    for action in ["SendMessage&msgBody=a", "SendMessage&msgBody=b", "ReceiveMessage"] {
        assert_eq!(broker.call(&format!("Action={action}&queueName=orders"))["code"], 0);
    }
    let ask = |path| serde_json::from_str::<Value>(&broker.admin(path).1).unwrap();
    let (queue, page) = (ask("/api/v1/queues/orders"), ask("/api/v1/queues/orders/messages?body=none"));
    let with_bodies = ask("/api/v1/queues/orders/messages?body=full");
    drop(broker);

    let inspect = |flags: &[&str]| -> Value {
        serde_json::from_slice(&tool(&dir, &[&["inspect", "--output", "json"], flags].concat()).stdout)
            .unwrap()
    };
    assert_eq!(queue["declaredBy"]["name"], "orders");
    assert_eq!(inspect(&[])["queues"][0]["declaredBy"], queue["declaredBy"]);
    assert_eq!(page["messages"][1]["state"], "ready");
    assert_eq!(inspect(&["--queue", "orders"])["messages"], page["messages"]);
    assert_eq!(with_bodies["messages"][1]["body"]["text"], "b");
    assert_eq!(inspect(&["--queue", "orders", "--bodies"])["messages"], with_bodies["messages"]);
}

#[test]
fn commands_do_their_work_though_nobody_reads_what_they_say() {
    let place = tempfile::tempdir().unwrap();
    let dir = place.path().join("data");
    cluster_id(&Broker::start(&program(&[]), &dir));
    std::fs::remove_file(dir.join("durable")).unwrap();
    for args in [&["repair", "--apply", "--accept-loss"][..], &["inspect"]] {
        let (_, unread) = std::io::pipe().unwrap();
        let mut command = Command::new(env!("CARGO_BIN_EXE_cmq-broker"));
        let output = command.args(args).arg("--data-dir").arg(&dir).stdout(unread).output().unwrap();
        assert!(output.status.success() && output.stderr.is_empty(), "{args:?}: {output:?}");
    }
}

#[test]
fn a_log_that_cannot_be_written_is_no_reason_to_panic() {
    let place = tempfile::tempdir().unwrap();
    let (_, unread) = std::io::pipe().unwrap();
    let mut command = program(&["--clock", "manual", "--join"]).command(place.path());
    // It is refused, and says so. A panic would end it with 101.
    assert_eq!(command.stderr(unread).status().unwrap().code(), Some(1));
}

#[test]
fn a_broker_waits_for_the_one_before_it_to_end() {
    let place = tempfile::tempdir().unwrap();
    let dir = place.path().join("data");
    let before = Broker::start(&program(&[]), &dir);
    let id = cluster_id(&before);
    let log = place.path().join("link.log");
    std::os::unix::fs::symlink(&dir, log.with_extension("")).unwrap();
    std::thread::scope(|scope| {
        let next = scope.spawn(|| cluster_id(&Broker::start(&program(&[]), &log.with_extension(""))));
        while !next.is_finished()
            && !std::fs::read_to_string(&log).is_ok_and(|log| log.contains("waits for it to end"))
        {
            std::thread::sleep(Duration::from_millis(10));
        }
        // A pod that is deleted by force still has its pause of 5 s, and then it stops.
        std::thread::sleep(Duration::from_secs(6));
        drop(before);
        assert_eq!(next.join().unwrap(), id);
    });
}

#[test]
fn a_broker_keeps_its_directory_to_itself_and_ends_without_it() {
    for taken in ["data/lock", "link"] {
        let place = tempfile::tempdir().unwrap();
        let (dir, link) = (place.path().join("data"), place.path().join("link"));
        std::fs::create_dir(&dir).unwrap();
        std::os::unix::fs::symlink(&dir, &link).unwrap();
        let mut broker = Broker::start(&program(&[]), &link);
        // A stop in order would wait for it for 20 s.
        let mut stalled = TcpStream::connect(broker.address()).unwrap();
        stalled.write_all(b"POST / HTTP/1.1\r\nHost: localhost\r\nContent-Length: 9\r\n\r\nAction").unwrap();
        assert_eq!(broker.call("Action=ListQueue")["code"], 0);
        assert_eq!(
            std::fs::metadata(dir.join("db")).unwrap().mode() & 0o007,
            0,
            "other users read no messages"
        );
        std::fs::remove_file(place.path().join(taken)).unwrap();
        let begun = Instant::now();
        while broker.ended().is_none() {
            assert!(begun.elapsed() < Duration::from_secs(19), "{taken}");
            std::thread::sleep(Duration::from_millis(10));
        }
        // A panic would end it with 101.
        assert_eq!(broker.ended().unwrap().code(), Some(1), "{taken}");
        let log = std::fs::read_to_string(link.with_extension("log")).unwrap();
        assert!(log.contains("was deleted or replaced"), "{taken}: {log}");
    }
}

#[test]
fn data_that_cannot_be_looked_at_is_not_taken_for_lost() {
    let place = tempfile::tempdir().unwrap();
    let dir = place.path().join("data");
    cluster_id(&Broker::start(&program(&[]), &dir));
    // Root may look everywhere, but cannot follow a link to itself either.
    std::fs::rename(dir.join("db"), place.path().join("db")).unwrap();
    std::os::unix::fs::symlink("db", dir.join("db")).unwrap();
    for said in [refused(&dir, &[]), String::from_utf8(tool(&dir, &["repair"]).stderr).unwrap()] {
        assert!(said.contains("look for the tables"), "{said}");
    }
}

#[test]
fn damage_is_told_with_what_helps() {
    let place = tempfile::tempdir().unwrap();
    let dir = &place.path().join("data");
    cluster_id(&Broker::start(&program(&[]), dir));
    std::fs::remove_file(dir.join("durable")).unwrap();
    let repair = format!("cmq-broker repair --data-dir {}", dir.display());
    let said = refused(dir, &[]);
    assert!(said.contains(&repair), "{said}");

    // The lists of tables: no repair finds them again, so `repair` must not send its user to `repair`.
    for tree in std::fs::read_dir(dir.join("db/trees/keyspaces")).unwrap() {
        for file in std::fs::read_dir(tree.unwrap().path()).unwrap().map(Result::unwrap) {
            if file.file_name().to_str().unwrap().starts_with('v') {
                std::fs::remove_file(file.path()).unwrap();
            }
        }
    }
    let said = String::from_utf8(tool(dir, &["repair"]).stderr).unwrap();
    assert!(said.contains("restore a backup") && !said.contains("cmq-broker repair"), "{said}");
}

#[test]
fn the_version_file_of_the_tables_is_no_reason_for_a_backup() {
    let place = tempfile::tempdir().unwrap();
    let dir = &place.path().join("data");
    let id = cluster_id(&Broker::start(&program(&[]), dir));
    let file = dir.join("db/trees/version");
    let whole = std::fs::read(&file).unwrap();
    for junk in [None, Some("junk")] {
        junk.map_or_else(|| std::fs::remove_file(&file), |junk| std::fs::write(&file, junk)).unwrap();
        for said in [refused(dir, &[]), String::from_utf8(tool(dir, &["repair"]).stderr).unwrap()] {
            assert!(said.contains("copy it from a new one") && !said.contains("backup"), "{said}");
        }
    }
    std::fs::write(&file, whole).unwrap();
    assert_eq!(cluster_id(&Broker::start(&program(&[]), dir)), id);
}

#[test]
fn only_a_broker_that_runs_alone_takes_manifests() {
    let place = tempfile::tempdir().unwrap();
    let said = refused(place.path(), &["--manifests", "missing.yaml", "--join"]);
    assert!(said.contains("--manifests is for a broker that runs alone"), "{said}");
}

#[test]
fn a_queue_of_files_can_be_adopted_once_the_broker_reads_none() {
    let place = tempfile::tempdir().unwrap();
    let (dir, manifest) = (place.path().join("data"), place.path().join("queue.yaml"));
    let queue = "{apiVersion: cmq.dev/v1alpha1, kind: Queue, metadata: {name: orders}, spec: {broker: {}}}";
    std::fs::write(&manifest, queue).unwrap();
    let declare = |broker: &Broker, adopt: bool, word: &str| {
        let queue =
            json!({ "namespace": "shop", "name": "orders", "adopt": adopt, "spec": { "broker": {} } });
        let (_, answer) = broker.post("/api/v1/declare", &json!({ "queues": [queue] }).to_string());
        assert!(answer.contains(&format!("{word:?}")), "{answer}");
    };
    let broker = Broker::start(&program(&["--manifests", manifest.to_str().unwrap()]), &dir);
    assert_eq!(broker.call("Action=SendMessage&queueName=orders&msgBody=a")["code"], 0);
    declare(&broker, true, "name_taken");
    drop(broker);

    let broker = Broker::start(&program(&[]), &dir);
    declare(&broker, false, "exists");
    declare(&broker, true, "adopted");
    assert_eq!(broker.call("Action=ReceiveMessage&queueName=orders")["msgBody"], "a");
}
