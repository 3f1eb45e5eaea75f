// Calls every action of a broker through the unmodified Go SDK, and causes its errors.
//
//	go run . http://127.0.0.1:9324 [KEY SECRET | --limits]
//
// --limits is for a broker with --purge-wait 60 --recreate-wait 60 --queue-rate 10.
package main

import (
	"context"
	"fmt"
	"log"
	"os"
	"reflect"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/credentials"
	"github.com/aws/aws-sdk-go-v2/service/sqs"
	"github.com/aws/aws-sdk-go-v2/service/sqs/types"
)

type texts = map[string]string

var (
	client *sqs.Client
	ctx    = context.Background()
	prefix = fmt.Sprintf("sdk-go-%d-", time.Now().UnixNano())
)

func main() {
	key, secret := "any", "any"
	signed, limited := len(os.Args) == 4, len(os.Args) == 3 && os.Args[2] == "--limits"
	if signed {
		key, secret = os.Args[2], os.Args[3]
	} else if !limited && len(os.Args) != 2 {
		log.Fatal("give ENDPOINT [KEY SECRET | --limits]")
	}
	client = connect(withKey(key, secret))
	for _, part := range []func(){queues, tagsAndPermissions, oneMessage, batches, deadLetters, wrongCalls} {
		part()
	}
	if signed {
		strangers(key, secret)
	} else {
		foreignPage()
	}
	if limited {
		limits()
	}
	deleteQueues()
	fmt.Println("the Go SDK got every answer that it should")
}

func connect(options ...func(*sqs.Options)) *sqs.Client {
	return sqs.New(sqs.Options{BaseEndpoint: &os.Args[1], Region: "us-east-1", Retryer: aws.NopRetryer{}}, options...)
}

func withKey(key, secret string) func(*sqs.Options) {
	return func(o *sqs.Options) { o.Credentials = credentials.NewStaticCredentialsProvider(key, secret, "") }
}

func create(name string, attributes texts) (*sqs.CreateQueueOutput, error) {
	return client.CreateQueue(ctx, &sqs.CreateQueueInput{QueueName: aws.String(prefix + name), Attributes: attributes})
}

// listed returns the queues of this run, read in pages of one.
func listed() (urls []string) {
	pages := sqs.NewListQueuesPaginator(client, &sqs.ListQueuesInput{QueueNamePrefix: &prefix, MaxResults: aws.Int32(1)})
	for pages.HasMorePages() {
		urls = append(urls, must(pages.NextPage(ctx)).QueueUrls...)
	}
	return urls
}

func attribute(url *string, name types.QueueAttributeName) string {
	input := sqs.GetQueueAttributesInput{QueueUrl: url, AttributeNames: []types.QueueAttributeName{name}}
	return must(client.GetQueueAttributes(ctx, &input)).Attributes[string(name)]
}

func set(url *string, name, value string) (any, error) {
	return client.SetQueueAttributes(ctx, &sqs.SetQueueAttributesInput{QueueUrl: url, Attributes: texts{name: value}})
}

func permit(url *string, actions ...string) (any, error) {
	input := sqs.AddPermissionInput{QueueUrl: url, Label: aws.String("senders"), AWSAccountIds: []string{"111122223333"}, Actions: actions}
	return client.AddPermission(ctx, &input)
}

func send(url *string, body string) (any, error) {
	return client.SendMessage(ctx, &sqs.SendMessageInput{QueueUrl: url, MessageBody: &body})
}

// sendBatch sends an entry for each character of ids.
func sendBatch(url *string, ids, body string) (any, error) {
	entries := []types.SendMessageBatchRequestEntry{}
	for _, id := range ids {
		entries = append(entries, types.SendMessageBatchRequestEntry{Id: aws.String(string(id)), MessageBody: &body})
	}
	return client.SendMessageBatch(ctx, &sqs.SendMessageBatchInput{QueueUrl: url, Entries: entries})
}

func receive(url *string, count int) []types.Message {
	got := must(client.ReceiveMessage(ctx, &sqs.ReceiveMessageInput{
		QueueUrl:                    url,
		MaxNumberOfMessages:         int32(count),
		WaitTimeSeconds:             10,
		MessageAttributeNames:       []string{"All"},
		MessageSystemAttributeNames: []types.MessageSystemAttributeName{"All"},
	})).Messages
	equal(len(got), count)
	return got
}

func must[T any](answer T, err error) T {
	if err != nil {
		panic(err)
	}
	return answer
}

func equal[T any](seen, wanted T) {
	if !reflect.DeepEqual(seen, wanted) {
		log.Panicf("%v instead of %v", seen, wanted)
	}
}

func eventually(look func() string, wanted string) {
	for tries := 0; tries < 100 && look() != wanted; tries++ {
		time.Sleep(100 * time.Millisecond)
	}
	equal(look(), wanted)
}
