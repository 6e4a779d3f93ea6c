#!/usr/bin/env bash
# run.sh [klamm] [kafka]   Java, librdkafka, kafka-python and Klamm's commands log in with Kerberos, and wrong tickets are refused.
#                          The same checks and the same files serve a node of Klamm and one of Apache Kafka. Default: both.
# run.sh prepare           only downloads the clients
# run.sh lint              checks the scripts
# KLAMM_BIN names the binary. Needs a JDK, Maven, kcat and faketime, and Debian's krb5-kdc, krb5-admin-server, python3-gssapi and
# libsasl2-modules-gssapi-mit.
# shellcheck disable=SC2317 # check calls the functions.
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd)
root=$(cd "$here/../.." && pwd)
export COMPAT_HOME=${COMPAT_HOME:-$HOME/.cache/klamm-compat} PATH=$PATH:/usr/sbin
# shellcheck source=/dev/null
for file in java/jars.sh cluster.sh check.sh; do . "$root/tests/compat/$file"; done

if [ "${1:-}" = lint ]; then
  bash "$root/tests/overload/run.sh" prepare
  cd "$here"
  shellcheck run.sh
  "$COMPAT_HOME/overload/bin/ruff" check --no-cache
  "$COMPAT_HOME/overload/bin/ruff" format --no-cache --diff
  exec "$COMPAT_HOME/overload/bin/mypy" --strict --cache-dir "$COMPAT_HOME/overload/mypy-cache-kerberos" .
fi

# kafka-python 2.0.2 uses version 0 of SaslHandshake, whose messages have no Kafka header.
pythons=("$(grep '^kafka-python==' "$root/tests/compat/python/requirements-pure.txt")" kafka-python==2.0.2)
for pin in "${pythons[@]}"; do
  [ -d "$COMPAT_HOME/$pin/kafka" ] || locked kerberos python3 -m pip install --quiet --no-deps --no-compile --target "$COMPAT_HOME/$pin" "$pin"
done
jars tools "$TOOLS_VERSION" tools >/dev/null
[ "${1:-}" != prepare ] || exit 0

klamm=$(realpath -e "${KLAMM_BIN:-${CARGO_TARGET_DIR:-$root/target}/debug/klamm}")
unset "${!KAFKA_@}" "${!KLAMM_@}"
work=$(mktemp -d) nodes=()
cd "$work"
finish() {
  local file
  for file in */kdc.pid; do [ ! -f "$file" ] || nodes+=("$(<"$file")"); done
  kill -9 "${nodes[@]}" || true
  wait
  rm -rf "$work"
}
trap 'finish 2>/dev/null' EXIT
export FAKETIME_DONT_FAKE_MONOTONIC=1 KRB5_CONFIG=$work/home/krb5.conf KRB5CCNAME=FILE:$work/alice.ccache
module='com.sun.security.auth.module.Krb5LoginModule required'
declare -A realms=([home]=HOME.TEST [forger]=HOME.TEST [past]=HOME.TEST [slow]=HOME.TEST [far]=FAR.TEST) ports

# at KDC COMMAND..: runs the command with the files of that KDC.
at() { KRB5_CONFIG=$work/$1/krb5.conf KRB5_KDC_PROFILE=$work/$1/kdc.conf "${@:2}"; }
admin() { at "$1" kadmin.local -p admin "${@:2}" >>admin.log 2>&1 || { cat admin.log && return 1; }; }
add() { admin "$1" addprinc -randkey "$2" && admin "$1" ktadd -k "$work/$3.keytab" "${@:4}" "$2"; } # add KDC PRINCIPAL FILE [OPTION..]

write_kdc() { # write_kdc KDC DATABASE
  mkdir "$1"
  cat >"$1/kdc.conf" <<X
[kdcdefaults]
kdc_listen = 127.0.0.1:${ports[$1]}
kdc_tcp_listen = 127.0.0.1:${ports[$1]}
[logging]
default = FILE:$work/$1/kdc.log
[realms]
${realms[$1]} = {
  database_name = $work/$2/database
  key_stash_file = $work/$2/stash
  default_principal_flags = +preauth
  supported_enctypes = aes256-cts:normal aes256-sha2:normal
}
X
  cat >"$1/krb5.conf" <<X
[libdefaults]
default_realm = ${realms[$1]}
dns_lookup_kdc = false
dns_canonicalize_hostname = false
qualify_shortname = ""
rdns = false
kdc_timesync = 1
udp_preference_limit = 1
[realms]
HOME.TEST = {
  kdc = 127.0.0.1:${ports[${1/far/home}]}
}
FAR.TEST = {
  kdc = 127.0.0.1:${ports[far]}
}
[domain_realm]
localhost = HOME.TEST
X
  [ "$1" != "$2" ] || at "$1" kdb5_util create -s -P master >/dev/null
}

