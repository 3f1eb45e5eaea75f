//! Leaves out each optional field of the definitions in turn. A new field fails this test until it has a verdict here.

use std::collections::BTreeMap;

use cmq_admin::ApplyResponse;
use cmq_topics::omission::Guarded;
use serde_json::{Value, json};

use super::stage::{Stage, objects};
use super::*;

/// Some fields exclude each other, so each kind has several objects.
const FULL: &[&str] = &[
    "Queue q queueName: orders, deletionPolicy: Retain, retentionSeconds: 1209600, rewindSeconds: 3600, \
     deadLetter: {queueRef: {name: dead}, maxReceiveCount: 3}, maxDelayed: 9, maxInFlight: 9, maxMessageBytes: 2048, \
     maxMessages: 1000000, pollingWaitSeconds: 9, retryBackoff: {minSeconds: 1, maxSeconds: 9}, \
     visibilityTimeoutSeconds: 900, grants: [{serviceAccount: web, namespace: b, rights: [send]}]",
    "Queue dead paused: true, trace: true, delaySeconds: 1, groups: {maxInFlight: 1}, receivesPerSecond: 9",
    "Queue timed schedules: [{name: a, cron: '0 0 29 2 *', timeZone: Asia/Tokyo, body: b, startingDeadlineSeconds: 60, suspend: true}]",
    "Queue slow deadLetter: {queueRef: {name: dead}, maxTimeToLiveSeconds: 300}",
    "Queue f.fifo fifo: {deduplicationScope: MessageGroup, contentBasedDeduplication: true}",
    "Queue bridge source: {url: 'http://127.0.0.1:1/0/old', region: eu-west-3, secretRef: {name: s}, caRef: {name: s, key: k}}",
    "Topic t topicName: events, filter: RoutingKey, deletionPolicy: Delete, whenBacklogFull: Refuse, publishers: [b], \
     subscribers: [b], maxMessageBytes: 2048, grants: [{serviceAccount: web, namespace: b, rights: [send]}]",
    "Topic f.fifo trace: true, fifo: {deduplicationScope: MessageGroup, contentBasedDeduplication: true}, \
     archive: {retentionSeconds: 3600, maxBytes: 4194304, sharesHistory: true}",
    "Subscription hook topicRef: {name: t}, format: Sns, paused: true, retry: Backoff, deletionPolicy: Delete, \
     filterPolicy: {a: [b]}, filterPolicyScope: MessageBody, deadLetter: {queueRef: {name: dead}}, \
     http: {url: 'https://127.0.0.1:1/', maxConcurrency: 1, caRef: {name: s, key: k}, \
     authorizationSecretRef: {name: s, key: k}, signingSecretRef: {name: s, key: k}}",
    "Subscription tags topicRef: {name: f.fifo}, queueRef: {name: f.fifo}, filterTags: [a], \
     replay: {from: '2020-01-01T00:00:00Z', until: '2021-01-01T00:00:00Z'}",
    "Subscription b/keys topicRef: {name: t, namespace: default}, http: {url: 'http://127.0.0.1:1/'}, bindingKeys: [a]",
];

/// They mean something only in Kubernetes.
const IGNORED: [&str; 6] =
    ["bindingCredentials", "bindingSecretName", "broker", "brokerRef", "drainTo", "source/queueRef"];

#[derive(Clone, Copy, Debug, PartialEq)]
enum Verdict {
    Refused,
    /// `apply` needs consent even in a script, and files change nothing until the annotation names the field.
    NeedsConsent,
    /// `apply` needs consent, and files change nothing in the grace period.
    Waits,
    /// `apply` needs consent, and files take effect at once.
    Revokes,
    Harmless,
    /// Nothing changes, and writing the field again changes nothing either.
    Inert,
}

const VERDICTS: &[(&str, Verdict, &str)] = &[
    ("Queue", Verdict::Refused, "queueName fifo fifo/deduplicationScope"),
    ("Queue", Verdict::Refused, "deadLetter/maxReceiveCount deadLetter/maxTimeToLiveSeconds"),
    ("Queue", Verdict::NeedsConsent, "deadLetter retentionSeconds rewindSeconds"),
    ("Queue", Verdict::Waits, "deletionPolicy"),
    ("Queue", Verdict::Revokes, "grants grants/0/namespace schedules"),
    (
        "Queue",
        Verdict::Harmless,
        "schedules/0/startingDeadlineSeconds schedules/0/suspend schedules/0/timeZone",
    ),
    ("Queue", Verdict::Harmless, "delaySeconds fifo/contentBasedDeduplication groups paused trace"),
    ("Queue", Verdict::Harmless, "maxDelayed maxInFlight maxMessageBytes maxMessages pollingWaitSeconds"),
    (
        "Queue",
        Verdict::Harmless,
        "receivesPerSecond retryBackoff retryBackoff/maxSeconds visibilityTimeoutSeconds",
    ),
    ("Queue", Verdict::Refused, "source/secretRef source/url"),
    ("Queue", Verdict::Harmless, "source source/caRef source/region"),
    ("Topic", Verdict::Refused, "topicName fifo filter subscribers"),
    ("Topic", Verdict::NeedsConsent, "archive fifo/deduplicationScope whenBacklogFull"),
    ("Topic", Verdict::Revokes, "archive/sharesHistory grants grants/0/namespace publishers"),
    ("Topic", Verdict::Harmless, "deletionPolicy fifo/contentBasedDeduplication maxMessageBytes trace"),
    ("Topic", Verdict::Harmless, "archive/maxBytes"),
    ("Subscription", Verdict::Refused, "http queueRef topicRef/namespace"),
    ("Subscription", Verdict::NeedsConsent, "deadLetter filterPolicyScope"),
    ("Subscription", Verdict::Waits, "bindingKeys filterPolicy filterTags format"),
    ("Subscription", Verdict::Waits, "http/authorizationSecretRef http/caRef http/signingSecretRef"),
    ("Subscription", Verdict::Harmless, "deletionPolicy http/maxConcurrency paused replay/until retry"),
    ("Subscription", Verdict::Inert, "replay"),
];

