//! Two teams on one Broker: names, revocation, self-service, the issuer, and the binding of a Topic.

use serde_json::{Value, json};

use super::access::{OLD_IMAGE, file, with_tokens};
use super::{
    SHOP, annotate, apply, apply_in, broker, condition, decoded, delete, get, messages, queue, ready,
    remember_pods, same_pod, says, set, text,
};
use crate::cluster::api::issuer::ISSUER;
use crate::cluster::api::kinds::named;
use crate::cluster::api::store::Deletion;
use crate::cluster::scenario::{Act, Scenario};
use crate::cluster::world::World;

pub(super) mod revocation;

/// The namespace of the other team.
const BANK: &str = "bank";
const ROLE: &str = "bus-cmq-self-service";
const NAMED: [(&str, &str); 2] = [("Queue", "jobs"), ("Topic", "events")];
const BANK_IS_FIRST: &[Act] = &[shared, |world| base(world, BANK)];
const SHOP_ALONE: &[Act] = &[shared, |world| base(world, SHOP)];

pub(super) const SCENARIOS: &[Scenario] = &[
    Scenario::new("teams: a name that becomes free is taken only on request", FREED_NAME, is_ready)
        .after(BANK_IS_FIRST),
    Scenario::new("teams: each namespace gets its own names, and old ones stay", OWN_NAMES, |world| {
        assert_eq!([messages(world, "jobs"), messages(world, "shop__jobs")], [Some(0), None]);
    })
    .after(BANK_IS_FIRST),
    Scenario::new("teams: nothing gets a shared name from an old image", OLD_PODS, has_qualified_names)
        .after(&[|world| broker(world, "bus", json!({ "image": OLD_IMAGE })), name_per_namespace]),
    Scenario::new("teams: only grants change below engine version 5", OLD_ENGINE, |world| {
        is_ready(world);
        assert!(world.brokers().contents()[0].1["jobs"].attributes.settings.paused);
    })
    .after(&[shared, |world| base(world, SHOP), |world| world.brokers().engine.version = 4]),
    Scenario::new(
        "teams: a deleted namespace is withdrawn below engine version 5",
        &[delete_bank],
        |world| {
            assert!(world.server.read().get(named("Namespace"), "", BANK).is_none());
            assert_eq!(messages(world, "jobs"), None);
            let brokers = world.brokers();
            assert!(
                brokers.topics["bus"].topics.is_empty() && brokers.topics["bus"].subscriptions.is_empty()
            );
        },
    )
    .after(BANK_ON_OLD_ENGINE),
    Scenario::new(
        "teams: a new Broker starts with qualified names",
        &[|world| {
            shared(world);
            name_per_namespace(world);
            base(world, SHOP);
        }],
        has_qualified_names,
    ),
    Scenario::new("teams: grants end on a Queue and a Topic whose deletion waits", DRAINING, |world| {
        assert_eq!(grants(world), [false; 2]);
        assert_eq!(condition(world, "Queue", "jobs", "DeletionBlocked"), "True NotEmpty");
        assert_eq!(condition(world, "Topic", "events", "DeletionBlocked"), "True InUse");
        assert!(world.brokers().contents()[0].1["jobs"].attributes.closed);
    })
    .after(SHOP_ALONE),
    Scenario::new(
        "teams: grants end on a Broker whose deletion waits",
        &[|world| delete(world, "Broker", "bus"), |world| revoke(world, SHOP)],
        |world| {
            assert_eq!(grants(world), [false; 2]);
            assert_eq!(condition(world, "Queue", "jobs", "Ready"), "True BrokerDeleting");
        },
    )
    .after(SHOP_ALONE),
    Scenario::new(
        "teams: grants end in a namespace that is no longer served",
        &[shut_out, |world| revoke(world, BANK)],
        |world| {
            assert_eq!(grants(world), [false; 2]);
            assert_eq!(of_bank(world, "Queue", "jobs")["conditions"][0]["reason"], "NamespaceNotAllowed");
        },
    )
    .after(BANK_IS_FIRST),
    Scenario::new("teams: self-service follows who is let in", SELF_SERVICE, |world| {
        assert!(get(world, "Role", ROLE).is_null() && get(world, "RoleBinding", ROLE).is_null());
        assert_eq!(token_policy(world)["selfService"], false);
    })
    .after(BANK_IS_FIRST),
    Scenario::new("teams: metrics are guarded until the pods of self-service are gone", FORWARDS, |world| {
        assert!(!same_pod(world, "bus-cmq-0"));
        assert!(!guards_metrics(world));
        ready(world, "Broker", &["bus"]);
    })
    .after(SHOP_ALONE),
    Scenario::new("teams: self-service follows the labels of a namespace", SELECTED, |world| {
        assert_eq!(subjects(world), [""; 0]);
    })
    .after(BANK_IS_FIRST),
    Scenario::new("teams: the issuer is renamed, and gets an ES512 key", NEW_ISSUER, |world| {
        assert_eq!(condition(world, "Broker", "bus", "Ready"), "True IssuerUnavailable");
        says(world, "Broker", "bus", "cannot verify tokens of the issuer's key first");
        let issuer = file(world, "issuer.yaml");
        assert!(issuer.contains("renamed.test") && issuer.contains("P-256"), "{issuer}");
        assert_eq!(token_policy(world)["formerIssuers"][0]["issuer"], "https://cluster.test");
    })
    .after(&[with_tokens]),
    Scenario::new("teams: the binding of a Topic follows its spec and its Broker", TOPIC_BINDING, |world| {
        ready(world, "Topic", &["events"]);
        assert_eq!(get(world, "Topic", "events")["status"]["binding"]["name"], "events-cmq-topic");
        assert_eq!(entry(world, "jobs", "type"), "sqs");
    })
    .after(&[|world| broker(world, "bus", json!({}))]),
];

