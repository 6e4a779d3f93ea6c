package main

import (
	"context"

	"github.com/IBM/sarama"
	"github.com/xdg-go/scram"
)

func withSarama(ctx context.Context, c *testCase) (read []string) {
	config := sarama.NewConfig()
	config.Version = sarama.MaxVersion
	config.Net.MaxOpenRequests = 1
	config.Producer.Idempotent, config.Producer.RequiredAcks, config.Producer.Return.Successes = true, sarama.WaitForAll, true
	config.Net.TLS.Enable, config.Net.TLS.Config = true, c.tls()
	login := &config.Net.SASL
	login.Enable, login.Mechanism = c.mechanism != "MTLS", sarama.SASLMechanism(c.mechanism)
	login.User, login.Password, login.TokenProvider = c.user, c.password, token(c.password)
	login.SCRAMClientGeneratorFunc = func() sarama.SCRAMClient { return &scramClient{mechanism: c.mechanism} }
	client := must(sarama.NewClient(c.servers, config))
	defer client.Close()
	producer := must(sarama.NewSyncProducerFromClient(client))
	defer producer.Close()
	for value := range c.values {
		attempt(producer.SendMessages([]*sarama.ProducerMessage{{Topic: c.topic, Value: sarama.ByteEncoder(value)}}))
	}
	if c.kind == "write" {
		return nil
	}
	partition := must(must(sarama.NewConsumerFromClient(client)).ConsumePartition(c.topic, 0, 0))
	defer partition.Close()
	for range c.sent {
		select {
		case message := <-partition.Messages():
			read = append(read, string(message.Value))
		case <-ctx.Done():
			panic(ctx.Err())
		}
	}
	return read
}

type token string

func (t token) Token() (*sarama.AccessToken, error) {
	return &sarama.AccessToken{Token: string(t)}, nil
}

// sarama leaves SCRAM to the application. Its examples use this library.
type scramClient struct {
	*scram.ClientConversation
	mechanism string
}

func (s *scramClient) Begin(user, password, authzid string) error {
	hash := map[string]scram.HashGeneratorFcn{"SCRAM-SHA-256": scram.SHA256, "SCRAM-SHA-512": scram.SHA512}[s.mechanism]
	s.ClientConversation = must(hash.NewClient(user, password, authzid)).NewConversation()
	return nil
}
