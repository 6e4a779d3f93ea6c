package main

import (
	"errors"
	"time"
)

// The time limit of every operation, except for conditions that `until` waits for.
const patience = 90 * time.Second

// The longest wait of a fetch without records. Some clients wait for its end when they close.
const maxWait = 100 * time.Millisecond

var (
	errExists  = errors.New("TOPIC_ALREADY_EXISTS")
	errUnknown = errors.New("UNKNOWN_TOPIC_OR_PARTITION")
)

type record struct {
	partition  int
	offset     int64
	key, value string
}

// client has the operations that the scenario needs. An implementation only calls the library, and adds no waits or retries.
type client interface {
	name() string
	close()

	brokers() (int, error)
	topics() ([]string, error)
	// inSync is the number of in-sync replicas of every partition.
	inSync(topic string) ([]int, error)
	// createTopic refuses with errExists, deleteTopic with errUnknown.
	createTopic(topic string, partitions int, configs map[string]string) error
	deleteTopic(topic string) error
	config(topic, key string) (string, error)
	setConfig(topic, key, value string) error
	endOffsets(topic string, partitions int) ([]int64, error)
	offsetAt(topic string, time time.Time) (int64, error)

	// produce sets the acknowledged partition and offset of every record.
	produce(topic, codec string, records []record) error
	// read reads partitions from their beginnings, without a group. Clients with transactions use read_committed.
	read(topic string, partitions, count int) ([]record, error)

	join(group, topic string) (member, error)
	groups() ([]string, error)
	describeGroup(group string) (state string, members int, err error)
	committed(group, topic string, partition int) (int64, error)
	deleteGroup(group string) error
}

// member is a consumer of a group, without automatic commits.
type member interface {
	// assigned returns the member's current partitions, as the member or the coordinator reports them.
	assigned() ([]int, error)
	// poll returns up to count records, or fewer after the time limit.
	poll(count int, within time.Duration) ([]record, error)
	commit(records []record) error
	close() error
}
