#!/usr/bin/env bash
# testcontainers.sh [java|go|node|python]..: the official Kafka modules of Testcontainers start the image. A client then writes a
# record and reads it in a group. Needs a JDK with Maven, Go, Node 26, and Python.
set -uo pipefail
source "$(dirname "$0")/common.sh"
home=${COMPAT_HOME:-$HOME/.cache/klamm-compat}/testcontainers
# Ryuk's image would have to be pulled. The programs remove their containers themselves.
export TESTCONTAINERS_RYUK_DISABLED=true TESTCONTAINERS_CHECKS_DISABLE=true
# The engine runs on this machine. Inside a container, the modules would look for a gateway instead, and pull an image for that.
export TESTCONTAINERS_HOST_OVERRIDE=localhost TESTCONTAINERS_CONNECTION_MODE=docker_host
# The modules of Node and Python read the tag as a version of Confluent's image.
docker tag "$IMAGE" "klamm-testcontainers-$$:8.0.0" || exit
IMAGE=klamm-testcontainers-$$:8.0.0
trap 'docker rmi "$IMAGE" >/dev/null' EXIT

with_java() {
  mvn -B -q -f "$here/java/pom.xml" dependency:copy-dependencies "-DoutputDirectory=$home/java" &&
    timeout 300 java -XX:TieredStopAtLevel=1 -cp "$home/java/*" "$here/java/RoundTrip.java"
}

with_go() { go build -C "$here/go" -buildvcs=false -o "$home/go/round-trip" . && timeout 300 "$home/go/round-trip"; }

with_node() {
  mkdir -p "$home/node" && cp "$here"/node/* "$home/node" && cd "$home/node" &&
    npm install --ignore-scripts --no-audit --no-fund && timeout 300 node round-trip.mjs
}

with_python() {
  { [ -d "$home/python" ] || python3 -m venv "$home/python"; } &&
    "$home/python/bin/python" -m pip install -q -r "$here/python/requirements.txt" &&
    timeout 300 "$home/python/bin/python" "$here/python/round_trip.py"
}

[ $# -gt 0 ] || set -- java go node python
for language in "$@"; do run_case "Testcontainers for $language" "with_$language"; done
result
