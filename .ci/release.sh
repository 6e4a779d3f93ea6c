# shellcheck shell=bash
# Sourced by run. The long checks. Run a section when your work touches what it checks, and all of them before a release.
# Nodes run the static binary of the packages. A section first builds it if the code has changed. Without that build, each section
# must take less than 30 minutes on two cores. With PACKAGES=DIR, the sections test the files of `cargo xtask release` in DIR instead.

# shellcheck disable=SC2034 # run reads it.
sections=(build logic keeping processes damage queues ordered mirror bucket stores trust combined balance scale hosts growth costs overload kernel soak differ clients schemas console image packages source kubernetes upgrade ports)

use_shipped_binary() {
  install_compiler
  if [ -n "${PACKAGES:-}" ]; then
    mkdir -p "$CARGO_TARGET_DIR/shipped"
    tar -xf "$PACKAGES"/klamm-*-linux-"$HOSTTYPE".tar.gz --strip-components=2 -C "$CARGO_TARGET_DIR/shipped" --wildcards '*/bin/klamm'
    KLAMM_BIN=$CARGO_TARGET_DIR/shipped/klamm
  else
    KLAMM_BIN=$(cargo xtask static-binary)
  fi
  export KLAMM_BIN
}

has_no_test_features() {
  local features symbols file=$KLAMM_BIN
  # The binary of the packages is stripped.
  [ -z "${PACKAGES:-}" ] || file=$(echo "$PACKAGES"/klamm-*-linux-"$HOSTTYPE".debug)
  symbols=$(nm --demangle "$file") && grep -q ' broker::' <<<"$symbols" && ! grep -w 'bugs::.*' <<<"$symbols" &&
    features=$(cargo tree --locked --package klamm --no-default-features --edges normal --prefix none --format '{p} {f}') &&
    ! grep -E '^workspace-hack |[ ,]test-util' <<<"$features"
}

is_static() {
  local headers
  headers=$(readelf --program-headers "$KLAMM_BIN") && ! grep INTERP <<<"$headers"
}

# The licences of the libraries, the binary that ships, and the documentation of the code.
section_build() {
  install_cargo_deny
  check 'licences, banned crates and sources' cargo-deny --locked --workspace check licenses bans sources
  use_shipped_binary
  check 'the binary is static' is_static
  check 'the binary has no deliberate bugs and no paused clock' has_no_test_features
  check rustdoc env RUSTDOCFLAGS='-D warnings' cargo doc --workspace --no-deps --locked --document-private-items --keep-going
}

# The simulation and the fuzzer at length. They run no binary.
section_logic() {
  install_compiler
  check 'keystores with many rounds' cargo test --config .cargo/tests.toml --locked --package tls --lib the_stores_of_nss -- --ignored
  step 'the simulation finds its deliberate bugs' cargo xtask test sim
  check 'the model finds its deliberate bugs' cargo test --config .cargo/tests.toml --locked --package model --lib every_planted_bug -- --ignored
  check '3,000 seeds' cargo xtask sim --release --ordinary --seeds 3000
  check '400 seeds with transactions' cargo xtask sim --release --transactions --seeds 400
  local seed=$RANDOM
  check "property tests with the seed $seed" env PROPTEST_RNG_SEED=$seed cargo xtask test logic
  check '3,000 cases of groups' env PROPTEST_RNG_SEED=$seed PROPTEST_CASES=3000 cargo xtask test logic group::tests::random_
  check 'all fuzzing' env KLAMM_FUZZ_INPUTS=2000000 cargo test --config .cargo/tests.toml --locked --package wire --test fuzz
  # With the features of the whole workspace, the crates of the landing check aren't compiled again.
  check 'fuzzing before a login' env KLAMM_FUZZ_INPUTS=100000 cargo test --config .cargo/tests.toml --locked --workspace --test fuzz
  step 'doc tests' cargo test --config .cargo/tests.toml --workspace --doc --locked
}

