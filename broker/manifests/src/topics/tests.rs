use std::path::Path;

use cmq_admin::topics::{DeclareRequest, MessageFilter, Retry};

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
    manifests::parse(&texts).map_err(|error| error.to_string())
}

#[test]
fn the_example_declares_a_topic_with_two_subscriptions() {
    let manifests = parse("").unwrap();
    let DeclareRequest { topics, subscriptions, .. } = manifests.topic_declarations();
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
fn a_topic_of_another_team_need_not_be_in_the_files() {
    let manifests =
        parse(&subscription("topicRef: {name: rates, namespace: bank}, queueRef: {name: billing}")).unwrap();
    assert_eq!((manifests.topic_declarations().subscriptions.len(), manifests.warnings().len()), (2, 1));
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
        let declared = &manifests.topic_declarations().subscriptions[2];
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
