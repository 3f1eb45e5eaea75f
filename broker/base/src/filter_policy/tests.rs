//! The indexes change no result, and keep the cost of policies apart from that of a document.

mod reference;

use fastrand::Rng;
use serde_json::json;

use super::*;

const KEYS: [&str; 5] = ["a", "a", "b", "a.b", ""];
const LETTERS: [&str; 7] = ["a", "a", "b", "B", "É", "İ", "0123456789abcdefg"];
const NUMBERS: [&str; 9] =
    ["0", "-0.0", "1", "1.0", "-2.5", "7", "9007199254740992", "9007199254740993", "18446744073709551615"];
const ADDRESSES: [&str; 4] = ["192.0.2.1", "192.0.2.200", "2001:db8::1", "::ffff:192.0.2.1"];

fn pick(random: &mut Rng, choices: &[&'static str]) -> &'static str {
    choices[random.usize(..choices.len())]
}

fn list(random: &mut Rng, lengths: std::ops::Range<usize>, draw: impl Fn(&mut Rng) -> String) -> String {
    Vec::from_iter((0..random.usize(lengths)).map(|_| draw(random))).join(",")
}

fn text(random: &mut Rng, letters: &[&'static str]) -> String {
    format!("\"{}\"", list(random, 0..5, |random| pick(random, letters).into()).replace(',', ""))
}

fn scalar(random: &mut Rng) -> String {
    match random.u8(..8) {
        0 => pick(random, &["null", "true", "false"]).into(),
        1 => format!("{:?}", pick(random, &ADDRESSES)),
        2 | 3 => pick(random, &NUMBERS).into(),
        _ => text(random, &LETTERS),
    }
}

/// As text, so that keys can repeat.
fn object(random: &mut Rng, depth: u8) -> String {
    format!(
        "{{{}}}",
        list(random, 1..4, |random| format!("{:?}:{}", pick(random, &KEYS), value(random, depth)))
    )
}

fn value(random: &mut Rng, depth: u8) -> String {
    match random.u8(..if depth == 0 { 2 } else { 6 }) {
        0 => scalar(random),
        1 => format!("[{}]", list(random, 0..8, scalar)),
        2 => object(random, depth - 1),
        3 => format!("[{}]", list(random, 0..4, |random| value(random, depth - 1))),
        _ => format!("[{}]", list(random, 1..5, |random| object(random, depth - 1))),
    }
}

fn condition(random: &mut Rng) -> String {
    let operator = pick(random, &["prefix", "suffix", "equals-ignore-case", "wildcard", "wildcard"]);
    let pattern = |random: &mut Rng| match operator {
        "wildcard" => text(random, &["*", "*", "*", "a", "b", "É", "0123456789abcdefg"]),
        _ => text(random, &LETTERS),
    };
    match random.u8(..11) {
        0 => scalar(random),
        1 | 2 => format!(r#"{{"exists":{}}}"#, random.bool()),
        3 => {
            let comparison = pick(random, &["=", "<", "<=", ">", ">="]);
            format!(r#"{{"numeric":["{comparison}",{}]}}"#, pick(random, &NUMBERS))
        }
        4 => format!(r#"{{"cidr":"{}/{}"}}"#, pick(random, &ADDRESSES), pick(random, &["0", "25", "32"])),
        5 => format!(r#"{{"anything-but":[{},{}]}}"#, pick(random, &NUMBERS), text(random, &LETTERS)),
        6 => format!(r#"{{"anything-but":{{"{operator}":[{}]}}}}"#, list(random, 1..4, pattern)),
        7 => {
            let end = pick(random, &["prefix", "suffix"]);
            format!(r#"{{"{end}":{{"equals-ignore-case":{}}}}}"#, text(random, &LETTERS))
        }
        _ => format!(r#"{{"{operator}":{}}}"#, pattern(random)),
    }
}

fn policy(random: &mut Rng, depth: u8) -> String {
    let member = |random: &mut Rng| match random.u8(..if depth == 0 { 2 } else { 5 }) {
        0 | 1 => format!("{:?}:[{}]", pick(random, &KEYS), list(random, 1..3, condition)),
        2 => format!(r#""$or":[{}]"#, list(random, 2..3, |random| policy(random, depth - 1))),
        _ => format!("{:?}:{}", pick(random, &KEYS), policy(random, depth - 1)),
    };
    format!("{{{}}}", list(random, 1..3, member))
}

fn fields(node: &Node) -> Vec<&Field> {
    match node {
        Node::All(parts) | Node::Any(parts) => parts.iter().flat_map(fields).collect(),
        Node::Field(field) => vec![field],
    }
}

#[test]
fn indexes_agree_with_a_plain_reference() {
    let mut random = Rng::with_seed(1);
    let policies = (0..150).filter_map(|_| {
        let json = policy(&mut random, 2);
        Some((Policy::on_body(&json).ok()??, json))
    });
    let (policies, mut outcomes) = (Vec::from_iter(policies), [0; 2]);
    for _ in 0..100 {
        let body = object(&mut random, 2);
        let tree: Value = serde_json::from_str(&body).unwrap();
        let [fresh, indexed] = [(); 2].map(|()| Document::of_body(body.as_bytes()).unwrap());
        for (policy, json) in &policies {
            let unmet = reference::unmet(&policy.root, &tree).into_iter().min_by_key(Vec::len).unwrap();
            outcomes[usize::from(unmet.is_empty())] += 1;
            let columns = fields(&policy.root).into_iter().filter_map(|field| field.column(&indexed));
            columns.for_each(Column::pay_for_all_indexes);
            for document in [&fresh, &indexed] {
                assert_eq!(policy.matches(document), unmet.is_empty(), "{json} {body}");
                let named = Vec::from_iter(policy.unmet_fields(document).into_iter().map(Field::key));
                assert_eq!(named, unmet, "{json} {body}");
                for field in fields(&policy.root) {
                    let leaves = reference::leaves(&tree, &field.path);
                    let holds = leaves.iter().any(|leaf| field.accepts(leaf))
                        || field.accepts_presence(false) && leaves.iter().all(|leaf| leaf.is_null());
                    assert_eq!(field.holds(document), holds, "{json} {body}");
                    assert!(
                        field.excerpts(document, usize::MAX).eq(leaves.into_iter().cloned()),
                        "{json} {body}"
                    );
                }
            }
        }
    }
    assert!(outcomes.iter().all(|count| *count > 200), "{outcomes:?}");
}

#[test]
fn conditions_cost_their_number_plus_that_of_the_values() {
    const VALUES: usize = 2_000;
    const CONDITIONS: usize = 2_000;
    let texts = Value::from_iter((0..VALUES).map(|n| format!("v{n}w")));
    let addresses = Value::from_iter((0..VALUES).map(|n| format!("2001:db8::{n}")));
    let numbers = Value::from_iter(0..VALUES);
    let objects = Value::from_iter((0..VALUES).map(|n| json!({"x": n, "y": n})));
    type PolicyOf = fn(usize) -> Value;
    let rows: [(&Value, PolicyOf); 14] = [
        (&numbers, |n| json!([VALUES + n])),
        (&numbers, |n| json!([{"numeric": [">", n, "<", n + 1]}])),
        (&texts, |n| json!([format!("v{n}")])),
        (&texts, |n| json!([{"prefix": format!("v{n}x")}])),
        (&texts, |n| json!([{"suffix": format!("x{n}w")}])),
        (&texts, |n| json!([{"equals-ignore-case": format!("V{n}")}])),
        (&texts, |n| json!([{"suffix": {"equals-ignore-case": format!("X{n}W")}}])),
        (&texts, |n| json!([{"wildcard": format!("v*x{n}*w")}])),
        (&texts, |n| json!([{"anything-but": {"prefix": ["v", n.to_string()]}}])),
        (&texts, |_| json!([{"anything-but": {"wildcard": "*w"}}])),
        (&json!(vec![1; VALUES]), |n| json!([{"anything-but": [1, n]}])),
        (&addresses, |n| json!([{"cidr": format!("2001:db8:1::{n}/128")}])),
        (&objects, |n| json!({"x": [n], "y": [n + 1]})),
        (&objects, |n| json!({"$or": [{format!("z{n}"): [1]}, {"x": [-1]}]})),
    ];
    for (values, of_number) in rows {
        let body = json!({"k": values}).to_string();
        let document = Document::of_body(body.as_bytes()).unwrap();
        for n in 0..CONDITIONS {
            let policy = Policy::on_body(&json!({"k": of_number(n)}).to_string()).unwrap().unwrap();
            assert!(!policy.matches(&document), "{}", of_number(n));
        }
        assert!(document.steps() < 50 * (VALUES + CONDITIONS), "{}: {}", of_number(0), document.steps());
    }
}

#[test]
fn an_attribute_that_is_no_array_is_a_string() {
    let attributes = [("a", "[1,[2]]"), ("b", "[1,"), ("c", "3")];
    let document =
        Document::of_attributes(attributes.into_iter().map(|(name, it)| (name, AttributeValue::Array(it))));
    let policy = Policy::on_attributes(r#"{"a":[2],"b":["[1,"],"c":["3"]}"#).unwrap().unwrap();
    assert!(policy.matches(&document.unwrap()));
}
