//! Subscriptions with undelivered messages: what their status says, and what deletions do to the messages.

use cmq_admin::topics::{SubscriptionStatus, WhenBacklogFull};

use super::*;

pub(crate) const SCENARIOS: &[Scenario] = &[
    Scenario::new("topics: parked, abandoned and suspended", TROUBLES, |world| {
        expect(world, "shipping", "True Suspended", "False Suspended");
        let status = &get(world, SUBSCRIPTION, "shipping")["status"];
        let figures = ["parked", "abandoned", "suspendedSince", "missed"].map(|field| &status[field]);
        assert_eq!(json!(figures), json!([120, true, "1970-01-01T00:01:00Z", 5]));
    })
    .after(EVERYTHING),
    Scenario::new("topics: all is deleted with the volumes, and drains first", DRAINING, |world| {
        all_gone(world);
        assert_eq!(losses(world, "billing"), [""; 0]);
    })
    .after(EVERYTHING),
    Scenario::new(
        "topics: a backlog stays on the volumes of a Broker that is deleted later",
        BROKER_LAST,
        |world| {
            all_gone(world);
            assert!(is_draining(world));
            assert_eq!([losses(world, "shipping"), losses(world, "events")].concat(), [""; 0]);
        },
    )
    .after(EVERYTHING),
    Scenario::new("topics: a draining target is changed, then given up", GIVEN_UP, dropped_seven)
        .after(EVERYTHING),
    Scenario::new("topics: a subscriber's namespace leaves its backlog", &[delete_namespace], |world| {
        assert!(world.server.read().get(named("Namespace"), "", SHOP).is_none());
        assert!(is_draining(world));
    })
    .after(&[|world| two_teams(world, BANK)]),
    Scenario::new("topics: a Topic drops a backlog that was left only by consent", LEFT_BEHIND, |world| {
        assert!(on_bus(world, |bus| bus.topics.is_empty() && bus.subscriptions.is_empty()));
    })
    .after(EVERYTHING),
    Scenario::new("topics: a namespace leaves another team's backlog", &[delete_bank], |world| {
        assert!(world.server.read().get(named("Namespace"), "", BANK).is_none());
        expect(world, "shipping", "False TopicMissing", "False EndpointFailing");
    })
    .after(&[|world| two_teams(world, SHOP)]),
    Scenario::new("topics: a team is told that its backlog is lost", &[delete_bank], |world| {
        assert!(losses(world, "shipping")[0].starts_with("topic bank/events was deleted"));
    })
    .after(&[|world| two_teams(world, BANK)])
    .robbing(),
];

const TROUBLES: &[Act] = &[
    |world| {
        set(world, "Topic", "events", "/spec/whenBacklogFull", json!("Suspend"));
        set(world, "Topic", "events", "/spec/trace", json!(true));
        report(world, "shipping", |status| status.parked = 123);
    },
    |world| {
        let policy = on_bus(world, |bus| bus.topics.values().next().unwrap().when_backlog_full);
        assert_eq!(policy, Some(WhenBacklogFull::Suspend));
        assert!(on_bus(world, |bus| bus.topics.values().next().unwrap().trace));
        expect(world, "shipping", "True MessagesParked", "True MessagesParked");
        says(world, "shipping", "`cmq redrive events/shop.shipping`");
        report(world, "shipping", |status| status.abandoned = true);
    },
    |world| {
        expect(world, "shipping", "True Abandoned", "False Abandoned");
        report(world, "shipping", |status| status.blocks_topic = true);
        let full =
            Failure { cause: FailureCause::BacklogFull, failing_since_ms: 0, last_error: "full".into() };
        on_bus(world, |bus| _ = bus.outages.insert("shipping".into(), (9, full)));
    },
    |world| {
        expect(world, "shipping", "True BacklogFull", "False BacklogFull");
        says(world, "shipping", "whenBacklogFull: Suspend");
        report(world, "shipping", |status| (status.suspended_since_ms, status.missed) = (Some(60_123), 5));
    },
];

