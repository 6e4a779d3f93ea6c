//! Groups of the streams protocol (KIP-1071). The coordinator knows the application's topology. It derives the tasks and
//! the internal topics from it, computes a target assignment, and reconciles each member with its target in heartbeats.
//!
//! Durable state (`StreamsGroup`) changes only when records are replayed. The operations are in `shard/streams/`.

mod assignor;
mod configured;
mod endpoints;
mod memory;
mod reconcile;
mod record;
mod settings;
mod status;
mod streams_group;
mod tasks;
mod topology;

pub use assignor::ASSIGNOR_NAME;
pub(crate) use assignor::{Assignee, assign};
pub(crate) use configured::ConfiguredTopology;
pub(crate) use endpoints::PublishedEndpoints;
pub use endpoints::{EndpointPartitions, InputPartitions};
pub use memory::ReportedOffsets;
pub(crate) use memory::{StreamsMemory, Unconfirmed};
pub(crate) use reconcile::next_tasks;
pub use record::{
    CurrentTasks, Endpoint, StreamsGroupEpoch, StreamsKey, StreamsMemberMetadata, decode_target_tasks,
    encode_target_tasks,
};
pub use settings::{AssignorSettings, MAX_SUBTOPOLOGIES, MAX_TASKS, StreamsConfig, StreamsSettings};
pub(crate) use status::Refusal;
pub use status::{Status, StatusCode, StreamsGroupState};
pub(crate) use streams_group::{FIRST_TARGET_EPOCH, StreamsGroup, StreamsMember};
pub use tasks::{HeldTasks, Role, Task, TaskId, TaskOffsets, Tasks, by_subtopology};
pub use topology::{CopartitionGroup, InternalTopic, Subtopology, Topology};