const FREED_NAME: &[Act] = &[
    |world| base(world, SHOP),
    |world| {
        for (kind, name) in NAMED {
            world.server.write(|store| store.delete(named(kind), BANK, name, &Deletion::default())).unwrap();
        }
    },
    // A change of the common base is no request.
    |world| declare(world, SHOP, &json!([])),
    |world| {
        assert!(messages(world, "jobs").is_none() && world.brokers().topics["bus"].topics.is_empty());
        for (kind, name) in NAMED {
            says(world, kind, name, "another namespace had the name");
            assert!(get(world, "Secret", name).is_null());
            annotate(world, kind, name, "cmq.dev/adopt", json!("true"));
        }
    },
];

const OWN_NAMES: &[Act] = &[
    |world| {
        base(world, SHOP);
        subscribe(world);
    },
    name_per_namespace,
    |world| {
        has_qualified_names(world);
        ready(world, "Subscription", &["all"]);
        assert_eq!(of_bank(world, "Queue", "jobs")["queueName"], "jobs");
        assert_eq!(of_bank(world, "Topic", "events")["arn"], "arn:events");
        delete(world, "Subscription", "all");
    },
    |world| delete(world, "Queue", "jobs"),
];

const OLD_PODS: &[Act] = &[
    |world| declare(world, SHOP, &json!([])),
    |world| {
        assert_eq!(condition(world, "Broker", "bus", "Ready"), "False PolicyNotEnforced");
        NAMED.iter().for_each(|(kind, name)| says(world, kind, name, "run with spec.naming"));
        set(world, "Broker", "bus", "/spec/image", Value::Null);
    },
];

const OLD_ENGINE: &[Act] = &[
    |world| {
        revoke(world, SHOP);
        set(world, "Queue", "jobs", "/spec/paused", json!(true));
    },
    |world| {
        assert_eq!(grants(world), [false; 2]);
        assert!(!world.brokers().contents()[0].1["jobs"].attributes.settings.paused);
        for (kind, name) in NAMED.into_iter().chain([("Broker", "bus")]) {
            assert_eq!(condition(world, kind, name, "Reconciling"), "True EngineWaits");
        }
        world.brokers().engine.version = 5;
    },
];

const BANK_ON_OLD_ENGINE: &[Act] = &[
    shared,
    |world| base(world, BANK),
    |world| {
        let spec = json!({ "topicRef": { "name": "events" }, "queueRef": { "name": "jobs" } });
        apply_in(world, BANK, "Subscription", "all", spec);
    },
    |world| {
        assert_eq!(grants(world), [true; 2]);
        assert_eq!(world.brokers().topics["bus"].subscriptions.len(), 1);
        world.brokers().engine.version = 4;
    },
    |world| assert_eq!(condition(world, "Broker", "bus", "Reconciling"), "True EngineWaits"),
];

