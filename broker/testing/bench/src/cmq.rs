//! CMQ calls as ready-made requests, and the answers to them.

use cmq_harness::error::{Error, Result};
use cmq_harness::http::{self, Connection};

use crate::json;

pub use cmq_harness::cmq::{BATCH_MESSAGES_MAX, FORM, PATH};

/// The code of a receive that found nothing.
const CODE_NO_MESSAGE: u64 = 7000;

/// The form of a call. Names and values must be escaped already.
#[must_use]
pub fn form(action: &str, queue: &str, parameters: &[(&str, &str)]) -> String {
    let mut form = format!("Action={action}&queueName={queue}");
    for (name, value) in parameters {
        form.push('&');
        form.push_str(name);
        form.push('=');
        form.push_str(value);
    }
    form
}

/// A whole request for a call.
#[must_use]
pub fn request(action: &str, queue: &str, parameters: &[(&str, &str)]) -> Vec<u8> {
    http::post(PATH, FORM, form(action, queue, parameters).as_bytes())
}

/// A batch send of `count` bodies of `bytes` bytes each.
#[must_use]
pub fn batch_send(queue: &str, count: usize, bytes: usize, seed: u64) -> Vec<u8> {
    let bodies: Vec<String> = (0..count as u64).map(|i| body(bytes, seed ^ (i << 32))).collect();
    batch_request("BatchSendMessage", queue, "msgBody", &bodies)
}

/// A whole request for a call whose parameter is a list.
#[must_use]
pub fn batch_request(action: &str, queue: &str, name: &str, values: &[impl AsRef<str>]) -> Vec<u8> {
    let names: Vec<String> = (1..=values.len()).map(|number| format!("{name}.{number}")).collect();
    let parameters: Vec<(&str, &str)> =
        names.iter().map(String::as_str).zip(values.iter().map(AsRef::as_ref)).collect();
    request(action, queue, &parameters)
}

/// A message body of `bytes` letters and digits, the same for the same seed; it does not compress well.
#[must_use]
pub fn body(bytes: usize, seed: u64) -> String {
    const LETTERS: &[u8; 64] = b"ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_";
    let mut random = fastrand::Rng::with_seed(seed);
    (0..bytes).map(|_| char::from(LETTERS[random.usize(..LETTERS.len())])).collect()
}

/// A body as programs send it: a JSON object of about `bytes` bytes, with short names and values. One value in four is Chinese.
#[must_use]
pub fn json_body(bytes: usize, seed: u64) -> String {
    let mut random = fastrand::Rng::with_seed(seed);
    let mut json = String::from("{");
    while json.len() < bytes {
        let name = body(random.usize(3..12), random.u64(..));
        let value = match random.u8(..4) {
            0 => (0..random.usize(2..8)).map(|_| random.char('一'..='龥')).collect(),
            _ => body(random.usize(2..24), random.u64(..)),
        };
        json.extend(["\"", &name, "\":\"", &value, "\","]);
    }
    json.pop();
    json + "}"
}

/// Makes a call that must succeed and gives its answer.
///
/// # Errors
/// The connection fails, or the answer's code is not 0.
pub async fn call<'a>(
    connection: &'a mut Connection,
    action: &'static str,
    request: &[u8],
) -> Result<&'a [u8]> {
    let answer = connection.call(request).await?;
    match json::number(answer, "code") {
        Some(0) => Ok(answer),
        _ => Err(Error::refused(action, answer)),
    }
}

/// A receive of up to `messages` that does not wait.
#[must_use]
pub fn receive_request(queue: &str, messages: usize) -> Vec<u8> {
    let wait = ("pollingWaitSeconds", "0");
    match messages {
        1 => request("ReceiveMessage", queue, &[wait]),
        _ => request("BatchReceiveMessage", queue, &[wait, ("numOfMsg", &messages.to_string())]),
    }
}

