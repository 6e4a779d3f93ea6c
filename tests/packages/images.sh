#!/usr/bin/env bash
# images.sh DIR [ARCH]: loads each image in DIR. Its node must keep a record across a kill. Another architecture needs qemu-user-static.
set -euo pipefail
node=klamm-packages-$$
trap 'docker rm --force --volumes "$node" >/dev/null 2>&1' EXIT

await_health() { timeout 120 docker exec "$node" sh -c 'until klamm container health >/dev/null 2>&1; do sleep 0.5; done'; }
klamm() { docker exec --interactive "$node" klamm "$@" --timeout 50s; }

for file in "$1"/klamm-image-*"${2:-}".tgz; do
  image=klamm:$(basename "${file##*/klamm-image-}" .tgz)
  docker load --quiet --input "$file"
  docker run --detach --pull=never --network=none --platform "linux/${image##*-}" --name "$node" "$image" >/dev/null
  [ "$(docker exec "$node" dpkg --print-architecture)" = "${image##*-}" ]
  docker exec "$node" test -s /usr/share/doc/klamm/THIRD-PARTY-NOTICES.txt
  await_health
  klamm topic create orders </dev/null
  echo hello | klamm produce orders
  docker kill "$node" >/dev/null
  docker start "$node" >/dev/null
  await_health
  [ "$(klamm consume orders --from-beginning -n 1 </dev/null)" = hello ]
  docker rm --force --volumes "$node" >/dev/null
done