const DRAINING: &[Act] = &[
    |world| {
        subscribe(world);
        world.brokers().put_messages("jobs", 7);
    },
    |world| NAMED.iter().for_each(|(kind, name)| delete(world, kind, name)),
    |world| revoke(world, SHOP),
];

const SELF_SERVICE: &[Act] = &[
    |world| {
        queue(world, "mails", json!({ "brokerRef": { "name": "bus" } }));
        set(world, "Broker", "bus", "/spec/selfService", json!(true));
        world.brokers().has_stale_token_policy = true;
    },
    |world| {
        assert!(get(world, "Role", ROLE).is_null());
        assert_eq!(condition(world, "Broker", "bus", "Reconciling"), "True Changing");
        world.brokers().has_stale_token_policy = false;
    },
    |world| {
        assert_eq!(subjects(world), ["bank/cmq-console", "shop/cmq-console"]);
        assert_eq!(get(world, "Role", ROLE)["rules"][1]["resourceNames"][0], "bus-cmq-0");
        assert_eq!(token_policy(world)["selfService"], true);
        set(world, "Broker", "bus", "/spec/access/deny", json!(["shop/*", "bank/web"]));
    },
    |world| {
        assert_eq!(subjects(world), ["bank/cmq-console"]);
        shut_out(world);
    },
    |world| {
        assert_eq!(subjects(world), [""; 0]);
        // This waits for consent, which must not keep self-service on.
        set(world, "Broker", "bus", "/spec/access/deny", Value::Null);
        set(world, "Broker", "bus", "/spec/selfService", Value::Null);
    },
];

const FORWARDS: &[Act] = &[
    |world| switch_without_rollout(world, true),
    |world| {
        assert!(get(world, "Role", ROLE).is_null());
        set(world, "Broker", "bus", "/spec/memory", Value::Null);
    },
    |world| {
        assert_eq!(subjects(world), ["shop/cmq-console"]);
        remember_pods(world);
        switch_without_rollout(world, false);
    },
    // The guard does not depend on what the Secret said before.
    |world| delete(world, "Secret", "bus-cmq-access"),
    |world| {
        assert!(same_pod(world, "bus-cmq-0") && get(world, "Role", ROLE).is_null());
        assert_eq!(token_policy(world)["selfService"], false);
        assert!(guards_metrics(world));
        set(world, "Broker", "bus", "/spec/memory", Value::Null);
    },
];

const SELECTED: &[Act] = &[
    |world| {
        label_bank(world, "yes");
        let allowed = json!({ "selector": { "matchLabels": { "queues": "yes" } } });
        set(world, "Broker", "bus", "/spec/allowedNamespaces", allowed);
        set(world, "Broker", "bus", "/spec/selfService", json!(true));
    },
    |world| {
        assert_eq!(subjects(world), ["bank/cmq-console"]);
        label_bank(world, "no");
    },
];

const NEW_ISSUER: &[Act] = &[
    |world| set(world, "ConfigMap", ISSUER, "/data/name", json!("https://renamed.test")),
    |world| set(world, "ConfigMap", ISSUER, "/data/curve", json!("P-521")),
];

const TOPIC_BINDING: &[Act] = &[
    |world| declare(world, SHOP, &json!([])),
    |world| {
        is_ready(world);
        assert_eq!(get(world, "Secret", "events")["type"], "servicebinding.io/sns");
        // Blocking would need a right on topics/finalizers, which the roles lack.
        let owner = &get(world, "Secret", "events")["metadata"]["ownerReferences"][0];
        assert!(owner["kind"] == "Topic" && owner["blockOwnerDeletion"] != true, "{owner}");
        super::keys::has_key(world, SHOP, "events", 0);
        set(world, "Broker", "bus", "/spec/tls/client", json!({}));
    },
    |world| {
        assert_eq!(entry(world, "events", "AWS_ENDPOINT_URL_SNS"), "https://bus-cmq.shop.svc:9324");
        assert!(entry(world, "events", "ca.crt").contains("CERTIFICATE"));
        set(world, "Topic", "events", "/spec/bindingSecretName", json!("jobs"));
    },
    |world| {
        assert_eq!(condition(world, "Topic", "events", "Ready"), "False NameConflict");
        assert!(get(world, "Secret", "events").is_null());
        set(world, "Topic", "events", "/spec/bindingSecretName", Value::Null);
    },
];

