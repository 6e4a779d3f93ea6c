name: CI

on:
  push:
    branches: [main]
  pull_request:
  workflow_call:
    inputs:
      release-section:
        description: A section of the release check, which runs instead of the landing check
        type: string

permissions:
  contents: read

concurrency:
  group: ${{ github.workflow }}-${{ github.ref }}-${{ inputs.release-section }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

jobs:
  landing:
    # The binary also runs in a Debian bookworm image, so the runner's glibc must not be newer than 2.36.
    runs-on: ubuntu-22.04
    timeout-minutes: ${{ inputs.release-section && 240 || 90 }}
    steps:
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
          # The section `upgrade` builds earlier releases.
          fetch-depth: 0
      - uses: actions/setup-go@v5
        with:
          go-version-file: tests/compat/go/go.mod
          cache: false
      - uses: actions/setup-java@v4
        with:
          distribution: temurin
          java-version: 17
      - uses: actions/setup-python@v5
        with:
          python-version: "3.11"
      - uses: mamba-org/setup-micromamba@v2
        with:
          init-shell: none
      - name: Install Rust
        run: rustup toolchain install 1.95 --profile minimal --component clippy,rustfmt && rustup default 1.95
      # The checks mount disks and create network namespaces, so they need root.
      - run: sudo --preserve-env env "PATH=$PATH" "HOME=$HOME" bash .ci/run ${SECTION:+release "$SECTION"}
        env:
          SECTION: ${{ inputs.release-section }}