/// Makes a receive and gives the receipt handles, none when there was no message.
///
/// # Errors
/// The connection fails, or the answer is neither messages nor "no message".
pub async fn receive<'a>(connection: &'a mut Connection, request: &[u8]) -> Result<Vec<&'a str>> {
    let answer = connection.call(request).await?;
    match (json::number(answer, "code"), handles(answer)) {
        (Some(0), handles) if !handles.is_empty() => Ok(handles),
        (Some(CODE_NO_MESSAGE), _) => Ok(Vec::new()),
        _ => Err(Error::refused("ReceiveMessage", answer)),
    }
}

/// The receipt handles of an answer. Inside a string the quotes of the name would be escaped, so it is found nowhere else.
#[must_use]
pub fn handles(answer: &[u8]) -> Vec<&str> {
    const NAME: &[u8] = b"\"receiptHandle\":\"";
    let handle = |at: usize| {
        let rest = &answer[at + NAME.len()..];
        std::str::from_utf8(&rest[..memchr::memchr(b'"', rest)?]).ok()
    };
    memchr::memmem::find_iter(answer, NAME).filter_map(handle).collect()
}

/// A delete of the messages with these handles.
#[must_use]
pub fn delete_request(queue: &str, handles: &[&str]) -> Vec<u8> {
    if let [handle] = handles {
        return request("DeleteMessage", queue, &[("receiptHandle", handle)]);
    }
    batch_request("BatchDeleteMessage", queue, "receiptHandle", handles)
}

/// Creates a queue with default attributes.
///
/// # Errors
/// The connection fails or the call is refused.
pub async fn create_queue(connection: &mut Connection, queue: &str) -> Result<()> {
    call(connection, "CreateQueue", &request("CreateQueue", queue, &[])).await.map(drop)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_request_is_a_form_with_its_length() {
        let request = String::from_utf8(request("SendMessage", "orders", &[("msgBody", "hello")])).unwrap();
        let (head, form) = request.split_once("\r\n\r\n").unwrap();
        assert!(head.starts_with("POST /v2/index.php HTTP/1.1\r\n"), "{head}");
        assert!(head.contains(&format!("Content-Length: {}", form.len())), "{head}");
        assert_eq!(form, "Action=SendMessage&queueName=orders&msgBody=hello");
    }

    #[test]
    fn a_batch_holds_its_bodies_numbered_from_one() {
        let request = String::from_utf8(batch_send("q", 16, 100, 1)).unwrap();
        let form = request.split_once("\r\n\r\n").unwrap().1;
        let bodies: Vec<(&str, &str)> =
            form.split('&').skip(2).map(|pair| pair.split_once('=').unwrap()).collect();
        assert_eq!(bodies.len(), 16);
        for (i, (name, value)) in bodies.iter().enumerate() {
            assert_eq!(*name, format!("msgBody.{}", i + 1));
            assert_eq!(value.len(), 100);
        }
        assert_ne!(bodies[0].1, bodies[1].1);
    }

    #[test]
    fn a_delete_names_every_message_of_an_answer() {
        let answer =
            br#"{"code":0,"msgInfoList":[{"msgBody":"\"receiptHandle\":\"no\"","receiptHandle":"AQ-1"},
            {"receiptHandle":"AQ-2"}]}"#;
        let handles = handles(answer);
        assert_eq!(handles, ["AQ-1", "AQ-2"]);
        let form_of = |request: Vec<u8>| {
            String::from_utf8(request).unwrap().split_once("\r\n\r\n").unwrap().1.to_owned()
        };
        assert_eq!(
            form_of(delete_request("orders", &handles)),
            "Action=BatchDeleteMessage&queueName=orders&receiptHandle.1=AQ-1&receiptHandle.2=AQ-2"
        );
        assert_eq!(
            form_of(delete_request("orders", &handles[..1])),
            "Action=DeleteMessage&queueName=orders&receiptHandle=AQ-1"
        );
    }

    #[test]
    fn bodies_need_no_escaping_and_repeat_by_seed() {
        let one = body(1024, 7);
        assert_eq!(one.len(), 1024);
        assert!(one.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-_".contains(&byte)));
        assert_eq!(one, body(1024, 7));
        assert_ne!(one, body(1024, 8));
    }
}