fn shared(world: &World) {
    world.server.write(|store| store.create_namespace(BANK));
    with_tokens(world);
    set(world, "Broker", "bus", "/spec/allowedNamespaces", json!({ "names": [BANK] }));
}

fn delete_bank(world: &World) {
    world.server.write(|store| store.delete(named("Namespace"), "", BANK, &Deletion::default())).unwrap();
}

fn shut_out(world: &World) {
    set(world, "Broker", "bus", "/spec/allowedNamespaces", json!({}));
}

/// The operator refuses more memory than the pods have, and so replaces none.
fn switch_without_rollout(world: &World, self_service: bool) {
    set(world, "Broker", "bus", "/spec/memory", json!("64Gi"));
    set(world, "Broker", "bus", "/spec/selfService", json!(self_service));
}

fn label_bank(world: &World, value: &str) {
    let result = world.server.write(|store| {
        store.change(named("Namespace"), "", BANK, "kubectl-label", false, |namespace| {
            namespace["metadata"]["labels"]["queues"] = json!(value);
            Ok(())
        })
    });
    result.unwrap();
}

fn name_per_namespace(world: &World) {
    set(world, "Broker", "bus", "/spec/naming", json!("PerNamespace"));
}

/// What both teams apply.
fn base(world: &World, namespace: &str) {
    declare(world, namespace, &json!([{ "serviceAccount": "web", "rights": ["send"] }]));
}

fn revoke(world: &World, namespace: &str) {
    assert_eq!(grants(world), [true; 2]);
    declare(world, namespace, &json!([]));
}

fn declare(world: &World, namespace: &str, grants: &Value) {
    let bus = json!({ "name": "bus", "namespace": SHOP });
    for (kind, name) in NAMED {
        let spec = json!({ "brokerRef": bus, "bindingSecretName": name, "grants": grants });
        apply_in(world, namespace, kind, name, spec);
    }
}

fn subscribe(world: &World) {
    let spec = json!({ "topicRef": { "name": "events" }, "queueRef": { "name": "jobs" } });
    apply(world, "Subscription", "all", spec);
}

fn is_ready(world: &World) {
    NAMED.iter().for_each(|(kind, name)| ready(world, kind, &[name]));
}

fn has_qualified_names(world: &World) {
    is_ready(world);
    assert_eq!(get(world, "Queue", "jobs")["status"]["queueName"], "shop__jobs");
    assert_eq!(entry(world, "jobs", "QUEUE_URL"), "http://bus-cmq.shop.svc:9324/000000000000/shop__jobs");
    assert_eq!(entry(world, "events", "TOPIC_ARN"), "arn:shop__events");
}

/// Whether the broker has a grant on the queue, and on the topic.
fn grants(world: &World) -> [bool; 2] {
    let brokers = world.brokers();
    let on_queue = format!("{:?}", brokers.contents()[0].1["jobs"].labels).contains("web");
    [on_queue, brokers.topics["bus"].topics.values().any(|topic| !topic.grants.is_empty())]
}

/// Who may forward a port. The pods must admit the same namespaces.
fn subjects(world: &World) -> Vec<String> {
    let identity = |subject: &Value| format!("{}/{}", text(&subject["namespace"]), text(&subject["name"]));
    let subjects = get(world, "RoleBinding", ROLE)["subjects"].as_array().cloned().unwrap_or_default();
    let namespaces = Vec::from_iter(subjects.iter().map(|subject| &subject["namespace"]));
    assert_eq!(token_policy(world)["selfServiceNamespaces"], json!(namespaces));
    subjects.iter().map(identity).collect()
}

fn guards_metrics(world: &World) -> bool {
    let pod = get(world, "Pod", "bus-cmq-0");
    let variables = pod["spec"]["containers"][0]["env"].as_array().unwrap();
    variables.contains(&json!({ "name": "CMQ_GUARD_LOCAL_METRICS", "value": "true" }))
}

fn token_policy(world: &World) -> Value {
    serde_json::from_str(&file(world, "tokens.yaml")).unwrap()
}

fn entry(world: &World, secret: &str, name: &str) -> String {
    decoded(&get(world, "Secret", secret)["data"][name])
}

/// The status of an object of the other team.
fn of_bank(world: &World, kind: &str, name: &str) -> Value {
    world.server.read().get(named(kind), BANK, name).unwrap()["status"].clone()
}
