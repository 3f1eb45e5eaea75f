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

	response, err := client.ReceiveMessage(ctx,
		&sqs.ReceiveMessageInput{QueueUrl: queue, WaitTimeSeconds: 10})
	if err != nil {
		log.Fatal(err)
	}
	for _, message := range response.Messages {
		fmt.Println("received", *message.Body)
		input := &sqs.DeleteMessageInput{QueueUrl: queue, ReceiptHandle: message.ReceiptHandle}
		if _, err := client.DeleteMessage(ctx, input); err != nil {
			log.Fatal(err)
		}
	}
}
