package main

import (
	"context"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl"
	"github.com/twmb/franz-go/pkg/sasl/oauth"
	"github.com/twmb/franz-go/pkg/sasl/plain"
	"github.com/twmb/franz-go/pkg/sasl/scram"
)

func withFranz(ctx context.Context, c *testCase) (read []string) {
	mechanisms := map[string][]sasl.Mechanism{
		"PLAIN":         {plain.Auth{User: c.user, Pass: c.password}.AsMechanism()},
		"SCRAM-SHA-256": {scram.Auth{User: c.user, Pass: c.password}.AsSha256Mechanism()},
		"SCRAM-SHA-512": {scram.Auth{User: c.user, Pass: c.password}.AsSha512Mechanism()},
		"OAUTHBEARER":   {oauth.Auth{Token: c.password}.AsMechanism()},
	}
	client := must(kgo.NewClient(kgo.SeedBrokers(c.servers...), kgo.DialTLSConfig(c.tls()), kgo.SASL(mechanisms[c.mechanism]...)))
	defer client.Close()
	attempt(client.Ping(ctx))
	for value := range c.values {
		attempt(client.ProduceSync(ctx, &kgo.Record{Topic: c.topic, Value: value}).FirstErr())
	}
	if c.kind == "write" {
		return nil
	}
	client.AddConsumeTopics(c.topic)
	for len(read) < len(c.sent) {
		fetches := client.PollFetches(ctx)
		attempt(fetches.Err())
		fetches.EachRecord(func(record *kgo.Record) { read = append(read, string(record.Value)) })
	}
	return read
}
