package main

import (
	"context"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// Of the Go clients, only franz-go has share groups (KIP-932).
func shareGroups(c client) {
	if f, ok := c.(*franz); ok && f.serverSide {
		check(c, "a share group gets a released record again, and a rejected one never", func(client) { f.share() })
	}
}

func (f *franz) share() {
	group := groupOf(f, "share")
	f.startAtEarliest(group)
	topic := create(f, "share", 1, nil)
	fill(f, topic, "lz4", 3)
	member := must(kgo.NewClient(kgo.SeedBrokers(bootstrap...), kgo.ShareGroup(group), kgo.ConsumeTopics(topic), kgo.FetchMaxWait(maxWait)))
	defer member.Close()
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	// take returns the offsets and delivery counts of the next records, as in 1/2.
	take := func(count int, answers map[string]kgo.AckStatus) (taken []string) {
		for len(taken) < count {
			fetches := member.PollFetches(ctx)
			attempt(fetches.Err())
			for _, r := range fetches.Records() {
				delivery := fmt.Sprintf("%d/%d", r.Offset, r.DeliveryCount())
				taken = append(taken, delivery)
				r.Ack(max(kgo.AckAccept, answers[delivery]))
			}
			attempt(member.FlushAcks(ctx))
		}
		slices.Sort(taken)
		return taken
	}
	expect([]string{"0/1", "1/1", "1/2", "2/1"}, take(4, map[string]kgo.AckStatus{"1/1": kgo.AckRelease, "2/1": kgo.AckReject}))
	fill(f, topic, "none", 1)
	expect([]string{"3/1"}, take(1, nil))
}

func (f *franz) startAtEarliest(group string) {
	request := kmsg.NewPtrIncrementalAlterConfigsRequest()
	request.Resources = []kmsg.IncrementalAlterConfigsRequestResource{{
		ResourceType: kmsg.ConfigResourceTypeGroupConfig,
		ResourceName: group,
		Configs:      []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: "share.auto.offset.reset", Value: kmsg.StringPtr("earliest")}},
	}}
	expect(int16(0), must(request.RequestWith(context.Background(), f.client)).Resources[0].ErrorCode)
}
