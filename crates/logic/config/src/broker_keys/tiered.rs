//! The broker keys for tiered storage. Klamm doesn't support tiered storage, but it validates and stores these keys,
//! and DescribeConfigs returns them.

use crate::key::ConfigKey;
use crate::table::keys;
use crate::validator::Validator::{Any, AtLeast, BetweenReal, NonEmpty};

/// The broker keys of this area that DescribeConfigs returns. Keep them sorted by name.
pub(super) const KEYS: &[ConfigKey] = keys! {
    "remote.fetch.max.wait.ms": Int = "500", AtLeast(1); ClusterWide Accepts;
        "How long a fetch waits for tiered storage.";
    "remote.list.offsets.request.timeout.ms": Long = "30000", AtLeast(1); ClusterWide Accepts;
        "How long an offset lookup waits for tiered storage.";
    "remote.log.index.file.cache.total.size.bytes": Long = "1073741824", AtLeast(1); ClusterWide Accepts;
        "Disk space for indexes of remote segments.";
    "remote.log.manager.copier.thread.pool.size": Int = "10", AtLeast(1); ClusterWide Accepts;
        "Threads that copy segments to tiered storage.";
    "remote.log.manager.copy.max.bytes.per.second": Long = "9223372036854775807", AtLeast(1); ClusterWide Accepts;
        "The most bytes per second that are copied to tiered storage.";
    "remote.log.manager.copy.quota.window.num": Int = "11", AtLeast(1); ReadOnly Accepts;
        "The number of windows over which the copy rate is measured.";
    "remote.log.manager.copy.quota.window.size.seconds": Int = "1", AtLeast(1); ReadOnly Accepts;
        "The length of one window of the copy rate.";
    "remote.log.manager.expiration.thread.pool.size": Int = "10", AtLeast(1); ClusterWide Accepts;
        "Threads that delete from tiered storage.";
    "remote.log.manager.fetch.max.bytes.per.second": Long = "9223372036854775807", AtLeast(1); ClusterWide Accepts;
        "The most bytes per second that are read from tiered storage.";
    "remote.log.manager.fetch.quota.window.num": Int = "11", AtLeast(1); ReadOnly Accepts;
        "The number of windows over which the fetch rate is measured.";
    "remote.log.manager.fetch.quota.window.size.seconds": Int = "1", AtLeast(1); ReadOnly Accepts;
        "The length of one window of the fetch rate.";
    "remote.log.manager.follower.thread.pool.size": Int = "2", AtLeast(1); ClusterWide Accepts;
        "Threads that handle tiered storage for follower replicas.";
    "remote.log.manager.task.interval.ms": Long = "30000", AtLeast(1); ReadOnly Accepts;
        "How often each partition is checked for segments to copy or delete.";
    "remote.log.manager.thread.pool.size": Int = "2", AtLeast(1); ReadOnly Accepts;
        "Threads that schedule tasks for tiered storage.";
    "remote.log.metadata.custom.metadata.max.bytes": Int = "128", AtLeast(0); ReadOnly Accepts;
        "The most bytes that a storage plugin can add to a segment's metadata.";
    "remote.log.metadata.manager.class.name": String = "org.apache.kafka.server.log.remote.metadata.storage.TopicBasedRemoteLogMetadataManager", NonEmpty; ReadOnly Accepts;
        "The Java class that stores the metadata of remote segments. Not loaded here.";
    "remote.log.metadata.manager.class.path": String = null, Any; ReadOnly Accepts;
        "The class path of the metadata manager.";
    "remote.log.metadata.manager.impl.prefix": String = "rlmm.config.", NonEmpty; ReadOnly Accepts;
        "The prefix of the metadata manager's own keys.";
    "remote.log.metadata.manager.listener.name": String = null, NonEmpty; ReadOnly Accepts;
        "The listener that the metadata manager's clients use.";
    "remote.log.reader.max.pending.tasks": Int = "100", AtLeast(1); ReadOnly Accepts;
        "The most queued reads from tiered storage.";
    "remote.log.reader.threads": Int = "10", AtLeast(1); ClusterWide Accepts;
        "Threads that read from tiered storage.";
    "remote.log.storage.manager.class.name": String = null, NonEmpty; ReadOnly Accepts;
        "The Java class that stores segments remotely. Not loaded here.";
    "remote.log.storage.manager.class.path": String = null, Any; ReadOnly Accepts;
        "The class path of the storage manager.";
    "remote.log.storage.manager.impl.prefix": String = "rsm.config.", NonEmpty; ReadOnly Accepts;
        "The prefix of the storage manager's own keys.";
    "remote.log.storage.system.enable": Boolean = "false", Any; ReadOnly Accepts;
        "Whether the cluster has tiered storage. Klamm doesn't support it yet.";
};

/// Kafka's internal keys. A properties file may set them, but DescribeConfigs doesn't list them.
pub(super) const INTERNAL_KEYS: &[ConfigKey] = keys! {
    "remote.log.index.file.cache.ttl.ms": Long = "900000", AtLeast(-1); ReadOnly Accepts;
        "How long an unused index of a remote segment is kept; -1 means for ever.";
    "remote.log.manager.task.retry.backoff.max.ms": Long = "30000", AtLeast(1); ReadOnly Accepts;
        "The longest pause before a failed task of tiered storage is repeated.";
    "remote.log.manager.task.retry.backoff.ms": Long = "500", AtLeast(1); ReadOnly Accepts;
        "The pause before a failed task of tiered storage is repeated.";
    "remote.log.manager.task.retry.jitter": Double = "0.2", BetweenReal(0.0, 0.5); ReadOnly Accepts;
        "The random share of the pause before a failed task of tiered storage is repeated.";
};
