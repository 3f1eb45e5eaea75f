// Uses a FIFO topic of SNS through the unmodified Go SDK.
//
//	go run . URL KEY SECRET
package main

import (
	"context"
	"errors"
	"fmt"
	"log"
	"os"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/credentials"
	"github.com/aws/aws-sdk-go-v2/service/sns"
	"github.com/aws/aws-sdk-go-v2/service/sns/types"
	"github.com/aws/aws-sdk-go-v2/service/sqs"
)

type texts = map[string]string

var ctx = context.Background()

func main() {
	if len(os.Args) != 4 {
		log.Fatal("usage: URL KEY SECRET")
	}
	config := aws.Config{
		BaseEndpoint:     &os.Args[1],
		Region:           "cn-north-1",
		Credentials:      credentials.NewStaticCredentialsProvider(os.Args[2], os.Args[3], ""),
		RetryMaxAttempts: 1,
	}
	topics, queues := sns.NewFromConfig(config), sqs.NewFromConfig(config)
	name := fmt.Sprintf("sns-go-%d.fifo", time.Now().UnixNano())

	topic := must(topics.CreateTopic(ctx, &sns.CreateTopicInput{Name: &name, Attributes: texts{"FifoTopic": "true"}})).TopicArn
	equal(*topic, "arn:aws-cn:sns:cn-north-1:000000000000:"+name)
	equal(must(topics.GetTopicAttributes(ctx, &sns.GetTopicAttributesInput{TopicArn: topic})).Attributes["FifoTopic"], "true")
	must(topics.TagResource(ctx, &sns.TagResourceInput{ResourceArn: topic, Tags: []types.Tag{{Key: &name, Value: &name}}}))
	equal(*must(topics.ListTagsForResource(ctx, &sns.ListTagsForResourceInput{ResourceArn: topic})).Tags[0].Value, name)

	queue := must(queues.CreateQueue(ctx, &sqs.CreateQueueInput{QueueName: &name, Attributes: texts{"FifoQueue": "true"}})).QueueUrl
	subscription := must(topics.Subscribe(ctx, &sns.SubscribeInput{
		TopicArn:   topic,
		Protocol:   aws.String("sqs"),
		Endpoint:   aws.String("arn:aws-cn:sqs:cn-north-1:000000000000:" + name),
		Attributes: texts{"RawMessageDelivery": "true", "FilterPolicy": `{"letter":[{"anything-but":"c"}]}`},
	})).SubscriptionArn
	listed := must(topics.ListSubscriptionsByTopic(ctx, &sns.ListSubscriptionsByTopicInput{TopicArn: topic}))
	equal(*listed.Subscriptions[0].SubscriptionArn, *subscription)

	publish(topics, topic, "abcdefghij")
	publish(topics, topic, "ak")
	for _, letter := range "abdefghijk" {
		message := must(queues.ReceiveMessage(ctx, &sqs.ReceiveMessageInput{QueueUrl: queue, WaitTimeSeconds: 20})).Messages[0]
		equal(*message.Body, string(letter))
		must(queues.DeleteMessage(ctx, &sqs.DeleteMessageInput{QueueUrl: queue, ReceiptHandle: message.ReceiptHandle}))
	}

	withoutGroup := &sns.PublishInput{TopicArn: topic, Message: &name}
	refused[*types.InvalidParameterException](topics.Publish(ctx, withoutGroup))
	must(topics.Unsubscribe(ctx, &sns.UnsubscribeInput{SubscriptionArn: subscription}))
	must(topics.DeleteTopic(ctx, &sns.DeleteTopicInput{TopicArn: topic}))
	refused[*types.NotFoundException](topics.Publish(ctx, withoutGroup))
	must(queues.DeleteQueue(ctx, &sqs.DeleteQueueInput{QueueUrl: queue}))
}

// publish sends a batch with a message for each letter, which is also its deduplication id.
func publish(client *sns.Client, topic *string, letters string) {
	batch := &sns.PublishBatchInput{TopicArn: topic}
	for _, letter := range letters {
		text := aws.String(string(letter))
		batch.PublishBatchRequestEntries = append(batch.PublishBatchRequestEntries, types.PublishBatchRequestEntry{
			Id:                     text,
			Message:                text,
			MessageDeduplicationId: text,
			MessageGroupId:         aws.String("group"),
			MessageAttributes:      map[string]types.MessageAttributeValue{"letter": {DataType: aws.String("String"), StringValue: text}},
		})
	}
	equal(len(must(client.PublishBatch(ctx, batch)).Successful), len(letters))
}

func must[T any](value T, err error) T {
	if err != nil {
		log.Panic(err)
	}
	return value
}

func equal[T comparable](got, want T) {
	if got != want {
		log.Panicf("got %v, want %v", got, want)
	}
}

func refused[E error](_ any, err error) {
	if want, ok := errors.AsType[E](err); !ok {
		log.Panicf("got %v, want %T", err, want)
	}
}