# Damaged files, deletions and undeletes in the simulation.
section_keeping() {
  install_compiler
  check '3,000 seeds with damage and administration' cargo xtask sim --release --keeping --seeds 3000
}

# The cluster tests, the memory of an idle node, and all short chaos runs.
section_processes() {
  install_faults
  install_kdc
  use_shipped_binary
  step 'cluster tests' cargo xtask test cluster
  step 'idle memory' cargo xtask test cluster idle_memory:: -- --ignored --show-output
  step '10,000 partitions with 1,024 open files' cargo xtask test cluster open_files:: -- --ignored
  # A static binary can't load libfaketime. The landing check has this fault.
  check 'chaos runs' cargo xtask chaos --short --without clock
}

# Real nodes repair damaged files under load.
section_damage() {
  install_faults
  use_shipped_binary
  check 'chaos run: 50 flipped bits' cargo xtask chaos --full --only corrupt
}

# Share groups and streams groups in the simulation, and a share group whose leaders and coordinators are killed 100 times.
section_queues() {
  install_faults
  use_shipped_binary
  check '2,000 seeds with a share group' cargo xtask sim --release --queues --seeds 2000
  check '2,000 seeds with a streams group' cargo xtask sim --release --streams --seeds 2000
  check 'chaos run: 100 kills under a share group' cargo xtask chaos --full --only queue
}

# A share group that keeps the order of each key, in the simulation and through 50 kills.
section_ordered() {
  install_faults
  use_shipped_binary
  check '1,000 seeds with an ordered queue' cargo xtask sim --release --ordered --seeds 1000
  check 'chaos run: 50 kills under an ordered queue' cargo xtask chaos --full --only ordered
}

# Mirrors at length, and the steps of docs/guide/migrate.md against three releases of Apache Kafka.
section_mirror() {
  install_faults
  install_java
  install_python
  use_shipped_binary
  check '1,000 seeds with a mirror' cargo xtask sim --release --mirror --seeds 1000
  check 'chaos run: 60 kills around a cutover' cargo xtask chaos --full --only mirror
  step 'the steps of docs/guide/migrate.md' bash tests/mirror/run.sh
  check 'the benchmark beside MirrorMaker 2 runs' bash tests/mirror/run.sh bench --small
}

# All disks are lost 20 times with SeaweedFS as the bucket, and twice with a directory.
section_bucket() {
  install_s3_server
  use_shipped_binary
  check '1,000 seeds with a bucket' cargo xtask sim --release --bucket --seeds 1000
  check 'the longer histories of replication' cargo test --config .cargo/tests.toml --locked --package model --lib long_history -- --ignored
  check 'the larger model of the tier' cargo test --config .cargo/tests.toml --locked --package model --lib tiering -- --ignored
  step wipes bash tests/bucket/run.sh copied tiered secured directory
  check 'the benchmark of the bucket runs' bash tests/bucket/run.sh bench --small
}

# Restores from MinIO and Azurite, and a link of 10 Mbit/s.
section_stores() {
  install_s3_server
  install_other_stores
  use_shipped_binary
  step 'MinIO with Object Lock and SSE-KMS' env STORE=minio bash tests/bucket/run.sh short tiered
  step Azurite env STORE=azurite bash tests/bucket/run.sh short tiered
  check 'uploads and restores use 70 % of a slow link' bash tests/bucket/run.sh bench slow
}

# Restores and moves beside a second mishap, in the simulation.
section_trust() {
  install_compiler
  check '1,000 seeds that judge the checks' cargo xtask sim --release --trust --seeds 1000
}

# Random subsets of the features on the same topics, in the simulation.
section_combined() {
  install_compiler
  check '500 seeds with combined features' cargo xtask sim --release --combined --seeds 500
}

