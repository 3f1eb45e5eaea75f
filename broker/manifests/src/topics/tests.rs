use std::path::Path;

use cmq_admin::topics::{DeclareTopicsRequest, MessageFilter, Retry};

use super::*;
use crate::{self as manifests, Texts};

const EXAMPLE: &str = include_str!("../../../../examples/topics.yaml");
const TO_BILLING: &str = "topicRef: {name: order-events}, queueRef: {name: billing}";

fn object(kind: &str, metadata: &str, spec: &str) -> String {
    format!(
        "---\n{{apiVersion: cmq.dev/v1alpha1, kind: {kind}, metadata: {{{metadata}}}, spec: {{{spec}}}}}\n"
    )
}

fn subscription(spec: &str) -> String {
    object("Subscription", "name: extra", spec)
}

/// The example with further objects.
fn parse(more: &str) -> Result<Manifests, String> {
    let texts = Texts::from_reader(Path::new("a.yaml"), format!("{EXAMPLE}{more}").as_bytes()).unwrap();
    manifests::parse(&texts, Naming::Shared).map_err(|error| error.to_string())
}

#[test]
fn the_example_declares_a_topic_with_two_subscriptions() {
    let manifests = parse("").unwrap();
    let DeclareTopicsRequest { topics, subscriptions, .. } = manifests.topic_objects();
    assert!(topics.iter().map(|topic| &topic.topic_name).eq(["order-events"]));
    let endpoints = Vec::from_iter(subscriptions.iter().map(|subscription| subscription.target.endpoint()));
    assert_eq!(endpoints, ["billing", "http://shipping.default.svc:8080/orders"]);
    assert!(manifests.warnings().is_empty());
}

#[test]
fn wrong_references_and_filters_are_reported_at_their_field() {
    let foreign = "topicRef: {name: order-events, namespace: default}, http: {url: 'http://127.0.0.1/'}";
    for (more, expected) in [
        (subscription("topicRef: {name: typo}, queueRef: {name: billing}"), "spec.topicRef.name: \"typo\""),
        (
            subscription("topicRef: {name: order-events}, queueRef: {name: typo}"),
            "spec.queueRef.name: \"typo\"",
        ),
        (
            subscription(&format!("{TO_BILLING}, deadLetter: {{queueRef: {{name: x}}}}")),
            "spec.deadLetter.queueRef.name: ",
        ),
        (subscription(&format!("{TO_BILLING}, filterPolicy: {{a: [{{typo: 1}}]}}")), "spec.filterPolicy: "),
        (object("Subscription", "name: billing", TO_BILLING), "each name once"),
        (object("Subscription", "name: a, namespace: bank", foreign), "does not list namespace bank"),
        (
            object("Topic", "name: a", "brokerRef: {name: events}, topicName: order-events"),
            "each topic name once",
        ),
    ] {
        let error = parse(&more).unwrap_err();
        assert!(error.contains(expected), "{more}: {error}");
    }
}

#[test]
fn the_times_of_a_replay_need_no_quotes() {
    let replay = "replay: {from: 1970-01-01T01:00:02+01:00, until: 1970-01-01T00:00:03.25Z}";
    let manifests = parse(&subscription(&format!("{TO_BILLING}, {replay}"))).unwrap();
    let span = manifests.topic_objects().subscriptions[2].replay.unwrap();
    assert_eq!((span.from_ms, span.until_ms, span.ends_delivery), (2_000, Some(3_250), false));
    assert!(manifests.warnings().is_empty());
}

#[test]
fn a_topic_of_another_team_need_not_be_in_the_files() {
    let manifests =
        parse(&subscription("topicRef: {name: rates, namespace: bank}, queueRef: {name: billing}")).unwrap();
    assert_eq!((manifests.topic_objects().subscriptions.len(), manifests.warnings().len()), (2, 1));
}

