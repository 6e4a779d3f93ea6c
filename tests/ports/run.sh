#!/usr/bin/env bash
# run.sh [CASE..]: runs the static ARM64 binary KLAMM_ARM64_BIN under qemu, beside the x86-64 binary KLAMM_BIN.
# Each case runs with pages of 4 KiB and of 64 KiB. It needs Linux 6.7.
set -euo pipefail
x86=$(realpath "${KLAMM_BIN:?}") arm=$(realpath "${KLAMM_ARM64_BIN:?}")

# Klamm starts its own binary, so the kernel must hand ARM64 programs to qemu. In a user namespace, that holds only for this script.
[ -n "${KLAMM_PORTS_INSIDE:-}" ] || KLAMM_PORTS_INSIDE=1 exec unshare --user --map-root-user --mount bash "$0" "$@"
mount -t binfmt_misc none /proc/sys/fs/binfmt_misc
printf '%s\n' ":arm64:M:18:\xb7\x00::$(command -v qemu-aarch64):" >/proc/sys/fs/binfmt_misc/register
# A common core of ARM servers.
export QEMU_CPU=neoverse-n1 QEMU_PAGESIZE KLAMM_PROFILE=

# visit BINARY COUNT: starts a node with TLS and SCRAM on a directory that has COUNT records, adds 100, and reads all.
visit() {
  local key value options=(--timeout 120s) total=$(($2 + 100))
  coproc "$1" dev --data data --nodes 1 --secure --free-ports --quiet --stop-with-stdin
  local pid=$!
  until [ "${key:-}" = command.config ]; do
    IFS='=' read -r -t 300 key value <&"${COPROC[0]}"
    case $key in
      bootstrap.servers) options+=(--bootstrap-server "$value") ;;
      command.config) options+=(--command-config "$value") ;;
    esac
  done
  [ "$2" -gt 0 ] || "$1" topic create numbers --partitions 1 "${options[@]}"
  seq $(($2 + 1)) $total | "$1" produce numbers "${options[@]}"
  timeout 300 "$1" consume numbers --from-beginning -n $total "${options[@]}" | diff - <(seq $total)
  kill $pid
  wait $pid
}

# Each architecture opens the other's data. There is one node, so no replica can replace what it fails to read.
case_data() {
  visit "$arm" 0
  visit "$x86" 100
  visit "$arm" 200
}

# Three nodes restart under load. Node 1 begins on ARM64, and changes its architecture at each restart. The others stay on x86-64,
# because three emulated debug nodes are too slow for the quorum's timeouts on two cores.
case_mixed() {
  printf '#!/bin/bash\n[[ $* != *node1.properties* ]] || exec %q "$@"\nexec %q "$@"\n' "$arm" "$x86" >other
  chmod +x other
  "$x86" verify --chaos swap --other-binary "$PWD/other" --faults 6 --rate 50 --partitions 3 --every 2s --whole-within 300s --seed 1 \
    --override broker.session.timeout.ms=20000 --override klamm.slow.round.trip.ms=10000 --out verify
}

[ $# -gt 0 ] || set -- data mixed
passed=0 failed=0
for name; do
  for QEMU_PAGESIZE in 4096 65536; do
    folder=$(mktemp -d) start=$SECONDS
    # A condition around the subshell would disable errexit inside it.
    set +e
    (set -e; cd "$folder"; "case_$name")
    status=$?
    set -e
    if [ $status -eq 0 ]; then
      echo "ok $name, pages of $QEMU_PAGESIZE bytes ($((SECONDS - start)) s)"
      passed=$((passed + 1))
      rm -rf "$folder"
    else
      echo "FAIL $name, pages of $QEMU_PAGESIZE bytes: the logs are in $folder"
      failed=$((failed + 1))
    fi
  done
done
echo "$passed passed, $failed failed"
[ $failed -eq 0 ]
