//! Single CMQ calls through the API server's proxy: enough to look at a queue, from anywhere.

use std::time::{SystemTime, UNIX_EPOCH};

use base64::prelude::{BASE64_STANDARD, Engine};
use ring::hmac;
use serde_json::Value;

use crate::check;
use crate::credentials::Key;
use crate::failure::Result;
use crate::kubectl::{self, Kubectl};

/// Code of a call that lacks a parameter, here `SecretId`.
const NOT_SIGNED: i64 = 4000;
/// Code of a queue that does not exist.
const NO_QUEUE: i64 = 4440;
/// Code of a receive that found nothing.
const NO_MESSAGE: i64 = 7000;
/// Messages of a batch.
const BATCH_MAX: usize = 16;
const PATH: &str = "/v2/index.php";

/// One call to the client Service of a Broker, signed with its generated key. The parameters need no escapes.
pub(crate) fn call(
    kubectl: &Kubectl,
    broker: &str,
    action: &str,
    parameters: &[(&str, &str)],
) -> Result<Value> {
    let key = Key::of_broker(kubectl, broker)?;
    let now = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default().as_secs().to_string();
    let nonce = fastrand::u32(1..).to_string();
    let common = [
        ("Action", action),
        ("Nonce", &nonce),
        ("SecretId", &key.id),
        ("SignatureMethod", "HmacSHA256"),
        ("Timestamp", &now),
    ];
    let mut sorted = [&common, parameters].concat();
    sorted.sort_unstable();
    let query = Vec::from_iter(sorted.iter().map(|(name, value)| format!("{name}={value}"))).join("&");

    // The proxy passes on the host under which kubectl has called it.
    let server =
        kubectl.run(&["config", "view", "--minify", "--output=jsonpath={.clusters[0].cluster.server}"])?;
    let signed = format!("GET{}{PATH}?{query}", server.trim_start_matches("https://"));
    let signature = hmac::sign(&hmac::Key::new(hmac::HMAC_SHA256, key.secret.as_bytes()), signed.as_bytes());
    let signature = BASE64_STANDARD.encode(signature).replace('+', "%2B");
    get(kubectl, broker, &format!("{query}&Signature={signature}"))
}

/// Whether the Broker takes a message without a signature.
pub(crate) fn is_open(kubectl: &Kubectl, broker: &str, queue: &str) -> Result<bool> {
    let answer = get(kubectl, broker, &format!("Action=SendMessage&queueName={queue}&msgBody=unsigned"))?;
    check::that(answer["code"] == 0 || answer["code"] == NOT_SIGNED, format!("an unsigned send: {answer}"))?;
    Ok(answer["code"] == 0)
}

fn get(kubectl: &Kubectl, broker: &str, query: &str) -> Result<Value> {
    let service = format!("/api/v1/namespaces/{}/services/http:{broker}-cmq:client", kubectl.namespace());
    Ok(serde_json::from_str(&kubectl.run(&["get", "--raw", &format!("{service}/proxy{PATH}?{query}")])?)?)
}

/// The attributes of a queue, if it exists.
pub(crate) fn attributes(kubectl: &Kubectl, broker: &str, queue: &str) -> Result<Option<Value>> {
    let answer = call(kubectl, broker, "GetQueueAttributes", &[("queueName", queue)])?;
    if answer["code"] == NO_QUEUE {
        return Ok(None);
    }
    check::same("code of GetQueueAttributes", &Value::from(0), &answer["code"])?;
    Ok(Some(answer))
}

pub(crate) fn send(kubectl: &Kubectl, broker: &str, queue: &str) -> Result<Value> {
    call(kubectl, broker, "SendMessage", &[("queueName", queue), ("msgBody", "one")])
}

/// Receives one message and deletes it.
pub(crate) fn take(kubectl: &Kubectl, broker: &str, queue: &str) -> Result<Value> {
    let message =
        call(kubectl, broker, "ReceiveMessage", &[("queueName", queue), ("pollingWaitSeconds", "1")])?;
    let handle = message["receiptHandle"].as_str().unwrap_or_default();
    call(kubectl, broker, "DeleteMessage", &[("queueName", queue), ("receiptHandle", handle)])
}

/// Sends messages with these bodies, which need no escapes.
pub(crate) fn send_all(kubectl: &Kubectl, broker: &str, queue: &str, bodies: &[String]) -> Result<()> {
    for batch in bodies.chunks(BATCH_MAX) {
        let names: Vec<_> = (1..=batch.len()).map(|at| format!("msgBody.{at}")).collect();
        let mut parameters = vec![("queueName", queue)];
        parameters.extend(names.iter().map(String::as_str).zip(batch.iter().map(String::as_str)));
        let answer = call(kubectl, broker, "BatchSendMessage", &parameters)?;
        check::same("code of BatchSendMessage", &Value::from(0), &answer["code"])?;
    }
    Ok(())
}

/// The bodies of all messages that can be received now, which are then in flight.
pub(crate) fn receive_all(kubectl: &Kubectl, broker: &str, queue: &str) -> Result<Vec<String>> {
    let most = BATCH_MAX.to_string();
    let parameters = [("queueName", queue), ("numOfMsg", &most), ("pollingWaitSeconds", "1")];
    let mut bodies = Vec::new();
    loop {
        let answer = call(kubectl, broker, "BatchReceiveMessage", &parameters)?;
        if answer["code"] == NO_MESSAGE {
            return Ok(bodies);
        }
        check::same("code of BatchReceiveMessage", &Value::from(0), &answer["code"])?;
        let messages = answer["msgInfoList"].as_array().into_iter().flatten();
        bodies.extend(messages.map(|message| kubectl::text(message, "/msgBody").to_owned()));
    }
}
