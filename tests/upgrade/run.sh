#!/usr/bin/env bash
# Runs nodes of the last release and of KLAMM_BIN in one cluster. First the steps of docs/guide/upgrade.md, then random swaps under load.
set -euo pipefail
cd "$(dirname "$0")/../.."
: "${KLAMM_BIN:?must be the absolute path of the binary under test}"
KLAMM_LAST_RELEASE=${KLAMM_LAST_RELEASE:-$(bash tests/upgrade/build-release.sh 0.5)}
export KLAMM_LAST_RELEASE

cargo xtask test cluster releases::upgrade:: -- --ignored

# After a failure, the history and the nodes' logs stay in this folder.
out=$(mktemp -d)
swap() { "$KLAMM_BIN" verify --chaos swap --other-binary "$KLAMM_LAST_RELEASE" --rate 500 "$@"; }
# With more swaps than nodes, some go down.
swap --faults 8 --every 1s --seed 1 --out "$out/swaps"

if swap --duration 1s --every 1h --out "$out/none" >"$out/none.log" 2>&1 || ! grep -q 'before a node changed its binary' "$out/none.log"; then
  cat "$out/none.log"
  echo "A run without a swap must fail, and say why." >&2
  exit 1
fi
rm -rf "$out"
echo "3 passed, 0 failed"
