# shellcheck shell=bash
# Sourced by run. The checks that every commit must pass, on the debug binary: it has overflow checks and debug assertions.
# On two cores and with empty caches, they must take less than 50 minutes. A new feature gets about 60 s of them.

# shellcheck disable=SC2034 # run reads it.
sections=(build manual tests long chaos clients console)
: "${logs:?}"

# Clippy compiles this workspace's crates, so that each is type-checked once instead of twice. It turns off the optimisations of MIR,
# so the release level doesn't use it.
export RUSTC_WORKSPACE_WRAPPER=clippy-driver

# without_warnings COMMAND OPTION..: runs a command of cargo. Warnings fail it, also those of an earlier build.
without_warnings() { CARGO_BUILD_WARNINGS=deny cargo "$@" --locked --config .cargo/tests.toml --profile test; }

use_debug_binary() {
  install_compiler
  cargo build --quiet --locked --config .cargo/tests.toml --profile test --bin klamm
  export KLAMM_BIN=$CARGO_TARGET_DIR/debug/klamm
}

download() {
  install_linters
  install_site_tools
  install_faults
  install_kdc
  install_clients
  install_python_tools
  bash tests/compat/run.sh --prepare --quick
  bash tests/compat/diff/run.sh --prepare
  bash tests/compat/schemas/run.sh prepare quick
  bash tests/packages/suites/run.sh prepare
  install_browser
}

# Format, layers, linters, and the build of the binary and the tests. The other sections' downloads run meanwhile.
section_build() {
  install_compiler
  download >"$logs/download" 2>&1 &
  local downloads=$!
  step format cargo fmt --all --check
  step layers cargo xtask layers
  step 'file length' cargo xtask file-length
  step 'clippy and the build' without_warnings build --workspace --exclude sim --all-targets --keep-going
  step "the simulation's tests" without_warnings test --package sim --lib --no-run
  # No section runs this program, so it needs no optimisation.
  step "the simulation's program" without_warnings build --package sim --config profile.test.package.sim.opt-level=0
  # A section that lacks a download tries it again, and reports the failure.
  wait "$downloads" || cat "$logs/download"
  install_linters
  check shellcheck shellcheck --external-sources .ci/run .ci/*.sh tests/upgrade/*.sh tests/console/run.sh tests/mirror/*.sh tests/bucket/*.sh tests/ports/*.sh \
    tests/kernel/*.sh tests/compat/java/{controllers,overtaking}.sh tests/compat/erase/run.sh deploy/*.sh deploy/docker/root/opt/kafka/*.sh
  check actionlint actionlint
  install_python_tools
  check 'ruff, mypy and shellcheck of tests/overload' bash tests/overload/run.sh lint
  install_java
  check 'the linters and the rules of tests/soak' bash tests/soak/run.sh lint
  check 'ruff, mypy and shellcheck of tests/scale' bash tests/scale/run.sh lint
  check 'ruff, mypy and shellcheck of tests/kerberos' bash tests/kerberos/run.sh lint
}

# The site, all links to and in the manual, its summary, and the length of the guide's pages.
section_manual() {
  install_linters
  install_site_tools
  check 'shellcheck of the site' shellcheck docs/site/*.sh
  check 'the manual' bash docs/site/check.sh
}

# The README's test command, with the profile that the other sections share. Then the other unit tests, the model, some fuzzing.
# Then the cluster tests, which include the stored data of every release, and the commands of the manual.
section_tests() {
  install_compiler
  install_faults
  install_kdc
  step 'cargo test' cargo test --locked --config .cargo/tests.toml
  step 'the other tests' cargo xtask test --rest
}

# The simulation's scripts, and a seed of each workload. Then the cluster tests of faults, mirrors, the bucket and `klamm verify`.
section_long() {
  install_compiler
  install_faults
  cargo xtask test --long
}

# `klamm verify` with a share group on secured nodes, with most kinds of faults.
section_chaos() {
  install_faults
  use_debug_binary
  check 'chaos run: each' cargo xtask chaos --only each
}

# Kafka's recorded answers and tools.
# The newest clients in C, Java, Python and Go, also with TLS, SASL and ACLs.
section_clients() {
  install_clients
  use_debug_binary
  step 'recorded differ' bash tests/compat/diff/run.sh
  step 'newest clients' bash tests/compat/run.sh --quick
  step serializers bash tests/compat/schemas/run.sh quick
}

# The types, lints and size of the console's script, and a few stories in Chromium. The same tools check the packages for test suites.
section_console() {
  install_browser
  use_debug_binary
  check "the console's script" bash tests/console/run.sh lint
  install shellcheck shellcheck
  install_python
  check 'the linters of the packages for test suites' bash tests/packages/suites/run.sh lint
  step 'short stories' bash tests/console/run.sh short
}
