//! The cases of `crds/tests/cases`, each of which a real API server takes or refuses too (`e2e/kinds.py`).

use std::collections::BTreeSet;

use super::*;

const VALID: [&str; 4] = [
    include_str!("../../../../crds/tests/cases/valid.yaml"),
    include_str!("../../../../crds/tests/cases/broker-valid.yaml"),
    include_str!("../../../../crds/tests/cases/topic-valid.yaml"),
    include_str!("../../../../crds/tests/cases/subscription-valid.yaml"),
];
const INVALID: [&str; 3] = [
    include_str!("../../../../crds/tests/cases/invalid.yaml"),
    include_str!("../../../../crds/tests/cases/broker-invalid.yaml"),
    include_str!("../../../../crds/tests/cases/topic-invalid.yaml"),
];
const CHANGES: &str = include_str!("../../../../crds/tests/cases/changes.yaml");

/// Each document with its text and kind.
fn documents(cases: &str) -> Vec<(&str, Kind, Value)> {
    let read = |text| {
        let object: Value = serde_saphyr::from_str(text).unwrap();
        let kind = object["kind"].as_str().and_then(Kind::named).unwrap_or(Kind::Queue);
        (text, kind, object)
    };
    cases.split("\n---\n").map(read).collect()
}

/// What the last comment before an object says.
fn expected(text: &str) -> &str {
    text.lines().filter_map(|line| line.strip_prefix("# ")).next_back().unwrap()
}

/// Whether an error is at the field, and allows what a comment `field: allowed` says.
fn says(error: &FieldError, comment: &str) -> bool {
    let (path, allowed) = comment.split_once(": ").unwrap();
    error.path.to_string() == path && error.allowed.contains(allowed)
}

/// The rules of a schema, those about changes or the others.
fn rules(schema: &Value, about_changes: bool) -> BTreeSet<String> {
    let own = schema["x-kubernetes-validations"].as_array().into_iter().flatten();
    let own = own.filter(|rule| rule["rule"].as_str().unwrap().contains("oldSelf") == about_changes);
    let own = own.map(|rule| rule["message"].as_str().unwrap().to_owned());
    let properties = schema["properties"].as_object().into_iter().flat_map(|properties| properties.values());
    own.chain(properties.flat_map(|property| rules(property, about_changes))).collect()
}

fn all_rules(about_changes: bool) -> BTreeSet<String> {
    Kind::ALL.iter().flat_map(|kind| rules(kind.schema(), about_changes)).collect()
}

#[test]
fn a_refused_url_shows_neither_password_nor_query() {
    for url in [
        "https://id:made-up@sqs.example/1/jobs",
        "sqs://id:made-up/more@",
        "id:made-up@sqs.example/1/jobs",
        "https://sqs.example/1/jobs?to=a@b&token=made-up",
    ] {
        for source in [serde_json::json!({ "url": url }), url.into()] {
            let queue = serde_json::json!({
                "apiVersion": API_VERSION, "kind": "Queue", "metadata": { "name": "jobs" }, "spec": { "source": source },
            });
            let errors = format!("{:?}", Kind::Queue.check(queue).unwrap_err());
            assert!(errors.contains("may hold a secret") && !errors.contains("made-up"), "{errors}");
        }
    }
    assert_eq!(words::quoted("ftp://sqs.example/1/jobs"), r#""ftp://sqs.example/1/jobs""#);
}

#[test]
fn right_objects_are_taken_as_they_are_written_and_as_they_are_kept() {
    for (text, kind, object) in VALID.iter().flat_map(|cases| documents(cases)) {
        let kept = kind.check(object).unwrap_or_else(|errors| panic!("{errors:?}\n{text}"));
        assert_eq!(kind.check(kept.clone()), Ok(kept), "{text}");
    }
}

#[test]
fn wrong_objects_are_refused_at_the_field() {
    let mut broken = BTreeSet::new();
    for (text, kind, object) in INVALID.iter().flat_map(|cases| documents(cases)) {
        let Err(errors) = kind.check(object) else { panic!("taken:\n{text}") };
        assert!(errors.iter().any(|error| says(error, expected(text))), "{}: {errors:#?}", expected(text));
        broken.extend(errors.into_iter().map(|error| error.allowed));
    }
    let rules = all_rules(false);
    assert!(
        rules.len() > 14 && rules.is_subset(&broken),
        "no object breaks {:#?}",
        rules.difference(&broken)
    );
}

#[test]
fn changes_are_taken_or_refused() {
    let mut broken = BTreeSet::new();
    for change in documents(CHANGES).chunks(2) {
        let [(text, kind, old), (_, _, new)] = change else { panic!("half a change: {change:?}") };
        let [old, new] = [old, new].map(|object| kind.check(object.clone()).unwrap());
        let errors = kind.check_change(&old, &new);
        match expected(text) {
            "taken" => assert_eq!(errors, [], "{text}"),
            comment => assert!(errors.iter().any(|error| says(error, comment)), "{comment}: {errors:#?}"),
        }
        broken.extend(errors.into_iter().map(|error| error.problem));
    }
    assert_eq!(broken, all_rules(true), "every rule is broken by some change");
}
