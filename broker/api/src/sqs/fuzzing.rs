//! What the SQS protocol reads, in both forms.

use cmq_base::fuzzing::{Target, texts, texts_as_seeds};
use serde_json::Value;

use super::action::{Action, Call};
use super::{json, query};

pub(crate) const CALL: Target = Target { name: "sqs_call", run: call, seeds: || texts_as_seeds(&CALLS) };

/// The action, then a body.
const CALLS: [&str; 5] = [
    r#"SendMessage
{"QueueUrl":"q","MessageBody":"m","DelaySeconds":"5","MessageAttributes":{"a":{"DataType":"Binary","BinaryValue":"AAH/"}}}"#,
    r#"CreateQueue
{"QueueName":"q.fifo","Attributes":{"FifoQueue":"true","RedrivePolicy":"{}"},"tags":{"k":"v"}}"#,
    r#"CancelMessageMoveTask
{"TaskHandle":"e30="}"#,
    "SendMessageBatch\nQueueUrl=q&SendMessageBatchRequestEntry.1.Id=i&SendMessageBatchRequestEntry.1.MessageBody=m%26\
     &SendMessageBatchRequestEntry.1.MessageAttribute.1.Name=n&SendMessageBatchRequestEntry.1.MessageAttribute.1.Value.DataType=String",
    "ReceiveMessage\nQueueUrl=q&MaxNumberOfMessages=10&AttributeName.1=All&MessageAttributeName.2=a.*",
];

fn call(input: &[u8]) {
    let [action, body] = texts(input);
    let Some(action) = Action::named(&String::from_utf8_lossy(action)) else { return };
    let due = Call::read(action, &mut serde_json::Deserializer::from_slice(body));
    if let Some(quick) = json::quick_call(action, body) {
        assert_eq!(format!("{:?}", Ok::<_, ()>(quick)), format!("{due:?}"));
    }
    let refusals = [
        due.err(),
        query::read("", body).and_then(|parameters| Call::read(action, Value::Object(parameters))).err(),
    ];
    // Whatever is refused says something.
    assert!(refusals.iter().flatten().all(|error| !error.text.is_empty()));
    // What can be read can be written.
    if let Ok(parameters) = query::read("", body) {
        let written = query::answer(action.name(), "0", &Value::Object(parameters));
        assert!(String::from_utf8(written).is_ok_and(|text| text.ends_with("Response>")));
    }
}
