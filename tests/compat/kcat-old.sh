#!/usr/bin/env bash
# The checks of kcat.sh with librdkafka 1.9.2 of 2022, which is older than KIP-896. The library is taken from a wheel of
# confluent-kafka. The wheel isn't installed, so any version of Python will do. Needs BOOTSTRAP, WORK and x86-64.
# With the argument `prepare`, it only downloads the library.
set -uo pipefail
here=$(cd "$(dirname "$0")" && pwd)
. "$here/lock.sh"
version=1.9.2
folder=$COMPAT_HOME/librdkafka-$version
download() {
  [ ! -f "$folder/.complete" ] || return 0
  mkdir -p "$folder"
  python3 -m pip download -q --disable-pip-version-check --no-deps --only-binary :all: --python-version 3.10 \
    --platform manylinux2014_x86_64 -d "$folder" "confluent-kafka==$version" >&2 &&
    python3 -m zipfile -e "$folder/confluent_kafka-$version-"*.whl "$folder" &&
    mv "$folder"/confluent_kafka.libs/librdkafka-*.so.1 "$folder/librdkafka.so.1" &&
    touch "$folder/.complete"
}
locked librdkafka download || exit
[ "${1:-}" != prepare ] || exit 0
export LD_LIBRARY_PATH=$folder
kcat -V | grep -q "librdkafka $version " || { echo "FAIL kcat doesn't load librdkafka $version" && exit 1; }
bash "$here/kcat.sh" | sed -uE "s/^(ok|FAIL) /\1 librdkafka $version: /"
