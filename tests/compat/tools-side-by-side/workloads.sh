# Sourced by tools-side-by-side.sh: the perf tests, kafka-e2e-latency, and the verifiable producer and consumer.

producer_perf() { same --measured $tools.ProducerPerformance kafka-producer-perf-test --topic TWIN-perf --reporting-interval 600000 "$@"; }
consumer_perf() { same --measured $tools.ConsumerPerformance kafka-consumer-perf-test "${at[@]}" "$@"; }
verifiable() { same --measured --json "$tools.Verifiable${1^}" "kafka-verifiable-$1" "${at[@]}" --topic TWIN-events "${@:2}"; }
create_for_load() {
  local topic
  for topic in "$1-perf" "$1-events"; do
    "$KLAMM_BIN" kafka-topics "${at[@]}" --create --topic "$topic" --partitions 1 --config segment.bytes=1048576 || return
  done
}
measure_producer() {
  both_topics create_for_load &&
    producer_perf --num-records 3000 --record-size 1024 --throughput -1 --warmup-records 1000 --producer-props "bootstrap.servers=$BOOTSTRAP" acks=all &&
    wrote '^3000 records sent' && wrote '^2000 steady state records sent' || return
  printf 'a,b,c,' >"$WORK/payloads"
  producer_perf "${at[@]}" --num-records 20 --throughput 100 --payload-file "$WORK/payloads" --payload-delimiter , \
    --key-distribution random --record-key-range 3 --random-seed 5 --command-property compression.type=gzip &&
    wrote 'read: 3$' && wrote '^20 records sent'
}
measure_consumer() { consumer_perf --topic TWIN-perf --messages 2048 --timeout 40000 && wrote ', 2\.0000, [0-9.]+, 2048, '; }
measure_latency() {
  same --measured $tools.EndToEndLatency kafka-e2e-latency "$BOOTSTRAP" TWIN-e2e 20 1 100 && wrote 'does not exist' && wrote '^Percentiles' &&
    same --measured $tools.EndToEndLatency kafka-e2e-latency "${at[@]}" --topic TWIN-perf --num-records 20 --producer-acks all --record-size 0 \
      --record-key-size 3 --num-headers 2 --record-header-key-size 2 --record-header-size -1 && wrote '^Percentiles'
}
# One record, because the two consumers split more records differently into events.
verify_events() {
  verifiable producer --max-messages 1 --value-prefix 7 --repeating-keys 2 && wrote '"key":"0","value":"7.0".*"offset":0' &&
    verifiable consumer --group-id TWIN-events --max-messages 1 --verbose --close-timeout 20000 && wrote '"offset":1}\],"success":true'
}
load_refused() {
  producer_perf "${at[@]}" --num-records 0 --record-size 1 --throughput -1 && consumer_perf --topic a && verifiable producer --acks 2 &&
    producer_perf "${at[@]}" --num-records 1 --record-size 1 --throughput -1 --key-distribution range
}

check 'kafka-producer-perf-test' measure_producer
check 'kafka-consumer-perf-test' measure_consumer
check 'kafka-e2e-latency' measure_latency
check 'kafka-verifiable-producer and -consumer' verify_events
check 'the perf tests with wrong arguments' load_refused
