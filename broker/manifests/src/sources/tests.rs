use std::path::Path;

use cmq_admin::names::Naming;

use super::*;
use crate::Texts;

const SOURCE: &str = "source: {url: 'https://sqs.example/1/jobs', region: r, secretRef: {name: aws}, caRef: {name: aws, key: ca}}";
const KEY: &str = "AWS_ACCESS_KEY_ID: id, AWS_SECRET_ACCESS_KEY: made-up";

/// The source of a Queue of `shop` beside a Secret, and the warnings.
fn read(spec: &str, namespace: &str, data: &str) -> (Option<Source>, String) {
    let text = format!(
        "{{apiVersion: cmq.dev/v1alpha1, kind: Queue, metadata: {{name: jobs, namespace: shop}}, spec: {{{spec}}}}}\n---\n\
         {{apiVersion: v1, kind: Secret, metadata: {{name: aws, namespace: {namespace}}}, stringData: {{{data}}}}}\n"
    );
    let texts = Texts::from_reader(Path::new("a.yaml"), text.as_bytes()).unwrap();
    let manifests = crate::parse(&texts, Naming::Shared).unwrap();
    (
        manifests.queues().remove(0).links.source,
        manifests.warnings().iter().map(ToString::to_string).collect(),
    )
}

#[test]
fn a_source_gets_its_key_from_a_secret_of_the_files() {
    let key = SourceKey {
        id: "id".into(),
        secret: Secret("made-up".into()),
        session_token: Some(Secret("t".into())),
    };
    let source = Source {
        url: "https://sqs.example/1/jobs".into(),
        region: Some("r".into()),
        ca: Some("pem".into()),
        key: Some(key),
        agreed_namespace: None,
    };
    assert_eq!(
        read(SOURCE, "shop", &format!("{KEY}, AWS_SESSION_TOKEN: t, ca: pem")),
        (Some(source), String::new())
    );
}

#[test]
fn a_source_has_no_key_while_its_namespace_lacks_a_secret() {
    let whole = format!("{KEY}, ca: pem");
    for (namespace, data) in
        [("bank", whole.as_str()), ("shop", KEY), ("shop", "AWS_ACCESS_KEY_ID: id, ca: pem")]
    {
        let (source, warnings) = read(SOURCE, namespace, data);
        assert_eq!(source.unwrap().key, None);
        assert!(warnings.contains("have no Secret aws"), "{warnings}");
    }
}

#[test]
fn a_move_between_queues_is_valid_but_names_the_way_without_an_operator() {
    for spec in ["source: {queueRef: {name: old}}", "drainTo: {name: new}"] {
        let (source, warnings) = read(spec, "shop", KEY);
        assert!(source.is_none() && warnings.contains("the url of the old one"), "{warnings}");
    }
}
