#!/usr/bin/env bash
# run.sh [WORD..]          the stories in Chromium, against nodes of KLAMM_BIN. With words, those whose names have one of them.
# run.sh short             the stories of the landing check
# run.sh kafka [WORD..]    the stories that need no Klamm, against Apache Kafka. Needs a JDK and Maven.
# run.sh lint              types, lints and format of the console's script and of this folder, and the script's size
# run.sh format            formats them
# run.sh demo              three nodes with realistic traffic and a console, until Ctrl-C
# run.sh bench [--small]   measures the console's goals, and prints a table. Give it a release binary.
# run.sh screenshot        makes docs/console.png. Needs the packages fonts-inter and pngquant.
# run.sh prepare           only installs the packages of package-lock.json, in ~/.cache/klamm-compat (COMPAT_HOME)
# Needs Node 26 and chromium on PATH, and nginx and openssl for a few stories. Without KLAMM_BIN, it builds the debug binary.
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd)
root=$(cd "$here/../.." && pwd)
# shellcheck source=/dev/null
source "$here/../compat/lock.sh"
assets=crates/tools/console/assets
script_limit=20000
packages=$COMPAT_HOME/console-$(sha256sum <"$here/package-lock.json" | cut -c1-12)

install_packages() {
  [ ! -f "$packages/installed" ] || return 0
  mkdir -p "$packages" && cp "$here/package.json" "$here/package-lock.json" "$packages" &&
    (cd "$packages" && npm ci --ignore-scripts --no-audit --no-fund && touch installed)
}
locked console install_packages >&2

# Node looks for packages above the program's folder. So the programs run from a copy, and the repository stays clean.
work=$(mktemp -d)
finish() {
  [ ! -d "$work/kafka" ] || bash "$root/tests/chaos/kafka.sh" "$work/kafka" down
  rm -rf "$work"
}
trap finish EXIT
(cd "$root" && cp -r --parents tests/console "$assets" "$work")
ln -s "$packages/node_modules" "$work/node_modules"
PATH=$packages/node_modules/.bin:$PATH

run() {
  if [ -z "${KLAMM_BIN:-}" ]; then
    (cd "$root" && cargo build --quiet --locked --config .cargo/tests.toml --profile test --bin klamm)
    KLAMM_BIN=$(cd "$root" && realpath "${CARGO_TARGET_DIR:-target}/debug/klamm")
  fi
  KLAMM_BIN=$KLAMM_BIN node "$work/tests/console/$1" "${@:2}"
}

biome() { (cd "$root" && command biome "$@" --config-path "$here/biome.config.json" tests/console "$assets"/*.js); }

lint() {
  local status=0 size
  tsc --project "$work/tests/console/tsconfig.json" || status=1
  tsc --project "$work/tests/console/tsconfig.script.json" || status=1
  biome check --error-on-warnings || status=1
  # The server sends neither imports nor comments.
  size=$(grep -hvE '^import |^ *(//|\* |(/\*\*|\*|\*/|/\*\*.*\*/)$)' "$root/$assets"/*.js | wc -c)
  echo "the console's script has $size bytes, and must stay under $script_limit"
  [ "$size" -lt "$script_limit" ] || status=1
  return "$status"
}

case ${1:-} in
  prepare) ;;
  lint) lint ;;
  format) biome check --write ;;
  demo) run demo.js ;;
  bench) run bench.js "${@:2}" ;;
  screenshot)
    run screenshot.js "$work/console.png"
    pngquant --force --strip --nofs --speed 1 --output "$root/docs/console.png" "$work/console.png"
    ;;
  short) run stories.js --short ;;
  kafka)
    settings=(broker.rack=zone-NODE auto.create.topics.enable=false super.users=User:ANONYMOUS
      authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer
      {offsets.topic,transaction.state.log,share.coordinator.state.topic}.num.partitions=3)
    bootstrap=$(MORE_PROPERTIES=$(printf '%s\n' "${settings[@]}") bash "$root/tests/chaos/kafka.sh" "$work/kafka" up)
    run stories.js --kafka "$bootstrap" "${@:2}"
    ;;
  -h | --help) sed -n 2,11p "$0" ;;
  *) run stories.js "$@" ;;
esac
