#!/usr/bin/env bash
# portable.sh DIR: a short test of this machine's archive and test packages in DIR. Unlike run.sh, it needs no root and no namespaces,
# so the release workflow runs it on each platform. It needs Python, Node, a JDK and Maven.
set -euxo pipefail
here=$(cd "$(dirname "$0")" && pwd)
packages=$(cd "$1" && pwd)
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
cd "$work"

platform=$(uname -sm | sed 's/Linux /linux-/; s/Darwin arm64/macos-aarch64/')
tar -xf "$packages"/klamm-*-"$platform".tar.gz --strip-components=1
bin/kafka-topics.sh --version
python3 "$here/survives_kill.py" bin/klamm

python3 -m venv venv
venv/bin/pip install --quiet --no-index --only-binary=:all: --find-links="$packages" klamm
venv/bin/python "$here/python_cluster.py"

echo '{}' >package.json
npm install --no-audit --no-fund "$packages"/klamm-npm-*-"$(node -p 'process.platform + "-" + process.arch')".tgz
node -e 'require("klamm").Cluster.start().then((cluster) => cluster.stop())'

MAVEN_OPTS="${MAVEN_OPTS:-} -Dmaven.repo.local=$work/maven" bash "$here/jar.sh" "$packages"/*.jar
