# shellcheck shell=bash
# Sourced by run.sh. Starts Apache Kafka on loopback, with its files in the current folder, and sets source_servers.

kafka_script=${root:?}/tests/chaos/kafka.sh
source_servers='' source_folder='' source_pids=()
# Only the brokers' default keeps old records, so a mirror must copy effective values.
source_settings='log.retention.ms=-1
auto.create.topics.enable=false
offsets.topic.num.partitions=2
transaction.state.log.num.partitions=2
group.initial.rebalance.delay.ms=0
log.cleaner.backoff.ms=200
log.cleaner.dedupe.buffer.size=4194304'

use_release() { # use_release [VERSION]: downloads it, and sets the arguments for java
  local arguments
  arguments=$(BROKER_VERSION=${1:-} with_maven bash "$kafka_script" . java)
  mapfile -t kafka_java <<<"$arguments"
}

launch() { # launch NAME JAVA_ARGUMENT..
  java "-Dkafka.logfile=$1.log" "${kafka_java[@]}" "${@:2}" >"$1.out" 2>&1 </dev/null &
  source_pids+=($!)
}

write_broker() { # write_broker PROTOCOL [LISTENER]
  source_servers=127.0.0.1:$(free_ports 1)
  cat >>kafka.properties <<X
$source_settings
listeners=$1://$source_servers${2:+,$2}
advertised.listeners=$1://$source_servers
inter.broker.listener.name=$1
log.dirs=$PWD/kafka
offsets.topic.replication.factor=1
transaction.state.log.replication.factor=1
transaction.state.log.min.isr=1
X
}

start_with_kraft() { # start_with_kraft PROTOCOL [FORMAT_OPTION..]
  local controller
  controller=127.0.0.1:$(free_ports 1)
  write_broker "$1" "CONTROLLER://$controller"
  cat >>kafka.properties <<X
process.roles=broker,controller
node.id=1
controller.quorum.voters=1@$controller
controller.listener.names=CONTROLLER
listener.security.protocol.map=CONTROLLER:PLAINTEXT,$1:$1
X
  java -Dkafka.logfile=format.log "${kafka_java[@]}" kafka.tools.StorageTool format -t MkU3OEVBNTcwNTJENDM2Qk -c kafka.properties \
    "${@:2}" >format.out 2>&1
  launch kafka kafka.Kafka kafka.properties
}

start_one_node() {
  use_release
  start_with_kraft PLAINTEXT
}

start_three_nodes() {
  use_release
  source_folder=$PWD/kafka
  source_servers=$(MORE_PROPERTIES=$source_settings bash "$kafka_script" "$source_folder" up)
}

start_secured() { # start_secured VERSION: a user's password is NAME-secret
  local keytool=(keytool -J-XX:TieredStopAtLevel=1 -noprompt -storetype JKS -storepass changeit) user users=()
  use_release "$1"
  {
    "${keytool[@]}" -genkeypair -keystore keystore.jks -keypass changeit -keyalg EC -dname CN=kafka -ext san=ip:127.0.0.1
    "${keytool[@]}" -exportcert -keystore keystore.jks | "${keytool[@]}" -importcert -keystore truststore.jks
  } 2>keytool.out
  cat >kafka.properties <<X
ssl.keystore.location=keystore.jks
ssl.keystore.password=changeit
ssl.truststore.location=truststore.jks
sasl.enabled.mechanisms=SCRAM-SHA-512
sasl.mechanism.inter.broker.protocol=SCRAM-SHA-512
listener.name.sasl_ssl.scram-sha-512.sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required \\
  username="admin" password="admin-secret";
authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer
super.users=User:admin;User:ANONYMOUS
X
  for user in admin mirror shop; do users+=(--add-scram "SCRAM-SHA-512=[name=$user,password=$user-secret]"); done
  start_with_kraft SASL_SSL "${users[@]}"
}

start_with_zookeeper() { # start_with_zookeeper VERSION
  local port
  use_release "$1"
  port=$(free_ports 1)
  printf '%s\n' "dataDir=$PWD/zookeeper" clientPortAddress=127.0.0.1 "clientPort=$port" admin.enableServer=false >zookeeper.properties
  launch zookeeper -Dzookeeper.jmx.log4j.disable=true org.apache.zookeeper.server.ZooKeeperServerMain ./zookeeper.properties
  write_broker PLAINTEXT
  printf '%s\n' broker.id=1 "zookeeper.connect=127.0.0.1:$port" zookeeper.connection.timeout.ms=120000 >>kafka.properties
  launch kafka kafka.Kafka kafka.properties
}

stop_source() {
  local node
  if [ -n "$source_folder" ]; then
    # A controlled shutdown takes long once the quorum has lost its majority.
    for node in 1 2 3; do bash "$kafka_script" "$source_folder" kill "$node" || true; done
  fi
  [ ${#source_pids[@]} -eq 0 ] || { kill -9 "${source_pids[@]}" && wait "${source_pids[@]}"; } || true
  source_folder='' source_pids=()
} 2>/dev/null
