#!/usr/bin/env bash
# glibc-source.sh FILE: writes a tar file with the source of the glibc that a static build links on this Debian or Ubuntu.
# It has the distribution's patches and build rules. The LGPL demands that it is offered beside the binary.
set -euo pipefail
file=$(realpath "${1:?usage: glibc-source.sh FILE}")
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
cd "$work"
mkdir -p repositories lists/partial glibc

# A copy of apt's settings names the source repositories, so the machine's own stay as they are.
for list in /etc/apt/sources.list /etc/apt/sources.list.d/*.{list,sources}; do
  [ ! -f "$list" ] || sed 's/^deb /deb-src /; s/^Types:.*/Types: deb-src/' "$list" >"repositories/${list##*/}"
done
apt=(apt-get -qq -o Dir::Etc::SourceList=/dev/null -o "Dir::Etc::SourceParts=$work/repositories"
  -o "Dir::State::Lists=$work/lists" -o "Dir::Cache=$work")
"${apt[@]}" update
version=$(dpkg-query --show --showformat '${source:Version}' "libc6-dev:$(dpkg --print-architecture)")
(cd glibc && "${apt[@]}" source --download-only "glibc=$version")
tar --owner=0 --group=0 -cvf "$file" glibc
