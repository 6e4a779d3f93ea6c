#!/usr/bin/env bash
# Runs the chart with the binary KLAMM_BIN in a real Kubernetes, which has its own namespaces and no route to another network.
#
#   run.sh [STORY..]              all stories of stories.py, or these, with `helm upgrade`
#   run.sh --template [STORY..]   the same with `helm template`, applied as Argo CD does it
#   run.sh lint                   checks the scripts
#
# It needs root, cgroup v1, a Docker engine for the images, and the programs that `.ci/run release kubernetes` installs.
set -euo pipefail
cd "$(dirname "$0")/../.."
here=$PWD/tests/kubernetes
tools=${KUBE_TOOLS:-${COMPAT_HOME:-$HOME/.cache/klamm-compat}/kubernetes}
if [ "${1:-}" = lint ]; then
  shellcheck "$here"/*.sh deploy/helm/files/*.sh
  "$tools/venv/bin/ruff" check --no-cache "$here"
  "$tools/venv/bin/ruff" format --no-cache --diff "$here"
  exec "$tools/venv/bin/mypy" --strict --cache-dir "$tools/mypy-cache" "$here"
fi
: "${KLAMM_BIN:?must be the binary under test}"
[ -d /sys/fs/cgroup/memory ] || { echo "this test needs cgroup v1" >&2 && exit 1; }
last_release=${KLAMM_LAST_RELEASE:-$(bash tests/upgrade/build-release.sh 0.5)}
# Debian's docker client includes BuildKit. Another client without BuildKit may come first in the PATH.
export PATH=$tools/conda/bin:$tools/debian/usr/bin:/usr/sbin:/usr/bin:$PATH DOCKER_BUILDKIT=1
work=$(mktemp -d -p /var/tmp)
groups=()

finish() {
  [ ${#groups[@]} -eq 0 ] || find "${groups[@]}" -depth -type d -exec rmdir {} + || true
  rm -rf --one-file-system "$work"
}
trap finish EXIT

# build_image TAG BINARY: builds from the files in $work/TAG. The stories take the chart from there, too.
build_image() {
  install -D --strip "$2" "$work/$1/dist/klamm"
  docker build -q --build-arg BIN_FROM=prebuilt -t "registry.example.org/klamm:$1" -f "$work/$1/deploy/docker/Dockerfile" "$work/$1"
}

mkdir "$work"/{new,old}
cp -a deploy "$work/new"
git archive de4b2a6f1966a3c40d89c4969f3ebe3fe4f5be3a deploy | tar -x -C "$work/old"
build_image new "$KLAMM_BIN"
build_image old "$last_release"
printf 'FROM debian:bookworm-slim\nENTRYPOINT ["sleep", "infinity"]\n' | docker build -q -t registry.example.org/pause:test -
images=(registry.example.org/{klamm:new,klamm:old,pause:test})
docker save -o "$work/images.tar" "${images[@]}"
docker rmi "${images[@]}" >/dev/null

# One new cgroup below this shell's own, in each hierarchy. The node sees it as the root.
while IFS=: read -r _ controller path; do
  parent=/sys/fs/cgroup/${controller#name=}${path%/}
  [[ $controller && -d $parent ]] || continue
  group=$parent/kubernetes-$$
  mkdir "$group"
  groups+=("$group")
  # By default, the whole cluster would weigh as much as one thread beside it.
  [ ! -f "$group/cpu.shares" ] || echo 8192 >"$group/cpu.shares"
  for file in cpuset.cpus cpuset.mems; do [ ! -f "$group/$file" ] || cat "$parent/$file" >"$group/$file"; done
done </proc/self/cgroup
(
  for group in "${groups[@]}"; do echo "$BASHPID" >"$group/cgroup.procs"; done
  exec env -i PATH="$PATH" HOME="$work" KUBE_HOME="$work" KUBE_TOOLS="$tools" \
    unshare --net --mount --pid --ipc --uts --cgroup --mount-proc --kill-child \
    bash "$here/node.sh" "$tools/venv/bin/python" -Bu "$here/stories.py" "$@"
)
