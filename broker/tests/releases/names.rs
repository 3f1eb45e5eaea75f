//! The check that each namespace of `e2e/upgrade/names.py` still has its own `jobs` and `alerts`.

use std::path::Path;

use cmq_harness::blocking::Broker;
use cmq_harness::cmq::{self, Client};
use serde_json::json;

use crate::releases::fixture::{get, post, start, wait_until};

pub(crate) const FLAG: &str = "--naming=per-namespace";
const NAMESPACES: [&str; 2] = ["prod", "staging"];
const SECRET: &str = "a-long-random-text";

/// Starts a broker with a key for each namespace, because only those callers have short names.
pub(crate) fn assert_short_names_apply(dir: &Path) {
    let keys = dir.with_extension("keys");
    let lines = NAMESPACES.map(|it| format!("- {{ id: AKID{it}, secret: {SECRET}, namespaces: [{it}] }}\n"));
    std::fs::write(&keys, lines.concat()).unwrap();
    let broker = start(dir, &["--clock=manual", FLAG, "--access-keys", keys.to_str().unwrap()]);
    for namespace in NAMESPACES {
        assert_eq!(receive_job(&broker, namespace), format!("job of {namespace}"));
        let alert = format!("alert of {namespace}");
        post(&broker, &format!("/topics/{namespace}__alerts/messages"), &json!({"body": {"text": alert}}));
        let ready = || get(&broker, &format!("/queues/{namespace}__jobs"))["counts"]["ready"].take();
        wait_until("the alert arrives", || ready() == 1);
        assert_eq!(receive_job(&broker, namespace), alert);
    }
}

fn receive_job(broker: &Broker, namespace: &str) -> String {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
    let mut client = Client::new(broker.address()).with_key(&format!("AKID{namespace}"), SECRET);
    let reply =
        runtime.block_on(client.call("ReceiveMessage", "jobs", [("pollingWaitSeconds", "0")])).unwrap();
    assert_eq!(reply.code, cmq::OK, "{}", reply.message);
    reply.one.msg_body
}
