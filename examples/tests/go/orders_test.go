// Run `go test` here, with cmq-broker on PATH.
package orders

import (
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/credentials"
	"github.com/aws/aws-sdk-go-v2/service/sqs"
)

func TestAnUnfinishedOrderComesBack(t *testing.T) {
	cmq := startBroker(t)
	client := sqs.New(sqs.Options{
		BaseEndpoint: &cmq.URL,
		Region:       cmq.Env["AWS_REGION"],
		Credentials:  credentials.NewStaticCredentialsProvider("any", "any", ""),
	})
	queue, err := client.CreateQueue(t.Context(), &sqs.CreateQueueInput{QueueName: aws.String("orders")})
	check(t, err)
	_, err = client.SendMessage(t.Context(), &sqs.SendMessageInput{QueueUrl: queue.QueueUrl, MessageBody: aws.String("espresso")})
	check(t, err)
	receives := func(want int) {
		t.Helper()
		got, err := client.ReceiveMessage(t.Context(), &sqs.ReceiveMessageInput{QueueUrl: queue.QueueUrl, VisibilityTimeout: 900})
		check(t, err)
		if len(got.Messages) != want {
			t.Fatalf("received %d messages, want %d", len(got.Messages), want)
		}
	}

	receives(1)
	receives(0)
	cmq.advance(t, 15*time.Minute)
	receives(1)
}
