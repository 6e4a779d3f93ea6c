# Sourced by run.sh. Starts three secured nodes with the stores of the current folder. apache-kafka.sh starts Apache Kafka with the same
# files. Writes listeners.tsv with the name and the addresses of each listener.

# Not every client can choose the version of TLS, so listeners do. Each client has its own listener with short sessions, because the
# metrics count re-authentications by listener.
listeners=(CONTROLLER:SSL INTERNAL:SASL_SSL MTLS{12,13}:SSL SASL{12,13}:SASL_SSL NOTLS:SASL_PLAINTEXT
  SHORT_{JAVA,CONFLUENT_KAFKA,KAFKA_PYTHON,FRANZ_GO,SARAMA,KAFKAJS,PLATFORMATIC}:SASL_SSL)
modules=org.apache.kafka.common.security

addresses() { awk -v name="$1" '$1 == name { print $2 }' listeners.tsv; }
address() { addresses "$1" | cut -d, -f"$2"; } # address LISTENER NODE
commas() { local IFS=, && echo "$*"; }

write_jaas() {
  cat >jaas.conf <<X
internal.KafkaServer {
  $modules.plain.PlainLoginModule required username="node" password="node-s3cr3t" user_node="node-s3cr3t";
};
// For all other listeners.
KafkaServer {
  $modules.plain.PlainLoginModule required
    user_admin="admin-s3cr3t"
    user_alice="alice-s3cr3t"
    user_writer="writer-s3cr3t"
    user_slow="slow-s3cr3t";
  $modules.scram.ScramLoginModule required;
};
X
}

secured_properties() { # secured_properties NODE
  local name bound=() types=(JKS PKCS12 PEM)
  for name in "${listeners[@]%:*}"; do bound+=("$name://$(address "$name" "$1")"); done
  cat <<X
process.roles=broker,controller
node.id=$1
controller.quorum.voters=1@$(address CONTROLLER 1),2@$(address CONTROLLER 2),3@$(address CONTROLLER 3)
listeners=$(commas "${bound[@]}")
listener.security.protocol.map=$(commas "${listeners[@]}")
controller.listener.names=CONTROLLER
inter.broker.listener.name=INTERNAL
klamm.http.listener=$(address HTTP "$1")
log.dirs=$PWD/$1/data
min.insync.replicas=2
offsets.topic.num.partitions=3
transaction.state.log.num.partitions=3
share.coordinator.state.topic.num.partitions=3
group.initial.rebalance.delay.ms=0
ssl.keystore.type=${types[$1 - 1]}
ssl.keystore.location=$PWD/node$1.store
ssl.truststore.location=$PWD/trust.p12
ssl.truststore.password=trust-s3cr3t
ssl.client.auth=required
ssl.principal.mapping.rules=RULE:^CN=([^,]+).*/\$1/
sasl.enabled.mechanisms=PLAIN,SCRAM-SHA-256,SCRAM-SHA-512
sasl.mechanism.inter.broker.protocol=PLAIN
sasl.oauthbearer.jwks.endpoint.url=file:$PWD/jwks.json
sasl.oauthbearer.expected.audience=kafka
sasl.oauthbearer.expected.issuer=shop
klamm.oauth.trusted.subjects=alice
delegation.token.secret.key=tokens-s3cr3t
authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer
super.users=User:node;User:admin
X
  [ "$1" = 3 ] || echo ssl.keystore.password=store-s3cr3t
  [ "$1" = 2 ] || echo ssl.key.password=key-s3cr3t
  for name in "${listeners[@]%:*}"; do
    case $name in
      *1[23]) echo "ssl.enabled.protocols=TLSv1.${name: -1}" ;;&
      SASL* | NOTLS)
        echo sasl.enabled.mechanisms=PLAIN,SCRAM-SHA-256,SCRAM-SHA-512,OAUTHBEARER
        echo "oauthbearer.sasl.jaas.config=$modules.oauthbearer.OAuthBearerLoginModule required;"
        echo "oauthbearer.sasl.server.callback.handler.class=$modules.oauthbearer.OAuthBearerValidatorCallbackHandler"
        ;;
      SHORT*) echo scram-sha-256.connections.max.reauth.ms=3000 ;;
    esac | sed "s/^/listener.name.${name,,}./"
  done
}

start_secured_cluster() {
  local ports name n
  read -ra ports < <(free_ports $((3 * ${#listeners[@]} + 3)))
  for name in "${listeners[@]%:*}" HTTP; do
    printf '%s\t127.0.0.1:%d,127.0.0.1:%d,127.0.0.1:%d\n' "$name" "${ports[@]:0:3}"
    ports=("${ports[@]:3}")
  done >listeners.tsv
  write_jaas
  node_options=("-Djava.security.auth.login.config=$PWD/jaas.conf" "-Dorg.apache.kafka.sasl.oauthbearer.allowed.urls=file:$PWD/jwks.json")
  for n in 1 2 3; do
    mkdir $n
    secured_properties $n >$n/server.properties
    KAFKA_OPTS="${node_options[*]}" "$KLAMM_BIN" server "$PWD/$n/server.properties" >$n/node.log 2>&1 </dev/null &
    node_pids+=($!)
  done
  await_brokers -b "$(addresses NOTLS)" -X security.protocol=SASL_PLAINTEXT -X sasl.mechanism=PLAIN -X sasl.username=admin \
    -X sasl.password=admin-s3cr3t
}
