//! The pods of a broker change.

use serde_json::json;

use super::{
    annotate, broker, condition, get, messages, orders, orders_are_placed, pod, queue, ready, remember_pods,
    same_pod, set, shared, three,
};
use crate::cluster::api::admission::FROZEN;
use crate::cluster::api::kinds::named;
use crate::cluster::api::store::Deletion;
use crate::cluster::operator::IMAGE;
use crate::cluster::scenario::{Act, Scenario};
use crate::cluster::world::World;

const WITH_ORDERS: &[Act] = &[orders, orders_are_placed, remember_pods];

/// Brokers of one pod each.
const SINGLE: [&str; 3] = ["a", "b", "c"];

fn single(world: &World) {
    SINGLE.iter().for_each(|name| broker(world, name, json!({})));
}

/// Those whose last change was taken back.
fn stuck(world: &World) -> Vec<&'static str> {
    let is_stuck = |name: &&str| condition(world, "Broker", name, "Ready") == "True RolloutStuck";
    SINGLE.into_iter().filter(is_stuck).collect()
}

/// Pauses all but the first of them, or ends that.
fn pause_others(world: &World, paused: bool) {
    let value = json!(paused.then_some("true"));
    SINGLE[1..].iter().for_each(|name| annotate(world, "Broker", name, "cmq.dev/paused", value.clone()));
}

fn all_new(world: &World) {
    for name in ["bus-cmq-0", "bus-cmq-1", "bus-cmq-2"] {
        assert!(!same_pod(world, name), "{name} should be new");
    }
}

