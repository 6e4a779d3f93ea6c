#!/usr/bin/env bash
# Runs a node of the binary KLAMM_BIN in QEMU, on the newest kernel of Debian's packages and with cgroup v2. guest.sh has the scenarios.
#
#   run.sh [SCENARIO..]   all of memory, slow-disk, failed-sync and power-cut, or these
#
# It needs qemu-system-x86_64, mkfs.ext4, dmsetup, xz and apt's package lists, but neither root nor KVM. The guest has no network.
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd)
binary=$(realpath -e "${KLAMM_BIN:?}")
cache=${COMPAT_HOME:-$HOME/.cache/klamm-compat}/kernel
PATH=$PATH:/usr/sbin
# All scenarios together may take 14 minutes.
end=$((SECONDS + 14 * 60))
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
cd "$work"

kernel=$(apt-cache search --names-only '^linux-image-[0-9].*-cloud-amd64-unsigned$' | cut -d ' ' -f 1 | sort --version-sort | tail -n 1)
packages=$cache/${kernel:?apt knows no kernel: run apt-get update}
if [ ! -d "$packages" ]; then
  apt-get -qq download busybox-static "$kernel"
  rm -rf "$cache" && mkdir -p "$cache"
  for file in *.deb; do dpkg-deb -x "$file" "$cache/unpacking"; done
  mv "$cache/unpacking" "$packages"
fi
echo "$kernel"

mkdir -p root/{bin,cgroup,dev,disk,lib,lib64,proc,sys,tmp}
cp "$(find "$packages" -type f -path '*/bin/busybox')" "$(command -v dmsetup)" root/bin
strip -o root/bin/klamm "$binary"
install "$here/guest.sh" root/init
for module in virtio_blk dm-mod dm-flakey; do xz -dcf "$(find "$packages" -name "$module.ko*")" >"root/$module.ko"; done
# A static binary has no libraries.
{ ldd root/bin/dmsetup root/bin/klamm 2>/dev/null || true; } | grep -oE '\s/\S+' | sort -u | xargs cp -L -t root/lib
mv root/lib/ld-linux-* root/lib64
(cd root && find . | bin/busybox cpio -o -H newc 2>/dev/null) >initrd

# boot SCENARIO [VARIABLE=VALUE]: succeeds if the guest reaches the end of the scenario. The guest's output is in the file `console`.
boot() {
  timeout $((end > SECONDS ? end - SECONDS : 1)) qemu-system-x86_64 -accel tcg -cpu max -m 4096 -nodefaults -nic none -display none -no-reboot \
    -serial file:serial -drive file=disk,if=virtio,format=raw,cache=unsafe -kernel "$packages"/boot/vmlinuz-* -initrd initrd \
    -append "console=ttyS0 quiet panic=-1 scenario=$*" </dev/null || true
  tr -d '\r' <serial >console
  sed -n 's/^note: /     /p' console
  grep -qx 'end of the scenario' console
}

run() {
  rm -f disk && truncate -s 8G disk && mkfs.ext4 -q disk && boot "${1//-/_}" || return
  # The guest has lost its memory, so only the console knows what was acknowledged.
  [ "$1" != power-cut ] || boot after_power_cut "acknowledged=$(grep -c '^ledger partition 0 offset' console)"
}

[ $# -gt 0 ] || set -- memory slow-disk failed-sync power-cut
passed=0 failed=0
for scenario in "$@"; do
  began=$SECONDS
  if run "$scenario"; then
    echo "ok $scenario ($((SECONDS - began)) s)"
    passed=$((passed + 1))
  else
    echo "FAIL $scenario: $(sed -n 's/^wrong: //p' console | grep . || echo "the guest has stopped, or run out of time")"
    tail -n 30 console
    failed=$((failed + 1))
  fi
done
echo "$passed passed, $failed failed"
[ "$failed" -eq 0 ]
