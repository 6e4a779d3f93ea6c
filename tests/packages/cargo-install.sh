#!/usr/bin/env bash
# Installs the last commit with the command of docs/guide/install.md. Its cluster must survive a kill.
# Outside the checkout, cargo reads no .cargo/config.toml, so this build lacks the flags and variables of all other builds.
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd)
repository=$(git -C "$here" rev-parse --show-toplevel)
work=$(mktemp -d /var/tmp/klamm-install.XXXXXX)
trap 'rm -rf "$work"' EXIT
cd "$work"
unset CARGO_TARGET_DIR RUSTFLAGS MAKEFILES "${!AWS_LC_@}"
cargo install --locked --git "file://$repository" klamm --root installed --target-dir target
[ "$(ls installed/bin)" = klamm ]
python3 "$here/survives_kill.py" "$work/installed/bin/klamm"
