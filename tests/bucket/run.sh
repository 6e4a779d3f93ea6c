#!/usr/bin/env bash
# run.sh [RUN..]                   `klamm bucket check`, then `klamm verify --chaos wipe-all`, against SeaweedFS on this machine. The runs:
#                                    short      one wipe, with two points a second. This is the default
#                                    copied     8 wipes, with a point every 10 s
#                                    tiered     8 wipes of a topic whose old records are only in the bucket
#                                    secured    4 wipes of a compacted topic, with TLS, SCRAM and ACLs
#                                    directory  2 wipes of a single node, with a directory as its bucket
# run.sh bench [--small] [PART..]  measures. The parts, by default all: points, produce, dead, read, replica, restore, memory, idle, slow.
#                                  Needs 25 GB of disk. --small shows that it runs, and gives no valid figures
# KLAMM_BIN names the binary. Without it, a debug binary is built. A failed run keeps its files. `memory` compares with KLAMM_OLD_BIN.
# Needs curl, Python and SeaweedFS: `micromamba create -p ~/.cache/klamm-compat/seaweedfs -c conda-forge seaweedfs=4.18`.
# STORE=minio or STORE=azurite takes another server for the runs. `install_other_stores` in .ci/install.sh installs them.
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd)
root=$(cd "$here/../.." && pwd)
# shellcheck source=/dev/null
. "$root/tests/compat/cluster.sh"
# shellcheck source=tests/bucket/seaweedfs.sh
. "$here/seaweedfs.sh"
scheme=s3 refusal=SignatureDoesNotMatch store_settings=()
# shellcheck source=/dev/null
[ -z "${STORE:-}" ] || . "$here/$STORE.sh"

mode=wipes words='short|copied|tiered|secured|directory'
if [ "${1:-}" = bench ]; then mode=$1 words='--small|points|produce|dead|read|replica|restore|memory|idle|slow' && shift; fi
for word in "$@"; do [[ $word =~ ^($words)$ ]] || { sed -n '2,/^# STORE/p' "$0" && exit 2; }; done
tools=${COMPAT_HOME:-$HOME/.cache/klamm-compat}
PATH=$tools/seaweedfs/bin:$tools/minio/bin:$tools/azurite/node_modules/.bin:$PATH
[ -n "${STORE:-}" ] || command -v weed >/dev/null || { grep '^# Needs' "$0" && exit 2; }
if [ -z "${KLAMM_BIN:-}" ]; then
  cargo build --quiet --manifest-path "$root/Cargo.toml" --config "$root/.cargo/tests.toml" --profile test --bin klamm
  KLAMM_BIN=${CARGO_TARGET_DIR:-$root/target}/debug/klamm
fi
# No setting or proxy of the caller may lead a node away from this machine.
unset "${!KAFKA_@}" "${!KLAMM_BUCKET_@}" "${!AWS_@}" {http,https,all}_proxy {HTTP,HTTPS,ALL}_PROXY

work=$(mktemp -d -t klamm-bucket.XXXXXX)
finish() {
  local status=$?
  stop_store
  if [ "$status" -eq 0 ]; then rm -rf "$work"; else echo "the logs are in $work" >&2; fi
}
trap finish EXIT
start_store "$work/store"
export KLAMM_BIN KLAMM_BUCKET_ACCESS_KEY=$access_key KLAMM_BUCKET_SECRET_KEY=$secret_key

if [ "$mode" = bench ]; then
  python3 -B "$here/bench/main.py" "$work" "${store_ports[0]}" "$(free_ports 9)" "$@"
  exit
fi

s3=(--override "klamm.bucket.url=$scheme://klamm/test" --override "klamm.bucket.endpoint=$endpoint" "${store_settings[@]}")
often=(--override klamm.bucket.point.interval.ms=500)

wipe() { # wipe NAME COUNT OPTION..
  "$KLAMM_BIN" verify --chaos wipe-all --out "$work/$1" --faults "$2" "${@:3}" && "$KLAMM_BIN" verify --check "$work/$1" >/dev/null && return
  tail -n 40 "$work/$1"/cluster/node*.log
  return 1
}

run_check() {
  "$KLAMM_BIN" bucket check "${s3[@]}" &&
    ! KLAMM_BUCKET_SECRET_KEY=wrongkey "$KLAMM_BIN" bucket check "${s3[@]}" >"$work/refusal" 2>&1 &&
    grep -m 1 "$refusal" "$work/refusal"
}
run_short() {
  wipe short 1 "${s3[@]}" "${often[@]}" --every 3s --rate 200 --partitions 6 --topic-config segment.ms=1000 \
    --override offsets.topic.num.partitions=3 --override transaction.state.log.num.partitions=3
}
run_copied() { wipe copied 8 "${s3[@]}"; }
run_tiered() {
  wipe tiered 8 "${s3[@]}" "${often[@]}" --topic-config remote.storage.enable=true --topic-config local.retention.ms=1000 \
    --override log.retention.check.interval.ms=500
}
run_secured() {
  wipe secured 4 "${s3[@]}" "${often[@]}" --secure --topic-config cleanup.policy=compact --topic-config min.cleanable.dirty.ratio=0.01 \
    --override log.cleaner.backoff.ms=500
}
run_directory() { wipe directory 2 "${often[@]}" --nodes 1; }

passed=0 failed=0
for name in check "${@:-short}"; do
  start=$SECONDS
  if "run_$name"; then
    passed=$((passed + 1)) && echo "ok bucket: $name ($((SECONDS - start)) s)"
  else
    failed=$((failed + 1)) && echo "FAIL bucket: $name"
  fi
done
echo "$passed passed, $failed failed"
[ "$failed" -eq 0 ]
