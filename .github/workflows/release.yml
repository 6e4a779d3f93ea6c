# A version tag publishes a release. A manual start is a dry run: it does everything else, and keeps the files as an artifact.
# Each binary is built once. `files` packs them, and all later jobs test and publish those files.
name: Release

on:
  push:
    tags: ["v[0-9]+.[0-9]+.[0-9]+"]
  workflow_dispatch:

permissions:
  contents: read

defaults:
  run:
    shell: bash

env:
  RUSTUP_TOOLCHAIN: "1.100"

jobs:
  plan:
    runs-on: ubuntu-24.04
    outputs:
      sections: ${{ steps.plan.outputs.sections }}
      image: ${{ steps.plan.outputs.image }}
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - name: The tag is the version in Cargo.toml
        if: github.event_name == 'push'
        run: grep -Fx "version = \"${GITHUB_REF_NAME#v}\"" Cargo.toml
      - id: plan
        run: |
          # The section `kubernetes` needs cgroup v1, which GitHub's runners lack.
          sections=$(sed -n 's/^sections=(\(.*\))$/\1/p' .ci/release.sh | jq -Rc 'split(" ") - ["kubernetes"]')
          echo "sections=$sections" >>"$GITHUB_OUTPUT"
          echo "image=ghcr.io/${GITHUB_REPOSITORY,,}" >>"$GITHUB_OUTPUT"

  landing-check:
    needs: plan
    uses: ./.github/workflows/ci.yml

  release-check:
    needs: [plan, files]
    strategy:
      fail-fast: false
      matrix:
        section: ${{ fromJSON(needs.plan.outputs.sections) }}
    uses: ./.github/workflows/ci.yml
    with:
      release-section: ${{ matrix.section }}

  binary:
    needs: plan
    strategy:
      matrix:
        runner: [ubuntu-24.04, ubuntu-24.04-arm, macos-15]
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 120
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - run: rustup toolchain install "$RUSTUP_TOOLCHAIN" --profile minimal
      - if: runner.os == 'Linux' && runner.arch == 'ARM64'
        run: sudo apt-get update && sudo apt-get install -y mold
      - if: runner.os == 'Linux'
        run: |
          # Ubuntu's repositories drop the source of a superseded update.
          sudo apt-get update && sudo apt-get install -y libc6-dev
          bash deploy/glibc-source.sh "glibc-source-$(uname -m).tar"
          cp "$(cargo xtask static-binary)" klamm
      - if: runner.os == 'macOS'
        env:
          # The wheel's tag promises this version.
          MACOSX_DEPLOYMENT_TARGET: "11.0"
        run: cargo build --release --locked && cp target/release/klamm klamm
      - uses: actions/upload-artifact@v7
        with:
          name: binary-${{ matrix.runner }}
          path: |
            klamm
            glibc-source-*.tar

  files:
    needs: [plan, binary]
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - uses: actions/download-artifact@v8
        with:
          pattern: binary-*
          path: dist/binaries
      - run: rustup toolchain install "$RUSTUP_TOOLCHAIN" --profile minimal
      - run: sudo apt-get update && sudo apt-get install -y binutils-aarch64-linux-gnu qemu-user-static
      - env:
          IMAGE: ${{ needs.plan.outputs.image }}
          DRY_RUN: ${{ github.event_name != 'push' && 'yes' || '' }}
          MAVEN_GROUP: ${{ vars.MAVEN_GROUP || 'klamm' }}
        run: >-
          cargo xtask release ${DRY_RUN:+--dry-run} --image "$IMAGE" --url "$GITHUB_SERVER_URL/$GITHUB_REPOSITORY"
          --maven-group "$MAVEN_GROUP" --binaries dist/binaries/*/klamm
      - name: Add the sources that the LGPL demands beside a static binary
        run: |
          git archive --prefix=klamm-source/ HEAD | tar -x -C "$RUNNER_TEMP"
          (cd "$RUNNER_TEMP/klamm-source" && cargo vendor --locked >../vendor.toml && cat ../vendor.toml >>.cargo/config.toml)
          cd dist/release
          tar -cJf klamm-source.tar.xz -C "$RUNNER_TEMP" klamm-source
          cp ../binaries/*/glibc-source-*.tar .
          sha256sum klamm-source.tar.xz glibc-source-*.tar >>SHA256SUMS
      - run: bash tests/packages/images.sh dist/release
      - uses: actions/upload-artifact@v7
        with:
          name: release
          path: dist/release

  try:
    needs: files
    strategy:
      fail-fast: false
      matrix:
        runner: [ubuntu-24.04, ubuntu-24.04-arm, macos-15]
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 20
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - uses: actions/download-artifact@v8
        with:
          name: release
          path: dist/release
      - uses: actions/setup-python@v7
        with:
          python-version-file: .python-version
      - uses: actions/setup-node@v7
        with:
          node-version: 26
      - uses: actions/setup-java@v6
        with:
          distribution: temurin
          java-version: 25
      - run: bash tests/packages/portable.sh dist/release

  publish:
    if: github.event_name == 'push'
    needs: [plan, landing-check, release-check, try]
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    permissions:
      contents: write
    steps:
      - uses: actions/download-artifact@v8
        with:
          name: release
      - run: sha256sum --check SHA256SUMS
      - run: gh release create "$GITHUB_REF_NAME" --verify-tag --title "Klamm ${GITHUB_REF_NAME#v}" --notes-file RELEASE-NOTES.md ./*
        env:
          GH_TOKEN: ${{ github.token }}
          GH_REPO: ${{ github.repository }}

  # Each registry has its own job, so that one that fails can be repeated alone. Without its settings, a job only prints a notice.
  registry:
    needs: [plan, publish]
    strategy:
      fail-fast: false
      matrix:
        target: [ghcr, maven]
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    permissions:
      contents: read
      packages: write
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - uses: actions/download-artifact@v8
        with:
          name: release
          path: dist/release
      - if: matrix.target == 'ghcr'
        env:
          TOKEN: ${{ github.token }}
          IMAGE: ${{ needs.plan.outputs.image }}
        run: |
          docker login ghcr.io --username "$GITHUB_ACTOR" --password-stdin <<<"$TOKEN"
          helm registry login ghcr.io --username "$GITHUB_ACTOR" --password-stdin <<<"$TOKEN"
          CHARTS=${IMAGE%/*}/charts bash deploy/publish.sh dist/release image chart
      - if: matrix.target == 'maven'
        env:
          MAVEN_URL: https://central.sonatype.com
          MAVEN_TOKEN: ${{ secrets.MAVEN_TOKEN }}
          MAVEN_GPG_KEY: ${{ secrets.MAVEN_GPG_KEY }}
          MAVEN_GPG_PASSPHRASE: ${{ secrets.MAVEN_GPG_PASSPHRASE }}
        run: bash deploy/publish.sh dist/release maven

  # These registries accept the job's identity instead of a token. Their settings name this file and the environment.
  trusted-registry:
    needs: publish
    strategy:
      fail-fast: false
      matrix:
        target: [pypi, npm]
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    environment: release
    permissions:
      contents: read
      id-token: write
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - uses: actions/download-artifact@v8
        with:
          name: release
          path: dist/release
      - if: matrix.target == 'pypi'
        run: pipx install twine==7.0.0
      # Trusted publishing needs npm 11.5.1, which the runner's own Node may lack.
      - if: matrix.target == 'npm'
        uses: actions/setup-node@v7
        with:
          node-version: 26
          package-manager-cache: false
      - env:
          TARGET: ${{ matrix.target }}
          PYPI_URL: ${{ vars.PYPI_URL }}
          NPM_URL: ${{ vars.NPM_URL }}
        run: bash deploy/publish.sh dist/release "$TARGET"
