// Publishes to the topic `events` through Dapr's unmodified pub/sub component, and handles these messages.
//
//	go run . NAME=VALUE...
//
// The arguments are the metadata of the component.
package main

import (
	"context"
	"fmt"
	"log"
	"os"
	"strings"
	"time"

	"github.com/dapr/components-contrib/pubsub"
	"github.com/dapr/components-contrib/pubsub/aws/snssqs"
	"github.com/dapr/kit/logger"
)

const topic = "events"

func main() {
	ctx := context.Background()
	properties := map[string]string{}
	for _, argument := range os.Args[1:] {
		name, value, _ := strings.Cut(argument, "=")
		properties[name] = value
	}
	component := snssqs.NewSnsSqs(logger.NewLogger("snssqs"))
	check(component.Init(ctx, pubsub.Metadata{Properties: properties}))
	check(component.Subscribe(ctx, pubsub.SubscribeRequest{Topic: topic}, func(_ context.Context, message *pubsub.NewMessage) error {
		fmt.Printf("handled %s of %s\n", message.Data, message.Topic)
		return nil
	}))
	for _, body := range []string{"one", "two", "three"} {
		check(component.Publish(ctx, &pubsub.PublishRequest{Topic: topic, Data: []byte(body)}))
	}
	// The component deletes a message after its handler has returned, so the test decides when all is done.
	time.Sleep(5 * time.Minute)
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
