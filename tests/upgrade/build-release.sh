#!/usr/bin/env bash
# build-release.sh RELEASE: builds the binary of the last release from the history of this clone, and prints its path. A later call
# finds it in the target folder. The crates of Klamm are not optimised in it, so it is for tests only.
set -euo pipefail
case ${1:-} in
  0.5) commit=de4b2a6f1966a3c40d89c4969f3ebe3fe4f5be3a ;;
  *) echo "usage: $0 0.5" >&2 && exit 2 ;;
esac

cd "$(dirname "$0")/../.."
target=$(realpath -m "${CARGO_TARGET_DIR:-target}")
binary=$target/releases/$commit/klamm
if [ -x "$binary" ]; then
  echo "$binary"
  exit
fi

has_commit() { git cat-file -e "$commit^{commit}" 2>/dev/null; }
if ! has_commit && [ "$(git rev-parse --is-shallow-repository)" = true ]; then
  git fetch --quiet --unshallow >&2 || true
fi
if ! has_commit; then
  echo "This clone lacks commit $commit, release $1. Use a clone with the whole history." >&2
  exit 1
fi

mkdir -p "$(dirname "$binary")"
# The folder is outside the clone. Inside, cargo would add the clone's flags to those of the release, and compile all libraries again.
work=$(mktemp -d -p /var/tmp)
trap 'rm -rf "$work"' EXIT
# With the dates of the commit, cargo would take the copied crates of this clone for fresh.
git archive "$commit" | tar -xm -C "$work"

# The build uses a copy of the compiled libraries, so it can't replace a file of the current build.
mkdir -p "$work/target/debug"
[ ! -d "$target/debug/build" ] || cp -a --reflink=auto "$target/debug/build" "$work/target/debug"

# With today's dev profile, the copied libraries fit.
sed -n '/^\[profile\.dev\]/,/^\[profile\.release\]/p' Cargo.toml >"$work/profile.toml"
export MAKEFILES=$PWD/.cargo/librdkafka.mk
cd "$work"
unoptimised=()
for manifest in crates/klamm/Cargo.toml crates/*/*/Cargo.toml; do
  unoptimised+=(--config "profile.dev.package.$(basename "$(dirname "$manifest")").opt-level=0")
done
# With --workspace and one small test, the libraries have the same features as in a build of all tests.
cargo build --locked --workspace --bin klamm --test golden --config profile.toml "${unoptimised[@]}" --target-dir target >&2
cp target/debug/klamm "$binary.part"
mv "$binary.part" "$binary"
echo "$binary"
