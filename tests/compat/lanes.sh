# Sourced by run.sh. Runs parts in the background, and reports their checks. Each lane has a folder in $WORK, and a cluster unless
# BOOTSTRAP names one.

declare -A scripts=([kcat]=kcat.sh [old]=kcat-old.sh [python]=python/run.sh [java]=java/run.sh [tools]=java/tools.sh
  [side-by-side]=tools-side-by-side.sh [streams]=java/streams.sh [connect]=connect/run.sh [go]=go/run.sh [node]=node/run.sh
  [rust]=rust/run.sh [dump]=java/dump.sh [log-dirs]=java/log-dirs.sh [security]=security/run.sh [dev]=security/dev.sh
  [dead-machine]=python/dead_machine.sh [controllers]=java/controllers.sh [order]=order/run.sh [overtaking]=java/overtaking.sh
  [erase]=erase/run.sh)
with_own_cluster='log-dirs security dev dead-machine order overtaking'
lane_pids=()

start_lane() { # start_lane PART..
  # With job control, the lane gets a process group, so stop_lanes also reaches its clients and nodes.
  set -m
  run_lane "$@" </dev/null &
  lane_pids+=($!)
  set +m
}

await_lanes() {
  wait
  lane_pids=()
}

stop_lanes() {
  local pid
  for pid in "${lane_pids[@]}"; do kill -- "-$pid" 2>/dev/null; done
  await_lanes
}

# Prints the closing line. A part without a report has failed, for example because its cluster didn't start.
count_checks() { # count_checks PART..
  local name
  for name in "$@"; do [ -f "$WORK/$name.report" ] || echo "FAIL $name: didn't run" | tee "$WORK/$name.report"; done
  awk '/^ok / { passed++ } /^FAIL / { failed++ } END { printf "%d passed, %d failed\n", passed, failed; exit failed || !passed }' "$WORK"/*.report
}

run_lane() { # run_lane PART..
  local name has_failed=false
  results=$WORK WORK=$WORK/lane-$1
  mkdir "$WORK"
  # `dump` also reads these.
  EARLIER_LOG_DIRS=$(compgen -G "$results/lane-*/[123]/data")
  export EARLIER_LOG_DIRS
  trap stop_cluster EXIT
  for name in "$@"; do
    if [[ -z $BOOTSTRAP && " $with_own_cluster " != *" $name "* ]]; then
      start_cluster || return
      LOG_DIRS="$WORK/1/data $WORK/2/data $WORK/3/data"
    fi
    run_part "$name" || has_failed=true
  done
  ! $has_failed || [ ${#node_pids[@]} -eq 0 ] || cluster_logs | print_whole
  stop_cluster
}

# A part prints 'ok NAME' and 'FAIL NAME' lines. If it ends with an error and without a FAIL line, that counts as one failure.
# The reason of a failure follows its FAIL line, so it is printed there.
run_part() { # run_part PART
  local name=$1 files=$results/$1 start=$SECONDS status
  bash "$here/${scripts[$name]}" 2>"$files.err" | tee "$files.out" | time_checks "$name" >>"${KLAMM_TIMES:-/dev/null}"
  status=${PIPESTATUS[0]}
  awk -v name="$name" -v status="$status" '
    /^(ok|FAIL) / { left = /^FAIL/ ? 30 : 0; failed += left; sub(/ /, " " name ": "); print; next }
    left-- > 0 { print "    " $0 }
    END { if (status && !failed) print "FAIL " name ": ended with exit code " status }' "$files.out" >"$files.report"
  ! grep -q '^FAIL ' "$files.report" || status=1
  {
    cat "$files.report"
    [ "$status" -eq 0 ] || tail -n 40 "$files.out" "$files.err"
    echo "-- $name: $((SECONDS - start)) s"
  } | print_whole
  return "$status"
}

# The time of a check is the time since the part's previous check.
time_checks() { # time_checks PART
  local LC_ALL=C line now last=${EPOCHREALTIME//[!0-9]/} tenths
  while IFS= read -r line; do
    [[ $line = 'ok '* || $line = 'FAIL '* ]] || continue
    now=${EPOCHREALTIME//[!0-9]/}
    tenths=$(((now - last) / 100000)) last=$now
    echo "$((tenths / 10)).$((tenths % 10)) $1: ${line#* }"
  done
}

print_whole() { flock "$results/print.lock" cat; } # no other lane prints in between
