//! Calls of API 3.0: their fields, and their signature.

use cmq_access::{LENIENT, keys_of};
use cmq_base::fuzzing::{Target, texts, texts_as_seeds};
use serde_json::Value;

use super::selection::Selection;
use super::translate::{self, Present};
use super::{ACTIONS, Answer, fields, signature};
use crate::cmq::parameters::PARAMETERS_MAX;
use crate::rules::Class;

pub(crate) const FIELDS: Target = Target { name: "api3_fields", run: call, seeds: || texts_as_seeds(&CALLS) };

pub(crate) const SIGNATURE: Target =
    Target { name: "api3_signature", run: signed, seeds: || texts_as_seeds(&[SIGNED]) };

/// An action, and a body or a query.
const CALLS: [&str; 6] = [
    r#"CreateCmqQueue
{"QueueName":"q","RewindSeconds":6e2,"Trace":true,"Tags":[{"TagKey":"\u4f60","TagValue":null}],"DeadLetterQueueName":"d","MaxTimeToLive":300}"#,
    r#"DescribeCmqQueues
{"QueueNameList":["a","b"],"Filters":[{"Name":"tag:k","Values":["v"]}],"Offset":-1}"#,
    r#"CreateCmqSubscribe
{"TopicName":"t","SubscriptionName":"s","Protocol":"queue","Endpoint":"q","FilterTag":["a"]}"#,
    "PublishCmqMsg\nTopicName=t&MsgContent=a+%26&MsgTag.0=x",
    "RewindCmqQueue\nQueueName=q&StartConsumeTime=1700000000000",
    "DescribeTopicDetail\nTagKey=k&Filters.0.Name=TopicName&Filters.0.Values.0=t",
];

/// Authorization, timestamp, host, body.
const SIGNED: &str = "TC3-HMAC-SHA256 Credential=AKIDexample/2027-01-01/127/tc3_request, SignedHeaders=content-type;host, \
    Signature=a6b341404e6cbdd1d446c9fb74b5da6a58c15767ea6d28b3f7b35ae297a58f28\n1798792829\n127.0.0.1:9324\n{}";

fn call(input: &[u8]) {
    let [name, text] = texts(input);
    let action = ACTIONS.iter().find(|action| action.name.as_bytes() == name).unwrap_or(&ACTIONS[0]);
    let json = fields::of_json(text);
    if let Ok(json) = &json {
        assert!(serde_json::from_slice::<serde::de::IgnoredAny>(text).is_ok());
        assert!(json.iter().all(|field| field.name.len() <= fields::NAME_BYTES_MAX));
    }
    for fields in [json, fields::of_query(&String::from_utf8_lossy(text))] {
        let read = fields.and_then(|fields| {
            assert!(fields.iter().len() <= PARAMETERS_MAX);
            match action.rules().class {
                Class::Read => Selection::read(action, &fields).map(drop),
                _ => translate::read(action.base, fields, &Present::default()).map(drop),
            }
        });
        if let Err(error) = read {
            let body = Answer::new(7, Some(action), Err(error)).body;
            assert!(body.len() < 2_048, "an error repeats little of its call");
            let answer: Value = serde_json::from_slice(&body).expect("answers are JSON");
            assert!(answer["Response"]["Error"]["Code"].is_string());
        }
    }
}

fn signed(input: &[u8]) {
    let [authorization, timestamp, host, body] = texts(input);
    let request = hyper::Request::post("/")
        .header("authorization", authorization)
        .header("x-tc-timestamp", timestamp)
        .header("host", host)
        .header("content-type", "application/json");
    let Ok(request) = request.body(()) else { return };
    let keys = keys_of([("AKIDexample", "made-up-secret-for-api3-check")]);
    match signature::verify(&keys, &LENIENT, &request.into_parts().0, 0, body) {
        Ok(_) => assert!(timestamp == b"1798792829" && body == b"{}"),
        Err(_) => assert_ne!(input, SIGNED.as_bytes()),
    }
}
