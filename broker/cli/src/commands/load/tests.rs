use std::io::{self, Read};

use anyhow::Result;
use serde_json::{Value, json};

use super::Load;
use super::batches::Batches;
use super::records::{Record, Records};
use crate::destination::Storable;

const RECEIVED: &str = r#"{
    "MessageId": "11111111-2222-4333-8444-555555555555",
    "ReceiptHandle": "AQEBzbVv...fqNzFw==",
    "MD5OfBody": "1000f8353c1f4e2bb0c1d6e5a35411fa",
    "Body": "{\"order\": \"\u8ba2单\"}",
    "Attributes": {
        "SenderId": "AIDAEXAMPLE",
        "ApproximateFirstReceiveTimestamp": "1798761600200",
        "ApproximateReceiveCount": "5",
        "SentTimestamp": "1798761600000",
        "SequenceNumber": "18849496460467696128",
        "MessageDeduplicationId": "order-42",
        "MessageGroupId": "c-17",
        "AWSTraceHeader": "Root=1-2-3",
        "DeadLetterQueueSourceArn": "arn:aws:sqs:us-east-1:123456789012:orders.fifo"
    },
    "MD5OfMessageAttributes": "9424c491a7e04d1b8f3c2a9d26bc3ae7",
    "MessageAttributes": {
        "seal": {"BinaryValue": "/wA=", "DataType": "Binary"},
        "table": {"StringValue": "7", "DataType": "Number.int"}
    }
}"#;

const LAMBDA_RECORD: &str = r#"{
    "messageId": "11111111-2222-4333-8444-555555555555",
    "receiptHandle": "AQEBzbVv...fqNzFw==",
    "body": "{\"order\": \"订单\"}",
    "attributes": {"ApproximateReceiveCount": "1", "MessageGroupId": "c-17", "AWSTraceHeader": "Root=1-2-3"},
    "messageAttributes": {
        "seal": {"stringValue": null, "binaryValue": "/wA=", "stringListValues": [], "binaryListValues": [], "dataType": "Binary"},
        "table": {"stringValue": "7", "stringListValues": [], "binaryListValues": [], "dataType": "Number.int"}
    },
    "md5OfBody": "1000f8353c1f4e2bb0c1d6e5a35411fa",
    "md5OfMessageAttributes": null,
    "eventSource": "aws:sqs",
    "eventSourceARN": "arn:aws:sqs:us-east-1:123456789012:orders.fifo",
    "awsRegion": "us-east-1"
}"#;

const BATCH_ENTRY: &str = r#"{
    "Id": "1",
    "MessageBody": "{\"order\": \"订单\"}",
    "DelaySeconds": 0,
    "MessageGroupId": "c-17",
    "MessageAttributes": {
        "table": {"DataType": "Number.int", "StringValue": "7"},
        "seal": {"DataType": "Binary", "BinaryValue": "/wA="}
    },
    "MessageSystemAttributes": {"AWSTraceHeader": {"DataType": "String", "StringValue": "Root=1-2-3"}}
}"#;

const EXPORTED: &str = r#"{
    "id": "4294967297", "ref": "0-0-1", "shard": 0, "state": "ready", "receiveCount": 0, "dueMs": null,
    "group": "c-17",
    "body": {"text": "{\"order\": \"订单\"}"},
    "attributes": [{"name": "seal", "type": "Binary", "value": "/wA="}, {"name": "table", "type": "Number.int", "value": "7"}],
    "traceHeader": "Root=1-2-3"
}"#;

fn options() -> Load {
    Load { queue: "orders".into(), file: "-".into(), group: None, from_line: 1, skip: 0 }
}

/// The records and the warnings.
fn read(file: impl Read, load: &Load, is_fifo: bool) -> Result<(Vec<Record>, Vec<String>)> {
    let mut records = Records::read(file, load, is_fifo, 0)?;
    let warnings = records.warnings().collect();
    Ok((records.next_batch(usize::MAX)?, warnings))
}

fn messages(records: &[Record]) -> Vec<Value> {
    records.iter().map(|record| json!(record.to_message(false))).collect()
}

fn error(file: impl Read) -> String {
    format!("{:#}", read(file, &options(), false).err().unwrap())
}

