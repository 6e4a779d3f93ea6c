package main

import (
	"context"

	"github.com/segmentio/kafka-go"
	"github.com/segmentio/kafka-go/sasl"
	"github.com/segmentio/kafka-go/sasl/plain"
	"github.com/segmentio/kafka-go/sasl/scram"
)

// The writer and the reader of kafka-go have separate code for the login.
func withKafkaGo(ctx context.Context, c *testCase) []string {
	mechanism := map[string]sasl.Mechanism{
		"PLAIN":         plain.Mechanism{Username: c.user, Password: c.password},
		"SCRAM-SHA-256": must(scram.Mechanism(scram.SHA256, c.user, c.password)),
		"SCRAM-SHA-512": must(scram.Mechanism(scram.SHA512, c.user, c.password)),
	}[c.mechanism]
	transport := &kafka.Transport{TLS: c.tls(), SASL: mechanism}
	defer transport.CloseIdleConnections()
	writer := kafka.Writer{Addr: kafka.TCP(c.servers...), Topic: c.topic, BatchSize: 1, RequiredAcks: kafka.RequireAll, Transport: transport}
	defer writer.Close()
	for value := range c.values {
		attempt(writer.WriteMessages(ctx, kafka.Message{Value: value}))
	}
	dialer := kafka.Dialer{TLS: c.tls(), SASLMechanism: mechanism}
	reader := must(dialer.DialLeader(ctx, "tcp", c.servers[0], c.topic, 0))
	defer reader.Close()
	return []string{string(must(reader.ReadMessage(1 << 20)).Value)}
}
