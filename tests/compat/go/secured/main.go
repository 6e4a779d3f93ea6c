// Runs the cases of security/cases.py with franz-go, sarama and kafka-go.
package main

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"
)

type testCase struct {
	topic, kind               string
	servers                   []string
	mechanism, user, password string
	sent                      []string
}

// Each function writes the values of a case, and returns those that it has read. It panics with the client's error.
var clients = map[string]func(context.Context, *testCase) []string{"franz-go": withFranz, "sarama": withSarama, "kafka-go": withKafkaGo}

func main() {
	var all sync.WaitGroup
	for line := range strings.Lines(string(must(os.ReadFile("cases.tsv")))) {
		row := strings.Fields(line)
		if exchange, known := clients[row[0]]; known {
			c := &testCase{row[1], row[2], strings.Split(row[3], ","), row[4], row[5], row[6], nil}
			all.Go(func() { fmt.Printf("%s\t%s\n", c.topic, c.outcome(exchange)) })
		}
	}
	all.Wait()
}

func (c *testCase) outcome(exchange func(context.Context, *testCase) []string) (text string) {
	defer func() {
		if err := recover(); err != nil {
			text = strings.Join(strings.Fields(fmt.Sprint(err)), " ")
		}
	}()
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	if read := exchange(ctx, c); c.kind != "write" && !slices.Equal(read, c.sent) {
		return "read other records"
	}
	return "done"
}

func (c *testCase) values(yield func([]byte) bool) {
	for ; ; time.Sleep(50 * time.Millisecond) {
		value := strings.Repeat(strconv.Itoa(len(c.sent)), 20_000)
		c.sent = append(c.sent, value)
		if _, err := os.Stat(c.topic + ".stop"); !yield([]byte(value)) || c.kind != "stay" || err == nil {
			return
		}
	}
}

func (c *testCase) tls() *tls.Config {
	config := &tls.Config{RootCAs: x509.NewCertPool()}
	config.RootCAs.AppendCertsFromPEM(must(os.ReadFile("ca.pem")))
	if c.mechanism == "MTLS" {
		config.Certificates = []tls.Certificate{must(tls.LoadX509KeyPair(c.user+".pem", c.user+".key"))}
	}
	return config
}

func must[T any](value T, err error) T {
	attempt(err)
	return value
}

func attempt(err error) {
	if err != nil {
		panic(err)
	}
}
