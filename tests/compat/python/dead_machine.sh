#!/usr/bin/env bash
# librdkafka over TLS leaves a frozen node, on a cluster of its own. Needs KLAMM_BIN, WORK and openssl.
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd)
. "$here/../cluster.sh"
KLAMM_BIN=$(realpath "$KLAMM_BIN") WORK=$WORK/dead-machine
mkdir "$WORK"
cd "$WORK"
trap stop_cluster EXIT

key=(-newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes)
openssl req -x509 "${key[@]}" -subj /CN=authority -days 2 -keyout ca.key -out ca.pem
read -ra ports < <(free_ports 6)
voters=1@127.0.0.1:${ports[3]},2@127.0.0.1:${ports[4]},3@127.0.0.1:${ports[5]}
export BOOTSTRAP=127.0.0.1:${ports[0]},127.0.0.2:${ports[1]},127.0.0.3:${ports[2]}
for n in 1 2 3; do
  # Each certificate is valid for one node only, so a redirected client must check the survivor's name.
  openssl req "${key[@]}" -subj /CN=node -keyout $n.key |
    openssl x509 -req -CA ca.pem -CAkey ca.key -CAcreateserial -days 2 -extfile <(echo subjectAltName=IP:127.0.0.$n) -out $n.pem
  cat $n.key >>$n.pem
  write_properties $n "${ports[n - 1]}" "${ports[n + 2]}" "$voters"
  sed -i "s|PLAINTEXT://127.0.0.1|SSL://127.0.0.$n|; s|=PLAINTEXT$|=SSL|" $n/server.properties
  printf '%s\n' listener.security.protocol.map=SSL:SSL,CONTROLLER:PLAINTEXT ssl.{key,trust}store.type=PEM ssl.keystore.location=$n.pem \
    ssl.truststore.location=ca.pem klamm.dead.broker.redirect=true >>$n/server.properties
  "$KLAMM_BIN" server $n/server.properties >$n/node.log 2>&1 </dev/null &
  node_pids+=($!)
done
await_brokers -b "$BOOTSTRAP" -X security.protocol=SSL -X ssl.ca.location=ca.pem -X ssl.endpoint.identification.algorithm=none
NODE_PID=${node_pids[1]} bash "$here/run.sh" dead-machine
