#!/usr/bin/env bash
# prepare.sh PART..   downloads and builds the clients of these parts. With QUICK, only the newest ones, and none for Node and Rust.
# Each step has a lock, and does nothing if its result is there.
set -uo pipefail
here=$(cd "$(dirname "$0")" && pwd)
. "$here/java/jars.sh"
result=0
declare -A tried

step() { # step COMMAND..
  [ -z "${tried[$*]:-}" ] || return 0
  tried[$*]=1
  "$@" >/dev/null || { echo "couldn't prepare: $*" >&2 && result=1; }
}
clients() { bash "$here/$1" prepare; } # clients SCRIPT
tools() { jars tools "$TOOLS_VERSION" tools; }
apache_kafka() { with_maven bash "$here/../chaos/kafka.sh" "$COMPAT_HOME" java; }

for part in "$@"; do
  case $part in
    dead-machine) step clients python/run.sh ;;
    order) step jars clients "$CLIENTS_VERSION" && step clients python/run.sh && step clients go/run.sh ;;
    erase) step jars clients "$CLIENTS_VERSION" && step clients go/run.sh ;;
    old) step clients kcat-old.sh ;;
    python | go | node | rust) step clients "$part/run.sh" ;;
    java) for version in "$CLIENTS_VERSION" "${share_versions[@]}" "${old_versions[@]}"; do step jars clients "$version"; done ;;
    log-dirs | overtaking) step jars clients "$CLIENTS_VERSION" ;;
    streams) for version in "$TOOLS_VERSION" "${old_versions[@]}"; do step jars streams "$version" streams; done ;;&
    streams) step jars streams "${share_versions[0]}" streams ;;&
    side-by-side) [ -n "${QUICK:-}" ] || step jars streams "$TOOLS_VERSION" streams ;;&
    connect) step jars connect "$TOOLS_VERSION" connect ;;&
    security)
      step jars clients "$CLIENTS_VERSION"
      [ -n "${QUICK:-}" ] || { step clients node/run.sh && step clients rust/run.sh && step apache_kafka; }
      ;;&
    security | dev) step clients python/run.sh && step clients go/run.sh ;;&
    tools | side-by-side | controllers | streams | connect | dump | security | dev) step tools ;;
  esac
done
exit $result
