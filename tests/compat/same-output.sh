# Sourced after check.sh and java/jars.sh. Compares one of Kafka's tools with Klamm's of the same name. TOOLS_MODE is one of:
#
# live     both tools run
# record   both tools run, and the results of Kafka's are recorded
# replay   Kafka's tool doesn't run, and its results are taken from the recording
#
# TWIN in the arguments stands for a different name for each tool. So a tool that changes a topic or group has its own one.
. "$java_folder/../recording.sh"
TOOLS_MODE=${TOOLS_MODE:-live}
# The names always have the same length, because the widths of columns depend on it.
run_id=$(printf %07d $$)
of_java=sbs-j-$run_id of_klamm=sbs-k-$run_id
normalise=$java_folder/../tools-normal.py
# python3 can be a version manager's script, which takes longer than the program.
python=$(python3 -c 'import sys; print(sys.executable)')

# same [--sorted] [--json] [--no-trace] [--quorum] [--measured] [--tokens] [--only=RE] [--input FILE] CLASS NAME ARGUMENT..:
# runs and compares both tools.
# `between` runs after Kafka's tool. It can wait for an operation that must be complete before Klamm's tool runs.
between=true
same() {
  local normal=() input=/dev/null class name twins=()
  skipped_in=
  while true; do
    case $1 in
      --sorted | --json | --no-trace | --quorum | --measured | --tokens | --only=*) normal+=("$1") && shift ;;
      --input) input=$2 && shift 2 ;;
      *) break ;;
    esac
  done
  class=$1 name=$2
  shift 2
  # Names are only replaced if the two tools have different ones.
  [[ "$*" != *TWIN* ]] || twins=("$of_java" "$of_klamm")
  [ "$TOOLS_MODE" = live ] || next_case "$normalise" "$input" "${normal[@]}" "$class" "${@//TWIN/$of_klamm}"
  if [ "$TOOLS_MODE" != replay ]; then
    result_of java "${twins[0]:-}" main_class "$class" "${@//TWIN/$of_java}" || return
  elif [[ ${#twins[@]} -gt 0 || $input != /dev/null ]]; then
    # Later cases need the topics, groups and records that Kafka's tool would have made.
    klamm_tool "$name" "${@//TWIN/$of_java}" <"$input" >"$WORK/java.out" 2>"$WORK/java.err"
  fi
  $between || return
  result_of klamm "${twins[1]:-}" klamm_tool "$name" "${@//TWIN/$of_klamm}" || return
  case $TOOLS_MODE in
    record) record_case "$name $*" <"$WORK/java.normal" ;;
    replay)
      recorded_case "$name $*" >"$WORK/java.normal" || return
      portable <"$WORK/klamm.normal" >"$WORK/klamm.portable" && mv "$WORK"/klamm.{portable,normal} || return
      ;;
  esac
  ! $has_failed_change || sed -i '$s/^exit code 0$/exit code 1/' "$WORK/java.normal"
  cmp -s "$WORK/java.normal" "$WORK/klamm.normal" && return
  echo "$name $*: lines with < are of Kafka's tool, with > of Klamm's"
  [ "$TOOLS_MODE" != replay ] || echo "Kafka's lines are recorded. If the broker's answer has changed on purpose, $how_to_record"
  diff "$WORK/java.normal" "$WORK/klamm.normal"
  head -n 5 "$WORK/klamm.err"
  return 1
}

# failing COMMAND..: for a change that fails. Klamm's tool must exit with 1, although Kafka's exits with 0.
has_failed_change=false
failing() {
  local has_failed_change=true
  "$@"
}

# live_only COMMAND..: for a case or a whole check whose output depends on more than the test's own topics. Examples are the placement
# of replicas, ids, times, other parts' topics, and the broker's tables of APIs and keys. Only the release check runs the command,
# so other cases must not need what it changes.
live_only() {
  if [ "$TOOLS_MODE" = live ]; then "$@"; else skipped_in=${check_name:-}; fi
}

# Checks that the last output has a line with this text. Two equal outputs could both be wrong.
wrote() {
  # A skipped case has no output.
  [ "${skipped_in:-}" != "$check_name" ] || return 0
  grep -qE -- "$1" "$WORK/klamm.out" || { echo "no $1 in:" && cat "$WORK/klamm.out" && return 1; }
}

klamm_tool() { timeout 60 "$KLAMM_BIN" "$@"; }

# result_of SIDE TWIN COMMAND..: writes SIDE.out, SIDE.err, and SIDE.normal with the normalised output and the exit code.
result_of() {
  local files=$WORK/$1 status
  "${@:3}" <"$input" >"$files.out" 2>"$files.err"
  status=$?
  # The folder is replaced first, because --measured would change the digits in its name.
  without_folder <"$files.out" | "$python" -S "$normalise" "${normal[@]}" ${2:+"$2"} >"$files.normal" &&
    printf '\nexit code %d\n' "$status" >>"$files.normal"
}
