//! Which protocol a request speaks.

use hyper::Uri;
use hyper::header::{AUTHORIZATION, CONTENT_TYPE, HeaderMap};

use super::cmq::{self, Parameters, v3};
use super::sns;
use super::sqs::{self, Form, form};

/// The path of CMQ calls.
const CMQ_PATH: &str = "/v2/index.php";
/// The version of the SQS Query protocol.
const SQS_VERSION: &str = "2012-11-05";

/// A protocol that clients speak.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Protocol {
    Cmq,
    /// Tencent Cloud API 3.0.
    Api3,
    Sqs(Form),
    Sns,
    /// Any of them: who reads only the status of an answer must not take a refusal for a success, which CMQ sends with status 200.
    Unclear,
}

/// Looks at headers, then at the path. Where that is unclear, the parameters decide. None: no protocol has this path.
pub(super) fn by_head(headers: &HeaderMap, uri: &Uri) -> Option<Protocol> {
    if headers.contains_key(sqs::TARGET) {
        return Some(Protocol::Sqs(if form::is_urlencoded(headers) { Form::Query } else { Form::Json }));
    }
    if headers.contains_key(v3::ACTION) {
        return Some(Protocol::Api3);
    }
    if sqs::signature::service(headers, uri.query().unwrap_or_default()) == Some(sns::SERVICE) {
        return Some(Protocol::Sns);
    }
    let begins = |name, prefix: &str| {
        headers.get(name).is_some_and(|value| value.as_bytes().starts_with(prefix.as_bytes()))
    };
    let json = begins(CONTENT_TYPE, "application/x-amz-json");
    if json || begins(AUTHORIZATION, "AWS4-HMAC-SHA256") {
        return Some(Protocol::Sqs(if json { Form::Json } else { Form::Query }));
    }
    match uri.path() {
        "" | "/" => Some(Protocol::Unclear),
        path if is_cmq(path) => Some(Protocol::Cmq),
        // Only with parameters: a stray `GET /metrics` is not a call to a queue of that name.
        path if form::is_urlencoded(headers)
            || form::has_action(uri.query().unwrap_or_default().as_bytes()) =>
        {
            sqs::last_in_path(path).or(sqs::queue_of_path(path)).map(|_| Protocol::Sqs(Form::Query))
        }
        path => sqs::queue_of_path(path).map(|_| Protocol::Sqs(Form::Query)),
    }
}

/// Looks at the names of parameters. What fits neither protocol is answered in the words of CMQ.
pub(super) fn by_parameters(parameters: &Parameters<'_>) -> Protocol {
    if v3::is_form_call(parameters) {
        return Protocol::Api3;
    }
    let is_cmq = ["SecretId", "queueName", "topicName"].iter().any(|name| parameters.has(name));
    if !is_cmq && is_sns(parameters) {
        return Protocol::Sns;
    }
    let is_sqs = ["QueueUrl", "QueueName"].iter().any(|name| parameters.has(name))
        || parameters.text("Version").is_ok_and(|version| version == Some(SQS_VERSION))
        || parameters.text("Action").is_ok_and(|action| action.is_some_and(is_of_sqs_alone));
    if is_sqs && !is_cmq { Protocol::Sqs(Form::Query) } else { Protocol::Cmq }
}

/// Whether it asks for a temporary key. That call is unsigned, so its head does not tell.
pub(super) fn is_token_exchange(parameters: &Parameters<'_>) -> bool {
    matches!(parameters.text("Action"), Ok(Some(sqs::assume_role::ACTION)))
}

/// Whether a request that is signed for STS asks for a temporary key. Some SDKs sign that with a dummy key, which STS ignores.
pub(super) fn is_signed_token_exchange(headers: &HeaderMap, form: &[u8]) -> bool {
    sqs::signature::service(headers, "") == Some("sts")
        && super::percent::pairs(form)
            .any(|(name, value)| name == b"Action" && value == sqs::assume_role::ACTION.as_bytes())
}

/// The links in SNS messages have neither a signature nor a version.
fn is_sns(parameters: &Parameters<'_>) -> bool {
    let text = |name| parameters.text(name).ok().flatten();
    if let Some(version) = text("Version") {
        return version == sns::VERSION;
    }
    match text("Action").unwrap_or_default() {
        "CreateTopic" => parameters.has("Name"),
        "ListSubscriptions" | "ListTopics" | "Publish" => true,
        action if sns::ACTIONS.contains(&action) => {
            ["TopicArn", "SubscriptionArn", "ResourceArn"].iter().any(|name| parameters.has(name))
        }
        _ => false,
    }
}

