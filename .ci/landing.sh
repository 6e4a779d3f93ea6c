# shellcheck shell=bash
# Sourced by run. The checks that every commit must pass, on the debug binary: it has overflow checks and debug assertions.
# On two cores and with empty caches, they must take less than 50 minutes. A new feature gets about 60 s of them.

# shellcheck disable=SC2034 # run reads it.
sections=(build manual tests long chaos clients console compose)
: "${logs:?}"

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
  install_s3_server
  install_browser
  start_docker
}

# Format, layers, linters, and the build of the binary and the tests. The other sections' downloads run meanwhile.
section_build() {
  install_compiler
  download >"$logs/download" 2>&1 &
  local downloads=$!
  step 'cargo xtask lint' cargo xtask lint
  step 'cargo xtask test --no-run' cargo xtask test --no-run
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

# A few seeds of each workload of the simulation. Then the cluster tests of faults, mirrors, the bucket and `klamm verify`.
section_long() {
  install_compiler
  install_faults
  cargo xtask test --long
}

# `klamm verify` with a share group on secured nodes, with most kinds of faults.
# Then all disks are lost, and blank nodes restore from an S3 server.
section_chaos() {
  install_faults
  use_debug_binary
  check 'chaos run: each' cargo xtask chaos --only each
  install_s3_server
  step 'a restore from SeaweedFS' bash tests/bucket/run.sh short
}

# Kafka's recorded answers and tools.
# The newest clients in C, Java, Python and Go, also with TLS, SASL and ACLs. Kafka Streams.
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

# The cluster of docker-compose.yml, with killed nodes and `klamm verify`.
section_compose() {
  start_docker
  use_debug_binary
  bash tests/compat/compose.sh
}
