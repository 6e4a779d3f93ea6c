//! What Strimzi's Cluster Operator expects of a node, beside Kafka's protocol. The scripts in
//! `deploy/docker/root/opt/kafka` are its entry points, and start `klamm server --strimzi`.

mod agent;
mod metadata_volume;
mod plugins;
mod start;

pub(crate) use agent::AgentPorts;
pub(crate) use start::{check, prepare};
