// The franz-go reader of erase/run.sh. It prints the values up to "last". Arguments: BOOTSTRAP TOPIC.
package main

import (
	"context"
	"fmt"
	"log"
	"os"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"
)

func main() {
	reader, err := kgo.NewClient(kgo.SeedBrokers(strings.Split(os.Args[1], ",")...), kgo.ConsumeTopics(os.Args[2]),
		kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.FetchMaxPartitionBytes(200))
	if err != nil {
		log.Fatal(err)
	}
	for {
		fetches := reader.PollFetches(context.Background())
		if err := fetches.Err(); err != nil {
			log.Fatal(err)
		}
		for _, r := range fetches.Records() {
			fmt.Println(string(r.Value))
			if string(r.Value) == "last" {
				return
			}
		}
	}
}