# ticket KDC USER: fills USER.ccache, also with a ticket for the broker.
ticket() {
  local cache=FILE:$work/$2.ccache
  at "$1" kinit -c "$cache" -k -t "$2.keytab" alice
  at "$1" kvno -q -c "$cache" kafka/localhost@HOME.TEST
}

for kdc in "${!realms[@]}"; do ports[$kdc]=$(free_ports 1); done
for kdc in home forger far; do write_kdc $kdc $kdc; done
for kdc in past slow; do write_kdc $kdc home; done
add home kafka/localhost kafka
add home alice alice
add forger kafka/localhost guessed
add forger alice forged
add far alice foreign
for user in expired late; do cp alice.keytab $user.keytab; done
for kdc in home far; do admin $kdc addprinc -pw shared krbtgt/HOME.TEST@FAR.TEST; done
# krb5kdc opens its ports before it becomes a daemon.
for kdc in home forger far; do at $kdc krb5kdc -P "$work/$kdc/kdc.pid"; done
# These two have the true keys and a wrong clock. A ticket cache stores the difference, so their clients take over that time.
at past faketime -f -2d krb5kdc -n -P "$work/past/kdc.pid" 2>/dev/null &
at slow faketime -f -1h krb5kdc -n -P "$work/slow/kdc.pid" 2>/dev/null &
for _ in $(seq 600); do [[ -s past/kdc.pid && -s slow/kdc.pid ]] || sleep 0.1; done
ticket home alice
ticket forger forged
ticket far foreign
ticket past expired
ticket slow late

cat >jaas.conf <<X
KafkaServer { $module useKeyTab=true storeKey=true keyTab="$work/kafka.keytab" principal="kafka/localhost@HOME.TEST"; };
X
common=$'security.protocol=SASL_PLAINTEXT\nsasl.kerberos.service.name=kafka'
echo "$common"$'\n'"sasl.jaas.config=$module useKeyTab=true keyTab=\"$work/alice.keytab\" principal=\"alice\";" >keytab.properties
echo "$common"$'\n'"sasl.jaas.config=$module useTicketCache=true;" >cache.properties
java_options=("-Djava.security.auth.login.config=$work/jaas.conf" "-Djava.security.krb5.conf=$KRB5_CONFIG")

# start klamm|kafka: one node, which logs in to its own controller with Kerberos too. Sets `address`.
start() {
  local client controller kafka
  read -r client controller < <(free_ports 2)
  address=localhost:$client
  cat >"$1.properties" <<X
process.roles=broker,controller
node.id=1
controller.quorum.voters=1@localhost:$controller
listeners=SASL_PLAINTEXT://localhost:$client,CONTROLLER://localhost:$controller
controller.listener.names=CONTROLLER
security.inter.broker.protocol=SASL_PLAINTEXT
listener.security.protocol.map=SASL_PLAINTEXT:SASL_PLAINTEXT,CONTROLLER:SASL_PLAINTEXT
sasl.kerberos.service.name=kafka
authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer
super.users=User:kafka;User:alice
log.dirs=$work/$1-data
offsets.topic.replication.factor=1
X
  if [ "$1" = klamm ]; then
    KAFKA_OPTS=${java_options[*]} "$klamm" server klamm.properties >klamm.log 2>&1 </dev/null &
  else
    mapfile -t kafka < <(bash "$root/tests/chaos/kafka.sh" "$work" java)
    kafka=(java -XX:TieredStopAtLevel=1 "-Dkafka.logfile=$work/kafka.log" "${java_options[@]}" "${kafka[@]}")
    "${kafka[@]}" kafka.tools.StorageTool format -t MkU3OEVBNTcwNTJENDM2Qk -c kafka.properties >/dev/null
    "${kafka[@]}" kafka.Kafka kafka.properties >kafka.out 2>&1 </dev/null &
  fi
  nodes+=($!)
  await_node "$1" --command-config keytab.properties
}

