# Sourced by same-output.sh. Keeps the results of Kafka's tools in recordings/PART.gz, so that the landing check needs no JVM for them.
# `zless` shows a recording. Each line of a result begins with the hash of its case.
#
# The hash covers Kafka's version, the normaliser, the name of the check, the arguments, the input, and the files that the arguments name.
# It also covers the check's earlier cases. A case that has changed is therefore not found, and fails.

open_recording() { # open_recording PART
  recording=$java_folder/../recordings/$1.gz
  how_to_record="run 'tests/compat/run.sh --record $1' and commit the recording"
  case $TOOLS_MODE in
    record) echo "# Kafka's tools $TOOLS_VERSION" >"$WORK/recording" ;;
    replay) gzip -dc <"$recording" >"$WORK/recording" || { echo "FAIL the recording is missing or damaged; $how_to_record" && return 1; } ;;
  esac
}

# Call it only if all checks have passed. The file has no name and no time, so the same results give the same bytes.
save_recording() {
  [ "$TOOLS_MODE" != record ] || { gzip -9n <"$WORK/recording" >"$WORK/recording.gz" && mv "$WORK/recording.gz" "$recording"; }
}

# next_case WORD..: sets case_hash. Each check runs in a subshell, so its first case starts with an empty hash.
case_hash=
next_case() {
  local word
  case_hash=$(
    for word in "$TOOLS_VERSION" "$check_name" "$case_hash" "$@"; do
      # A file counts by its content. Other relative paths would depend on the caller's folder.
      if [[ $word = /* && -f $word ]]; then cat "$word"; else printf %s "$word"; fi
      echo
    done | portable | sha256sum
  )
  case_hash=${case_hash:0:16}
}

record_case() { # record_case TEXT: the result is on standard input
  { echo "# $check_name: $1" && sed "s/^/$case_hash /"; } | portable >>"$WORK/recording"
}

recorded_case() { # recorded_case TEXT: prints the result
  LC_ALL=C sed -n "s/^$case_hash //p" "$WORK/recording" | grep -a '' && return
  printf '%s\n' "$1: the recording is stale, because this case is new or has changed; $how_to_record" >&2
  return 1
}

# Replaces what differs between runs and machines: the folder, ports, the number in names, and the HMACs of delegation tokens.
portable() {
  without_folder | LC_ALL=C sed -E -e 's/127\.0\.0\.1:[0-9]+/HOST:PORT/g' -e "s/-$run_id/-RUN/g" -e 's#[A-Za-z0-9+/]{86}==#HMAC#g'
}
without_folder() { LC_ALL=C sed "s#${WORK//./\\.}#WORK#g"; }
