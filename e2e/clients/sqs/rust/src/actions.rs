//! Every action, and what it must do.

use std::collections::HashMap;
use std::time::Duration;

use aws_sdk_sqs::Client;
use aws_sdk_sqs::primitives::Blob;
use aws_sdk_sqs::types::{
    ChangeMessageVisibilityBatchRequestEntry, DeleteMessageBatchRequestEntry, Message, MessageAttributeValue,
    SendMessageBatchRequestEntry,
};

use crate::{PREFIX, Result, attribute, create, send_batch};

pub(crate) async fn queues(sqs: &Client) -> Result {
    let url = &create(sqs, "a", &[("VisibilityTimeout", "60")]).await?;
    let second = create(sqs, "b", &[]).await?;
    let found = sqs.get_queue_url().queue_name(PREFIX.clone() + "a").send().await?;
    assert_eq!(found.queue_url.as_ref(), Some(url));
    assert_eq!(listed(sqs).await?, [url.clone(), second]);
    assert_eq!(attribute(sqs, url, "VisibilityTimeout").await?, "60");
    sqs.set_queue_attributes().queue_url(url).attributes("VisibilityTimeout".into(), "90").send().await?;
    assert_eq!(attribute(sqs, url, "VisibilityTimeout").await?, "90");
    // Equal calls in one second must not be taken for a replay.
    for _ in 0..3 {
        sqs.send_message().queue_url(url).message_body("purged").send().await?;
    }
    sqs.purge_queue().queue_url(url).send().await?;
    assert_eq!(sqs.receive_message().queue_url(url).send().await?.messages, None);
    Ok(())
}

pub(crate) async fn tags_and_permissions(sqs: &Client) -> Result {
    let url = &create(sqs, "tags", &[]).await?;
    sqs.tag_queue().queue_url(url).tags("team", "shop").tags("stage", "test").send().await?;
    sqs.untag_queue().queue_url(url).tag_keys("stage").send().await?;
    let tags = sqs.list_queue_tags().queue_url(url).send().await?.tags;
    assert_eq!(tags, Some([("team".into(), "shop".into())].into()));
    let permit = sqs.add_permission().queue_url(url).label("senders");
    permit.aws_account_ids("111122223333").actions("SendMessage").send().await?;
    assert!(attribute(sqs, url, "Policy").await?.contains("SQS:SendMessage"));
    sqs.remove_permission().queue_url(url).label("senders").send().await?;
    assert_eq!(attribute(sqs, url, "Policy").await?, "");
    Ok(())
}

pub(crate) async fn one_message(sqs: &Client) -> Result {
    let url = &create(sqs, "one", &[]).await?;
    let value = |kind: &str| MessageAttributeValue::builder().data_type(kind);
    let attributes = Some(HashMap::from([
        ("text".into(), value("String").string_value("消息").build()?),
        ("number".into(), value("Number.int").string_value("42").build()?),
        ("bytes".into(), value("Binary").binary_value(Blob::new([0, 13, 255])).build()?),
    ]));
    let body = "line\r\nline ✉ <&>";
    let send = sqs.send_message().queue_url(url).message_body(body);
    let sent = send.set_message_attributes(attributes.clone()).send().await?;
    let [got] = receive(sqs, url).await?;
    assert_eq!((got.message_id(), got.body()), (sent.message_id(), Some(body)));
    assert_eq!(got.message_attributes, attributes);
    assert_eq!(got.md5_of_message_attributes(), sent.md5_of_message_attributes());
    let change = sqs.change_message_visibility().queue_url(url).set_receipt_handle(got.receipt_handle);
    change.visibility_timeout(0).send().await?;
    let [again] = receive(sqs, url).await?;
    assert_eq!(again.attributes.unwrap()[&"ApproximateReceiveCount".into()], "2");
    sqs.delete_message().queue_url(url).set_receipt_handle(again.receipt_handle).send().await?;
    eventually(|| attribute(sqs, url, "ApproximateNumberOfMessagesNotVisible"), "0").await
}

