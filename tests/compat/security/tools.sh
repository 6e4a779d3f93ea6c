# Sourced by run.sh. Kafka's tools and Klamm's with the same client.properties. Writes descriptions of the cluster to described.txt.

cat >client.properties <<X
security.protocol=SASL_SSL
ssl.truststore.location=$PWD/trust.p12
ssl.truststore.password=trust-s3cr3t
sasl.mechanism=PLAIN
sasl.jaas.config=$modules.plain.PlainLoginModule required username="admin" password="admin-s3cr3t";
X
at=(--bootstrap-server "$(addresses SASL13)" --command-config "$PWD/client.properties")

# Each takes a pattern that the output must have, and the tool's arguments.
acls() { same --sorted org.apache.kafka.tools.AclCommand kafka-acls "${at[@]}" "${@:2}" && wrote "$1"; }
configs() { same --sorted org.apache.kafka.tools.ConfigCommand kafka-configs "${at[@]}" "${@:2}" && wrote "$1" && cat {java,klamm}.{out,err} >>described.txt; }
tokens() { same --tokens org.apache.kafka.tools.DelegationTokenCommand kafka-delegation-tokens "${at[@]}" "${@:2}" && wrote "$1"; }

check 'kafka-acls --add' acls operation=WRITE --add --allow-principal User:bob --producer --consumer --topic TWIN --group TWIN
check 'kafka-acls --list' acls User:bob --list --topic TWIN --resource-pattern-type match
check 'kafka-acls --remove' same org.apache.kafka.tools.AclCommand kafka-acls "${at[@]}" --remove --force --topic TWIN
check 'kafka-acls --list --principal' acls resourceType=GROUP --list --principal User:bob
check 'kafka-configs adds a SCRAM user' configs Completed --alter --user TWIN --add-config 'SCRAM-SHA-512=[iterations=8192,password=bob-s3cr3t]'
check 'kafka-configs describes users' configs iterations=8192 --describe --entity-type users
check 'kafka-configs deletes a SCRAM user' configs Completed --alter --user TWIN --delete-config SCRAM-SHA-512
live_only check 'kafka-configs describes a broker' configs ssl.keystore.password=null --describe --all --broker 1
# The search for secrets needs this description also without Kafka's tools.
klamm_tool kafka-configs "${at[@]}" --describe --all --broker 1 >>described.txt 2>&1
check 'kafka-delegation-tokens --create' tokens User:admin --create --max-life-time-period -1 --owner-principal User:TWIN --renewer-principal User:admin
hmac=$(grep -oE '[A-Za-z0-9+/]{86}==' klamm.out | tee -a secrets.txt)
check 'kafka-delegation-tokens --describe' tokens User:admin --describe --owner-principal User:TWIN
check 'kafka-delegation-tokens --renew' tokens 'expiry date' --renew --renew-time-period -1 --hmac "$hmac"
