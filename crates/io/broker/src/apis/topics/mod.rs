//! APIs of topics and partitions: describe, create and delete them, elect leaders, and reassign replicas.
//!
//! `auto_create` creates missing topics that a request refers to.

pub(super) mod alter_partition_reassignments;
pub(super) mod auto_create;
pub(super) mod create_partitions;
pub(super) mod create_topics;
pub(super) mod delete_topics;
pub(super) mod describe_topic_partitions;
pub(super) mod elect_leaders;
pub(super) mod list_partition_reassignments;
pub(super) mod metadata;
pub(super) mod metadata_cache;
