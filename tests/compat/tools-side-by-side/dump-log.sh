# Sourced by tools-side-by-side.sh after workloads.sh: kafka-dump-log, on copies of the files that the earlier checks wrote.

copies=$WORK/dump-log-copies
first=00000000000000000000
dump_log() { same $tools.DumpLogSegments kafka-dump-log --files "$@"; }
commas() { local IFS=, && echo "$*"; }
overwrite() { printf '\x7f' | dd of="$1" bs=1 seek="$2" conv=notrunc status=none; } # overwrite FILE POSITION
dump_files() {
  mkdir -p "$copies" && cp -r "${LOG_DIRS%% *}/$of_klamm-perf-0" "$copies/whole" || return
  printf '\0\0%032d' 1 2 >"$copies/whole/$first.txnindex"
  dump_log "$(commas "$copies"/whole/*)" --print-data-log && wrote 'payload: [A-Z]+$' && wrote '^offset: ' && wrote '^timestamp: ' &&
    wrote firstSequence && wrote lastStableOffset &&
    dump_log "$(commas "$copies/whole/$first".*)" --index-sanity-check --max-bytes 50000 --skip-record-metadata \
      --value-decoder-class $tools.api.LongDecoder && wrote 'passed sanity check' && wrote '^\| payload: [0-9]+$'
}
dump_damaged() {
  local segment=$copies/damaged/$first
  cp -r "$copies/whole" "$copies/damaged" && overwrite "$segment.log" 500 && overwrite "$segment.index" 0 || return
  dump_log "$segment.index" --verify-index-only && grep -q '^Mismatches in' "$WORK/klamm.err" && cmp "$WORK"/{java,klamm}.err || return
  truncate -s -7 "$segment.log" "$copies"/damaged/*.snapshot
  dump_log "$(commas "$segment.log" "$copies"/damaged/*.snapshot "$copies/1.log")" --deep-iteration && wrote 'isvalid: false' && wrote 'invalid bytes'
}
dump_groups() {
  timeout 60 "$KLAMM_BIN" kafka-verifiable-consumer "${at[@]}" --topic "$of_klamm-perf" --group-id "$of_klamm-dump" --group-protocol consumer \
    --max-messages 1 >/dev/null || return
  cp -r "${LOG_DIRS%% *}"/__consumer_offsets-* "$copies"
  # The names of other groups needn't be ASCII, and Java prints them by its locale.
  same "--only=-$run_id-(events|dump|queue|app)" $tools.DumpLogSegments kafka-dump-log \
    --files "$(commas "$copies"/__consumer_offsets-*/*.log)" --offsets-decoder && wrote '"subscription":\{' && wrote '"memberEpoch"' && wrote '<DELETE>' &&
    wrote '"initializedTopics"' && wrote '"copartitionGroups"' && wrote '"activeTasksPendingRevocation"'
}
dump_share_state() {
  cp -r "${LOG_DIRS%% *}"/__share_group_state-* "$copies"
  dump_log "$(commas "$copies"/__share_group_state-*/*.log)" --share-group-state-decoder && wrote '"stateEpoch"' && wrote '"deliveryCount"'
}
format_partition() { # format_partition TOPIC FORMATTER: a partition with records of the group in share-groups.sh
  local partition
  partition=$(grep -l "$queue" "${LOG_DIRS%% *}/$1"-*/*.log | sed -E -n '1s#.*-([0-9]+)/[0-9]+\.log$#\1#p')
  same $tools.consumer.ConsoleConsumer kafka-console-consumer "${at[@]}" --topic "$1" --partition "$partition" --from-beginning \
    --timeout-ms 5000 --formatter "$tools.consumer.$2"
}
format_share_records() {
  format_partition __consumer_offsets ShareGroupMessageFormatter && wrote initializedTopics &&
    format_partition __share_group_state group.share.ShareGroupStateMessageFormatter && wrote stateBatches
}

live_only check 'kafka-dump-log' dump_files
live_only check 'kafka-dump-log of damaged files' dump_damaged
live_only check 'kafka-dump-log --offsets-decoder' dump_groups
live_only check 'kafka-dump-log --share-group-state-decoder' dump_share_state
live_only check 'kafka-console-consumer with the formatters of share groups' format_share_records
