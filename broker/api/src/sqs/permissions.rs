//! `AddPermission` and `RemovePermission`, which write the attribute `Policy`. The broker keeps policies for those who read them; who
//! may call is decided by access keys alone.

use cmq_engine::attributes::AttributesPatch;
use cmq_engine::catalogue::{LabelChange, Labels, QueueEntry};
use serde::Deserialize;
use serde_json::{Value, json};

use super::Context;
use super::attributes::{POLICY, VALUE_BYTES_MAX};
use super::bounded_list::BoundedList;
use super::error::{Error, Kind};
use super::value::is_word;

const LABEL_CHARS_MAX: usize = 80;
/// Accounts of one permission at most.
const ACCOUNTS_MAX: usize = 50;
/// Actions of one permission at most.
const ACTIONS_MAX: usize = 7;
/// What tells the labels of a queue that are permissions.
const PREFIX: &str = "permission:";
/// What others may be allowed to do. The rest is for the owner of a queue.
const ACTIONS: [&str; 9] = [
    "*",
    "ChangeMessageVisibility",
    "DeleteMessage",
    "GetQueueAttributes",
    "GetQueueUrl",
    "ListDeadLetterSourceQueues",
    "PurgeQueue",
    "ReceiveMessage",
    "SendMessage",
];

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(super) struct AddPermission {
    queue_url: Option<String>,
    label: Option<String>,
    #[serde(rename = "AWSAccountIds")]
    accounts: Option<BoundedList<String, ACCOUNTS_MAX>>,
    actions: Option<BoundedList<String, ACTIONS_MAX>>,
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(super) struct RemovePermission {
    queue_url: Option<String>,
    label: Option<String>,
}

impl AddPermission {
    pub(super) async fn serve(self, context: &mut Context<'_>) -> Result<(), Error> {
        let queue = context.latest_queue(self.queue_url.as_deref()).await?;
        crate::rules::warn_of_policy();
        let label = self.label.ok_or_else(|| Error::lacking("Label"))?;
        if !is_word(&label, LABEL_CHARS_MAX) {
            let reason = "1 to 80 letters, digits, hyphens and underscores are allowed.";
            return Err(Error::invalid(label, "Label", reason));
        }
        let accounts = all(self.accounts, "AWSAccountId", "Accounts")?;
        let actions = all(self.actions, "ActionName", "Actions")?;
        if let Some(other) = actions.iter().find(|action| !ACTIONS.contains(&action.as_str())) {
            let reason = "Only the queue owner is allowed to invoke this action.";
            return Err(Error::invalid(format!("SQS:{other}"), "ActionName", reason));
        }
        let arn = context.client.names.arn(&context.service.queues().local_queue_name(&queue.name));
        let present = policy(&queue.labels, &arn).unwrap_or_default();
        if statements(&present).iter().any(|statement| statement["Sid"] == label) {
            return Err(Error::invalid(label, "Label", "Already exists."));
        }
        check_size(accounts.iter().map(String::len).sum())?;
        let statement = json!({
            "Sid": label,
            "Effect": "Allow",
            "Principal": { "AWS": one_or_list(accounts, |account| context.client.names.principal(account, "root")) },
            "Action": one_or_list(actions, |action| format!("SQS:{action}")),
            "Resource": arn,
        });
        let statement = statement.to_string();
        check_size(present.len() + statement.len())?;
        // By itself, so that two who add something at once do not undo each other's change.
        change(context, &queue, (format!("{PREFIX}{label}").into(), Some(statement.into()))).await
    }
}

impl RemovePermission {
    pub(super) async fn serve(self, context: &mut Context<'_>) -> Result<(), Error> {
        let queue = context.latest_queue(self.queue_url.as_deref()).await?;
        let label = self.label.ok_or_else(|| Error::lacking("Label"))?;
        let name = format!("{PREFIX}{label}");
        if queue.labels.get(&name).is_some() {
            return change(context, &queue, (name.into(), None)).await;
        }
        // The attribute `Policy` may have been set with it.
        let set = queue.labels.get(POLICY).unwrap_or_default();
        let mut left = statements(set);
        let before = left.len();
        left.retain(|statement| statement["Sid"] != label);
        if left.len() == before {
            return Err(Error::invalid(label, "Label", "can't find label."));
        }
        let mut policy: Value = serde_json::from_str(set).unwrap_or_default();
        let has_more = !left.is_empty();
        policy["Statement"] = left.into();
        let label = (POLICY.into(), has_more.then(|| policy.to_string().into()));
        Ok(context.service.queues().rewrite_label(&queue, label).await?)
    }
}

/// The attribute `Policy`: what was set, and the permissions that were added since; None: there is neither.
pub(super) fn policy(labels: &Labels, arn: &str) -> Option<String> {
    let set = labels.get(POLICY);
    let added = labels.iter().filter(|(name, _)| name.starts_with(PREFIX));
    let added: Vec<Value> = added.filter_map(|(_, statement)| serde_json::from_str(statement).ok()).collect();
    if added.is_empty() {
        return set.map(str::to_owned);
    }
    let new = || json!({ "Version": "2008-10-17", "Id": format!("{arn}/SQSDefaultPolicy") });
    let mut policy = set.and_then(|set| serde_json::from_str(set).ok()).unwrap_or_else(new);
    policy["Statement"] = set.map(statements).unwrap_or_default().into_iter().chain(added).collect();
    Some(policy.to_string())
}

/// Changes that take away what was added: a policy that is set replaces it.
pub(super) fn removals(labels: &Labels) -> impl Iterator<Item = LabelChange> {
    labels.iter().filter(|(name, _)| name.starts_with(PREFIX)).map(|(name, _)| (name.into(), None))
}

/// The statements of a policy, of which there may be a list or one.
fn statements(policy: &str) -> Vec<Value> {
    let policy: Value = serde_json::from_str(policy).unwrap_or_default();
    match &policy["Statement"] {
        Value::Array(statements) => statements.clone(),
        Value::Null => Vec::new(),
        one => vec![one.clone()],
    }
}

fn check_size(policy_bytes: usize) -> Result<(), Error> {
    if policy_bytes > VALUE_BYTES_MAX {
        let text = format!("The policy would have more than {VALUE_BYTES_MAX} bytes.");
        return Err(Error::new(Kind::OverLimit, text));
    }
    Ok(())
}

async fn change(context: &Context<'_>, queue: &QueueEntry, label: LabelChange) -> Result<(), Error> {
    context.service.queues().change_queue(&queue.name, AttributesPatch::default(), vec![label]).await?;
    Ok(())
}

/// The elements of a list that must have some. `parameter` is its name, `what` that of the elements.
fn all<const MAX: usize>(
    list: Option<BoundedList<String, MAX>>,
    parameter: &str,
    what: &str,
) -> Result<Vec<String>, Error> {
    match list.map(BoundedList::all) {
        Some(Ok(elements)) if !elements.is_empty() => Ok(elements),
        Some(Err(sent)) => {
            let text = format!("{sent} {what} were found, maximum allowed is {MAX}.");
            Err(Error::new(Kind::OverLimit, text))
        }
        _ => Err(Error::lacking(parameter)),
    }
}

/// Policies name a single element without a list.
fn one_or_list(elements: Vec<String>, written: impl Fn(&str) -> String) -> Value {
    match &elements[..] {
        [one] => written(one).into(),
        many => many.iter().map(|element| written(element)).collect(),
    }
}
