#!/usr/bin/env bash
# Kafka Streams of three releases: the current one, the last one before 4.0, and 2.8. Then the current one with exactly_once_v2, and
# kafka-streams-application-reset. Then group.protocol=streams, also with the release before.
# Needs BOOTSTRAP and WORK.
set -uo pipefail
. "$(dirname "$0")/../check.sh"
. "$(dirname "$0")/jars.sh"
versions=("$TOOLS_VERSION" "${old_versions[@]}")
application() { echo "streams-$1-$$"; }

# story VERSION: runs the checks of Streams.java with this version.
story() {
  build "$1" || return
  checks Streams "$1" "$(application "$1")" "$WORK/streams-$1" at_least_once | sed -uE "s/^(ok|FAIL) /\1 kafka-streams $1: /"
}

build() { # build VERSION
  local folder=$WORK/streams-$1 jars hours=of-3.0 release=of-3.1 newer=()
  jars=$(jars streams "$1" streams) || return
  [[ $1 != 2.* ]] || hours=of-2.8 release=of-2.8
  [[ $1 != 4.* ]] || newer=("$java_folder/streams/of-4.2/StreamsProtocol.java")
  mkdir -p "$folder/classes"
  compile -d "$folder/classes" -cp "$jars/*" "$java_folder/Clients.java" "$java_folder/$release/Release.java" \
    "$java_folder"/streams/*.java "$java_folder/streams/$hours/Hours.java" "${newer[@]}"
}

checks() { # checks CLASS VERSION APPLICATION FOLDER GUARANTEE
  timeout 400 java -Xmx256m "${cheap_jvm[@]}" -Dorg.slf4j.simpleLogger.defaultLogLevel=warn \
    -cp "$WORK/streams-$2/classes:$(jars streams "$2" streams)/*" "$1" "$BOOTSTRAP" "${@:3}"
}

further() { # further NAME CLASS VERSION GUARANTEE: more checks with a version that is built
  local folder=$WORK/streams-$1
  mkdir -p "$folder"
  checks "$2" "$3" "$(application "$1")" "$folder" "$4" && return
  failures=$((failures + 1))
  tail -n 40 "$folder"/*.log
}

reset() { # the group's offsets are 0, and the internal topics are deleted
  local id
  id=$(application "$TOOLS_VERSION")
  # The tool gives its first call a fixed 10 s, which include the loading of the client's classes. So it runs before the other lanes' JVMs.
  (
    renice -n -15 -p "$BASHPID" &>/dev/null
    tool StreamsResetter --bootstrap-server "$BOOTSTRAP" --application-id "$id" --input-topics "$id-lines,$id-kinds" --force
  ) || return
  tool consumer.group.ConsumerGroupCommand --bootstrap-server "$BOOTSTRAP" --describe --group "$id" >"$WORK/reset-group" 2>&1
  cat "$WORK/reset-group"
  [ "$(awk -v t="$id-lines" '$2 == t && $4 == 0' "$WORK/reset-group" | wc -l)" = 3 ] || return
  ! tool TopicCommand --bootstrap-server "$BOOTSTRAP" --list | grep -E "^$id-.*-(repartition|changelog)$"
}

jars tools "$TOOLS_VERSION" tools >/dev/null || exit
# All versions run at the same time. They mostly wait, for example six seconds for the session timeout of a killed member.
pids=()
for version in "${versions[@]}"; do
  story "$version" 2>"$WORK/streams-$version.err" &
  pids+=($!)
done
for at in "${!versions[@]}"; do
  version=${versions[$at]}
  if ! wait "${pids[$at]}"; then
    failures=$((failures + 1))
    echo "the checks of version $version ended with an error"
    tail -n 40 "$WORK/streams-$version.err" "$WORK/streams-$version"/*.log
  fi
done
further once Streams "$TOOLS_VERSION" exactly_once_v2
check 'kafka-streams-application-reset' reset
further protocol-once StreamsProtocol "$TOOLS_VERSION" exactly_once_v2
check "kafka-streams ${share_versions[0]}: the application compiles" build "${share_versions[0]}"
further protocol StreamsProtocol "${share_versions[0]}" at_least_once
finish_part