/// The JSON pointers of the fields that a schema does not require.
fn optional(schema: &Value, path: &str) -> Vec<String> {
    if let Some(items) = schema.get("items") {
        return optional(items, &format!("{path}/0"));
    }
    let fields = schema["properties"].as_object().into_iter().flatten();
    let is_ignored =
        |name: &str| IGNORED.iter().any(|field| format!("{path}/{name}") == format!("/spec/{field}"));
    let pointers = fields.filter(|(name, _)| !is_ignored(name)).flat_map(|(name, field)| {
        let is_required = schema["required"].as_array().is_some_and(|names| names.contains(&json!(name)));
        let path = format!("{path}/{name}");
        optional(field, &path).into_iter().chain((!is_required).then_some(path))
    });
    pointers.collect()
}

async fn verdict(stage: &Stage, full: &[Value], slipped: &[Value], field: &str) -> Verdict {
    let is_possible = |report: &ApplyResponse| report.objects.iter().all(|it| it.problem.is_none());
    let Some(unasked) = stage.apply(slipped, Some(&[])).await.ok().filter(is_possible) else {
        return Verdict::Refused;
    };
    let is_as_before = async || {
        let undo = stage.apply(full, None).await.unwrap();
        undo.objects.iter().all(|it| it.action == ApplyAction::Unchanged)
    };
    let metrics = stage.follow(slipped, GRACE_DEFAULT).await;
    let outcome = (unasked.applied, metrics.held.get(), is_as_before().await);
    if outcome == (false, 0, true) {
        assert!(!stage.apply_as_script(slipped).await.applied, "{field}");
        assert_eq!(stage.follow(slipped, Duration::ZERO).await.pending.get(), 1, "{field}");
        assert!(is_as_before().await, "{field}");
        let mut consented = slipped.to_vec();
        for object in &mut consented {
            object["metadata"]["annotations"][Guarded::CONSENT] = format!("other, {field}").into();
        }
        assert_eq!(stage.follow(&consented, GRACE_DEFAULT).await.held.get(), 1, "{field}");
    }
    stage.follow(full, Duration::ZERO).await;
    match outcome {
        (false, 0, true) => Verdict::NeedsConsent,
        (false, 1, true) => Verdict::Waits,
        (false, 0, false) => Verdict::Revokes,
        (true, 0, false) => Verdict::Harmless,
        (true, 0, true) => Verdict::Inert,
        other => panic!("{other:?} after {unasked:?}"),
    }
}

#[tokio::test]
async fn no_omitted_field_removes_anything_without_consent() {
    let mut full = objects(FULL);
    let secrets = json!({"k": "v", "AWS_ACCESS_KEY_ID": "made-up", "AWS_SECRET_ACCESS_KEY": "made-up"});
    full.push(
        json!({"apiVersion": "v1", "kind": "Secret", "metadata": {"name": "s"}, "stringData": secrets}),
    );
    let stage = Stage::new(&full).await;
    let service = &stage.service;
    service.queues().send("orders", vec![Outgoing::text("deleted"), Outgoing::text("waits")]).await.unwrap();
    let first = service.queues().receive("orders", 1, None, None, &mut share()).await.unwrap().remove(0);
    service.queues().delete("orders", &[&first.receipt_handle], StaleHandle::Refuse).await.unwrap();

    let mut expected = BTreeMap::from_iter(VERDICTS.iter().flat_map(|(kind, verdict, fields)| {
        fields.split(' ').map(move |field| (format!("{kind}/spec/{field}"), *verdict))
    }));
    for kind in ["Queue", "Topic", "Subscription"] {
        let file =
            format!("{}/../crds/manifests/{}s.cmq.dev.yaml", env!("CARGO_MANIFEST_DIR"), kind.to_lowercase());
        let definition: Value = serde_saphyr::from_str(&std::fs::read_to_string(file).unwrap()).unwrap();
        let schema = &definition["spec"]["versions"][0]["schema"]["openAPIV3Schema"];
        for pointer in optional(&schema["properties"]["spec"], "/spec") {
            let (mut slipped, field) = (full.clone(), format!("{kind}{pointer}"));
            let object =
                slipped.iter_mut().filter(|it| it["kind"] == kind).find(|it| it.pointer(&pointer).is_some());
            let (parent, name) = pointer.rsplit_once('/').unwrap();
            object.expect(&field).pointer_mut(parent).unwrap().as_object_mut().unwrap().remove(name);
            let name = pointer.trim_start_matches("/spec/").replace('/', ".");
            assert_eq!(
                Some(verdict(&stage, &full, &slipped, &name).await),
                expected.remove(&field),
                "{field}"
            );
        }
    }
    assert!(expected.is_empty(), "{expected:?}");
    stage.end().await;
}