#[test]
fn every_form_gives_the_same_message_in_every_layout() {
    let expected = json!({
        "body": {"text": r#"{"order": "订单"}"#},
        "attributes": [{"name": "seal", "type": "Binary", "value": "/wA="}, {"name": "table", "type": "Number.int", "value": "7"}],
        "group": "c-17",
        "delaySeconds": 0,
        "traceHeader": "Root=1-2-3",
    });
    for one in [RECEIVED, LAMBDA_RECORD, BATCH_ENTRY, EXPORTED] {
        let line = one.replace('\n', "");
        for file in [
            format!("{line}\r\n \r\n{line}"),
            format!("{one}\n{one}\n"),
            format!("[{one}, {one}]\n[]"),
            format!(r#"{{"Records": [{line},{line}]}}"#),
            format!(r#"{{"QueueUrl": "http://localhost/1/orders", "Entries": [{one}, {one}]}}"#),
            format!(
                r#"{{"Messages": [{one}]}}{{"ResponseMetadata": {{}}}}{{"Messages": [{one}], "ResponseMetadata": {{}}}}"#
            ),
        ] {
            let marked = format!("\u{feff}{file}");
            let utf16 = Vec::from_iter(marked.encode_utf16().flat_map(u16::to_le_bytes));
            for bytes in [file.as_bytes(), marked.as_bytes(), &utf16] {
                let (records, warnings) = read(bytes, &options(), false).unwrap();
                assert_eq!(messages(&records), [expected.clone(), expected.clone()], "{file}");
                assert!(warnings.is_empty(), "{warnings:?}");
            }
        }
    }
}

#[test]
fn an_entry_keeps_its_delay_and_priority() {
    let file = r#"{"MessageBody": "a"} {"MessageBody": "b", "DelaySeconds": 10}
        {"MessageBody": "c", "MessageAttributes": {
            "cmq.delaySeconds": {"DataType": "Number", "StringValue": "7200"}, "cmq.priority": {"DataType": "Number", "StringValue": "9"}}}"#;
    assert_eq!(
        messages(&read(file.as_bytes(), &options(), false).unwrap().0),
        [
            json!({"body": {"text": "a"}}),
            json!({"body": {"text": "b"}, "delaySeconds": 10}),
            json!({"body": {"text": "c"}, "delaySeconds": 7200, "priority": 9}),
        ]
    );
}

#[test]
fn what_is_left_out_is_named_once() {
    let file = r#"{"MessageBody": "a", "MessageDeduplicationId": "same"}
        {"MessageBody": "a", "MessageDeduplicationId": "same", "DelaySeconds": 10}
        {"Body": "b", "Attributes": {"MessageGroupID": "c-17"}}
        {"body": {"text": "c"}, "priority": 9, "tag": "hot"}
        {"Messages": [], "Failed": [{"Body": "d"}]}"#;
    let (records, warnings) =
        read(file.as_bytes(), &Load { group: Some("g".into()), ..options() }, true).unwrap();
    let messages = messages(&records);
    assert_ne!(messages[0]["deduplicationId"], messages[1]["deduplicationId"]);
    assert!(messages.iter().all(|message| message["group"] == "g" && message["delaySeconds"].is_null()));
    let expected = [
        "1: MessageDeduplicationId",
        "2: the delay, because a FIFO queue has one for all messages",
        "3: MessageGroupID",
        "4: tag",
        "4: the priority, because the message has a group",
        "5: Failed",
    ];
    assert_eq!(warnings, expected.map(|end| format!("warning: left out, first in line {end}")));

    let file = String::from_iter((0..100).map(|number| format!(r#"{{"Body": "a", "{number}": 1}}"#)));
    let (_, warnings) = read(file.as_bytes(), &options(), false).unwrap();
    assert_eq!(warnings[20..], ["warning: left out, first in line 1: further fields"]);
}

#[test]
fn an_error_names_the_line_and_the_cause() {
    let attribute = |json| format!(r#"{{"Body": "a", "MessageAttributes": {{"n": {json}}}}}"#);
    for (rest, place, cause) in [
        ("plain", "line 3, column 1:", "send --lines"),
        ("42\n", "line 3", "expected a message"),
        ("{\"Body\": \"a\n{}", "line 3:", "jq -c"),
        ("{\"Body\": \"a\"\n{}", "line 4, column 1, in the object that begins in line 3:", "expected `,`"),
        ("{\"Messages\": [\n{\"Body\": \"a\"},\n", "line 4, in the object that begins in line 3:", "EOF"),
        ("{\"Records\": [\n{\n\"Sns\": {}}]}", "line 4:", "no body"),
        (r#"[{"Body": "a"}, {"Body": {"order": 42}}]"#, "line 3, message 2:", "expected a string"),
        (r#"{"Body": "a", "Body": "b"}"#, "line 3", "duplicate field `Body`"),
        ("\u{feff}{}", "line 3, column 1:", "byte order mark"),
        ("\0", "line 3:", "save the file as UTF-8"),
        (&attribute(r#"{"DataType": "String"}"#), "line 3:", "n must have a StringValue"),
        (&attribute(r#"{"DataType": "Binary", "BinaryValue": "b'a'"}"#), "line 3:", "base64"),
        (&attribute(r#"{"DataType": "String", "StringListValues": ["a"]}"#), "line 3:", "list of values"),
    ] {
        let error = error(format!("{{\"Body\": \"good\"}}\n\n{rest}").as_bytes());
        assert!(error.starts_with(place) && error.contains(cause), "{rest}: {error}");
    }
}

#[test]
fn a_load_continues_at_any_message() {
    let file = br#"{"Messages": [
        {"Body": "a"}, {"Body": "b"}, {
        "Body": "c"}, {"Body": "d"}]}"#;
    let (all, _) = read(&file[..], &options(), false).unwrap();
    for (at, (from_line, skip)) in [(2, 0), (2, 1), (2, 2), (3, 0)].into_iter().enumerate() {
        let flags = format!("--from-line {from_line} --skip {skip}").replace(" --skip 0", "");
        assert_eq!(all[at].place.flags(), flags);
        let (rest, _) = read(&file[..], &Load { from_line, skip, ..options() }, false).unwrap();
        assert_eq!(messages(&rest), messages(&all[at..]));
        assert_eq!(rest[0].place.flags(), flags);
    }
}

#[test]
fn only_a_message_has_a_limit() {
    let line = Value::from(vec![json!({"Body": "a".repeat(1 << 20)}); 17]).to_string();
    assert_eq!(Records::read(line.as_bytes(), &options(), false, 0).unwrap().total(), 17);
    let endless = br#"{"Body": ""#.chain(io::repeat(b'a'));
    assert_eq!(error(endless), "line 1: a message has at most 16777216 bytes of JSON");
}
