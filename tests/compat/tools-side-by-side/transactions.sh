# Sourced by tools-side-by-side.sh: kafka-transactions, and the transactions of kafka-producer-perf-test.

transactions() { same "${sort[@]}" $tools.TransactionsCommand kafka-transactions "${at[@]}" "$@"; }
inspect_transactions() {
  local topic=$of_klamm-txn
  "$KLAMM_BIN" topic create "$topic" --partitions 1 -b "$BOOTSTRAP" || return
  same --measured --only=99th $tools.ProducerPerformance kafka-producer-perf-test "${at[@]}" --topic "$topic" --num-records 20 \
    --record-size 10 --throughput 100 --transactional-id TWIN-txn --transaction-duration-ms 50 && wrote '^20 records sent' || return
  # This waits for the last markers, so nothing changes between the two tools afterwards.
  transactions forceTerminateTransaction --transactionalId TWIN-txn &&
    [ "$("$KLAMM_BIN" consume "$topic" -b "$BOOTSTRAP" --from-beginning --exit-at-end | wc -l)" -eq 40 ] &&
    live_only sorted transactions list --transactional-id-pattern "sbs-.-$run_id-txn" && wrote "^$of_java-txn.*Empty" &&
    live_only transactions describe --transactional-id "$of_klamm-txn" && wrote 'Empty.*None' &&
    live_only sorted transactions describe-producers --topic "$topic" --partition 0 && wrote None &&
    transactions find-hanging --topic "$topic" && wrote StartOffset &&
    transactions abort --topic "$topic" --partition 0 --start-offset 0 && grep -q 'Could not find' "$WORK/klamm.err"
}
dump_transactions() {
  local copies=$WORK/transaction-copies files
  mkdir -p "$copies" && cp -r "${LOG_DIRS%% *}"/__transaction_state-* "$copies" || return
  files=$(printf '%s,' "$copies"/*/*.log)
  same "--only=-$run_id-txn" $tools.DumpLogSegments kafka-dump-log --files "${files%,}" --transaction-log-decoder &&
    wrote '"partitionIds":\[0\]' && wrote '"clientTransactionVersion":2'
}

check 'kafka-transactions' inspect_transactions
[ -z "${LOG_DIRS:-}" ] || live_only check 'kafka-dump-log --transaction-log-decoder' dump_transactions
