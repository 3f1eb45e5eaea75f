//! Filter policies against messages. A row has a policy, messages that match, and messages that do not.

use cmq_engine::head::{Attribute, AttributeValue};
use serde_json::{Map, Value, json};

use crate::filter::{Candidate, Filter, FilterError, PolicyScope};

fn attribute((name, value): (String, Value)) -> Attribute {
    let (data_type, text) = match value {
        Value::String(text) => ("String", text),
        Value::Array(_) => ("String.Array", value.to_string()),
        _ => ("Number", value.to_string()),
    };
    Attribute { name: name.into(), data_type: data_type.into(), value: AttributeValue::Text(text.into()) }
}

#[test]
fn policies_on_attributes() {
    for (policy, matching, others) in [
        (r#"{"k":["a","b"]}"#, r#"{"k":"b"}"#, r#"{"k":"B"} {"j":"b"} {}"#),
        (r#"{"k":["a"],"j":["b"]}"#, r#"{"k":"a","j":"b","i":"c"}"#, r#"{"k":"a"}"#),
        (r#"{"k":["a"]}"#, r#"{"k":["c","a"]}"#, r#"{"k":["c"]}"#),
        (r#"{"k":[7]}"#, r#"{"k":7} {"k":7.0} {"k":[7,8]}"#, r#"{"k":"7"}"#),
        (r#"{"k":[{"numeric":[">",0,"<=",9]}]}"#, r#"{"k":9} {"k":0.5}"#, r#"{"k":0} {"k":10}"#),
        (r#"{"k":[{"prefix":"ab"},{"suffix":"z"}]}"#, r#"{"k":"abc"} {"k":"yz"}"#, r#"{"k":"zab"}"#),
        (r#"{"k":[{"equals-ignore-case":"ab"}]}"#, r#"{"k":"aB"}"#, r#"{"k":"abc"}"#),
        (r#"{"k":[{"wildcard":"a*c"}]}"#, r#"{"k":"ac"} {"k":"abbc"}"#, r#"{"k":"acd"}"#),
        (
            r#"{"k":[{"anything-but":["a","b"]}]}"#,
            r#"{"k":"c"} {"k":["a","c"]}"#,
            r#"{"k":"a"} {"k":["a","b"]}"#,
        ),
        (r#"{"k":[{"anything-but":{"prefix":"a"}}]}"#, r#"{"k":"ba"}"#, r#"{"k":"ab"}"#),
        (r#"{"k":[null,{"anything-but":"a"}]}"#, r#"{"k":"b"}"#, "{}"),
        (r#"{"k":[{"exists":true}]}"#, r#"{"k":"a"}"#, r#"{"j":"a"}"#),
        (r#"{"k":[{"exists":false}]}"#, r#"{"j":"a"}"#, r#"{"k":"a"} {}"#),
        (r#"{"k":[9007199254740993]}"#, r#"{"k":9007199254740993}"#, r#"{"k":9007199254740992}"#),
        (r#"{"k":[{"anything-but":[1,2]}]}"#, r#"{"k":3} {"k":"1"}"#, r#"{"k":2.0}"#),
        (
            r#"{"k":[{"wildcard":"ab**b*ba"}]}"#,
            r#"{"k":"abbba"} {"k":"ab-b-ba"}"#,
            r#"{"k":"aba"} {"k":"abba"}"#,
        ),
        (
            r#"{"k":[{"prefix":{"equals-ignore-case":"éB"}}]}"#,
            r#"{"k":"Ébc"} {"k":"éb"}"#,
            r#"{"k":"é"} {"k":"céb"}"#,
        ),
        (
            r#"{"k":[{"suffix":{"equals-ignore-case":".Png"}}]}"#,
            r#"{"k":"a.pNG"}"#,
            r#"{"k":"png"} {"k":".pnga"}"#,
        ),
        (
            r#"{"k":[{"anything-but":{"equals-ignore-case":"ab"}}]}"#,
            r#"{"k":"abc"}"#,
            r#"{"k":"AB"} {"j":"c"}"#,
        ),
        (
            r#"{"k":[{"anything-but":{"equals-ignore-case":["a","b"]}}]}"#,
            r#"{"k":"c"}"#,
            r#"{"k":"A"} {"k":"B"}"#,
        ),
        (
            r#"{"k":[{"anything-but":{"prefix":["a/","b/"]}}]}"#,
            r#"{"k":"c/a/"}"#,
            r#"{"k":"a/c"} {"k":"b/c"}"#,
        ),
        (r#"{"k":[{"anything-but":{"wildcard":["a*","*z"]}}]}"#, r#"{"k":"za"}"#, r#"{"k":"ab"} {"k":"yz"}"#),
        (r#"{"k":[{"exactly":"a*"}]}"#, r#"{"k":"a*"}"#, r#"{"k":"ab"} {"k":"A*"}"#),
        (r#"{"k":[{"numeric":["=",0.123456]}]}"#, r#"{"k":0.123456}"#, r#"{"k":0.1234567} {"k":0.12346}"#),
        (
            r#"{"k":[{"numeric":[">",-1e-9,"<",1e-9]}]}"#,
            r#"{"k":0} {"k":-1e-10}"#,
            r#"{"k":1e-9} {"k":-1e-8}"#,
        ),
        (r#"{"k":[0]}"#, r#"{"k":-0.0}"#, r#"{"k":1e-300}"#),
        (
            r#"{"k":[{"numeric":["<",-9007199254740992]}]}"#,
            r#"{"k":-9007199254740993} {"k":-1e300}"#,
            r#"{"k":-9007199254740992}"#,
        ),
        (r#"{"k":[{"wildcard":"a\\*"}]}"#, r#"{"k":"a*"}"#, r#"{"k":"ab"}"#),
    ] {
        let filter = Filter::policy(policy, PolicyScope::Attributes).unwrap();
        let matches = |json: &str| {
            let members: Map<String, Value> = serde_json::from_str(json).unwrap();
            let attributes: Vec<_> = members.into_iter().map(attribute).collect();
            filter.matches(&Candidate::new(b"m", &attributes, &[], ""))
        };
        assert!(matching.split(' ').all(matches), "{policy} misses one of {matching}");
        assert!(!others.split(' ').any(matches), "{policy} matches one of {others}");
    }
}

#[test]
fn policies_on_bodies() {
    for (policy, matching, others) in [
        (r#"{"k":["a"]}"#, r#"{"k":["b","a"]}"#, r#"a {"k":[]}"#),
        (r#"{"k":[""]}"#, r#"{"k":"","j":[]}"#, r#"{"j":""}"#),
        (r#"{"k":[true,null]}"#, r#"{"k":true} {"k":null}"#, r#"{"k":"true"} {"j":1}"#),
        (r#"{"k.j":["a"]}"#, r#"{"k":{"j":"a"}} {"k.j":"a"}"#, r#"{"j":"a"}"#),
        (r#"{"k":{"j":["a"]}}"#, r#"{"k":[[{"j":"a"}],{"j":"b"}]}"#, r#"{"k":"a"}"#),
        (r#"{"k":[{"exists":true}]}"#, r#"{"k":0}"#, r#"{"k":{"j":1}} {"k":null}"#),
        (r#"{"k":[{"cidr":"192.0.2.0/25"}]}"#, r#"{"k":"192.0.2.127"}"#, r#"{"k":"192.0.2.128"} {"k":"x"}"#),
        (r#"{"k":[1],"$or":[{"j":[2]},{"i":[3]}]}"#, r#"{"k":1,"i":3}"#, r#"{"k":1} {"j":2,"i":3}"#),
        (r#"{"kj":["a"]}"#, r#"{"kj":"a"}"#, r#"{"k":{"j":"a"}} {"k":"a"} [{"kj":"a"}]"#),
        (
            r#"{"k":[{"cidr":"2001:db8::/32"}]}"#,
            r#"{"k":"2001:db8::1"}"#,
            r#"{"k":"2001:db9::1"} {"k":"192.0.2.1"}"#,
        ),
        (r#"{"k":[{"exists":false}]}"#, r#"{} {"k":null} {"k":[]}"#, r#"{"k":"a"} [] a"#),
        (r#"{"k":[{"exists":false},"a"]}"#, r#"{} {"k":["b","a"]}"#, r#"{"k":"b"}"#),
        (
            r#"{"a":{"k":[1],"j":[2]}}"#,
            r#"{"a":[{"k":1},{"k":1,"j":2},{"j":2}]} {"a":[{"k":[0,1],"j":[2,0]}]} {"a":{"k":1},"a.j":2}"#,
            r#"{"a":[{"k":1},{"j":2}]} {"a":[[{"k":1,"j":0},{"k":0,"j":2}]]}"#,
        ),
        (
            r#"{"a.k":[1],"a.b.j":[2]}"#,
            r#"{"a":[{"k":1,"b":[{},{"j":2}]}]}"#,
            r#"{"a":[{"k":1},{"b":{"j":2}}]}"#,
        ),
        (
            r#"{"a":{"k":[1]},"b":{"k":[2]}}"#,
            r#"{"a":[{"k":1},{"k":0}],"b":[{"k":0},{"k":2}]}"#,
            r#"{"a":[{"k":1}]}"#,
        ),
        (
            r#"{"a":{"k":[1]},"$or":[{"a":{"j":[2]}},{"i":[3]}]}"#,
            r#"{"a":[{"k":1,"j":2}]} {"a":[{"k":1},{"j":2}],"i":3}"#,
            r#"{"a":[{"k":1},{"j":2}]}"#,
        ),
        (
            r#"{"a":{"k":[1],"j":[{"exists":false}]}}"#,
            r#"{"a":[{"k":1},{"k":1,"j":2}]} {"a":[{"j":2},{"k":1}]}"#,
            r#"{"a":[{"k":1,"j":2},{"k":0}]}"#,
        ),
        (r#"{"a":{"j":[{"exists":false}]}}"#, r#"{"a":[{"k":1},{}]}"#, r#"{"a":[{},{"j":2},{}]}"#),
        (r#"{"k":[1],"$or":[{"k":[2]},{"j":[3]}]}"#, r#"{"k":[1,2]}"#, r#"{"k":[1,3]}"#),
        (r#"{"k":{"$or":[{"j":[2]},{"i":[3]}]}}"#, r#"{"k":{"i":3}}"#, r#"{"i":3}"#),
    ] {
        let filter = Filter::policy(policy, PolicyScope::Body).unwrap();
        let matches = |body: &str| filter.matches(&Candidate::new(body.as_bytes(), &[], &[], ""));
        assert!(matching.split(' ').all(matches), "{policy} misses one of {matching}");
        assert!(!others.split(' ').any(matches), "{policy} matches one of {others}");
    }
}

#[test]
fn an_empty_policy_matches_everything() {
    for policy in ["", "{}", " { } "] {
        assert!(Filter::policy(policy, PolicyScope::Body).unwrap().matches(&Candidate::new(
            b"m",
            &[],
            &[],
            ""
        )));
    }
}

#[test]
fn a_bad_policy_is_refused_with_its_reason() {
    for (policy, reason) in [
        ("{", "failed to parse JSON."),
        ("[]", "failed to parse JSON."),
        (r#"{"k":"a"}"#, r#""k" must be an object or an array"#),
        (r#"{"k":[]}"#, "Empty arrays"),
        (r#"{"k":{}}"#, "Empty objects"),
        (r#"{"$or":[{"k":[1]}]}"#, "$or must be"),
        (
            r#"{"a":[1],"b":[1],"c":[1],"d":[1],"e":[1],"f":[1]}"#,
            "Filter policy can not have more than 5 keys",
        ),
        (r#"{"k":[[1]]}"#, "Match value must be"),
        (r#"{"k":[{"prefix":"a","suffix":"b"}]}"#, "Only one key"),
        (r#"{"k":[{"regex":"a"}]}"#, "Unrecognized match type regex"),
        (r#"{"k":[{"suffix":1}]}"#, "suffix match pattern must be a string"),
        (r#"{"k":[{"exists":"no"}]}"#, "exists match pattern"),
        (r#"{"k":[{"anything-but":{"cidr":"a"}}]}"#, "Unsupported anything-but pattern: cidr"),
        (r#"{"k":[{"anything-but":[]}]}"#, "Value of anything-but"),
        (r#"{"k":[{"anything-but":{"prefix":[]}}]}"#, "Value of anything-but"),
        (r#"{"k":[{"anything-but":{"prefix":["a",1]}}]}"#, "prefix match pattern must be a string"),
        (r#"{"k":[{"prefix":{"suffix":"a"}}]}"#, "prefix match pattern must be a string"),
        (r#"{"k":[{"cidr":"a"}]}"#, "Malformed CIDR, one '/'"),
        (r#"{"k":[{"cidr":"a/8"}]}"#, "Nonstandard IP address: a"),
        (r#"{"k":[{"cidr":"192.0.2.0/33"}]}"#, "Malformed CIDR, mask bits"),
        (r#"{"k":[{"numeric":[]}]}"#, "Invalid member in numeric match: ]"),
        (r#"{"k":[{"numeric":["~",1]}]}"#, "Unrecognized numeric range operator: ~"),
        (r#"{"k":[{"numeric":["=","1"]}]}"#, "Value of equals must be numeric"),
        (r#"{"k":[{"numeric":["<",1,">",0]}]}"#, "Too many elements"),
        (r#"{"k":[{"numeric":[">",1,2]}]}"#, "Bad value in numeric range: 2"),
        (r#"{"k":[{"numeric":[">",1,">",2]}]}"#, "Bad numeric range operator: >"),
        (r#"{"k":[{"numeric":[">",1,"<",1]}]}"#, "Bottom must be less than top"),
        (r#"{"k":[{"numeric":[">",1,"<",2,3]}]}"#, "Too many terms"),
    ] {
        let error = Filter::policy(policy, PolicyScope::Body).unwrap_err().to_string();
        assert!(error.starts_with(reason), "{policy}: {error}");
    }
    let nested = Filter::policy(r#"{"k":{"j":[1]}}"#, PolicyScope::Attributes);
    assert_eq!(nested.unwrap_err(), FilterError::NestedPolicy);
}

#[test]
fn complexity_multiplies_keys_and_adds_alternatives() {
    let is_valid = |policy: Value| Filter::policy(&policy.to_string(), PolicyScope::Body).is_ok();
    assert!(is_valid(json!({"a": {"b": [1, 2, 3]}, "c": vec![1; 25]})));
    assert!(!is_valid(json!({"a": {"b": [1, 2, 3]}, "c": vec![1; 26]})));
    assert!(is_valid(json!({"$or": [{"a": vec![1; 75]}, {"b": vec![1; 75]}]})));
    assert!(!is_valid(json!({"$or": [{"a": vec![1; 75]}, {"b": vec![1; 76]}]})));
    assert!(is_valid(json!({"a": [{"anything-but": {"prefix": vec!["p"; 150]}}], "b": [1, 2]})));
    assert!(!is_valid(json!({"a": [{"anything-but": {"prefix": vec!["p"; 151]}}]})));
}

/// Releases have stored such policies, because they count only the keys at the top level.
#[test]
fn a_policy_with_more_keys_than_sns_allows_still_decides() {
    for keys in [16, 17, 300] {
        let object = |value: Value| Value::from_iter((0..keys).map(|key| (format!("k{key}"), value.clone())));
        let policy = json!({"$or": [object(json!([1])), {"other": [1]}]}).to_string();
        let filter = Filter::policy(&policy, PolicyScope::Body).unwrap();
        let matches =
            |body: &Value| filter.matches(&Candidate::new(body.to_string().as_bytes(), &[], &[], ""));
        let mut body = object(json!(1));
        assert!(matches(&body), "{keys}");
        body["k9"] = json!(2);
        assert!(!matches(&body), "{keys}");
    }
}

#[test]
fn a_list_of_patterns_counts_for_each_alternative_beside_it() {
    let policy = |patterns: usize, alternatives: usize| {
        let patterns = Vec::from_iter((0..patterns).map(|number| format!("*{number}")));
        let any = Vec::from_iter((0..alternatives).map(|number| serde_json::json!({ "b": [number] })));
        let policy = serde_json::json!({ "a": [{ "anything-but": { "wildcard": patterns } }], "$or": any });
        cmq_base::filter_policy::Policy::on_body(&policy.to_string())
    };
    assert!(policy(75, 2).is_ok());
    assert!(policy(75, 3).is_err());
}
