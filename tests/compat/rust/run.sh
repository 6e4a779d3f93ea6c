#!/usr/bin/env bash
# rskafka, in the version of Cargo.lock. Needs BOOTSTRAP, kcat, and LOG_DIRS to check how batches are compressed.
# With the argument `secured`, it runs the cases of security/cases.py. With `prepare`, it only builds the programs.
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd)
command -v cargo >/dev/null || { echo "FAIL cargo isn't installed" && exit 1; }
# A target folder of its own, because the workspace builds the same libraries with other features.
target=${CARGO_TARGET_DIR:-${COMPAT_HOME:-$HOME/.cache/klamm-compat}}/compat-rust
CARGO_TARGET_DIR=$target CARGO_INCREMENTAL=0 cargo build -q --locked --manifest-path "$here/Cargo.toml" >&2
[ "${1:-}" != prepare ] || exit 0
[ "${1:-}" != secured ] || exec timeout 200 "$target/debug/secured"
# shellcheck disable=SC2086
exec timeout 400 "$target/debug/compat-rust" "$BOOTSTRAP" ${LOG_DIRS:-}
