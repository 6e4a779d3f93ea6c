package main

import (
	"context"
	"errors"

	"github.com/IBM/sarama"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
)

// transactionalClient is a client with transactions. franz-go uses the protocol of KIP-890, sarama that of KIP-98.
type transactionalClient interface {
	// transactional returns a producer that has fenced the earlier producers of the id.
	transactional(id string) transactor
	// consumeInTransaction consumes the record at offset next in a transaction. Both libraries only send its offset before a commit.
	consumeInTransaction(group, topic string, next int64, commit bool)
}

type transactor interface {
	// begin begins a transaction, and writes one record.
	begin(topic, value string)
	// end refuses with errFenced.
	end(commit bool) error
	close()
}

var errFenced = errors.New("PRODUCER_FENCED")

func transactions(c client) {
	if t, has := c.(transactionalClient); has {
		check(c, "read_committed gets committed transactions, and no aborted ones", func(c client) { commitAndAbort(c, t) })
		check(c, "a new producer fences the old one, and aborts its transaction", func(c client) { fencing(c, t) })
		check(c, "offsets are committed with their transaction", func(c client) { transactionOffsets(c, t) })
	}
}

func commitAndAbort(c client, t transactionalClient) {
	topic := create(c, "transactions", 1, nil)
	producer := t.transactional(topic)
	defer producer.close()
	for _, value := range []string{"first", "aborted", "last"} {
		producer.begin(topic, value)
		attempt(producer.end(value != "aborted"))
	}
	read := must(c.read(topic, 1, 2))
	expect([]string{"first", "last"}, []string{read[0].value, read[1].value})
}

func fencing(c client, t transactionalClient) {
	topic := create(c, "fencing", 1, nil)
	old := t.transactional(topic)
	defer old.close()
	old.begin(topic, "old")
	next := t.transactional(topic)
	defer next.close()
	refused(errFenced, old.end(true))
	next.begin(topic, "new")
	attempt(next.end(true))
	expect("new", must(c.read(topic, 1, 1))[0].value)
}

func transactionOffsets(c client, t transactionalClient) {
	topic, group := create(c, "transaction-offsets", 1, nil), groupOf(c, "transaction-offsets")
	fill(c, topic, "none", 2)
	t.consumeInTransaction(group, topic, 0, true)
	t.consumeInTransaction(group, topic, 1, false)
	// A new producer of the id only starts when all markers are written.
	t.transactional(group).close()
	expect(int64(1), must(c.committed(group, topic, 0)))
}

type franzTransactor struct{ client *kgo.Client }

func (f *franz) transactional(id string) transactor {
	producer := must(kgo.NewClient(kgo.SeedBrokers(bootstrap...), kgo.TransactionalID(id), kgo.RecordDeliveryTimeout(patience)))
	_, _, err := producer.ProducerID(context.Background())
	attempt(err)
	return franzTransactor{producer}
}

func (f *franz) consumeInTransaction(group, topic string, next int64, commit bool) {
	session := must(kgo.NewGroupTransactSession(kgo.SeedBrokers(bootstrap...), kgo.TransactionalID(group), kgo.ConsumerGroup(group),
		kgo.ConsumeTopics(topic), kgo.FetchMaxWait(maxWait)))
	defer session.Close()
	expectOffsets(next, next+1, must(pollFranz(session.Client(), 1, patience)))
	attempt(session.Begin())
	expect(commit, must(session.End(context.Background(), kgo.TransactionEndTry(commit))))
}

func (t franzTransactor) begin(topic, value string) {
	attempt(t.client.BeginTransaction())
	attempt(t.client.ProduceSync(context.Background(), &kgo.Record{Topic: topic, Value: []byte(value)}).FirstErr())
}

func (t franzTransactor) end(commit bool) error {
	err := t.client.EndTransaction(context.Background(), kgo.TransactionEndTry(commit))
	if errors.Is(err, kerr.ProducerFenced) {
		return errFenced
	}
	return err
}

func (t franzTransactor) close() { t.client.Close() }

type saramaTransactor struct{ producer sarama.SyncProducer }

func (s *saramaClient) transactional(id string) transactor {
	settings := s.settings()
	settings.Producer.Transaction.ID = id
	return saramaTransactor{must(sarama.NewSyncProducer(bootstrap, settings))}
}

func (s *saramaClient) consumeInTransaction(group, topic string, next int64, commit bool) {
	t := s.transactional(group).(saramaTransactor)
	defer t.close()
	// sarama doesn't send the abort of a transaction without records.
	t.begin(topic, "result")
	attempt(t.producer.AddMessageToTxn(&sarama.ConsumerMessage{Topic: topic, Offset: next}, group, nil))
	attempt(t.end(commit))
}

func (t saramaTransactor) begin(topic, value string) {
	attempt(t.producer.BeginTxn())
	_, _, err := t.producer.SendMessage(&sarama.ProducerMessage{Topic: topic, Value: sarama.StringEncoder(value)})
	attempt(err)
}

func (t saramaTransactor) end(commit bool) error {
	end := t.producer.AbortTxn
	if commit {
		end = t.producer.CommitTxn
	}
	err := end()
	if errors.Is(err, sarama.ErrProducerFenced) {
		return errFenced
	}
	return err
}

func (t saramaTransactor) close() { attempt(t.producer.Close()) }
