#!/usr/bin/env bash
# Builds debian:bookworm-slim from Debian's packages, for machines without access to an image registry. Does nothing if the image
# exists. Needs root, debootstrap and a running Docker engine.
# Like the original, the image has no further packages, so the tests notice one that the Dockerfile forgets.
set -euo pipefail
image=debian:bookworm-slim
docker image inspect "$image" >/dev/null 2>&1 && exit 0
root=$(mktemp -d)
trap 'rm -rf "$root"' EXIT
debootstrap --variant=minbase bookworm "$root" >/dev/null
tar -C "$root" --exclude='./usr/share/doc/*' --exclude='./usr/share/locale/*' --exclude='./usr/share/man/*' \
  --exclude='./var/cache/apt/*' --exclude='./var/lib/apt/lists/*' --exclude='./dev/*' -c . |
  docker import --change 'CMD ["bash"]' - "$image"
