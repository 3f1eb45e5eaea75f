// Every action, and what it must do.

package main

import (
	"fmt"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/sqs"
	"github.com/aws/aws-sdk-go-v2/service/sqs/types"
)

func queues() {
	url := must(create("a", texts{"VisibilityTimeout": "60"})).QueueUrl
	second := must(create("b", nil)).QueueUrl
	equal(*must(client.GetQueueUrl(ctx, &sqs.GetQueueUrlInput{QueueName: aws.String(prefix + "a")})).QueueUrl, *url)
	equal(listed(), []string{*url, *second})
	equal(attribute(url, "VisibilityTimeout"), "60")
	must(set(url, "VisibilityTimeout", "90"))
	equal(attribute(url, "VisibilityTimeout"), "90")
	must(send(url, "purged"))
	must(client.PurgeQueue(ctx, &sqs.PurgeQueueInput{QueueUrl: url}))
	equal(must(client.ReceiveMessage(ctx, &sqs.ReceiveMessageInput{QueueUrl: url})).Messages, nil)
}

func tagsAndPermissions() {
	url := must(create("tags", nil)).QueueUrl
	must(client.TagQueue(ctx, &sqs.TagQueueInput{QueueUrl: url, Tags: texts{"team": "shop", "stage": "test"}}))
	must(client.UntagQueue(ctx, &sqs.UntagQueueInput{QueueUrl: url, TagKeys: []string{"stage"}}))
	equal(must(client.ListQueueTags(ctx, &sqs.ListQueueTagsInput{QueueUrl: url})).Tags, texts{"team": "shop"})
	must(permit(url, "SendMessage"))
	equal(strings.Contains(attribute(url, "Policy"), "SQS:SendMessage"), true)
	must(client.RemovePermission(ctx, &sqs.RemovePermissionInput{QueueUrl: url, Label: aws.String("senders")}))
	equal(attribute(url, "Policy"), "")
}

func oneMessage() {
	url := must(create("one", nil)).QueueUrl
	body := "line\r\nline ✉ <&>"
	attributes := map[string]types.MessageAttributeValue{
		"text":   {DataType: aws.String("String"), StringValue: aws.String("消息")},
		"number": {DataType: aws.String("Number.int"), StringValue: aws.String("42")},
		"bytes":  {DataType: aws.String("Binary"), BinaryValue: []byte{0, 13, 255}},
	}
	sent := must(client.SendMessage(ctx, &sqs.SendMessageInput{QueueUrl: url, MessageBody: &body, MessageAttributes: attributes}))
	got := receive(url, 1)[0]
	equal([]any{*got.MessageId, *got.Body, got.MessageAttributes}, []any{*sent.MessageId, body, attributes})
	equal(*got.MD5OfMessageAttributes, *sent.MD5OfMessageAttributes)
	change := sqs.ChangeMessageVisibilityInput{QueueUrl: url, ReceiptHandle: got.ReceiptHandle, VisibilityTimeout: 0}
	must(client.ChangeMessageVisibility(ctx, &change))
	again := receive(url, 1)[0]
	equal(again.Attributes["ApproximateReceiveCount"], "2")
	must(client.DeleteMessage(ctx, &sqs.DeleteMessageInput{QueueUrl: url, ReceiptHandle: again.ReceiptHandle}))
	eventually(func() string { return attribute(url, "ApproximateNumberOfMessagesNotVisible") }, "0")
}

func batches() {
	url := must(create("batches.fifo", texts{"FifoQueue": "true", "ContentBasedDeduplication": "true"})).QueueUrl
	var entries []types.SendMessageBatchRequestEntry
	for at, body := range []string{"one", "two", "\x01"} {
		id, group := fmt.Sprint(at), "group"
		entries = append(entries, types.SendMessageBatchRequestEntry{Id: &id, MessageBody: &body, MessageGroupId: &group})
	}
	sent := must(client.SendMessageBatch(ctx, &sqs.SendMessageBatchInput{QueueUrl: url, Entries: entries}))
	equal([]any{len(sent.Successful), *sent.Failed[0].Id, *sent.Failed[0].Code}, []any{2, "2", "InvalidMessageContents"})

	var changes []types.ChangeMessageVisibilityBatchRequestEntry
	for _, got := range receive(url, 2) {
		change := types.ChangeMessageVisibilityBatchRequestEntry{Id: got.Body, ReceiptHandle: got.ReceiptHandle, VisibilityTimeout: 0}
		changes = append(changes, change)
	}
	changed := must(client.ChangeMessageVisibilityBatch(ctx, &sqs.ChangeMessageVisibilityBatchInput{QueueUrl: url, Entries: changes}))
	equal(len(changed.Successful), 2)

	var handles []types.DeleteMessageBatchRequestEntry
	for _, got := range receive(url, 2) {
		handles = append(handles, types.DeleteMessageBatchRequestEntry{Id: got.Body, ReceiptHandle: got.ReceiptHandle})
	}
	deleted := must(client.DeleteMessageBatch(ctx, &sqs.DeleteMessageBatchInput{QueueUrl: url, Entries: handles})).Successful
	equal([]string{*deleted[0].Id, *deleted[1].Id}, []string{"one", "two"})
	eventually(func() string { return attribute(url, "ApproximateNumberOfMessagesNotVisible") }, "0")
}

func deadLetters() {
	dead := must(create("dead", nil)).QueueUrl
	arn := attribute(dead, "QueueArn")
	source := must(create("source", texts{"RedrivePolicy": fmt.Sprintf(`{"deadLetterTargetArn":%q,"maxReceiveCount":1}`, arn)})).QueueUrl
	equal(must(client.ListDeadLetterSourceQueues(ctx, &sqs.ListDeadLetterSourceQueuesInput{QueueUrl: dead})).QueueUrls, []string{*source})
	// At one a second, the task still runs when it is cancelled.
	must(sendBatch(dead, "0123456789", "dead"))
	handle := must(client.StartMessageMoveTask(ctx, &sqs.StartMessageMoveTaskInput{
		SourceArn:                    &arn,
		DestinationArn:               aws.String(attribute(source, "QueueArn")),
		MaxNumberOfMessagesPerSecond: aws.Int32(1),
	})).TaskHandle
	equal(*receive(source, 1)[0].Body, "dead")
	task := func() types.ListMessageMoveTasksResultEntry {
		return must(client.ListMessageMoveTasks(ctx, &sqs.ListMessageMoveTasksInput{SourceArn: &arn})).Results[0]
	}
	running := task()
	equal([]any{*running.Status, *running.TaskHandle, *running.ApproximateNumberOfMessagesToMove}, []any{"RUNNING", *handle, int64(10)})
	cancelled := must(client.CancelMessageMoveTask(ctx, &sqs.CancelMessageMoveTaskInput{TaskHandle: handle}))
	equal(cancelled.ApproximateNumberOfMessagesMoved < 10, true)
	eventually(func() string { return *task().Status }, "CANCELLED")
}

func deleteQueues() {
	for _, url := range listed() {
		must(client.DeleteQueue(ctx, &sqs.DeleteQueueInput{QueueUrl: &url}))
	}
	equal(listed(), nil)
}
