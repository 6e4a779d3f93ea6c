#!/usr/bin/env bash
# run.sh lint                 lints and type-checks the packages for Python and Node, and the other scripts of a release
# run.sh bench [OPTION..]     times one whole test with KLAMM_BIN and with Apache Kafka. Give it a release binary.
# run.sh prepare              only installs the tools
# ../run.sh runs the tests of this folder on the installed packages.
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd)
root=$(cd "$here/../../.." && pwd)
# shellcheck source=/dev/null
source "$root/tests/compat/lock.sh"
tools=$COMPAT_HOME/suites
pins=("$root/tests/compat/python/requirements.txt" "$root/tests/examples/requirements.txt" "$here/requirements.txt")

install_packages() {
  cat "${pins[@]}" | cmp -s - "$tools/pins" && return
  python3 -m venv "$tools" && "$tools/bin/pip" install --quiet --no-compile "${pins[@]/#/--requirement=}" && cat "${pins[@]}" >"$tools/pins"
}
locked suites install_packages

case ${1:-} in
  prepare) ;;
  lint)
    cd "$root"
    shellcheck "$here/run.sh" tests/packages/{registries,recipe,cargo-install}.sh
    "$tools/bin/ruff" check --no-cache --config "$here/ruff.toml" deploy/python "$here" tests/upgrade
    "$tools/bin/ruff" format --no-cache --config "$here/ruff.toml" --diff deploy/python "$here" tests/upgrade
    "$tools/bin/mypy" --strict --cache-dir "$tools/mypy-cache" deploy/python/klamm "$here" tests/upgrade
    bash tests/console/run.sh prepare
    modules=$COMPAT_HOME/console-$(sha256sum <tests/console/package-lock.json | cut -c1-12)/node_modules
    "$modules/.bin/biome" check --error-on-warnings --config-path "$here/biome.config.json" deploy/npm/*.{js,ts} "$here"/*.mts
    "$modules/.bin/tsc" --noEmit --strict --allowJs --checkJs --skipLibCheck --module nodenext --target es2022 \
      --typeRoots "$modules/@types" --types node deploy/npm/*.js
    ;;
  bench)
    work=$(mktemp -d)
    trap 'rm -rf "$work"' EXIT
    cp -r "$root/deploy/python/klamm" "$work"
    mkdir "$work/klamm/bin"
    ln -s "$(realpath -e "${KLAMM_BIN:?}")" "$work/klamm/bin/klamm"
    PYTHONPATH=$work "$tools/bin/python" "$here/whole_test.py" "${@:2}"
    ;;
  *) sed -n 2,4p "$0" && exit 2 ;;
esac
