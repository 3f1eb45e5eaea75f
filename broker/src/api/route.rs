//! Which protocol a request speaks.

use hyper::Uri;
use hyper::header::{AUTHORIZATION, CONTENT_TYPE, HeaderMap};

use super::cmq::{self, Parameters};
use super::sqs::{self, Form};

/// The path of CMQ calls.
const CMQ_PATH: &str = "/v2/index.php";
/// The version of the SQS Query protocol.
const SQS_VERSION: &str = "2012-11-05";

/// A protocol that clients speak.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Protocol {
    Cmq,
    Sqs(Form),
    /// One of both: who reads only the status of an answer must not take a refusal for a success, which CMQ sends with status 200.
    Unclear,
}

/// What the head of a request says of its protocol.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Route {
    Known(Protocol),
    /// The parameters decide.
    Parameters,
    /// No protocol has this path.
    Nowhere,
}

impl Route {
    const CMQ: Self = Self::Known(Protocol::Cmq);
    const SQS_JSON: Self = Self::Known(Protocol::Sqs(Form::Json));
    const SQS_QUERY: Self = Self::Known(Protocol::Sqs(Form::Query));

    /// The protocol in which to answer as long as no more is known.
    pub(super) fn protocol(self) -> Protocol {
        match self {
            Self::Known(protocol) => protocol,
            Self::Parameters | Self::Nowhere => Protocol::Unclear,
        }
    }
}

/// Looks at headers, then at the path.
pub(super) fn by_head(headers: &HeaderMap, uri: &Uri) -> Route {
    if headers.contains_key(sqs::TARGET) {
        return Route::SQS_JSON;
    }
    let begins = |name, prefix: &str| {
        headers.get(name).is_some_and(|value| value.as_bytes().starts_with(prefix.as_bytes()))
    };
    if begins(AUTHORIZATION, "AWS4-HMAC-SHA256") {
        let json = begins(CONTENT_TYPE, "application/x-amz-json");
        return if json { Route::SQS_JSON } else { Route::SQS_QUERY };
    }
    match uri.path() {
        "" | "/" => Route::Parameters,
        path if is_cmq(path) => Route::CMQ,
        path if sqs::queue_of_path(path).is_some() => Route::SQS_QUERY,
        _ => Route::Nowhere,
    }
}

/// Looks at the names of parameters. What fits neither protocol is answered in the words of CMQ.
pub(super) fn by_parameters(parameters: &Parameters<'_>) -> Protocol {
    let is_cmq = ["SecretId", "queueName", "topicName"].iter().any(|name| parameters.has(name));
    let is_sqs = ["QueueUrl", "QueueName"].iter().any(|name| parameters.has(name))
        || parameters.text("Version").is_ok_and(|version| version == Some(SQS_VERSION))
        || parameters.text("Action").is_ok_and(|action| action.is_some_and(is_of_sqs_alone));
    if is_sqs && !is_cmq { Protocol::Sqs(Form::Query) } else { Protocol::Cmq }
}

fn is_of_sqs_alone(action: &str) -> bool {
    sqs::ACTIONS.contains(&action) && cmq::Action::named(action) == cmq::Named::Unknown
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

    fn check(path: &str, headers: &[(&str, &str)], route: Route) {
        let mut request = Request::post(path);
        for (name, value) in headers {
            request = request.header(*name, *value);
        }
        let (head, ()) = request.body(()).unwrap().into_parts();
        assert_eq!(by_head(&head.headers, &head.uri), route, "{path} {headers:?}");
    }

    #[test]
    fn heads() {
        check("/v2/index.php", &[], Route::CMQ);
        check("/v2/index.php/", &[], Route::CMQ);
        check("/v2/index.php?Action=ListQueue", &[], Route::CMQ);
        check("/v2/index.php/v2/index.php", &[], Route::CMQ);
        check("http://mq.example/v2/index.php", &[], Route::CMQ);
        check("/v2/index.php/v2/index.php/v2/index.php", &[], Route::Nowhere);
        check("/", &[], Route::Parameters);
        check("/?Action=ListQueue", &[], Route::Parameters);
        check("http://mq.example", &[], Route::Parameters);
        check("/", &[("x-amz-target", "AmazonSQS.SendMessage")], Route::SQS_JSON);
        check("/", &[("authorization", "AWS4-HMAC-SHA256 Credential=a")], Route::SQS_QUERY);
        check(
            "/",
            &[("authorization", "AWS4-HMAC-SHA256 Cred"), ("content-type", "application/x-amz-json-1.0")],
            Route::SQS_JSON,
        );
        check("/000000000000/orders", &[], Route::SQS_QUERY);
        check("/000000000000/orders/", &[], Route::SQS_QUERY);
        check("/000000000000/", &[], Route::Nowhere);
        check("/000000000000/orders/more", &[], Route::Nowhere);
        check("/12/orders", &[], Route::Nowhere);
        check("/favicon.ico", &[], Route::Nowhere);
        check("//", &[], Route::Nowhere);
    }

    #[test]
    fn parameters() {
        for (form, route) in [
            ("Action=ListQueue", Route::CMQ),
            ("Action=SendMessage&queueName=q&msgBody=m", Route::CMQ),
            ("Action=ListQueues&Version=2012-11-05", Route::SQS_QUERY),
            ("Action=ListQueues", Route::SQS_QUERY),
            ("Action=ListMessageMoveTasks&SourceArn=a", Route::SQS_QUERY),
            ("Action=CreateQueue&QueueName=q", Route::SQS_QUERY),
            ("Action=SendMessage&QueueUrl=q&MessageBody=m", Route::SQS_QUERY),
            ("Action=CreateQueue&queueName=q&QueueName=q", Route::CMQ),
            ("Action=ListQueue&SecretId=AKID&Version=2012-11-05", Route::CMQ),
            ("", Route::CMQ),
        ] {
            let body = Bytes::from_static(form.as_bytes());
            assert_eq!(Route::Known(by_parameters(&Parameters::parse("", &body).unwrap())), route, "{form}");
        }
    }
}
