#!/usr/bin/env bash
# franz-go, sarama and kafka-go, in the versions of go.mod. Needs BOOTSTRAP.
# With the argument `secured`, it runs the cases of security/cases.py. With `program FILE`, it runs that file with these modules.
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd)
home=${COMPAT_HOME:-$HOME/.cache/klamm-compat}/go
command -v go >/dev/null || { echo "FAIL go isn't installed" && exit 1; }
export GOMODCACHE=$home/mod GOCACHE=$home/build GOFLAGS="-buildvcs=false -mod=readonly -modcacherw"
[ "${1:-}" != program ] || exec timeout 400 go run -C "$here" "$2"
if [ "${1:-}" = secured ]; then
  go build -C "$here" -o "$home/secured" ./secured >&2
  exec timeout 200 "$home/secured"
fi
go build -C "$here" -o "$home/clients" . >&2
exec timeout 400 "$home/clients" "$BOOTSTRAP"
