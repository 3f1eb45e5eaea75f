use cmq_access::{LENIENT, Policy, keys_of};
use cmq_cluster::types::ServiceError;
use cmq_topics::TopicError;

use super::*;
use crate::testing::Broker;

const SIGNED_S: u64 = 1_798_792_829;
/// Recorded from the SDK for Node.js, with the body `{}`.
const AUTHORIZATION: &str = "TC3-HMAC-SHA256 Credential=AKIDexample/2027-01-01/127/tc3_request, SignedHeaders=content-type;host, \
    Signature=a6b341404e6cbdd1d446c9fb74b5da6a58c15767ea6d28b3f7b35ae297a58f28";

fn access() -> Access {
    let policy = Policy { clock_skew_seconds: Some(300), replay_guard: true, ..LENIENT };
    Access::signed(keys_of([("AKIDexample", "made-up-secret-for-api3-check")]), policy)
}

/// What refuses the recorded call, with some headers changed.
fn refusal(access: &Access, is_private: bool, changed: &[(&'static str, &str)], body: &str) -> Option<Code> {
    let (mut head, ()) = hyper::Request::post("/").body(()).unwrap().into_parts();
    for (name, value) in [
        ("authorization", AUTHORIZATION),
        ("content-type", "application/json"),
        ("host", "127.0.0.1:9324"),
        (ACTION, "DescribeCmqQueues"),
        ("x-tc-timestamp", &SIGNED_S.to_string()),
        ("x-tc-version", "2020-02-17"),
    ]
    .iter()
    .chain(changed)
    {
        head.headers.insert(*name, value.parse().unwrap());
    }
    let arrival = Arrival { now_s: SIGNED_S + 300, is_private };
    Request::read(1, access, &head, arrival, body.as_bytes()).fields.err().map(|error| error.api3)
}

#[test]
fn a_signature_covers_host_type_time_and_body() {
    let access = access();
    for (changed, code) in [
        (("host", "127.0.0.1"), None),
        (("x-tc-region", "any"), None),
        (("content-type", "Application/JSON"), None),
        (("host", "127.0.0.2"), Some(Code::SignatureFailure)),
        (("content-type", "text/plain"), Some(Code::SignatureFailure)),
        (("x-tc-timestamp", "1798792830"), Some(Code::SignatureFailure)),
        (("x-tc-timestamp", "1798792828"), Some(Code::SignatureExpire)),
        (("x-tc-timestamp", ""), Some(Code::InvalidAuthorization)),
        (("x-tc-content-sha256", "UNSIGNED-PAYLOAD"), Some(Code::InvalidAuthorization)),
    ] {
        assert_eq!(refusal(&access, true, &[changed], "{}"), code, "{changed:?}");
    }
    assert_eq!(refusal(&access, true, &[], "{ }"), Some(Code::SignatureFailure));
}

#[test]
fn authorization_is_checked_part_by_part() {
    for (part, other, code) in [
        (AUTHORIZATION, "SKIP", Code::InvalidAuthorization),
        ("AKIDexample", "AKIDother", Code::SecretIdNotFound),
        ("2027-01-01", "2027-01-02", Code::InvalidAuthorization),
        ("127", &"s".repeat(128), Code::SignatureFailure),
        ("127", &"s".repeat(129), Code::InvalidAuthorization),
        (";host", "", Code::InvalidAuthorization),
        (";host", &";host".repeat(16), Code::InvalidAuthorization),
        (";host", ";host;x-tc-action", Code::SignatureFailure),
    ] {
        let changed = ("authorization", &*AUTHORIZATION.replace(part, other));
        assert_eq!(refusal(&access(), true, &[changed], "{}"), Some(code), "{other}");
    }
}

#[test]
fn no_signed_call_is_served_where_others_can_record_it() {
    for action in ACTIONS.iter().filter(|action| !action.is_legacy()) {
        let refusal = |access, is_private| refusal(&access, is_private, &[(ACTION, action.name)], "{}");
        assert_eq!(refusal(access(), false), Some(Code::Unauthorized), "{action:?}");
        assert_eq!(refusal(access(), true), None);
        assert_eq!(refusal(access().with_plain_api3(true), false), None);
        assert_eq!(refusal(Access::open(), false), None);
    }
}

#[test]
fn a_signed_action_is_checked_and_needs_tls_too() {
    let access = access();
    let signed = "TC3-HMAC-SHA256 Credential=AKIDexample/2027-01-01/127/tc3_request, SignedHeaders=content-type;host;x-tc-action, \
        Signature=989288a0dd855aca0356b33ca8b63e02541b358527272189450b9673b98da0bb";
    for (action, is_private, code) in [
        ("ClearCmqQueue", true, None),
        ("ClearCmqQueue", false, Some(Code::Unauthorized)),
        ("DeleteCmqQueue", true, Some(Code::SignatureFailure)),
    ] {
        assert_eq!(refusal(&access, is_private, &[("authorization", signed), (ACTION, action)], "{}"), code);
    }
}

#[test]
fn json_and_a_query_give_the_same_fields() {
    let json = br#"{"MsgContent":"a b","Limit":2.0,"Tags":[{"TagKey":"k","TagValue":null}],"queueName":"q"}"#;
    for fields in
        [fields::of_json(json), fields::of_query("MsgContent=a+b&Limit=2&Tags.0.TagKey=k&+queueName=q")]
    {
        let fields = fields.unwrap();
        let shown = fields.iter().map(|it| format!("{}={}", it.shown_key(), it.value.escape_ascii()));
        assert_eq!(Vec::from_iter(shown), ["msgBody=a b", "limit=2", "Tags.0.TagKey=k"]);
    }
}

#[test]
fn json_is_a_bounded_object() {
    let deep = format!(r#"{{"A":{}{}}}"#, "[".repeat(60), "]".repeat(60));
    let wide = json!({"A": vec![0; 200], "B": vec![0; 57]}).to_string();
    let long = json!({"A": vec![(); 257]}).to_string();
    for body in ["", "[]", "1", "{", "{} {}", &deep, &wide, &long] {
        assert_eq!(fields::of_json(body.as_bytes()).unwrap_err().api3, Code::InvalidParameter, "{body}");
    }
}

#[test]
fn only_what_was_surely_not_done_is_retried() {
    for (error, code, label) in [
        (ServiceError::Busy("it is").into(), Code::RequestLimitExceeded, "6000"),
        (ServiceError::QueueRate.into(), Code::RequestLimitExceeded, "RequestLimitExceeded"),
        (ServiceError::Unknown.into(), Code::InternalError, "6000"),
        (ServiceError::Internal("bug".into()).into(), Code::InternalError, "6000"),
        (TopicError::from(ServiceError::HeapFull), Code::LimitExceeded, "LimitExceeded"),
    ] {
        let answer = Answer::refusal(1, Error::from(error));
        assert_eq!(answer.error, Some(code));
        assert!(outcome_codes().any(|known| known == (answer.outcome, label)), "{answer:?}");
    }
}

#[tokio::test]
async fn early_refusals_have_the_envelope_and_the_host_guard_skips_a_scheme() {
    let broker = Broker::open().await;
    for (method, headers, part) in [
        ("GET", "host: http://127.0.0.1:9324", r#""TotalCount":0"#),
        ("GET", "host: http://mq.example:9324", "AuthFailure.UnauthorizedOperation"),
        ("GET", "host: mq.test\r\norigin: http://mq.example", "AuthFailure.UnauthorizedOperation"),
        ("PUT", "host: mq.test", "UnsupportedOperation"),
    ] {
        let request = format!(
            "{method} / HTTP/1.1\r\n{headers}\r\nx-tc-action: DescribeCmqQueues\r\nx-tc-version: 2020-02-17\r\nconnection: close\r\n\r\n"
        );
        let answer = broker.raw(request.as_bytes()).await;
        for part in
            ["HTTP/1.1 200", "content-type: application/json\r\n", r#"{"Response":{"#, "RequestId", part]
        {
            assert!(answer.contains(part), "{part}: {answer}");
        }
    }
}
