#!/usr/bin/env bash
# Clients of all languages and Kafka's tools against three nodes with TLS, SASL and ACLs. cases.py describes what the clients do. QUICK
# leaves out Node, Rust and Apache Kafka. Needs KLAMM_BIN, WORK, openssl, keytool and curl.
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd)
. "$here/../check.sh"
. "$here/../cluster.sh"
. "$here/../java/jars.sh"
. "$here/../same-output.sh"
. "$here/stores.sh"
. "$here/nodes.sh"
KLAMM_BIN=$(realpath "$KLAMM_BIN") WORK=$WORK/security
mkdir "$WORK"
cd "$WORK"
trap stop_cluster EXIT
open_recording security

make_certificates >&2
make_tokens
start_secured_cluster
# Two handshakes that never finish. A node closes them after 30 s, while the clients run.
tls_port=$(address SASL13 1 | cut -d: -f2)
exec {silent}<>"/dev/tcp/127.0.0.1/$tls_port" {stalled}<>"/dev/tcp/127.0.0.1/$tls_port"
printf '\x16\x03\x01\x00\xc8\x01\x00\x00\xc4\x03\x03' >&"$stalled"
python3 "$here/cases.py" write
clients=$(jars clients "$CLIENTS_VERSION")
tools=$(jars tools "$TOOLS_VERSION" tools)
# The client needs these libraries for OAUTHBEARER, but doesn't declare them.
oauth=$(printf :%s "$tools"/{jackson,jose4j}-*.jar)
compile -d classes -cp "$clients/*" "$java_folder"/{of-3.1/Release,Clients,ShareConsumers}.java "$java_folder"/secured/*.java
# With this limit, Java changes the keys of a TLS 1.3 connection after every 64 KiB. The default is 128 GiB.
echo 'jdk.tls.keyLimits=AES/GCM/NoPadding KeyUpdate 2^16' >java.security
java=(timeout 200 java -Xmx512m "${cheap_jvm[@]}" -Djava.security.properties=java.security
  "-Dorg.apache.kafka.sasl.oauthbearer.allowed.urls=file:$PWD/alice.jwt,file:$PWD/foreign.jwt" -cp "classes:$clients/*$oauth")
"${java[@]}" Administration "$(addresses SASL13)"
set +e

cases() { python3 "$here/cases.py" run "$@" || failures=$((failures + 1)); }
cases java "${java[@]}" Cases
cases kcat bash "$here/kcat.sh"
languages=(python go)
[ -n "${QUICK:-}" ] || languages+=(node rust)
for language in "${languages[@]}"; do cases "$language" bash "$here/../$language/run.sh" secured; done

for algorithm in none HS256; do
  check "a node names the forbidden algorithm $algorithm" grep -q "the token's algorithm .*$algorithm.* isn't allowed" ./?/node.log
done

# Administration has tried to delete this topic with a delegation token of alice.
refusal='Principal = User:alice is Denied operation = DELETE from host = 127.0.0.1 on resource = Topic:LITERAL:token for request = DeleteTopics'
check 'the audit log names a refusal' grep -q "INFO.*kafka.authorizer.logger.*$refusal" ./?/node.log

is_closed() { timeout 60 cat <&"$1"; }
check 'a node closes a silent connection' is_closed "$silent"
check 'a node closes a connection with a partial ClientHello' is_closed "$stalled"

speaks() { timeout 30 openssl s_client -connect "$(address "$1" 1)" -cert alice.pem -key alice.key "-tls1_$2" </dev/null; }
speaks_only() { speaks "$1" "$2" && ! speaks "$1" "$3"; }
for name in MTLS SASL; do
  check "the listener ${name}12 has only TLS 1.2" speaks_only ${name}12 2 3
  check "the listener ${name}13 has only TLS 1.3" speaks_only ${name}13 3 2
done

. "$here/tools.sh"

# Administration and tools.sh have added the HMACs of delegation tokens.
{ echo s3cr3t && cut -d. -f3 ./*.jwt | grep . && grep -hE '^[A-Za-z0-9+/]{64}$' ./*.key node3.store; } >>secrets.txt
# has_no_secret TEXT FILE..: the text proves that the files have the expected content.
has_no_secret() { grep -q "$1" "${@:2}" && ! grep -F -f secrets.txt "${@:2}"; }
for n in 1 2 3; do curl -sS --noproxy '*' --max-time 30 "http://$(address HTTP $n)/metrics" >$n/metrics.txt; done
stop_cluster
check 'no secret is in the logs' has_no_secret SCRAM-SHA-512 ./?/node.log
check 'no secret is in the metrics' has_no_secret SCRAM-SHA-512 ./?/metrics.txt
check 'no secret is in the descriptions' has_no_secret ssl.keystore.password described.txt

[ -n "${QUICK:-}" ] || . "$here/apache-kafka.sh"
finish_part || { cluster_logs >&2 && exit 1; }
save_recording
