//! Purges and deletions beside the other load. Each round fills a new FIFO queue, removes its messages, undoes that, and must then find
//! each message once and each group in its order. Every call is repeated until it succeeds, so the faults fall anywhere in a round.

use std::rc::Rc;

use cmq_harness::error::{Error, Result};
use cmq_harness::process::Ports;
use serde_json::{Value, json};
use tokio::time::sleep;

use super::brokers::{Brokers, eventually, require};
use super::{PAUSE, Progress};

const MESSAGES: u64 = 20;
const GROUPS: u64 = 3;

/// Runs rounds until the publishers close, and returns how many. None begins while the brokers have no trash.
pub(super) async fn run(ports: Vec<Ports>, progress: Rc<Progress>) -> Result<u64> {
    let (mut brokers, mut rounds) = (Brokers::new(&ports), 0);
    while !progress.is_closing.get() {
        if brokers.trash().await.is_ok_and(|trash| trash["undoSeconds"].as_u64() > Some(0)) {
            let removal = if rounds % 2 == 0 { "PurgeQueue" } else { "DeleteQueue" };
            round(&mut brokers, &format!("undo-{rounds}.fifo"), removal).await?;
            rounds += 1;
        }
        sleep(PAUSE).await;
    }
    Ok(rounds)
}

async fn round(brokers: &mut Brokers, name: &str, removal: &'static str) -> Result<()> {
    let create =
        json!({ "QueueName": name, "Attributes": { "FifoQueue": "true", "VisibilityTimeout": "1" } });
    let url = eventually(async || brokers.sqs("CreateQueue", create.clone()).await).await?["QueueUrl"].take();
    for number in 0..MESSAGES {
        let (body, group) = (number.to_string(), (number % GROUPS).to_string());
        let send = json!({ "QueueUrl": url, "MessageBody": body, "MessageGroupId": group, "MessageDeduplicationId": body });
        eventually(async || brokers.sqs("SendMessage", send.clone()).await).await?;
    }
    let own = |trash: Value| trash["entries"].as_array()?.iter().find(|entry| entry["name"] == name).cloned();
    eventually(async || {
        let removed = brokers.sqs(removal, json!({ "QueueUrl": url })).await;
        let entry = own(brokers.trash().await?).unwrap_or_default();
        require(entry["messages"] == MESSAGES, &format!("the trash lacks {name} after {removed:?}"), &entry)
    })
    .await?;
    eventually(async || {
        if let Some(entry) = own(brokers.trash().await?) {
            brokers.post(&format!("trash/{}/undo", entry["id"]), &Value::Null).await?;
        }
        let held = held(brokers, &url).await?;
        require(
            held == MESSAGES,
            &format!("{name} does not have {MESSAGES} messages after the undo"),
            &held.into(),
        )
    })
    .await?;
    let mut numbers = Vec::new();
    eventually(async || {
        consume(brokers, &url, &mut numbers).await?;
        require(held(brokers, &url).await? == 0, &format!("{name} does not drain"), &json!(numbers))
    })
    .await?;
    let is_ordered =
        (0..GROUPS).all(|group| numbers.iter().filter(|number| *number % GROUPS == group).is_sorted());
    let problem = format!("{name} has lost messages or their order by the undo of {removal}");
    require(is_ordered && numbers.len() as u64 == MESSAGES, &problem, &json!(numbers))
}

async fn held(brokers: &mut Brokers, url: &Value) -> Result<u64> {
    let names = ["ApproximateNumberOfMessages", "ApproximateNumberOfMessagesNotVisible"];
    let response =
        brokers.sqs("GetQueueAttributes", json!({ "QueueUrl": url, "AttributeNames": names })).await?;
    names.iter().map(|name| number(&response["Attributes"][name])).sum()
}

/// Receives and deletes one batch, and notes the numbers that come for the first time.
async fn consume(brokers: &mut Brokers, url: &Value, numbers: &mut Vec<u64>) -> Result<()> {
    let response =
        brokers.sqs("ReceiveMessage", json!({ "QueueUrl": url, "MaxNumberOfMessages": 10 })).await?;
    for message in response["Messages"].as_array().into_iter().flatten() {
        let number = number(&message["Body"])?;
        if !numbers.contains(&number) {
            numbers.push(number);
        }
        brokers
            .sqs("DeleteMessage", json!({ "QueueUrl": url, "ReceiptHandle": message["ReceiptHandle"] }))
            .await?;
    }
    Ok(())
}

fn number(text: &Value) -> Result<u64> {
    text.as_str()
        .and_then(|text| text.parse().ok())
        .ok_or_else(|| Error::Http(format!("{text} is no number")))
}
