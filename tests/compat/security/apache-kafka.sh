# Sourced by run.sh after Klamm's nodes have stopped. Starts three nodes of Apache Kafka with the files of nodes.sh, unchanged. The files
# name three voters, and each node has another type of keystore.

mapfile -t broker < <(bash "$here/../../chaos/kafka.sh" "$WORK" java)
for n in 1 2 3; do
  rm -rf $n/data
  # The run is too short for the optimising compiler to pay off.
  kafka=(java -XX:TieredStopAtLevel=1 "-Dkafka.logfile=$PWD/$n/kafka.log" "${node_options[@]}" "${broker[@]}")
  {
    "${kafka[@]}" kafka.tools.StorageTool format -t MkU3OEVBNTcwNTJENDM2Qk -c $n/server.properties &&
      exec "${kafka[@]}" kafka.Kafka $n/server.properties
  } >$n/kafka.out 2>&1 </dev/null &
  node_pids+=($!)
done

logs_in_to_kafka() { # logs_in_to_kafka NODE
  START_SECONDS=180 await_brokers -b "$(address SASL13 "$1")" -X security.protocol=SASL_SSL -X ssl.ca.location=ca.pem -X sasl.mechanism=PLAIN \
    -X sasl.username=alice -X sasl.password=alice-s3cr3t 2>/dev/null || { tail -n 12 "$1"/kafka.{out,log} && return 1; }
}
for n in 1 2 3; do check "Apache Kafka accepts a login over TLS with the files of node $n" logs_in_to_kafka $n; done
# A controlled shutdown takes long once the quorum has lost its majority.
kill -9 "${node_pids[@]}"
stop_cluster
