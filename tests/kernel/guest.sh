#!/bin/busybox sh
# shellcheck shell=dash disable=SC2015 # `fail` is for any step of a chain.
# The first process of the guest that run.sh starts. The kernel's command line sets `scenario` to one of the last five functions.
#
# In each scenario, the ledger writes the numbers from 0 on to one partition, so each record must be at the offset that it names.
/bin/busybox --install -s /bin
export HOME=/tmp KLAMM_BOOTSTRAP=127.0.0.1:9092
cgroup=/cgroup/node
MIB=1048576

note() { echo "note: $*"; }

fail() {
  dmesg | grep 'Killed process'
  tail -n 8 node.log load.log ledger.log 2>/dev/null
  echo "wrong: $*"
  poweroff -nf
}

# wait_until WHAT COMMAND..
wait_until() {
  local what="$1" end=$(($(date +%s) + 90))
  shift
  until "$@"; do
    [ "$(date +%s)" -lt $end ] || fail "waited 90 s until $what"
    sleep 1
  done
}

# set_disk TARGET [ARGUMENT..]: puts this target of the device mapper between the file system and the disk.
set_disk() {
  local target="$1"
  shift
  dmsetup load disk --table "0 $(blockdev --getsz /dev/vda) $target /dev/vda 0 $*" &&
    dmsetup resume --noudevsync --nolockfs disk || fail "the device mapper refuses $target"
}

set_up() {
  cd /tmp && mount -t proc proc /proc && mount -t sysfs sys /sys && mount -t devtmpfs dev /dev && mount -t cgroup2 none /cgroup &&
    insmod /virtio_blk.ko && insmod /dm-mod.ko && insmod /dm-flakey.ko && ip link set lo up && dmesg -n 1 && ulimit -n 8192 || fail 'no system'
  wait_until 'the disk appears' test -b /dev/vda
  dmsetup create disk --notable --noudevsync && set_disk linear && mount -t ext4 /dev/dm-0 /disk || fail 'no file system'
  # The limit for all sockets of a machine with 32 GB.
  echo 380000 510000 760000 >/proc/sys/net/ipv4/tcp_mem
  # Filling larger send buffers would take the producers most of the emulated CPU.
  echo 4096 16384 131072 >/proc/sys/net/ipv4/tcp_wmem
  echo +memory +cpu +io >/cgroup/cgroup.subtree_control && mkdir $cgroup && echo 512M >$cgroup/memory.max || fail 'no cgroup'
  printf '%s\n' process.roles=broker,controller node.id=1 log.dirs=/disk/data klamm.http.listener=127.0.0.1:9644 \
    controller.listener.names=CONTROLLER controller.quorum.voters=1@127.0.0.1:9093 \
    listeners=PLAINTEXT://127.0.0.1:9092,CONTROLLER://127.0.0.1:9093 >properties
}

start_node() {
  sh -c "echo \$\$ >$cgroup/cgroup.procs && exec klamm server properties" >node.log 2>&1 &
  node=$!
  wait_until 'the node serves clients' is_serving
}

is_serving() { check_node && grep -qs 'serving clients' node.log; }
has_node_ended() { ! kill -0 "$node" 2>/dev/null; }

check_node() {
  grep -qx 'oom_kill 0' $cgroup/memory.events || fail 'the kernel has killed the node for lack of memory'
  ! has_node_ended || fail 'the node has ended'
}

metric() { wget -qO - 'http://127.0.0.1:9644/metrics?partitions=none' | awk -v name="$1" '$1 == name { print $2 }'; }
has_limit() { check_node && [ "$(metric klamm_memory_limit_bytes)" = $(($1 * MIB)) ]; }
charged_mib() { awk -v name="$1" '$1 == name { print int($2 / 1048576) }' $cgroup/memory.stat; }

# start_ledger OUTPUT: prints a line for each acknowledged record.
start_ledger() {
  klamm topic create ledger --partitions 1 >/dev/null || fail 'no topic'
  for number in $(seq 0 9999); do echo "$number" && sleep 0.05; done |
    klamm produce ledger --verbose --timeout 120s 2>ledger.log | tee acknowledgements >"$1" &
  wait_for_ledger 20
}

acknowledgements() { grep -cs offset acknowledgements || true; }
has_acknowledged() { check_node && [ "$(acknowledgements)" -ge "$1" ] 2>/dev/null; }
wait_for_ledger() { wait_until "$1 more records are acknowledged" has_acknowledged $(($(acknowledgements) + $1)); }

# check_ledger COUNT: so many records were acknowledged.
check_ledger() {
  [ "$1" -gt 0 ] || fail 'no record was acknowledged'
  timeout 60 klamm consume ledger --from-beginning --exit-at-end --timeout 60s --format '%o %v' >records || fail "the ledger can't be read"
  awk '$1 != NR - 1 || $2 != $1 { exit 1 }' records || fail 'a record is missing, doubled or out of order'
  [ "$(wc -l <records)" -ge "$1" ] || fail "$1 records were acknowledged, and $(wc -l <records) are left"
  note "all $1 acknowledged records are at their offsets"
}

