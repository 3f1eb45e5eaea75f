//! In which order pods change, and which revision they go back to.

use serde_json::json;

use super::{annotate, broker, condition, get, pod, ready, remember_pods, same_pod, set, text, three};
use crate::cluster::scenario::Scenario;
use crate::cluster::world::World;

fn new_image(world: &World) {
    set(world, "Broker", "bus", "/spec/image", json!("registry.test/cmq-broker:2"));
}

fn init_container(world: &World, image: &str) {
    let containers = json!([{ "name": "prepare", "image": image }]);
    set(world, "Broker", "bus", "/spec/podTemplate/spec/initContainers", containers);
}

fn the_last_pod_leads_most(world: &World) {
    world.brokers().leads = [("bus-cmq-1".into(), 1), ("bus-cmq-2".into(), 2)].into();
}

fn changed_in_order(world: &World, ordinals: [u8; 3]) {
    ready(world, "Broker", &["bus"]);
    let pods = ordinals.map(|ordinal| get(world, "Pod", &format!("bus-cmq-{ordinal}")));
    let created = pods.map(|pod| text(&pod["metadata"]["creationTimestamp"]));
    assert!(created.is_sorted_by(|one, next| one < next), "{ordinals:?} were created at {created:?}");
}

fn is_taken_back(world: &World) {
    assert_eq!(condition(world, "Broker", "bus", "Ready"), "True RolloutStuck");
    let status = &get(world, "StatefulSet", "bus-cmq")["status"];
    assert_eq!(
        (&status["updateRevision"], &status["readyReplicas"]),
        (&status["currentRevision"], &json!(3))
    );
}

pub(super) const SCENARIOS: &[Scenario] = &[
    Scenario::new("a roll takes the leader of most shards last", &[new_image], |world| {
        changed_in_order(world, [0, 1, 2]);
    })
    .after(&[three, the_last_pod_leads_most]),
    Scenario::new("a roll takes a broken pod first", &[new_image], |world| {
        changed_in_order(world, [1, 0, 2])
    })
    .after(&[three, the_last_pod_leads_most, |world| {
        let uid = pod(world, "bus-cmq-1");
        world.tell(|brokers| brokers.hang(&uid));
    }]),
    Scenario::new(
        "the image of an init container is corrected",
        &[
            |world| init_container(world, "registry.test/tools:bad"),
            |world| {
                assert_eq!(condition(world, "Broker", "bus", "Ready"), "True RolloutStuck");
                init_container(world, "registry.test/tools:1");
            },
        ],
        |world| ready(world, "Broker", &["bus"]),
    )
    .after(&[three]),
    Scenario::new(
        "the StatefulSet is made anew while the first pod tries a revision",
        &[
            |world| {
                set(world, "Broker", "bus", "/spec/storage/size", json!("20Gi"));
                set(world, "Broker", "bus", "/spec/replicas", json!(5));
            },
            |world| {
                let good = &get(world, "Pod", "bus-cmq-2")["metadata"]["labels"]["controller-revision-hash"];
                assert_eq!(get(world, "StatefulSet", "bus-cmq")["status"]["currentRevision"], *good);
                set(world, "Broker", "bus", "/spec/image", json!(crate::cluster::operator::IMAGE));
                // Whether the new claims grew or were replaced hangs on time.
                set(world, "Broker", "bus", "/spec/replicas", json!(3));
            },
        ],
        |world| ready(world, "Broker", &["bus"]),
    )
    .after(&[three, the_last_pod_leads_most, |world| {
        set(world, "Broker", "bus", "/spec/image", json!("registry.test/cmq-broker:mute"));
    }]),
    Scenario::new(
        "somebody removes every pod that tries a revision",
        &[|world| set(world, "Broker", "bus", "/spec/image", json!("registry.test/cmq-broker:mute-removed"))],
        |world| {
            is_taken_back(world);
            let status = get(world, "Broker", "bus")["status"].to_string();
            assert!(status.contains("3 pods were removed before they served"), "{status}");
        },
    )
    .after(&[three]),
    Scenario::new(
        "a readiness gate never opens",
        &[|world| set(world, "Broker", "bus", "/spec/image", json!("registry.test/cmq-broker:gated"))],
        is_taken_back,
    )
    .after(&[three]),
    Scenario::new(
        "a readiness gate opens after a slow start",
        &[|world| set(world, "Broker", "bus", "/spec/image", json!("registry.test/cmq-broker:slow"))],
        |world| ready(world, "Broker", &["bus"]),
    )
    .after(&[|world| broker(world, "bus", json!({}))]),
    Scenario::new(
        "somebody adds what breaks the pods to their template",
        &[|world| {
            let containers = json!([{ "name": "agent", "image": "registry.test/agent:bad" }]);
            set(world, "StatefulSet", "bus-cmq", "/spec/template/spec/initContainers", containers);
        }],
        is_taken_back,
    )
    .after(&[three]),
    Scenario::new(
        "a stopped Broker tries an upgrade when it starts",
        &[
            |world| world.upgrade("registry.test/cmq-broker:bad"),
            |world| set(world, "Broker", "bus", "/spec/stopped", json!(false)),
        ],
        is_taken_back,
    )
    .after(&[three, |world| set(world, "Broker", "bus", "/spec/stopped", json!(true))]),
    Scenario::new(
        "the order to restart is taken away",
        &[|world| annotate(world, "Broker", "bus", "cmq.dev/restart-at", json!(null))],
        |world| {
            ready(world, "Broker", &["bus"]);
            assert!(same_pod(world, "bus-cmq-0"));
        },
    )
    .after(&[
        three,
        |world| annotate(world, "Broker", "bus", "cmq.dev/restart-at", json!("now")),
        remember_pods,
    ]),
    Scenario::new(
        "a stopped Broker keeps its image when its volumes grow",
        &[
            |world| world.upgrade("registry.test/cmq-broker:bad"),
            |world| set(world, "Broker", "bus", "/spec/storage/size", json!("20Gi")),
            |world| set(world, "Broker", "bus", "/spec/stopped", json!(false)),
        ],
        is_taken_back,
    )
    .after(&[three, |world| set(world, "Broker", "bus", "/spec/stopped", json!(true))]),
];
