//! Topics and Subscriptions: creation and deletion in any order, outages, teams and Secrets.

use cmq_admin::topics::{DeclaredSubscription, Failure, FailureCause, Format, MessageFilter, Secret, Target};
use serde_json::{Value, json};

use super::{
    SHOP, annotate, apply, apply_in, broker, condition, delete, get, orders, queue, ready, secret, set,
};
use crate::cluster::api::kinds::named;
use crate::cluster::api::store::Deletion;
use crate::cluster::broker::topics::Topics;
use crate::cluster::scenario::{Act, Scenario};
use crate::cluster::world::World;

pub(super) mod history;
pub(super) mod undelivered;

const SUBSCRIPTION: &str = "Subscription";
/// The namespace of another team.
const BANK: &str = "bank";
const EVERYTHING: &[Act] =
    &[|world| [bus, topic, billing_queue, subscriptions].iter().for_each(|act| act(world))];

pub(super) const SCENARIOS: &[Scenario] = &[
    Scenario::new("topics: dependents are created first", DEPENDENTS_FIRST, |world| {
        ready(world, "Topic", &["events"]);
        ready(world, SUBSCRIPTION, &["billing", "shipping"]);
        let status = &get(world, "Topic", "events")["status"];
        assert_eq!((&status["arn"], &status["subscriptions"]), (&json!("arn:events"), &json!(2)));
        let billing = declared(world, "billing").unwrap();
        assert_eq!((billing.target, billing.format), (Target::Queue("Bills".into()), Format::Sns));
        assert_eq!(billing.filter, MessageFilter::AttributePolicy(r#"{"status":["paid"]}"#.into()));
    }),
    Scenario::new("topics: dependents are deleted last", DEPENDENTS_LAST, all_gone).after(EVERYTHING),
    Scenario::new("topics: an endpoint fails and recovers", OUTAGE, |world| {
        expect(world, "shipping", "True Delivering", "True Delivering");
        assert_eq!(figures(world), json!([0, null, null]));
    })
    .after(EVERYTHING),
    Scenario::new("topics: kubectl has turned NO into false", &[converted_filter], |world| {
        expect(world, "billing", "True FilterHasBoolean", "True Delivering");
        super::says(world, SUBSCRIPTION, "billing", "compares the attribute country with the boolean false");
    })
    .after(EVERYTHING),
    Scenario::new("topics: a Secret comes late, and is rotated", ROTATION, |world| {
        let Target::Http(http) = declared(world, "shipping").unwrap().target else { panic!("no endpoint") };
        assert_eq!(http.authorization, Some(Secret("Bearer second".into())));
    })
    .after(EVERYTHING),
    Scenario::new("topics: a deletion waits for a stopped Broker", STOPPED, |world| {
        assert!(get(world, SUBSCRIPTION, "shipping").is_null() && declared(world, "shipping").is_none());
    })
    .after(EVERYTHING),
    Scenario::new("topics: a stopped Broker is deleted too", &[stop, delete_everything], all_gone)
        .after(EVERYTHING),
    Scenario::new("topics: the namespace is deleted", &[delete_namespace], all_gone)
        .after(EVERYTHING)
        .robbing(),
    Scenario::new("topics: a Subscription outlives its Topic", FORCED, |world| {
        assert!(get(world, SUBSCRIPTION, "shipping").is_null() && declared(world, "shipping").is_none());
    })
    .after(EVERYTHING),
    Scenario::new("topics: another team subscribes, and leaves", TEAMS, |world| {
        assert!(world.server.read().get(named("Namespace"), "", SHOP).is_none());
        assert!(declared(world, "shipping").is_none());
    }),
    Scenario::new("topics: an upgrade is unfinished, and a name is taken", REFUSALS, |world| {
        assert_eq!(condition(world, "Topic", "rival", "Reconciling"), "True Renaming");
        ready(world, "Topic", &["events"]);
    })
    .after(&[bus]),
    Scenario::new(
        "topics: the broker has lost them",
        &[|world| on_bus(world, |bus| *bus = Topics::default())],
        |world| {
            assert!(declared(world, "billing").is_some() && declared(world, "shipping").is_some());
        },
    )
    .after(EVERYTHING),
    Scenario::new("topics: pods wait for the signing key", SIGNING, |world| {
        let setting = |name| world.brokers().setting("shop/bus-cmq-0", name);
        assert_eq!(setting("CMQ_SNS_SIGNING_KEY"), "/etc/cmq/sns-signing/tls.key");
        assert_eq!(setting("CMQ_PUSH_NAMESPACES"), "shop,bank");
    })
    .after(&[bus]),
    Scenario {
        absent: &["Topic", SUBSCRIPTION],
        ..Scenario::new("topics: queues work without their CRDs", WITHOUT_CRDS, all_gone)
    },
];

#[test]
fn all_kinds_stay_ready_through_a_short_outage_and_none_through_a_long_one() {
    use std::time::Duration;

    use crate::cluster::operator::{Operator, run_to_rest};
    use crate::cluster::world::{NO_REGISTRY, Snapshot};

    crate::cluster::scenario::simulated(async {
        let (world, faults) =
            (World::start(Snapshot::empty(), &[]), crate::cluster::faults::Faults::default());
        let mut operator = Operator::start(&world, &faults);
        EVERYTHING[0](&world);
        run_to_rest(&world, &faults, &mut operator).await;
        let sign = json!({ "apiVersion": "v1", "kind": "ConfigMap", "metadata": { "name": NO_REGISTRY, "namespace": SHOP } });
        world.server.write(|store| crate::cluster::api::created(store, sign));
        delete(&world, "Pod", "bus-cmq-0");
        for expected in ["True", "False"] {
            tokio::time::sleep(Duration::from_secs(50)).await;
            for (kind, name) in [("Queue", "billing"), ("Topic", "events"), (SUBSCRIPTION, "billing")] {
                assert!(condition(&world, kind, name, "Ready").starts_with(expected), "{kind}");
            }
        }
        let in_trouble = |operator: &Operator| {
            let families = operator.metrics.registry().gather();
            families
                .iter()
                .find(|it| it.name() == "cmq_operator_object_trouble")
                .map_or(0, |it| it.get_metric().len())
        };
        assert_eq!(in_trouble(&operator), 5, "a Broker, a Queue, a Topic and two Subscriptions");
        delete(&world, "ConfigMap", NO_REGISTRY);
        run_to_rest(&world, &faults, &mut operator).await;
        assert_eq!(in_trouble(&operator), 0);
    });
}

const DEPENDENTS_FIRST: &[Act] = &[
    subscriptions,
    |world| {
        expect(world, "billing", "False TopicMissing", "Unknown TopicMissing");
        topic(world);
    },
    |world| {
        assert_eq!(condition(world, "Topic", "events", "Ready"), "False BrokerNotFound");
        bus(world);
    },
    |world| {
        expect(world, "billing", "False QueueMissing", "Unknown QueueMissing");
        billing_queue(world);
    },
];

const DEPENDENTS_LAST: &[Act] = &[
    delete_dependencies,
    |world| {
        assert_eq!(condition(world, "Broker", "bus", "DeletionBlocked"), "True InUse");
        assert_eq!(condition(world, "Topic", "events", "DeletionBlocked"), "True InUse");
        expect(world, "shipping", "True Delivering", "True Delivering");
        delete_subscriptions(world);
    },
    |world| on_bus(world, |bus| assert_eq!(*bus, Topics::default())),
];

const OUTAGE: &[Act] = &[
    |world| endpoint_fails(world, 7),
    |world| endpoint_fails(world, 1_234),
    |world| {
        expect(world, "shipping", "True EndpointFailing", "False EndpointFailing");
        expect(world, "billing", "True Delivering", "True Delivering");
        assert_eq!(figures(world), json!([1_200, "1970-01-01T00:01:00Z", "503 [2J"]));
        on_bus(world, |bus| bus.outages.clear());
    },
];

const ROTATION: &[Act] = &[
    |world| {
        let reference = json!({ "name": "hook", "key": "header" });
        set(world, SUBSCRIPTION, "shipping", "/spec/http/authorizationSecretRef", reference);
    },
    |world| {
        expect(world, "shipping", "False SecretMissing", "True Delivering");
        secret(world, "hook", &[("header", "Bearer first")]);
    },
    |world| secret(world, "hook", &[("header", "Bearer second\n")]),
];

const STOPPED: &[Act] = &[
    stop,
    |world| delete(world, SUBSCRIPTION, "shipping"),
    |world| {
        expect(world, "billing", "False BrokerStopped", "Unknown BrokerStopped");
        assert_eq!(condition(world, "Topic", "events", "Stalled"), "", "a stop is no failure");
        assert_eq!(condition(world, SUBSCRIPTION, "shipping", "DeletionBlocked"), "True BrokerStopped");
        set(world, "Broker", "bus", "/spec/stopped", json!(false));
    },
];

const FORCED: &[Act] = &[
    |world| {
        annotate(world, "Topic", "events", "cmq.dev/force-delete", json!("true"));
        delete(world, "Topic", "events");
    },
    |world| {
        expect(world, "shipping", "False TopicMissing", "True Delivering");
        delete(world, SUBSCRIPTION, "shipping");
    },
];

const TEAMS: &[Act] = &[
    |world| {
        world.server.write(|store| store.create_namespace(BANK));
        apply_in(world, BANK, "Broker", "bus", json!({}));
        apply_in(world, BANK, "Topic", "events", json!({ "brokerRef": { "name": "bus" } }));
        shipping(world, json!({ "name": "events", "namespace": BANK }));
    },
    |world| {
        expect(world, "shipping", "False SubscriberNotAllowed", "Unknown SubscriberNotAllowed");
        apply_in(
            world,
            BANK,
            "Topic",
            "events",
            json!({ "brokerRef": { "name": "bus" }, "subscribers": [SHOP] }),
        );
    },
    |world| {
        expect(world, "shipping", "False NamespaceNotAllowed", "Unknown NamespaceNotAllowed");
        assert!(declared(world, "shipping").is_none());
        apply_in(world, BANK, "Broker", "bus", json!({ "allowedNamespaces": { "names": [SHOP] } }));
    },
    |world| {
        expect(world, "shipping", "True Delivering", "True Delivering");
        delete_namespace(world);
    },
];

const REFUSALS: &[Act] = &[topic, |world| {
    apply(world, "Topic", "rival", json!({ "brokerRef": { "name": "bus" }, "topicName": "events" }))
}];

const SIGNING: &[Act] = &[
    |world| {
        let push = json!({ "allowedNamespaces": [BANK], "snsSigningSecretRef": { "name": "signing" } });
        set(world, "Broker", "bus", "/spec/push", push);
    },
    |world| {
        assert!(get(world, "Broker", "bus")["status"].to_string().contains("SecretMissing"));
        assert_eq!(world.brokers().setting("shop/bus-cmq-0", "CMQ_PUSH_NAMESPACES"), SHOP);
        secret(world, "signing", &[("tls.key", "key"), ("tls.crt", "certificate")]);
    },
];

const WITHOUT_CRDS: &[Act] = &[orders, |world| {
    ready(world, "Queue", &["orders"]);
    delete(world, "Queue", "orders");
}];

fn bus(world: &World) {
    broker(world, "bus", json!({}));
}

fn stop(world: &World) {
    set(world, "Broker", "bus", "/spec/stopped", json!(true));
}

pub(crate) fn topic(world: &World) {
    apply(world, "Topic", "events", json!({ "brokerRef": { "name": "bus" } }));
}

fn billing_queue(world: &World) {
    queue(world, "billing", json!({ "brokerRef": { "name": "bus" }, "queueName": "Bills" }));
}

pub(crate) fn subscriptions(world: &World) {
    let (topic, policy) = (json!({ "name": "events" }), json!({ "status": ["paid"] }));
    let billing = json!({ "topicRef": topic, "queueRef": { "name": "billing" }, "format": "Sns", "filterPolicy": policy });
    apply(world, SUBSCRIPTION, "billing", billing);
    shipping(world, topic);
}

fn converted_filter(world: &World) {
    set(world, SUBSCRIPTION, "billing", "/spec/filterPolicy/country", json!(["DE", false]));
}

fn shipping(world: &World, topic: Value) {
    apply(
        world,
        SUBSCRIPTION,
        "shipping",
        json!({ "topicRef": topic, "http": { "url": "http://shipping.shop.svc/" } }),
    );
}

fn endpoint_fails(world: &World, backlog: u64) {
    let last_error = "503\x1b[2J".into();
    let failure = Failure { cause: FailureCause::EndpointFailing, failing_since_ms: 60_123, last_error };
    on_bus(world, |bus| bus.outages.insert("shipping".into(), (backlog, failure)));
}

fn delete_dependencies(world: &World) {
    for (kind, name) in [("Broker", "bus"), ("Topic", "events"), ("Queue", "billing")] {
        delete(world, kind, name);
    }
}

fn delete_subscriptions(world: &World) {
    delete(world, SUBSCRIPTION, "billing");
    delete(world, SUBSCRIPTION, "shipping");
}

fn delete_everything(world: &World) {
    delete_dependencies(world);
    delete_subscriptions(world);
}

fn delete_namespace(world: &World) {
    world.server.write(|store| store.delete(named("Namespace"), "", SHOP, &Deletion::default())).unwrap();
}

fn on_bus<T>(world: &World, access: impl FnOnce(&mut Topics) -> T) -> T {
    access(world.brokers().topics.entry("bus".into()).or_default())
}

fn declared(world: &World, name: &str) -> Option<DeclaredSubscription> {
    on_bus(world, |bus| bus.subscriptions.values().find(|found| found.object.name == name).cloned())
}

fn figures(world: &World) -> Value {
    let status = &get(world, SUBSCRIPTION, "shipping")["status"];
    json!([status["backlog"], status["failingSince"], status["lastError"]])
}

#[track_caller]
fn expect(world: &World, name: &str, ready: &str, delivering: &str) {
    assert_eq!(
        ["Ready", "Delivering"].map(|kind| condition(world, SUBSCRIPTION, name, kind)),
        [ready, delivering]
    );
}

pub(crate) fn all_gone(world: &World) {
    for kind in ["Broker", "Queue", "Topic", SUBSCRIPTION] {
        assert_eq!(world.server.read().list(named(kind), None).count(), 0, "{kind}");
    }
}
