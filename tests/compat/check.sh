# Sourced by the shell parts. Prints one line for each check, and the output of a check that failed.

failures=0

# check NAME COMMAND..: runs the command, which must have its own time limit.
check() {
  local check_name=$1 output
  shift
  if output=$("$@" 2>&1); then
    echo "ok $check_name"
  else
    failures=$((failures + 1))
    printf 'FAIL %s\n%s\n' "$check_name" "$output" | head -n 30
  fi
}

finish_part() { [ "$failures" -eq 0 ]; }
