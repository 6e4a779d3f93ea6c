// The franz-go worker of order/main.py, which describes the lines that it prints and reads. Arguments: BOOTSTRAP QUEUE.
package main

import (
	"bufio"
	"context"
	"fmt"
	"log"
	"os"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"
)

func main() {
	queue := os.Args[2]
	member, err := kgo.NewClient(kgo.SeedBrokers(strings.Split(os.Args[1], ",")...), kgo.ShareGroup(queue), kgo.ConsumeTopics(queue))
	if err != nil {
		log.Fatal(err)
	}
	answers := bufio.NewScanner(os.Stdin)
	acks := map[string]kgo.AckStatus{"accept": kgo.AckAccept, "release": kgo.AckRelease}
	for {
		fetches := member.PollFetches(context.Background())
		if err := fetches.Err(); err != nil {
			log.Print(err)
		}
		records := fetches.Records()
		for _, r := range records {
			fmt.Printf("%d/%s/%s ", r.Offset, r.Key, r.Value)
		}
		fmt.Println()
		for _, r := range records {
			if !answers.Scan() {
				return
			}
			r.Ack(acks[answers.Text()])
		}
	}
}
