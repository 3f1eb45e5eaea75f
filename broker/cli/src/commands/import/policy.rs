//! The grants that the policy of a queue or topic amounts to. In doubt there is none, and a warning.

use std::collections::{BTreeMap, BTreeSet, HashSet};

use cmq_model::grant::Right;
use cmq_model::identity::Subject;
use serde_json::Value;

/// Each right, and the actions that it takes together.
pub(super) type Actions = [(Right, &'static [&'static str])];

pub(super) const QUEUE_ACTIONS: &Actions = &[
    (Right::View, &["sqs:GetQueueAttributes"]),
    (Right::Send, &["sqs:SendMessage"]),
    (Right::Receive, &["sqs:ReceiveMessage", "sqs:DeleteMessage"]),
    (Right::Manage, &["sqs:PurgeQueue", "sqs:StartMessageMoveTask"]),
];
/// `sns:Subscribe` gives no `manage`, which also removes the subscriptions of others.
pub(super) const TOPIC_ACTIONS: &Actions =
    &[(Right::View, &["sns:GetTopicAttributes"]), (Right::Send, &["sns:Publish"])];
/// Actions that a program cannot do without, so that their loss is worth a warning.
const ESSENTIAL: [&str; 4] = ["sqs:ReceiveMessage", "sqs:DeleteMessage", "sqs:PurgeQueue", "sns:Subscribe"];

#[derive(Default)]
pub(super) struct Granted {
    pub(super) rights: BTreeMap<Subject, BTreeSet<Right>>,
    /// What the policy allows, and the grants do not.
    pub(super) warnings: Vec<String>,
}

pub(super) struct Translator<'a> {
    pub(super) roles: &'a BTreeMap<String, Subject>,
    /// The ARNs of the imported topics, whose Subscriptions deliver without a grant.
    pub(super) topics: HashSet<&'a str>,
}

impl Translator<'_> {
    /// Reads the policy of the resource with this ARN.
    pub(super) fn translate(&self, policy: Option<&str>, arn: &str, actions: &Actions) -> Granted {
        let mut granted = Granted::default();
        let Ok(policy) = serde_json::from_str::<Value>(policy.unwrap_or("{}")) else {
            granted.warnings.push("its Policy gives no grant, because it is not JSON".into());
            return granted;
        };
        let statements = items(&policy["Statement"]);
        if statements.iter().any(|statement| statement["Effect"] != "Allow") {
            granted.warnings.push("its Policy gives no grant, because it has a Deny".into());
            return granted;
        }
        // By role, because two roles that each lack an action must not add up to a right.
        let mut allowed: BTreeMap<&str, Vec<&str>> = BTreeMap::new();
        for (number, statement) in (1..).zip(statements).filter(|(_, it)| !self.needs_no_grant(it)) {
            let mut warn = |reason: &str| {
                granted.warnings.push(format!("statement {number} of its Policy gives no grant: {reason}"));
            };
            if let Some(reason) = obstacle(statement, arn) {
                warn(reason);
                continue;
            }
            for principal in principals(statement) {
                if self.roles.contains_key(principal) {
                    allowed.entry(principal).or_default().extend(texts(&statement["Action"]));
                } else {
                    warn(&format!("the map has no role {principal}"));
                }
            }
        }
        for (role, patterns) in allowed {
            let allows = |action: &str| {
                patterns.iter().any(|pattern| matches(&pattern.to_lowercase(), &action.to_lowercase()))
            };
            let kept = Vec::from_iter(actions.iter().filter(|(_, all)| all.iter().all(|it| allows(it))));
            let service = actions[0].1[0].split(':').next().unwrap_or_default();
            for action in ESSENTIAL.into_iter().filter(|it| it.starts_with(service) && allows(it)) {
                if !kept.iter().any(|(_, all)| all.contains(&action)) {
                    granted.warnings.push(format!("{role} loses {action}, because each right allows more"));
                }
            }
            if !kept.is_empty() {
                let rights = granted.rights.entry(self.roles[role].clone()).or_default();
                rights.extend(kept.iter().map(|(right, _)| *right));
            }
        }
        granted
    }

    /// Whether it is the default of SNS, which admits the owner, or admits only imported topics.
    fn needs_no_grant(&self, statement: &Value) -> bool {
        let operators = statement["Condition"].as_object().into_iter().flat_map(|all| all.values());
        let conditions = operators.filter_map(Value::as_object).flatten();
        let sources = conditions.filter(|(key, _)| key.eq_ignore_ascii_case("aws:SourceArn"));
        let sources = Vec::from_iter(sources.flat_map(|(_, arns)| texts(arns)));
        statement["Sid"] == "__default_statement_ID" && !statement["Condition"].is_null()
            || !sources.is_empty() && sources.iter().all(|arn| self.topics.contains(*arn))
    }
}

