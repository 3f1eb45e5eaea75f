//! One table of changes, for `--manifests` and for `cmq apply --prune`.

use cmq_admin::AppliedObject;
use cmq_service::testing::topics::{endpoint, message, publish, subscribe};

use super::stage::{Stage, objects};
use super::*;

const HOOK: &str = "Subscription s topicRef: {name: t}, http: {url: 'http://127.0.0.1:1/'}";
const DIRECT: &str = "Subscription s topicRef: {name: t}, queueRef: {name: q}";

/// Before the change, each queue but `empty` gets a message, and the topic `t` one of 2 KB.
struct Case {
    what: &'static str,
    before: &'static [&'static str],
    /// Whether a client subscribes the endpoint of [`HOOK`].
    has_client: bool,
    after: &'static [&'static str],
    /// Each step, with `-` the messages that it drops, and with `+` those that it keeps.
    plan: &'static str,
    /// The [`Stage::state`] in the grace period. None: nothing waits.
    meanwhile: Option<&'static str>,
    end: &'static str,
}

const CASE: Case =
    Case { what: "", before: &[], has_client: false, after: &[], plan: "", meanwhile: None, end: "" };

const CASES: &[Case] = &[
    Case {
        what: "queues follow their policies",
        before: &[
            "Queue a deletionPolicy: Delete",
            "Queue b",
            "Queue c deletionPolicy: Retain",
            "Queue empty",
        ],
        plan: "Delete a -1, Close b +1, Release c +1, Delete empty",
        meanwhile: Some("a!=1@a b!=1@b c=1@c"),
        end: "b!=1@b c=1",
        ..CASE
    },
    Case {
        what: "a dead-letter queue goes only after its source",
        before: &[
            "Queue a deletionPolicy: Delete",
            "Queue b deletionPolicy: Delete",
            "Queue empty deadLetter: {queueRef: {name: a}, maxReceiveCount: 1}",
            "Queue q deadLetter: {queueRef: {name: b}, maxReceiveCount: 1}",
        ],
        plan: "Delete a -1, Close b +1, Delete empty, Close q +1",
        meanwhile: Some("a!=1@a b!=1@b q!=1@q"),
        end: "b!=1@b q!=1@q",
        ..CASE
    },
    Case {
        what: "a dead-letter queue stays while the policy does",
        before: &["Queue empty", "Queue q deadLetter: {queueRef: {name: empty}, maxReceiveCount: 1}"],
        after: &["Queue q!deadLetter"],
        plan: "Update q, Delete empty",
        meanwhile: Some("empty!=0@empty q=1@q"),
        end: "q=1@q",
        ..CASE
    },
    Case {
        what: "a topic with the policy Delete drops the backlogs",
        before: &["Topic t deletionPolicy: Delete", HOOK],
        plan: "Delete s -1, Delete t",
        meanwhile: Some("t=1@t t/s=1@s"),
        ..CASE
    },
    Case {
        what: "the policy of a topic that stays drops nothing",
        before: &["Topic t deletionPolicy: Delete", HOOK],
        after: &["Topic t deletionPolicy: Delete"],
        plan: "Unchanged t, Close s +1",
        meanwhile: Some("t=1@t t/s=1@s"),
        end: "t=1@t t/s!=1@s",
        ..CASE
    },
    Case {
        what: "while a subscription drains, its topic is closed and its queue is open",
        before: &["Topic t", DIRECT, "Queue q maxMessageBytes: 1024"],
        plan: "Close s +1, Close t +1, Unchanged q +1",
        meanwhile: Some("q=1@q t=1@t t/s=1@s"),
        end: "q=1@q t!=1@t t/s!=1@s",
        ..CASE
    },
    Case {
        what: "a queue goes with its empty subscription, and not before",
        before: &["Topic t", DIRECT, "Queue q deletionPolicy: Delete"],
        plan: "Delete s, Delete t, Delete q -2",
        meanwhile: Some("q=2@q t=0@t t/s=0@s"),
        ..CASE
    },
    Case {
        what: "renamed objects keep their messages",
        before: &["Queue q deletionPolicy: Delete", "Topic t deletionPolicy: Delete", HOOK],
        after: &[
            "Queue q2 queueName: q",
            "Topic t2 topicName: t",
            "Subscription s2 topicRef: {name: t2}, http: {url: 'http://127.0.0.1:1/'}",
        ],
        plan: "Update q2, Update t2, Update s2",
        end: "q=1@q2 t=1@t2 t/s=1@s2",
        ..CASE
    },
    Case {
        what: "a subscription follows its renamed Topic",
        before: &["Topic t", HOOK],
        after: &[
            "Topic t2 topicName: t",
            "Subscription s topicRef: {name: t2}, http: {url: 'http://127.0.0.1:1/'}",
        ],
        plan: "Update t2, Unchanged s",
        end: "t=1@t2 t/s=1@s",
        ..CASE
    },
    Case {
        what: "the filter tells which of two subscriptions is the renamed one",
        before: &["Topic t", HOOK],
        after: &[
            "Topic t",
            "Subscription a topicRef: {name: t}, http: {url: 'http://127.0.0.1:1/'}, filterTags: [a]",
            "Subscription b topicRef: {name: t}, http: {url: 'http://127.0.0.1:1/'}",
        ],
        plan: "Unchanged t, Create a, Update b",
        end: "t=1@t t/a=0@a t/s=1@b",
        ..CASE
    },
    Case {
        what: "another namespace gets no backlog, and a queue only by consent",
        before: &["Queue q", "Topic t", HOOK],
        after: &[
            "Queue b/q",
            "Topic t subscribers: [b]",
            "Subscription b/s topicRef: {name: t, namespace: default}, http: {url: 'http://127.0.0.1:1/'}",
        ],
        plan: "Update q, Update t, Create s, Close s +1",
        meanwhile: Some("q=1@q t=1@t t/b.s=0@b/s t/s=1@s"),
        end: "q=1@b/q t=1@t t/b.s=0@b/s t/s!=1@s",
        ..CASE
    },
    Case {
        what: "another namespace gets a new topic",
        before: &["Topic t deletionPolicy: Delete", HOOK],
        after: &["Topic b/t"],
        plan: "Create t, Delete s -1, Delete t",
        meanwhile: Some("t=1@t t/s=1@s"),
        end: "t=0@b/t",
        ..CASE
    },
    Case {
        what: "a subscription follows the name of its topic to another namespace",
        before: &["Queue q", "Topic t", DIRECT],
        after: &[
            "Queue q",
            "Topic b/t subscribers: [default]",
            "Subscription s topicRef: {name: t, namespace: b}, queueRef: {name: q}",
        ],
        plan: "Unchanged q, Create t, Update s, Delete t",
        meanwhile: Some("q=2@q t=0@t t/s=0@s"),
        end: "q=2@q t=0@b/t t/s=0@s",
        ..CASE
    },
    Case {
        what: "an empty subscription moves to another topic",
        before: &["Queue q", "Topic t", DIRECT],
        after: &["Queue q", "Topic u", "Subscription s topicRef: {name: u}, queueRef: {name: q}"],
        plan: "Unchanged q, Create u, Update s, Delete t",
        meanwhile: Some("q=2@q t=0@t u=0@u t/s=0@s"),
        end: "q=2@q u=0@u u/s=0@s",
        ..CASE
    },
    Case {
        what: "a subscription with a backlog does not move",
        before: &["Topic t", "Topic u", HOOK],
        after: &[
            "Topic t",
            "Topic u",
            "Subscription s topicRef: {name: u}, http: {url: 'http://127.0.0.1:1/'}",
        ],
        plan: "Unchanged t, Unchanged u, refused s",
        meanwhile: Some("t=1@t u=0@u t/s=1@s"),
        end: "t=1@t u=0@u t/s=1@s",
        ..CASE
    },
    Case {
        what: "the subscription of a client is adopted",
        before: &["Topic t"],
        has_client: true,
        after: &["Topic t", HOOK],
        plan: "Unchanged t, Adopt s",
        end: "t=1@t t/client=1@s",
        ..CASE
    },
    Case {
        what: "an adoption replaces a filter only by consent",
        before: &["Topic t"],
        has_client: true,
        after: &[
            "Topic t",
            "Subscription s topicRef: {name: t}, http: {url: 'http://127.0.0.1:1/'}, filterTags: [a]",
        ],
        plan: "Unchanged t, Adopt s",
        meanwhile: Some("t=1@t t/client=1"),
        end: "t=1@t t/client=1@s",
    },
    Case {
        what: "the subscription of a client keeps its topic",
        before: &["Topic t deletionPolicy: Delete"],
        has_client: true,
        plan: "refused t",
        end: "t=1@t t/client=1",
        ..CASE
    },
];

