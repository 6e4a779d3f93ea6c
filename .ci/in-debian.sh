#!/usr/bin/env bash
# in-debian.sh COMMAND..: runs a command such as `.ci/run` as root in a clean Debian 12, the system that the checks are written for.
# It takes only Rust, Go and micromamba from this machine. PACKAGES may name a folder of the checkout, and DOCKER_OPTIONS has
# further options for `docker run`.
#
# The checks create loop devices, cgroups and containers, so this container is privileged. Use it on a disposable machine.
set -euo pipefail
cd "$(dirname "$0")/.."

if [ "${1:-}" = --inside ]; then
  export DEBIAN_FRONTEND=noninteractive PATH=/opt/rustup:/opt/go/bin:$PATH
  # What the scripts expect of any machine. .ci/install.sh adds the programs of each section.
  apt-get update -qq
  apt-get install -y -qq --no-install-recommends ca-certificates curl git jq netbase procps python3 unzip xz-utils >/dev/null
  # The slim image has no manual pages, and the JDK fails to install without their folder.
  mkdir -p /usr/share/man/man1
  git config --global safe.directory "$PWD"
  exec "${@:2}"
fi

read -ra options <<<"${DOCKER_OPTIONS:-}"
# The volumes give the nodes' data and the inner Docker an ordinary file system instead of an overlay.
exec docker run --rm --init --privileged --cgroupns=host --volume /dev:/dev --volume /tmp --volume /var/lib/docker \
  --volume "$PWD:/klamm" --workdir /klamm --env PACKAGES --env RUSTUP_TOOLCHAIN --env RUSTUP_HOME=/opt/toolchains \
  --volume "$(rustup show home):/opt/toolchains" --volume "$(dirname "$(command -v rustup)"):/opt/rustup:ro" \
  --volume "$(go env GOROOT):/opt/go:ro" --volume "$(command -v micromamba):/usr/local/bin/micromamba:ro" \
  "${options[@]}" debian:bookworm-slim bash .ci/in-debian.sh --inside "$@"
