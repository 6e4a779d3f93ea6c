//! The layout of the transactions' topic, the clients' properties, and the check that transactions can run.

use std::ops::Range;
use std::time::Duration;

use anyhow::{Context as _, Result};
use rdkafka::ClientConfig;
use rdkafka::producer::BaseProducer;
use terminal::cluster_state::ClusterState;

use crate::plan::Plan;

/// The number of partitions of the topic.
pub(crate) const PARTITIONS: u32 = 6;
/// The partitions to which the writers produce new records. The copy jobs read them.
pub(super) const INPUTS: Range<u32> = 0..3;
/// The partitions to which the copy jobs write.
pub(super) const OUTPUTS: Range<u32> = INPUTS.end..PARTITIONS;
/// The clients that write new records.
pub(super) const WRITERS: Range<u16> = 0..2;
/// The clients that copy records in transactions. Each copies all input partitions.
pub(super) const COPY_JOBS: Range<u16> = WRITERS.end..4;
/// All transactional clients.
pub(crate) const CLIENTS: Range<u16> = WRITERS.start..COPY_JOBS.end;
/// The transaction timeout, equal to the default of Kafka Streams. A long fault lasts longer than this, so transactions
/// time out during it.
pub(super) const TRANSACTION_TIMEOUT: Duration = Duration::from_secs(10);
/// How long to wait for the cluster to create `__transaction_state`.
const COORDINATOR_WITHIN: Duration = Duration::from_secs(30);
/// The default replication factor of `__transaction_state`. A cluster with fewer brokers may never create the topic,
/// but it returns the same error as a cluster that is still creating it. So `check_support` waits only
/// `SMALL_CLUSTER_WITHIN` for a cluster with fewer brokers.
const DEFAULT_REPLICAS: usize = 3;
const SMALL_CLUSTER_WITHIN: Duration = Duration::from_secs(5);

/// The transactional id of a client, and the name of its group.
pub(super) fn name(plan: &Plan, client: u16) -> String {
    format!("{}-{client}", plan.transactions_topic())
}

/// The properties of a client's producer. librdkafka requires that no other timeout exceeds the transaction timeout.
pub(super) fn producer(plan: &Plan, client: u16, timeout: Duration) -> ClientConfig {
    let mut config = plan.producer(client);
    config.set("transactional.id", name(plan, client));
    for key in ["transaction.timeout.ms", "message.timeout.ms", "socket.timeout.ms"] {
        config.set(key, timeout.as_millis().to_string());
    }
    config
}

/// Checks that the cluster and the user's properties allow transactions. The error gives the reason if they don't.
pub(crate) fn check_support(plan: &Plan, state: &ClusterState, brokers: usize) -> Result<()> {
    let within = if brokers < DEFAULT_REPLICAS {
        SMALL_CLUSTER_WITHIN
    } else {
        COORDINATOR_WITHIN
    };
    state.transaction_coordinator(&name(plan, WRITERS.start), within)?;
    let mut config = producer(plan, WRITERS.start, TRANSACTION_TIMEOUT);
    let created = config.remove("bootstrap.servers").create::<BaseProducer>();
    created.map(drop).context("librdkafka rejected the configuration")
}
