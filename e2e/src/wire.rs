//! Single CMQ calls through the API server's proxy: enough to look at a queue, from anywhere.

use serde_json::Value;

use crate::check;
use crate::failure::Result;
use crate::kubectl::{self, Kubectl};

/// Code of a queue that does not exist.
const NO_QUEUE: i64 = 4440;
/// Code of a receive that found nothing.
const NO_MESSAGE: i64 = 7000;
/// Messages of a batch.
const BATCH_MAX: usize = 16;

/// One call to the client Service of a Broker, with parameters that need no escapes.
pub(crate) fn call(
    kubectl: &Kubectl,
    broker: &str,
    action: &str,
    parameters: &[(&str, &str)],
) -> Result<Value> {
    let mut path = format!(
        "/api/v1/namespaces/{}/services/http:{broker}-cmq:client/proxy/v2/index.php?Action={action}",
        kubectl.namespace()
    );
    for (name, value) in parameters {
        path.push_str(&format!("&{name}={value}"));
    }
    Ok(serde_json::from_str(&kubectl.run(&["get", "--raw", &path])?)?)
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
