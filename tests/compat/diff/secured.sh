#!/usr/bin/env bash
# secured.sh [SCENARIO]   the differ for one node of Apache Kafka and one of Klamm, both with SASL and an authorizer. The scenarios and the
#                         known differences are in secured/. Needs the variables of run.sh, which starts it.
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd)
WORK=$(mktemp -d)
. "$here/../cluster.sh"
. "$here/../java/jars.sh"
# secured/permissions.txt gives them their ACLs.
users='none some read write create delete alter describe cluster-action describe-configs alter-configs idempotent-write all'

finish() {
  stop_cluster
  [ -n "${KLAMM_KEEP:-}" ] && echo "kept: $WORK" || rm -rf "$WORK"
}
trap finish EXIT

write_secured_properties() { # write_secured_properties NAME PORT..
  local modules=org.apache.kafka.common.security user plain
  plain="$modules.plain.PlainLoginModule required"
  for user in $users; do plain+=" user_$user=\"$user-secret\""; done
  cat >"$WORK/$1.properties" <<X
process.roles=broker,controller
node.id=1
controller.quorum.voters=1@127.0.0.1:$3
listeners=PLAINTEXT://127.0.0.1:$2,CONTROLLER://127.0.0.1:$3,SASL://127.0.0.1:$4,HOUR://127.0.0.1:$5,MOMENT://127.0.0.1:$6
listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,SASL:SASL_PLAINTEXT,HOUR:SASL_PLAINTEXT,MOMENT:SASL_PLAINTEXT
controller.listener.names=CONTROLLER
inter.broker.listener.name=PLAINTEXT
log.dirs=$WORK/$1
log.retention.ms=-1
offsets.topic.replication.factor=1
offsets.topic.num.partitions=1
transaction.state.log.replication.factor=1
transaction.state.log.num.partitions=1
transaction.state.log.min.isr=1
group.initial.rebalance.delay.ms=0
controller.quorum.append.linger.ms=0
authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer
super.users=User:ANONYMOUS
delegation.token.secret.key=key-of-the-tokens
connection.failed.authentication.delay.ms=0
sasl.enabled.mechanisms=PLAIN
listener.name.sasl.sasl.enabled.mechanisms=PLAIN,SCRAM-SHA-256,SCRAM-SHA-512,OAUTHBEARER
listener.name.sasl.plain.sasl.jaas.config=$plain;
listener.name.sasl.scram-sha-256.sasl.jaas.config=$modules.scram.ScramLoginModule required;
listener.name.sasl.scram-sha-512.sasl.jaas.config=$modules.scram.ScramLoginModule required;
listener.name.sasl.oauthbearer.sasl.jaas.config=$modules.oauthbearer.OAuthBearerLoginModule required unsecuredLoginStringClaim_sub="node";
listener.name.hour.sasl.enabled.mechanisms=PLAIN,SCRAM-SHA-256
listener.name.hour.plain.sasl.jaas.config=$plain;
listener.name.hour.scram-sha-256.sasl.jaas.config=$modules.scram.ScramLoginModule required;
listener.name.hour.plain.connections.max.reauth.ms=3600000
listener.name.moment.plain.sasl.jaas.config=$plain;
listener.name.moment.plain.connections.max.reauth.ms=100
X
}

clients=$(jars clients "$BROKER_VERSION")
mapfile -t broker < <(bash "$here/../../chaos/kafka.sh" "$WORK" java)
# The run is too short for the optimising compiler to pay off.
java=(java -XX:TieredStopAtLevel=1 "-Dkafka.logfile=$WORK/kafka.log")
read -ra ports < <(free_ports 10)
write_secured_properties kafka "${ports[@]:0:5}"
write_secured_properties klamm "${ports[@]:5}"
"${java[@]}" "${broker[@]}" kafka.tools.StorageTool format -t MkU3OEVBNTcwNTJENDM2Qk -c "$WORK/kafka.properties" >/dev/null
"${java[@]}" "${broker[@]}" kafka.Kafka "$WORK/kafka.properties" >"$WORK/kafka-output.log" 2>&1 </dev/null &
node_pids+=($!)
"$KLAMM_BIN" server "$WORK/klamm.properties" >"$WORK/klamm.log" 2>&1 </dev/null &
node_pids+=($!)
javac -nowarn -d "$WORK/classes" -cp "$clients/*" "$here"/*.java

servers=("127.0.0.1:${ports[0]}" "127.0.0.1:${ports[5]}")
for server in "${servers[@]}"; do
  "${java[@]}" -cp "$WORK/classes:$clients/*" Ready "$server" || { tail -n 30 "$WORK"/*.log && exit 1; }
done
timeout 600 "${java[@]}" -Xmx512m -Dfile.encoding=UTF-8 -Donly="${1:-}" -Dusers="$users" -cp "$WORK/classes:$clients/*" Differ "${servers[@]}" \
  "$here"/secured/{differences,permissions,acls,scram,tokens,logins}.txt
