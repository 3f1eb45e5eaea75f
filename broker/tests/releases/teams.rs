//! The checks that the queues and the topic of `e2e/upgrade/teams.py` still know who created or declared them.

use std::path::Path;

use cmq_harness::blocking::Broker;
use cmq_harness::cmq::{self, Client};
use serde_json::{Value, json};

use crate::releases::fixture::{drain, get, post, start, wait_until};

const SECRET: &str = "a-long-random-text";
const NAMESPACE_UID: &str = "0b5e7c1a-5d3f-4c8e-9a21-7f6d4e3c2b10";
const OTHER_UID: &str = "ffffffff-5d3f-4c8e-9a21-7f6d4e3c2b10";
/// Each call of `can-i`, and the only one of the identities here that is granted it.
const GRANTEES: [(&str, &str); 4] = [
    ("right=send&queue=charges", "billing/web"),
    ("right=receive&queue=charges", "shop/worker"),
    ("right=receive&queue=refunds.fifo", "billing/web"),
    ("right=send&topic=charged", "shop/worker"),
];

/// Starts a broker with keys, because one without allows everything.
pub(crate) fn assert_creators_and_grants_apply(dir: &Path, flags: &[&str]) {
    let keys = dir.with_extension("keys");
    let entries = json!([
        {"id": "AKIDterraform", "secret": SECRET, "serviceAccount": "billing/terraform", "mayCreate": true},
        {"id": "AKIDweb", "secret": SECRET, "serviceAccount": "billing/web", "mayCreate": true},
        {"id": "AKIDbilling", "secret": SECRET, "namespaces": ["billing"], "mayCreate": true},
    ]);
    std::fs::write(&keys, entries.to_string()).unwrap();
    let broker = start(dir, &[flags, &["--access-keys", keys.to_str().unwrap()]].concat());
    for (call, grantee) in GRANTEES {
        for identity in ["billing/web", "shop/worker"] {
            let decision = get(&broker, &format!("/can-i?identity={identity}&{call}"));
            assert_eq!(decision["allowed"], identity == grantee, "{decision}");
        }
    }
    for (queue, account) in [("charges", Some("terraform")), ("refunds.fifo", None)] {
        let creator = get(&broker, &format!("/queues/{queue}"))["createdBy"].take();
        assert_eq!(creator, json!({"namespace": "billing", "serviceAccount": account}));
    }

    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
    // Anybody may repeat a setting, so each differs.
    for (key, seconds, code) in [
        ("AKIDterraform", "60", cmq::OK),
        ("AKIDbilling", "61", cmq::OK),
        ("AKIDweb", "62", cmq::ACCESS_DENIED),
    ] {
        let mut client = Client::new(broker.address()).with_key(key, SECRET);
        let change = client.call("SetQueueAttributes", "charges", [("visibilityTimeout", seconds)]);
        let reply = runtime.block_on(change).unwrap();
        assert_eq!(reply.code, code, "{key}: {}", reply.message);
    }
    post(&broker, "/topics/charged/messages", &json!({"body": {"text": "published"}}));
    wait_until("the copy joins the message", || get(&broker, "/queues/charges")["counts"]["ready"] == 2);
}

/// Each object gets its queue back, but not in a namespace that was created again. The release deleted only `pruned`.
pub(crate) fn assert_taken_back(broker: &Broker) {
    let response = post(broker, "/declare", &json!({"withdraw": [{"namespace": "shop", "name": "applied"}]}));
    assert_eq!(response["withdrawn"][0]["state"], "kept", "{response}");
    for name in ["pruned", "applied"] {
        let former = get(broker, &format!("/queues/{name}"))["formerDeclarer"].take();
        assert_eq!(former, json!({"namespaceUid": NAMESPACE_UID, "name": name}));
        assert_eq!(declare(broker, name, OTHER_UID)["problems"][0]["code"], "exists", "{name}");
        assert_eq!(declare(broker, name, NAMESPACE_UID)["changed"][0]["change"], "adopted", "{name}");
        assert_eq!(drain(broker, name), ["retained"]);
    }
}

fn declare(broker: &Broker, name: &str, namespace_uid: &str) -> Value {
    let queue = json!({"namespace": "shop", "name": name, "spec": {"brokerRef": {"name": "main"}}});
    post(broker, "/declare", &json!({"queues": [queue], "namespaceUids": {"shop": namespace_uid}}))
}
