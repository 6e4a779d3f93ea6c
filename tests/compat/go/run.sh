#!/usr/bin/env bash
# franz-go, sarama and kafka-go, in the versions of go.mod. Needs BOOTSTRAP.
# With the argument `secured`, it runs the cases of security/cases.py. With `program FILE`, it runs that file with these modules.
# With `prepare`, it only builds the programs.
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd)
. "$here/../lock.sh"
home=$COMPAT_HOME/go
command -v go >/dev/null || { echo "FAIL go isn't installed" && exit 1; }
export GOMODCACHE=$home/mod GOCACHE=$home/build GOFLAGS="-buildvcs=false -mod=readonly -modcacherw"
[ "${1:-}" != program ] || exec timeout 400 go run -C "$here" "$2"
build() { go build -C "$here" -o "$home/clients" . && go build -C "$here" -o "$home/" ./secured ./order ./erased; }
locked go build >&2
[ "${1:-}" != prepare ] || exit 0
[ "${1:-}" != secured ] || exec timeout 200 "$home/secured"
exec timeout 400 "$home/clients" "$BOOTSTRAP"
