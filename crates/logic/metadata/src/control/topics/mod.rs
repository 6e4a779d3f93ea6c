//! The controller's decisions that create and delete topics and partitions, and the placement of new replicas.

pub(crate) mod assignment;
pub(crate) mod coordinator_topics;
pub(crate) mod create_partitions;
pub(crate) mod create_topics;
pub(crate) mod default_replicas;
pub(crate) mod delete_topics;
pub(crate) mod erase;
pub(crate) mod kept_topics;
pub(crate) mod letter_case;
pub(crate) mod mutation_quota;
pub(crate) mod placement;
pub(crate) mod rescue_topic;
pub(crate) mod store_outcome;
pub(crate) mod topic_rules;
pub(crate) mod undelete_topic;