# The balancer in the simulation. Real clusters: one grows and shrinks under load, and one has 30 brokers.
section_balance() {
  use_shipped_binary
  check '1,000 seeds with the balancer' cargo xtask sim --release --balance --seeds 1000
  step 'from 3 brokers to 6 and back' cargo xtask test cluster scaling::grow_and_shrink:: -- --ignored --show-output
  step '30 brokers' cargo xtask test cluster scaling::thirty_brokers:: -- --ignored --show-output
}

# Three nodes with up to 100,000 partitions, through a kill and a restart. The controller and Metadata with a million.
section_scale() {
  install_python
  use_shipped_binary
  check '1,000 to 100,000 partitions with records' bash tests/scale/run.sh --records
  check 'an undelete of 1,000 partitions' bash tests/scale/run.sh --undo 1000
  # With these features, the test programs are those of the landing check.
  check 'the benchmarks with a million partitions run' \
    cargo test --config .cargo/tests.toml --locked --package controller --package broker --lib a_million -- --ignored
}

# The faults of separate hosts in the simulation. The section `processes` has them with real nodes.
section_hosts() {
  install_compiler
  check '2,000 seeds with a lasting fault of the network' cargo xtask sim --release --reach --seeds 2000
  check '1,000 seeds with slow disks, links and processors' cargo xtask sim --release --overload --seeds 1000
  check '2,000 seeds with a wrong clock' cargo xtask sim --release --clocks --seeds 2000
}

# Memory and open files of three nodes stay level.
section_growth() {
  use_shipped_binary
  step '100,000 metadata changes and a million connections' cargo xtask test cluster scaling::long_run:: -- --ignored --show-output
}

# Ten times the size costs at most 15 times as much, and a single request at most twice as much.
section_costs() {
  install_java
  install_python
  use_shipped_binary
  step 'cargo xtask bench --growth' cargo xtask bench --growth
  check 'the benchmark of tuned clients runs' bash tests/scale/run.sh tuning --scale 0.1
}

# Nodes in cgroups get more load than their disks, memory, CPU and links can take.
section_overload() {
  install_faults
  install_java
  install openssl openssl
  install_python_tools
  use_shipped_binary
  step scenarios bash tests/overload/run.sh
}

# A node in QEMU, on Debian's current kernel with cgroup v2: memory, a slow disk, a failed sync and a power cut. At most 15 minutes.
section_kernel() {
  install qemu-system-x86_64 qemu-system-x86
  install mkfs.ext4 e2fsprogs
  install dmsetup dmsetup
  install xz xz-utils
  install strip binutils
  # The script downloads the newest kernel that these lists name.
  apt-get update -qq
  use_shipped_binary
  step scenarios bash tests/kernel/run.sh
}

# Ten minutes of the soak test. It builds the last release once.
section_soak() {
  install_faults
  install_java
  install_kdc
  install git git
  install mkfs.btrfs btrfs-progs
  install openssl openssl
  install_python_tools
  install_promtool
  use_shipped_binary
  step 'cargo xtask soak' cargo xtask soak --duration 10m --report "$CARGO_TARGET_DIR/soak.html"
}

# The same requests go to a running Apache Kafka and to Klamm.
section_differ() {
  install_clients
  use_shipped_binary
  step 'live differ' bash tests/compat/diff/run.sh --live
}

# Kafka's tools beside Klamm's. All clients, also old versions, Node, Rust and Kafka Connect. Kerberos, also against Kafka.
section_clients() {
  install_clients
  install_node_clients
  use_shipped_binary
  step 'all clients' bash tests/compat/run.sh
  step 'topics as code on Apache Kafka' bash tests/apply/run.sh
  install_kerberos_clients
  step Kerberos bash tests/kerberos/run.sh
}