# start_load CONNECTIONS [OPTION OF THE TOPIC..]: producers that send faster than the node can append.
start_load() {
  klamm topic create load --timeout 60s --partitions "$@" >/dev/null || fail 'no topic for the load'
  wait_until 'the node leads the topic' grep -q 'became leader.*load-' node.log
  klamm bench produce --prepared --topic load --connections "$1" --size 30000 --duration 10m --timeout 10m >load.log 2>&1 &
  load=$!
}

has_connections() { check_node && [ "$(metric klamm_network_connections)" -ge "$1" ] 2>/dev/null; }

# watch_sockets SECONDS: sets `peak_mib` to the most memory that the node's sockets have taken.
watch_sockets() {
  peak_mib=0
  for _ in $(seq "$1"); do
    sleep 1
    check_node
    peak_mib=$(printf '%s\n' "$peak_mib" "$(charged_mib sock)" | sort -n | tail -n 1)
  done
  note "with a limit of $(($(cat $cgroup/memory.max) / MIB)) MiB, sockets took up to $peak_mib MiB. The heap has $(charged_mib anon) MiB"
}

# resize MIB: the node must notice the new limit.
resize() {
  echo "${1}M" >$cgroup/memory.max
  wait_until "the node has a limit of $1 MiB" has_limit "$1"
}

has_full_sockets() { check_node && [ "$(charged_mib sock)" -ge 16 ]; }

# 250 busy producers, while the limit is lowered and raised.
memory() {
  start_node
  start_ledger /dev/null
  start_load 250
  wait_until 'the load fills the sockets' has_full_sockets
  watch_sockets 15
  [ "$peak_mib" -le 112 ] || fail 'the sockets exceed their share'
  # Later the producers may give up, because an emulated node can leave them waiting for over a minute.
  kill -0 "$load" || fail 'the load has ended'
  resize 256
  watch_sockets 10
  [ "$(metric klamm_memory_produce_requests_limit_bytes)" -le $((16 * MIB)) ] || fail "a share hasn't shrunk"
  resize 1024
  watch_sockets 3
  [ "$(metric klamm_memory_produce_requests_limit_bytes)" -gt $((32 * MIB)) ] || fail "a share hasn't grown"
  kill -KILL "$load"
  wait_for_ledger 20
  check_ledger "$(acknowledgements)"
}

has_full_backlog() { check_node && [ "$(metric klamm_log_unwritten_bytes)" -ge $(($(metric klamm_log_unwritten_limit_bytes) * 3 / 4)) ]; }

# A disk of 1 MiB/s, in a cgroup most of which a file in memory has taken. Producers must wait in the node, and no thread in the kernel.
slow_disk() {
  local tracing=/sys/kernel/tracing blocked
  sh -c "echo \$\$ >$cgroup/cgroup.procs && exec dd if=/dev/zero of=ballast bs=1M count=320" 2>/dev/null
  start_node
  start_ledger /dev/null
  echo "$(cat /sys/block/dm-0/dev) wbps=$MIB" >$cgroup/io.max || fail 'no limit for the disk'
  mount -t tracefs none $tracing && echo 'pause > 0' >$tracing/events/writeback/balance_dirty_pages/filter &&
    echo 1 >$tracing/events/writeback/balance_dirty_pages/enable || fail 'no tracing'
  # Without syncs, only the node's limit of unwritten bytes slows these producers.
  start_load 8 --config flush.messages=9223372036854775807
  wait_until 'the unwritten bytes reach their limit' has_full_backlog
  watch_sockets 10
  kill -0 "$load" || fail 'the load has ended'
  blocked=$(grep -c balance_dirty_pages $tracing/trace)
  note "the node allows $(($(metric klamm_log_unwritten_limit_bytes) / MIB)) MiB of unwritten records"
  [ "$blocked" -eq 0 ] || fail "the kernel has blocked a writing thread $blocked times"
  [ "$(metric klamm_log_manager_stalled_log_directories)" = 0 ] || fail 'the slow disk counts as stalled'
  wait_for_ledger 20
  kill -KILL "$load"
  echo "$(cat /sys/block/dm-0/dev) wbps=max" >$cgroup/io.max
  check_ledger "$(acknowledgements)"
}

# The disk fails all writes. The node must end instead of acknowledging records that only the page cache has.
failed_sync() {
  local count
  start_node
  start_ledger /dev/null
  set_disk flakey 0 3600 1 error_writes
  wait_until 'the node ends' has_node_ended
  ! wait "$node" || fail 'the node has ended without an error'
  # Otherwise the producer would write a lost record again.
  kill "$(pidof klamm)"
  count=$(acknowledgements)
  umount /disk && set_disk linear && mount -t ext4 /dev/dm-0 /disk || fail "the disk can't be mounted again"
  rm node.log
  start_node
  check_ledger "$count"
}

# The machine stops without a sync, in the middle of writes.
power_cut() {
  start_node
  start_ledger /dev/console
  start_load 8
  wait_until 'the producers have connected' has_connections 8
  wait_for_ledger 100
}

after_power_cut() {
  start_node
  check_ledger "${acknowledged:?}"
  klamm produce ledger next --timeout 60s >/dev/null || fail 'the node takes no records'
}

set_up
"${scenario:?}" || fail "$scenario has failed"
echo 'end of the scenario'
poweroff -nf
