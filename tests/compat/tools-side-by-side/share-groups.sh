# Sourced by tools-side-by-side.sh: kafka-share-groups, kafka-console-share-consumer and kafka-share-consumer-perf-test. Each tool has a
# topic with one partition, and groups whose names begin with the topic's.

share_groups() { same "${sort[@]}" $tools.consumer.group.ShareGroupCommand kafka-share-groups "${at[@]}" "$@"; }
share_consumer() { same $tools.consumer.ConsoleShareConsumer kafka-console-share-consumer "${at[@]}" --topic TWIN-queue "$@"; }
queue=$one-queue
create_queue() {
  klamm_tool kafka-topics "${at[@]}" --create --topic "$1-queue" --partitions 1 &&
    seq 10 | sed 's/.*/h:&\tk\tv&/' | klamm_tool kafka-console-producer "${at[@]}" --topic "$1-queue" --timeout 5000 \
      --reader-property parse.key=true --reader-property parse.headers=true
}
# eventually PATTERN COMMAND..: waits for at most 60 s until the command prints a line with the pattern.
eventually() {
  local end=$((SECONDS + 60))
  until "${@:2}" 2>&1 | grep -E -- "$1" >/dev/null; do
    [ $SECONDS -lt $end ] || { echo "no $1 in:" && "${@:2}"; return 1; }
    sleep 0.2
  done
}
has_left() { eventually Empty klamm_tool kafka-share-groups "${at[@]}" --describe --state --group "$1-queue"; }
reset_queue() { both_topics has_left && share_groups --reset-offsets --group TWIN-queue "$@" && wrote NEW-OFFSET; }

start_queues() {
  both_topics create_queue && share_groups --reset-offsets --group TWIN-queue --topic TWIN-queue --to-earliest --execute && wrote ' 0$'
}
consume_queue() {
  share_consumer --group TWIN-queue --max-messages 10 --release --formatter-property print.delivery=true && wrote '^Delivery:1.v10$' &&
    share_consumer --group TWIN-queue --max-messages 10 --property print.delivery=true --property print.offset=true \
      --property print.headers=true --property print.key=true && wrote '^Offset:9.Delivery:2.h:10.k.v10$' &&
    share_consumer --group TWIN-queue --timeout-ms 1000
}
describe_queue() {
  share_groups --describe --group TWIN-queue && wrote ' 10 +0$' && share_groups --describe --group TWIN-queue --offsets --verbose &&
    both_topics has_left && share_groups --describe --group TWIN-queue --members && share_groups --describe --group no-such-group &&
    wrote GroupIdNotFoundException || return
  live_only share_groups --describe --group "$queue" --state --verbose && wrote Empty &&
    live_only sorted share_groups --list && live_only sorted share_groups --list --state empty && wrote "^$queue +Empty$" &&
    live_only same --sorted $tools.GroupsCommand kafka-groups "${at[@]}" --list --share && wrote "^$queue +Share +share"
}
export_queues() {
  reset_queue --topic TWIN-queue --to-offset 4 --execute && reset_queue --topic TWIN-queue --to-current --dry-run && wrote ' 4$' &&
    share_groups --reset-offsets --group TWIN-queue --all-topics --to-offset 7 --dry-run --export && wrote ',0,7$' || return
  for name in "$of_java" "$of_klamm"; do echo "$name-queue,0,7" >"$WORK/queue-$name"; done
  reset_queue --from-file "$WORK/queue-TWIN" --execute && share_groups --describe --group TWIN-queue && wrote ' 7 +3$' &&
    failing share_groups --reset-offsets --group no-such-group --all-topics --to-latest --dry-run
}
reset_queues() {
  reset_queue --all-topics --to-datetime 2020-01-01T00:00:00.000 --execute && reset_queue --topic TWIN-queue:0 --to-latest --dry-run &&
    share_groups --describe --group TWIN-queue && wrote ' 0 +10$' &&
    failing share_groups --reset-offsets --group TWIN-queue --topic TWIN-queue:7 --to-latest --execute && wrote 'do not exist'
}
measure_queue() {
  same --measured $tools.ShareConsumerPerformance kafka-share-consumer-perf-test "${at[@]}" --topic TWIN-queue --group TWIN-queue \
    --messages 10 --threads 2 --show-consumer-stats --timeout 30000 && wrote '^Share consumer 2 having' && wrote '^[0-9].*, 10, [0-9]+$'
}
with_a_share_member() {
  local member status
  timeout 120 "$KLAMM_BIN" kafka-console-share-consumer "${at[@]}" --topic "$queue" --group "$one-busy" >/dev/null &
  member=$!
  eventually "$queue:0" klamm_tool kafka-share-groups "${at[@]}" --describe --members --group "$one-busy" &&
    live_only share_groups --describe --group "$one-busy" --members --verbose && live_only share_groups --describe --group "$one-busy" --state &&
    share_groups --reset-offsets --group "$one-busy" --all-topics --to-latest --execute &&
    live_only failing share_groups --delete-offsets --group "$one-busy" --topic "$queue" && wrote "^$queue Error: " &&
    failing share_groups --delete --group "$one-busy" && wrote 'is not EMPTY'
  status=$?
  kill "$member" && wait "$member" 2>/dev/null
  return "$status"
}
delete_queues() {
  both_topics has_left && failing share_groups --delete-offsets --group TWIN-queue --topic TWIN-queue --topic no-such-topic &&
    wrote Successful && share_groups --describe --group TWIN-queue && wrote 'no offset information' &&
    failing share_groups --delete --group TWIN-queue --group no-such-group && wrote 'were deleted successfully' &&
    failing share_groups --delete-offsets --group TWIN-queue --topic TWIN-queue && wrote 'not found'
}
# Only Klamm's tool runs. Kafka's also creates a missing topic, and also leaves its group after an error.
unknown_queues() {
  local read=(klamm_tool kafka-console-share-consumer "${at[@]}" --group "$one-unknown" --timeout-ms)
  "${read[@]}" 2000 --topic "$one-unknown" && eventually "^$one-unknown$" klamm_tool kafka-topics "${at[@]}" --list &&
    ! "${read[@]}" 30000 --topic 'no name' && klamm_tool kafka-share-groups "${at[@]}" --describe --state --group "$one-unknown" | grep Empty
}
wrong_share_arguments() {
  share_groups --group a && share_groups --list --state assigning && share_groups --reset-offsets --group a --all-topics --to-latest &&
    share_consumer --reject --release && share_consumer --command-property auto.offset.reset=earliest
}

check 'kafka-share-groups --reset-offsets creates a group' start_queues
check 'kafka-console-share-consumer' consume_queue
check 'kafka-share-groups --describe' describe_queue
check 'kafka-share-groups --to-offset, --to-current, --export and --from-file' export_queues
check 'kafka-share-groups --reset-offsets' reset_queues
check 'kafka-share-consumer-perf-test' measure_queue
check 'kafka-share-groups of a group with a member' with_a_share_member
check 'kafka-share-groups --delete-offsets and --delete' delete_queues
live_only check 'kafka-console-share-consumer of a missing and of an invalid topic' unknown_queues
check 'the tools of share groups with wrong arguments' wrong_share_arguments