# Real serializers in four languages, Avro's verdicts beside those of Avro for Java, and the registry in the simulation.
section_schemas() {
  install_clients
  install shellcheck shellcheck
  install wrk wrk
  install_node
  use_shipped_binary
  step serializers bash tests/compat/schemas/run.sh
  check 'linters and type checkers' bash tests/compat/schemas/run.sh lint
  check 'Avro beside Avro for Java' bash tests/schemas/avro/run.sh
  check 'fuzzing of schemas and records' env KLAMM_FUZZ_INPUTS=10000 cargo test --config .cargo/tests.toml --locked --package schema --test fuzz
  check '1,000 seeds with the schema registry' cargo xtask sim --release --schemas --seeds 1000
  check '300 seeds with the audit trail' cargo xtask sim --release --audit --seeds 300
  check 'the benchmark of the registry runs' bash tests/schemas/bench/run.sh --quick
}

# All stories of the console in Chromium. Those that need no Klamm run against Apache Kafka, too.
section_console() {
  install_browser
  install_nginx
  install openssl openssl
  install_java
  use_shipped_binary
  step stories bash tests/console/run.sh
  step 'stories against Apache Kafka' bash tests/console/run.sh kafka
}

# The compose cluster under Compose v2, and the image in place of Kafka's images, also under Testcontainers.
section_image() {
  start_docker
  install_clients
  use_shipped_binary
  use_compose_v2
  step compose bash tests/compat/compose.sh
  step 'compose under overload' bash tests/overload/run.sh compose
  step "the image's contract" bash tests/compat/image/contract.sh
  install_node
  step Testcontainers bash tests/compat/image/testcontainers.sh
}

# A dry run of the release. From each package: install, start, write, read, stop. The same from registries on loopback.
# The programs of examples/ against `klamm dev` and PostgreSQL, with ruff and mypy.
section_packages() {
  start_docker
  install objcopy binutils
  install file file
  install pgrep procps
  install ip iproute2
  install systemd-analyze systemd
  install_registry_tools
  install_node
  install_java
  install_python
  /usr/bin/python3 -c 'import yaml' 2>/dev/null || install no-yaml python3-yaml
  command -v helm >/dev/null || from_conda helm kubernetes-helm
  command -v syft >/dev/null || from_conda syft syft
  compgen -G '/usr/lib/postgresql/*/bin/initdb' >/dev/null || install no-initdb postgresql
  use_shipped_binary
  step packages bash tests/packages/run.sh
  check 'the benchmark of a whole test runs' bash tests/packages/suites/run.sh bench --kafka-runs 1
  step examples bash tests/examples/run.sh
}

# `cargo install` from this repository's last commit, in a folder outside it. Like the build of the packages, it has no time limit.
section_source() {
  install_compiler
  install git git
  install pgrep procps
  install_python
  check 'the binary of cargo install survives a kill' bash tests/packages/cargo-install.sh
}

# The chart in a real Kubernetes, under load. It builds the last release once, and needs cgroup v1. Also the Prometheus alerts.
section_kubernetes() {
  start_docker
  install_kubernetes
  use_shipped_binary
  check 'ruff, mypy and shellcheck' bash tests/kubernetes/run.sh lint
  install_promtool
  check 'alert rules' promtool check rules --lint-fatal deploy/monitoring/alerts.yml
  check 'tests of the alerts' promtool test rules tests/monitoring/alerts_test.yml
  step stories bash tests/kubernetes/run.sh
  step 'stories with helm template' bash tests/kubernetes/run.sh --template
}

# Nodes of the last release and of this commit in one cluster, up and down under load. It builds that release once.
section_upgrade() {
  install git git
  use_shipped_binary
  bash tests/upgrade/run.sh
}

# Debug builds for ARM64 and macOS. The first runs under qemu, also beside x86-64 nodes. The second can't run on Linux.
section_ports() {
  install_cross_compilers
  install qemu-aarch64 qemu-user
  use_shipped_binary
  check 'klamm compiles and links for macOS' bash tests/ports/build.sh macos
  local arm64
  arm64=$(bash tests/ports/build.sh arm64)
  step 'ARM64 under qemu' env KLAMM_ARM64_BIN="$arm64" bash tests/ports/run.sh
}