/// Tells SNS from SQS in a form that has too many parameters for [`by_parameters`].
pub(super) fn has_sns_version(form: &[u8]) -> bool {
    super::percent::pairs(form).any(|(name, value)| name == b"Version" && value == sns::VERSION.as_bytes())
}

fn is_of_sqs_alone(action: &str) -> bool {
    action == sqs::identity::ACTION
        || sqs::ACTIONS.contains(&action) && cmq::Action::named(action) == cmq::Named::Unknown
}

/// The path of CMQ. One public client sends it twice in a row.
fn is_cmq(path: &str) -> bool {
    let once = path.strip_prefix(CMQ_PATH).unwrap_or(path);
    let twice = once.strip_prefix(CMQ_PATH).unwrap_or(once);
    once.len() < path.len() && matches!(twice, "" | "/")
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;
    use hyper::Request;

    use super::*;

    const CMQ: Option<Protocol> = Some(Protocol::Cmq);
    const SNS: Option<Protocol> = Some(Protocol::Sns);
    const SQS_JSON: Option<Protocol> = Some(Protocol::Sqs(Form::Json));
    const SQS_QUERY: Option<Protocol> = Some(Protocol::Sqs(Form::Query));

    fn check(path: &str, headers: &[(&str, &str)], route: Option<Protocol>) {
        let mut request = Request::post(path);
        for (name, value) in headers {
            request = request.header(*name, *value);
        }
        let (head, ()) = request.body(()).unwrap().into_parts();
        assert_eq!(by_head(&head.headers, &head.uri), route, "{path} {headers:?}");
    }

    #[test]
    fn heads() {
        check("/", &[("authorization", "AWS4-HMAC-SHA256 Credential=k/20260101/r/sns/aws4_request")], SNS);
        check("/?X-Amz-Credential=k%2F20260101%2Fr%2Fsns%2Faws4_request", &[], SNS);
        check("/v2/index.php", &[], CMQ);
        check("/v2/index.php/", &[], CMQ);
        check("/v2/index.php?Action=ListQueue", &[], CMQ);
        check("/v2/index.php/v2/index.php", &[], CMQ);
        check("http://mq.example/v2/index.php", &[], CMQ);
        check("/v2/index.php/v2/index.php/v2/index.php", &[], None);
        check("/", &[], Some(Protocol::Unclear));
        check("/?Action=ListQueue", &[], Some(Protocol::Unclear));
        check("http://mq.example", &[], Some(Protocol::Unclear));
        check("/", &[("x-amz-target", "AmazonSQS.SendMessage")], SQS_JSON);
        check("/", &[("authorization", "AWS4-HMAC-SHA256 Credential=a")], SQS_QUERY);
        check(
            "/",
            &[("authorization", "AWS4-HMAC-SHA256 Cred"), ("content-type", "application/x-amz-json-1.0")],
            SQS_JSON,
        );
        check("/000000000000/orders", &[], SQS_QUERY);
        check("/000000000000/orders/", &[], SQS_QUERY);
        check("/000000000000/", &[], None);
        check("/000000000000/orders/more", &[], None);
        check("/12/orders", &[], None);
        check("/favicon.ico", &[], None);
        check("//", &[], None);
    }

    #[test]
    fn parameters() {
        for (form, route) in [
            ("Action=ListQueue", CMQ),
            ("Action=CreateTopic&topicName=t", CMQ),
            ("Action=CreateTopic&Name=t", SNS),
            ("Action=AddPermission&TopicArn=t", SNS),
            ("Action=AddPermission&QueueUrl=q", SQS_QUERY),
            ("Action=Subscribe&Version=2010-03-31", SNS),
            ("Action=SendMessage&queueName=q&msgBody=m", CMQ),
            ("Action=ListQueues&Version=2012-11-05", SQS_QUERY),
            ("Action=ListQueues", SQS_QUERY),
            ("Action=ListMessageMoveTasks&SourceArn=a", SQS_QUERY),
            ("Action=CreateQueue&QueueName=q", SQS_QUERY),
            ("Action=SendMessage&QueueUrl=q&MessageBody=m", SQS_QUERY),
            ("Action=CreateQueue&queueName=q&QueueName=q", CMQ),
            ("Action=ListQueue&SecretId=AKID&Version=2012-11-05", CMQ),
            ("Action=SendCmqMsg&Version=2020-02-17&SecretId=AKID", Some(Protocol::Api3)),
            ("Action=CreateQueue&Version=2019-03-04&queueName=q", CMQ),
            ("", CMQ),
        ] {
            let body = Bytes::from_static(form.as_bytes());
            assert_eq!(Some(by_parameters(&Parameters::parse("", &body).unwrap())), route, "{form}");
        }
    }
}
