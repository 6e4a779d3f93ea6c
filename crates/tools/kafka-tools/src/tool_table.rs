//! Lists the scripts in Kafka's `bin` directory: those that Klamm implements, and those that it doesn't, each with the
//! reason.

use std::process::ExitCode;

use anyhow::Result;
use tokio::runtime::Runtime;

use super::workloads::{
    consumer_perf_test, e2e_latency, producer_perf_test, share_consumer_perf_test, verifiable_consumer,
    verifiable_producer,
};
use super::{
    acls, broker_api_versions, client_metrics, cluster, configs, console, consumer_groups, delegation_tokens,
    delete_records, dump_log, features, get_offsets, groups, leader_election, log_dirs, metadata_quorum,
    reassign_partitions, share_groups, streams_groups, topics, transactions,
};
use crate::toolkit::options::{OptionSpec, Options};

/// A Kafka tool that Klamm implements.
#[derive(Debug)]
pub(super) struct Tool {
    pub(super) name: &'static str,
    /// Kafka's main class, without its package. The packages have changed between releases.
    pub(super) class: &'static str,
    pub(super) about: &'static str,
    pub(super) options: &'static [OptionSpec],
    pub(super) run: fn(&Options, &Runtime) -> Result<ExitCode>,
}

pub(super) const TOOLS: &[Tool] = &[
    Tool {
        name: "kafka-acls",
        class: "AclCommand",
        about: "Lists, adds and removes ACLs.",
        options: acls::OPTIONS,
        run: |options, runtime| runtime.block_on(acls::run(options)),
    },
    Tool {
        name: "kafka-broker-api-versions",
        class: "BrokerApiVersionsCommand",
        about: "Shows the API versions that each broker supports.",
        options: broker_api_versions::OPTIONS,
        run: |options, runtime| runtime.block_on(broker_api_versions::run(options)),
    },
    Tool {
        name: "kafka-client-metrics",
        class: "ClientMetricsCommand",
        about: "Shows and changes the subscriptions to client metrics.",
        options: client_metrics::OPTIONS,
        run: |options, runtime| runtime.block_on(client_metrics::run(options)),
    },
    Tool {
        name: "kafka-cluster",
        class: "ClusterTool",
        about: "Shows the cluster's id and its nodes' addresses and API versions, and unregisters nodes.",
        options: cluster::OPTIONS,
        run: |options, runtime| runtime.block_on(cluster::run(options)),
    },
    Tool {
        name: "kafka-configs",
        class: "ConfigCommand",
        about: "Shows and changes the configurations of topics, brokers, groups, client metrics, quotas and users.",
        options: configs::OPTIONS,
        run: |options, runtime| runtime.block_on(configs::run(options)),
    },
    Tool {
        name: "kafka-console-consumer",
        class: "ConsoleConsumer",
        about: "Reads records and writes them to standard output.",
        options: console::consumer::OPTIONS,
        run: |options, runtime| runtime.block_on(console::consumer::run(options)),
    },
    Tool {
        name: "kafka-console-producer",
        class: "ConsoleProducer",
        about: "Writes the lines of standard input as records.",
        options: console::producer::OPTIONS,
        run: console::producer::run,
    },
    Tool {
        name: "kafka-console-share-consumer",
        class: "ConsoleShareConsumer",
        about: "Reads records in a share group and writes them to standard output.",
        options: console::share_consumer::OPTIONS,
        run: |options, runtime| runtime.block_on(console::share_consumer::run(options)),
    },
    Tool {
        name: "kafka-consumer-groups",
        class: "ConsumerGroupCommand",
        about: "Lists, describes, resets and deletes consumer groups.",
        options: consumer_groups::OPTIONS,
        run: |options, runtime| runtime.block_on(consumer_groups::run(options)),
    },
    Tool {
        name: "kafka-consumer-perf-test",
        class: "ConsumerPerformance",
        about: "Measures the throughput of a consumer.",
        options: consumer_perf_test::OPTIONS,
        run: consumer_perf_test::run,
    },
    Tool {
        name: "kafka-delegation-tokens",
        class: "DelegationTokenCommand",
        about: "Creates, renews, expires and describes delegation tokens.",
        options: delegation_tokens::OPTIONS,
        run: |options, runtime| runtime.block_on(delegation_tokens::run(options)),
    },
    Tool {
        name: "kafka-delete-records",
        class: "DeleteRecordsCommand",
        about: "Deletes the records of partitions up to an offset.",
        options: delete_records::OPTIONS,
        run: |options, runtime| runtime.block_on(delete_records::run(options)),
    },
    Tool {
        name: "kafka-dump-log",
        class: "DumpLogSegments",
        about: "Shows and checks log segments, their indexes and producer snapshots.",
        options: dump_log::OPTIONS,
        run: |options, _| dump_log::run(options),
    },
    Tool {
        name: "kafka-e2e-latency",
        class: "EndToEndLatency",
        about: "Measures the time from sending a record to receiving it.",
        options: e2e_latency::OPTIONS,
        run: e2e_latency::run,
    },
    Tool {
        name: "kafka-features",
        class: "FeatureCommand",
        about: "Shows and changes the feature levels of the cluster.",
        options: features::OPTIONS,
        run: |options, runtime| runtime.block_on(features::run(options)),
    },
    Tool {
        name: "kafka-get-offsets",
        class: "GetOffsetShell",
        about: "Shows the offsets of partitions: the end, the beginning, or at a time.",
        options: get_offsets::OPTIONS,
        run: |options, runtime| runtime.block_on(get_offsets::run(options)),
    },
    Tool {
        name: "kafka-groups",
        class: "GroupsCommand",
        about: "Lists groups of all types.",
        options: groups::OPTIONS,
        run: |options, runtime| runtime.block_on(groups::run(options)),
    },
    Tool {
        name: "kafka-leader-election",
        class: "LeaderElectionCommand",
        about: "Elects the leaders of partitions.",
        options: leader_election::OPTIONS,
        run: |options, runtime| runtime.block_on(leader_election::run(options)),
    },
    Tool {
        name: "kafka-log-dirs",
        class: "LogDirsCommand",
        about: "Shows the replicas in each log directory.",
        options: log_dirs::OPTIONS,
        run: |options, runtime| runtime.block_on(log_dirs::run(options)),
    },
    Tool {
        name: "kafka-metadata-quorum",
        class: "MetadataQuorumCommand",
        about: "Shows the metadata quorum, and adds and removes controllers.",
        options: metadata_quorum::OPTIONS,
        run: |options, runtime| runtime.block_on(metadata_quorum::run(options)),
    },
    Tool {
        name: "kafka-producer-perf-test",
        class: "ProducerPerformance",
        about: "Measures the throughput and latency of a producer.",
        options: producer_perf_test::OPTIONS,
        run: producer_perf_test::run,
    },
    Tool {
        name: "kafka-reassign-partitions",
        class: "ReassignPartitionsCommand",
        about: "Moves replicas between brokers.",
        options: reassign_partitions::OPTIONS,
        run: |options, runtime| runtime.block_on(reassign_partitions::run(options)),
    },
    Tool {
        name: "kafka-share-consumer-perf-test",
        class: "ShareConsumerPerformance",
        about: "Measures the throughput of share consumers.",
        options: share_consumer_perf_test::OPTIONS,
        run: |options, runtime| runtime.block_on(share_consumer_perf_test::run(options)),
    },
    Tool {
        name: "kafka-share-groups",
        class: "ShareGroupCommand",
        about: "Lists, describes, resets and deletes share groups.",
        options: share_groups::OPTIONS,
        run: |options, runtime| runtime.block_on(share_groups::run(options)),
    },
    Tool {
        name: "kafka-streams-groups",
        class: "StreamsGroupCommand",
        about: "Lists, describes, resets and deletes streams groups.",
        options: streams_groups::OPTIONS,
        run: |options, runtime| runtime.block_on(streams_groups::run(options)),
    },
    Tool {
        name: "kafka-topics",
        class: "TopicCommand",
        about: "Creates, deletes, describes and alters topics.",
        options: topics::OPTIONS,
        run: |options, runtime| runtime.block_on(topics::run(options)),
    },
    Tool {
        name: "kafka-transactions",
        class: "TransactionsCommand",
        about: "Shows and ends transactions: list, describe, describe-producers, find-hanging, abort, forceTerminateTransaction.",
        options: transactions::OPTIONS,
        run: |options, runtime| runtime.block_on(transactions::run(options)),
    },
    Tool {
        name: "kafka-verifiable-consumer",
        class: "VerifiableConsumer",
        about: "Reads records in a group and prints each event as JSON.",
        options: verifiable_consumer::OPTIONS,
        run: verifiable_consumer::run,
    },
    Tool {
        name: "kafka-verifiable-producer",
        class: "VerifiableProducer",
        about: "Writes increasing numbers and prints each result as JSON.",
        options: verifiable_producer::OPTIONS,
        run: verifiable_producer::run,
    },
];

