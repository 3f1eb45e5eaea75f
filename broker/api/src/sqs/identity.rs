//! `GetCallerIdentity` of AWS STS. Programs with one endpoint for all services call it to check their key and to build ARNs.

use bytes::Bytes;
use cmq_access::Key;
use cmq_admin::access::Identity;
use cmq_cluster::AccountId;
use serde_json::json;

use super::{Asked, Context, Form, Outcome, number_as_uuid, query};

pub(crate) const ACTION: &str = "GetCallerIdentity";
/// The service in the scope of its signatures.
pub(crate) const SERVICE: &str = "sts";
pub(super) const NAMESPACE: &str = "https://sts.amazonaws.com/doc/2011-06-15/";

/// Names the broker's account, and as the user the identity or the access key; without keys, the caller is the account's root.
pub(super) fn response(asked: Asked, context: &Context<'_>) -> Bytes {
    let (account, key) = (context.service.cluster().account().to_string(), context.client.key.as_deref());
    let principal = key.map_or_else(|| "root".to_owned(), |key| format!("user/{}", key.id()));
    let arn = match key.and_then(Key::identity) {
        Some(identity) => assumed_role(context.service.cluster().account(), identity),
        None => context.client.names.principal(&account, &principal),
    };
    let result =
        json!({ "Account": account, "Arn": arn, "UserId": key.map_or(account.as_str(), Key::sender) });
    match asked.form {
        Form::Query => query::answer_in(NAMESPACE, ACTION, &number_as_uuid(asked.id), &result).into(),
        Form::Json | Form::QueryJson => result.write(asked, ACTION),
    }
}

/// The ARN of an identity: its namespace is the role, and its name the session.
pub(super) fn assumed_role(account: AccountId, identity: &Identity) -> String {
    format!("arn:aws:sts::{account}:assumed-role/{identity}")
}
