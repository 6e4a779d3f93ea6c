#!/usr/bin/env bash
# build.sh arm64|macos [CARGO_OPTION..]: cross-compiles klamm on Linux, and prints the binary's path.
# `install_cross_compilers` in .ci/install.sh installs what it needs.
set -euo pipefail
cd "$(dirname "$0")/../.."

# framework NAME CRATE: writes a stand-in for a framework of Apple's SDK. It exports the names that the crate declares, so any other
# missing symbol still fails the link.
framework() {
  local manifest names
  manifest=$(jq -r --arg crate "$2" '.packages[] | select(.name == $crate).manifest_path' <<<"$metadata")
  names=$(grep -rhoP 'pub (fn|static( mut)?) \K\w*[A-Z]\w*' "${manifest%/*}/src" | sort -u | sed 's/^/_/' | paste -sd,)
  mkdir -p "$frameworks/$1.framework"
  cat >"$frameworks/$1.framework/$1.tbd" <<END
--- !tapi-tbd
tbd-version: 4
targets: [ arm64-macos ]
install-name: '/System/Library/Frameworks/$1.framework/Versions/A/$1'
exports:
  - targets: [ arm64-macos ]
    symbols: [ ${names//,/, } ]
...
END
}

# librdkafka's ./configure ignores cargo's target. It reads CC and the like, and mustn't find this machine's libraries.
# Its C++ library isn't used.
export HOST_CC=cc HOST_CXX=c++ HOST_AR=ar PKG_CONFIG_LIBDIR=/nonexistent GNUMAKEFLAGS=LIBSUBDIRS=src
case ${1:-} in
  arm64)
    cargo=cargo target=aarch64-unknown-linux-gnu flags=(-C target-feature=+crt-static)
    # As in xtask/src/klamm_binary.rs. A cross compiler finds mold only by its folder.
    flags+=(-C 'link-args=-B/usr/libexec/mold -Wl,-static')
    export CC=aarch64-linux-gnu-gcc AR=aarch64-linux-gnu-ar
    export CARGO_TARGET_AARCH64_UNKNOWN_LINUX_GNU_LINKER=$CC
    ;;
  macos)
    cargo='cargo-zigbuild' target=aarch64-apple-darwin
    export CC='cargo-zigbuild zig cc -- -target aarch64-macos -fno-sanitize=all' AR='cargo-zigbuild zig ar --'
    metadata=$(cargo metadata --locked --format-version 1 --filter-platform $target)
    frameworks=$(jq -r .target_directory <<<"$metadata")/frameworks
    framework Security security-framework-sys
    framework CoreFoundation core-foundation-sys
    # Zig's linker crashes on this program, so lld links it, with Zig's list of the system's symbols. Klamm uses nothing of iconv.
    zig=$(python3 -c 'import ziglang; print(ziglang.__path__[0])')
    for name in System c m iconv; do cp "$zig/lib/libc/darwin/libSystem.tbd" "$frameworks/lib$name.tbd"; done
    flags=(-L "framework=$frameworks" -L "native=$frameworks" -C linker=rust-lld -C linker-flavor=ld64.lld)
    ;;
  *) echo 'usage: build.sh arm64|macos [CARGO_OPTION..]' >&2 && exit 2 ;;
esac
$cargo rustc --locked --package klamm --bin klamm --target "$target" --message-format=json-render-diagnostics "${@:2}" -- "${flags[@]}" |
  jq -r '.executable // empty'
