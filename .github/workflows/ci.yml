name: CI

on:
  push:
    branches: [main]
  pull_request:
  workflow_call:
    inputs:
      release-section:
        description: A section of the release check, which runs on the artifact `release` instead of the landing check
        type: string

permissions:
  contents: read

concurrency:
  group: ${{ github.workflow }}-${{ github.ref }}-${{ inputs.release-section }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

jobs:
  landing:
    runs-on: ubuntu-24.04
    timeout-minutes: 240
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
          # The section `upgrade` builds earlier releases.
          fetch-depth: 0
      - uses: actions/setup-go@v7
        with:
          go-version-file: tests/compat/go/go.mod
          cache: false
      - uses: mamba-org/setup-micromamba@v3
        with:
          init-shell: none
      - name: Install Rust
        run: rustup toolchain install 1.100 --profile minimal --component clippy,rustfmt && rustup default 1.100
      - if: inputs.release-section
        uses: actions/download-artifact@v8
        with:
          name: release
          path: dist/release
      - name: Make room, because a runner promises only 14 GB
        run: sudo rm -rf /usr/local/lib/android /usr/local/.ghcup /usr/share/dotnet /usr/share/swift /opt/hostedtoolcache/CodeQL && df -h /
      - run: bash .ci/in-debian.sh bash .ci/run ${SECTION:+release "$SECTION"}
        env:
          SECTION: ${{ inputs.release-section }}
          PACKAGES: ${{ inputs.release-section && 'dist/release' || '' }}
