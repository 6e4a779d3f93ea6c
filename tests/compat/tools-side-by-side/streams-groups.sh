# Sourced by tools-side-by-side.sh after share-groups.sh: kafka-streams-groups. Only the release check runs applications, one for each tool.

streams_groups() { same "${sort[@]}" $tools.streams.StreamsGroupCommand kafka-streams-groups "${at[@]}" "$@"; }
app=$one-app
create_input() { klamm_tool kafka-topics "${at[@]}" --create --topic "$1-app" --partitions 2 && fill "$1-app"; }
described_app() { klamm_tool kafka-streams-groups "${at[@]}" --describe --group "$1-app" "${@:2}"; }
finished_partitions() { described_app "$1" | grep -c ' 0$'; }
has_counted() { eventually '^4$' finished_partitions "$1"; }
has_stopped() { eventually Empty described_app "$1" --state; }

describe_running_app() {
  local what
  for what in --offsets '--offsets --verbose' --members '--members --verbose' --state '--state --verbose'; do
    sorted streams_groups --describe --group "$app" $what && wrote "^$app " || return
  done
  sorted streams_groups --list --state && wrote "^$app +Stable$" &&
    same --sorted $tools.GroupsCommand kafka-groups "${at[@]}" --list --streams && wrote "^$app +Streams +streams" &&
    streams_groups --describe --group "$app" --topology && wrote 'No topology description' &&
    failing streams_groups --reset-offsets --group "$app" --all-input-topics --to-latest --execute && wrote 'is inactive' &&
    failing streams_groups --delete --group "$app" --delete-all-internal-topics && wrote 'is not EMPTY'
}
with_running_apps() {
  local apps status
  both_topics create_input || return
  timeout 300 java -Xmx256m "${cheap_jvm[@]}" -cp "$(jars streams "$TOOLS_VERSION" streams)/*" "$here/tools-side-by-side/Counts.java" \
    "$BOOTSTRAP" "$of_java-app" "$app" >"$WORK/counts.log" 2>&1 &
  apps=$!
  both_topics has_counted && describe_running_app
  status=$?
  kill "$apps" && wait "$apps" 2>/dev/null
  both_topics has_stopped && return "$status"
}
change_stopped_app() {
  local reset=(sorted streams_groups --reset-offsets --group TWIN-app)
  streams_groups --describe --group "$app" && streams_groups --describe --group "$app" --state && wrote 'no active members' &&
    "${reset[@]}" --all-input-topics --shift-by -3 --dry-run --export && wrote ',1,[0-9]+$' &&
    failing "${reset[@]}" --input-topic "$queue" --to-earliest --dry-run && wrote 'not part of the group' &&
    "${reset[@]}" --input-topic TWIN-app:1 --to-offset 2 --execute && "${reset[@]}" --all-input-topics --to-current --dry-run && wrote ' 1 +2 +$' &&
    streams_groups --delete-offsets --group TWIN-app --all-input-topics && wrote Successful &&
    streams_groups --delete --group TWIN-app --delete-all-internal-topics && wrote 'internal topics .* was successful' &&
    topics --list --topic ".*-$run_id-app.*" && [ "$(wc -l <"$WORK/klamm.out")" = 2 ]
}
missing_app() {
  streams_groups --describe --group no-such-group && wrote GroupIdNotFoundException && failing streams_groups --delete --group no-such-group &&
    wrote 'is not a streams group' && streams_groups --list --execute && streams_groups --delete-offsets --group a
}

live_only check 'kafka-streams-groups of a running application' with_running_apps
live_only check 'kafka-streams-groups of a stopped application' change_stopped_app
check 'kafka-streams-groups of a missing group, and with wrong arguments' missing_app
