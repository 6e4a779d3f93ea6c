# Sourced by tools-side-by-side.sh: kafka-consumer-groups. At this point the topics have five partitions and no records.

prepare_groups() { both_topics fill && both_topics read_in_group; }
list_groups() { sorted groups --list && wrote "^$one$" && sorted groups --list --state --type && sorted groups --list --state stable,empty; }
describe_groups() { groups --describe --group "$one" && wrote 'CURRENT-OFFSET' && groups --describe --group "$one" --verbose --offsets; }
describe_all_groups() { sorted groups --describe --all-groups; }
describe_states() {
  groups --describe --group "$one" --state && wrote 'Empty' && groups --describe --group "$one" --state --verbose
}
describe_empty_members() { groups --describe --group "$one" --members && groups --describe --group "$one" --members --verbose; }
describe_missing_group() { groups --describe --group no-such-group && wrote 'GroupIdNotFoundException'; }
reset_dry_run() { sorted groups --reset-offsets --group "$one" --topic "$one" --to-earliest --dry-run && wrote 'NEW-OFFSET'; }
reset_execute() {
  sorted groups --reset-offsets --group TWIN --topic TWIN:0,1 --to-offset 3 --execute && groups --describe --group TWIN &&
    sorted groups --reset-offsets --group TWIN --all-topics --shift-by -2 --execute && groups --describe --group TWIN
}
reset_otherwise() {
  local how
  for how in --to-latest --to-current '--to-datetime 2020-01-01T00:00:00.000' '--by-duration PT1H' '--to-offset 100000'; do
    sorted groups --reset-offsets --group "$one" --topic "$one" --dry-run $how || return
  done
}
reset_export() {
  sorted groups --reset-offsets --group TWIN --topic TWIN --to-latest --dry-run --export && wrote ',[0-9]+$' || return
  grep -v '^$' "$WORK/klamm.out" | sed "s/$of_klamm/$of_java/" >"$WORK/plan-$of_java"
  grep -v '^$' "$WORK/klamm.out" >"$WORK/plan-$of_klamm"
  sorted groups --reset-offsets --group TWIN --from-file "$WORK/plan-TWIN" --execute
}
reset_refused() {
  failing groups --reset-offsets --group TWIN --topic TWIN:77 --to-latest --dry-run && wrote 'do not exist' &&
    failing groups --reset-offsets --group TWIN --topic no-such-topic --to-latest --execute &&
    failing groups --reset-offsets --group no-such-group --all-topics --to-latest --execute
}
delete_group_offsets() {
  sorted groups --delete-offsets --group TWIN --topic TWIN:0 --topic TWIN:1 && wrote 'Successful' &&
    failing groups --delete-offsets --group TWIN --topic no-such-topic && failing groups --delete-offsets --group no-such-group --topic TWIN:0
}
# with_a_member PROTOCOL COMMAND..: runs the command while the group $live has one member. Each protocol has its own group.
with_a_member() {
  local live=live-$1-$one member stable=false status=1
  timeout 120 "$KLAMM_BIN" consume "$one" -b "$BOOTSTRAP" --group "$live" -X "group.protocol=$1" >/dev/null &
  member=$!
  for _ in $(seq 100); do
    owns_partitions && stable=true && break
    sleep 0.2
  done
  if "$stable"; then
    "${@:2}"
    status=$?
  else
    echo "group $live didn't become stable with one member within 20 s" >&2
    "$KLAMM_BIN" group describe "$live" -b "$BOOTSTRAP"
  fi
  kill "$member" && wait "$member" 2>/dev/null
  return "$status"
}
owns_partitions() {
  local group
  group=$("$KLAMM_BIN" group describe "$live" -b "$BOOTSTRAP" 2>/dev/null) &&
    grep -q 'Stable.* 1 members' <<<"$group" && grep -q "^$one .* klamm-cli" <<<"$group"
}
describe_live() {
  local what
  for what in --members '--members --verbose' --state '--state --verbose' --offsets; do
    live_only groups --describe --group "$live" $what || return
  done
  live_only groups --describe --group "$live" --members && wrote '/127.0.0.1' || return
  failing groups --reset-offsets --group "$live" --topic "$one" --to-latest --execute && wrote 'is inactive' || return
  failing groups --delete --group "$live" && wrote 'GroupNotEmptyException'
}
delete_groups() {
  groups --delete --group TWIN && wrote 'was successful' && failing groups --delete --group TWIN && wrote 'GroupIdNotFoundException'
}
wrong_group_arguments() {
  groups && groups --describe && groups --list --verbose && groups --reset-offsets --group TWIN --to-latest --topic TWIN --execute --dry-run &&
    groups --list --state nonsense && groups --validate-regex 'a.*' && wrote 'is valid'
}

check 'kafka-consumer-groups: groups with offsets' prepare_groups
live_only check 'kafka-consumer-groups --list' list_groups
check 'kafka-consumer-groups --describe' describe_groups
live_only check 'kafka-consumer-groups --describe --all-groups' describe_all_groups
live_only check 'kafka-consumer-groups --state' describe_states
check 'kafka-consumer-groups --members of an empty group' describe_empty_members
check 'kafka-consumer-groups --describe of a missing group' describe_missing_group
check 'kafka-consumer-groups --reset-offsets --dry-run' reset_dry_run
check 'kafka-consumer-groups --reset-offsets --execute' reset_execute
check 'kafka-consumer-groups --reset-offsets, each way' reset_otherwise
check 'kafka-consumer-groups --export and --from-file' reset_export
check 'kafka-consumer-groups --reset-offsets, refused' reset_refused
check 'kafka-consumer-groups --delete-offsets' delete_group_offsets
check 'kafka-consumer-groups --describe of a classic member' with_a_member classic describe_live
check 'kafka-consumer-groups --describe of a consumer member' with_a_member consumer describe_live
check 'kafka-consumer-groups --delete' delete_groups
check 'kafka-consumer-groups with wrong arguments' wrong_group_arguments
