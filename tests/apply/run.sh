#!/usr/bin/env bash
# Applies a file to three nodes of Apache Kafka, changes and prunes it, and checks that an export changes nothing.
# KLAMM_BIN names the binary. BROKER_VERSION chooses another release of Kafka. Needs a JDK and Maven.
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd)
klamm=$(realpath "${KLAMM_BIN:?name the binary}")
work=$(mktemp -d)
kafka() { bash "$here/../chaos/kafka.sh" "$work/kafka" "$@"; }
trap 'kafka down; rm -rf "$work"' EXIT
cd "$work"
KLAMM_BOOTSTRAP=$(BROKER_JVM='-Xmx384m -XX:TieredStopAtLevel=1 -XX:+UseSerialGC' MORE_PROPERTIES='log.cleaner.enable=false
authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer
super.users=User:ANONYMOUS' kafka up)
export KLAMM_BOOTSTRAP

gives() { # gives CODE TEXT ARGUMENT..
  local code=0
  "$klamm" "${@:3}" --timeout 60s >said 2>&1 </dev/null || code=$?
  [ "$code" = "$1" ] && grep -qF -- "$2" said
}
fail() { echo "FAILED: klamm ${*:3}: expected $1 and '$2'" >&2 && cat said >&2 && exit 1; }
expect() { gives "$@" || fail "$@"; }
# Kafka's brokers learn of a change some time after the controller has answered.
await() {
  local end=$((SECONDS + 60))
  until gives "$@"; do [ $SECONDS -lt $end ] || fail "$@"; sleep 0.2; done
}
matches() { await 0 'nothing to change' apply "$1" --prune --dry-run; }

cat >team.yaml <<'X'
claims: [pay.*]
topics:
  pay.orders: {partitions: 2, replication-factor: 2, config: {retention.ms: 30d, preallocate: TRUE}}
  pay.balances: {replication-factor: 3, config: {cleanup.policy: [delete, compact], min.cleanable.dirty.ratio: .00010}}
  pay.old:
  007:
acls:
  - {allow: ann, operations: [read, write], topic: pay.*}
  - {deny: bob, operations: all, group: pay.g, host: 10.0.0.1}
  - {allow: ops, operations: describe, cluster: true}
quotas:
  - {user: pay.app, default-client-id: true, producer_byte_rate: 10MB, request_percentage: 12.5}
  - {ip: 10.0.0.1, connection_creation_rate: 5}
X
await 3 '+ topic pay.orders' apply team.yaml --dry-run
sed 's/retention.ms/retention.sm/' team.yaml >wrong.yaml
expect 1 'wrong.yaml:3: unknown configuration retention.sm; did you mean retention.ms?' apply wrong.yaml --yes
echo 'policies: {pay.: {min-replicas: 3}}' >policy.yaml
expect 1 'policy.yaml:1: policies need Klamm' apply team.yaml policy.yaml --yes
expect 0 'applied 10 changes' apply team.yaml --yes
matches team.yaml

await 0 'retention.ms: 2592000000' export
{ echo 'claims: ["*"]' && cat said; } >export.yaml
matches export.yaml

sed -i '/pay.old\|deny\|pay.app/d; s/retention.ms: 30d, //; s/partitions: 2, replication-factor: 2/partitions: 3, replication-factor: 3/' team.yaml
await 3 '! removes records' apply team.yaml --prune --dry-run
expect 1 'add --accept-lost-records --accept-open-access' apply team.yaml --prune --yes
await 0 'applied' apply team.yaml --prune --yes --accept-lost-records --accept-open-access
matches team.yaml
await 1 "pay.orders has 3 partitions, and they can't be reduced" apply export.yaml --dry-run
echo 'export and apply work with Apache Kafka'
