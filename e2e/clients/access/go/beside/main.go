// The Go program of beside_test.py.
package main

import (
	"context"
	"log"
	"os"

	"github.com/aws/aws-sdk-go-v2/config"
	"github.com/aws/aws-sdk-go-v2/service/sqs"
)

func main() {
	ctx, path := context.Background(), os.Args[1]
	cmq, err := config.LoadDefaultConfig(ctx, config.WithSharedConfigFiles([]string{path}), config.WithSharedConfigProfile("cmq"))
	check(err)
	send(ctx, sqs.NewFromConfig(cmq), "profile")

	defaults, err := config.LoadDefaultConfig(ctx)
	check(err)
	send(ctx, sqs.NewFromConfig(defaults), "default")
}

func send(ctx context.Context, client *sqs.Client, body string) {
	name := "orders"
	queue, err := client.GetQueueUrl(ctx, &sqs.GetQueueUrlInput{QueueName: &name})
	check(err)
	_, err = client.SendMessage(ctx, &sqs.SendMessageInput{QueueUrl: queue.QueueUrl, MessageBody: &body})
	check(err)
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