impl Case {
    async fn stage(&self) -> Stage {
        let stage = Stage::new(&objects(self.before)).await;
        let service = &stage.service;
        for queue in service.queues().all().iter().filter(|queue| &*queue.name != "empty") {
            service.queues().send(&queue.name, vec![Outgoing::text("body")]).await.unwrap();
        }
        if self.has_client {
            subscribe(service, "t", "client", |settings| settings.target = endpoint("")).await;
        }
        if service.topics().topic("t").await.is_ok() {
            publish(service, "t", message(&"x".repeat(2_000))).await.unwrap();
        }
        stage
    }
}

fn show(AppliedObject { name, action, drops, keeps, problem, .. }: &AppliedObject) -> String {
    let action = problem.as_ref().map_or(format!("{action:?}"), |_| "refused".into());
    format!("{action} {name} -{drops} +{keeps}").replace(" -0", "").replace(" +0", "")
}

#[tokio::test]
async fn apply_does_what_it_has_shown() {
    for case in CASES {
        let (stage, after, what) = (case.stage().await, objects(case.after), case.what);
        let before = stage.state().await;
        let shown = stage.apply(&after, None).await.unwrap();
        assert_eq!(Vec::from_iter(shown.objects.iter().map(show)).join(", "), case.plan, "{what}");
        let losses = shown.losses.unwrap();
        assert_eq!(losses.is_empty(), case.meanwhile.is_none(), "{what}");
        if let [_, others @ ..] = &losses[..] {
            assert!(!stage.apply(&after, Some(others)).await.unwrap().applied, "{what}");
        }
        assert_eq!(stage.state().await, before, "{what}");
        assert_eq!(stage.apply(&after, Some(&losses)).await.unwrap().objects, shown.objects, "{what}");
        assert_eq!(stage.state().await, case.end, "{what}");
        stage.end().await;
    }
}