pub(crate) async fn batches(sqs: &Client) -> Result {
    let fifo = [("FifoQueue", "true"), ("ContentBasedDeduplication", "true")];
    let url = &create(sqs, "batches.fifo", &fifo).await?;
    let mut send = sqs.send_message_batch().queue_url(url);
    for (id, body) in [("0", "one"), ("1", "two"), ("2", "\u{1}")] {
        let entry = SendMessageBatchRequestEntry::builder().id(id);
        send = send.entries(entry.message_body(body).message_group_id("group").build()?);
    }
    let sent = send.send().await?;
    assert_eq!(sent.successful.iter().map(|entry| entry.id()).collect::<Vec<_>>(), ["0", "1"]);
    assert_eq!((sent.failed[0].id(), sent.failed[0].code()), ("2", "InvalidMessageContents"));

    let mut change = sqs.change_message_visibility_batch().queue_url(url);
    for got in receive::<2>(sqs, url).await? {
        let entry = ChangeMessageVisibilityBatchRequestEntry::builder().set_id(got.body);
        change = change.entries(entry.set_receipt_handle(got.receipt_handle).visibility_timeout(0).build()?);
    }
    assert_eq!(change.send().await?.successful.len(), 2);

    let mut delete = sqs.delete_message_batch().queue_url(url);
    for got in receive::<2>(sqs, url).await? {
        let entry = DeleteMessageBatchRequestEntry::builder().set_id(got.body);
        delete = delete.entries(entry.set_receipt_handle(got.receipt_handle).build()?);
    }
    let deleted = delete.send().await?.successful;
    assert_eq!(deleted.iter().map(|entry| entry.id()).collect::<Vec<_>>(), ["one", "two"]);
    eventually(|| attribute(sqs, url, "ApproximateNumberOfMessagesNotVisible"), "0").await
}

pub(crate) async fn dead_letters(sqs: &Client) -> Result {
    let dead = &create(sqs, "dead", &[]).await?;
    let arn = &attribute(sqs, dead, "QueueArn").await?;
    let policy = format!(r#"{{"deadLetterTargetArn":"{arn}","maxReceiveCount":1}}"#);
    let source: &str = &create(sqs, "source", &[("RedrivePolicy", &policy)]).await?;
    assert_eq!(sqs.list_dead_letter_source_queues().queue_url(dead).send().await?.queue_urls, [source]);
    // At one a second, the task still runs when it is cancelled.
    send_batch(sqs, dead, "0123456789", "dead").await?;
    let start = sqs.start_message_move_task().source_arn(arn).max_number_of_messages_per_second(1);
    let handle = start.destination_arn(attribute(sqs, source, "QueueArn").await?).send().await?.task_handle;
    let [moved] = receive(sqs, source).await?;
    assert_eq!(moved.body(), Some("dead"));
    let tasks = || sqs.list_message_move_tasks().source_arn(arn).send();
    let running = tasks().await?.results()[0].clone();
    assert_eq!((running.status(), &running.task_handle), (Some("RUNNING"), &handle));
    assert_eq!(running.approximate_number_of_messages_to_move, Some(10));
    let cancelled = sqs.cancel_message_move_task().set_task_handle(handle).send().await?;
    assert!(cancelled.approximate_number_of_messages_moved < 10);
    eventually(async || Ok(tasks().await?.results()[0].status.clone().unwrap()), "CANCELLED").await
}

pub(crate) async fn delete_queues(sqs: &Client) -> Result {
    for url in listed(sqs).await? {
        sqs.delete_queue().queue_url(url).send().await?;
    }
    assert!(listed(sqs).await?.is_empty());
    Ok(())
}

/// The queues of this run, read in pages of one.
async fn listed(sqs: &Client) -> Result<Vec<String>> {
    let pages = sqs.list_queues().queue_name_prefix(&*PREFIX).into_paginator().page_size(1);
    Ok(pages.items().send().try_collect().await?)
}

async fn receive<const COUNT: usize>(sqs: &Client, url: &str) -> Result<[Message; COUNT]> {
    let call = sqs.receive_message().queue_url(url).max_number_of_messages(COUNT as i32);
    let call = call.message_attribute_names("All").message_system_attribute_names("All".into());
    let got = call.wait_time_seconds(10).send().await?.messages.unwrap_or_default();
    Ok(got.try_into().map_err(|got| format!("{got:?} instead of {COUNT} messages of {url}"))?)
}

async fn eventually(look: impl AsyncFn() -> Result<String>, wanted: &str) -> Result {
    for _ in 0..100 {
        if look().await? == wanted {
            return Ok(());
        }
        tokio::time::sleep(Duration::from_millis(100)).await;
    }
    panic!("{} instead of {wanted}", look().await?)
}
