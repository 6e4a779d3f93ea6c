#!/usr/bin/env bash
# The Java producer, consumer and AdminClient of three releases: the current one, the last one before 4.0, and 2.8. The share consumer
# of each release since 4.1. With QUICK, only the current one. Needs BOOTSTRAP, METRICS and WORK.
set -uo pipefail
. "$(dirname "$0")/jars.sh"
result=0
for version in "$CLIENTS_VERSION" "${share_versions[@]}" "${old_versions[@]}"; do
  folder=$(jars clients "$version") || exit
  classes=$WORK/java-$version
  mkdir -p "$classes"
  programs=(Clients)
  [[ $version != 4.* ]] || programs+=(ConsumerProtocol ShareConsumers)
  [[ $version = 2.* ]] || programs+=(Transactions)
  # Only Klamm has metrics pages.
  [[ $version != 4.* || -z $METRICS ]] || programs+=(Telemetry)
  release=of-3.1
  [[ $version != 2.* ]] || release=of-2.8
  sources=("${programs[@]/#/$java_folder/}")
  compile -d "$classes" -cp "$folder/*" "$java_folder/$release/Release.java" "${sources[@]/%/.java}" || exit
  [[ " ${share_versions[*]} " != *" $version "* ]] || programs=(ShareConsumers)
  for program in "${programs[@]}"; do
    timeout 400 java -Xmx256m "${cheap_jvm[@]}" -cp "$classes:$folder/*" "$program" "$BOOTSTRAP" "$METRICS" \
      | sed -uE "s/^(ok|FAIL) /\1 kafka-clients $version: /" || result=1
  done
done
exit $result