await_node() { # await_node NAME [OPTION..]: waits for the node at `address`
  local end=$((SECONDS + 180))
  until "$klamm" topic list -b "$address" "${@:2}" >"$1.wait" 2>&1; do
    if [ $SECONDS -ge $end ] || ! kill -0 "${nodes[-1]}"; then tail -n 20 "$1".{wait,log} && exit 1; fi
    sleep 0.2
  done
}

# With 0 for min.time.before.relogin, librdkafka doesn't run kinit, and uses the ticket cache as it is.
kcat=(kcat -X security.protocol=SASL_PLAINTEXT -X sasl.kerberos.min.time.before.relogin=0 -m 100)
librdkafka_writes() { timeout -s KILL 120 "${kcat[@]}" -b "$address" -P -t logins <<<librdkafka; }
python_writes() { PYTHONPATH=$COMPAT_HOME/$1 timeout 120 /usr/bin/python3 -B "$here/client.py" "$address" logins; }
java_writes() {
  run_class "${java_options[1]}" org.apache.kafka.tools.ConsoleProducer --bootstrap-server "$address" --topic logins --sync \
    --command-config keytab.properties <<<java
}
klamm_writes() { timeout 120 "$klamm" produce logins -b "$address" --command-config keytab.properties <<<klamm; }
# reads OPTION..: the topic has the record of each client.
reads() {
  diff <(timeout 120 "$klamm" consume logins --from-beginning --exit-at-end "$@") <(printf '%s\n' librdkafka python python java klamm)
}

# is_refused KDC USER REASON: the server refuses the login with USER.ccache, and Klamm logs the reason.
is_refused() {
  local status=0 output=$server-$2.out sign='Authentication failed'
  # Kafka applies its rules for names after the login, and then only closes the connection.
  [ "$server/$2" != kafka/foreign ] || sign='Disconnected .* in state UP'
  : >"$output"
  KRB5CCNAME=FILE:$work/$2.ccache KRB5_CONFIG=$work/$1/krb5.conf "${kcat[@]}" -b "$address" -L >>"$output" 2>&1 &
  await_line "$output" "$sign" || status=1
  # librdkafka keeps trying.
  kill -9 $! 2>/dev/null
  [ "$server" = kafka ] || await_line klamm.log "$3" || status=1
  return $status
}

await_line() { # await_line FILE PATTERN
  for _ in $(seq 300); do if grep -qE "$2" "$1"; then return; else sleep 0.1; fi; done
  tail -n 10 "$1"
  return 1
}

mirrors() { # mirrors SOURCE: the node at `address` copies the topic
  timeout 120 "$klamm" mirror create old -b "$address" --from "$1" --mirror-config keytab.properties --set 'acls.exclude=.*' &&
    timeout 120 "$klamm" mirror start old -b "$address" --wait && reads -b "$address"
}

checks=0 failures=0
counted() { checks=$((checks + 1)) && check "$@"; }

[ $# -gt 0 ] || set -- klamm kafka
for server in "$@"; do
  start "$server"
  counted "$server: a command logs in with a keytab" "$klamm" topic create logins --partitions 1 -b "$address" --command-config keytab.properties
  counted "$server: librdkafka" librdkafka_writes
  for pin in "${pythons[@]}"; do counted "$server: $pin" python_writes "$pin"; done
  counted "$server: Java" java_writes
  counted "$server: klamm produce" klamm_writes
  counted "$server: klamm consume reads all records with the ticket cache" reads -b "$address" --command-config cache.properties
  counted "$server: a forged ticket is refused" is_refused forger forged 'another KDC issued it'
  counted "$server: a ticket of another realm is refused" is_refused far foreign 'give alice@FAR.TEST no user name'
  counted "$server: an expired ticket is refused" is_refused past expired 'ticket of alice@HOME.TEST expired'
  counted "$server: a wrong clock is refused" is_refused slow late 'clock of alice@HOME.TEST is [0-9]+ s behind'
  [ "$server" = kafka ] || continue
  source=$address
  read -r client controller < <(free_ports 2)
  address=127.0.0.1:$client
  printf '%s\n' process.roles=broker,controller node.id=1 "controller.quorum.voters=1@127.0.0.1:$controller" controller.listener.names=CONTROLLER \
    "listeners=PLAINTEXT://$address,CONTROLLER://127.0.0.1:$controller" "log.dirs=$work/target-data" >target.properties
  "$klamm" server target.properties >target.log 2>&1 </dev/null &
  nodes+=($!)
  await_node target
  counted 'kafka: a mirror logs in with a keytab' mirrors "$source"
done
echo "$((checks - failures)) passed, $failures failed"
finish_part
