//! The backup of each release, restored when every retention in it has long run out.

use std::collections::BTreeMap;

use cmq_engine::version::SERVED_SINCE;
use cmq_harness::blocking::Broker;

use crate::backup::aged::age;
use crate::releases::fixture::{Fixture, assert_delivers, drain, get, run, start};
use crate::releases::{engine_version, names, parked};

/// The broker of a new restore, once it has applied a command at its own time.
fn restore(fixture: &Fixture, release: u32, name: &str, flags: &[&str]) -> Broker {
    let (dir, backup) = (fixture.path(name), fixture.path("backup"));
    run(&dir, &[&["restore", "--from", backup.to_str().unwrap()], flags].concat()).unwrap();
    let broker =
        start(&dir, if release >= 3 { &["--clock=manual", names::FLAG] } else { &["--clock=manual"] });
    assert_eq!(broker.order("/api/v1/clock?advance=1ms").0, 200);
    assert_eq!(engine_version(&broker), release.max(SERVED_SINCE));
    broker
}

/// How many messages of each queue have expired, where any have.
fn expired(broker: &Broker) -> BTreeMap<String, u64> {
    let queues = get(broker, "/queues?limit=100")["queues"].take();
    let count = |name: &str| {
        let removals = get(broker, &format!("/queues/{name}"))["removals"].take();
        let removals = removals.as_array().unwrap().iter().filter(|removal| removal["cause"] == "expired");
        (name.to_owned(), removals.map(|removal| removal["messages"].as_u64().unwrap()).sum())
    };
    let names = queues.as_array().unwrap().iter().map(|queue| queue["name"].as_str().unwrap());
    names.map(count).filter(|(_, messages)| *messages > 0).collect()
}

#[test]
fn an_old_backup_of_each_release_keeps_its_messages_unless_told_otherwise() {
    for release in 1..=5 {
        let fixture = Fixture::unpack(&format!("0.{release}.0"));
        age(&fixture.path("backup"), 60);

        let dropped = restore(&fixture, release, "dropped", &["--drop-expired"]);
        assert!(drain(&dropped, "tagged").is_empty(), "{release}");
        assert_eq!(expired(&dropped)["tagged"], 2, "{release}");
        let problems = get(&dropped, "/problems")["problems"].take();
        assert!(problems.as_array().unwrap().iter().any(|problem| problem["kind"] == "lost"), "{release}");
        drop(dropped);

        let kept = restore(&fixture, release, "kept", &[]);
        for queue in ["tagged", "backlog"] {
            assert_delivers(&kept, queue, fixture.bodies(queue).map(str::to_owned).collect());
        }
        if release >= 3 {
            parked::assert_redrives_arrive(&kept);
        }
        assert_eq!(expired(&kept), BTreeMap::new(), "{release}");
    }
}
