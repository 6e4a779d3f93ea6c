#!/usr/bin/env bash
# Builds the binary of the last release from the history of this clone, and prints its path. A later call finds it in the target folder.
# The crates of Klamm are not optimised in it, so it is for tests only.
set -euo pipefail
commit=718497d59676d5d846cbe3243d74c1769da7428b # Release 0.1.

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
  echo "This clone lacks commit $commit, the last release. Use a clone with the whole history." >&2
  exit 1
fi

mkdir -p "$(dirname "$binary")"
# The folder is outside the clone. Inside, cargo would add the clone's flags to those of the release, and compile all libraries again.
work=$(mktemp -d -p /var/tmp)
trap 'rm -rf "$work"' EXIT
git archive "$commit" | tar -x -C "$work"

# The build uses a copy of the compiled libraries, so it can't replace a file of the current build.
mkdir -p "$work/target/release"
for folder in build deps .fingerprint; do
  [ ! -d "$target/release/$folder" ] || cp -a --reflink=auto "$target/release/$folder" "$work/target/release"
done

cd "$work"
for manifest in crates/klamm/Cargo.toml crates/*/*/Cargo.toml; do
  printf '[profile.release.package.%s]\nopt-level = 0\ncodegen-units = 16\n' "$(basename "$(dirname "$manifest")")"
done >unoptimised.toml
# With --workspace and one small test, the libraries have the same features as in a build of all tests.
cargo build --release --locked --workspace --bin klamm --test golden --config unoptimised.toml --target-dir target >&2
cp target/release/klamm "$binary.part"
mv "$binary.part" "$binary"
echo "$binary"
