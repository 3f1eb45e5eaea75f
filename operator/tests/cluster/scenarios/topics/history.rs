//! The archive of a Topic and the replay of a Subscription: what their status says, and what keeps the archived messages.

use cmq_admin::topics::{Archive, ReplaySpan, ReplayState, ReplayStatus};

use super::*;

const SPAN: ReplaySpan = ReplaySpan { from_ms: 60_000, until_ms: None, ends_delivery: false };

pub(crate) const SCENARIOS: &[Scenario] = &[
    Scenario::new("topics: a replay fails, and an archive needs consent", HISTORY, |world| {
        all_gone(world);
        assert_eq!(archive(world), Some(Archive::keeping(60)), "it stays on the volumes");
    })
    .after(EVERYTHING),
    Scenario::new("topics: a used consent does not shorten a restored archive", &[restore], |world| {
        assert_eq!(condition(world, "Topic", "events", "Stalled"), "True ConsentRequired");
        assert_eq!(archive(world), Some(Archive::keeping(86_400)));
    })
    .after(SHORTENED),
];

const SHORTENED: &[Act] = &[
    bus,
    topic,
    |world| set(world, "Topic", "events", "/spec/archive", json!({ "retentionSeconds": 86_400 })),
    |world| {
        annotate(world, "Topic", "events", "cmq.dev/allow-removal", json!("archive"));
        set(world, "Topic", "events", "/spec/archive/retentionSeconds", json!(60));
    },
    |world| assert_eq!(archive(world), Some(Archive::keeping(60))),
];

const HISTORY: &[Act] = &[
    |world| set(world, SUBSCRIPTION, "billing", "/spec/replay", json!({ "from": "1970-01-01T00:01:00Z" })),
    |world| {
        expect(world, "billing", "False ArchiveMissing", "True Delivering");
        set(world, "Topic", "events", "/spec/archive", json!({ "retentionSeconds": 86_400 }));
        let failure = Some("the retention has overtaken it".into());
        let replay =
            ReplayStatus { span: SPAN, state: ReplayState::Failed, failure, ..ReplayStatus::default() };
        on_bus(world, |bus| {
            bus.archived = 1_234;
            bus.statuses.entry("billing".into()).or_default().replay = Some(replay);
        });
    },
    |world| {
        assert_eq!(declared(world, "billing").unwrap().replay, Some(SPAN));
        expect(world, "billing", "True Delivering", "True Delivering");
        assert_eq!(condition(world, SUBSCRIPTION, "billing", "ReplayFailed"), "True ReplayFailed");
        assert_eq!(
            get(world, SUBSCRIPTION, "billing")["status"]["replay"],
            json!({ "state": "Failed", "from": "1970-01-01T00:01:00Z", "failure": "the retention has overtaken it" })
        );
        assert_eq!(get(world, "Topic", "events")["status"]["archive"]["messages"], 1_200);
        set(world, "Topic", "events", "/spec/archive/retentionSeconds", json!(60));
    },
    |world| {
        assert_eq!(condition(world, "Topic", "events", "Stalled"), "True ConsentRequired");
        assert_eq!(archive(world), Some(Archive::keeping(86_400)));
        annotate(world, "Topic", "events", "cmq.dev/allow-removal", json!("archive"));
    },
    |world| {
        delete_subscriptions(world);
        delete(world, "Topic", "events");
    },
    |world| {
        assert_eq!(condition(world, "Topic", "events", "DeletionBlocked"), "True ConsentRequired");
        delete(world, "Queue", "billing");
        delete(world, "Broker", "bus");
    },
];

fn restore(world: &World) {
    on_bus(world, |bus| bus.topics.values_mut().for_each(|it| it.archive = Some(Archive::keeping(86_400))));
}

fn archive(world: &World) -> Option<Archive> {
    on_bus(world, |bus| bus.topics.values().next()?.archive)
}
