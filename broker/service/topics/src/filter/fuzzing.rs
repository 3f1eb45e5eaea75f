//! Fuzz targets for filters. An input is a filter on one line, then a message.

use cmq_base::fuzzing::{Target, texts, texts_as_seeds};

use super::{Candidate, Filter, PolicyScope};

pub const TARGETS: &[Target] = &[
    Target { name: "binding_key", run: binding_key, seeds: || texts_as_seeds(&["#.a.*.#.b\nx.a.a.b"]) },
    Target { name: "filter_policy", run: filter_policy, seeds: || texts_as_seeds(&POLICIES) },
];

const POLICIES: [&str; 2] = [
    r#"{"a":{"b":[1.5,null,{"numeric":[">",0,"<=",9]}]},"$or":[{"c":[{"exists":false}]},{"d":[{"cidr":"192.0.2.0/25"}]}]}
{"a":[{"b":3}],"c":true,"d":"192.0.2.1"}"#,
    r#"{"a":[{"wildcard":"a*b\\**c"},{"equals-ignore-case":"É"},{"anything-but":{"prefix":"a"}},{"anything-but":[1,"a"]}]}
{"a":["a","ab*c"]}"#,
];

fn binding_key(input: &[u8]) {
    let [key, routing_key] = texts(input).map(String::from_utf8_lossy);
    let Ok(filter) = Filter::binding_keys(&[&key]) else { return };
    let matches = |routing_key: &str| filter.matches(&Candidate::new(b"", &[], &[], routing_key));
    assert!(matches(&key), "a binding key matches itself");
    assert!(!matches(&routing_key) || key == routing_key || key.contains(['*', '#']));
}

fn filter_policy(input: &[u8]) {
    let [policy, body] = texts(input);
    let Ok(filter) = Filter::policy(&String::from_utf8_lossy(policy), PolicyScope::Body) else { return };
    let message = Candidate::new(body, &[], &[], "");
    let matches = filter.matches(&message);
    assert_eq!(filter.failed_conditions(&message).is_empty(), matches, "each refusal has a reason");
    assert!(!matches || filter.is_empty() || body.trim_ascii_start().starts_with(b"{"));
}
