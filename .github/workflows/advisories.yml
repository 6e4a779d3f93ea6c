# Compares Cargo.lock with RustSec's advisories. It is not part of CI, because a new advisory must not fail an unrelated change.
name: Advisories

on:
  schedule:
    - cron: "23 5 * * *"
  pull_request:
    paths: [Cargo.lock, deny.toml, .github/workflows/advisories.yml]
  workflow_dispatch:

permissions:
  contents: read

jobs:
  advisories:
    runs-on: ubuntu-24.04
    timeout-minutes: 15
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - uses: mamba-org/setup-micromamba@v3
        with:
          init-shell: none
      - name: Install Rust
        run: rustup toolchain install 1.100 --profile minimal && rustup default 1.100
      - name: Check the advisories
        run: |
          export logs=$RUNNER_TEMP
          source .ci/install.sh
          install_cargo_deny
          cargo-deny --locked --workspace check advisories
