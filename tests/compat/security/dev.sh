#!/usr/bin/env bash
# Runs the client settings that `klamm dev --secure` prints, unchanged. Needs KLAMM_BIN, WORK, a JDK, Maven, kcat, curl, Python and Go.
set -uo pipefail
here=$(cd "$(dirname "$0")" && pwd)
. "$here/../check.sh"
. "$here/../java/jars.sh"
KLAMM_BIN=$(realpath "$KLAMM_BIN") WORK=$WORK/dev
mkdir "$WORK" && cd "$WORK" || exit

# The name of the folder checks that each language's paths are quoted.
data="$WORK/alice's data"
coproc dev { exec "$KLAMM_BIN" dev --secure --free-ports --stop-with-stdin --data "$data"; }
pid=$dev_PID
trap 'kill "$pid" && wait "$pid"' EXIT
while IFS= read -r -t 90 line && [[ $line != Ctrl-C* ]]; do echo "$line"; done <&"${dev[0]}" >printed.txt
BOOTSTRAP=$(awk '/^  bootstrap servers/ { print $3 }' printed.txt)
export BOOTSTRAP=${BOOTSTRAP:?klamm dev printed no addresses}

printed() { sed -n "/^$1/,/^\$/p" printed.txt | tail -n +2; } # printed HEADING: the lines below it
as_admin() { timeout 60 "$KLAMM_BIN" "$@" -b "$BOOTSTRAP" --command-config "$data/security/client.properties"; }
has_record() { as_admin consume orders --from-beginning --exit-at-end | grep -x "$1"; }

with_java() {
  local file options
  file=$(sed -n 's/^Java (\(.*\) has these lines.*/\1/p' printed.txt)
  options=(--bootstrap-server "$BOOTSTRAP" --command-config "$file" --topic orders)
  jars tools "$TOOLS_VERSION" tools >/dev/null || return
  tool ConsoleProducer "${options[@]}" --sync <<<java &&
    tool consumer.ConsoleConsumer "${options[@]}" --from-beginning --max-messages 1 | grep -x java
}

with_kcat() { timeout 60 bash -c "$(printed librdkafka) -m 30" | grep 'topic "orders"'; }

with_curl() { [ "$(timeout 60 bash -c "$(printed 'Schema registry') --silent --show-error")" = '[]' ]; }

with_python() { printed Python | bash "$here/../python/run.sh" printed && has_record python; }

with_go() {
  cat >printed.go <<X
package main

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"os"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/scram"
)

func main() {
$(printed Go)
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	if err == nil {
		err = client.ProduceSync(ctx, &kgo.Record{Topic: "orders", Value: []byte("go")}).FirstErr()
	}
	if err != nil {
		panic(err)
	}
}
X
  bash "$here/../go/run.sh" program "$WORK/printed.go" && has_record go
}

as_admin topic create orders --partitions 1 >&2 || exit
# This check is first, because it reads only the first record.
check "Kafka's console tools write and read with the printed file" with_java
check 'kcat lists a topic with the printed command' with_kcat
check 'confluent-kafka writes with the printed settings' with_python
check 'franz-go writes with the printed settings' with_go
check 'curl lists the subjects with the printed command' with_curl
finish_part
