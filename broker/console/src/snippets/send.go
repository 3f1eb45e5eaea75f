package main

import (
	"context"
	"fmt"
	"log"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/config"
	"github.com/aws/aws-sdk-go-v2/service/sqs"
)

func main() {
	ctx := context.Background()
	cfg, err := config.LoadDefaultConfig(ctx,
		config.WithBaseEndpoint("http://127.0.0.1:9324"), config.WithRegion("us-east-1"))
	if err != nil {
		log.Fatal(err)
	}
	client := sqs.NewFromConfig(cfg)
	queue := aws.String("http://127.0.0.1:9324/000000000000/orders.fifo")

	input := &sqs.SendMessageInput{QueueUrl: queue, MessageBody: aws.String("one espresso")}
	input.MessageGroupId = aws.String("table-4")
	input.MessageDeduplicationId = aws.String("order-1") // Use a new one for each message.
	sent, err := client.SendMessage(ctx, input)
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println("sent", *sent.MessageId)
}