pub(super) const SCENARIOS: &[Scenario] = &[
    Scenario::new("create three pods", &[three], |world| {
        ready(world, "Broker", &["bus"]);
        assert_eq!(get(world, "StatefulSet", "bus-cmq")["status"]["readyReplicas"], 3);
        assert_eq!(world.brokers().contents().len(), 3, "all are members");
    }),
    Scenario::new(
        "change the template",
        &[|world| {
            set(world, "Queue", "orders", "/spec/broker/resources", json!({ "requests": { "cpu": "2" } }));
            set(world, "Queue", "orders", "/spec/broker/memory", json!("256Mi"));
            set(world, "Queue", "orders", "/spec/broker/service/type", json!("NodePort"));
        }],
        |world| {
            ready(world, "Queue", &["orders"]);
            ready(world, "Broker", &["orders"]);
            assert!(!same_pod(world, "orders-cmq-0"));
            assert_eq!(messages(world, "orders"), Some(7));
        },
    )
    .after(WITH_ORDERS),
    Scenario::new(
        "roll three pods",
        &[|world| set(world, "Broker", "bus", "/spec/image", json!("registry.test/cmq-broker:2"))],
        |world| {
            ready(world, "Broker", &["bus"]);
            all_new(world);
        },
    )
    .after(&[three, remember_pods]),
    Scenario::new(
        "a bad image and back",
        &[
            |world| set(world, "Broker", "bus", "/spec/image", json!("registry.test/cmq-broker:bad")),
            |world| {
                set(world, "Broker", "bus", "/spec/image", json!(IMAGE));
            },
        ],
        |world| {
            ready(world, "Broker", &["bus"]);
            assert!(
                same_pod(world, "bus-cmq-0") && same_pod(world, "bus-cmq-1"),
                "the roll stopped at the first pod"
            );
        },
    )
    .after(&[three, remember_pods]),
    Scenario::new(
        "a new Broker of three has a bad image",
        &[
            |world| broker(world, "bus", json!({ "replicas": 3, "image": "registry.test/cmq-broker:bad" })),
            |world| set(world, "Broker", "bus", "/spec/image", json!(IMAGE)),
        ],
        |world| ready(world, "Broker", &["bus"]),
    ),
    Scenario::new(
        "a bad image stays",
        &[|world| set(world, "Queue", "orders", "/spec/broker/image", json!("registry.test/cmq-broker:bad"))],
        |world| {
            assert_eq!(
                get(world, "Pod", "orders-cmq-0")["status"]["phase"],
                "Running",
                "the last good one serves"
            );
            assert_eq!(condition(world, "Broker", "orders", "Ready"), "True RolloutStuck");
            assert_eq!(condition(world, "Queue", "orders", "Ready"), "True RolloutStuck");
            assert_eq!(condition(world, "Broker", "orders", "Stalled"), "True RolloutStuck");
            assert_eq!(condition(world, "Broker", "orders", "AllReplicasReady"), "False RolloutStuck");
        },
    )
    .after(WITH_ORDERS),
    Scenario::new(
        "the last field of an optional object is removed",
        &[|world| {
            set(world, "Queue", "orders", "/spec/broker/allowedNamespaces/names", json!(null));
            set(world, "Queue", "orders", "/spec/broker/tls/client/secretRef", json!(null));
            set(world, "Queue", "orders", "/spec/broker/podTemplate/metadata/labels", json!(null));
        }],
        |world| {
            let spec = &get(world, "Broker", "orders")["spec"];
            assert_eq!(spec["allowedNamespaces"], json!({}), "access is withdrawn");
            assert_eq!(spec["tls"]["client"], json!({}));
            assert_eq!(spec["podTemplate"], json!({ "metadata": {} }));
            ready(world, "Queue", &["orders"]);
        },
    )
    .after(&[|world| {
        let broker = json!({
            "allowedNamespaces": { "names": ["team-b"] },
            "tls": { "client": { "secretRef": { "name": "own" } } },
            "podTemplate": { "metadata": { "labels": { "team": "a" } } },
        });
        queue(world, "orders", json!({ "broker": broker }));
    }]),
    Scenario::new("server-side apply gives up every field of a Queue's Broker", &[orders], |world| {
        ready(world, "Queue", &["orders"])
    })
    .after(&[orders, |world| {
        queue(world, "orders", json!({ "broker": get(world, "Queue", "orders")["spec"]["broker"] }))
    }]),
    Scenario::new(
        "restart on order to the queue",
        &[|world| annotate(world, "Queue", "orders", "cmq.dev/restart-at", json!("now"))],
        |world| {
            ready(world, "Queue", &["orders"]);
            assert!(!same_pod(world, "orders-cmq-0"));
        },
    )
    .after(WITH_ORDERS),
    Scenario::new(
        "a new queue has a bad image",
        &[|world| queue(world, "orders", json!({ "broker": { "image": "registry.test/cmq-broker:bad" } }))],
        |world| {
            let cause = condition(world, "Broker", "orders", "Ready");
            assert!(cause.starts_with("False") && cause != "False Starting", "{cause}");
            assert_eq!(condition(world, "Queue", "orders", "Ready"), cause);
        },
    ),
    Scenario::new(
        "settings go back with a bad image, which another change does not start again",
        &[
            |world| {
                set(world, "Queue", "orders", "/spec/broker/apiQueues", json!("Deny"));
                set(world, "Queue", "orders", "/spec/broker/image", json!("registry.test/cmq-broker:bad"));
            },
            |world| {
                let setting = world.brokers().setting("shop/orders-cmq-0", "CMQ_API_QUEUES");
                assert_eq!(setting, "allow", "as before the change");
                remember_pods(world);
                set(
                    world,
                    "Queue",
                    "orders",
                    "/spec/broker/resources",
                    json!({ "requests": { "cpu": "2" } }),
                );
            },
            |world| {
                assert!(same_pod(world, "orders-cmq-0"), "the image is still bad");
                set(world, "Queue", "orders", "/spec/broker/image", json!(IMAGE));
            },
        ],
        |world| {
            ready(world, "Broker", &["orders"]);
            assert!(!same_pod(world, "orders-cmq-0"));
            assert_eq!(messages(world, "orders"), Some(7));
        },
    )
    .after(&[orders, orders_are_placed]),
    Scenario::new(
        "a new version of the operator changes one Broker after the other",
        &[|world| world.upgrade("registry.test/cmq-broker:2")],
        |world| {
            ready(world, "Broker", &SINGLE);
            let mut begun = SINGLE.map(|name| {
                let pod = format!("{name}-cmq-0");
                assert!(!same_pod(world, &pod));
                let created = get(world, "Pod", &pod)["metadata"]["creationTimestamp"].clone();
                serde_json::from_value::<jiff::Timestamp>(created).unwrap()
            });
            begun.sort();
            for pair in begun.windows(2) {
                assert!(pair[1].duration_since(pair[0]).as_secs() >= 3, "the one before served: {begun:?}");
            }
        },
    )
    .after(&[single, remember_pods]),
    Scenario::new(
        "a StatefulSet that only looks like one in an upgrade holds up nobody",
        &[
            |world| {
                let mut forged = get(world, "StatefulSet", &format!("{}-cmq", SINGLE[0]));
                let metadata = forged["metadata"].take();
                forged["metadata"] = json!({
                    "name": "ghost-cmq", "namespace": metadata["namespace"], "ownerReferences": metadata["ownerReferences"],
                    "labels": { "app.kubernetes.io/managed-by": "cmq-operator", "app.kubernetes.io/instance": "ghost" },
                    "annotations": { "cmq.dev/upgrade": "true" },
                });
                forged["spec"]["replicas"] = json!(0);
                forged["spec"]["selector"]["matchLabels"] = json!({ "app": "ghost" });
                forged["spec"]["template"]["metadata"]["labels"] = json!({ "app": "ghost" });
                world.server.write(|store| crate::cluster::api::created(store, forged));
            },
            |world| world.upgrade("registry.test/cmq-broker:2"),
        ],
        |world| SINGLE.iter().for_each(|name| assert!(!same_pod(world, &format!("{name}-cmq-0")))),
    )
    .after(&[single, remember_pods]),
    Scenario::new(
        "a new version of the operator whose pods do not start is stopped by the first Broker",
        &[
            |world| {
                // The others come later, so that it is known who is the first.
                SINGLE[1..]
                    .iter()
                    .for_each(|name| annotate(world, "Broker", name, "cmq.dev/paused", json!("true")));
            },
            |world| world.upgrade("registry.test/cmq-broker:bad"),
            |world| {
                assert_eq!(condition(world, "Broker", SINGLE[0], "Ready"), "True RolloutStuck");
                SINGLE[1..]
                    .iter()
                    .for_each(|name| annotate(world, "Broker", name, "cmq.dev/paused", json!(null)));
            },
            |world| {
                for name in &SINGLE[1..] {
                    assert!(same_pod(world, &format!("{name}-cmq-0")));
                    assert_eq!(condition(world, "Broker", name, "Ready"), "True Serving");
                    assert_eq!(condition(world, "Broker", name, "Reconciling"), "True UpgradeWaits");
                }
                // The next one takes its turn, and is paused in it.
                set(world, "Broker", SINGLE[0], "/spec/stopped", json!(true));
            },
            |world| {
                let next = stuck(world);
                assert_eq!(next.len(), 1, "one that is stopped holds up nobody");
                annotate(world, "Broker", next[0], "cmq.dev/paused", json!("true"));
            },
            |world| {
                assert_eq!(stuck(world).len(), 1, "nor does one that is paused");
                SINGLE[1..]
                    .iter()
                    .for_each(|name| annotate(world, "Broker", name, "cmq.dev/paused", json!(null)));
                set(world, "Broker", SINGLE[0], "/spec/stopped", json!(false));
                world.upgrade("registry.test/cmq-broker:3");
            },
        ],
        |world| {
            ready(world, "Broker", &SINGLE);
            assert!(SINGLE.iter().all(|name| !same_pod(world, &format!("{name}-cmq-0"))));
        },
    )
    .after(&[single, remember_pods]),
    Scenario::new(
        "a change that was taken back is not tried again by an upgrade or a stop",
        &[
            |world| {
                let containers = json!([{ "name": "prepare", "image": "registry.test/tools:bad" }]);
                set(world, "Broker", SINGLE[0], "/spec/podTemplate", json!({ "spec": { "initContainers": containers } }));
            },
            |world| set(world, "Broker", SINGLE[0], "/spec/shards", json!(2)),
            remember_pods,
            |world| world.upgrade("registry.test/cmq-broker:2"),
            |world| {
                assert!(same_pod(world, "a-cmq-0") && !same_pod(world, "b-cmq-0") && !same_pod(world, "c-cmq-0"));
                set(world, "Broker", SINGLE[0], "/spec/stopped", json!(true));
            },
            |world| set(world, "Broker", SINGLE[0], "/spec/stopped", json!(false)),
        ],
        |world| {
            assert_eq!(condition(world, "Broker", SINGLE[0], "Ready"), "True RolloutStuck");
        },
    )
    .after(&[single]),
    Scenario::new(
        "a change whose pod is refused is not made by an upgrade or a stop",
        &[
            |world| set(world, "Broker", SINGLE[0], "/spec/placement", json!({ "priorityClassName": "missing" })),
            |world| set(world, "Broker", SINGLE[0], "/spec/shards", json!(2)),
            remember_pods,
            |world| world.upgrade("registry.test/cmq-broker:2"),
            |world| {
                assert!(same_pod(world, "a-cmq-0") && !same_pod(world, "b-cmq-0") && !same_pod(world, "c-cmq-0"));
                set(world, "Broker", SINGLE[0], "/spec/stopped", json!(true));
            },
            |world| set(world, "Broker", SINGLE[0], "/spec/stopped", json!(false)),
        ],
        |world| {
            assert_eq!(condition(world, "Broker", SINGLE[0], "Ready"), "True Refused");
        },
    )
    .after(&[single]),
    Scenario::new(
        "an init container that nobody could pull is not tried again by an upgrade",
        &[|world| world.upgrade("registry.test/cmq-broker:2")],
        |world| {
            assert_eq!(stuck(world), ["a"]);
            assert!(same_pod(world, "a-cmq-0") && !same_pod(world, "b-cmq-0") && !same_pod(world, "c-cmq-0"));
        },
    )
    .after(&[
        single,
        |world| {
            let containers = json!([{ "name": "prepare", "image": "registry.test/tools:bad" }]);
            set(world, "Broker", "a", "/spec/podTemplate/spec/initContainers", containers);
        },
        remember_pods,
        |world| set(world, "Broker", "a", "/spec/memory", json!("256Mi")),
    ]),
    Scenario::new(
        "an order to restart that was taken back is taken away",
        &[
            |world| set(world, "Broker", SINGLE[0], "/spec/placement", json!({ "priorityClassName": "missing" })),
            |world| annotate(world, "Broker", SINGLE[0], "cmq.dev/restart-at", json!("now")),
            remember_pods,
            |world| annotate(world, "Broker", SINGLE[0], "cmq.dev/restart-at", json!(null)),
            |world| world.upgrade("registry.test/cmq-broker:2"),
        ],
        |world| {
            assert!(same_pod(world, "a-cmq-0") && !same_pod(world, "b-cmq-0") && !same_pod(world, "c-cmq-0"));
        },
    )
    .after(&[single]),
    Scenario::new(
        "an upgrade that fails is tried again on order, and not for more shards",
        &[
            |world| world.upgrade("registry.test/cmq-broker:bad"),
            |world| pause_others(world, false),
            |world| SINGLE[..2].iter().for_each(|name| set(world, "Broker", name, "/spec/shards", json!(2))),
            |world| annotate(world, "Broker", SINGLE[0], "cmq.dev/restart-at", json!("now")),
            |world| {
                assert_eq!(stuck(world), ["a"]);
                assert!(same_pod(world, "b-cmq-0") && same_pod(world, "c-cmq-0"));
                set(world, "Broker", "c", "/spec/memory", json!("256Mi"));
            },
        ],
        |world| {
            assert_eq!(stuck(world), ["a", "c"], "a change of the pods waits for nobody");
        },
    )
    .after(&[single, remember_pods, |world| pause_others(world, true)]),
    Scenario::new(
        "a Broker whose StatefulSet is refused holds up no upgrade",
        &[|world| world.upgrade("registry.test/cmq-broker:2"), |world| pause_others(world, false)],
        |world| {
            assert_eq!(condition(world, "Broker", "a", "Stalled"), "True Refused");
            ready(world, "Broker", &SINGLE[1..]);
            assert!(same_pod(world, "a-cmq-0") && !same_pod(world, "b-cmq-0") && !same_pod(world, "c-cmq-0"));
        },
    )
    .after(&[single, remember_pods, |world| {
        let metadata = json!({ "name": FROZEN, "namespace": super::SHOP });
        let sign = json!({ "apiVersion": "v1", "kind": "ConfigMap", "metadata": metadata });
        world.server.write(|store| crate::cluster::api::created(store, sign));
        pause_others(world, true);
    }]),
    Scenario::new(
        "a StatefulSet without its Broker holds up no upgrade",
        &[
            |world| {
                assert_eq!(stuck(world), ["a"]);
                let how = Deletion { orphan: true, ..Deletion::default() };
                world.server.write(|store| store.delete(named("Broker"), super::SHOP, "a", &how)).unwrap();
            },
            |world| {
                world.upgrade("registry.test/cmq-broker:3");
                pause_others(world, false);
            },
        ],
        |world| {
            ready(world, "Broker", &SINGLE[1..]);
            assert!(!same_pod(world, "b-cmq-0") && !same_pod(world, "c-cmq-0"));
        },
    )
    .after(&[
        single,
        remember_pods,
        |world| pause_others(world, true),
        |world| world.upgrade("registry.test/cmq-broker:bad"),
    ]),
    Scenario::new(
        "a new Broker that the operator cannot reach",
        &[
            |world| {
                world.brokers().unreachable.insert("shop/bus-cmq-0".into());
                broker(world, "bus", json!({}));
            },
            |world| {
                assert_eq!(condition(world, "Broker", "bus", "Ready"), "False BrokerUnreachable");
                world.brokers().unreachable.clear();
            },
            // Nothing tells the operator; it asks again within some minutes.
            |_| {},
        ],
        |world| ready(world, "Broker", &["bus"]),
    ),
    Scenario::new(
        "restart on order",
        &[|world| annotate(world, "Broker", "bus", "cmq.dev/restart-at", json!("now"))],
        |world| {
            ready(world, "Broker", &["bus"]);
            all_new(world);
        },
    )
    .after(&[three, remember_pods]),
    Scenario::new(
        "stop and start",
        &[
            |world| set(world, "Queue", "orders", "/spec/broker/stopped", json!(true)),
            |world| {
                assert_eq!(pod(world, "orders-cmq-0"), "", "no pod runs");
                set(world, "Queue", "orders", "/spec/broker/stopped", json!(false));
            },
        ],
        |world| {
            ready(world, "Queue", &["orders"]);
            assert_eq!(messages(world, "orders"), Some(7));
        },
    )
    .after(&[orders, orders_are_placed]),
    Scenario::new(
        "pause, change, go on",
        &[
            |world| {
                annotate(world, "Broker", "bus", "cmq.dev/paused", json!("true"));
                set(world, "Broker", "bus", "/spec/image", json!("registry.test/cmq-broker:2"));
            },
            |world| {
                assert!(same_pod(world, "bus-cmq-0"), "nothing is written while it is paused");
                annotate(world, "Broker", "bus", "cmq.dev/paused", json!(null));
            },
        ],
        |world| {
            ready(world, "Broker", &["bus"]);
            assert!(!same_pod(world, "bus-cmq-0"));
        },
    )
    .after(&[shared, remember_pods]),
    Scenario::new(
        "a change that was taken back holds up no upgrade that comes with more shards",
        &[|world| annotate(world, "Broker", "a", "cmq.dev/paused", json!(null)), |world| pause_others(world, false)],
        |world| assert!(same_pod(world, "a-cmq-0") && !same_pod(world, "b-cmq-0") && !same_pod(world, "c-cmq-0")),
    )
    .after(&[
        single,
        |world| set(world, "Broker", "a", "/spec/placement", json!({ "priorityClassName": "missing" })),
        remember_pods,
        |world| SINGLE.iter().for_each(|name| annotate(world, "Broker", name, "cmq.dev/paused", json!("true"))),
        |world| set(world, "Broker", "a", "/spec/shards", json!(2)),
        |world| world.upgrade("registry.test/cmq-broker:2"),
    ]),
    Scenario::new(
        "an init container that nobody could pull stays refused after an upgrade",
        &[
            |world| set(world, "Broker", "a", "/spec/memory", json!("256Mi")),
            |world| world.upgrade("registry.test/cmq-broker:3"),
            |world| pause_others(world, false),
        ],
        |world| assert!(same_pod(world, "a-cmq-0") && !same_pod(world, "b-cmq-0") && !same_pod(world, "c-cmq-0")),
    )
    .after(&[
        single,
        |world| {
            let containers = json!([{ "name": "prepare", "image": "registry.test/tools:bad" }]);
            set(world, "Broker", "a", "/spec/podTemplate/spec/initContainers", containers);
        },
        |world| world.upgrade("registry.test/cmq-broker:2"),
        remember_pods,
        |world| pause_others(world, true),
    ]),
];
