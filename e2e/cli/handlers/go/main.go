// A Lambda handler that fails every tenth number, and logs the others.
package main

import (
	"bytes"
	"fmt"
	"os"
	"strings"

	"github.com/aws/aws-lambda-go/events"
	"github.com/aws/aws-lambda-go/lambda"
)

func handle(event events.SQSEvent) (response events.SQSEventResponse, err error) {
	log, err := os.OpenFile("handled", os.O_APPEND|os.O_CREATE|os.O_WRONLY, 0o600)
	if err != nil {
		return response, err
	}
	defer log.Close()
	for _, record := range event.Records {
		attributes := record.MessageAttributes
		if *attributes["text"].StringValue != "größer" || !bytes.Equal(attributes["bytes"].BinaryValue, []byte{0, 255}) {
			return response, fmt.Errorf("unexpected attributes: %v", attributes)
		}
		if strings.HasSuffix(record.Body, "0") {
			response.BatchItemFailures = append(response.BatchItemFailures, events.SQSBatchItemFailure{ItemIdentifier: record.MessageId})
		} else if _, err := fmt.Fprintln(log, record.Body); err != nil {
			return response, err
		}
	}
	return response, nil
}

func main() {
	lambda.Start(handle)
}