#[tokio::test]
async fn files_do_the_same_after_the_grace_period() {
    for case in CASES {
        let (stage, after, what) = (case.stage().await, objects(case.after), case.what);
        let held = stage.follow(&after, GRACE_DEFAULT).await.held.get();
        assert_eq!(held > 0, case.meanwhile.is_some(), "{what}");
        assert_eq!(stage.state().await, case.meanwhile.unwrap_or(case.end), "{what}");
        for _ in 0..2 {
            stage.follow(&after, Duration::ZERO).await;
            assert_eq!(stage.state().await, case.end, "{what}");
        }
        stage.end().await;
    }
}

#[tokio::test]
async fn a_removed_namespace_gets_its_messages_during_the_grace_period() {
    let hook = "Subscription b/s topicRef: {name: t, namespace: default}, http: {url: 'http://127.0.0.1:1/'}";
    for topic in [
        "Topic t subscribers: [b]",
        "Topic t grants: [{namespace: b, serviceAccount: '*', rights: [receive]}]",
    ] {
        let stage = Stage::new(&objects(&[topic, hook])).await;
        assert_eq!(stage.follow(&objects(&["Topic t"]), GRACE_DEFAULT).await.held.get(), 2);
        assert_eq!(publish(&stage.service, "t", message("m")).await.unwrap().matched, 1);
        stage.end().await;
    }
}