/// The tools that imitate Java's argparse4j parser. They print their help to standard output and exit with 0. They also
/// reject arguments that aren't options.
pub(super) const LIKE_ARGPARSE: [&str; 3] = [
    "kafka-producer-perf-test",
    "kafka-verifiable-consumer",
    "kafka-verifiable-producer",
];

const JAVA_CLIENT: &str = "it is a client in Java, so run it from Apache Kafka's distribution";

/// The scripts of Kafka that Klamm doesn't support, each with the reason. The scripts that format, start and stop a
/// node are implemented in the crate `klamm`.
pub(super) const UNSERVED: &[(&str, &str)] = &[
    ("connect-distributed", JAVA_CLIENT),
    ("connect-internal-topics", JAVA_CLIENT),
    ("connect-mirror-maker", JAVA_CLIENT),
    ("connect-plugin-path", JAVA_CLIENT),
    ("connect-standalone", JAVA_CLIENT),
    (
        "kafka-jmx",
        "Klamm has no JMX, and serves its metrics over HTTP at /metrics",
    ),
    (
        "kafka-metadata-shell",
        "Klamm's metadata log has its own format, so use `klamm cluster describe`",
    ),
    (
        "kafka-replica-verification",
        "Kafka has deprecated it, and `klamm cluster describe` shows replicas that are out of sync",
    ),
    ("kafka-streams-application-reset", JAVA_CLIENT),
    ("kafka-verifiable-share-consumer", JAVA_CLIENT),
    ("trogdor", JAVA_CLIENT),
];