fn obstacle(statement: &Value, arn: &str) -> Option<&'static str> {
    let has = |member: &str| !statement[member].is_null();
    if has("Condition") {
        Some("it has a condition")
    } else if has("NotPrincipal") || has("NotAction") || has("NotResource") {
        Some("it has exceptions")
    } else if has("Resource") && !texts(&statement["Resource"]).any(|pattern| matches(pattern, arn)) {
        Some("it is about another resource")
    } else {
        None
    }
}

/// Roles, accounts, services or `*`.
fn principals(statement: &Value) -> Vec<&str> {
    match &statement["Principal"] {
        Value::Object(kinds) => kinds.values().flat_map(texts).collect(),
        other => texts(other).collect(),
    }
}

/// A policy has one value wherever it may have a list.
fn items(value: &Value) -> &[Value] {
    match value {
        Value::Array(items) => items,
        Value::Null => &[],
        one => std::slice::from_ref(one),
    }
}

fn texts(value: &Value) -> impl Iterator<Item = &str> {
    items(value).iter().filter_map(Value::as_str)
}

/// `*` stands for any text.
fn matches(pattern: &str, text: &str) -> bool {
    let Some((head, tail)) = pattern.split_once('*') else { return pattern == text };
    let (middle, end) = tail.rsplit_once('*').unwrap_or(("", tail));
    let rest = text.strip_prefix(head).and_then(|rest| rest.strip_suffix(end));
    rest.and_then(|rest| middle.split('*').try_fold(rest, |rest, part| Some(rest.split_once(part)?.1)))
        .is_some()
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn allow(action: Value) -> Value {
        json!({"Effect": "Allow", "Principal": {"AWS": "arn:role"}, "Action": action, "Resource": "arn:*:jobs"})
    }

    fn with(member: &str, value: Value) -> Value {
        let mut statement = allow(json!("sqs:*"));
        statement[member] = value;
        statement
    }

    /// The rights, and the number of warnings.
    fn translate(statements: Value) -> (String, usize) {
        let worker: Subject = "shop/worker".parse().unwrap();
        let roles = BTreeMap::from(["arn:role", "arn:twin"].map(|role| (role.to_owned(), worker.clone())));
        let translator = Translator { roles: &roles, topics: HashSet::from(["arn:news"]) };
        let policy = json!({ "Statement": statements }).to_string();
        let granted = translator.translate(Some(&policy), "arn:sqs:jobs", QUEUE_ACTIONS);
        let rights = Vec::from_iter(granted.rights.values().flatten().map(|right| right.name()));
        (rights.join(" "), granted.warnings.len())
    }

    #[test]
    fn a_right_takes_all_its_actions() {
        let (receive, delete) = (allow(json!("sqs:ReceiveMessage")), allow(json!(["SQS:delete*"])));
        assert_eq!(translate(allow(json!("sqs:*"))), ("view send receive manage".into(), 0));
        assert_eq!(translate(allow(json!("sqs:S*d*age"))), ("send".into(), 0));
        assert_eq!(translate(json!([receive, delete])), ("receive".into(), 0));
        assert_eq!(translate(json!([receive])), (String::new(), 1));
        let mut twin = delete;
        twin["Principal"]["AWS"] = json!("arn:twin");
        assert_eq!(translate(json!([receive, twin])), (String::new(), 2));
    }

    #[test]
    fn what_is_not_plainly_allowed_gives_no_grant() {
        for statements in [
            json!([allow(json!("sqs:*")), with("Effect", json!("Deny"))]),
            with("Condition", json!({"Bool": {"aws:SecureTransport": "true"}})),
            with("Condition", json!({"ArnEquals": {"aws:SourceArn": ["arn:news", "arn:bucket"]}})),
            with("NotAction", json!("sqs:SendMessage")),
            with("Resource", json!(["arn:sqs:jobs-dead"])),
            with("Principal", json!("*")),
            with("Principal", json!({"Service": "s3.amazonaws.com"})),
        ] {
            assert_eq!(translate(statements.clone()), (String::new(), 1), "{statements}");
        }
        let delivery = with("Condition", json!({"ArnEquals": {"aws:sourceArn": "arn:news"}}));
        assert_eq!(translate(delivery), (String::new(), 0));
    }
}
