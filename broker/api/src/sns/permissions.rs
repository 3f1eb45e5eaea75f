//! The attribute `Policy` of a topic. It is stored for tools that read it back, and never enforced.

use cmq_engine::catalogue::Labels;
use cmq_engine::limits::LABELS_BYTES_MAX;
use cmq_topics::TopicError;
use serde_json::{Map, Value, json};

use super::labels::ATTRIBUTES;
use super::parameters::{self, missing};
use super::{Context, Error, Parameters};

/// The actions that the default policy grants.
const DEFAULT_ACTIONS: [&str; 8] = [
    "GetTopicAttributes",
    "SetTopicAttributes",
    "AddPermission",
    "RemovePermission",
    "DeleteTopic",
    "Subscribe",
    "ListSubscriptionsByTopic",
    "Publish",
];

/// The policy that was set, or the default of SNS.
pub(super) fn policy(context: &Context, topic: &str, labels: &Labels) -> String {
    if let Some(policy) = ATTRIBUTES.get(labels, "Policy") {
        return policy.to_owned();
    }
    let statement = json!({
        "Sid": "__default_statement_ID",
        "Effect": "Allow",
        "Principal": {"AWS": "*"},
        "Action": DEFAULT_ACTIONS.map(|action| format!("SNS:{action}")),
        "Resource": context.topic_arn(topic),
        "Condition": {"StringEquals": {"AWS:SourceOwner": context.origin.account}},
    });
    json!({"Version": "2008-10-17", "Id": "__default_policy_ID", "Statement": [statement]}).to_string()
}

pub(super) async fn add(context: &Context, mut parameters: Parameters) -> Result<Value, Error> {
    let (topic, label) = (parameters.topic("TopicArn")?, parameters.required("Label")?);
    crate::rules::warn_of_policy();
    let (accounts, actions) = (parameters.strings("AWSAccountId"), parameters.strings("ActionName"));
    if !actions.iter().all(|action| action == "Receive" || super::ACTIONS.contains(&action.as_str())) {
        return Err(Error::invalid("Policy statement action out of service scope!"));
    }
    if label.len() + accounts.iter().chain(&actions).map(String::len).sum::<usize>() > LABELS_BYTES_MAX {
        return Err(TopicError::TextsTooLong.into());
    }
    let statement = json!({
        "Sid": label,
        "Effect": "Allow",
        "Principal": {"AWS": one_or_many("AWSAccountId", &accounts, |account| context.principal_arn(account))?},
        "Action": one_or_many("ActionName", &actions, |action| format!("SNS:{action}"))?,
        "Resource": context.origin.topic_arn(&topic),
    });
    edit_statements(context, &topic, |statements| {
        if statements.iter().any(|statement| statement["Sid"] == label) {
            return Err(Error::invalid("Statement already exists"));
        }
        statements.push(statement.clone());
        Ok(())
    })
    .await
}

pub(super) async fn remove(context: &Context, mut parameters: Parameters) -> Result<Value, Error> {
    let (topic, label) = (parameters.topic("TopicArn")?, parameters.required("Label")?);
    edit_statements(context, &topic, |statements| {
        statements.retain(|statement| statement["Sid"] != label);
        Ok(())
    })
    .await
}

async fn edit_statements(
    context: &Context,
    topic: &str,
    edit: impl Fn(&mut Vec<Value>) -> Result<(), Error>,
) -> Result<Value, Error> {
    let update = context.service.topics().update_topic(topic, |_, labels| {
        let mut policy: Map<String, Value> = parameters::json("Policy", &policy(context, topic, labels))?;
        let mut statements = match policy.remove("Statement") {
            Some(Value::Array(statements)) => statements,
            single => Vec::from_iter(single),
        };
        edit(&mut statements)?;
        policy.insert("Statement".to_owned(), statements.into());
        ATTRIBUTES.set(labels, "Policy", Some(&Value::Object(policy).to_string()));
        Ok(())
    });
    update.await.map(|()| Value::Null)
}

/// IAM writes a list of one element as that element.
fn one_or_many(parameter: &str, values: &[String], show: impl Fn(&str) -> String) -> Result<Value, Error> {
    match values {
        [] => Err(missing(parameter)),
        [one] => Ok(show(one).into()),
        many => Ok(many.iter().map(|value| show(value)).collect()),
    }
}
