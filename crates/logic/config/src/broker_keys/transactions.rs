//! The broker keys for transactions and the transaction coordinator.

use crate::key::ConfigKey;
use crate::table::keys;
use crate::validator::Validator::{Any, AtLeast};

/// The broker keys of this area that DescribeConfigs returns. Keep them sorted by name.
pub(super) const KEYS: &[ConfigKey] = keys! {
    "add.partitions.to.txn.retry.backoff.max.ms": Int = "100", AtLeast(0); ReadOnly Accepts;
        "The longest pause before a partition is added to a transaction again.";
    "add.partitions.to.txn.retry.backoff.ms": Int = "20", AtLeast(1); ReadOnly Accepts;
        "The pause before a partition is added to a transaction again after a failure.";
    "transaction.abort.timed.out.transaction.cleanup.interval.ms": Int = "10000", AtLeast(1); ReadOnly Accepts;
        "How often transactions past their timeout are aborted.";
    "transaction.max.timeout.ms": Int = "900000", AtLeast(1); ReadOnly Acts;
        "The longest transaction timeout that a producer can request.";
    "transaction.partition.verification.enable": Boolean = "true", Any; ClusterWide Acts;
        "Whether a partition verifies a transaction with the coordinator before its first write.";
    "transaction.remove.expired.transaction.cleanup.interval.ms": Int = "3600000", AtLeast(1); ReadOnly Accepts;
        "How often expired transactional ids are removed.";
    "transaction.state.log.load.buffer.size": Int = "5242880", AtLeast(1); ReadOnly Accepts;
        "The bytes of a single read when a coordinator loads its transactions.";
    "transaction.state.log.min.isr": Int = "2", AtLeast(1); ReadOnly Acts;
        "In-sync replicas that __transaction_state needs.";
    "transaction.state.log.num.partitions": Int = "50", AtLeast(1); ReadOnly Acts;
        "Partitions of __transaction_state. It can't change after the topic has been created.";
    "transaction.state.log.replication.factor": Short = "3", AtLeast(1); ReadOnly Acts;
        "Replicas of __transaction_state. If it isn't set, the topic starts with the brokers that exist, and grows as more join.";
    "transaction.state.log.segment.bytes": Int = "104857600", AtLeast(1); ReadOnly Acts;
        "Segment size of __transaction_state.";
    "transaction.two.phase.commit.enable": Boolean = "false", Any; ReadOnly Accepts;
        "Whether producers can take part in an external two-phase commit (KIP-939).";
    "transactional.id.expiration.ms": Int = "604800000", AtLeast(1); ReadOnly Acts;
        "How long an unused transactional id is kept.";
};
