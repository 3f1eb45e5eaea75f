//! Fuzz targets for SNS requests and attribute values.

use cmq_base::fuzzing::{Target, texts, texts_as_seeds};
use cmq_engine::catalogue::Labels;
use cmq_topics::{self as service, Dialect, Origin, SubscriptionSettings, TopicSettings};

use super::publish::message::Message;
use super::subscriptions::attributes::Editor;
use super::subscriptions::endpoint;
use super::{Error, Parameters, delivery_policy, page, tags, topics, xml};

pub(crate) const CALL: Target = Target { name: "sns_call", run: call, seeds: || texts_as_seeds(&CALLS) };
pub(crate) const ATTRIBUTE: Target =
    Target { name: "sns_attribute", run: attribute, seeds: || texts_as_seeds(&ATTRIBUTES) };

const CALLS: [&str; 2] = [
    "TopicArn=arn:aws:sns:r:0:t&Message={\"default\":\"m\",\"sqs\":\"q\"}&MessageStructure=json&Subject=s&MessageGroupId=g\
     &MessageAttributes.entry.1.Name=n&MessageAttributes.entry.1.Value.DataType=Binary\
     &MessageAttributes.entry.1.Value.BinaryValue=AAH%2F",
    "SubscriptionArn=arn:aws:sns:r:0:t:f47ac10b-58cc-4372-a567-0e02b2c3d479&NextToken=WyJhIl0\
     &Tags.member.1.Key=k&Tags.member.1.Value=v&Attributes.entry.1.key=DisplayName&Attributes.entry.1.value=d",
];

/// A name on one line, then the value.
const ATTRIBUTES: [&str; 5] = [
    r#"DeliveryPolicy
{"healthyRetryPolicy":{"minDelayTarget":1,"numRetries":9,"numNoDelayRetries":2},"throttlePolicy":{"maxReceivesPerSecond":5}}"#,
    r#"DeliveryPolicy
{"http":{"defaultRequestPolicy":{"headerContentType":"application/json"},"disableSubscriptionOverrides":true}}"#,
    r#"RedrivePolicy
{"deadLetterTargetArn":"arn:aws:sqs:r:0:dead"}"#,
    r#"ArchivePolicy
{"MessageRetentionPeriod":"30"}"#,
    r#"ReplayPolicy
{"PointType":"Timestamp","StartingPoint":"2026-01-01T10:00:00.000Z","EndingPoint":"2026-01-01T13:00:00+01:00"}"#,
];

fn call(input: &[u8]) {
    let Ok(mut parameters) = Parameters::parse("", input) else { return };
    check(parameters.topic("TopicArn"));
    check(parameters.subscription());
    check(parameters.attributes());
    check(tags::read(&mut parameters));
    check(page::select(&['a', 'b'], |item| vec![item.to_string()], &mut parameters));
    check(
        Message::read(&mut parameters, "")
            .and_then(|message| message.into_publication(&TopicSettings::default(), None)),
    );
}

fn attribute(input: &[u8]) {
    let [name, value] = texts(input).map(String::from_utf8_lossy);
    let origin = Origin { region: "r".into(), account: "0".into(), base_url: String::new() };
    let mut subscription =
        SubscriptionSettings::new(Dialect::Sns, origin, service::Target::Queue("q".into()));
    let (mut topic, mut labels) = (TopicSettings::default(), Labels::default());
    check(endpoint::parse(&value, &mut labels));
    check(topics::attributes::set(&name, &value, &mut topic, &mut labels));
    check(Editor { topic: "t", settings: &mut subscription, labels: &mut labels }.set(&name, &value));
    delivery_policy::parse(&delivery_policy::effective(&topic, &subscription))
        .expect("an effective policy is valid");
}

/// Whatever an error quotes from the request, the response is well-formed.
fn check<T>(result: Result<T, Error>) {
    if let Err(error) = result {
        let response = String::from_utf8(xml::error_response("0", &error)).expect("responses are UTF-8");
        roxmltree::Document::parse(&response).expect("responses are XML");
    }
}
