// The handler of jobs.py, for the scenario of test_work_runtimes.py.
package main

import (
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/aws/aws-lambda-go/events"
	"github.com/aws/aws-lambda-go/lambda"
	"github.com/aws/aws-lambda-go/lambdacontext"
)

func appendLine(file string, words ...any) {
	log, err := os.OpenFile(file, os.O_APPEND|os.O_CREATE|os.O_WRONLY, 0o600)
	if err != nil {
		panic(err)
	}
	defer log.Close()
	fmt.Fprintln(log, words...)
}

func handle(ctx context.Context, event events.SQSEvent) (response events.SQSEventResponse, err error) {
	for _, record := range event.Records {
		name, action, _ := strings.Cut(record.Body, " ")
		appendLine("handled", name)
		if record.Attributes["ApproximateReceiveCount"] != "1" {
			continue
		}
		switch action {
		case "describe":
			invocation, _ := lambdacontext.FromContext(ctx)
			binary := base64.StdEncoding.EncodeToString(record.MessageAttributes["bytes"].BinaryValue)
			appendLine("described", *record.MessageAttributes["text"].StringValue, binary, lambdacontext.FunctionName, invocation.AwsRequestID)
		case "raise":
			return response, errors.New("no good")
		case "report":
			response.BatchItemFailures = append(response.BatchItemFailures, events.SQSBatchItemFailure{ItemIdentifier: record.MessageId})
		case "wait":
			for _, err := os.Stat("go"); err != nil; _, err = os.Stat("go") {
				time.Sleep(50 * time.Millisecond)
			}
		}
	}
	return response, nil
}

func main() {
	lambda.StartWithOptions(handle, lambda.WithEnableSIGTERM(func() {
		appendLine("hooks", "SIGTERM")
		os.Exit(0)
	}))
}
