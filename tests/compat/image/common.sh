# Sourced by the checks of the image. They need a running Docker engine, and test the image IMAGE. The default is the one that
# `docker compose build` and tests/compat/compose.sh build.
here=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
source "$here/../check.sh"
export IMAGE=${IMAGE:-klamm:local}
cases=0

# run_case NAME COMMAND..: like `check`, and counts the case.
run_case() {
  cases=$((cases + 1))
  check "image: $1" "${@:2}"
}

result() {
  echo "$((cases - failures)) passed, $failures failed"
  finish_part
}

# eventually COMMAND..: repeats the command until it succeeds, for at most a minute.
eventually() {
  local deadline=$((SECONDS + 60))
  until "$@"; do
    [ "$SECONDS" -lt "$deadline" ] || return
    sleep 0.2
  done
}

has_logged() { docker logs "$1" 2>&1 | grep -F -- "$2" >/dev/null; }

# serving CONTAINER: waits for the log line that Testcontainers waits for.
serving() {
  eventually has_logged "$1" 'Transitioning from RECOVERY to RUNNING' && return
  docker logs --tail 20 "$1"
  return 1
}

# round_trip CONTAINER ADDRESS: creates a topic, writes a record and reads it in a group, with the tools at Kafka's paths.
round_trip() {
  timeout 90 docker exec "$1" sh -ec "cd /opt/kafka/bin
    ./kafka-topics.sh --bootstrap-server $2 --create --topic orders
    echo hello | ./kafka-console-producer.sh --bootstrap-server $2 --topic orders
    ./kafka-console-consumer.sh --bootstrap-server $2 --topic orders --group readers --from-beginning --max-messages 1 | grep -x hello"
}
