//! SQS calls as ready-made requests, and the answers to them.

use cmq_harness::error::{Error, Result};
use cmq_harness::http::{self, Connection};
use memchr::memmem;
use tokio::io::{AsyncRead, AsyncWrite};

use crate::cmq;

pub use cmq_harness::sqs::request as json_request;

/// What a queue's URL has before its name.
const QUEUES: &str = "/000000000000/";

/// In which form a client writes its calls.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Form {
    /// AWS JSON 1.0, as present SDKs do.
    Json,
    /// Form parameters, with answers in XML, as older ones do.
    Query,
}

/// A whole request for an action with one parameter beside the queue, or for the batch of that action when there are several
/// values. Names and values must be escaped already, as in [`cmq::form`].
#[must_use]
pub fn request(form: Form, action: &str, queue: &str, name: &str, values: &[&str]) -> Vec<u8> {
    match form {
        Form::Json => {
            let (action, parameters) = json_call(action, queue, name, values);
            json_request(&action, &parameters)
        }
        Form::Query => {
            let body = if let [value] = values {
                format!("Action={action}&Version=2012-11-05&{name}={value}")
            } else {
                let entry = |(id, value)| {
                    let entry = format!("{action}BatchRequestEntry.{}", id + 1);
                    format!("&{entry}.Id={id}&{entry}.{name}={value}")
                };
                let entries: String = values.iter().enumerate().map(entry).collect();
                format!("Action={action}Batch&Version=2012-11-05{entries}")
            };
            http::post(&format!("{QUEUES}{queue}"), cmq::FORM, body.as_bytes())
        }
    }
}

/// The action and the JSON parameters of a [`request`].
#[must_use]
pub fn json_call(action: &str, queue: &str, name: &str, values: &[&str]) -> (String, String) {
    let (action, rest) = if let [value] = values {
        (action.to_owned(), format!(r#""{name}":"{value}""#))
    } else {
        let entries: Vec<String> = values
            .iter()
            .enumerate()
            .map(|(id, value)| format!(r#"{{"Id":"{id}","{name}":"{value}"}}"#))
            .collect();
        (format!("{action}Batch"), format!(r#""Entries":[{}]"#, entries.join(",")))
    };
    (action, format!(r#"{{"QueueUrl":"http://localhost{QUEUES}{queue}",{rest}}}"#))
}

/// Makes a call that must succeed, with every entry of a batch, and gives its answer.
///
/// # Errors
/// The connection fails, the call is refused, or an entry of it is.
pub async fn call<'a>(
    connection: &'a mut Connection<impl AsyncRead + AsyncWrite + Unpin>,
    action: &'static str,
    request: &[u8],
) -> Result<&'a [u8]> {
    let answer = connection.call(request).await?;
    let has = |name: &[u8]| memmem::find(answer, name).is_some();
    if has(b"\"Failed\":") || has(b"<BatchResultErrorEntry>") {
        return Err(Error::refused(action, answer));
    }
    Ok(answer)
}

/// The receipt handles of an answer. Inside a text the characters around the name would be escaped, so it is found nowhere else.
#[must_use]
pub fn handles(form: Form, answer: &[u8]) -> Vec<&str> {
    let (name, end): (&[u8], u8) = match form {
        Form::Json => (b"\"ReceiptHandle\":\"", b'"'),
        Form::Query => (b"<ReceiptHandle>", b'<'),
    };
    let handle = |at: usize| {
        let rest = &answer[at + name.len()..];
        std::str::from_utf8(&rest[..memchr::memchr(end, rest)?]).ok()
    };
    memmem::find_iter(answer, name).filter_map(handle).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn text(form: Form, values: &[&str]) -> (String, String) {
        let request = String::from_utf8(request(form, "SendMessage", "q", "MessageBody", values)).unwrap();
        let (head, body) = request.split_once("\r\n\r\n").unwrap();
        assert!(head.contains(&format!("\r\nContent-Length: {}", body.len())), "{head}");
        (head.to_owned(), body.to_owned())
    }

    #[test]
    fn one_value_is_a_call_and_several_are_a_batch() {
        let (head, body) = text(Form::Json, &["a"]);
        assert!(head.contains("\r\nX-Amz-Target: AmazonSQS.SendMessage\r\n"), "{head}");
        assert_eq!(body, r#"{"QueueUrl":"http://localhost/000000000000/q","MessageBody":"a"}"#);
        let (head, body) = text(Form::Json, &["a", "b"]);
        assert!(head.contains("\r\nX-Amz-Target: AmazonSQS.SendMessageBatch\r\n"), "{head}");
        let entries = r#"[{"Id":"0","MessageBody":"a"},{"Id":"1","MessageBody":"b"}]"#;
        assert_eq!(body, format!(r#"{{"QueueUrl":"http://localhost/000000000000/q","Entries":{entries}}}"#));

        let (head, body) = text(Form::Query, &["a"]);
        assert!(head.starts_with("POST /000000000000/q HTTP/1.1\r\n"), "{head}");
        assert_eq!(body, "Action=SendMessage&Version=2012-11-05&MessageBody=a");
        assert_eq!(
            text(Form::Query, &["a", "b"]).1,
            "Action=SendMessageBatch&Version=2012-11-05\
             &SendMessageBatchRequestEntry.1.Id=0&SendMessageBatchRequestEntry.1.MessageBody=a\
             &SendMessageBatchRequestEntry.2.Id=1&SendMessageBatchRequestEntry.2.MessageBody=b"
        );
    }

    #[test]
    fn handles_are_found_in_both_forms() {
        let json =
            br#"{"Messages":[{"Body":"\"ReceiptHandle\":\"no\"","ReceiptHandle":"A-1"},{"ReceiptHandle":"A-2"}]}"#;
        assert_eq!(handles(Form::Json, json), ["A-1", "A-2"]);
        let xml = b"<Message><Body>&lt;ReceiptHandle></Body><ReceiptHandle>A-1</ReceiptHandle></Message>";
        assert_eq!(handles(Form::Query, xml), ["A-1"]);
        assert!(handles(Form::Json, b"{}").is_empty());
    }
}
