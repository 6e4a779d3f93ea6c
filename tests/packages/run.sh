#!/usr/bin/env bash
# Builds each package, installs it in a clean directory, starts nodes, writes a record, reads it, and stops the nodes.
#
#   KLAMM_BIN=target/release/klamm bash tests/packages/run.sh [KIND..]
#
# Without KLAMM_BIN it builds the static binary. With PACKAGES=DIR it tests the files in that directory.
# The kinds `symbols` and `helm` also need `archive`. The clusters of `archive`, `deb`, `wheel` and `image` must survive a kill.
# Without KIND, it tests all files of `cargo xtask release --dry-run`, and publishes them to registries on loopback.
# Those kinds are named `to-pypi` and so on. To run one alone, give PACKAGES.
# It needs root for namespaces, and the programs that `.ci/run release packages` installs.
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd)
source "$here/../compat/check.sh"
build=(package "$@")
if [ $# -eq 0 ]; then
  build=(release --dry-run --url https://example.org/klamm --maven-group org.example.klamm)
  set -- archive symbols deb helm wheel npm jar image release to-{pypi,npm,maven,image,chart}
fi
work=$(mktemp -d /tmp/klamm-packages.XXXXXX)
trap 'rm -rf "$work"' EXIT
# The jar under test must not end up in the user's own Maven repository.
export MAVEN_CACHE=${COMPAT_HOME:-$HOME/.cache/klamm-compat}/maven
export MAVEN_OPTS="${MAVEN_OPTS:-} -XX:TieredStopAtLevel=1 -XX:+UseSerialGC -Dmaven.repo.local=$MAVEN_CACHE"
# Debian's docker client includes BuildKit. Another client without BuildKit may come first in the PATH.
if [ -x /usr/bin/docker ]; then
  mkdir "$work/bin" && ln -s /usr/bin/docker "$work/bin"
  PATH=$work/bin:$PATH
fi

[ -n "${PACKAGES:-}" ] || cargo xtask "${build[@]}" --out "$work/packages"
PACKAGES=$(realpath "${PACKAGES:-$work/packages}")
export PACKAGES
kinds=" $* "

# test_kinds "KIND.." OPTION..: tests those of the kinds that were asked for, with further options for unshare.
test_kinds() {
  for kind in $1; do
    [[ $kinds == *" $kind "* ]] || continue
    mkdir "$work/$kind"
    check "$kind" timeout --signal=KILL 600 \
      unshare --pid --kill-child --mount-proc "${@:2}" --wd="$work/$kind" bash "$here/install.sh" "$kind"
  done
}

# The kinds that download nothing get their own network, where fixed ports are free.
{
  test_kinds "archive symbols deb helm release" --net &
  test_kinds "wheel npm jar image to-pypi to-npm to-maven to-image to-chart"
  wait
} | tee "$work/results"
passed=$(grep -c '^ok [a-z-]*$' "$work/results" || true)
echo "$passed passed, $(($# - passed)) failed"
[ "$passed" -eq $# ]
