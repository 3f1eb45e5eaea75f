// The errors that a program can cause.

package main

import (
	"context"
	"errors"
	"log"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	v4 "github.com/aws/aws-sdk-go-v2/aws/signer/v4"
	"github.com/aws/aws-sdk-go-v2/service/sqs"
	"github.com/aws/aws-sdk-go-v2/service/sqs/types"
	"github.com/aws/smithy-go"
	smithyhttp "github.com/aws/smithy-go/transport/http"
)

// How some codes begin.
const old = "AWS.SimpleQueueService."

func wrongCalls() {
	url := must(create("errors", nil)).QueueUrl
	fifo := must(create("errors.fifo", texts{"FifoQueue": "true"})).QueueUrl
	noQueue := &sqs.GetQueueUrlInput{QueueName: aws.String(prefix + "missing")}
	noHandle := &sqs.DeleteMessageInput{QueueUrl: url, ReceiptHandle: aws.String("no-handle")}
	noSource := &sqs.StartMessageMoveTaskInput{SourceArn: aws.String(attribute(url, "QueueArn") + "-missing")}
	refused[*types.QueueDoesNotExist](old + "NonExistentQueue")(client.GetQueueUrl(ctx, noQueue))
	refused[*types.QueueNameExists]("QueueAlreadyExists")(create("errors", texts{"DelaySeconds": "1"}))
	refused[*types.InvalidAttributeName]("InvalidAttributeName")(set(url, "Colour", "red"))
	refused[*types.InvalidAttributeValue]("InvalidAttributeValue")(set(url, "DelaySeconds", "901"))
	refused[*types.InvalidAttributeValue]("InvalidAttributeValue")(set(fifo, "FifoQueue", "false"))
	refused[*types.InvalidMessageContents]("InvalidMessageContents")(send(url, "\x01"))
	refused[*types.ReceiptHandleIsInvalid]("ReceiptHandleIsInvalid")(client.DeleteMessage(ctx, noHandle))
	refused[*types.EmptyBatchRequest](old + "EmptyBatchRequest")(sendBatch(url, "", "x"))
	refused[*types.TooManyEntriesInBatchRequest](old + "TooManyEntriesInBatchRequest")(sendBatch(url, "0123456789a", "x"))
	refused[*types.InvalidBatchEntryId](old + "InvalidBatchEntryId")(sendBatch(url, "?", "x"))
	refused[*types.BatchEntryIdsNotDistinct](old + "BatchEntryIdsNotDistinct")(sendBatch(url, "aa", "x"))
	refused[*types.BatchRequestTooLong](old + "BatchRequestTooLong")(sendBatch(url, "ab", strings.Repeat("x", 530_000)))
	refused[*types.OverLimit]("OverLimit")(permit(url, slices.Repeat([]string{"SendMessage"}, 8)...))
	refused[*types.ResourceNotFoundException]("ResourceNotFoundException")(client.StartMessageMoveTask(ctx, noSource))
	refused[smithy.APIError]("InvalidParameterValue")(create("no name", nil))
	refused[smithy.APIError]("MissingParameter")(send(url, ""))
}

func strangers(key, secret string) {
	for code, option := range map[string]func(*sqs.Options){
		"InvalidClientTokenId":       withKey("wrong", secret),
		"SignatureDoesNotMatch":      withKey(key, "wrong"),
		"MissingAuthenticationToken": func(o *sqs.Options) { o.Credentials = nil },
		"RequestExpired":             func(o *sqs.Options) { o.HTTPSignerV4 = lateSigner{} },
	} {
		refused[smithy.APIError](code)(connect(withKey(key, secret), option).ListQueues(ctx, nil))
	}
}

// lateSigner signs like a machine whose clock is an hour behind.
type lateSigner struct{}

func (lateSigner) SignHTTP(
	ctx context.Context, key aws.Credentials, call *http.Request, hash, service, region string, now time.Time, _ ...func(*v4.SignerOptions),
) error {
	return v4.NewSigner().SignHTTP(ctx, key, call, hash, service, region, now.Add(-time.Hour))
}

func foreignPage() {
	origin := sqs.WithAPIOptions(smithyhttp.AddHeaderValue("Origin", "https://example.com"))
	refused[*types.InvalidSecurity]("InvalidSecurity")(client.ListQueues(ctx, nil, origin))
}

func limits() {
	url := must(create("limits", nil)).QueueUrl
	var err error
	for calls := 0; calls < 500 && err == nil; calls++ {
		_, err = client.ReceiveMessage(ctx, &sqs.ReceiveMessageInput{QueueUrl: url})
	}
	refused[*types.RequestThrottled]("RequestThrottled")(nil, err)
	must(client.PurgeQueue(ctx, &sqs.PurgeQueueInput{QueueUrl: url}))
	refused[*types.PurgeQueueInProgress](old + "PurgeQueueInProgress")(client.PurgeQueue(ctx, &sqs.PurgeQueueInput{QueueUrl: url}))
	must(client.DeleteQueue(ctx, &sqs.DeleteQueueInput{QueueUrl: url}))
	refused[*types.QueueDeletedRecently](old + "QueueDeletedRecently")(create("limits", nil))
}

// refused returns a check of a call's results. New programs look at the type of an error, and older ones at its code.
func refused[T smithy.APIError](code string) func(any, error) {
	return func(_ any, err error) {
		if typed, ok := errors.AsType[T](err); !ok || typed.ErrorCode() != code {
			log.Panicf("%v instead of %T with the code %s", err, typed, code)
		}
	}
}
