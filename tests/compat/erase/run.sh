#!/usr/bin/env bash
# Java, librdkafka and franz-go read a topic after `klamm erase`. Needs KLAMM_BIN, BOOTSTRAP, WORK and the clients of prepare.sh.
# shellcheck source-path=SCRIPTDIR
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd)
. "$here/../java/jars.sh"
topic=erased-$$ classes=$WORK/erase folder=$(jars clients "$CLIENTS_VERSION")
klamm() { "$KLAMM_BIN" "$@" -b "$BOOTSTRAP"; }
produce() { kcat -b "$BOOTSTRAP" -P -t "$topic" -K : "$@"; }
# A reader prints the values, with read_committed. Java and librdkafka stop at the log end, and franz-go at the value `last`.
read_java() { timeout 60 java "${cheap_jvm[@]}" -cp "$classes:$folder/*" Reader "$BOOTSTRAP" "$topic"; }
read_librdkafka() { timeout 60 kcat -b "$BOOTSTRAP" -C -q -e -t "$topic" -X fetch.message.max.bytes=200; }
read_franz-go() { timeout 60 "$COMPAT_HOME/go/erased" "$BOOTSTRAP" "$topic"; }
check() { # check NAME FILE VALUES
  local found
  found=$(paste -sd ' ' "$2")
  if [ "$found" = "$3" ]; then echo "ok $1"; else printf 'FAIL %s\nread: %s\n' "$1" "$found"; fi
}

compile -proc:none -d "$classes" -cp "$folder/*" "$here/Reader.java"
klamm topic create "$topic" -p 1 >&2
# Records go from the start, the middle and the end of batches. Then come whole transactions, and empty batches up to the log end.
filler=$(printf '%0300d' 0)
for codec in none gzip snappy lz4 zstd; do
  printf '%s\n' "ann:$filler" "bob:$codec" "ann:$filler" "bob:$codec" "ann:$filler" | produce -z "$codec" -X linger.ms=100
done
echo ann:secret | produce -X "transactional.id=$topic"
printf '%s\n' ann:secret bob:committed | produce -X "transactional.id=$topic"
seq -f 'ann:%g' 300 | produce -X batch.num.messages=1
klamm erase "$topic" ann --yes >&2

left='none none gzip gzip snappy snappy lz4 lz4 zstd zstd committed'
read_franz-go >"$WORK/franz-go" &
waiting=$!
for client in java librdkafka; do
  "read_$client" >"$WORK/$client" || echo "exit code $?" >>"$WORK/$client"
  check "$client reaches the end after an erased last record" "$WORK/$client" "$left"
done
echo ann:last | produce
wait "$waiting" || echo "exit code $?" >>"$WORK/franz-go"
check 'franz-go goes on after an erased last record' "$WORK/franz-go" "$left last"
for client in java librdkafka; do
  "read_$client" >"$WORK/$client" || echo "exit code $?" >>"$WORK/$client"
  check "$client reads a later record of the key" "$WORK/$client" "$left last"
done
