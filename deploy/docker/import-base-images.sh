#!/usr/bin/env bash
# Builds debian:bookworm-slim from Debian's packages, for machines without access to an image registry. Does nothing if the image
# exists. Needs root, debootstrap and a running Docker engine.
# Like the original, the image has no further packages, so the tests notice one that the Dockerfile forgets.
# With the argument arm64, it builds arm64v8/debian:bookworm-slim. On x86-64, this needs qemu-user-static.
set -euo pipefail
image=debian:bookworm-slim
[ "${1:-}" != arm64 ] || image=arm64v8/$image
docker image inspect "$image" >/dev/null 2>&1 && exit 0
root=$(mktemp -d) context=$(mktemp -d)
trap 'rm -rf "$root" "$context"' EXIT
debootstrap --variant=minbase ${1:+"--arch=$1"} bookworm "$root" >/dev/null
tar -C "$root" --exclude='./usr/share/doc/*' --exclude='./usr/share/locale/*' --exclude='./usr/share/man/*' \
  --exclude='./var/cache/apt/*' --exclude='./var/lib/apt/lists/*' --exclude='./dev/*' -c . |
  if [ $# -eq 0 ]; then
    docker import --change 'CMD ["bash"]' - "$image"
  else
    # Docker 20.10 gives an imported image the engine's architecture, whatever --platform says.
    cat >"$context/root.tar"
    printf 'FROM scratch\nADD root.tar /\nCMD ["bash"]\n' | DOCKER_BUILDKIT=1 docker build --quiet --platform "linux/$1" -t "$image" -f - "$context"
  fi
