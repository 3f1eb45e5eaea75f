//! Errors whose words clients compare, beside those that the tests of their subjects have.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;

use super::*;

#[tokio::test]
async fn errors_have_the_words_of_the_hosted_service() {
    let mut setup = Setup::default();
    setup.waits.purge = Duration::from_secs(60);
    let broker = Broker::start(setup).await;
    let policy =
        |count: u32| json!({"deadLetterTargetArn": arn("dead"), "maxReceiveCount": count}).to_string();
    Queue::create(&broker, "dead", json!({})).await.call("PurgeQueue", json!({})).await;
    Queue::create(&broker, "q.fifo", json!({"FifoQueue": "true"})).await;
    let queue =
        Queue::create(&broker, "q", json!({"VisibilityTimeout": "0", "RedrivePolicy": policy(9)})).await;
    let handle = async || queue.next().await["ReceiptHandle"].as_str().unwrap().to_owned();
    queue.send("deleted").await;
    let deleted = handle().await;
    queue.call("DeleteMessage", json!({"ReceiptHandle": deleted})).await;
    let never = policy(0);
    let no_task = STANDARD.encode(json!({"taskId": "t", "sourceArn": arn("dead")}).to_string());
    for (action, mut asked, due) in [
        (
            "PurgeQueue",
            json!({"QueueUrl": "dead"}),
            "AWS.SimpleQueueService.PurgeQueueInProgress: Only one PurgeQueue operation on dead is allowed every 60 seconds.",
        ),
        (
            "CreateQueue",
            json!({"QueueName": "a b"}),
            "InvalidParameterValue: Can only include alphanumeric characters, hyphens, or underscores. 1 to 80 in length",
        ),
        (
            "CreateQueue",
            json!({"QueueName": "a", "Attributes": {"FifoQueue": "true"}}),
            "InvalidParameterValue: The name of a FIFO queue can only include alphanumeric characters, hyphens, or \
             underscores, must end with .fifo suffix and be 1 to 80 in length",
        ),
        (
            "CreateQueue",
            json!({"QueueName": "a", "Attributes": {"FifoQueue": "false"}}),
            "InvalidAttributeName: Unknown Attribute FifoQueue.",
        ),
        (
            "SetQueueAttributes",
            json!({"Attributes": {"DeduplicationScope": "queue"}}),
            "InvalidAttributeName: You can specify the DeduplicationScope only when FifoQueue is set to true.",
        ),
        (
            "SetQueueAttributes",
            json!({"QueueUrl": "q.fifo", "Attributes": {"FifoQueue": "false"}}),
            "InvalidAttributeValue: Invalid value for the parameter FifoQueue. Reason: Modifying queue type is not supported.",
        ),
        (
            "SetQueueAttributes",
            json!({"Attributes": {"KmsMasterKeyId": "k", "SqsManagedSseEnabled": "true"}}),
            "InvalidAttributeName: You can use one type of server-side encryption (SSE) at one time. You can either enable \
             KMS SSE or SQS SSE.",
        ),
        (
            "SetQueueAttributes",
            json!({"Attributes": {"DelaySeconds": "901"}}),
            "InvalidAttributeValue: Invalid value for the parameter DelaySeconds. Reason: 0 to 900 is allowed.",
        ),
        (
            "SetQueueAttributes",
            json!({"Attributes": {"RedrivePolicy": never}}),
            &format!(
                "InvalidParameterValue: Value {never} for parameter RedrivePolicy is invalid. Reason: Invalid value for \
             maxReceiveCount: 0, valid values are from 1 to 1000 both inclusive."
            ),
        ),
        (
            "SendMessage",
            json!({"MessageBody": "m", "MessageAttributes": {"a": {"DataType": "String"}}}),
            "InvalidParameterValue: Message (user) attribute 'a' must contain a non-empty value of type 'String'.",
        ),
        (
            "SendMessageBatch",
            json!({"Entries": []}),
            "AWS.SimpleQueueService.EmptyBatchRequest: There should be at least one SendMessageBatchRequestEntry in the \
             request.",
        ),
        (
            "SendMessageBatch",
            json!({"Entries": vec![json!({}); 11]}),
            "AWS.SimpleQueueService.TooManyEntriesInBatchRequest: Maximum number of entries per request are 10. You have sent \
             11.",
        ),
        (
            "SendMessageBatch",
            json!({"Entries": [{"Id": "a".repeat(81)}]}),
            "AWS.SimpleQueueService.InvalidBatchEntryId: A batch entry id can only contain alphanumeric characters, hyphens \
             and underscores. It can be at most 80 letters long.",
        ),
        (
            "SendMessageBatch",
            json!({"Entries": [{"Id": "a"}, {"Id": "a"}]}),
            "AWS.SimpleQueueService.BatchEntryIdsNotDistinct: Id a repeated.",
        ),
        (
            "SendMessageBatch",
            json!({"Entries": [{"Id": "a", "MessageBody": "x".repeat(1_048_577)}]}),
            "AWS.SimpleQueueService.BatchRequestTooLong: Batch requests cannot be longer than 1048576 bytes. You have sent \
             1048577 bytes.",
        ),
        (
            "SendMessageBatch",
            json!({"QueueUrl": "q.fifo", "Entries": [{"Id": "a", "MessageBody": "m"}]}),
            "InvalidParameterValue: The request must contain the parameter MessageGroupId.",
        ),
        (
            "ReceiveMessage",
            json!({"MaxNumberOfMessages": 11}),
            "InvalidParameterValue: Value 11 for parameter MaxNumberOfMessages is invalid. Reason: Must be between 1 and 10, \
             if provided.",
        ),
        (
            "ReceiveMessage",
            json!({"WaitTimeSeconds": 21}),
            "InvalidParameterValue: Value 21 for parameter WaitTimeSeconds is invalid. Reason: Must be >= 0 and <= 20, if \
             provided.",
        ),
        (
            "ChangeMessageVisibility",
            json!({"ReceiptHandle": deleted, "VisibilityTimeout": 1}),
            &format!(
                "InvalidParameterValue: Value {deleted} for parameter ReceiptHandle is invalid. Reason: Message does not exist or \
             is not available for visibility timeout change."
            ),
        ),
        (
            "StartMessageMoveTask",
            json!({"SourceArn": "dead"}),
            "InvalidParameterValue: You must use this format to specify the SourceArn: \
             arn:<partition>:<service>:<region>:<account-id>:<resource-id>",
        ),
        (
            "StartMessageMoveTask",
            json!({"SourceArn": arn("none")}),
            "ResourceNotFoundException: The resource that you specified for the SourceArn parameter doesn't exist.",
        ),
        (
            "StartMessageMoveTask",
            json!({"SourceArn": arn("dead"), "DestinationArn": arn("none")}),
            "ResourceNotFoundException: The resource that you specified for the DestinationArn parameter doesn't exist.",
        ),
        (
            "CancelMessageMoveTask",
            json!({"TaskHandle": "h"}),
            "InvalidParameterValue: Value for parameter TaskHandle is invalid.",
        ),
        (
            "CancelMessageMoveTask",
            json!({"TaskHandle": no_task}),
            "ResourceNotFoundException: Task does not exist.",
        ),
        (
            "AddPermission",
            json!({"Label": "l", "AWSAccountIds": ["111122223333"], "Actions": vec!["SendMessage"; 8]}),
            "OverLimit: 8 Actions were found, maximum allowed is 7.",
        ),
        (
            "RemovePermission",
            json!({"Label": "l"}),
            "InvalidParameterValue: Value l for parameter Label is invalid. Reason: can't find label.",
        ),
    ] {
        asked.as_object_mut().unwrap().entry("QueueUrl").or_insert("q".into());
        assert_eq!(broker.sqs(action, asked).await, Err(due.to_owned()));
    }
}