#[test]
fn an_endpoint_is_paused_until_its_secret_is_in_the_files() {
    let hook = subscription(
        "topicRef: {name: order-events}, retry: Backoff, filterPolicy: {a: [1]}, filterPolicyScope: MessageBody, \
         http: {url: 'http://127.0.0.1/', authorizationSecretRef: {name: hook, key: header}}",
    );
    for (secret, expected) in [
        ("metadata: {name: hook}, stringData: {header: Bearer x}", Some("Bearer x")),
        ("metadata: {name: hook}, data: {header: QmVhcmVyIHgK}", Some("Bearer x")),
        ("metadata: {name: hook}, data: {header: '?'}", None),
        ("metadata: {name: hook, namespace: bank}, stringData: {header: Bearer x}", None),
    ] {
        let manifests = parse(&format!("{hook}---\n{{apiVersion: v1, kind: Secret, {secret}}}")).unwrap();
        let declared = &manifests.topic_objects().subscriptions[2];
        let Target::Http(http) = &declared.target else { panic!("{declared:?}") };
        assert_eq!(http.authorization.as_ref().map(|Secret(text)| text.as_str()), expected);
        assert_eq!(
            (declared.paused, manifests.warnings().is_empty()),
            (expected.is_none(), expected.is_some())
        );
        assert_eq!(declared.filter, MessageFilter::BodyPolicy(r#"{"a":[1]}"#.into()));
        assert_eq!(declared.retry, Some(Retry::Backoff));
    }
}

#[test]
fn filters_that_yaml_reads_otherwise_are_refused() {
    let warnings = |filter: &str| {
        let text = "# 订单\r\n".to_owned() + &subscription(&format!("{TO_BILLING}, {filter}"));
        parse(&text).map(|manifests| Vec::from_iter(manifests.warnings().iter().map(ToString::to_string)))
    };
    let line = EXAMPLE.lines().count() + 3;
    for (policy, expected) in [
        (
            "{country: [NO, SE]}",
            ".country[0]: NO is read as false; allowed: \"NO\" in quotes for the text, or else false",
        ),
        ("{a: [x, on]}", ".a[1]: on is read as true"),
        ("{a: [y]}", ".a[0]: y is read as true"),
        ("{a: [Off]}", ".a[0]: Off is read as false"),
        ("{a: [True]}", ".a[0]: True is read as true"),
        ("{a: [{anything-but: [1.10]}]}", ".a[0].anything-but[0]: 1.10 is read as 1.1"),
        ("{a: [~]}", ".a[0]: ~ is read as null"),
        ("{a: [NULL]}", ".a[0]: NULL is read as null"),
        ("{a: [+47]}", ".a[0]: +47 is read as 47"),
        ("{a: [0x1F]}", ".a[0]: 0x1F is read as 31"),
        ("{a: [12e3]}", ".a[0]: 12e3 is read as 12000"),
        ("{a: [010]}", ".a[0]: 010 is text here, but a number to kubectl"),
        ("{a: [1_000]}", ".a[0]: 1_000 is text here"),
        ("{on: [x]}", ".on: kubectl reads the name on as true or false"),
        ("{$or: [{a: [x]}, {exists: [no]}]}", ".$or[1].exists[0]: no is read as false"),
    ] {
        let error = warnings(&format!("filterPolicy: {policy}")).unwrap_err();
        let expected = format!("a.yaml:{line}: spec.filterPolicy{expected}");
        assert!(error.lines().count() == 1 && error.starts_with(&expected), "{policy}: {error}");
    }
    for policy in [
        r#"{"on": ["NO", '010', "1.10", 1.2.3, true, false , null, -7, 1.5, 1e+06, 1.0e-7, 0.0000001, &one 1, *one]}"#,
        "{a: [{numeric: ['<', 9.90]}, {exists: yes}]}",
    ] {
        assert_eq!(warnings(&format!("filterPolicy: {policy}")), Ok(Vec::new()));
    }
    for (filter, expected) in [("filterPolicy: ~", "filters nothing"), ("filterTags: [010]", "is text here")]
    {
        assert!(warnings(filter).unwrap()[0].contains(expected), "{filter}");
    }
    let json = r#"{"apiVersion": "cmq.dev/v1alpha1", "kind": "Subscription", "metadata": {"name": "a"}, "spec":
        {"topicRef": {"name": "t", "namespace": "b"}, "queueRef": {"name": "q"}, "filterPolicy": {"a": [9.90]}}}"#;
    manifests::parse(&Texts::of(Path::new("a.json"), json.into()), Naming::Shared).unwrap();
    let error = parse(&subscription(&format!("{TO_BILLING}, filterTags: [NO]"))).unwrap_err();
    assert!(error.contains("spec.filterTags[0]: is false, because it has no quotes"), "{error}");
}