const DRAINING: &[Act] = &[
    |world| set(world, "Broker", "bus", "/spec/storage/deletionPolicy", json!("Delete")),
    |world| {
        report(world, "billing", |status| status.parked = 3);
        delete_everything(world);
    },
    |world| {
        assert_eq!(condition(world, SUBSCRIPTION, "billing", "DeletionBlocked"), "True Draining");
        says(world, "billing", "0 waiting, 3 parked");
        says(world, "billing", "`cmq purge events/shop.billing`");
        assert_eq!(condition(world, "Queue", "billing", "DeletionBlocked"), "True Deleting");
        assert_eq!(condition(world, "Topic", "events", "DeletionBlocked"), "True InUse");
        on_bus(world, |bus| bus.statuses.clear());
    },
];

/// The Topic's policy must not drop what its Subscription has left.
const BROKER_LAST: &[Act] = &[
    |world| {
        set(world, "Topic", "events", "/spec/deletionPolicy", json!("Delete"));
        delete_with_backlog(world);
    },
    |world| {
        assert_eq!(condition(world, SUBSCRIPTION, "shipping", "DeletionBlocked"), "True Draining");
        delete(world, SUBSCRIPTION, "billing");
        delete_dependencies(world);
    },
];

const LEFT_BEHIND: &[Act] = &[
    delete_with_backlog,
    |world| {
        set(
            world,
            SUBSCRIPTION,
            "shipping",
            "/metadata/annotations",
            json!({ "cmq.dev/force-delete": "true" }),
        );
        delete(world, SUBSCRIPTION, "billing");
        delete(world, "Topic", "events");
    },
    |world| {
        assert_eq!(condition(world, "Topic", "events", "DeletionBlocked"), "True Draining");
        set(world, "Topic", "events", "/spec/deletionPolicy", json!("Delete"));
    },
];

const GIVEN_UP: &[Act] = &[
    delete_with_backlog,
    |world| set(world, SUBSCRIPTION, "shipping", "/spec/http/url", json!("http://new.shop.svc/")),
    |world| {
        let target = declared(world, "shipping").unwrap().target;
        assert!(matches!(target, Target::Http(http) if http.url == "http://new.shop.svc/"));
        assert!(is_draining(world));
        give_up(world);
    },
];

/// A Topic of the bank, to which the shop subscribes with a backlog.
fn two_teams(world: &World, broker_namespace: &str) {
    world.server.write(|store| store.create_namespace(BANK));
    apply_in(
        world,
        broker_namespace,
        "Broker",
        "bus",
        json!({ "allowedNamespaces": { "names": [SHOP, BANK] } }),
    );
    let broker = json!({ "name": "bus", "namespace": broker_namespace });
    apply_in(world, BANK, "Topic", "events", json!({ "brokerRef": broker, "subscribers": [SHOP] }));
    shipping(world, json!({ "name": "events", "namespace": BANK }));
    endpoint_fails(world, 7);
}

fn delete_bank(world: &World) {
    world.server.write(|store| store.delete(named("Namespace"), "", BANK, &Deletion::default())).unwrap();
}

fn delete_with_backlog(world: &World) {
    endpoint_fails(world, 7);
    delete(world, SUBSCRIPTION, "shipping");
}

fn give_up(world: &World) {
    says(world, "shipping", "7 waiting, 0 parked");
    set(world, SUBSCRIPTION, "shipping", "/spec/deletionPolicy", json!("Delete"));
}

fn dropped_seven(world: &World) {
    assert!(get(world, SUBSCRIPTION, "shipping").is_null() && declared(world, "shipping").is_none());
    assert!(losses(world, "shipping")[0].ends_with("dropped: 7"));
}

fn report(world: &World, name: &str, change: fn(&mut SubscriptionStatus)) {
    on_bus(world, |bus| change(bus.statuses.entry(name.into()).or_default()));
}

fn is_draining(world: &World) -> bool {
    on_bus(world, |bus| bus.subscriptions.values().any(|found| found.draining))
}

#[track_caller]
fn says(world: &World, name: &str, text: &str) {
    let conditions = get(world, SUBSCRIPTION, name)["status"]["conditions"].to_string();
    assert!(conditions.contains(text), "{conditions}");
}

/// The notes of the warnings about dropped messages of an object.
fn losses(world: &World, name: &str) -> Vec<String> {
    let store = world.server.read();
    let events = store.list(named("Event"), Some(SHOP)).filter(|event| {
        event["type"] == "Warning"
            && event["reason"] == "MessagesDropped"
            && event["regarding"]["name"] == name
    });
    events.map(|event| event["note"].as_str().unwrap().into()).collect()
}
