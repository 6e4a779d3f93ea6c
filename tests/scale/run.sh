#!/usr/bin/env bash
# run.sh [OPTION..] [PARTITIONS..]  measures three nodes with so many partitions of three replicas, by default 1000 10000 100000.
#                                   `--help` lists the options. The data is in TMPDIR, with a directory and up to 20 kB for each replica.
# run.sh growth [OPTION..] [CASE..] compares the cost of operations at a usual size and at ten times that size.
# run.sh tuning [OPTION..] [CASE..] compares Klamm with Apache Kafka under the client settings that tuning guides recommend.
# run.sh erase [OPTION..]           compares an erasure of 10,000 keys in 10 GB with a consumer that reads them.
# run.sh lint                       checks the scripts.
# KLAMM_BIN names the binary. Without it, a debug binary is built, which gives no valid figures. A failed run keeps its logs.
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd)
root=$(cd "$here/../.." && pwd)
# shellcheck source=/dev/null
. "$root/tests/compat/cluster.sh"

if [ "${1:-}" = lint ]; then
  bash "$root/tests/overload/run.sh" prepare
  tools=${COMPAT_HOME:-$HOME/.cache/klamm-compat}/overload
  cd "$here"
  shellcheck run.sh
  "$tools/bin/ruff" check --no-cache
  "$tools/bin/ruff" format --no-cache --diff
  mypy=("$tools/bin/mypy" --strict --cache-dir "$tools/mypy-cache-scale")
  "${mypy[@]}" bench
  MYPYPATH=../overload exec "${mypy[@]}" --explicit-package-bases growth erase.py tuning.py
fi

if [ -z "${KLAMM_BIN:-}" ]; then
  cargo build --quiet --manifest-path "$root/Cargo.toml" --config "$root/.cargo/tests.toml" --profile test --bin klamm
  KLAMM_BIN=${CARGO_TARGET_DIR:-$root/target}/debug/klamm
fi
export KLAMM_BIN
# No setting or proxy of the caller may lead a node away from this machine.
unset "${!KAFKA_@}" "${!KLAMM_BUCKET_@}" {http,https,all}_proxy {HTTP,HTTPS,ALL}_PROXY
if [[ ${1:-} == growth || ${1:-} == tuning || ${1:-} == erase ]]; then
  unset KLAMM_PROFILE KLAMM_COMMAND_CONFIG
  # A disk adds noise, and can take minutes to delete thousands of files. `tuning` needs one: reads from tmpfs take a slower path.
  if [[ $1 == growth && -z ${TMPDIR:-} ]] && [ "$(df --output=avail --block-size=1G /dev/shm | tail -n 1)" -ge 6 ]; then export TMPDIR=/dev/shm; fi
  ulimit -n "$(ulimit -Hn)"
  PYTHONPATH=$here:$root/tests/overload exec python3 -B -u -m "$1" --ports "$(free_ports 7)" "${@:2}"
fi
exec python3 -B "$here/bench/main.py" --ports "$(free_ports 9)" "$@"
