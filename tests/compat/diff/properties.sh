# Sourced by run.sh. Prints the server.properties that both Apache Kafka and Klamm get. A change makes the recordings stale.

plain_properties() { # plain_properties NODE LOG_DIR PORT.. : three ports for clients, then three for controllers
  local node=$1 ports=("${@:3}")
  cat <<X
process.roles=broker,controller
node.id=$node
controller.quorum.voters=1@127.0.0.1:${ports[3]},2@127.0.0.1:${ports[4]},3@127.0.0.1:${ports[5]}
listeners=PLAINTEXT://127.0.0.1:${ports[node - 1]},CONTROLLER://127.0.0.1:${ports[node + 2]}
advertised.listeners=PLAINTEXT://127.0.0.1:${ports[node - 1]}
controller.listener.names=CONTROLLER
inter.broker.listener.name=PLAINTEXT
log.dirs=$2
default.replication.factor=3
min.insync.replicas=2
offsets.topic.replication.factor=3
transaction.state.log.replication.factor=3
transaction.state.log.min.isr=2
share.coordinator.state.topic.replication.factor=3
share.coordinator.state.topic.min.isr=2
group.initial.rebalance.delay.ms=0
log.retention.hours=168
log.roll.hours=168
group.consumer.max.size=3
# The periodic checks must not delete a scenario's records, whose timestamps are years old, or its empty groups.
log.retention.check.interval.ms=86400000
offsets.retention.check.interval.ms=86400000
broker.rack=rack-$node
replica.selector.class=org.apache.kafka.common.replica.RackAwareReplicaSelector
X
}

# secured/permissions.txt gives them their ACLs.
users='none some read write create delete alter describe cluster-action describe-configs alter-configs idempotent-write all'

secured_properties() { # secured_properties NODE LOG_DIR PORT.. : one port for each of the five listeners
  local modules=org.apache.kafka.common.security user plain
  plain="$modules.plain.PlainLoginModule required"
  for user in $users; do plain+=" user_$user=\"$user-secret\""; done
  cat <<X
process.roles=broker,controller
node.id=$1
controller.quorum.voters=1@127.0.0.1:$4
listeners=PLAINTEXT://127.0.0.1:$3,CONTROLLER://127.0.0.1:$4,SASL://127.0.0.1:$5,HOUR://127.0.0.1:$6,MOMENT://127.0.0.1:$7
listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,SASL:SASL_PLAINTEXT,HOUR:SASL_PLAINTEXT,MOMENT:SASL_PLAINTEXT
controller.listener.names=CONTROLLER
inter.broker.listener.name=PLAINTEXT
log.dirs=$2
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

tiered_properties() { # tiered_properties NODE LOG_DIR PORT.. : one port for clients, and one for the controller
  cat <<X
process.roles=broker,controller
node.id=$1
controller.quorum.voters=1@127.0.0.1:$4
listeners=PLAINTEXT://127.0.0.1:$3,CONTROLLER://127.0.0.1:$4
controller.listener.names=CONTROLLER
log.dirs=$2
offsets.topic.replication.factor=1
offsets.topic.num.partitions=1
transaction.state.log.replication.factor=1
transaction.state.log.num.partitions=1
transaction.state.log.min.isr=1
controller.quorum.append.linger.ms=0
log.initial.task.delay.ms=100
log.retention.check.interval.ms=100
remote.log.storage.system.enable=true
remote.log.manager.task.interval.ms=100
# Only Kafka reads these.
remote.log.storage.manager.class.name=org.apache.kafka.server.log.remote.storage.LocalTieredStorage
remote.log.metadata.manager.listener.name=PLAINTEXT
rlmm.config.remote.log.metadata.topic.replication.factor=1
rlmm.config.remote.log.metadata.topic.min.isr=1
rlmm.config.remote.log.metadata.topic.num.partitions=1
rsm.config.dir=$2-bucket
# Only Klamm reads this.
klamm.bucket.url=file://$2-bucket
X
}

controllers_properties() { # controllers_properties NODE LOG_DIR PORT.. : one port for clients, then two for controllers
  local ports=("${@:3}") roles=controller listeners='' user
  local plain='org.apache.kafka.common.security.plain.PlainLoginModule required username="root" password="root-secret"'
  for user in root $users; do plain+=" user_$user=\"$user-secret\""; done
  [ "$1" != 1 ] || roles=broker,controller listeners=PLAINTEXT://127.0.0.1:$3,
  cat <<X
process.roles=$roles
node.id=$1
controller.quorum.voters=1@127.0.0.1:$4,2@127.0.0.1:$5
listeners=${listeners}CONTROLLER://127.0.0.1:${ports[$1]}
listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:SASL_PLAINTEXT
controller.listener.names=CONTROLLER
log.dirs=$2
log.retention.hours=100
controller.quorum.append.linger.ms=0
authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer
super.users=User:ANONYMOUS;User:root
delegation.token.secret.key=key-of-the-tokens
connection.failed.authentication.delay.ms=0
sasl.enabled.mechanisms=PLAIN
sasl.mechanism.controller.protocol=PLAIN
listener.name.controller.plain.sasl.jaas.config=$plain;
X
}
