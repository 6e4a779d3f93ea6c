//! The broker keys for replication: in-sync replicas, fetching and leader election.

use crate::key::ConfigKey;
use crate::table::keys;
use crate::validator::Validator::{Any, AtLeast};

/// The broker keys of this area that DescribeConfigs returns. Keep them sorted by name.
pub(super) const KEYS: &[ConfigKey] = keys! {
    "auto.leader.rebalance.enable": Boolean = "true", Any; ReadOnly Acts;
        "Whether preferred replicas become leaders again automatically.";
    "follower.fetch.last.tiered.offset.enable": Boolean = "false", Any; ClusterWide Accepts;
        "With tiered storage: whether an empty follower starts at the last tiered offset.";
    "leader.imbalance.check.interval.seconds": Long = "300", AtLeast(1); ReadOnly Acts;
        "How often the controller checks for partitions without their preferred leader.";
    "min.insync.replicas": Int = "2", AtLeast(1); ClusterWide Acts;
        "The in-sync replicas that a write with acks=all needs. If it isn't set, it is 1 for fewer than three replicas.";
    "num.replica.fetchers": Int = "1", AtLeast(1); ClusterWide Acts;
        "Parallel streams from one leader. Klamm uses at least one for four cores, and at most 16, or 128 for all leaders. A change applies at a partition's next leader change.";
    "replica.fetch.backoff.ms": Int = "1000", AtLeast(0); ReadOnly Accepts;
        "The pause before a follower fetches again from a partition that failed.";
    "replica.fetch.max.bytes": Int = "1048576", AtLeast(0); ReadOnly Accepts;
        "The most bytes of one partition in a follower's fetch.";
    "replica.fetch.min.bytes": Int = "1", Any; ReadOnly Accepts;
        "The bytes that a follower's fetch waits for. In Klamm leaders push records.";
    "replica.fetch.response.max.bytes": Int = "10485760", AtLeast(0); ReadOnly Accepts;
        "The most bytes of all partitions in a follower's fetch.";
    "replica.fetch.wait.max.ms": Int = "500", Any; ReadOnly Accepts;
        "How long a follower's fetch waits for new records. In Klamm leaders push records.";
    "replica.high.watermark.checkpoint.interval.ms": Long = "5000", Any; ReadOnly Acts;
        "How often the high watermarks are checkpointed.";
    "replica.lag.time.max.ms": Long = "30000", AtLeast(1); ReadOnly Acts;
        "A follower that hasn't caught up for this long is removed from the in-sync replicas.";
    "replica.selector.class": String = null, Any; ReadOnly Acts;
        "The Java class that selects the replica from which a consumer fetches. With org.apache.kafka.common.replica.RackAwareReplicaSelector, it is an in-sync one in the consumer's rack. Klamm has no other class besides the default.";
    "replica.socket.receive.buffer.bytes": Int = "65536", Any; ReadOnly Accepts;
        "The receive buffer of a follower's sockets.";
    "replica.socket.timeout.ms": Int = "30000", Any; ReadOnly Accepts;
        "The socket timeout of a follower's fetch.";
    "unclean.leader.election.enable": Boolean = "false", Any; ClusterWide Acts;
        "Whether a replica that may lack acknowledged records can become leader if no other is left. This can lose data.";
};

/// Keys that only exist as dynamic configuration, mostly set by `kafka-reassign-partitions.sh --throttle`.
pub(super) const DYNAMIC_KEYS: &[ConfigKey] = keys! {
    "follower.replication.throttled.rate": Long = "9223372036854775807", AtLeast(0); ClusterWide Acts;
        "The most bytes per second that a broker's throttled followers receive.";
    "leader.replication.throttled.rate": Long = "9223372036854775807", AtLeast(0); ClusterWide Acts;
        "The most bytes per second that a broker's leaders send to throttled followers.";
    "mirror.replication.throttled.rate": Long = "9223372036854775807", AtLeast(1); ClusterWide Acts;
        "The most bytes per second that a broker fetches from the sources of all mirrors.";
    "replica.alter.log.dirs.io.max.bytes.per.second": Long = "9223372036854775807", AtLeast(0); ClusterWide Acts;
        "The most bytes per second for moving replicas between a broker's log directories.";
};

/// Kafka's internal keys. A properties file may set them, but DescribeConfigs doesn't list them.
pub(super) const INTERNAL_KEYS: &[ConfigKey] = keys! {
    "unclean.leader.election.interval.ms": Long = "300000", AtLeast(1); ReadOnly Accepts;
        "How often the controller checks for partitions that need an unclean election.";
};
