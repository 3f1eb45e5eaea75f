//! `GetCallerIdentity` of AWS STS. Programs with one endpoint for all services call it to check their key and to build ARNs.

use bytes::Bytes;
use serde_json::json;

use super::{Asked, Context, Form, number_as_uuid, query};

pub(crate) const ACTION: &str = "GetCallerIdentity";
/// The service in the scope of its signatures.
pub(super) const SERVICE: &str = "sts";
const NAMESPACE: &str = "https://sts.amazonaws.com/doc/2011-06-15/";

/// Names the broker's account, and as the user the access key; without keys, the caller is the account's root.
pub(super) fn response(asked: Asked, context: &Context<'_>) -> Bytes {
    let (account, key) = (context.service.account().to_string(), context.client.key.as_deref());
    let principal = key.map_or_else(|| "root".to_owned(), |key| format!("user/{key}"));
    let arn = context.client.names.principal(&account, &principal);
    let result = json!({ "Account": account, "Arn": arn, "UserId": key.unwrap_or(&account) });
    match asked.form {
        Form::Query => query::answer_in(NAMESPACE, ACTION, &number_as_uuid(asked.id), &result).into(),
        Form::Json | Form::QueryJson => asked.write(ACTION, &result),
    }
}
