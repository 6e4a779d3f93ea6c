# Sourced by run.sh. Starts three nodes of the binary $KLAMM_BIN on free loopback ports, with files in $WORK and a server.properties
# as for Apache Kafka. With MORE_DIRS, each node has two log directories. Sets BOOTSTRAP, and METRICS to the addresses of the nodes'
# metrics pages.

node_pids=()

# free_ports COUNT. A port stays unbound until its node has started, so all callers on the machine take turns in one sequence of ports.
# They are below the ephemeral range, and below the range of `klamm dev`, the Rust tests and chaos/kafka.sh, which begins at 15000.
free_ports() {
  python3 - "$1" <<'P'
import fcntl, os, socket, sys
FIRST, COUNT = 10000, 5000
ports, want = [], int(sys.argv[1])
last = os.open(f"/tmp/klamm-compat-port-{os.getuid()}", os.O_RDWR | os.O_CREAT | os.O_NOFOLLOW, 0o600)
fcntl.flock(last, fcntl.LOCK_EX)
start = int(os.read(last, 5) or FIRST) - FIRST + 1
for place in range(start, start + COUNT):
    port = FIRST + place % COUNT
    with socket.socket() as probe:
        try:
            probe.bind(("127.0.0.1", port))
        except OSError:
            continue
    ports.append(port)
    if len(ports) == want:
        os.pwrite(last, b"%d" % port, 0)
        print(*ports)
        sys.exit()
sys.exit(f"fewer than {want} ports are free")
P
}

write_properties() { # write_properties ID CLIENT_PORT CONTROLLER_PORT VOTERS
  mkdir -p "$WORK/$1"
  cat >"$WORK/$1/server.properties" <<X
process.roles=broker,controller
node.id=$1
controller.quorum.voters=$4
listeners=PLAINTEXT://127.0.0.1:$2,CONTROLLER://127.0.0.1:$3
advertised.listeners=PLAINTEXT://127.0.0.1:$2
controller.listener.names=CONTROLLER
inter.broker.listener.name=PLAINTEXT
log.dirs=$WORK/$1/data${MORE_DIRS:+,$WORK/$1/more}
broker.rack=rack$1
replica.selector.class=org.apache.kafka.common.replica.RackAwareReplicaSelector
num.partitions=3
default.replication.factor=3
min.insync.replicas=2
offsets.topic.replication.factor=3
offsets.topic.num.partitions=6
transaction.state.log.replication.factor=3
transaction.state.log.num.partitions=6
transaction.state.log.min.isr=2
share.coordinator.state.topic.replication.factor=3
share.coordinator.state.topic.num.partitions=3
share.coordinator.state.topic.min.isr=2
group.initial.rebalance.delay.ms=0
group.streams.min.heartbeat.interval.ms=200
group.streams.min.session.timeout.ms=6000
log.cleaner.backoff.ms=500
# The check for expired offsets deletes empty groups. It must not run between two tools that list groups.
offsets.retention.check.interval.ms=86400000
X
}

start_cluster() {
  local ports voters n
  read -ra ports < <(free_ports 9)
  voters=1@127.0.0.1:${ports[3]},2@127.0.0.1:${ports[4]},3@127.0.0.1:${ports[5]}
  BOOTSTRAP=127.0.0.1:${ports[0]},127.0.0.1:${ports[1]},127.0.0.1:${ports[2]}
  for n in 1 2 3; do
    write_properties "$n" "${ports[$((n - 1))]}" "${ports[$((n + 2))]}" "$voters"
    echo "klamm.http.listener=127.0.0.1:${ports[$((n + 5))]}" >>"$WORK/$n/server.properties"
    METRICS+=${METRICS:+,}http://127.0.0.1:${ports[$((n + 5))]}/metrics
    "$KLAMM_BIN" server "$WORK/$n/server.properties" >"$WORK/$n/node.log" 2>&1 </dev/null &
    node_pids+=($!)
  done
  await_brokers -b "$BOOTSTRAP"
}

await_brokers() { # await_brokers KCAT_OPTION.. ; waits for START_SECONDS, by default 60
  local end=$((SECONDS + ${START_SECONDS:-60})) pid
  while [ $SECONDS -lt $end ]; do
    [ "$(kcat "$@" -m 2 -L 2>/dev/null | grep -c '^  broker ')" = 3 ] && return
    # A node ends if another program has taken its port in the meantime.
    for pid in "${node_pids[@]}"; do kill -0 "$pid" 2>/dev/null || break 2; done
    sleep 0.2
  done
  echo "not all three brokers started in time, or one of them has ended" >&2
  cluster_logs >&2
  return 1
}

cluster_logs() {
  for n in 1 2 3; do
    echo "--- node $n"
    tail -n 40 "$WORK/$n/node.log" || true
  done
}

stop_cluster() { # controlled shutdown of all nodes; kills those that still run after 30 s
  local pid
  for pid in "${node_pids[@]}"; do kill "$pid" 2>/dev/null || true; done
  for _ in $(seq 150); do
    kill -0 "${node_pids[@]}" 2>/dev/null || break
    sleep 0.2
  done
  for pid in "${node_pids[@]}"; do kill -9 "$pid" 2>/dev/null || true; done
  wait 2>/dev/null || true
  node_pids=()
}
