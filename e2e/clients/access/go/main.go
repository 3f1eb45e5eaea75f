// The Go program of sdk_test.py.
package main

import (
	"bufio"
	"context"
	"fmt"
	"log"
	"os"

	"github.com/aws/aws-sdk-go-v2/config"
	"github.com/aws/aws-sdk-go-v2/service/sqs"
)

func main() {
	ctx, url, body := context.Background(), os.Getenv("QUEUE_URL"), "go"
	settings, err := config.LoadDefaultConfig(ctx)
	if err != nil {
		log.Fatal(err)
	}
	client := sqs.NewFromConfig(settings)
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
		if _, err = client.SendMessage(ctx, &sqs.SendMessageInput{QueueUrl: &url, MessageBody: &body}); err == nil {
			_, err = client.ReceiveMessage(ctx, &sqs.ReceiveMessageInput{QueueUrl: &url})
		}
		fmt.Println(err)
	}
}
