# Sourced after java/jars.sh. Compares one of Kafka's tools with Klamm's of the same name.
#
# TWIN in the arguments stands for a different name for each tool. So a tool that changes a topic or group has its own one.
of_java=sbs-j-$$ of_klamm=sbs-k-$$
normalise=$java_folder/../tools-normal.py

# same [--sorted] [--json] [--no-trace] [--quorum] [--features] [--measured] [--tokens] [--only=RE] [--input FILE] CLASS NAME ARGUMENT..:
# runs and compares both tools.
# `between` runs after Kafka's tool. It can wait for an operation that must be complete before Klamm's tool runs.
between=true
same() {
  local normal=() input=/dev/null class name java klamm twins=()
  while true; do
    case $1 in
      --sorted | --json | --no-trace | --quorum | --features | --measured | --tokens | --only=*) normal+=("$1") && shift ;;
      --input) input=$2 && shift 2 ;;
      *) break ;;
    esac
  done
  class=$1 name=$2
  shift 2
  # Names are only replaced if the two tools have different ones.
  [[ "$*" != *TWIN* ]] || twins=("$of_java" "$of_klamm")
  main_class "$class" "${@//TWIN/$of_java}" <"$input" >"$WORK/java.out" 2>"$WORK/java.err"
  java=$?
  $between || return
  timeout 60 "$KLAMM_BIN" "$name" "${@//TWIN/$of_klamm}" <"$input" >"$WORK/klamm.out" 2>"$WORK/klamm.err"
  klamm=$?
  python3 "$normalise" "${normal[@]}" "${twins[@]:0:1}" <"$WORK/java.out" >"$WORK/java.normal"
  python3 "$normalise" "${normal[@]}" "${twins[@]:1}" <"$WORK/klamm.out" >"$WORK/klamm.normal"
  if [ "$java" -ne "$klamm" ] || ! cmp -s "$WORK/java.normal" "$WORK/klamm.normal"; then
    echo "$name $*: exit code $java of Kafka's tool, $klamm of Klamm's; lines with < are Kafka's, with > Klamm's"
    diff "$WORK/java.normal" "$WORK/klamm.normal"
    head -n 5 "$WORK/klamm.err"
    return 1
  fi
}

# Checks that the last output has a line with this text. Two equal outputs could both be wrong.
wrote() { grep -qE -- "$1" "$WORK/klamm.out" || { echo "no $1 in:" && cat "$WORK/klamm.out" && return 1; }; }
